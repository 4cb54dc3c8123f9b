/* shoal node add: installs Shoal on a host over ssh, and joins it to the cluster or creates one. */
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/clock.h"
#include "src/cli/output/output.h"
#include "src/cli/ssh/remote.h"

#define ADD_TOKEN_FILE "/etc/shoal/token"
/* An agent that cannot reach the cluster retries. This leaves time to open a firewall. */
#define ADD_TOKEN_TTL  "1h"
#define ADD_TIMEOUT_MS 60000

struct addition {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct inventory inventory;
    struct ssh host;
    struct ssh seed;   /* A node of the cluster; valid if `seed_view` is set. */
    json_t *seed_view; /* NULL if the host is the cluster's first node. */
    bool replaces;     /* The user asked for a new cluster. */
};

/* Returns true if the options for `shoal install` include `name`. */
static bool passes_option(const struct cli_arguments *arguments, const char *name)
{
    for (size_t i = 1; i < cli_operands_count(arguments); i++) {
        const char *word = cli_operand(arguments, i);
        if (string_has_prefix(word, name) && strcspn(word, "=") == strlen(name))
            return true;
    }
    return false;
}

/* ---- Finding the cluster */

static int use_seed(struct addition *addition, const char *destination, struct error *error)
{
    struct ssh *seed = &addition->seed;
    if (ssh_open(seed, addition->cli, addition->arguments, destination, error) < 0)
        return error_prefix(error, "%s", seed->name);
    addition->seed_view = remote_view(seed);
    if (addition->seed_view == NULL)
        return error_set(error, ERROR_UNAVAILABLE,
                         "no agent responds on %s; start it, name a running node with --via, or "
                         "create a cluster with --new-cluster",
                         seed->name);
    inventory_note(&addition->inventory, seed, addition->seed_view);
    /* Save now, to fail before anything is installed if the kubeconfig context belongs to another
     * cluster. */
    return inventory_save(&addition->inventory, seed, false, error);
}

static bool is_only_host(const struct inventory *inventory, const char *destination)
{
    const char *only =
        json_string_value(json_object_iter_value(json_object_iter(inventory->hosts)));
    return json_object_size(inventory->hosts) == 1 && only != NULL &&
           string_equal(only, destination);
}

static int find_cluster(struct addition *addition, struct error *error)
{
    struct inventory *inventory = &addition->inventory;
    const struct cli_arguments *arguments = addition->arguments;
    if (cli_value(arguments, "via") != NULL)
        return use_seed(addition, cli_value(arguments, "via"), error);
    if (addition->replaces)
        json_object_clear(inventory->hosts);
    if (addition->replaces || is_only_host(inventory, cli_operand(arguments, 0)))
        return 0;
    if (cli_value(arguments, "context") == NULL && json_object_size(inventory->hosts) == 0 &&
        addition->cli->program->runs_on_node())
        return use_seed(addition, NULL, error);
    if (!inventory->exists)
        return 0;
    struct error reason = ERROR_INIT;
    addition->seed_view =
        inventory_connect(inventory, &addition->seed, addition->cli, arguments, &reason);
    if (addition->seed_view != NULL)
        return 0;
    return error_set(error, reason.code,
                     "%s; name one with --via USER@HOST, or create a cluster with --context "
                     "NEW-NAME or --new-cluster",
                     reason.message);
}

/* ---- Installing */

/* Clones of one image often share a host name, which would make the node's name ambiguous. */
static int check_name(struct addition *addition, struct error *error)
{
    const json_t *members = field_at(addition->seed_view, "members");
    buf_auto_t name = BUF_INIT;
    int result = ssh_run(&addition->host, "printf %s $(uname -n)", (struct bytes){.data = NULL},
                         &name, error);
    for (size_t i = 0; result == 0 && i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (remote_is_alive(member) && strcasecmp(field_text(member, "name"), buf_text(&name)) == 0)
            result = error_set(error, ERROR_EXISTS,
                               "the cluster already has a node named %.100s; append `-- --name "
                               "NAME` to the command",
                               buf_text(&name));
    }
    return result;
}

