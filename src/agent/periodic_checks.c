/* The periodic checks of the node, for the problems that no single operation would report: limits
 * that are nearly reached, earlier stalls, damage and incompatible peers. */
#include "src/agent/periodic_checks.h"

#include <string.h>
#include <unistd.h>

#include "api/api.h"
#include "api/host/metrics.h"
#include "base/memory.h"
#include "base/text.h"
#include "csi/csi.h"
#include "disk/disk.h"
#include "os/space.h"
#include "runtime/log.h"
#include "runtime/runtime.h"
#include "shoal/durability.h"
#include "shoal/majority.h"
#include "shoal/quotas.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/node_name.h"
#include "src/agent/cluster/peer_file.h"
#include "src/agent/fault_probes.h"
#include "src/agent/host_settings.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/keys/keys.h"
#include "src/agent/listeners/audit_log.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/scale_to_zero_activity.h"
#include "src/agent/node_capacity.h"
#include "src/agent/pods/closed_ports.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/repair.h"
#include "transport/net.h"

/* How long the usages are cached that take thousands of steps to measure. */
#define COSTLY_USAGE_MS 30000
/* How long a stall of an earlier agent is reported: long enough for an alert to be noticed. */
#define STALL_REPORTED_S 3600
/* How long a peer of an incompatible version is reported after its last connection. */
#define INCOMPATIBLE_REPORTED_MS 300000

struct health {
    bool has_no_damage_report; /* Cached, because reports are written only at startup. */
    uv_timer_t timer;
    struct faults faults;
    struct limits costly; /* As last measured. */
    boot_ms_t costly_due_boot_ms;
    bool has_conntrack;
    struct incompatible_peer {
        struct address address;
        bool is_older;
        boot_ms_t until_boot_ms;
    } incompatible; /* The most recent one. */
};

static struct limit_usage disk_space(const char *path)
{
    struct space info;
    if (space_of_path(path, &info) != 0)
        return (struct limit_usage){.max = 0};
    return (struct limit_usage){info.total_bytes - info.free_bytes, info.total_bytes};
}

static void measure_costly(struct agent *agent)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (now_boot_ms >= agent->health->costly_due_boot_ms) {
        struct api_process process;
        metrics_process(agent, &process);
        agent->health->costly.of[LIMIT_OPEN_FILES] =
            (struct limit_usage){process.files_count, process.files_max};
        core_measure_workload_limits(agent->core, &agent->health->costly);
        on_demand_measure_limits(agent, &agent->health->costly);
        agent->health->costly_due_boot_ms = now_boot_ms + COSTLY_USAGE_MS;
    }
}

struct state_usage {
    struct disk *disk;
    struct disk_usage usage;
};

static void measure_state_file(void *context)
{
    struct state_usage *state = context;
    disk_usage(state->disk, &state->usage);
}

void health_measure_limits(void *context, struct limits *ret_limits)
{
    struct agent *agent = context;
    struct limit_usage *of = ret_limits->of;
    struct state_usage state = {.disk = agent->disk};
    measure_costly(agent);
    *ret_limits = agent->health->costly;
    crashes_run(&crashes_state_file, measure_state_file, &state);
    core_measure_limits(agent->core, ret_limits);
    api_measure_limits(agent->api, ret_limits);
    of[LIMIT_NAMESPACE_DNS_BYTES] = ingress_proxy_largest_namespace(agent);
    of[LIMIT_POLICY_PERCENT] = (struct limit_usage){policies_budget_percent(agent), 100};
    of[LIMIT_DISK_BYTES] = disk_space(agent->options->data_dir);
    of[LIMIT_STATE_FILE_BYTES] =
        (struct limit_usage){state.usage.used_bytes, state.usage.file_bytes_max};
    of[LIMIT_CSI_MOUNTS] = csi_mounts_usage(agent->csi);
    of[LIMIT_PEER_CONNECTIONS] =
        (struct limit_usage){net_stats(agent->net)->connections_count, NET_CONNECTIONS_MAX};
}

static void check_limits(struct agent *agent)
{
    struct limits limits;
    buf_auto_t message = BUF_INIT;
    health_measure_limits(agent, &limits);
    for (enum limit limit = 0; limit < LIMITS_COUNT; limit++) {
        const struct limit_usage usage = limits.of[limit];
        bool is_reached = limit_percent(usage) >= 100;
        buf_clear(&message);
        if (limit != LIMIT_DISK_BYTES ||
            usage.max - usage.used <= space_level_bytes(usage.max, SPACE_AMPLE))
            limit_describe(limit, usage, &message);
        agent_problem(agent, limit_info(limit)->reason,
                      is_reached ? PROBLEM_ERROR : PROBLEM_WARNING, buf_text(&message));
    }
}

/* Raises the kernel's limits once, when the pod network has loaded nf_conntrack. An agent with its
 * own --run-dir is one of several, and leaves them alone. */
