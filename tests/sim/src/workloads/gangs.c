/* Gangs of several priorities compete with each other, and with a Deployment whose pods stop
 * slowly. Those from the time of the faults must all complete afterward. Further gangs then suffer
 * one mishap at a time, and must recover in time and count the right number of failures. */
#include "tests/sim/src/workloads/gangs.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

#define FILLER_KEY "deployments.apps/default/filler"
/* Every pod takes half of a node. */
#define POD_CPU_MILLI (SIM_CPU_MILLI / 2)
#define RANKS_MAX     32
#define TICK_MS       50
#define RANK_GRACE_S  20
#define CRASHES_MAX   2
#define RETRIES_MAX   99
/* The time for a gang to start, besides that in which pods stop. It covers the detection of a dead
 * node, the backoff after two such deaths or after two failures, and one round of placement. */
#define RECOVERY_MS 40000
/* Each gang may wait for the others, for their reservations, and for a long backoff. */
#define SETTLE_MS_MAX (600000 + SIM_BACK_OFF_MS_MAX)

enum mishap { CRASH, LATE_CRASH, DELETION, AGENT_RESTART, DRAIN, POWER_FAILURE, AGENT_OUTAGE };

static uint64_t pick(struct sim *sim, uint64_t low, uint64_t high)
{
    return prng_between(&sim->gangs->prng, low, high);
}

/* Returns how many pods fit on all but `spare_count` nodes. */
static uint32_t places_count(const struct sim *sim, uint32_t spare_count)
{
    const uint32_t count = 2 * (sim->options.nodes - spare_count);
    return count < RANKS_MAX ? count : RANKS_MAX;
}

static bool play_for(struct sim *sim, uint64_t duration_ms)
{
    const uint64_t end_ms = sim->now_ms + duration_ms;
    while (sim->now_ms < end_ms && sim_run_until(sim, sim->now_ms + TICK_MS))
        for (uint32_t i = 0; i < sim->gangs->count; i++)
            ranks_tick(sim, &sim->gangs->all[i]);
    return !sim->result->broken;
}

/* ---- Users */

static void write_somewhere(struct sim *sim, const char *key, const char *manifest)
{
    struct sim_node *node = users_pick(sim);
    if (node != NULL && manifest != NULL)
        request_write(sim, node, CORE_APPLY, key, manifest);
    else if (node != NULL)
        request_delete(sim, node, key);
}

/* Fills the cluster, and leaves one more pod waiting. */
static void create_filler(struct sim *sim, uint32_t grace_s)
{
    char text[512];
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: filler}, spec: {"
                "replicas: %u, selector: {matchLabels: {app: filler}}, template: {metadata: {"
                "labels: {app: filler}}, spec: {terminationGracePeriodSeconds: %u, containers: "
                "[{name: c, image: i, resources: {requests: {cpu: %um}}}]}}}}",
                2 * sim->options.nodes + 1, grace_s, (unsigned)POD_CPU_MILLI);
    write_somewhere(sim, FILLER_KEY, text);
}

static struct sim_gang *create_gang(struct sim *sim, uint32_t size, const char *priority_class,
                                    uint64_t work_ms, uint32_t retries)
{
    const uint32_t number = sim->gangs->count++;
    char text[768];
    ASSERT(number < GANGS_MAX);
    struct sim_gang *gang = &sim->gangs->all[number];
    *gang = (struct sim_gang){.size = size, .work_ms = work_ms};
    TEXT_FORMAT(gang->key, GANG_KEY_PREFIX "%u", number);
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: Job, metadata: {name: g%u, annotations: {"
                "shoal.dev/gang: 'true'}}, spec: {completions: %u, parallelism: %u, "
                "completionMode: Indexed, backoffLimit: %u, template: {spec: {restartPolicy: "
                "Never, priorityClassName: '%s', terminationGracePeriodSeconds: %d, "
                "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: "
                "NoExecute, tolerationSeconds: 6}], containers: "
                "[{name: c, image: i, resources: {requests: {cpu: %um}}}]}}}}",
                number, size, size, retries, priority_class, RANK_GRACE_S, (unsigned)POD_CPU_MILLI);
    sim_trace(sim, "user creates %s with %u ranks and priority '%s'", gang->key, size,
              priority_class);
    write_somewhere(sim, gang->key, text);
    return gang;
}

static void delete_pod(struct sim *sim, const struct sim_pod *pod)
{
    struct wire_arena arena;
    struct wire_assignment assignment;
    char key[128];
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_assignment_decode(pod->tag, &arena, &assignment) == WIRE_OK);
    TEXT_FORMAT(key, "pods/default/%.*s", (int)assignment.pod_name.size_bytes,
                (const char *)assignment.pod_name.data);
    wire_arena_fini(&arena);
    sim_trace(sim, "user deletes %s", key);
    write_somewhere(sim, key, NULL);
}

