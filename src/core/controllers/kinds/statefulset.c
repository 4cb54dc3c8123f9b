/* The StatefulSet controller: pods with stable names (web-0, web-1, ...), numbered by slot. The
 * engine ensures that two pods of one name never run at once (lifecycle/leases.c). This file
 * decides the order:
 *
 * - Scaling: a pod starts when all earlier pods serve. The highest surplus pod stops first, once
 *   all wanted pods serve. If it does not serve itself, it also waits for the other surplus pods.
 * - Rollout: from the last slot down to spec.updateStrategy.rollingUpdate.partition, with at most
 *   maxUnavailable (default 1) pods missing. An ordered set scales down first.
 *
 * A pod that is not serving is replaced however many are missing, so that a new template repairs a
 * set that cannot start. Kubernetes instead waits for the pod to be deleted. */
#include "src/core/controllers/kinds/controller.h"
#include "src/core/controllers/state/assignment_order.h"
#include "store/hlc.h"

/* Higher ordinals would not fit in pod names (model/kinds/workloads/stateful_set.c). */
#define ORDINALS_MAX 10000

static uint32_t slots(const struct model_workload *spec)
{
    uint64_t count = (uint64_t)spec->first_ordinal + spec->replicas;
    return count < ORDINALS_MAX ? (uint32_t)count : ORDINALS_MAX;
}

static bool wants(const struct model_workload *spec, uint32_t ordinal)
{
    return ordinal >= spec->first_ordinal && ordinal < slots(spec);
}

/* ---- Order */

/* Decides which slots may be filled. Returns true if all replicas are serving. */
static bool fill(const struct workload_view *workload, struct slot_action *actions)
{
    bool all_serve = true;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        bool wanted = wants(workload->spec, i);
        if (!wanted || (workload->spec->in_order && !all_serve)) {
            actions[i].waits = true;
            actions[i].idle = wanted ? "waiting for earlier replicas to become Ready"
                                     : "the StatefulSet has no such replica";
        }
        all_serve = all_serve && (!wanted || workload->slots[i].serves);
    }
    return all_serve;
}

/* Returns true if the rollout would then take the only remaining replica, although its surplus
 * pod at `last` does not serve. In Kubernetes, the other surplus pods that were created during the
 * rollout would not serve either, and would block the scale-down (docs/adr/0296). */
static bool shields_last_replica(const struct workload_view *workload, uint32_t last)
{
    const struct model_workload *spec = workload->spec;
    const struct slot_assignments *failing = &workload->slots[last];
    if (spec->replicas != 1 || spec->strategy.on_delete || spec->strategy.partition > 0 ||
        last < spec->first_ordinal || !failing->current ||
        workload->slots[spec->first_ordinal].done)
        return false;
    for (uint32_t i = spec->first_ordinal + 1; i < last; i++) {
        const struct pod_info *pod = workload->slots[i].kept;
        if (pod != NULL && pod->template_hash != spec->template_hash &&
            pod->created_wall_ms > hlc_wall_ms(failing->kept->object_generation))
            return true;
    }
    return false;
}

/* Returns true if a surplus pod is terminating, is about to, or shows that the rollout fails. */
static bool scale_down(const struct workload_view *workload, bool all_serve,
                       struct slot_action *actions)
{
    bool in_order = workload->spec->in_order;
    bool may_stop = all_serve || !in_order, holds_rollout = false;
    uint32_t first_unhealthy = 0;
    while (first_unhealthy < workload->slots_count &&
           (workload->slots[first_unhealthy].count == 0 || workload->slots[first_unhealthy].serves))
        first_unhealthy++;
    for (uint32_t i = workload->slots_count; i > 0; i--) {
        if (wants(workload->spec, i - 1) || workload->slots[i - 1].count == 0)
            continue;
        bool waits = in_order && !workload->slots[i - 1].serves &&
                     (first_unhealthy != i - 1 || shields_last_replica(workload, i - 1));
        if (may_stop && !waits)
            actions[i - 1].stop = "the workload was scaled down";
        const struct pod_info *pod = workload->slots[i - 1].kept;
        holds_rollout |=
            pod == NULL || (may_stop && !waits && !pod->awaited && !pod_info_is_finished(pod));
        holds_rollout |= may_stop && waits && workload->slots[i - 1].current;
        may_stop = may_stop && !in_order;
    }
    return holds_rollout;
}

/* ---- Rollout */

struct rollout {
    uint32_t unavailable_max;
    uint32_t missing;  /* Replicas without a serving pod. */
    uint32_t starting; /* Replicas whose current-template pod has never served. */
    /* Replaceable replicas seen so far. `stopping` counts those that are serving, and `renewed` the
     * others. */
    uint32_t stopping;
    uint32_t renewed;
    uint32_t outdated; /* All replicas seen so far that have yet to be updated. */
    bool awaits_scale_down;
};

/* A new pod keeps its turn, unless it is stalled while too many replicas are missing. That follows
 * a failed repair, a scale-up or a change of the strategy. */
