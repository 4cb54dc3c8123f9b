/* shoal admin state save, restore and repair: the commands for a node's state file. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "model/object/api_key.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/arguments.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"
#include "src/cli/output/output.h"

static const struct cli_option save_options[] = {
    {.name = "data-dir",
     .value = "DIR",
     .help = "Data directory of a stopped agent (default: use the running agent)"},
    {.name = "with-keys", .help = "Include the cluster and node keys, which decrypt Secrets"},
    {.name = NULL},
};

struct download {
    int fd;
    int errnum; /* errno of a failed write, or 0. */
};

static bool write_all(void *context, struct bytes data)
{
    struct download *download = context;
    if (fd_write_all(download->fd, data.data, data.size_bytes) == 0)
        return true;
    download->errnum = errno;
    return false;
}

static int fetch(struct client *client, bool with_keys, struct download *download,
                 struct error *error)
{
    const struct client_request request = {.method = "GET",
                                           .path = with_keys ? "/shoal/v1/backup?keys=true"
                                                             : "/shoal/v1/backup",
                                           .on_body = write_all,
                                           .context = download};
    return client_call(client, &request, NULL, error);
}

/* Downloads to a temporary file and renames it, so that `file` is never incomplete. */
static int download_to(struct client *client, const char *file, bool with_keys, struct error *error)
{
    buf_auto_t part = BUF_INIT;
    buf_printf(&part, "%s.part", file);
    (void)unlink(buf_text(&part)); /* Left over from an interrupted attempt. */
    struct download download = {
        .fd = open(buf_text(&part), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
    int result = download.fd < 0 ? error_set_errno(error, errno, "cannot write %s", buf_text(&part))
                                 : fetch(client, with_keys, &download, error);
    if (result == 0 && download.errnum == 0 && fsync(download.fd) != 0)
        download.errnum = errno;
    if (result == 0 && download.errnum != 0)
        result = error_set_errno(error, download.errnum, "cannot write %s", buf_text(&part));
    if (download.fd >= 0)
        close(download.fd);
    if (result == 0 && file_rename_new(buf_text(&part), file) != 0)
        result = error_set_errno(error, errno, "cannot write %s", file);
    if (result != 0)
        (void)unlink(buf_text(&part));
    return result;
}

static int run_state_save(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    const char *data_dir = cli_value(arguments, "data-dir");
    bool with_keys = cli_flag(arguments, "with-keys", false);
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments,
                               "specify the output file: shoal admin state save FILE");
    const char *file = cli_operand(arguments, 0);
    int result = 0;
    if (access(file, F_OK) == 0)
        result = error_set(&error, ERROR_EXISTS, "%s already exists; specify a new file", file);
    else if (data_dir != NULL && cli_require_agent_code(cli, &error) < 0)
        result = -1;
    else if (data_dir != NULL)
        result = cli->program->backup_offline(data_dir, file, with_keys, &error);
    else if ((result = cli_connect(cli, arguments, &client, &error)) == 0)
        result = download_to(client, file, with_keys, &error);
    if (result < 0)
        return cli_fail(cli, &error);
    fprintf(cli->io.out,
            with_keys ? "%s: saved this node's state with its keys; store it securely\n"
                      : "%s: saved this node's state without keys; only a cluster with the "
                        "keys can decrypt its Secrets\n",
            file);
    /* backup_offline() returns 1, with a warning in `error`, if it skipped damaged records. */
    if (result > 0)
        fprintf(cli->io.err, "Warning: %s\n", error.message);
    return result > 0 ? RESTORE_EXIT_SKIPPED : CLI_OK;
}

const struct cli_command command_state_save = {
    .name = "admin state save",
    .synopsis = "FILE",
    .summary = "Save this node's state to a file",
    .description =
        "Writes a consistent snapshot of all cluster objects and their history while the agent "
        "keeps\n"
        "running. It must be run on the node itself. A file without keys restores as a new "
        "node,\n"
        "and only a cluster that still has the key can decrypt its Secrets. Every node stores all\n"
        "objects; to recover from the loss of all nodes, use --with-keys. Images and volumes are\n"
        "not included; `shoal backup configure` sets up off-site backups that have them.",
    .examples = "shoal admin state save /backup/shoal-$(date +%F)\n"
                "shoal admin state save saved --data-dir /var/lib/shoal   # the agent is stopped",
    .options = save_options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .run = run_state_save,
};

static const struct cli_option restore_options[] = {
    {.name = "data-dir",
     .value = "DIR",
     .help = "Data directory of this node's agent (default: /var/lib/shoal)"},
    {.name = "new-identity",
     .help = "Restore as a new node, without the old node's key, pods or votes"},
    {.name = "force", .help = "Replace existing state, keeping a copy of it"},
    {.name = NULL},
};

static void note_api_key(void *context, const char *key, const uint8_t uid[static 16],
                         wall_ms_t created_wall_ms, wall_ms_t written_wall_ms, json_t *object,
                         bool is_sealed)
{
    struct buf *names = context;
    if (model_key_kind(key) == &model_kind_secret && !is_sealed &&
        string_equal(field_text(object, "type"), MODEL_API_KEY_SECRET_TYPE))
        buf_printf(names, "%s%s", names->size_bytes > 0 ? ", " : "", strchr(key, '/') + 1);
}

/* Only other nodes can know what was revoked after the file was saved. */
static void warn_of_revocations(struct cli *cli, const struct cli_arguments *arguments)
{
    buf_auto_t names = BUF_INIT;
    (void)cli->program->backup_each_object(cli_operand(arguments, 0),
                                           cli_value(arguments, "data-dir"), note_api_key, &names,
                                           &ERROR_INIT);
    cli_print(cli, "unless other nodes are running, the credentials and route tokens in the file "
                   "are valid, even if they were revoked or replaced later; check `shoal access "
                   "list`, and run `shoal up` with the present tokens");
    if (names.size_bytes == 0)
        return;
    cli_print(cli, "so are these API keys; to revoke NAMESPACE/GROUP.NAME, run `shoal access key "
                   "GROUP --revoke NAME -n NAMESPACE`:");
    cli_print(cli, buf_text(&names));
}

static int run_state_restore(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t unopened = BUF_INIT; /* The Secrets that this node cannot decrypt. */
    bool requested = cli_flag(arguments, "new-identity", false), new_identity = requested;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one file from `shoal admin state save`");
    int result = cli_require_agent_code(cli, &error);
    if (result == 0)
        result = cli->program->restore_offline(
            cli_value(arguments, "data-dir"), cli_operand(arguments, 0),
            cli_flag(arguments, "force", false), &new_identity, &unopened, &error);
    if (result < 0)
        return cli_fail(cli, &error);
    if (result > 0)
        output_warning(cli, "the file lacks records that were damaged; run `shoal admin state "
                            "repair` before you start the agent");
    if (new_identity && !requested)
        cli_print(cli, "this node gets a new identity, because the backup has no node key that "
                       "belongs to this disk");
    if (unopened.size_bytes > 0) {
        cli_print(cli, "only a cluster that still has their key can decrypt these Secrets; "
                       "join one, or recreate them:");
        cli_print(cli, buf_text(&unopened));
    }
    warn_of_revocations(cli, arguments);
    cli_print(
        cli, new_identity
                 ? "restored as a new node; start the agent, with --join if other nodes are running"
                 : "restored; start the agent as before");
    /* --new-identity is for joining a running cluster, which has the keys. */
    return result > 0 || (unopened.size_bytes > 0 && !requested) ? RESTORE_EXIT_SKIPPED : CLI_OK;
}

const struct cli_command command_state_restore = {
    .name = "admin state restore",
    .synopsis = "FILE",
    .summary = "Replace this node's state with a saved one",
    .description =
        "The node's agent must be stopped. The file is verified first and installed atomically. "
        "If\n"
        "other nodes are running, use --new-identity: the node then receives newer changes and\n"
        "deletions from them. To take single objects from the file, use `shoal restore`.\n"
        "Without --new-identity, the exit status is 3 if a Secret cannot be decrypted.",
    .examples = "shoal admin state restore saved\n"
                "shoal admin state restore saved --new-identity --force",
    .options = restore_options,
    .operands = CLI_OPERANDS_FILES,
    .run = run_state_restore,
};

static const struct cli_option repair_options[] = {
    {.name = "data-dir",
     .value = "DIR",
     .help = "Data directory of this node's agent (default: /var/lib/shoal)"},
    {.name = "accept-loss", .help = "Continue without records that no other node has"},
    {.name = NULL},
};

static int run_state_repair(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t report = BUF_INIT;
    if (cli_operands_count(arguments) != 0)
        return cli_usage_error(cli, arguments, "specify the data directory with --data-dir");
    int result = cli_require_agent_code(cli, &error);
    if (result == 0)
        result = cli->program->repair_offline(cli_value(arguments, "data-dir"),
                                              cli_flag(arguments, "accept-loss", false), &report,
                                              &error);
    fputs(buf_text(&report), cli->io.out);
    (void)fflush(cli->io.out);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_state_repair = {
    .name = "admin state repair",
    .synopsis = "",
    .summary = "Continue without the records that a damaged state file has lost",
    .description =
        "An agent repairs its state file when it starts, and gets lost objects from its peers.\n"
        "Use this command only if the agent or `shoal status` names it. The agent must be stopped.",
    .examples = "shoal admin state repair --accept-loss",
    .options = repair_options,
    .run = run_state_repair,
};
