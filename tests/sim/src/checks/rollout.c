/* Invariant 9: during a rollout without a partition, Ready >= desired - maxUnavailable and total <=
 * desired + maxSurge. Running pods are counted whenever one changes state. If the workload is also
 * scaled, added slots do not count, and a slot that is given up may have one pod. Up to two broken
 * templates precede the working one. The check stops once a member is considered dead, because its
 * successors then start their own pods. A successor also fills a slot whose new assignment is lost
 * or 100 ms late, so maxSurge is checked only when gossip is prompt. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "tests/sim/src/sim_internal.h"

#define ROLLOUTS 2
/* Largest cluster checked. In larger ones, counting all pods would dominate the run time. */
#define NODES_MAX_CHECKED 100

static const char *const strategies[] = {
    "{\"rollingUpdate\":{\"maxSurge\":0,\"maxUnavailable\":1}}",
    "{\"rollingUpdate\":{\"maxSurge\":2,\"maxUnavailable\":2}}",
    "{\"rollingUpdate\":{\"maxSurge\":1,\"maxUnavailable\":0}}",
    "{\"rollingUpdate\":{\"maxSurge\":\"25%\",\"maxUnavailable\":\"25%\"}}",
};

static uint32_t resolve_share(const json_t *share, uint32_t total, bool rounds_up)
{
    if (!json_is_string(share))
        return (uint32_t)json_integer_value(share);
    return ((uint32_t)strtoul(json_text(share), NULL, 10) * total + (rounds_up ? 99 : 0)) / 100;
}

struct sim_bounds rollout_bounds(const json_t *workload, uint32_t replicas)
{
    const json_t *strategy = field_at(workload, "spec.strategy");
    if (strategy == NULL)
        strategy = field_at(workload, "spec.updateStrategy");
    if (!string_equal(field_text(strategy, "type"), "RollingUpdate"))
        return (struct sim_bounds){.is_rolling = false};
    struct sim_bounds bounds = {
        .is_rolling = true,
        .surge = resolve_share(field_at(strategy, "rollingUpdate.maxSurge"), replicas, true),
        .unavailable =
            resolve_share(field_at(strategy, "rollingUpdate.maxUnavailable"), replicas, false)};
    if (bounds.surge == 0 && bounds.unavailable == 0)
        bounds.unavailable = 1;
    return bounds;
}

/* Returns true if the pod is stopping or draining. */
static bool is_stopping(const struct sim_node *node, const struct sim_pod *pod)
{
    const struct wire_assignment *assignment =
        node->core != NULL ? core_assignment_of_pod(node->core, pod->uid) : NULL;
    return pod->stopping ||
           (assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING);
}

static uint64_t slot_bit(uint32_t ordinal)
{
    return ordinal < 64 ? UINT64_C(1) << ordinal : 0;
}

uint64_t rollout_count_pods(struct sim *sim, const struct sim_rollout *rollout, uint32_t *ret_ready,
                            uint32_t *ret_total)
{
    uint64_t slots = 0;
    *ret_ready = *ret_total = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod)) {
            if ((rollout->ignored_slots & slot_bit(pod->slot.ordinal)) != 0 ||
                memcmp(pod->slot.workload_uid, rollout->uid, sizeof(rollout->uid)) != 0 ||
                is_stopping(&sim->nodes[i], pod))
                continue;
            *ret_ready += pod->ready;
            *ret_total += 1;
            slots |= slot_bit(pod->slot.ordinal);
        }
    return slots;
}

uint32_t rollout_count_surge(struct sim *sim, const struct sim_pod *started, uint32_t replicas)
{
    enum { SAME = 1, OTHER = 2 };
    uint8_t *templates = MEM_NEW_ARRAY(uint8_t, replicas);
    uint32_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (pod->slot.ordinal < replicas &&
                memcmp(pod->slot.workload_uid, started->slot.workload_uid,
                       sizeof(pod->slot.workload_uid)) == 0 &&
                !is_stopping(&sim->nodes[i], pod))
                templates[pod->slot.ordinal] |=
                    pod->template_hash == started->template_hash ? SAME : OTHER;
    for (uint32_t i = 0; i < replicas; i++)
        count += templates[i] == (SAME | OTHER);
    mem_free(templates);
    return count;
}

/* Once a workload that was scaled up meets the bound for its new size, any of its pods may stop. */
static bool has_grown(struct sim *sim)
{
    struct sim_rollout all_slots = sim->rollout;
    uint32_t ready = 0, total = 0;
    all_slots.ignored_slots = 0;
    (void)rollout_count_pods(sim, &all_slots, &ready, &total);
    return all_slots.replicas > all_slots.desired &&
           ready + all_slots.unavailable >= all_slots.replicas;
}

