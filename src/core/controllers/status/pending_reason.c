/* Explains why a slot has no Ready pod, using only replicated state. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/missing_configs.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pending_reason.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"

#define REASONS_MAX 8

/* Returns the pod that keeps the slot, which is not `present` if there is none. Sets `ret_is_ready`
 * if any of the slot's pods is Ready. */
static struct pod_info best_of_slot(const struct store *store,
                                    const struct control_workload *workload, struct wire_slot slot,
                                    bool *ret_is_ready)
{
    MEM_AUTO struct pod_info *pods = slot_pods(store, slot);
    struct pod_info best = {.present = false};
    for (const struct pod_info *pod = pods; pod->present; pod++) {
        if (slot_is_released(workload, pod->state))
            continue;
        if (!best.present || pod_info_is_better(pod, &best, workload->template_hash))
            best = *pod;
        *ret_is_ready = *ret_is_ready || pod->ready;
    }
    return best;
}

struct decline_search {
    const struct control_workload *workload;
    uint64_t node;
    struct wire_decline found;
};

static bool find_decline(void *context, const struct wire_decline *decline, boot_ms_t until_boot_ms)
{
    struct decline_search *decline_search = context;
    if (decline->node != decline_search->node || decline->hold_ms == REFUSAL_HOLD_MS ||
        decline->object_generation != decline_search->workload->generation)
        return true;
    decline_search->found = *decline;
    return false;
}

struct wire_decline why_declined(const struct control_view *view,
                                 const struct control_workload *workload,
                                 const struct wire_slot *slot, uint64_t node)
{
    struct decline_search decline_search = {.workload = workload, .node = node};
    store_each_decline_of_slot(view->store, view->now, slot, find_decline, &decline_search);
    return decline_search.found;
}

/* Returns true, with a reason, if the pod cannot run on `member`. Checks the node's properties, its
 * other pods, its declines, and then its room. */
bool why_not(const struct control *control, const struct control_view *view,
             const struct control_workload *workload, const struct model_workload *spec,
             const struct affinity *affinity, const struct wire_slot *slot,
             const struct control_member *member, struct place_reason *ret_reason)
{
    struct volume_constraints place;
    volume_constraints(view, spec, slot->ordinal, &place);
    if (configs_are_missing(view->store, workload, spec, ret_reason) ||
        place_explain(spec, member->record, ret_reason) != PLACE_ELIGIBLE ||
        !volumes_allow(&place, member->record, ret_reason) ||
        affinity_explain(affinity, (size_t)(member - view->members), ret_reason))
        return true;
    const struct wire_slot key = vacancy_decline_key(workload, slot->ordinal, spec->template_hash);
    const struct wire_decline decline = why_declined(view, workload, &key, member->node);
    place_reason_set(ret_reason, decline.cause, "%.*s", BYTES_ARGS(decline.reason));
    return decline.reason.size_bytes > 0 ||
           room_explain(control, view, workload, spec, slot->ordinal, member, ret_reason);
}

/* Returns the cause that the user should deal with first. A pod usually has several at once: one
 * node is full, and another has the wrong labels. An obstacle that no other node would remove comes
 * first, and the pod's own rules come last, because they are normally intended. */
static enum cause more_pressing(enum cause a, enum cause b)
{
    static const enum cause order[] = {CAUSE_DRIVER_UNREGISTERED,
                                       CAUSE_NODE_UNREACHABLE,
                                       CAUSE_DEVICES_HELD,
                                       CAUSE_SECRET_MISSING,
                                       CAUSE_SECRET_KEY_MISSING,
                                       CAUSE_CONFIGMAP_MISSING,
                                       CAUSE_CONFIGMAP_KEY_MISSING,
                                       CAUSE_QUOTA_TOO_SMALL,
                                       CAUSE_QUOTA_EXCEEDED,
                                       CAUSE_SHORTAGE,
                                       CAUSE_CORDONED,
                                       CAUSE_TAINTED,
                                       CAUSE_CONSTRAINTS,
                                       CAUSE_ANTI_AFFINITY};
    for (size_t i = 0; i < ARRAY_LENGTH(order); i++)
        if (a == order[i] || b == order[i])
            return order[i];
    return CAUSE_NONE;
}

