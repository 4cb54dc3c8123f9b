/* shoal cp: copies files to and from a container, or from a volume, as a tar stream. A thread reads
 * or writes the local files, so that the event loop stays free for the stream. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "os/platform.h"
#include "os/thread.h"
#include "src/cli/client/resource.h"
#include "src/cli/download/copy.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/cp_source.h"
#include "src/cli/pods/session.h"
#include "src/cli/project/binds/local_files.h"
#include "src/cli/project/context.h"
#include "src/cli/project/sharing/author.h"
#include "src/cli/run/bind_results.h"
#include "src/cli/run/workspace.h"
#include "src/cli/volumes/volume_read.h"
#include "tar/tarball.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    CLI_OPTION_CONTAINER,
    {.name = "service", .help = "SOURCE is a Compose service (default: if the project has it)"},
    {.name = "overwrite",
     .value = "PATH",
     .help = "Let results replace your changes in this file or directory",
     .repeatable = true},
    {.name = NULL},
};

struct files {
    struct cli *cli;
    struct copy_request request; /* An upload uses only its local path. */
    int fd;                      /* The thread's end of the pipe. */
    bool packs;
    int result;
    struct error error;
};

static void print(void *user, const char *text)
{
    const struct cli *cli = user;
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, text);
    fprintf(cli->io.err, "shoal: %s\n", buf_text(&plain));
}

static int unpack(void *user, int in_fd, struct error *error)
{
    const struct files *files = user;
    return copy_receive(&files->request, in_fd, error);
}

static void *work(void *user)
{
    struct files *files = user;
    const struct tarball_notes notes = {files->cli, print};
    files->result = files->packs
                        ? tarball_pack(files->fd, files->request.local, &notes, &files->error)
                        : unpack(files, files->fd, &files->error);
    close(files->fd);
    return NULL;
}

static int copy_with_pod(struct files files, const struct cp_source *source, int *ret_code,
                         struct error *error)
{
    int fds[2];
    pthread_t thread;
    buf_auto_t path = BUF_INIT;
    const bool out = !files.packs;
    if (pipe_open(fds) < 0)
        return error_set_errno(error, errno, "cannot create a pipe for copying files");
    signal(SIGPIPE, SIG_IGN); /* Either end of the pipe may close first. */
    files.fd = fds[out ? 0 : 1];
    FILE *stream = fdopen(fds[out ? 1 : 0], out ? "w" : "r");
    int result = thread_start(&thread, 0, work, &files, &ERROR_INIT);
    if (stream == NULL || result < 0)
        abort(); /* Out of memory. */
    session_path(buf_text(&source->namespace_name), buf_text(&source->pod), "exec", !out, false,
                 source->container, &path);
    buf_printf(&path, "&copy=%s&path=", out ? "out" : "in");
    percent_escape(&path, buf_text(&source->path));
    result = session_copy(files.cli, source->client, buf_text(&path), out ? NULL : stream,
                          out ? stream : NULL, ret_code, error);
    bool failed_locally = ferror(stream) != 0;
    (void)fclose(stream);
    pthread_join(thread, NULL);
    /* Report a local failure, unless the remote command's failure caused it. That error is already
     * printed. */
    if (result == 0 && files.result < 0 && (*ret_code == 0 || failed_locally)) {
        *error = files.error;
        result = -1;
    }
    return result;
}

/* Only a pod can mount NFS or the volume of a CSI driver. */
static int copy_from_volume(struct files *files, struct cp_source *source, int *ret_code,
                            struct error *error)
{
    const struct volume_source volume = {source->client, buf_text(&source->namespace_name),
                                         buf_text(&source->pvc)};
    if (volume_read_files(&volume, buf_text(&source->path), NULL, unpack, files, error) == 0)
        return 0;
    const bool needs_pod = error->cause == CAUSE_VOLUME_NEEDS_POD;
    /* A container also follows links, and needs no right to create pods. */
    if (source->may_use_pod &&
        (needs_pod || error->code == ERROR_INVALID || error->code == ERROR_DENIED)) {
        *error = ERROR_INIT;
        cp_source_use_pod(source);
        return copy_with_pod(*files, source, ret_code, error);
    }
    if (!needs_pod)
        return -1;
    *error = ERROR_INIT;
    struct own_pod reader = {files->cli, source->client, volume.namespace_name, BUF_INIT};
    const int result = cp_source_start_reader(source, &reader, error) < 0
                           ? -1
                           : copy_with_pod(*files, source, ret_code, error);
    if (reader.name.size_bytes > 0)
        (void)own_pod_delete(&reader, &ERROR_INIT);
    buf_fini(&reader.name);
    return result;
}