static bool loses_turn(const struct rollout *rollout, const struct slot_assignments *slot)
{
    return slot->is_stalled && slot->base_template != 0 &&
           rollout->missing > rollout->unavailable_max;
}

static bool keeps_turn(const struct rollout *rollout, const struct slot_assignments *slot)
{
    return slot->current && !loses_turn(rollout, slot);
}

static struct rollout rollout_of(const struct workload_view *workload)
{
    uint64_t max = model_int_or_percent_resolve(workload->spec->strategy.unavailable,
                                                workload->spec->replicas, false);
    struct rollout rollout = {.unavailable_max = max > 0 ? (uint32_t)max : 1};
    for (uint32_t i = 0; i < workload->slots_count; i++)
        rollout.missing += wants(workload->spec, i) && !workload->slots[i].serves;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        if (!wants(workload->spec, i))
            continue;
        rollout.starting += slot->base_template == workload->spec->template_hash
                                ? !slot->base_has_served
                                : keeps_turn(&rollout, slot);
    }
    return rollout;
}

/* Returns true if a replica that does not serve competes for the current template. In an ordered
 * set, a broken pod would block all later replicas, so it goes first only as a repair. */
static bool may_renew(const struct workload_view *workload, const struct slot_assignments *slot,
                      const struct rollout *rollout, bool waits)
{
    if (waits)
        return slot->next_template == workload->spec->template_hash;
    return !workload->spec->in_order || slot->base_fails ||
           rollout->outdated < rollout->unavailable_max;
}

/* Decides what a replica runs unless it keeps its turn. */
static void advance(const struct workload_view *workload, uint32_t ordinal, struct rollout *rollout,
                    struct slot_action *action)
{
    const struct slot_assignments *slot = &workload->slots[ordinal];
    const uint64_t current = workload->spec->template_hash, base = slot->base_template;
    if (ordinal - workload->spec->first_ordinal < workload->spec->strategy.partition) {
        if (slot->kept != NULL || base != 0)
            action->target =
                slot->kept != NULL && !loses_turn(rollout, slot) ? slot->kept->template_hash : base;
        action->base = 0;
        return;
    }
    bool has_turn = base == 0 || base == current;
    if (!has_turn && slot->serves)
        has_turn = !rollout->awaits_scale_down &&
                   rollout->missing + rollout->stopping++ < rollout->unavailable_max;
    else if (!has_turn && !slot->lacks_repair && may_renew(workload, slot, rollout, action->waits))
        has_turn = rollout->starting + rollout->renewed++ < rollout->unavailable_max;
    rollout->outdated += base != current && base != 0;
    action->target = has_turn ? current : 0;
    action->base = has_turn ? 0 : base;
    action->restores = true;
}

static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    struct rollout rollout = rollout_of(workload);
    rollout.awaits_scale_down =
        scale_down(workload, fill(workload, actions), actions) && workload->spec->in_order;
    for (uint32_t i = workload->slots_count; i > 0 && !workload->spec->strategy.on_delete; i--)
        if (wants(workload->spec, i - 1) && !keeps_turn(&rollout, &workload->slots[i - 1]))
            advance(workload, i - 1, &rollout, &actions[i - 1]);
    return BOOT_MS_NEVER;
}

/* ---- Status */

static void name_pod(const struct model_workload *spec, uint32_t ordinal,
                     const uint8_t uid[static 16], struct buf *name)
{
    buf_printf(name, "%s-%u", spec->name, ordinal);
}

/* Returns the old template that some replicas still run, or the current template if all are
 * updated. */
static uint64_t former_template(const struct workload_view *workload)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        if (wants(workload->spec, i) && slot->best.present && !slot->current)
            return slot->best.template_hash;
    }
    return workload->spec->template_hash;
}

static json_t *revision_name(const struct model_workload *spec, uint64_t template_hash)
{
    buf_auto_t name = BUF_INIT;
    model_revision_name(&model_kind_statefulset, spec->name, template_hash, &name);
    return json_string(buf_text(&name));
}

static void status(const struct workload_view *workload, json_t *status)
{
    const struct pod_counts *pods = &workload->pods;
    uint64_t former = former_template(workload);
    bool complete = former == workload->spec->template_hash;
    json_auto_t *counts = json_pack(
        "{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "observedGeneration",
        (json_int_t)workload->generation, "replicas", (json_int_t)pods->active, "readyReplicas",
        (json_int_t)pods->ready, "availableReplicas", (json_int_t)pods->available,
        "currentReplicas", (json_int_t)(complete ? pods->updated : pods->active - pods->updated),
        "updatedReplicas", (json_int_t)pods->updated, "collisionCount", (json_int_t)0,
        "currentRevision", revision_name(workload->spec, former), "updateRevision",
        revision_name(workload->spec, workload->spec->template_hash));
    json_object_update(status, counts);
}

const struct controller controller_statefulset = {
    .kind = MODEL_KIND_STATEFULSET,
    .has_stable_names = true,
    .leased = true,
    .keeps_templates = true,
    .slots = slots,
    .wants = wants,
    .decide = decide,
    .name_pod = name_pod,
    .status = status,
};
