/* Hints that map the commands of kubectl, docker and earlier releases to their equivalents. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/cli/cli_internal.h"

static const struct {
    const char *word;
    const char *hint;
} hints[] = {
    {"auth", "use `kubectl auth can-i`, or `shoal access list` to see credentials"},
    {"build", "`shoal image build -t NAME DIR` builds an image from a Dockerfile"},
    {"cat", "`shoal get KIND NAME -o yaml` shows an object"},
    {"cluster-info", "`shoal status` shows the cluster"},
    {"compose", "`shoal up` and `shoal down` run a Compose project"},
    {"config", "`shoal kubeconfig merge` adds a cluster to your kubeconfig; --context selects one"},
    {"history",
     "it is now `shoal admin history`; for a workload's revisions, use `shoal rollout history`"},
    {"image ls", "`shoal image list` lists images"},
    {"image remove", "`shoal image rm` removes images"},
    {"images", "`shoal image list` lists images"},
    {"info", "`shoal status` shows the cluster"},
    {"inspect", "`shoal describe KIND NAME` and `shoal get KIND NAME -o yaml` show details"},
    {"join", "`shoal node add USER@HOST` adds a node to the cluster"},
    {"kill", "`shoal delete pod NAME` terminates a pod"},
    {"lease reset", "`shoal node remove NAME...` takes over from voters that are gone"},
    {"lease show", "`shoal get lease NAME -o yaml` shows a lease"},
    {"load", "`shoal image load FILE` loads an image archive"},
    {"ls", "`shoal get KIND` lists objects"},
    {"nodes", "`shoal get nodes` lists nodes"},
    {"pipeline list", "`shoal get pipelines,pipelineruns` lists pipelines and their runs"},
    {"pipeline logs",
     "use `shoal logs pipelinerun/RUN`, or `shoal logs job/RUN-STEP` for one step"},
    {"plan", "`shoal apply --dry-run -f FILE` shows which pods would start and stop"},
    {"pods", "`shoal get pods` lists pods"},
    {"ps", "`shoal get pods` lists pods"},
    {"pull", "pods pull their images automatically; `shoal image pull` pulls one in advance"},
    {"quarantine", "it is now `shoal admin quarantine`"},
    {"replace", "`shoal apply -f FILE` updates existing objects"},
    {"restart", "`shoal rollout restart KIND/NAME` performs a rolling restart"},
    {"rm", "`shoal delete KIND NAME` removes an object"},
    {"rmi", "`shoal image rm` removes images"},
    {"set env", "`shoal edit KIND NAME` changes environment variables"},
    {"set resources", "`shoal edit KIND NAME` changes requests and limits"},
    {"set-aside", "it is now `shoal admin set-aside`"},
    {"start", "`shoal agent` starts a node, `shoal apply -f FILE` a workload"},
    {"state", "it is now `shoal admin state`"},
    {"stats", "`shoal top pods` shows CPU and memory usage"},
    {"stop", "`shoal delete KIND NAME` stops a workload"},
    {"taint", "`shoal edit node NAME` changes its spec.taints"},
};

/* These are unknown only to the client-only build. */
static const char *const node_commands[] = {"agent",    "doctor", "install",   "local",
                                            "shutdown", "token",  "uninstall", NULL};

const char *cli_command_hint(const char *word)
{
    for (size_t i = 0; i < ARRAY_LENGTH(hints); i++)
        if (string_equal(hints[i].word, word))
            return hints[i].hint;
    if (string_in_list(word, node_commands))
        return "this binary has only the client, so run that command on a node";
    return NULL;
}