static void check_kernel_limits(struct agent *agent)
{
    const struct limit_usage connections = host_tracked_connections("/proc/sys");
    if (connections.max != 0 && !agent->health->has_conntrack && host_owns_kernel() &&
        string_equal(agent->options->run_dir, AGENT_RUN_DIR_DEFAULT))
        host_raise_kernel_limits("/proc/sys", (uint64_t)sysconf(_SC_NPROCESSORS_ONLN));
    agent->health->has_conntrack = connections.max != 0;
    agent_problem(agent, "ConntrackFull", PROBLEM_WARNING,
                  connections.max != 0 && limit_percent(connections) >= 90
                      ? "the connection tracking table is almost full, so new connections may be "
                        "dropped; raise net.netfilter.nf_conntrack_max"
                      : NULL);
}

static void check_stalls(struct agent *agent)
{
    const int64_t age_s = (int64_t)(agent_now().wall_ms / 1000) - crashes_last_stall_wall_s();
    agent_problem(agent, "AgentStalled", PROBLEM_WARNING,
                  crashes_last_stall_wall_s() != 0 && age_s >= 0 && age_s < STALL_REPORTED_S
                      ? "the agent was aborted in the last hour because its event loop stalled; "
                        "report this as a bug, with the agent's log"
                      : NULL);
}

void health_note_incompatible_peer(void *context, const struct address *from, bool is_older)
{
    struct agent *agent = context;
    agent->health->incompatible =
        (struct incompatible_peer){*from, is_older, agent_now().boot_ms + INCOMPATIBLE_REPORTED_MS};
}

void health_check_lockout(struct agent *agent)
{
    buf_auto_t message = BUF_INIT;
    if (agent->core == NULL)
        return;
    keys_describe_lockout(agent, &message);
    agent_problem(agent, CORE_PROBLEM_LOCKED_OUT, PROBLEM_ERROR, buf_text(&message));
}

static void check_incompatible_peer(struct agent *agent)
{
    const struct incompatible_peer *peer = &agent->health->incompatible;
    char ip[ADDRESS_TEXT_BYTES_MAX];
    buf_auto_t message = BUF_INIT;
    if (agent_now().boot_ms < peer->until_boot_ms)
        buf_printf(&message,
                   "refused the node at %s, which runs %s, incompatible version of Shoal; install "
                   "this node's version (" SHOAL_VERSION ") there",
                   address_format_ip(peer->address.ip, ip),
                   peer->is_older ? "an older" : "a newer");
    agent_problem(agent, "IncompatiblePeer", PROBLEM_WARNING, buf_text(&message));
}

static void check_damage(struct agent *agent)
{
    buf_auto_t summary = BUF_INIT;
    if (agent->health->has_no_damage_report)
        return;
    const bool lacks_objects = repair_read_summary(agent->options->data_dir, &summary);
    agent_problem(agent, "StateDamaged", PROBLEM_WARNING, buf_text(&summary));
    agent_problem(agent, CORE_PROBLEM_OBJECTS_LOST, PROBLEM_WARNING,
                  lacks_objects ? "objects were lost to damage, so admission does not skip failed "
                                  "webhooks or missing parameters"
                                : NULL);
    agent->health->has_no_damage_report = summary.size_bytes == 0;
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    bool shares_name = core_member_details(agent->core, agent->identity.id).name_shared;
    agent_problem(agent, "DuplicateName", PROBLEM_ERROR,
                  shares_name ? "another live node has the same name; restart one of them with "
                                "another --name"
                              : NULL);
    agent_problem(agent, "DiskFull", PROBLEM_ERROR,
                  disk_is_low(agent->disk)
                      ? "the disk is full, so the node accepts only deletions; free some space"
                      : NULL);
    agent_problem(agent, "LogDiskFull", PROBLEM_WARNING,
                  agent->runtime != NULL && runtime_log_disk_is_low(agent->runtime)
                      ? "the disk for container logs is almost full, so output may be lost; free "
                        "some space, or change --log-dir or --log-file-size"
                      : NULL);
    faults_check(agent, &agent->health->faults);
    node_name_check(agent);
    audit_log_check(agent);
    check_stalls(agent);
    check_damage(agent);
    check_incompatible_peer(agent);
    health_check_lockout(agent);
    check_limits(agent);
    check_kernel_limits(agent);
    closed_ports_check(agent);
    peer_file_update(agent);
}

void health_open(struct agent *agent)
{
    uv_timer_start(&agent->health->timer, on_timer, 0, FAULTS_CHECK_MS);
}

void health_init(struct agent *agent)
{
    agent->health = MEM_NEW(struct health);
    agent_timer_init(agent, &agent->health->timer);
}

void health_free(struct agent *agent)
{
    mem_free(agent->health);
}
