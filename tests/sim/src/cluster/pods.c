/* The simulated container runtime. Pods take time to become Ready and to stop, and outlive the
 * agent. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/encoding/json_field.h"
#include "tests/sim/src/checks/eligibility.h"
#include "tests/sim/src/edits/edits.h"
#include "tests/sim/src/scenario/apps.h"
#include "tests/sim/src/scenario/stats.h"
#include "tests/sim/src/sim_internal.h"
#include "tests/sim/src/workloads/gangs.h"

TREE_GENERATE_BY_ARRAY(sim_pods, sim_pod, link, uid)

struct sim_pod *sim_pods_first(struct sim_node *node)
{
    return RB_MIN(sim_pods, &node->pods);
}

struct sim_pod *sim_pods_next(struct sim_pod *pod)
{
    return RB_NEXT(sim_pods, NULL, pod);
}

struct sim_pod *sim_pods_find(struct sim_node *node, const uint8_t uid[static 16])
{
    struct sim_pod probe;
    memcpy(probe.uid, uid, sizeof(probe.uid));
    return RB_FIND(sim_pods, &node->pods, &probe);
}

static void drop_pod(struct sim_node *node, struct sim_pod *pod)
{
    node->used_cpu_milli -= pod->cpu_milli;
    node->used_memory_bytes -= pod->memory_bytes;
    RB_REMOVE(sim_pods, &node->pods, pod);
    sim_release(pod->tag);
    json_decref(pod->template);
    mem_free(pod);
}

static void schedule_pod(struct sim *sim, struct sim_node *node, const uint8_t uid[static 16],
                         enum sim_event_kind kind, uint64_t in_ms)
{
    struct sim_event event = {.kind = kind,
                              .to = node->index,
                              .from = node->index,
                              .at_ms = sim->now_ms + in_ms,
                              .incarnation = 0};
    memcpy(event.pod_uid, uid, sizeof(event.pod_uid));
    sim_schedule(sim, &event);
}

void sim_pods_fetch(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    schedule_pod(sim, node, effect->pod_uid, SIM_POD_FETCHED, 1);
}

/* Only the `--models` mode has nodes that lack files. */
static void report_files(struct sim *sim, struct sim_node *node, const uint8_t uid[static 16])
{
    struct pod_use use = {.needs_files = true};
    memcpy(use.pod_uid, uid, sizeof(use.pod_uid));
    if (sim->models != NULL)
        models_fetch(sim, node, &use);
    node_step(sim, node, &(struct event){.kind = EVENT_POD_USE, .pod_use = &use});
}

void sim_pods_start(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    struct wire_arena arena;
    struct wire_assignment assignment;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_assignment_decode(effect->payload, &arena, &assignment) == WIRE_OK);
    if (sim_pods_find(node, effect->pod_uid) != NULL) {
        sim_break(sim, "node %u gets a request to start a pod that is already running",
                  node->index);
    } else {
        struct sim_pod *pod = MEM_NEW(struct sim_pod);
        memcpy(pod->uid, effect->pod_uid, sizeof(pod->uid));
        pod->tag = sim_copy(effect->payload);
        pod->slot = assignment.slot;
        pod->slot.unknown = (struct bytes){.data = NULL};
        pod->generation = assignment.object_generation;
        pod->template_hash = assignment.template_hash;
        pod->in_statefulset = statefulset_has(&assignment);
        pod->template = sim_template_parse(effect->body);
        const struct wire_resources requests = sim_template_requests(pod->template);
        pod->cpu_milli = requests.cpu_milli;
        pod->memory_bytes = requests.memory_bytes;
        RB_INSERT(sim_pods, &node->pods, pod);
        node->used_cpu_milli += pod->cpu_milli;
        node->used_memory_bytes += pod->memory_bytes;
        sim->result->pods_started++;
        sim->stats->pods_started++;
        check_pod_started(sim, node, &assignment, pod->template);
        if (sim->on_pod_start != NULL)
            sim->on_pod_start(sim, node, pod);
        apps_check_start(sim, node, pod);
        admission_sim_pod_started(sim, node, &assignment, effect->body);
        ranks_started(sim, node, pod, &assignment);
        check_rollout(sim);
        sim_trace(sim, "m%u starts %.*s, slot %u of %.*s", node->index,
                  (int)assignment.pod_name.size_bytes, (const char *)assignment.pod_name.data,
                  assignment.slot.ordinal, (int)assignment.workload_key.size_bytes,
                  (const char *)assignment.workload_key.data);
        schedule_pod(sim, node, pod->uid, SIM_POD_READY, prng_between(&sim->prng, 20, 300));
        if (jobs_has(&assignment))
            schedule_pod(sim, node, pod->uid, SIM_POD_ENDED,
                         prng_between(&sim->job_prng, 300, 3000));
        uint64_t runs_ms = once_pod_started(sim, pod, &assignment);
        if (runs_ms > 0)
            schedule_pod(sim, node, pod->uid, SIM_POD_ENDED, runs_ms);
    }
    wire_arena_fini(&arena);
}

