/* Predicts how a new workload version would change its pods and where they would run. It runs the
 * placement code without side effects. For a workload that does not exist yet, the real nodes may
 * differ, because its future UID breaks ties between equally suitable nodes. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "model/object/scale_decision.h"
#include "src/core/controllers/rollouts/plan_slots.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"

#define PODS_SHOWN_MAX 1000

struct planning {
    const struct reconcile_context *ctx;
    struct control_workload *workload; /* A temporary workload that is not registered. */
    json_t *pods;
};

static void add_entry(const struct planning *planning, uint32_t ordinal, const char *action,
                      uint64_t node, const char *reason)
{
    buf_auto_t name = BUF_INIT;
    if (json_array_size(planning->pods) >= PODS_SHOWN_MAX)
        return;
    if (node != 0)
        why_name_node(planning->ctx->view, node, &name);
    json_array_append_new(planning->pods,
                          json_pack("{s:I, s:s, s:s, s:s}", "slot", (json_int_t)ordinal, "action",
                                    action, "node", buf_text(&name), "reason", reason));
}

static void add_waiting(const struct planning *planning, const struct candidates *candidates,
                        uint32_t ordinal)
{
    const struct control_view *view = planning->ctx->view;
    const struct model_workload *spec = planning->workload->spec;
    struct place_reason reason;
    buf_auto_t why = BUF_INIT;
    bool is_explained = volumes_why(view, spec, ordinal, &why) != CAUSE_NONE;
    for (size_t i = 0; i < view->members_count && !is_explained; i++) {
        is_explained = place_explain(spec, view->members[i].record, &reason) != PLACE_ELIGIBLE ||
                       affinity_explain(&candidates->affinity, i, &reason);
        if (is_explained)
            buf_append_text(&why, reason.text);
    }
    add_entry(planning, ordinal, "waits", 0,
              is_explained ? buf_text(&why) : "no node has enough free capacity");
}

/* Returns true if the plan should include a pod for the slot. This includes replicas that wait to
 * start in order, but not the queued pods of a Job. */
static bool is_to_start(const struct control_workload *workload, uint32_t ordinal,
                        const struct slot_action *action)
{
    const struct controller *controller = workload->controller;
    return action->idle == NULL ||
           (controller->wants != NULL && controller_wants(controller, workload->spec, ordinal));
}

static bool has_old_pending(const struct planning *planning, uint32_t ordinal)
{
    const struct control_workload *workload = planning->workload;
    const struct pending_pod *pod =
        pending_in_slot(planning->ctx->control, planning->ctx->view->store, workload, ordinal);
    return pod != NULL && pod->mirror.template_hash != workload->template_hash &&
           workload_spares_pending(workload);
}

static void plan_pods(const struct planning *planning, const struct workload_view *view)
{
    struct control_workload *workload = planning->workload;
    candidates_auto_t candidates = {.found = false};
    MEM_AUTO struct slot_action *actions = controller_actions(workload->controller, view, NULL);
    MEM_AUTO bool *vacant = MEM_NEW_ARRAY(bool, view->slots_count + 1);
    MEM_AUTO uint64_t *nodes = MEM_NEW_ARRAY(uint64_t, view->slots_count + 1);
    for (uint32_t i = 0; i < view->slots_count; i++)
        vacant[i] = view->slots[i].running == 0 && is_to_start(workload, i, &actions[i]) &&
                    !has_old_pending(planning, i);
    candidates_find(planning->ctx, workload, workload->spec, &candidates);
    if (view->nodes != NULL)
        memcpy(nodes, view->nodes, view->slots_count * sizeof(*nodes));
    else
        offers_predict(planning->ctx, workload, &candidates, vacant, nodes);
    for (uint32_t i = 0; i < view->slots_count; i++) {
        const struct pod_info *pod_info = &view->slots[i].best;
        if (view->slots[i].scaled_down)
            continue;
        if (vacant[i] && nodes[i] != 0)
            add_entry(planning, i, "starts", nodes[i], "");
        else if (vacant[i])
            add_waiting(planning, &candidates, i);
        else if (view->slots[i].running == 0 && has_old_pending(planning, i))
            add_entry(planning, i, "waits", 0,
                      "its Pending pod may keep the old template until you delete it");
        else if (view->slots[i].running == 0)
            add_entry(planning, i, "is not due", 0, actions[i].idle);
        else if (workload->spec->run.suspended && !state_is_finished(pod_info->state))
            add_entry(planning, i, "stops", pod_info->node, "");
        else
            add_entry(planning, i,
                      pod_info->template_hash == workload->template_hash ? "stays" : "is replaced",
                      pod_info->node, "");
    }
    if (view->nodes == NULL)
        STORE_BRIEFS_FOREACH (assignment, planning->ctx->view->store, .workload_uid = workload->uid)
            if (!workload_has_slot(workload, assignment->ordinal) &&
                assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING)
                add_entry(planning, assignment->ordinal, "stops", assignment->node, "");
}

/* Returns the UID of the existing object, or else one derived from the key. */
static void take_uid(const struct control_view *view, const char *key, uint8_t ret_uid[static 16])
{
    const struct store_object *object = store_object(view->store, key);
    const uint64_t halves[2] = {hash64_string(key, 5), hash64_string(key, 6)};
    memcpy(ret_uid, halves, 16);
    if (object != NULL)
        memcpy(ret_uid, object->uid, 16);
}

json_t *control_plan(struct control *control, const struct control_view *view, const char *key,
                     struct bytes body)
{
    struct control_view foreseen = *view;
    foreseen.is_plan = true;
    const struct reconcile_context ctx = {.control = control, .view = &foreseen};
    struct model_workload spec;
    struct error ignored = ERROR_INIT;
    json_t *pods = json_array();
    if (model_workload_decode(body, &spec, &ignored) < 0)
        return pods;
    spec.replicas = model_decided_replicas(workload_decision(view->store, key),
                                           model_scale_basis(body), spec.replicas);
    struct control_workload workload = {.key = mem_strdup(key),
                                        .controller = controller_of(key),
                                        .spec = &spec,
                                        .spec_valid = true,
                                        .generation = UINT64_MAX,
                                        .template_hash = spec.template_hash,
                                        .labels = spec.template_labels};
    struct workload_view workload_view;
    const struct planning planning = {.ctx = &ctx, .workload = &workload, .pods = pods};
    take_uid(view, key, workload.uid);
    const uint32_t count = (uint32_t)min_u64(workload.controller->slots(&spec), SLOTS_MAX);
    workload_predict_slots(&ctx, &workload, count);
    run_refresh(view, &workload);
    workload_view_init(control, view, &workload, &spec, &workload_view);
    plan_pods(&planning, &workload_view);
    workload_view_fini(&workload_view);
    run_free(&workload);
    mem_free(workload.slots);
    mem_free(workload.histories.items);
    mem_free(workload.key);
    model_workload_fini(&spec);
    return pods;
}
