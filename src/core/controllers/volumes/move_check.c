#include "src/core/controllers/volumes/move_check.h"

#include "base/text.h"
#include "controllers/volume_moves.h"
#include "placement/eligibility.h"
#include "src/core/controllers/scheduling/affinity.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/colocation.h"
#include "src/core/controllers/volumes/placement_constraints.h"

bool mounter_mounts(const struct control_view *view, const struct mounter *mounter, const char *key)
{
    for (size_t i = 0; i < mounter->spec->claims_count; i++) {
        const struct store_object *pvc = volumes_pvc(view, mounter->spec, i, mounter->ordinal);
        if (pvc != NULL && string_equal(pvc->key, key))
            return true;
    }
    return false;
}

bool mounter_needs_data(const struct control_view *view, const struct mounter *mounter)
{
    const struct controller *controller = mounter->workload->controller;
    if (!controller->runs_to_completion && !model_kind_info(mounter->spec->kind)->standalone)
        return controller_wants(controller, mounter->spec, mounter->ordinal);
    STORE_BRIEFS_FOREACH (pod, view->store, .workload_uid = mounter->workload->uid)
        if (pod->ordinal == mounter->ordinal && !state_is_finished(pod->state))
            return true;
    return false;
}

static void report_companion(const struct control_view *view, const struct store_object *pvc,
                             const struct control_pvc_move *move)
{
    struct model_binding binding;
    if (pvc != NULL && !string_equal(pvc->key, move->pvc_key) &&
        volumes_binding(view, pvc, &binding) && !binding.anywhere && binding.node != move->node)
        move->companion(move->context, pvc->key);
}

static void report_companions(const struct control_view *view, const struct mounter *mounter,
                              const struct control_pvc_move *move)
{
    for (size_t i = 0; i < mounter->spec->claims_count; i++)
        report_companion(view, volumes_pvc(view, mounter->spec, i, mounter->ordinal), move);
}

static void report_siblings(const struct control_view *view, const struct control_pvc_move *move)
{
    const struct store_object *pvc = store_object(view->store, move->pvc_key);
    struct siblings siblings = {.count = 0};
    if (pvc != NULL)
        siblings_find(view, pvc, &siblings);
    for (size_t i = 0; i < siblings.count; i++)
        if (siblings.items[i].is_mutual)
            report_companion(view, siblings.items[i].pvc, move);
}

enum mounter_fit mounter_fit(const struct control *control, const struct control_view *view,
                             const struct mounter *mounter, const struct control_member *member,
                             struct place_reason *ret_reason)
{
    struct affinity affinity;
    if (place_explain(mounter->spec, member->record, ret_reason) != PLACE_ELIGIBLE)
        return FIT_NEVER;
    affinity_find(control, view, mounter->workload, mounter->spec, &affinity);
    affinity_exclude_slot(view, mounter->workload, mounter->ordinal, &affinity);
    bool is_excluded = affinity_explain(&affinity, (size_t)(member - view->members), ret_reason);
    affinity_restore(&affinity);
    affinity_fini(&affinity);
    if (is_excluded)
        return FIT_NEVER;
    struct wire_node_status space;
    const struct wire_node_status *status =
        store_node_status_transient(view->store, member->node, &space);
    const struct wire_resources used = status != NULL ? status->allocated : member->allocated;
    return place_is_short(&mounter->spec->requests, &used, &member->record->capacity, ret_reason)
               ? FIT_LATER
               : FIT_NOW;
}

static bool can_run(const struct control *control, const struct control_view *view,
                    const struct mounter *mounter, const struct control_member *member,
                    struct buf *why)
{
    struct place_reason reason;
    bool can = mounter_fit(control, view, mounter, member, &reason) == FIT_NOW;
    if (!can) {
        buf_printf(why, "the pod of %s/%s cannot run on ",
                   model_key_kind(mounter->workload->key)->singular, mounter->spec->name);
        why_name_node(view, member->node, why);
        buf_printf(why, ": %s", reason.text);
    }
    return can;
}