/* Once a finished run has nothing more to give, its workspace goes with its Job. A colleague's
 * copy does not count, because the run's owner still lacks the results. */
static int copy_results(struct cli *cli, const struct cli_arguments *arguments,
                        const struct cp_source *source, const char *directory, struct error *error)
{
    json_auto_t *fetched = json_object();
    const struct workspace workspace = {.cli = cli,
                                        .client = source->client,
                                        .job = source->job,
                                        .directory = directory,
                                        .arguments = arguments,
                                        .fetched = fetched};
    const bool has_finished = string_equal(field_condition(source->job, "Complete"), "True") ||
                              string_equal(field_condition(source->job, "Failed"), "True");
    enum workspace_state state = WORKSPACE_NEEDED;
    (void)mkdir(directory, 0777);
    if (workspace_fetch(&workspace, UINT64_MAX, &state, error) < 0)
        return error->code == ERROR_NOT_FOUND && has_finished
                   ? error_prefix(error, "the workspace is gone, as when a run writes no file")
                   : -1;
    if (state == WORKSPACE_UNUSED)
        fprintf(cli->io.err, "The run has not written any file.\n");
    if (!has_finished)
        fprintf(cli->io.err, "The run has not finished, so it may write more.\n");
    if (state == WORKSPACE_NEEDED)
        return error_set(error, ERROR_CONFLICT, "not all results have come back");
    const char *owner = author_run_owner(cli, source->client, error);
    if (owner == NULL)
        return -1;
    return state != WORKSPACE_DIVERGED && workspace_is_own_run(cli, owner, source->job)
               ? workspace_release(&workspace, state, has_finished, error)
               : 0;
}

static int copy(struct cli *cli, const struct cli_arguments *arguments, struct cp_source *source,
                const char *local, bool out, int *ret_code, struct error *error)
{
    struct files files = {.cli = cli,
                          .request = {.remote = source->given_path,
                                      .local = local,
                                      .environment = cli->io.environment,
                                      .run_created_s = workspace_created_s(source->job),
                                      .kubeconfig = cli_value(arguments, "kubeconfig"),
                                      .err = cli->io.err},
                          .packs = !out};
    if (out) {
        client_catch_signals(
            source->client); /* An interrupted download deletes its partial file. */
        local_records_prune(cli->io.environment, (int64_t)(cli->io.now_wall_ms() / 1000));
    }
    if (source->wants_results)
        return copy_results(cli, arguments, source, local, error);
    if (out && (files.request.cluster = cli_cluster_id(cli, error)) == NULL)
        return -1;
    return source->pvc.size_bytes > 0 ? copy_from_volume(&files, source, ret_code, error)
                                      : copy_with_pod(files, source, ret_code, error);
}

static bool is_same_directory(const char *a, const char *b)
{
    struct stat left, right;
    return stat(a, &left) == 0 && stat(b, &right) == 0 && left.st_dev == right.st_dev &&
           left.st_ino == right.st_ino;
}

static int fetch_from_service(struct project *project, const struct cli_arguments *arguments,
                              const char *service, bool *ret_is_complete, struct error *error)
{
    json_auto_t *mounts = NULL;
    if (context_open(project, arguments, error) < 0)
        return -1;
    json_auto_t *name =
        project->compose != NULL ? compose_project_workload_name(project->compose, service) : NULL;
    if (name == NULL || !is_same_directory(cli_operand(arguments, 1), project->compose->directory))
        return error_set(error, ERROR_INVALID,
                         "the files of a service go to the directory of its project; to copy them "
                         "elsewhere, specify SERVICE:PATH");
    context_activate(project, arguments, service);
    if (local_files_find(project, json_text(name), &mounts, error) < 0)
        return -1;
    if (json_array_size(mounts) == 0)
        return error_set(error, ERROR_NOT_FOUND,
                         "service %s writes to no bind mount of the project, so specify a path",
                         service);
    JSON_ARRAY_FOREACH (mount, mounts) {
        json_auto_t *pvc = NULL;
        if (resource_get(project->client, &model_kind_persistentvolumeclaim,
                         project->namespace_name, field_text(mount, "claim"), &pvc, error) < 0)
            return error_prefix(error, "%s is not deployed", field_text(mount, "source"));
    }
    client_catch_signals(project->client);
    return bind_results_fetch(&(struct bind_results){project->cli, arguments, project->client,
                                                     project->namespace_name, service, mounts},
                              ret_is_complete, error);
}

