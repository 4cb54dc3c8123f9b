/* Outages after the faults of the `--replicas` mode, in which the volume's data still exists: a
 * stopped agent, a shutdown, a node that receives nothing, and a power failure of all or most nodes
 * (invariant 187). Also nodes that gossip but do not work (invariant 268). */
#include "model/node_health.h"
#include "shoal/problems.h"
#include "shoal/shutdown.h"
#include "tests/sim/src/workloads/replicas.h"

/* The StatefulSet's volume. */
#define OUTAGE_VOLUME 2
/* As in the agent. */
#define GOSSIP_MS       300
#define SHUTDOWN_MS_MAX 180000
/* A node that stays up notices that the majority is gone, and the start of the other voters must
 * not make its replica seem too old. */
#define POWER_FAILURE_MS (REPLICAS_AGE_MS_MAX + 5000)
/* A node that receives nothing extends its lease until it ends, and the last request times out. */
#define UNANSWERED_MS_MAX 20000

bool outage_stop_agent(struct sim *sim, struct sim_node *node)
{
    const uint64_t give_up_ms = sim->now_ms + CORE_RELEASE_MS_MAX, incarnation = node->incarnation;
    sim_trace(sim, "m%u: the agent is asked to stop", node->index);
    node_step(sim, node,
              &(struct event){.kind = EVENT_VOLUME,
                              .volume = &(struct volume_event){.kind = VOLUME_AGENT_STOPPING}});
    while (node->incarnation == incarnation && sim->now_ms < give_up_ms &&
           core_volumes_release(node->core) == CORE_RELEASE_PENDING &&
           replicas_run_for(sim, REPLICAS_TICK_MS))
        continue;
    const bool is_released =
        node->incarnation == incarnation && core_volumes_release(node->core) == CORE_RELEASE_DONE;
    (void)replicas_run_for(sim, GOSSIP_MS);
    if (node->incarnation == incarnation)
        node_step(sim, node, &(struct event){.kind = EVENT_EXIT});
    node_kill_agent(sim, node);
    return is_released;
}

static bool uses_volume(struct sim *sim)
{
    return replica_disks_writer(sim, OUTAGE_VOLUME) != NULL;
}

static bool expect_no_failover(struct sim *sim, uint64_t duration_ms, const char *situation)
{
    const uint32_t reports_count = sim->replicas->reports_counts[OUTAGE_VOLUME];
    sim->replicas->withheld_count = 0;
    if (!replicas_run_for(sim, duration_ms))
        return false;
    if (sim->replicas->reports_counts[OUTAGE_VOLUME] != reports_count)
        sim_break(sim, "invariant 187: a volume fails over %s", situation);
    else if (sim->replicas->withheld_count == 0)
        sim_break(sim, "invariant 187: no Event says that a failover is withheld %s", situation);
    return !sim->result->broken;
}

static bool bring_back(struct sim *sim, const struct sim_node *node)
{
    sim->replicas->captures_fail_until_ms = 0;
    replicas_boot_later(sim, node, 1000);
    return replicas_run_for(sim, 15000) && replicas_await_protection(sim);
}

static bool check_stopped_agent(struct sim *sim)
{
    struct sim_node *writer = replica_disks_writer(sim, OUTAGE_VOLUME);
    (void)outage_stop_agent(sim, writer);
    if (!expect_no_failover(sim, REPLICAS_FAILOVER_MS_MAX + 5000, "while its agent is stopped"))
        return false;
    if (replica_disks_writer(sim, OUTAGE_VOLUME) != writer)
        sim_break(sim, "invariant 187: a pod does not outlive its stopped agent");
    return bring_back(sim, writer);
}

static bool has_no_writer(struct sim *sim)
{
    return !uses_volume(sim);
}

/* The voters receive the extensions of the volume's node, but their responses are lost. */
static bool check_one_way_loss(struct sim *sim)
{
    const struct sim_node *writer = replica_disks_writer(sim, OUTAGE_VOLUME);
    sim_trace(sim, "m%u receives nothing", writer->index);
    fault_heal(sim);
    sim->one_way = true;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->side[i] = i != writer->index;
    const bool has_failed_over =
        replicas_await(sim, has_no_writer, UNANSWERED_MS_MAX,
                       "invariant 189: the pod of a node that receives nothing does not stop") &&
        replicas_await(sim, uses_volume, UNANSWERED_MS_MAX + REPLICAS_FAILOVER_MS_MAX,
                       "invariant 189: no replica takes over from a node that receives nothing");
    fault_heal(sim);
    return has_failed_over && replicas_run_for(sim, 15000) && replicas_await_protection(sim);
}