/* Finds a slot of the workload whose pod mounts the PVC. */
static bool find_slot(const struct control_view *view, const char *key, struct mounter *mounter)
{
    bool slots_differ = model_has_claim_templates(mounter->spec) ||
                        mounter->workload->controller->runs_to_completion;
    for (uint32_t i = 0; i < mounter->workload->slots_count && (i == 0 || slots_differ); i++) {
        mounter->ordinal = i;
        if (mounter_mounts(view, mounter, key) && mounter_needs_data(view, mounter))
            return true;
    }
    return false;
}

bool control_pvc_can_move(const struct control *control, const struct control_view *view,
                          const struct control_pvc_move *move, struct buf *why)
{
    const struct control_member *member = member_of(view, move->node);
    struct model_key pvc, key;
    bool can = true;
    if (member == NULL || !model_key_parse(move->pvc_key, &pvc)) {
        buf_append_text(why, "that node is down");
        return false;
    }
    report_siblings(view, move);
    WORKLOADS_FOREACH (workload, control, "") {
        version_auto_t version = {.spec = NULL};
        if (workload->deleted || !model_key_parse(workload->key, &key) ||
            !string_equal(key.namespace_name, pvc.namespace_name) ||
            !version_current(view, workload, &version))
            continue;
        struct mounter mounter = {.workload = workload, .spec = version.spec};
        if (find_slot(view, move->pvc_key, &mounter)) {
            report_companions(view, &mounter, move);
            can = can && can_run(control, view, &mounter, member, why);
        }
    }
    return can;
}

/* ---- Drains */

/* Returns true if the pod could run on a node other than `node`, and otherwise appends why not. A
 * Job's pod may have to wait for resources there, because Jobs normally queue. Any other pod must
 * fit now. */
static bool fits_elsewhere(const struct control *control, const struct control_view *view,
                           const struct mounter *mounter, uint64_t node, struct buf *why)
{
    const enum mounter_fit needed =
        mounter->workload->controller->runs_to_completion ? FIT_LATER : FIT_NOW;
    struct place_reason reason;
    uint64_t last = 0;
    for (size_t i = 0; i < view->members_count; i++) {
        if (view->members[i].node == node)
            continue;
        if (mounter_fit(control, view, mounter, &view->members[i], &reason) >= needed)
            return true;
        last = view->members[i].node;
    }
    buf_append_text(why, last == 0 ? "no other node is up" : "no other node can run it (");
    if (last != 0) {
        why_name_node(view, last, why);
        buf_printf(why, ": %s)", reason.text);
    }
    return false;
}

/* Returns true if other nodes are up, but the pod selects none. Moving its data would not help. */
static bool selects_only(const struct control_view *view, const struct model_workload *spec,
                         uint64_t node)
{
    for (size_t i = 0; i < view->members_count; i++)
        if (view->members[i].node != node && place_matches_node(spec, view->members[i].record))
            return false;
    return view->members_count > 1;
}

bool control_pod_would_strand(const struct control *control, const struct control_view *view,
                              const uint8_t pod_uid[static 16], bool *ret_by_volume,
                              struct buf *why)
{
    const struct wire_assignment *pod = store_assignment_of_pod(view->store, pod_uid);
    const struct control_workload *workload =
        pod != NULL ? workload_find(control, pod->slot.workload_uid) : NULL;
    struct volume_constraints place;
    version_auto_t version = {.spec = NULL};
    if (workload == NULL || workload->deleted || workload->controller->per_node ||
        model_key_kind(workload->key)->standalone || !state_is_active(pod->state))
        return false;
    const uint64_t node = pod->node;
    struct mounter mounter = {.workload = workload, .ordinal = pod->slot.ordinal};
    if (!version_current(view, workload, &version))
        return false;
    mounter.spec = version.spec;
    volume_constraints(view, mounter.spec, mounter.ordinal, &place);
    *ret_by_volume =
        !place.nowhere && place.node == node && !selects_only(view, mounter.spec, node);
    if (*ret_by_volume)
        buf_append_text(why, place.reason.text);
    return *ret_by_volume || !fits_elsewhere(control, view, &mounter, node, why);
}