/* Returns how many nodes have each reason not to run the slot's pod, as a new reference, and
 * updates `cause` with theirs. Looks only at `node` unless that is 0. */
static json_t *count_reasons(const struct control *control, const struct control_view *view,
                             const struct control_workload *workload,
                             const struct model_workload *spec, const struct wire_slot *slot,
                             uint64_t node, enum cause *cause)
{
    json_t *counts = json_object();
    struct affinity affinity;
    affinity_find(control, view, workload, spec, &affinity);
    affinity_exclude_slot(view, workload, slot->ordinal, &affinity);
    for (size_t i = 0; i < view->members_count; i++) {
        struct place_reason reason;
        if (node != 0 && view->members[i].node != node)
            continue;
        if (!why_not(control, view, workload, spec, &affinity, slot, &view->members[i], &reason))
            place_reason_set(&reason, CAUSE_OTHER, "has not responded yet");
        const json_int_t count = json_integer_value(json_object_get(counts, reason.text));
        if (count == 0 && json_object_size(counts) == REASONS_MAX)
            continue;
        json_object_set_new_nocheck(counts, reason.text, json_integer(count + 1));
        *cause = more_pressing(*cause, reason.cause);
    }
    affinity_fini(&affinity);
    return counts;
}

static void describe_wait_end(const struct control_view *view, boot_ms_t end_boot_ms,
                              struct buf *text)
{
    if (end_boot_ms == BOOT_MS_NEVER)
        buf_append_text(text, view->is_minority ? " only when half of the nodes are reachable"
                                                : " only when they respond");
    else
        buf_printf(text, " in %" PRIu64 " s",
                   (end_boot_ms - min_u64(end_boot_ms, view->now.boot_ms) + 999) / 1000);
}

static void describe_remedy(const struct control_view *view, const char *alternative,
                            struct buf *text)
{
    buf_printf(text, "; to stop waiting, %suse shoal node remove",
               view->is_minority ? "" : alternative);
}

/* Appends a description of what a pod on an unreachable node is waiting for. */
static enum cause unreachable_describe(const struct control_view *view,
                                       const struct control_workload *workload,
                                       const struct wire_slot *slot, uint64_t node,
                                       struct buf *text)
{
    version_auto_t version = {.spec = NULL};
    /* If the pod waits for one of its volumes, report that instead. The pod moves when its volume
     * does, regardless of how long it tolerates an unreachable node. */
    const enum cause cause = !workload->runs_once && version_current(view, workload, &version)
                                 ? volumes_why(view, version.spec, slot->ordinal, text)
                                 : CAUSE_NONE;
    if (cause != CAUSE_NONE)
        return cause;
    boot_ms_t end_boot_ms = 0;
    STORE_BRIEFS_FOREACH (pod, view->store, .slot = slot)
        if (pod->awaited)
            end_boot_ms =
                max_u64(end_boot_ms, wait_end_of_pod(view, workload, pod, workload->on_silence));
    buf_append_text(text, "waiting for unreachable node ");
    why_name_node(view, node, text);
    if (end_boot_ms == BOOT_MS_NEVER && !view->is_minority) {
        buf_append_text(text, ", which the pod tolerates without a time limit");
    } else {
        buf_printf(text, "; the pod %s", workload->runs_once ? "fails" : "is replaced");
        describe_wait_end(view, end_boot_ms, text);
    }
    describe_remedy(view, "delete the pod or ", text);
    if (workload->leased)
        buf_append_text(text, " (--node-is-off also ends its lease)");
    return CAUSE_NODE_UNREACHABLE;
}