/* A pod that ignores SIGTERM can outlast its lease, or meet its replacement. */
static uint64_t lingering_ms(struct sim *sim, struct sim_pod *pod, const struct effect *effect)
{
    if (sim->gangs != NULL)
        return ranks_stopped(sim, pod, effect);
    const bool runs = pod != NULL && !pod->finished && !pod->late;
    return sim->options.linger && runs && pod->uid[0] % 4 == 0
               ? min_u64(effect->duration_ms, SIM_LINGER_MS_MAX)
               : 0;
}

void sim_pods_stop(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    struct sim_pod *pod = sim_pods_find(node, effect->pod_uid);
    if (pod != NULL && pod->stopping)
        return;
    if (pod != NULL) {
        pod->stopping = true;
        apps_check_stop(sim, node, pod);
        if (sim->on_pod_stop != NULL)
            sim->on_pod_stop(sim, node, pod, (const char *)effect->text.data);
        slowness_check_stop(sim, node, pod, (const char *)effect->text.data);
    }
    check_rollout(sim);
    check_drained(sim, node, effect->pod_uid);
    sim->stats->pods_stopped++;
    sim_trace(sim, "m%u stops pod %02x%02x: %s", node->index, effect->pod_uid[0],
              effect->pod_uid[1], (const char *)effect->text.data);
    schedule_pod(sim, node, effect->pod_uid, SIM_POD_GONE,
                 prng_between(&sim->prng, 1, 500) + lingering_ms(sim, pod, effect));
}

static void report_pod(struct sim *sim, struct sim_node *node, enum event_kind kind,
                       const uint8_t uid[static 16], enum wire_assignment_state state, bool ready,
                       struct bytes tag)
{
    struct event event = {.kind = kind, .payload = tag, .pod = {.state = state, .ready = ready}};
    const struct sim_pod *pod = sim_pods_find(node, uid);
    event.pod.held_gpus = pod != NULL ? pod->held_gpus : 0;
    memcpy(event.pod.pod_uid, uid, 16);
    event.pod.ip[10] = event.pod.ip[11] = 0xff;
    event.pod.ip[12] = 10;
    node_step(sim, node, &event);
}

static enum wire_assignment_state state_of(const struct sim_pod *pod)
{
    return pod->stopping   ? WIRE_ASSIGNMENT_STATE_STOPPING
           : pod->failed   ? WIRE_ASSIGNMENT_STATE_FAILED
           : pod->finished ? WIRE_ASSIGNMENT_STATE_SUCCEEDED
           : pod->ready    ? WIRE_ASSIGNMENT_STATE_RUNNING
                           : WIRE_ASSIGNMENT_STATE_STARTING;
}

void sim_pods_probe(struct sim *sim, struct sim_node *node, struct sim_pod *pod, bool ready)
{
    pod->ready = ready;
    if (ready)
        edits_pod_ready(sim, pod);
    apps_check_ready(sim, node, pod);
    check_rollout(sim);
    if (node->core != NULL)
        report_pod(sim, node, EVENT_POD_STATUS, pod->uid, state_of(pod), ready,
                   (struct bytes){.data = NULL});
}

static void end_pod(struct sim *sim, struct sim_node *node, struct sim_pod *pod)
{
    struct wire_arena arena;
    struct wire_assignment assignment;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_assignment_decode(pod->tag, &arena, &assignment) == WIRE_OK);
    pod->finished = true;
    pod->ready = false;
    pod->failed = jobs_has(&assignment)
                      ? jobs_pod_fails(sim, &assignment)
                      : pod->rank.fails || pod->late ||
                            (pod->is_cron_run && !sim->options.slow && !sim->options.blips &&
                             prng_below(&sim->job_prng, 8) == 0);
    pod->late = false;
    node->used_cpu_milli -= pod->cpu_milli;
    node->used_memory_bytes -= pod->memory_bytes;
    pod->cpu_milli = pod->memory_bytes = 0;
    sim_trace(sim, "m%u: %.*s has %s", node->index, (int)assignment.pod_name.size_bytes,
              (const char *)assignment.pod_name.data, pod->failed ? "failed" : "succeeded");
    wire_arena_fini(&arena);
    if (node->core != NULL)
        report_pod(sim, node, EVENT_POD_STATUS, pod->uid, state_of(pod), false,
                   (struct bytes){.data = NULL});
}

