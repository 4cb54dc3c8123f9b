#include "src/cli/project/sharing/author.h"

#include <string.h>

#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "src/cli/run/git.h"

#define COMMIT_CHARS 12

int author_identify(struct project *project, struct error *error)
{
    struct cli *cli = project->cli;
    json_auto_t *review = NULL;
    if (project->author != NULL)
        return 0;
    if (client_call_json(project->client, "POST",
                         "/apis/authentication.k8s.io/v1/selfsubjectreviews", json_object(),
                         &review, error) < 0)
        return error_prefix(error, "cannot find out your user name");
    const char *user = field_text(review, "status.userInfo.username");
    const char *login = cli->io.environment("SUDO_USER");
    if (login == NULL)
        login = string_or_empty(cli->io.environment("USER"));
    /* A team may share root on a node, or the credential that `shoal kubeconfig` creates. */
    char *author = !STRING_IS_ONE_OF(user, "root", "admin") ? cli_keep(cli, "%s", user)
                   : STRING_IS_ONE_OF(login, "", "root")    ? cli_keep(cli, "admin")
                                                            : cli_keep(cli, "admin/%.64s", login);
    utf8_repair(author);
    project->author = author;
    return 0;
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