/* Returns the node, which is off. */
static struct sim_node *shut_writer_down(struct sim *sim)
{
    struct sim_node *writer = replica_disks_writer(sim, OUTAGE_VOLUME);
    const uint64_t give_up_ms = sim->now_ms + SHUTDOWN_MS_MAX;
    sim_trace(sim, "m%u shuts down", writer->index);
    node_step(sim, writer, &(struct event){.kind = EVENT_SHUTDOWN});
    while (replicas_run_for(sim, REPLICAS_TICK_MS) && !core_shutdown_is_done(writer->core))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 187: the shutdown of m%u does not end", writer->index);
    (void)replicas_run_for(sim, GOSSIP_MS);
    node_power_off(sim, writer);
    return writer;
}

/* The other agents may restart, as in a rolling reboot. A complete replica gets no outage delay. */
static bool check_shutdown(struct sim *sim, bool others_restart)
{
    const struct sim_node *former = shut_writer_down(sim);
    const uint64_t written_ms = sim->replicas->written_ms[OUTAGE_VOLUME];
    for (uint32_t i = 0; i < sim->options.nodes && others_restart; i++)
        if (&sim->nodes[i] != former)
            fault_crash(sim, &sim->nodes[i], 500);
    if (!replicas_await(sim, uses_volume,
                        others_restart ? REPLICAS_OUTAGE_DELAY_MS : REPLICAS_FAILOVER_MS_MAX,
                        "invariant 187: no replica takes over after a shutdown"))
        return false;
    const struct sim_node *successor = replica_disks_writer(sim, OUTAGE_VOLUME);
    if (replica_disks_copies(sim, successor, OUTAGE_VOLUME)->replica_until_ms < written_ms)
        sim_break(sim, "invariant 187: m%u lacks writes from before a shutdown", successor->index);
    if (bring_back(sim, former) && replica_disks_copies(sim, former, OUTAGE_VOLUME)->has_volume)
        sim_break(sim, "invariant 187: m%u keeps an orphan that has no lost write", former->index);
    return !sim->result->broken;
}

static bool check_shutdown_without_refresh(struct sim *sim)
{
    sim->replicas->captures_fail_until_ms = UINT64_MAX;
    const struct sim_node *former = shut_writer_down(sim);
    return expect_no_failover(sim, REPLICAS_FAILOVER_MS_MAX + 5000, "to an incomplete replica") &&
           bring_back(sim, former);
}

static struct sim_node *find_promoter(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct sim_copies *copies = replica_disks_copies(sim, &sim->nodes[i], OUTAGE_VOLUME);
        if (copies->task.number != 0 && copies->task.verb == REPLICA_PROMOTE)
            return &sim->nodes[i];
    }
    return NULL;
}

/* The failover must be reported once, although the agent restarts in the middle of it. */
static bool expect_one_failover(struct sim *sim, uint64_t within_ms)
{
    const uint32_t reports_count = sim->replicas->reports_counts[OUTAGE_VOLUME];
    const uint64_t give_up_ms = sim->now_ms + within_ms;
    while (replicas_run_for(sim, REPLICAS_TICK_MS) && find_promoter(sim) == NULL)
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 187: no replica takes over after the outage delay");
    struct sim_node *promoter = find_promoter(sim);
    if (sim->result->broken)
        return false;
    replica_disks_copies(sim, promoter, OUTAGE_VOLUME)->done_ms = UINT64_MAX;
    (void)replicas_run_for(sim, 1000);
    fault_crash(sim, promoter, 500);
    if (replicas_await(sim, uses_volume, 2 * REPLICAS_OUTAGE_DELAY_MS,
                       "invariant 187: an interrupted failover does not end") &&
        sim->replicas->reports_counts[OUTAGE_VOLUME] != reports_count + 1)
        sim_break(sim, "invariant 187: m%u reports a failover twice", promoter->index);
    return !sim->result->broken;
}

/* Every node but `survivor`, which may be NULL, loses power. The volume's node is last to boot. */
static bool check_power_failure(struct sim *sim, const struct sim_node *survivor)
{
    const struct sim_node *writer = replica_disks_writer(sim, OUTAGE_VOLUME);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node != survivor)
            node_power_off(sim, node);
        if (node != survivor && node != writer)
            replicas_boot_later(sim, node, POWER_FAILURE_MS);
    }
    return expect_no_failover(sim, POWER_FAILURE_MS + REPLICAS_OUTAGE_DELAY_MS - 2000,
                              "right after an outage") &&
           expect_one_failover(sim, REPLICAS_OUTAGE_DELAY_MS) && bring_back(sim, writer);
}

