/* Starts, stops and deletes the local cluster. Every step can be repeated after an interruption. */
#include <errno.h>
#include <net/if.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/docker_rules.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/local_ports.h"
#include "network/local_network.h"
#include "network/podnet.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/program.h"
#include "runtime/nested.h"
#include "src/cmd/cmd_internal.h"
#include "src/cmd/firewalls.h"
#include "src/cmd/local/local.h"

/* For an agent to start or stop. It allows for a virtual machine that is emulated. */
#define WAIT_MS_MAX    120000
#define POLL_MS        100
#define LOG_TAIL_BYTES 8192
/* The nodes' part of the host's memory. The rest is for the user's other programs. */
#define MEMORY_PERCENT 80

/* ---- Agents */

/* Runs a client command against a node's agent, and appends its output. */
static bool query_node(int node, const char *command, struct buf *output)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, LOCAL_PROGRAM " %s --server unix:" LOCAL_RUN_DIR "/%s/shoal.sock", command,
               local_node_name(node).text);
    return program_read_within(buf_text(&line), WAIT_MS_MAX, output, &ERROR_INIT) == 0;
}

static bool sees_ready(int observer, int node)
{
    buf_auto_t output = BUF_INIT;
    query_node(observer, local_format("get node %s -o json", local_node_name(node).text).text,
               &output);
    json_auto_t *object = json_loads(buf_text(&output), 0, NULL);
    return string_equal(field_condition(object, "Ready"), "True");
}

/* Prints the log, because a new cluster that fails to start is deleted. */
static int report_not_ready(int node, struct error *error)
{
    char tail[LOG_TAIL_BYTES];
    const struct local_string name = local_node_name(node);
    fd_auto_t fd = open(local_format(LOCAL_DATA_DIR "/%s/log/agent.log", name.text).text,
                        O_RDONLY | O_CLOEXEC);
    lseek(fd, -LOG_TAIL_BYTES, SEEK_END);
    const ssize_t size_bytes = fd_read_full(fd, tail, sizeof(tail));
    fd_write_all(STDERR_FILENO, tail, size_bytes > 0 ? (size_t)size_bytes : 0);
    return error_set(error, ERROR_UNAVAILABLE, "%s did not become Ready; %s", name.text,
                     size_bytes > 0 ? "the end of its log is above"
                                    : "its log is empty, so the disk may be full");
}

/* Waits until the two nodes consider each other Ready. */
static int await_node(int node, int peer, struct error *error)
{
    const uint64_t deadline_ms = monotonic_ms() + WAIT_MS_MAX;
    while (!sees_ready(node, peer) || (peer != node && !sees_ready(peer, node))) {
        if (!local_node_is_on(node) || monotonic_ms() > deadline_ms)
            return report_not_ready(node, error);
        usleep(POLL_MS * 1000);
    }
    return 0;
}

/* Restarts a node's agent. The node's pods keep running. */
static int restart_agent(int node, struct error *error)
{
    const struct local_string name = local_node_name(node);
    fd_auto_t fd = agent_connect(local_format(LOCAL_RUN_DIR "/%s", name.text).text);
    local_process_signal(name.text, SIGHUP);
    if (fd >= 0)
        poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, WAIT_MS_MAX);
    return await_node(node, node, error);
}

/* Divides the memory among the nodes, and restarts the agents whose share has changed. */
static int share_memory(const struct local *local, struct error *error)
{
    char previous[64];
    const uint64_t host_bytes = uv_get_total_memory(), limit_bytes = uv_get_constrained_memory();
    const uint64_t total_mib =
        (limit_bytes > 0 && limit_bytes < host_bytes ? limit_bytes : host_bytes) >> 20;
    const struct local_string capacity =
        local_format("memory=%dMi", (int)(total_mib * MEMORY_PERCENT / 100) / local->nodes_count);
    file_read_string(AT_FDCWD, LOCAL_CAPACITY, previous, sizeof(previous));
    if (string_equal(previous, capacity.text))
        return 0;
    if (installation_write(LOCAL_CAPACITY, capacity.text, strlen(capacity.text), 0600, error) < 0)
        return -1;
    for (int node = 1; node <= local->nodes_count; node++)
        if (local_node_is_on(node) && restart_agent(node, error) < 0)
            return -1;
    return 0;
}

static int write_token(int node, struct error *error)
{
    buf_auto_t token = BUF_INIT;
    const struct local_string command =
        local_format(LOCAL_PROGRAM " token --data-dir " LOCAL_DATA_DIR "/%s/lib/shoal",
                     local_node_name(node).text);
    if (program_read(command.text, &token, error) != 0)
        return error_set(error, ERROR_UNAVAILABLE, "`%s` failed", command.text);
    return installation_write(LOCAL_TOKEN, token.data, token.size_bytes, 0600, error);
}

/* For the URLs that `shoal up` prints. A failure is no reason to give up a working cluster. */
static void announce_ports(const struct local *local, int node)
{
    buf_auto_t output = BUF_INIT;
    const struct local_string command =
        local_format("annotate node %s --overwrite %s=%u %s=%u", local_node_name(node).text,
                     MODEL_ANNOTATION_LOCAL_HTTP_PORT, local->ports[LOCAL_HTTP],
                     MODEL_ANNOTATION_LOCAL_HTTPS_PORT, local->ports[LOCAL_HTTPS]);
    query_node(node, command.text, &output);
}

