/* Maps the commands of kubectl, docker and earlier releases to their equivalents. An alias runs its
 * equivalent. A hint only names it, because the arguments or the effect differ. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/cli/cli_internal.h"

static const struct {
    const char *first, *second; /* `second` is NULL for a single word. */
    const char *line;
} aliases[] = {
    {"cluster-info", NULL, "status"},
    {"config", "get-contexts", "context"},
    {"config", "use-context", "context use"},
    {"context", "list", "context"},
    {"context", "ls", "context"},
    {"cordon", NULL, "node cordon"},
    {"drain", NULL, "node drain"},
    {"image", "build", "build --directory"},
    {"image", "ls", "image list"},
    {"image", "remove", "image rm"},
    {"images", NULL, "image list"},
    {"info", NULL, "status"},
    {"leave", NULL, "node leave"},
    {"load", NULL, "image load"},
    {"nodes", NULL, "get nodes"},
    {"pipeline", "list", "get pipelines,pipelineruns"},
    {"pods", NULL, "get pods"},
    {"rmi", NULL, "image rm"},
    {"shutdown", NULL, "node shutdown"},
    {"stats", NULL, "top pods"},
    {"uncordon", NULL, "node uncordon"},
    {"volume", "ls", "volume list"},
    {"watch", NULL, "up --watch"},
};

static const struct {
    const char *word;
    const char *hint;
} hints[] = {
    {"auth", "use `kubectl auth can-i`, or `shoal access list` to see credentials"},
    {"cat", "`shoal get KIND NAME -o yaml` shows an object"},
    {"compose create", "`shoal up --wait=false` creates the services, and starts them"},
    {"compose events", "`shoal events --watch` shows events"},
    {"compose images", "`shoal image list -n NAMESPACE` lists images"},
    {"compose kill", "`shoal stop SERVICE` stops a service"},
    {"compose ls", "`shoal get deployments -A --show-labels` shows the project of each service"},
    {"compose port", "`shoal ps` shows the published ports"},
    {"compose push", "`shoal image push` pushes an image; the cluster needs no registry"},
    {"compose scale", "`shoal scale deployment/SERVICE --replicas COUNT` scales a service"},
    {"compose stats", "`shoal top pods` shows CPU and memory usage"},
    {"compose top", "`shoal exec SERVICE ps` lists the processes of a service"},
    {"history", "it is now `shoal admin history`; for a workload's revisions, use `shoal rollback "
                "KIND/NAME --list`"},
    {"images", "`shoal image list` lists images"}, /* For `get images`. */
    {"inspect", "`shoal describe KIND NAME` and `shoal get KIND NAME -o yaml` show details"},
    {"join", "`shoal node add USER@HOST` adds a node to the cluster"},
    {"kill", "`shoal delete pod NAME` terminates a pod"},
    {"lease reset", "`shoal node remove NAME...` takes over from voters that are gone"},
    {"lease show", "`shoal get lease NAME -o yaml` shows a lease"},
    {"ls", "`shoal get KIND` lists objects"},
    {"pipeline logs",
     "use `shoal logs pipelinerun/RUN`, or `shoal logs job/RUN-STEP` for one step"},
    {"plan", "`shoal apply --dry-run -f FILE` shows which pods would start and stop"},
    {"quarantine", "it is now `shoal admin quarantine`"},
    {"replace", "`shoal apply -f FILE` updates existing objects"},
    {"set env", "`shoal edit KIND NAME` changes environment variables"},
    {"set resources", "`shoal edit KIND NAME` changes requests and limits"},
    {"set-aside", "it is now `shoal admin set-aside`"},
    {"state", "it is now `shoal admin state`"},
    {"taint", "`shoal edit node NAME` changes its spec.taints"},
};

/* These are unknown only to the client-only build. */
static const char *const node_commands[] = {"agent",         "doctor", "install",   "local",
                                            "node shutdown", "token",  "uninstall", NULL};

const char *cli_command_hint(const char *word)
{
    for (size_t i = 0; i < ARRAY_LENGTH(hints); i++)
        if (string_equal(hints[i].word, word))
            return hints[i].hint;
    if (string_in_list(word, node_commands))
        return "this binary has only the client, so run that command on a node";
    return NULL;
}

const char *cli_command_alias(char *const *words, size_t count, bool is_compose, size_t *ret_count)
{
    for (size_t i = 0; i < ARRAY_LENGTH(aliases); i++) {
        *ret_count = aliases[i].second != NULL ? 2 : 1;
        if (count >= *ret_count && string_equal(words[0], aliases[i].first) &&
            (*ret_count == 1 || string_equal(words[1], aliases[i].second)))
            return aliases[i].line;
    }
    *ret_count = 1;
    if (!is_compose && count > 1 && string_equal(words[0], "pull") &&
        !STRING_IS_ONE_OF(words[1], "--help", "-h"))
        return "image pull";
    return NULL;
}