static int copy_from_service(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct project project = {.cli = cli, .namespace_name = resource_namespace(arguments)};
    const char *typed = cli_operand(arguments, 0);
    MEM_AUTO char *service = mem_strndup(typed, strlen(typed) - 1);
    bool is_complete = false;
    const int result = fetch_from_service(&project, arguments, service, &is_complete, &error);
    compose_project_free(project.compose);
    if (result < 0 && error.code != ERROR_NONE)
        return cli_fail(cli, &error);
    if (result == 0 && !is_complete)
        fputs("shoal: not all results have come back\n", cli->io.err);
    return result == 0 && is_complete ? CLI_OK : CLI_FAILURE;
}

/* A path that starts with '/' or '.' is local even if it contains a colon. */
static bool is_remote(const char *text)
{
    return text[0] != '/' && text[0] != '.' && strchr(text, ':') != NULL;
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    int code = CLI_OK;
    if (cli_operands_count(arguments) != 2)
        return cli_usage_error(cli, arguments, "specify a source and a destination");
    const bool out = is_remote(cli_operand(arguments, 0));
    const char *remote = cli_operand(arguments, !out), *local = cli_operand(arguments, out);
    if (!is_remote(remote) || is_remote(local))
        return cli_usage_error(cli, arguments,
                               "one argument must be POD:PATH and the other a local path");
    if (local[0] == '\0' || (!out && strchr(remote, ':')[1] == '\0'))
        return cli_usage_error(cli, arguments, "a path is missing");
    if (string_equal(local, "-"))
        return cli_usage_error(cli, arguments, "tar streams are not supported; specify a path");
    for (size_t i = 0; i < cli_values_count(arguments, "overwrite"); i++)
        if (cli_value_at(arguments, "overwrite", i)[0] == '\0')
            return cli_usage_error(cli, arguments,
                                   "--overwrite needs a path; for all files, use .");
    if (!out && access(local, R_OK) < 0)
        return error_set_errno(&error, errno, "%s", local), cli_fail(cli, &error);
    if (out && cli_flag(arguments, "service", false) && strchr(remote, ':')[1] == '\0')
        return copy_from_service(cli, arguments);
    struct cp_source source = {.container = cli_value(arguments, "container")};
    if (cli_connect(cli, arguments, &source.client, &error) < 0 ||
        cp_source_find(&source, cli, resource_namespace(arguments), remote, out, &error) < 0 ||
        copy(cli, arguments, &source, local, out, &code, &error) < 0)
        code = cli_fail(cli, &error);
    cp_source_fini(&source);
    return code;
}

const struct cli_command command_cp = {
    .name = "cp",
    .synopsis = "SOURCE:PATH PATH | PATH POD:PATH | job/RUN: DIRECTORY | SERVICE: .",
    .summary = "Copy files to and from containers, and from volumes",
    .description =
        "SOURCE is [NAMESPACE/]POD, KIND/NAME or pvc/NAME. The image does not need tar, and a "
        "path\n"
        "in a PVC needs no running pod. As with `docker cp`, the copy is placed inside a "
        "destination\n"
        "that is a directory, and DIRECTORY/. copies only the contents. Permissions and times are\n"
        "preserved, and files copied in are owned by the container's user.\n"
        "A download lists and omits .git, links that lead out of the copy, and files that would\n"
        "change what Shoal does in an existing directory. To get such a file, name it.\n"
        "For the whole workspace of `shoal run`, fetches its results. They replace what the run "
        "was\n"
        "sent and earlier results, but not your own changes, unless --overwrite names them.\n"
        "SERVICE: fetches in the same way what a Compose service has written to the project's "
        "bind\n"
        "mounts. Any other download replaces local files.",
    .examples = "shoal cp site web-0:/srv              # creates /srv/site if /srv exists\n"
                "shoal cp shop/db-0:/tmp/dump.sql . -c main\n"
                "shoal cp pvc/data:/reports/. reports  # the contents of a directory\n"
                "shoal cp job/train: .                 # the results of a run\n"
                "shoal cp web: .                       # what a service has written",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .resolve = context_resolve_paths,
    .run = run,
};
