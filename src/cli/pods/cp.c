/* shoal cp: copies files to and from a container as a tar stream. A thread reads or writes the
 * local files, so that the event loop stays free for the stream. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/platform.h"
#include "os/thread.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/session.h"
#include "src/cli/project/context.h"
#include "tar/tarball.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    CLI_OPTION_CONTAINER,
    {.name = NULL},
};

/* A source or destination: "[NAMESPACE/]POD:PATH", "pod/POD:PATH" or "PATH". */
struct location {
    char *namespace_name, *pod; /* `pod` is NULL for a local path. */
    const char *path;
};

struct files {
    struct cli *cli;
    const char *path;
    const char *name; /* Name of the incoming file or directory. */
    int fd;           /* The thread's end of the pipe. */
    bool packs;
    int result;
    struct error error;
};

/* Parses an operand. A path that starts with '/' or '.' is local even if it contains a colon. */
static struct location parse_location(const char *text, const char *namespace_name)
{
    const char *colon = text[0] != '/' && text[0] != '.' ? strchr(text, ':') : NULL;
    const char *slash = strchr(text, '/');
    if (colon == NULL)
        return (struct location){.path = text};
    if (string_has_prefix(text, "pod/")) { /* Accept "pod/NAME", as printed by `get -o name`. */
        text += 4;
        slash = NULL;
    }
    if (slash == NULL || slash > colon)
        return (struct location){mem_strdup(namespace_name),
                                 mem_strndup(text, (size_t)(colon - text)), colon + 1};
    return (struct location){mem_strndup(text, (size_t)(slash - text)),
                             mem_strndup(slash + 1, (size_t)(colon - slash - 1)), colon + 1};
}

static void location_fini(struct location *location)
{
    mem_free(location->namespace_name);
    mem_free(location->pod);
}

static void print(void *user, const char *text)
{
    const struct cli *cli = user;
    fprintf(cli->io.err, "shoal: %s\n", text);
}

static void *work(void *user)
{
    struct files *files = user;
    const struct tarball_notes notes = {files->cli, print};
    const struct tarball_target target = {.path = files->path, .name = files->name};
    files->result = files->packs ? tarball_pack(files->fd, files->path, &notes, &files->error)
                                 : tarball_unpack(files->fd, &target, &notes, &files->error);
    close(files->fd);
    return NULL;
}

/* Returns the last component of the container path, which names the local copy. */
static char *base_name(const char *path)
{
    size_t end = strlen(path);
    while (end > 0 && path[end - 1] == '/')
        end--;
    size_t begin = end;
    while (begin > 0 && path[begin - 1] != '/')
        begin--;
    bool is_name = end > begin && strncmp(path + begin, "..", end - begin) != 0;
    return is_name ? mem_strndup(path + begin, end - begin) : mem_strdup(".");
}

static int copy(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                const struct location *remote, const struct location *local, bool out,
                int *ret_code, struct error *error)
{
    int fds[2];
    pthread_t thread;
    buf_auto_t path = BUF_INIT;
    char *name = base_name(remote->path);
    struct files files = {.cli = cli, .path = local->path, .name = name, .packs = !out};
    if (pipe_open(fds) < 0)
        return error_set_errno(error, errno, "cannot create a pipe for copying files");
    signal(SIGPIPE, SIG_IGN); /* Either end of the pipe may close first. */
    files.fd = fds[out ? 0 : 1];
    FILE *stream = fdopen(fds[out ? 1 : 0], out ? "w" : "r");
    int result = thread_start(&thread, 0, work, &files, &ERROR_INIT);
    if (stream == NULL || result < 0)
        abort(); /* Out of memory. */
    session_path(remote->namespace_name, remote->pod, "exec", !out, false,
                 cli_value(arguments, "container"), &path);
    buf_printf(&path, "&copy=%s&path=", out ? "out" : "in");
    percent_escape(&path, remote->path);
    result = session_copy(cli, client, buf_text(&path), out ? NULL : stream, out ? stream : NULL,
                          ret_code, error);
    bool failed_locally = ferror(stream) != 0;
    (void)fclose(stream);
    pthread_join(thread, NULL);
    /* Report a local failure, unless the remote command's failure caused it. That error is already
     * printed. */
    if (result == 0 && files.result < 0 && (*ret_code == 0 || failed_locally)) {
        *error = files.error;
        result = -1;
    }
    mem_free(name);
    return result;
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    int code = CLI_OK;
    if (cli_operands_count(arguments) != 2)
        return cli_usage_error(cli, arguments, "specify a source and a destination");
    struct location from = parse_location(cli_operand(arguments, 0), resource_namespace(arguments));
    struct location to = parse_location(cli_operand(arguments, 1), resource_namespace(arguments));
    bool out = from.pod != NULL;
    if (out == (to.pod != NULL))
        code = cli_usage_error(cli, arguments,
                               "one argument must be POD:PATH and the other a local path");
    else if (from.path[0] == '\0' || to.path[0] == '\0')
        code = cli_usage_error(cli, arguments, "a path is missing");
    else if (!out && access(from.path, R_OK) < 0)
        code = (error_set_errno(&error, errno, "%s", from.path), cli_fail(cli, &error));
    else if (cli_connect(cli, arguments, &client, &error) < 0 ||
             copy(cli, client, arguments, out ? &from : &to, out ? &to : &from, out, &code,
                  &error) < 0)
        code = cli_fail(cli, &error);
    location_fini(&from);
    location_fini(&to);
    return code;
}

const struct cli_command command_cp = {
    .name = "cp",
    .synopsis = "[NAMESPACE/]POD:PATH PATH | PATH [NAMESPACE/]POD:PATH",
    .summary = "Copy files and directories to and from containers",
    .description =
        "The image does not need tar. Permissions and times are preserved, and files copied in "
        "are\n"
        "owned by the container's user. If the destination directory exists, an upload is placed\n"
        "inside it and a download is merged into it. Links that point outside the copy are "
        "skipped.",
    .examples = "shoal cp site web-0:/srv              # creates /srv/site if /srv exists\n"
                "shoal cp web-0:/etc/nginx ./nginx\n"
                "shoal cp shop/db-0:/tmp/dump.sql . -c main",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .resolve = context_resolve_paths,
    .run = run,
};