/* Appends what a vacancy may not do until `end_boot_ms`. Returns false if that time has come. */
static bool describe_silence(const struct control_view *view, const char *action,
                             boot_ms_t end_boot_ms, struct buf *text)
{
    if (end_boot_ms <= view->now.boot_ms)
        return false;
    buf_printf(text, "%swaiting for unreachable nodes; the pod %s",
               text->size_bytes > 0 ? "; " : "", action);
    describe_wait_end(view, end_boot_ms, text);
    describe_remedy(view, "", text);
    return true;
}

static void describe_assignment(const struct control_view *view, const struct pod_info *pod_info,
                                struct buf *why)
{
    const struct wire_assignment *assignment =
        store_assignment(view->store, pod_info->node, pod_info->pod_uid);
    buf_printf(why, "%s on ",
               pod_info->state == WIRE_ASSIGNMENT_STATE_INTENT
                   ? "scheduled"
                   : wire_assignment_state_name(pod_info->state));
    why_name_node(view, pod_info->node, why);
    if (assignment != NULL && assignment->message.size_bytes > 0)
        buf_printf(why, ": %.*s", BYTES_ARGS(assignment->message));
}

static enum cause describe_vacancy(const struct control *control, const struct control_view *view,
                                   const struct control_workload *workload,
                                   const struct wire_slot *slot, uint64_t template_hash,
                                   struct buf *why)
{
    uint64_t node = workload_predecessor_holder(control, view, workload);
    if (workload->hold != MODEL_HOLD_NONE) {
        buf_append_text(why, model_pod_hold_text(workload->hold));
        return CAUSE_GATED;
    }
    if (node != 0 && workload->controller->has_stable_names) {
        buf_append_text(why, "the deleted pod of the same name is still terminating on ");
        why_name_node(view, node, why);
        return CAUSE_PREDECESSOR;
    }
    if (describe_silence(view, "starts", wait_end_of_unseen(view, workload), why))
        return CAUSE_NODE_UNREACHABLE;
    const bool is_current = template_hash == workload->template_hash;
    enum cause cause =
        is_current ? admission_why(control, view, workload, slot->ordinal, 0, why) : CAUSE_NONE;
    if (cause != CAUSE_NONE)
        return cause;
    boot_ms_t pause_end_boot_ms = deaths_pause_end(workload, view->now.boot_ms);
    if (is_current && pause_end_boot_ms > view->now.boot_ms) {
        buf_printf(why,
                   "back-off %llu s: %u nodes died in a row, each soon after starting a pod of "
                   "this workload",
                   (unsigned long long)(pause_end_boot_ms - view->now.boot_ms + 999) / 1000,
                   deaths_known(workload, view->now.boot_ms));
        return CAUSE_KILLS_NODES;
    }
    version_auto_t version = {.spec = NULL};
    const bool has_version = version_of_template(view, workload, template_hash, &version);
    cause = has_version ? volumes_why(view, version.spec, slot->ordinal, why) : CAUSE_NONE;
    if (cause != CAUSE_NONE)
        return cause;
    if (has_version && is_current &&
        (workload->yielding.hands_over || version.spec->sources_count > 0))
        STORE_ASSIGNMENTS_FOREACH (assignment, view->store, .workload_uid = workload->uid)
            if (assignment_awaits_update(assignment)) {
                buf_append_bytes(why, assignment->message);
                return assignment->cause;
            }
    if (why->size_bytes > 0)
        return CAUSE_NONE;
    json_auto_t *counts =
        has_version ? count_reasons(control, view, workload, version.spec, slot, 0, &cause) : NULL;
    const char *separator = ":";
    buf_printf(why, "0/%zu nodes are available", view->members_count);
    JSON_OBJECT_FOREACH (reason, count, counts) {
        buf_printf(why, "%s %s", separator, reason);
        if (json_object_size(counts) > 1)
            buf_printf(why, " (%lld)", json_integer_value(count));
        separator = ";";
    }
    cause = more_pressing(cause, room_describe_obstacle(control, workload, why));
    const struct vacancy *vacancy = vacancy_find(workload, slot->ordinal, template_hash);
    if (has_version && workload->has_devices && workload_is_rolling(workload) && vacancy != NULL &&
        vacancy->previous_node != 0 && vacancy->room == ROOM_LACKING &&
        workload->controller->chooses_slots && !version.spec->strategy.recreate)
        buf_append_text(why,
                        "; to update without spare devices, set spec.strategy.type to Recreate");
    if (!view->may_heal)
        buf_append_text(why, "; rescheduling is on hold until the other nodes respond");
    else if (workload->preempts && workload->priority > control->lowest_priority &&
             describe_silence(view, "may preempt others",
                              wait_end_of_preemption(view, workload, slot->ordinal), why))
        cause = more_pressing(cause, CAUSE_NODE_UNREACHABLE);
    return cause;
}

