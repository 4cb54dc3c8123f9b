/* The StatefulSet controller: pods with stable names (web-0, web-1, ...), numbered by slot. It
 * follows `updateStatefulSet` in Kubernetes' stateful_set_control.go:
 *
 * 1. Create the missing pods, each once all earlier ones are available.
 * 2. Stop the surplus pods, highest first, once all replicas are available.
 * 3. Replace the outdated pods, from the last one down to the partition.
 *
 * With the policy Parallel, the first two do not wait. Unlike in Kubernetes, an outdated pod that
 * is unavailable blocks nothing, so a fixed template repairs the set without manual deletions.
 *
 * Every node evaluates this for its own pods. One whose view is late counts more pods as
 * unavailable or outdated, and waits. Leases keep two pods of one name from running at once. */
#include "base/assert.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/workloads/controller.h"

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

static bool is_below_partition(const struct model_workload *spec, uint32_t ordinal)
{
    return ordinal - spec->first_ordinal < spec->strategy.partition;
}

/* ---- Scaling */

/* A new pod has the current template, or below the partition the stable one. Returns true if all
 * replicas are available. */
static bool create_missing(const struct workload_view *workload, struct slot_action *actions)
{
    const struct model_workload *spec = workload->spec;
    bool all_available = true;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        const bool wanted = wants(spec, i);
        if (!wanted || (spec->in_order && !all_available)) {
            actions[i].waits = true;
            actions[i].idle = wanted ? "waiting for earlier replicas to become Ready"
                                     : "the StatefulSet has no such replica";
        }
        if (wanted && is_below_partition(spec, i) && slot->kept != NULL) {
            actions[i].old_template = 0;
            actions[i].new_template = slot->kept->template_hash;
        } else if (slot->stable_template != 0 && slot->pending_template == 0) {
            actions[i].new_template = slot->stable_template;
        }
        all_available = all_available && (!wanted || slot->available);
    }
    return all_available;
}

/* An unavailable surplus pod stops only if it is the first unavailable one. Returns true if the
 * rollout must wait: a surplus pod is stopping, or shows that the current template fails. */
static bool stop_surplus(const struct workload_view *workload, bool all_available,
                         struct slot_action *actions)
{
    const bool in_order = workload->spec->in_order;
    bool may_stop = all_available || !in_order, holds_rollout = false;
    uint32_t first_unavailable = 0;
    while (first_unavailable < workload->slots_count &&
           (workload->slots[first_unavailable].count == 0 ||
            workload->slots[first_unavailable].available))
        first_unavailable++;
    for (uint32_t i = workload->slots_count; i-- > 0;) {
        const struct slot_assignments *slot = &workload->slots[i];
        if (wants(workload->spec, i) || slot->count == 0)
            continue;
        if (may_stop && (!in_order || slot->available || slot->old || i == first_unavailable))
            actions[i].stop = "the workload was scaled down";
        holds_rollout |= slot->kept == NULL || (may_stop && !slot->kept->awaited &&
                                                !state_is_finished(slot->kept->state));
        may_stop = may_stop && !in_order;
    }
    return holds_rollout && in_order;
}

/* ---- Rolling update */

static bool is_outdated(const struct workload_view *workload, uint32_t ordinal)
{
    const struct slot_assignments *slot = &workload->slots[ordinal];
    const uint64_t pending = slot->pending_template;
    return slot->kept != NULL ? !slot->current
                              : pending != 0 && pending != workload->spec->template_hash;
}

/* An available pod is replaced while fewer than maxUnavailable replicas are unavailable. An
 * unavailable one is replaced while fewer than that many new pods have yet to become available, so
 * a broken template does not spread to every pod that fails a probe. */
static void replace_outdated(const struct workload_view *workload, bool awaits_scale_down,
                             struct slot_action *actions)
{
    const struct model_workload *spec = workload->spec;
    const uint64_t resolved =
        model_int_or_percent_resolve(spec->strategy.unavailable, spec->replicas, false);
    const uint64_t max_unavailable = resolved > 0 ? resolved : 1;
    uint32_t unavailable = 0, starting = 0;
    for (uint32_t i = spec->first_ordinal; i < slots(spec) && i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        unavailable += !slot->available;
        starting += !slot->available && !is_outdated(workload, i) && !is_below_partition(spec, i) &&
                    (slot->current || !actions[i].waits);
    }
    for (uint32_t i = workload->slots_count; i-- > 0;) {
        if (!wants(spec, i) || is_below_partition(spec, i))
            continue;
        const bool has_turn =
            !is_outdated(workload, i) ||
            (workload->slots[i].available ? !awaits_scale_down && unavailable++ < max_unavailable
                                          : !actions[i].waits && starting++ < max_unavailable);
        if (has_turn) {
            actions[i].old_template = 0;
            actions[i].new_template = spec->template_hash;
        }
    }
}

static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    const bool all_available = create_missing(workload, actions);
    const bool awaits_scale_down = stop_surplus(workload, all_available, actions);
    if (!workload->spec->strategy.on_delete)
        replace_outdated(workload, awaits_scale_down, actions);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        ASSERT(!actions[i].surges); /* Two pods never share a name. */
        ASSERT(actions[i].stop == NULL || !wants(workload->spec, i));
    }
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