void check_rollout(struct sim *sim)
{
    const struct sim_rollout *rollout = &sim->rollout;
    uint32_t ready = 0, total = 0;
    if (!rollout->checked)
        return;
    const uint32_t slots_count =
        (uint32_t)__builtin_popcountll(rollout_count_pods(sim, rollout, &ready, &total));
    total -= slots_count > rollout->desired ? slots_count - rollout->desired : 0;
    if (ready + rollout->unavailable < rollout->desired && !has_grown(sim))
        sim_break(sim, "invariant 9: %u of %u pods are Ready, but maxUnavailable is %u", ready,
                  rollout->desired, rollout->unavailable);
    if (!rollout->updates_lost && total > rollout->desired + rollout->surge)
        sim_break(sim, "invariant 9: %u pods for %u slots, but maxSurge is %u", total,
                  rollout->desired, rollout->surge);
}

void check_rollout_member(struct sim *sim, const struct sim_node *node, uint64_t node_id)
{
    struct core_member member;
    if (sim->rollout.checked && core_member(node->core, node_id, &member) &&
        (member.status == CORE_MEMBER_DEAD || member.status == CORE_MEMBER_LEFT)) {
        sim_trace(sim, "m%u considers a member dead, so the rollout is not checked", node->index);
        sim->rollout.checked = false;
    }
}

/* Injects a fault that delays updates but kills no node. */
static void inject_fault(struct sim *sim, struct prng *prng)
{
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    uint64_t for_ms = prng_between(prng, 50, 400);
    switch (prng_below(prng, 5)) {
    case 0:
        fault_stall(sim, node, for_ms);
        return;
    case 1:
        node->disk_busy_until_ms = sim->now_ms + for_ms;
        return;
    case 2:
        sim->rollout.updates_lost = true;
        sim->loss_ppm = 50000;
        return;
    case 3:
        sim->rollout.updates_lost = true;
        sim->side[node->index] = 1;
        (void)sim_run_until(sim, sim->now_ms + for_ms);
        fault_heal(sim);
        return;
    default:
        return;
    }
}

/* A workload's next template and rollout strategy. */
struct change {
    uint32_t number, replicas;
    const char *strategy;
};

static bool draw_change(struct sim *sim, struct prng *prng, struct change *ret_change)
{
    struct sim_rollout *rollout = &sim->rollout;
    struct model_workload spec;
    struct error error = ERROR_INIT;
    struct core *core = sim_any_core(sim, UINT32_MAX);
    uint32_t number = (uint32_t)prng_below(prng, sim->workloads_count);
    bool scales = prng_below(prng, 3) == 0;
    uint32_t replicas = (uint32_t)prng_between(prng, 1, 8);
    const char *strategy = strategies[prng_below(prng, ARRAY_LENGTH(strategies))];
    const struct store_object *object = core_get(core, sim->workloads[number].key);
    if (object == NULL || model_workload_decode(object->body, &spec, &error) < 0)
        return false;
    uint32_t before = spec.replicas;
    model_workload_fini(&spec);
    *rollout = (struct sim_rollout){.desired = before,
                                    .updates_lost = sim_has_fault(sim, SIM_FAULT_REORDER)};
    memcpy(rollout->uid, object->uid, sizeof(rollout->uid));
    uint32_t ready, total;
    rollout->ignored_slots = ~rollout_count_pods(sim, rollout, &ready, &total);
    if (!scales)
        replicas = before;
    rollout->replicas = replicas;
    if (replicas < before)
        rollout->desired = replicas;
    *ret_change = (struct change){.number = number, .replicas = replicas, .strategy = strategy};
    return true;
}

static void apply(struct sim *sim, const struct change *change, bool works)
{
    struct sim_rollout *rollout = &sim->rollout;
    struct model_workload spec;
    struct error error = ERROR_INIT;
    char *body = users_body(sim, change->number, change->replicas, change->strategy);
    if (model_workload_decode(bytes_of_string(body), &spec, &error) == 0) {
        json_auto_t *object = model_body_parse(bytes_of_string(body));
        const struct sim_bounds bounds = rollout_bounds(object, spec.replicas);
        rollout->surge = bounds.surge;
        rollout->unavailable = bounds.unavailable;
        rollout->checked = sim->options.nodes <= NODES_MAX_CHECKED;
        if (!works)
            sim->broken_template = spec.template_hash;
        model_workload_fini(&spec);
    }
    users_put(sim, change->number, body, change->replicas);
    mem_free(body);
}

void check_rollouts(struct sim *sim)
{
    struct prng prng;
    struct change change;
    uint32_t loss_ppm = sim->loss_ppm;
    prng_seed(&prng, hash64_pair(sim->options.seed, 16));
    for (int i = 0; i < ROLLOUTS && sim_await_quiet(sim, "before a rollout"); i++) {
        sim->loss_ppm = 0;
        if (!draw_change(sim, &prng, &change))
            continue;
        for (uint64_t failed = prng_below(&prng, 3); failed > 0; failed--) {
            apply(sim, &change, false);
            (void)sim_run_until(sim, sim->now_ms + prng_between(&prng, 100, 3000));
        }
        apply(sim, &change, true);
        if (sim->options.faults != 0)
            inject_fault(sim, &prng);
        (void)sim_await_quiet(sim, "after a rollout");
        sim->rollout.checked = false;
    }
    sim->loss_ppm = loss_ppm;
}