enum cause why_node(const struct control *control, const struct control_view *view,
                    const struct control_workload *workload, const struct pod_info *pod_info,
                    uint64_t node, char *text, size_t text_bytes_max)
{
    buf_auto_t why = BUF_INIT;
    struct wire_slot slot = workload_slot(workload, 0);
    version_auto_t version = {.spec = NULL};
    enum cause cause = CAUSE_NONE;
    if (pod_info->present) {
        describe_assignment(view, pod_info, &why);
    } else if (member_of(view, node) != NULL &&
               (cause = admission_why(control, view, workload, 0, node, &why)) == CAUSE_NONE &&
               version_current(view, workload, &version)) {
        json_auto_t *counts = count_reasons(control, view, workload, version.spec, &slot, node,
                                            &(enum cause){CAUSE_NONE});
        why_name_node(view, node, &why);
        buf_printf(&why, ": %s", json_object_iter_key(json_object_iter(counts)));
    }
    snprintf(text, text_bytes_max, "%s", buf_text(&why));
    return cause;
}

enum cause control_why_cause(const struct control *control, const struct control_view *view,
                             const uint8_t workload_uid[static 16], uint32_t ordinal, char *text,
                             size_t text_bytes_max)
{
    buf_auto_t why = BUF_INIT;
    struct wire_slot slot = {.ordinal = ordinal};
    const struct control_workload *workload = workload_find(control, workload_uid);
    const struct pending_pod *pending = workload != NULL ? workload->pending : NULL;
    /* For the mirror of a Pending pod, report the reason of the slot that it has in its owner. */
    if (pending != NULL) {
        workload_uid = pending->mirror.workload_uid;
        workload = workload_find(control, workload_uid);
        slot.ordinal = (uint32_t)pending->mirror.slot;
    }
    if (pending != NULL && workload != NULL && workload->controller->per_node)
        return why_node(control, view, workload, &(struct pod_info){.present = false},
                        pending->mirror.slot, text, text_bytes_max);
    ARRAY_COPY(slot.workload_uid, workload_uid);
    enum cause cause = CAUSE_NONE;
    if (workload != NULL && workload->frozen) {
        buf_append_text(&why, "the workload is quarantined; see shoal admin quarantine list");
    } else if (workload == NULL || !workload->spec_valid) {
        buf_append_text(&why, "the workload is unknown on this node");
    } else {
        bool is_ready = false;
        const struct pod_info best = best_of_slot(view->store, workload, slot, &is_ready);
        if (pending == NULL)
            pending = pending_in_slot(control, view->store, workload, slot.ordinal);
        if (pending != NULL &&
            store_assignment_of_pod(view->store, pending->mirror.pod_uid) == NULL)
            cause = describe_vacancy(control, view, workload, &slot, pending->mirror.template_hash,
                                     &why);
        else if (!best.present)
            cause = describe_vacancy(control, view, workload, &slot, workload->template_hash, &why);
        else if (best.awaited)
            cause = unreachable_describe(view, workload, &slot, best.node, &why);
        else if (!is_ready)
            describe_assignment(view, &best, &why);
    }
    snprintf(text, text_bytes_max, "%s", buf_text(&why));
    return cause;
}

const char *control_why(const struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], uint32_t ordinal, char *text,
                        size_t text_bytes_max)
{
    (void)control_why_cause(control, view, workload_uid, ordinal, text, text_bytes_max);
    return text;
}