static const struct sim_node *find_newest_replica(struct sim *sim)
{
    const struct sim_node *newest = NULL;
    wall_ms_t newest_wall_ms = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct sim_copies *copies = replica_disks_copies(sim, &sim->nodes[i], OUTAGE_VOLUME);
        if (copies->has_replica && copies->instant_wall_ms > newest_wall_ms) {
            newest = &sim->nodes[i];
            newest_wall_ms = copies->instant_wall_ms;
        }
    }
    return newest;
}

/* ---- Unhealthy nodes */

/* The longest evacuation delay, the last refresh, and the failover. */
#define UNHEALTHY_MS (30000 + 15000 + REPLICAS_FAILOVER_MS_MAX)

static void report_fault(struct sim *sim, struct sim_node *node, enum node_fault fault,
                         const char *message)
{
    const struct core_problem problem =
        core_problem_of(node_fault_reason(fault), PROBLEM_ERROR, message);
    sim_trace(sim, "m%u: %s %s", node->index, problem.reason, message != NULL ? message : "ends");
    node_step(sim, node, &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
}

static bool check_unhealthy_writer(struct sim *sim, enum node_fault fault)
{
    struct sim_node *former = replica_disks_writer(sim, OUTAGE_VOLUME);
    const uint64_t end_ms = sim->now_ms + UNHEALTHY_MS;
    if (fault >= NODE_STATE_DISK_FAILED)
        former->disk_busy_until_ms = end_ms;
    if (fault >= NODE_DISK_STUCK)
        sim->replicas->captures_fail_until_ms = end_ms;
    report_fault(sim, former, fault, "begins");
    if (!replicas_await(sim, has_no_writer, UNHEALTHY_MS,
                        "invariant 268: an unhealthy node keeps its pod"))
        return false;
    const uint64_t written_ms = sim->replicas->written_ms[OUTAGE_VOLUME];
    if (!replicas_await(sim, uses_volume, end_ms - sim->now_ms,
                        "invariant 268: no replica takes over from an unhealthy node"))
        return false;
    const struct sim_node *successor = replica_disks_writer(sim, OUTAGE_VOLUME);
    if (successor == former)
        sim_break(sim, "invariant 268: an unhealthy node starts a pod");
    else if (fault < NODE_DISK_STUCK &&
             replica_disks_copies(sim, successor, OUTAGE_VOLUME)->replica_until_ms < written_ms)
        sim_break(sim, "invariant 268: m%u lacks writes that could be read", successor->index);
    (void)replicas_run_for(sim, end_ms + 1000 - sim->now_ms);
    report_fault(sim, former, fault, NULL);
    return replicas_run_for(sim, 15000) && replicas_await_protection(sim);
}

/* Only a node with a replica stays healthy. */
static bool check_most_unhealthy(struct sim *sim)
{
    const struct sim_node *writer = replica_disks_writer(sim, OUTAGE_VOLUME);
    const struct sim_node *healthy = find_newest_replica(sim);
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            if (&sim->nodes[i] != healthy && replicas_run_for(sim, 500))
                report_fault(sim, &sim->nodes[i], NODE_RUNTIME_STUCK, round == 0 ? "begins" : NULL);
        if (replicas_run_for(sim, round == 0 ? UNHEALTHY_MS : 3000) &&
            replica_disks_writer(sim, OUTAGE_VOLUME) != writer)
            sim_break(sim, "invariant 268: a pod moves although most nodes are unhealthy");
    }
    return !sim->result->broken;
}

bool outage_check(struct sim *sim)
{
    if (sim->options.seed % 3 == 1)
        return replicas_await_protection(sim) && check_most_unhealthy(sim) &&
               check_unhealthy_writer(
                   sim, (enum node_fault)(1 + sim->options.seed % (NODE_FAULTS_COUNT - 1)));
    if (sim->options.seed % 3 != 2) /* These checks make a run half as long again. */
        return true;
    return replicas_await_protection(sim) && check_stopped_agent(sim) &&
           check_shutdown(sim, sim->options.seed % 2 == 0) && check_shutdown_without_refresh(sim) &&
           check_one_way_loss(sim) && check_power_failure(sim, NULL) &&
           check_power_failure(sim, find_newest_replica(sim));
}
