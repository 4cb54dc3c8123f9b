#include "src/cli/project/sharing/author.h"

#include <string.h>

#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "src/cli/run/git.h"

#define COMMIT_CHARS  12
#define ADMINISTRATOR "admin"

/* Returns the name of the user's credential, or NULL. Root on a node counts as the administrator.
 */
static const char *find_credential(struct cli *cli, struct client *client, struct error *error)
{
    json_auto_t *review = NULL;
    if (client_call_json(client, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews",
                         json_object(), &review, error) < 0) {
        error_prefix(error, "cannot find out your user name");
        return NULL;
    }
    const char *user = field_text(review, "status.userInfo.username");
    return string_equal(user, "root") ? ADMINISTRATOR : cli_keep(cli, "%s", user);
}

/* Appends the local login name, unless that does not identify a person. */
static const char *with_login(struct cli *cli, const char *credential)
{
    const char *login = cli->io.environment("SUDO_USER");
    if (login == NULL)
        login = string_or_empty(cli->io.environment("USER"));
    if (STRING_IS_ONE_OF(login, "", "root"))
        return credential;
    char *name = cli_keep(cli, "%s/%.64s", credential, login);
    utf8_repair(name);
    return name;
}

/* A team may share root on a node, or the credential that `shoal kubeconfig` creates. */
int author_identify(struct project *project, struct error *error)
{
    if (project->author != NULL)
        return 0;
    const char *credential = find_credential(project->cli, project->client, error);
    if (credential == NULL)
        return -1;
    project->author =
        string_equal(credential, ADMINISTRATOR) ? with_login(project->cli, credential) : credential;
    return 0;
}

const char *author_run_owner(struct cli *cli, struct client *client, struct error *error)
{
    const char *credential = find_credential(cli, client, error);
    return credential != NULL ? with_login(cli, credential) : NULL;
}

/* To compare a file with its commit, git runs the filter that the file's attributes name. Even one
 * of the user's own, such as Git LFS, may run programs that the repository chooses. */
static bool may_run_programs(const char *top)
{
    static const char *const words[] = {"--no-literal-pathspecs", "ls-files",
                                        ":(exclude,attr:!filter)", NULL};
    buf_auto_t filtered = BUF_INIT;
    return !git_query(top, words, &filtered) || filtered.size_bytes > 0;
}

static const char *describe_changes(const char *top)
{
    static const char *const words[] = {"--no-optional-locks",     "status", "--porcelain",
                                        "--ignore-submodules=all", "-uno",   NULL};
    buf_auto_t changes = BUF_INIT;
    if (may_run_programs(top) || !git_query(top, words, &changes))
        return "-unchecked";
    return changes.size_bytes > 0 ? "-dirty" : "";
}

void author_find_commit(const char *directory, struct buf *commit)
{
    buf_auto_t top = BUF_INIT, head = BUF_INIT;
    for (size_t length = strlen(directory) + 1; length-- > 0;) {
        if (directory[length] != '/' && directory[length] != '\0')
            continue;
        buf_clear(&top);
        buf_printf(&top, "%.*s/", (int)length, directory);
        if (!git_is_repository(buf_text(&top)))
            continue;
        if (git_query(buf_text(&top), (const char *const[]){"rev-parse", "--verify", "HEAD", NULL},
                      &head))
            buf_printf(commit, "%.*s%s", COMMIT_CHARS, buf_text(&head),
                       describe_changes(buf_text(&top)));
        return;
    }
}
