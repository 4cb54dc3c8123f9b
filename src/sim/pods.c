/* The simulated container runtime. Pods take time to become Ready and to stop, and outlive the
 * agent. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "sim_internal.h"
#include "stats.h"

static int compare_pods(const struct sim_pod *a, const struct sim_pod *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

TREE_GENERATE(sim_pods, sim_pod, link, compare_pods)

struct sim_pod *sim_pods_first(struct sim_machine *machine)
{
    return RB_MIN(sim_pods, &machine->pods);
}

struct sim_pod *sim_pods_next(struct sim_pod *pod)
{
    return RB_NEXT(sim_pods, NULL, pod);
}

struct sim_pod *sim_pods_find(struct sim_machine *machine, const uint8_t uid[static 16])
{
    struct sim_pod probe;
    memcpy(probe.uid, uid, sizeof(probe.uid));
    return RB_FIND(sim_pods, &machine->pods, &probe);
}

static void drop_pod(struct sim_machine *machine, struct sim_pod *pod)
{
    machine->used_cpu_milli -= pod->cpu_milli;
    machine->used_memory_bytes -= pod->memory_bytes;
    RB_REMOVE(sim_pods, &machine->pods, pod);
    sim_release(pod->tag);
    mem_free(pod);
}

static void schedule_pod(struct sim *sim, struct sim_machine *machine, const uint8_t uid[static 16],
                         enum sim_event_kind kind, uint64_t in_ms)
{
    struct sim_event event = {.kind = kind,
                              .to = machine->index,
                              .from = machine->index,
                              .at_ms = sim->now_ms + in_ms,
                              .life = 0};
    memcpy(event.pod_uid, uid, sizeof(event.pod_uid));
    sim_schedule(sim, &event);
}

void sim_pods_start(struct sim *sim, struct sim_machine *machine, const struct effect *effect)
{
    struct wire_arena arena;
    struct wire_claim claim;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_claim_decode(effect->payload, &arena, &claim) == WIRE_OK);
    if (sim_pods_find(machine, effect->pod_uid) != NULL) {
        sim_break(sim, "node %u gets a request to start a pod that is already running",
                  machine->index);
    } else {
        struct sim_pod *pod = MEM_NEW(struct sim_pod);
        memcpy(pod->uid, effect->pod_uid, sizeof(pod->uid));
        pod->tag = sim_copy(effect->payload);
        pod->slot = claim.slot;
        pod->slot.unknown = (struct bytes){.data = NULL};
        pod->generation = claim.object_generation;
        pod->template_hash = claim.template_hash;
        pod->is_member = members_has(&claim);
        pod->cpu_milli = claim.requests.cpu_milli;
        pod->memory_bytes = claim.requests.memory_bytes;
        RB_INSERT(sim_pods, &machine->pods, pod);
        machine->used_cpu_milli += pod->cpu_milli;
        machine->used_memory_bytes += pod->memory_bytes;
        sim->result->pods_started++;
        sim->stats->pods_started++;
        check_pod_started(sim, machine, &claim);
        check_rollout(sim);
        sim_trace(sim, "m%u starts %.*s, slot %u of %.*s", machine->index,
                  (int)claim.pod_name.size_bytes, (const char *)claim.pod_name.data,
                  claim.slot.ordinal, (int)claim.workload_key.size_bytes,
                  (const char *)claim.workload_key.data);
        schedule_pod(sim, machine, pod->uid, SIM_POD_READY, prng_between(&sim->prng, 20, 300));
        if (jobs_has(&claim))
            schedule_pod(sim, machine, pod->uid, SIM_POD_ENDED,
                         prng_between(&sim->job_prng, 300, 3000));
        uint64_t runs_ms = once_pod_started(sim, pod, &claim);
        if (runs_ms > 0)
            schedule_pod(sim, machine, pod->uid, SIM_POD_ENDED, runs_ms);
    }
    wire_arena_fini(&arena);
}

void sim_pods_stop(struct sim *sim, struct sim_machine *machine, const struct effect *effect)
{
    struct sim_pod *pod = sim_pods_find(machine, effect->pod_uid);
    if (pod != NULL && pod->stopping)
        return;
    if (pod != NULL)
        pod->stopping = true;
    check_rollout(sim);
    check_drained(sim, machine, effect->pod_uid);
    sim->stats->pods_stopped++;
    sim_trace(sim, "m%u stops pod %02x%02x: %s", machine->index, effect->pod_uid[0],
              effect->pod_uid[1], (const char *)effect->text.data);
    schedule_pod(sim, machine, effect->pod_uid, SIM_POD_GONE, prng_between(&sim->prng, 1, 500));
}

static void tell_pod(struct sim *sim, struct sim_machine *machine, enum event_kind kind,
                     const uint8_t uid[static 16], enum wire_claim_state state, bool ready,
                     struct bytes tag)
{
    struct event event = {.kind = kind, .payload = tag, .pod = {.state = state, .ready = ready}};
    memcpy(event.pod.pod_uid, uid, 16);
    event.pod.ip[10] = event.pod.ip[11] = 0xff;
    event.pod.ip[12] = 10;
    machine_step(sim, machine, &event);
}

static enum wire_claim_state state_of(const struct sim_pod *pod)
{
    return pod->stopping   ? WIRE_CLAIM_STATE_STOPPING
           : pod->failed   ? WIRE_CLAIM_STATE_FAILED
           : pod->finished ? WIRE_CLAIM_STATE_SUCCEEDED
           : pod->ready    ? WIRE_CLAIM_STATE_RUNNING
                           : WIRE_CLAIM_STATE_STARTING;
}

void sim_pods_probe(struct sim *sim, struct sim_machine *machine, struct sim_pod *pod, bool ready)
{
    pod->ready = ready;
    check_rollout(sim);
    if (machine->brain != NULL)
        tell_pod(sim, machine, EVENT_POD_STATUS, pod->uid, state_of(pod), ready,
                 (struct bytes){.data = NULL});
}

static void end_pod(struct sim *sim, struct sim_machine *machine, struct sim_pod *pod)
{
    struct wire_arena arena;
    struct wire_claim claim;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_claim_decode(pod->tag, &arena, &claim) == WIRE_OK);
    pod->finished = true;
    pod->ready = false;
    pod->failed = jobs_has(&claim) ? jobs_pod_fails(sim, &claim)
                                   : pod->is_run && prng_below(&sim->job_prng, 8) == 0;
    machine->used_cpu_milli -= pod->cpu_milli;
    machine->used_memory_bytes -= pod->memory_bytes;
    pod->cpu_milli = pod->memory_bytes = 0;
    sim_trace(sim, "m%u: %.*s has %s", machine->index, (int)claim.pod_name.size_bytes,
              (const char *)claim.pod_name.data, pod->failed ? "failed" : "succeeded");
    wire_arena_fini(&arena);
    if (machine->brain != NULL)
        tell_pod(sim, machine, EVENT_POD_STATUS, pod->uid, state_of(pod), false,
                 (struct bytes){.data = NULL});
}

void sim_pods_deliver(struct sim *sim, struct sim_machine *machine, const struct sim_event *event)
{
    struct sim_pod *pod = sim_pods_find(machine, event->pod_uid);
    if (event->kind == SIM_POD_ENDED) {
        if (pod != NULL && !pod->stopping)
            end_pod(sim, machine, pod);
        return;
    }
    if (event->kind == SIM_POD_READY) {
        if (pod != NULL && !pod->stopping && pod->template_hash != sim->broken_template)
            sim_pods_probe(sim, machine, pod, !pod->late);
        return;
    }
    if (pod != NULL)
        drop_pod(machine, pod);
    check_rollout(sim);
    if (machine->brain != NULL)
        tell_pod(sim, machine, EVENT_POD_STATUS, event->pod_uid, WIRE_CLAIM_STATE_RELEASED, false,
                 (struct bytes){.data = NULL});
}

static void start_again(struct sim *sim, struct sim_machine *machine, struct sim_pod *pod)
{
    struct wire_arena arena;
    struct wire_claim claim;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_claim_decode(pod->tag, &arena, &claim) == WIRE_OK);
    pod->late = false;
    sim_trace(sim, "m%u starts %.*s again", machine->index, (int)claim.pod_name.size_bytes,
              (const char *)claim.pod_name.data);
    members_pod_started(sim, machine, &claim);
    (void)once_pod_started(sim, pod, &claim);
    schedule_pod(sim, machine, pod->uid, SIM_POD_READY, prng_between(&sim->prng, 20, 300));
    wire_arena_fini(&arena);
}

void sim_pods_limit(struct sim *sim, struct sim_machine *machine, const struct effect *effect,
                    uint64_t at_ms)
{
    struct sim_pod *pod = sim_pods_find(machine, effect->pod_uid);
    if (pod == NULL)
        return;
    pod->until_boot_ms = effect->until_boot_ms;
    if (pod->late && !pod->stopping && pod->until_boot_ms > machine_now(sim, machine).boot_ms)
        start_again(sim, machine, pod);
    schedule_pod(sim, machine, pod->uid, SIM_POD_UNTIL,
                 at_ms > sim->now_ms ? at_ms - sim->now_ms : 0);
}

void sim_pods_expire(struct sim *sim, struct sim_machine *machine, const struct sim_event *event)
{
    struct sim_pod *pod = sim_pods_find(machine, event->pod_uid);
    if (pod == NULL || pod->finished || pod->until_boot_ms > machine_now(sim, machine).boot_ms)
        return;
    sim_trace(sim, "m%u: the shim stops pod %02x%02x at its deadline", machine->index, pod->uid[0],
              pod->uid[1]);
    if (machine->brain == NULL || pod->stopping) {
        drop_pod(machine, pod);
        return;
    }
    pod->late = true;
    pod->ready = false;
    schedule_pod(sim, machine, pod->uid, SIM_POD_READY, 1); /* Reports it as not ready. */
}

void sim_pods_adopt(struct sim *sim, struct sim_machine *machine)
{
    struct sim_pod *pod = NULL;
    struct sim_pod *next = NULL;
    RB_FOREACH_SAFE (pod, sim_pods, &machine->pods, next)
        if (pod->late)
            drop_pod(machine, pod);
    RB_FOREACH (pod, sim_pods, &machine->pods)
        tell_pod(sim, machine, EVENT_POD_ADOPTED, pod->uid, state_of(pod),
                 pod->ready && !pod->stopping, pod->tag);
}

void sim_pods_lose(struct sim_machine *machine)
{
    struct sim_pod *pod = NULL;
    while ((pod = RB_ROOT(&machine->pods)) != NULL) {
        check_pod_cut_off(machine, pod);
        drop_pod(machine, pod);
    }
}