static int check_host(struct addition *addition, struct error *error)
{
    struct ssh *host = &addition->host;
    if (!ssh_test(host, "[ -d /run/systemd/system ]"))
        return error_set(error, ERROR_UNSUPPORTED,
                         "systemd is not running; see \"Run without systemd\" in the installation "
                         "guide");
    /* Skip the checks if Shoal is already installed: an agent that is still trying to join, or its
     * shim, holds ports that `shoal doctor` checks. */
    if (ssh_test(host, "[ -e " REMOTE_FLAGS_FILE " ]"))
        return 0;
    /* The cluster may have other nodes, and the context may be the user's only access to them. */
    if (addition->seed_view == NULL && addition->inventory.exists && !addition->replaces)
        return error_set(error, ERROR_CONFLICT,
                         "this was the only known node of the context \"%s\", but Shoal is no "
                         "longer installed; name another node with --via USER@HOST, or start "
                         "again with --new-cluster",
                         buf_text(&addition->inventory.context));
    if (!passes_option(addition->arguments, "--name") && check_name(addition, error) < 0)
        return -1;
    if (cli_flag(addition->arguments, "skip-doctor", false))
        return 0;
    ssh_report(host, "checking the host");
    if (ssh_show(host, REMOTE_UPLOAD " doctor", error) == 0)
        return 0;
    return error_prefix(error, "fix the problems above and repeat the command, or add "
                               "--skip-doctor if your install options avoid them; shoal doctor");
}

static int copy_token(struct addition *addition, struct error *error)
{
    buf_auto_t token = BUF_INIT, out = BUF_INIT;
    int result = ssh_run(&addition->seed,
                         "shoal token --ttl " ADD_TOKEN_TTL " $(" REMOTE_PRINT_FLAGS
                         " | grep -o -e '--data-dir[ =][^ ]*' | tail -n 1)",
                         (struct bytes){.data = NULL}, &token, error);
    if (result < 0)
        error_prefix(error, "cannot get a join token from %s", addition->seed.name);
    else
        result = ssh_run(&addition->host,
                         "set -e; f=" ADD_TOKEN_FILE "; mkdir -p ${f%/*}; rm -f $f; umask 077; "
                         "cat >$f",
                         bytes_of_buf(&token), &out, error);
    return result;
}

static void format_install(const struct addition *addition, struct buf *script)
{
    const struct cli_arguments *arguments = addition->arguments;
    buf_append_text(script, "set -f; " REMOTE_UPLOAD " install");
    for (size_t i = 1; i < cli_operands_count(arguments); i++) {
        buf_append_byte(script, ' ');
        ssh_quote(script, cli_operand(arguments, i));
    }
    if (addition->seed_view == NULL)
        return;
    /* Adding --join must not discard the options of an earlier installation, such as --data-dir. */
    if (cli_operands_count(arguments) == 1)
        buf_append_text(script,
                        " $(" REMOTE_PRINT_FLAGS " | sed -E 's/--(join|token-file)[ =]+[^ ]+//g')");
    buf_append_text(script, " --token-file " ADD_TOKEN_FILE);
    if (!passes_option(arguments, "--join")) {
        buf_append_text(script, " --join ");
        ssh_quote(script, field_text(remote_self(addition->seed_view), "address"));
    }
}

static int install_host(struct addition *addition, struct error *error)
{
    buf_auto_t script = BUF_INIT;
    if (remote_upload(&addition->host, addition->seed_view, false, error) < 0)
        return -1;
    int result = check_host(addition, error);
    if (result == 0 && addition->seed_view != NULL)
        result = copy_token(addition, error);
    if (result == 0) {
        ssh_report(&addition->host, "%s",
                   addition->seed_view != NULL ? "joining the cluster" : "creating a cluster");
        format_install(addition, &script);
        result = ssh_show(&addition->host, buf_text(&script), error);
        if (result < 0)
            error_prefix(error, "fix the problem above and repeat the command; shoal install");
    }
    remote_remove_upload(&addition->host);
    return result;
}

/* ---- Confirming the outcome */

/* Returns true if the host has the cluster's state, and the cluster sees it. */
static bool has_joined(struct addition *addition, const json_t *view)
{
    if (!field_true(view, "hasState") || addition->seed_view == NULL)
        return field_true(view, "hasState");
    json_auto_t *seen = remote_view(&addition->seed);
    return remote_is_alive(
        field_find(field_at(seen, "members"), "id", field_text(remote_self(view), "id")));
}