static bool is_broken(const struct sim *sim, const struct sim_pod *pod)
{
    return pod->template_hash == sim->broken_template ||
           field_find(field_at(pod->template, "spec.containers"), "image", SIM_BROKEN_IMAGE) !=
               NULL;
}

void sim_pods_deliver(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    struct sim_pod *pod = sim_pods_find(node, event->pod_uid);
    if (event->kind == SIM_POD_FETCHED) {
        if (node->core != NULL)
            report_files(sim, node, event->pod_uid);
        return;
    }
    if (event->kind == SIM_POD_ENDED) {
        if (pod != NULL && !pod->stopping && !pod->finished)
            end_pod(sim, node, pod);
        return;
    }
    if (event->kind == SIM_POD_READY) {
        if (pod != NULL && !pod->stopping && !is_broken(sim, pod))
            sim_pods_probe(sim, node, pod, !pod->late && !pod->blip.has_crashed);
        return;
    }
    if (pod != NULL)
        drop_pod(node, pod);
    check_rollout(sim);
    if (node->core != NULL)
        report_pod(sim, node, EVENT_POD_STATUS, event->pod_uid, WIRE_ASSIGNMENT_STATE_RELEASED,
                   false, (struct bytes){.data = NULL});
}

static void start_again(struct sim *sim, struct sim_node *node, struct sim_pod *pod)
{
    struct wire_arena arena;
    struct wire_assignment assignment;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_assignment_decode(pod->tag, &arena, &assignment) == WIRE_OK);
    pod->late = false;
    if (sim->on_pod_start != NULL)
        sim->on_pod_start(sim, node, pod);
    sim_trace(sim, "m%u starts %.*s again", node->index, (int)assignment.pod_name.size_bytes,
              (const char *)assignment.pod_name.data);
    if (pod->in_statefulset)
        statefulset_pod_started(sim, node, &assignment);
    if (sim->replicas != NULL)
        replicas_check_pods(sim);
    schedule_pod(sim, node, pod->uid, SIM_POD_READY, prng_between(&sim->prng, 20, 300));
    wire_arena_fini(&arena);
}

void sim_pods_limit(struct sim *sim, struct sim_node *node, const struct effect *effect,
                    uint64_t at_ms)
{
    struct sim_pod *pod = sim_pods_find(node, effect->pod_uid);
    if (pod == NULL)
        return;
    pod->until_boot_ms = effect->until_boot_ms;
    if (pod->late && !pod->stopping && !pod->is_cron_run &&
        pod->until_boot_ms > node_now(sim, node).boot_ms)
        start_again(sim, node, pod);
    if (pod->until_boot_ms != BOOT_MS_NEVER)
        schedule_pod(sim, node, pod->uid, SIM_POD_UNTIL,
                     at_ms > sim->now_ms ? at_ms - sim->now_ms : 0);
}

void sim_pods_expire(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    struct sim_pod *pod = sim_pods_find(node, event->pod_uid);
    /* The event can be from before a reboot, after which the pod may have no deadline. */
    if (pod == NULL || pod->finished || pod->until_boot_ms == 0 ||
        pod->until_boot_ms > node_now(sim, node).boot_ms)
        return;
    sim_trace(sim, "m%u: the shim stops pod %02x%02x at its deadline", node->index, pod->uid[0],
              pod->uid[1]);
    if (sim->on_pod_stop != NULL)
        sim->on_pod_stop(sim, node, pod, "its deadline has passed");
    slowness_check_stop(sim, node, pod, "its deadline has passed");
    if (node->core == NULL || pod->stopping) {
        drop_pod(node, pod);
        return;
    }
    pod->late = true;
    pod->ready = false;
    /* Tell the agent that the pod is not ready. One with restartPolicy Never has failed. */
    schedule_pod(sim, node, pod->uid, pod->is_cron_run ? SIM_POD_ENDED : SIM_POD_READY, 1);
}

void sim_pods_adopt(struct sim *sim, struct sim_node *node)
{
    struct sim_pod *pod = NULL;
    struct sim_pod *next = NULL;
    RB_FOREACH_SAFE (pod, sim_pods, &node->pods, next)
        if (pod->late)
            drop_pod(node, pod);
    RB_FOREACH (pod, sim_pods, &node->pods)
        report_pod(sim, node, EVENT_POD_ADOPTED, pod->uid, state_of(pod),
                   pod->ready && !pod->stopping, pod->tag);
}

void sim_pods_lose(struct sim_node *node)
{
    struct sim_pod *pod = NULL;
    while ((pod = RB_ROOT(&node->pods)) != NULL)
        drop_pod(node, pod);
}
