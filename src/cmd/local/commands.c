/* The commands of `shoal local`, which runs a cluster on this host. */
#include <errno.h>
#include <linux/capability.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/text.h"
#include "os/file.h"
#include "src/cmd/cmd_internal.h"
#include "src/cmd/installation.h"
#include "src/cmd/local/local.h"

#define NODES_DEFAULT 3

/* One invocation of a command. */
struct call {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct local local;
};

static int lock_cluster(struct local *local, struct error *error)
{
    if (geteuid() != 0)
        return error_set(error, ERROR_DENIED, "changing the local cluster requires root: use sudo");
    if (prctl(PR_CAPBSET_READ, CAP_SYS_ADMIN) == 0 || prctl(PR_CAPBSET_READ, CAP_NET_ADMIN) == 0)
        return error_set(error, ERROR_DENIED,
                         "a local cluster requires CAP_SYS_ADMIN and CAP_NET_ADMIN: start this "
                         "container with --privileged");
    umask(022);
    /* Other users may read the settings, but cannot open the directory to lock it. */
    if ((mkdir(LOCAL_DATA_DIR, 0711) < 0 && errno != EEXIST) ||
        (local->lock_fd = open(LOCAL_DATA_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0 ||
        flock(local->lock_fd, LOCK_EX) < 0)
        return error_set_errno(error, errno, "cannot lock " LOCAL_DATA_DIR);
    return local_read(local, LOCAL_SETTINGS, error);
}

static int run_locked(struct cli *cli, const struct cli_arguments *arguments,
                      int (*change)(struct call *call, struct error *error))
{
    struct error error = ERROR_INIT;
    struct call call = {cli, arguments, {.lock_fd = -1}};
    const bool has_failed = lock_cluster(&call.local, &error) < 0 || change(&call, &error) < 0;
    if (call.local.lock_fd >= 0)
        rmdir(LOCAL_DATA_DIR); /* It is empty if there is no cluster. */
    fd_close(call.local.lock_fd);
    return has_failed ? cli_fail(cli, &error) : CLI_OK;
}

static int require_cluster(const struct local *local, struct error *error)
{
    return local->nodes_count > 0
               ? 0
               : error_set(error, ERROR_NOT_FOUND,
                           "there is no local cluster; create one with `sudo shoal local up`");
}

static int require_running(const struct local *local, struct error *error)
{
    if (require_cluster(local, error) < 0)
        return -1;
    return local_process_runs(LOCAL_FORWARDER)
               ? 0
               : error_set(error, ERROR_UNAVAILABLE,
                           "the local cluster is stopped; start it with `sudo shoal local up`");
}

/* ---- status */

static void print_status(struct cli *cli, const struct local *local)
{
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, "NODE      POWER   ADDRESS\n");
    for (int node = 1; node <= local->nodes_count; node++)
        buf_printf(&text, "%-10s%-8s%s\n", local_node_name(node).text,
                   local_node_is_on(node) ? "on" : "off",
                   local_format_ip(local_node_ip(local, node)).text);
    buf_printf(&text, "\nAPI:        https://localhost:%u\n", local->ports[LOCAL_API]);
    buf_printf(
        &text,
        "Dashboard:  https://localhost:%u/dashboard/ (`shoal dashboard` prints a login link)\n",
        local->ports[LOCAL_API]);
    buf_printf(&text, "Ingress:    http://localhost:%u and https://localhost:%u\n",
               local->ports[LOCAL_HTTP], local->ports[LOCAL_HTTPS]);
    buf_printf(&text, "Context:    " LOCAL_CONTEXT " in %s", local->user.kubeconfig);
    if (local->user.uid == 0 && getenv("KUBECONFIG") == NULL && agent_is_installed())
        buf_append_text(&text,
                        " (root must set $KUBECONFIG, because " AGENT_DATA_DIR_DEFAULT " exists)");
    else if (getenv("SUDO_UID") != NULL && getenv("KUBECONFIG") == NULL)
        buf_append_text(&text, " (unset $KUBECONFIG if it names another file)");
    cli_print(cli, buf_text(&text));
}

static int run_status(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct local local;
    if (local_read(&local, LOCAL_SETTINGS, &error) < 0 || require_running(&local, &error) < 0)
        return cli_fail(cli, &error);
    print_status(cli, &local);
    return CLI_OK;
}

const struct cli_command command_local_status = {
    .name = "local status",
    .synopsis = "",
    .summary = "Show the nodes and addresses of the local cluster",
    .description = "Needs no root. Exits with 1 if the cluster is stopped or does not exist.",
    .examples = "shoal local status",
    .run = run_status,
};

/* ---- up */

/* Leaves `value` unchanged if the option is not given. */
static int parse_number(const struct call *call, const char *option, int maximum, int *value,
                        struct error *error)
{
    char *end = NULL;
    const char *text = cli_value(call->arguments, option);
    if (text == NULL)
        return 0;
    const long number = strtol(text, &end, 10);
    if (*end != '\0' || number < 1 || number > maximum)
        return error_set(error, ERROR_INVALID, "--%s must be 1 to %d, not '%.40s'", option, maximum,
                         text);
    *value = (int)number;
    return 0;
}

static int apply_options(struct call *call, struct error *error)
{
    struct local *local = &call->local;
    int count = local->nodes_count > 0 ? local->nodes_count : NODES_DEFAULT;
    if (parse_number(call, "nodes", LOCAL_NODES_MAX, &count, error) < 0)
        return -1;
    if (count < local->nodes_count)
        return error_set(error, ERROR_CONFLICT,
                         "the cluster already has %d nodes; for a smaller one, first run `sudo "
                         "shoal local down`",
                         local->nodes_count);
    local->nodes_count = count;
    for (size_t i = 0; i < LOCAL_PORTS_COUNT; i++) {
        int port = local->ports[i];
        if (parse_number(call, local_port_options[i], UINT16_MAX, &port, error) < 0)
            return -1;
        local->ports[i] = (uint16_t)port;
    }
    local->is_exposed = cli_flag(call->arguments, "expose", false);
    return local_user_find(&local->user, error);
}

static int check_host(struct error *error)
{
    struct statfs disk;
    if (access(FLAGS, F_OK) == 0 || agent_is_listening(AGENT_RUN_DIR_DEFAULT))
        return error_set(error, ERROR_CONFLICT,
                         "this host is already a node, so it cannot run a local cluster too");
    if (statfs(LOCAL_DATA_DIR, &disk) == 0 && disk.f_type == OVERLAYFS_SUPER_MAGIC)
        return error_set(
            error, ERROR_UNSUPPORTED,
            "containers cannot be stored on overlayfs: mount a volume on " LOCAL_DATA_DIR);
    return 0;
}

static int up(struct call *call, struct error *error)
{
    const bool is_new = !local_has_data(), was_running = local_process_runs(LOCAL_FORWARDER);
    const struct local before = call->local;
    if (check_host(error) < 0 || apply_options(call, error) < 0)
        return -1;
    if (local_start(&call->local, call->cli, error) < 0) {
        /* The context is the last step, so it was not added. */
        call->local.user.kubeconfig[0] = '\0';
        if (is_new)
            local_delete(&call->local, call->cli, &ERROR_INIT);
        else if (was_running && !local_process_runs(LOCAL_FORWARDER) &&
                 local_write(&before, LOCAL_SETTINGS, &ERROR_INIT) == 0)
            local_forwarder_start(&before, &ERROR_INIT); /* One of the new ports is in use. */
        return -1;
    }
    print_status(call->cli, &call->local);
    return 0;
}

static int run_up(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_locked(cli, arguments, up);
}

static const struct cli_option up_options[] = {
    {.name = "nodes", .value = "COUNT", .help = "Number of nodes, at most 16 (default: 3)"},
    {.name = "api-port",
     .value = "PORT",
     .help = "Port of the API and the dashboard (default: 6443)"},
    {.name = "http-port", .value = "PORT", .help = "HTTP port for Ingresses (default: 8080)"},
    {.name = "https-port", .value = "PORT", .help = "HTTPS port for Ingresses (default: 8443)"},
    {.name = "expose",
     .help = "Publish the ports on all addresses, as is necessary in a container"},
    {.name = NULL},
};

const struct cli_command command_local_up = {
    .name = "local up",
    .synopsis = "",
    .summary = "Create or start a cluster on this host",
    .description = "Starts real agents in Linux namespaces, publishes the API, the dashboard and "
                   "Ingresses on\n"
                   "localhost, and makes " LOCAL_CONTEXT
                   " the current context in the kubeconfig of the user who\n"
                   "ran sudo. An existing cluster keeps its data, its size and its ports, and all "
                   "of its nodes\n"
                   "are powered on. For a real server, use `shoal install`.",
    .examples = "sudo shoal local up\n"
                "sudo shoal local up --nodes 5 --http-port 80 --https-port 443",
    .options = up_options,
    .run = run_up,
};

/* ---- Nodes */

static int start_node(struct call *call, int node, struct error *error)
{
    if (local_start_nodes(&call->local, node, node, error) < 0)
        return -1;
    cli_print(call->cli, local_format("%s is Ready.", local_node_name(node).text).text);
    return 0;
}

static int add(struct call *call, struct error *error)
{
    struct local *local = &call->local;
    if (require_running(local, error) < 0)
        return -1;
    if (++local->nodes_count > LOCAL_NODES_MAX)
        return error_set(error, ERROR_LIMIT, "a local cluster has at most %d nodes",
                         LOCAL_NODES_MAX);
    return local_write(local, LOCAL_SETTINGS, error) < 0
               ? -1
               : start_node(call, local->nodes_count, error);
}

static int run_add(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_locked(cli, arguments, add);
}

const struct cli_command command_local_add = {
    .name = "local add",
    .synopsis = "",
    .summary = "Add a node to the local cluster",
    .description = "The nodes share the host's memory, so the other agents restart with a smaller "
                   "share. Their\n"
                   "pods keep running.",
    .examples = "sudo shoal local add",
    .run = run_add,
};

/* Returns the node that the command line names, or -1. */
static int find_node(const struct call *call, struct error *error)
{
    const char *name =
        cli_operands_count(call->arguments) == 1 ? cli_operand(call->arguments, 0) : "";
    if (require_running(&call->local, error) < 0)
        return -1;
    for (int node = 1; node <= call->local.nodes_count; node++)
        if (string_equal(name, local_node_name(node).text))
            return node;
    return error_set(error, ERROR_INVALID, "specify one node, from node-1 to node-%d",
                     call->local.nodes_count);
}

static int power_off(struct call *call, struct error *error)
{
    const int node = find_node(call, error);
    if (node < 0 || local_node_power_off(node, error) < 0)
        return -1;
    cli_print(call->cli, local_format("%s is off.", local_node_name(node).text).text);
    return 0;
}

static int run_power_off(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_locked(cli, arguments, power_off);
}

const struct cli_command command_local_power_off = {
    .name = "local power-off",
    .synopsis = "NODE",
    .summary = "Simulate a power failure of a local node",
    .description =
        "Disconnects the node and kills its processes without warning. It keeps its data.",
    .examples = "sudo shoal local power-off node-2",
    .operands = CLI_OPERANDS_OTHER,
    .run = run_power_off,
};

static int power_on(struct call *call, struct error *error)
{
    const int node = find_node(call, error);
    return node < 0 ? -1 : start_node(call, node, error);
}

static int run_power_on(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_locked(cli, arguments, power_on);
}

const struct cli_command command_local_power_on = {
    .name = "local power-on",
    .synopsis = "NODE",
    .summary = "Start a local node that is powered off",
    .description = "Waits until the node has rejoined the cluster.",
    .examples = "sudo shoal local power-on node-2",
    .operands = CLI_OPERANDS_OTHER,
    .run = run_power_on,
};

/* ---- stop and down */

static int stop(struct call *call, struct error *error)
{
    if (require_cluster(&call->local, error) < 0)
        return -1;
    local_shut_down_nodes(&call->local);
    if (local_stop(call->cli, error) < 0)
        return -1;
    cli_print(call->cli, "The local cluster is stopped. `sudo shoal local up` starts it again.");
    return 0;
}

static int run_stop(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_locked(cli, arguments, stop);
}

const struct cli_command command_local_stop = {
    .name = "local stop",
    .synopsis = "",
    .summary = "Stop the local cluster and keep its data",
    .description =
        "Gives the pods up to two minutes to exit, and removes the cluster's network and firewall\n"
        "rules. Objects, images and volumes stay in " LOCAL_DATA_DIR ".",
    .examples = "sudo shoal local stop",
    .run = run_stop,
};

static int down(struct call *call, struct error *error)
{
    const bool has_data = local_has_data();
    if (has_data && !cli_flag(call->arguments, "yes", false))
        cli_print(call->cli,
                  "This deletes the local cluster with all of its volumes, objects and images.\n"
                  "To keep them, use `sudo shoal local stop`.");
    if ((has_data && cli_confirm(call->cli, call->arguments, error) < 0) ||
        local_delete(&call->local, call->cli, error) < 0)
        return -1;
    cli_print(call->cli, has_data ? "The local cluster is deleted. No other cluster was selected "
                                    "in its place;\n`shoal context` lists them."
                                  : "There is no local cluster.");
    return 0;
}

static int run_down(struct cli *cli, const struct cli_arguments *arguments)
{
    return run_locked(cli, arguments, down);
}

static const struct cli_option down_options[] = {CLI_OPTION_YES, {.name = NULL}};

const struct cli_command command_local_down = {
    .name = "local down",
    .synopsis = "",
    .summary = "Delete the local cluster and its volumes",
    .description =
        "Asks for confirmation, and undoes all changes to the host, also after a crash. If the\n"
        "local cluster was your current context, none is until you run `shoal context use NAME`.",
    .examples = "sudo shoal local down",
    .options = down_options,
    .run = run_down,
};