/* `ret_view` receives a new reference or NULL, even after a failure. */
static int await_join(struct addition *addition, json_t **ret_view, struct error *error)
{
    for (uint64_t until_ms = monotonic_ms() + ADD_TIMEOUT_MS; monotonic_ms() < until_ms; sleep(1)) {
        json_decref(*ret_view);
        *ret_view = remote_view(&addition->host);
        if (*ret_view != NULL && addition->seed_view != NULL &&
            !string_equal(field_text(*ret_view, "clusterId"),
                          field_text(addition->seed_view, "clusterId")))
            return error_set(error, ERROR_CONFLICT,
                             "the host belongs to another cluster; to reuse it, run `shoal "
                             "uninstall` there, move its data directory aside unless that cluster "
                             "is empty, and repeat this command");
        if (has_joined(addition, *ret_view))
            return 0;
    }
    return error_set(error, ERROR_TIMEOUT,
                     "the node has not joined; check that TCP and UDP port 7600 are open in both "
                     "directions, and see `journalctl -u shoal` on it");
}

static int add_host(struct addition *addition, struct error *error)
{
    struct ssh *host = &addition->host;
    json_auto_t *view = remote_view(host);
    bool was_running = view != NULL;
    int result = was_running ? 0 : install_host(addition, error);
    if (result == 0)
        result = await_join(addition, &view, error);
    if (result == 0 && was_running && cli_operands_count(addition->arguments) > 1)
        output_warning(addition->cli, "the node is already running, so its options are not "
                                      "changed; edit " REMOTE_FLAGS_FILE " on it instead");
    if (result == 0) {
        inventory_note(&addition->inventory, host, view);
        result = inventory_save(&addition->inventory,
                                addition->seed_view != NULL ? &addition->seed : host,
                                addition->replaces, error);
    }
    if (result == 0)
        ssh_report(host, "node %s is %sin the cluster, which is the context \"%s\" of %s",
                   field_text(view, "node"), was_running ? "already " : "",
                   buf_text(&addition->inventory.context), buf_text(&addition->inventory.path));
    return result;
}

static int run_node_add(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct addition addition = {
        .cli = cli, .arguments = arguments, .replaces = cli_flag(arguments, "new-cluster", false)};
    size_t count = cli_operands_count(arguments);
    if (count == 0 || !ssh_destination_is_valid(cli_operand(arguments, 0)) ||
        (count > 1 && cli_operand(arguments, 1)[0] != '-'))
        return cli_usage_error(cli, arguments, "specify one host, as [USER@]HOST");
    if (passes_option(arguments, "--token-file") || passes_option(arguments, "--run-dir"))
        return cli_usage_error(cli, arguments, "--token-file and --run-dir are not supported");
    if (cli_value(arguments, "via") != NULL && addition.replaces)
        return cli_usage_error(cli, arguments, "--via cannot be combined with --new-cluster");
    int result = inventory_load(&addition.inventory, cli, arguments, &error);
    if (result == 0)
        result = find_cluster(&addition, &error);
    if (result == 0 &&
        (ssh_open(&addition.host, cli, arguments, cli_operand(arguments, 0), &error) < 0 ||
         add_host(&addition, &error) < 0))
        result = error_prefix(&error, "%s", addition.host.name);
    ssh_close(&addition.host);
    ssh_close(&addition.seed);
    json_decref(addition.seed_view);
    inventory_fini(&addition.inventory);
    return result == 0 ? CLI_OK : cli_fail(cli, &error);
}

static const struct cli_option node_add_options[] = {
    REMOTE_OPTION_CONTEXT,
    {.name = "via",
     .value = "USER@HOST",
     .help = "A node of the cluster to join (default: one that was added before)"},
    {.name = "new-cluster", .help = "Create a cluster, and replace the context if it exists"},
    {.name = "skip-doctor", .help = "Install without checking the host"},
    REMOTE_OPTION_BINARY,
    SSH_OPTION,
    {.name = NULL},
};

const struct cli_command command_node_add = {
    .name = "node add",
    .synopsis = "[USER@]HOST [-- INSTALL_OPTION...]",
    .summary = "Install Shoal on a host over ssh and add it to the cluster",
    .description =
        "Copies this binary with your own ssh, and runs `shoal doctor` and `shoal install` on the\n"
        "host. USER must be root or be allowed to use sudo. The first call creates a cluster and\n"
        "adds it to your kubeconfig file, and later calls join that cluster. Repeating the\n"
        "command is safe: it does not change a node that is running.",
    .examples = "shoal node add admin@host1                      # creates the cluster\n"
                "shoal node add admin@host2 -- --label disk=ssd  # joins it\n"
                "shoal node add pi@host3 --binary arm64/shoal    # another architecture",
    .options = node_add_options,
    .operands = CLI_OPERANDS_OTHER,
    .run = run_node_add,
};