int local_start_nodes(const struct local *local, int first, int last, struct error *error)
{
    int seed = first;
    for (int node = local->nodes_count; node >= 1; node--)
        if (local_node_is_on(node))
            seed = node;
    if (share_memory(local, error) < 0 || local_node_power_on(local, seed, error) < 0)
        return -1;
    /* The first node of a new cluster has no key until it has started. */
    if (write_token(seed, error) < 0 &&
        (await_node(seed, seed, error) < 0 || write_token(seed, error) < 0))
        return -1;
    for (int node = first; node <= last; node++)
        if (local_node_power_on(local, node, error) < 0)
            return -1;
    for (int node = first; node <= last; node++) {
        if (await_node(node, seed, error) < 0)
            return -1;
        announce_ports(local, node);
    }
    return 0;
}

void local_shut_down_nodes(const struct local *local)
{
    const uint64_t deadline_ms = monotonic_ms() + WAIT_MS_MAX;
    for (int node = 1; node <= local->nodes_count; node++)
        local_process_signal(local_node_name(node).text, SIGTERM);
    for (int node = 1; node <= local->nodes_count; node++)
        while (local_node_is_on(node) && monotonic_ms() < deadline_ms)
            usleep(POLL_MS * 1000);
}

/* ---- The host */

/* The nodes' subnet overrides the host's routes, so a wider route, such as a VPN's, does no harm
 * unless its addresses in that range are needed. A network of this size may be the host's own. */
static int choose_network(struct local *local, struct cli *cli, struct error *error)
{
    if (local->network == 0 && (local->network = local_choose_network(podnet_is_routed)) == 0)
        return error_set(
            error, ERROR_CONFLICT,
            "this host has routes to every address range that a local cluster can use");
    struct error overlap = ERROR_INIT;
    const struct address subnet = local_address(local->network, 0);
    if (if_nametoindex(PODNET_LOCAL_NAME) != 0 || podnet_check_subnet(&subnet, 16, &overlap) == 0)
        return 0;
    if (podnet_local_is_taken(local->network))
        return error_set(error, ERROR_CONFLICT,
                         "another network now uses the cluster's addresses: %s; disconnect it, or "
                         "run `sudo shoal local down` and create a new cluster",
                         overlap.message);
    error_prefix(&overlap, "warning: the cluster hides addresses of another network");
    cli_fail(cli, &overlap);
    return 0;
}

static int prepare_host(const struct local *local, struct cli *cli, struct error *error)
{
    const struct local_string subnet = local_format("%s/24", local_format_ip(local->network).text);
    if ((mkdir(LOCAL_RUN_DIR, 0755) < 0 && errno != EEXIST) ||
        (symlink("/proc/self/exe", LOCAL_PROGRAM) < 0 && errno != EEXIST))
        return error_set_errno(error, errno, "cannot create " LOCAL_RUN_DIR);
    if (firewalls_allow(cli, &(struct firewall_needs){.pod_cidr = subnet.text}, error) < 0 ||
        podnet_local_create(local->network, error) < 0)
        return -1;
    docker_rules_add(LOCAL_DATA_DIR);
    return local_forwarder_start(local, error);
}

int local_start(struct local *local, struct cli *cli, struct error *error)
{
    buf_auto_t kubeconfig = BUF_INIT;
    if (choose_network(local, cli, error) < 0 || local_write(local, LOCAL_SETTINGS, error) < 0 ||
        prepare_host(local, cli, error) < 0 ||
        local_start_nodes(local, 1, local->nodes_count, error) < 0)
        return -1;
    if (!query_node(
            1, local_format("kubeconfig --dns-name localhost:%u", local->ports[LOCAL_API]).text,
            &kubeconfig))
        return report_not_ready(1, error);
    return local_user_set_context(local, cli, &kubeconfig, error);
}

int local_stop(struct cli *cli, struct error *error)
{
    for (int node = 1; node <= LOCAL_NODES_MAX; node++)
        if (local_node_power_off(node, error) < 0)
            return -1;
    if (runtime_nested_destroy(LOCAL_CGROUP, error) < 0 ||
        podnet_purge(PODNET_LOCAL_NAME, error) < 0 ||
        local_remove("/run", basename(LOCAL_RUN_DIR), error) < 0)
        return -1;
    docker_rules_remove(LOCAL_DATA_DIR);
    /* An agent that has been installed meanwhile needs the same rules. */
    return access(FLAGS, F_OK) == 0 ? 0 : firewalls_restore(cli, error);
}

bool local_has_data(void)
{
    for (int node = 1; node <= LOCAL_NODES_MAX; node++)
        if (access(local_format(LOCAL_DATA_DIR "/%s", local_node_name(node).text).text, F_OK) == 0)
            return true;
    return false;
}

int local_delete(const struct local *local, struct cli *cli, struct error *error)
{
    if (local_stop(cli, error) < 0)
        return -1;
    if (local_user_set_context(local, cli, NULL, error) < 0) {
        error_prefix(error, "warning: cannot remove the context " LOCAL_CONTEXT);
        cli_fail(cli, error);
    }
    for (int node = 1; node <= LOCAL_NODES_MAX; node++)
        if (local_remove(LOCAL_DATA_DIR, local_node_name(node).text, error) < 0)
            return -1;
    unlink(LOCAL_SETTINGS ".new");
    unlink(LOCAL_SETTINGS);
    return 0;
}