/* Returns a random rank of the gang's last group, or NULL. */
static struct sim_pod *pick_rank(struct sim *sim, const struct sim_gang *gang,
                                 struct sim_node **ret_node)
{
    const uint64_t ordinal = pick(sim, 0, gang->size - 1);
    RANKS_FOREACH (sim, gang, node, pod)
        if (pod->slot.ordinal == ordinal && gang->group != 0 && pod->rank.group == gang->group) {
            *ret_node = node;
            return pod;
        }
    return NULL;
}

/* ---- Expectations */

/* Returns the Job's status as a new reference, or NULL if the node does not have the Job. */
static json_t *status_at(const struct sim_node *node, const struct sim_gang *gang)
{
    const struct store_object *object = NULL;
    if (node->core == NULL || (object = core_get(node->core, gang->key)) == NULL)
        return NULL;
    return core_workload_status(node->core, object->uid);
}

static bool is_complete_everywhere(struct sim *sim, const struct sim_gang *gang)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        json_auto_t *status = status_at(&sim->nodes[i], gang);
        if (status != NULL && json_object_get(status, "completionTime") == NULL)
            return false;
    }
    return true;
}

/* Waits until the gangs from number `first` on are complete. */
static bool await_completion(struct sim *sim, uint32_t first, uint64_t wait_ms_max)
{
    const uint64_t give_up_ms = sim->now_ms + wait_ms_max;
    while (first < sim->gangs->count && play_for(sim, 2000)) {
        if (is_complete_everywhere(sim, &sim->gangs->all[first]))
            first++;
        else if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 199: %s fits, but is not complete after %u s",
                      sim->gangs->all[first].key, (unsigned)(wait_ms_max / 1000));
    }
    return !sim->result->broken;
}

/* Waits for a group after `group`, and checks the count of failures on every node. */
static bool await_group(struct sim *sim, const struct sim_gang *gang, uint64_t group,
                        uint64_t wait_ms_max)
{
    const uint64_t give_up_ms = sim->now_ms + wait_ms_max;
    while (gang->group == group && play_for(sim, TICK_MS))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "invariant 199: %s fits, but has not started after %u s", gang->key,
                      (unsigned)(wait_ms_max / 1000));
    (void)play_for(sim, 5000);
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        json_auto_t *status = status_at(&sim->nodes[i], gang);
        if (status != NULL && field_number(status, "failed", 0) != gang->crashes_count)
            sim_break(sim, "invariant 199: m%u counts %d failures of %s instead of %u", i,
                      (int)field_number(status, "failed", 0), gang->key, gang->crashes_count);
    }
    return !sim->result->broken;
}

static bool delete_filler(struct sim *sim)
{
    write_somewhere(sim, FILLER_KEY, NULL);
    return sim_await_quiet(sim, "after the Deployment was deleted");
}

/* ---- During the faults */

static void act_at_random(struct sim *sim)
{
    static const char *const classes[] = {"", "system-cluster-critical", "system-node-critical"};
    struct sim_gangs *gangs = sim->gangs;
    struct sim_node *node = NULL;
    if (gangs->count < GANGS_MAX / 2 && (gangs->count == 0 || pick(sim, 0, 2) == 0)) {
        const uint32_t size = (uint32_t)pick(sim, 2, places_count(sim, 0));
        const char *class = classes[pick(sim, 0, 2)];
        struct sim_gang *gang = create_gang(sim, size, class, pick(sim, 1000, 30000), RETRIES_MAX);
        gang->fails_at_end = pick(sim, 0, 3) == 0;
        return;
    }
    struct sim_gang *gang = &gangs->all[pick(sim, 0, gangs->count - 1)];
    struct sim_pod *pod = pick_rank(sim, gang, &node);
    if (pod != NULL && gang->crashes_count < CRASHES_MAX && pick(sim, 0, 1) == 0)
        ranks_crash(sim, node, pod);
    else if (pod != NULL && pick(sim, 0, 1) == 0)
        delete_pod(sim, pod);
}

static bool play_faults(struct sim *sim)
{
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    if (pick(sim, 0, 1) == 0)
        create_filler(sim, (uint32_t)pick(sim, 1, 40));
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms + 1000});
    while (sim->now_ms < end_ms && play_for(sim, pick(sim, 100, 10000)))
        act_at_random(sim);
    faults_end(sim);
    if (!play_for(sim, 30000))
        return false;
    write_somewhere(sim, FILLER_KEY, NULL);
    return await_completion(sim, 0, SETTLE_MS_MAX) && sim_await_quiet(sim, "after the last fault");
}

/* ---- One mishap at a time */

static void drain(struct sim *sim, const struct sim_gang *gang, struct sim_node *drained)
{
    request_cordon(sim, drained, true);
    RANKS_FOREACH (sim, gang, node, pod)
        if (node == drained)
            delete_pod(sim, pod);
}

static void cause(struct sim *sim, struct sim_gang *gang, enum mishap mishap, struct sim_node *node,
                  struct sim_pod *pod)
{
    switch (mishap) {
    case CRASH:
        ranks_crash(sim, node, pod);
        break;
    case LATE_CRASH:
        gang->fails_at_end = true;
        gang->work_ms = 0;
        ranks_tick(sim, gang);
        gang->work_ms = UINT64_MAX;
        break;
    case DELETION:
        delete_pod(sim, pod);
        break;
    case AGENT_RESTART:
        fault_crash(sim, node, pick(sim, 1, 3000));
        break;
    case DRAIN:
        drain(sim, gang, node);
        break;
    case POWER_FAILURE:
        node_power_off(sim, node);
        break;
    case AGENT_OUTAGE:
        fault_crash(sim, node, 20000);
        break;
    }
}

/* `victim_ms` is how long the pods take to stop that the gang may have to preempt. */
static bool survive(struct sim *sim, struct sim_gang *gang, enum mishap mishap, uint64_t victim_ms)
{
    const uint64_t group = gang->group;
    struct sim_node *node = NULL;
    struct sim_pod *pod = pick_rank(sim, gang, &node);
    if (pod == NULL) {
        sim_break(sim, "invariant 199: %s has lost a rank without a cause", gang->key);
        return false;
    }
    cause(sim, gang, mishap, node, pod);
    if (mishap == AGENT_RESTART && play_for(sim, 20000) && gang->group != group)
        sim_break(sim, "invariant 199: the restart of an agent restarts %s", gang->key);
    if (mishap != AGENT_RESTART)
        (void)await_group(sim, gang, group, RECOVERY_MS + RANK_GRACE_S * 1000 + victim_ms);
    node->powered = true;
    node_boot(sim, node);
    request_cordon(sim, node, false);
    return play_for(sim, 15000);
}

static bool finish(struct sim *sim, struct sim_gang *gang)
{
    gang->work_ms = 0;
    return await_completion(sim, (uint32_t)(gang - sim->gangs->all), RECOVERY_MS) &&
           delete_filler(sim);
}

/* An urgent gang preempts its way into a full cluster, also after it loses a node. */
static bool check_urgent_gang(struct sim *sim)
{
    const bool has_spare = sim->options.nodes >= 3;
    const uint32_t grace_s = (uint32_t)pick(sim, 1, 90);
    create_filler(sim, grace_s);
    if (!play_for(sim, 5000))
        return false;
    const uint32_t size = (uint32_t)pick(sim, 2, places_count(sim, has_spare));
    /* A gang without retries outlives every mishap that is not its own failure. */
    const uint32_t retries = pick(sim, 0, 2) == 0 ? 0 : RETRIES_MAX;
    const enum mishap first = retries > 0 ? CRASH : DELETION;
    struct sim_gang *gang = create_gang(sim, size, "system-cluster-critical", UINT64_MAX, retries);
    if (grace_s > 20 && pick(sim, 0, 1) == 0 && play_for(sim, 10000))
        fault_crash(sim, &sim->nodes[pick(sim, 0, sim->options.nodes - 1)], 100);
    bool is_well = await_group(sim, gang, 0, RECOVERY_MS + grace_s * UINT64_C(1000));
    for (int i = 0; i < CRASHES_MAX && is_well; i++)
        is_well = survive(sim, gang,
                          (enum mishap)pick(sim, first, has_spare ? POWER_FAILURE : AGENT_RESTART),
                          grace_s * UINT64_C(1000));
    return is_well && finish(sim, gang);
}

/* A gang keeps its place, although pods of the same priority wait for it. */
static bool check_plain_gang(struct sim *sim)
{
    static const enum mishap mishaps[] = {CRASH, LATE_CRASH, DELETION, AGENT_RESTART, AGENT_OUTAGE};
    struct sim_gang *gang = create_gang(sim, places_count(sim, 0), "", UINT64_MAX, RETRIES_MAX);
    if (!await_group(sim, gang, 0, RECOVERY_MS))
        return false;
    create_filler(sim, 1);
    bool is_well = play_for(sim, 2000);
    for (int i = 0; i < CRASHES_MAX && is_well; i++)
        is_well = survive(sim, gang, mishaps[pick(sim, 0, sim->options.nodes >= 3 ? 4 : 3)], 0);
    return is_well && finish(sim, gang);
}

/* Two gangs arrive at once, and only one of them fits. */
static bool check_competitors(struct sim *sim)
{
    const uint32_t first = sim->gangs->count;
    for (int i = 0; i < 2; i++)
        (void)create_gang(sim, places_count(sim, 0), "", 5000, 0);
    return await_completion(sim, first, SETTLE_MS_MAX);
}

void gangs_run(struct sim *sim)
{
    struct sim_gangs gangs = {.is_calm = false};
    prng_seed(&gangs.prng, hash64_pair(sim->options.seed, 199));
    sim->gangs = &gangs;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_boot(sim, &sim->nodes[i]);
    gangs.is_calm = play_for(sim, 10000) && play_faults(sim);
    if (gangs.is_calm && check_urgent_gang(sim) && check_plain_gang(sim))
        (void)check_competitors(sim);
    sim->gangs = NULL;
}
