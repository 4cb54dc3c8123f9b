/* The Deployment controller: identical replicas with rolling updates. rollouts/rolling_update.c
 * decides how many replicas each template gets. Here, every node reads the resulting plan. */
#include <stdlib.h>

#include "base/array.h"
#include "base/compare.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "src/core/controllers/rollouts/plan.h"
#include "src/core/controllers/workloads/controller.h"

static uint32_t slots(const struct model_workload *spec)
{
    return spec->replicas;
}

/* ---- Following the plan */

/* Returns the action that gives a slot the templates that the plan assigns to it. After several
 * edits, both templates of a slot may be old. The later one then counts as new. */
static struct slot_action planned_action(const struct workload_view *workload, uint32_t ordinal)
{
    const struct replica_plan *plan = workload->plan;
    struct slot_action action = {.recreates_old = true};
    for (uint32_t i = 0; i < plan->templates_count; i++) {
        const uint64_t hash = plan->templates[i];
        if (!plan_has(plan, i, ordinal))
            continue;
        if (hash != workload->spec->template_hash && action.old_template == 0)
            action.old_template = hash;
        else
            action.new_template = hash;
    }
    /* Do not recreate a missing old pod if it may be missing on purpose: it may have exited
     * permanently, or have been stopped to free resources for the new pod. */
    if (workload->spec->has_restart_limit ||
        (workload->spec->makes_room && action.new_template != 0))
        action.recreates_old = false;
    return action;
}

static bool has_unplanned_pod(const struct slot_assignments *slot, const struct slot_action *action)
{
    return slot->running > slot_count_pods(slot, action->old_template) +
                               slot_count_pods(slot, action->new_template);
}

/* One step of the plan both removes and adds pods, usually on different nodes. The added ones wait
 * for the removed ones to begin stopping, or under Recreate to be gone. */
static boot_ms_t decide(const struct workload_view *workload, struct slot_action *actions)
{
    const struct model_workload *spec = workload->spec;
    bool is_surge_taken = false, old_pods_remain = workload->has_old_without_slot;
    for (uint32_t i = 0; i < workload->slots_count && workload->plan != NULL; i++)
        actions[i] = planned_action(workload, i);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_assignments *slot = &workload->slots[i];
        const bool is_unplanned = has_unplanned_pod(slot, &actions[i]);
        /* A pod that the plan has removed from a shared slot uses up the surge until it stops. */
        is_surge_taken |= is_unplanned && (slot->running > 1 || actions[i].old_template != 0);
        /* During a pause, the old pods that the plan keeps will not go away. */
        old_pods_remain |= slot->old && (!spec->paused || is_unplanned || slot->running == 0);
    }
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        actions[i].surges =
            actions[i].old_template != 0 && actions[i].new_template != 0 && !is_surge_taken;
        if (workload->slots[i].exit != SLOT_EXIT_NONE)
            actions[i].idle = "its container has exited, and is not restarted";
        actions[i].waits = actions[i].idle != NULL || (spec->strategy.recreate && old_pods_remain);
    }
    return BOOT_MS_NEVER;
}

/* ---- Status. No node records when a condition changes, so the times are derived from the pods. */

/* Returns when the first `count` of the available pods had become available. */
static wall_ms_t available_wall_ms(const struct workload_view *workload, uint32_t count)
{
    MEM_AUTO wall_ms_t *times = MEM_NEW_ARRAY(wall_ms_t, workload->slots_count + 1);
    wall_ms_t min_ready_ms = (wall_ms_t)workload->spec->min_ready_seconds * 1000;
    uint32_t found = 0;
    times[0] = workload->created_wall_ms;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        if (workload->slots[i].best.available)
            times[++found] = workload->slots[i].best.ready_wall_ms + min_ready_ms;
    ARRAY_SORT(times, found + 1, compare_u64_items);
    return times[count < found ? count : found];
}

/* Returns when a pod was last created or, if `with_ready` is set, became Ready. */
static wall_ms_t changed_wall_ms(const struct workload_view *workload, bool with_ready)
{
    wall_ms_t last_wall_ms = workload->created_wall_ms;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct pod_info *pod = &workload->slots[i].newest;
        wall_ms_t wall_ms = with_ready && pod->ready ? pod->ready_wall_ms : pod->created_wall_ms;
        if (wall_ms > last_wall_ms)
            last_wall_ms = wall_ms;
    }
    return last_wall_ms;
}

static void add_available(const struct workload_view *workload, json_t *status)
{
    uint32_t replicas = replicas_to_run(workload), surge, unavailable;
    model_strategy_resolve(&workload->spec->strategy, replicas, &surge, &unavailable);
    if (workload->spec->strategy.recreate)
        unavailable = 0;
    uint32_t minimum = replicas > unavailable ? replicas - unavailable : 0;
    bool enough = workload->pods.available >= minimum;
    wall_ms_t since_wall_ms =
        enough ? available_wall_ms(workload, minimum) : changed_wall_ms(workload, false);
    json_t *condition =
        status_condition(status, "Available", enough,
                         enough ? "MinimumReplicasAvailable" : "MinimumReplicasUnavailable",
                         enough ? "Deployment has minimum availability."
                                : "Deployment does not have minimum availability.",
                         since_wall_ms);
    field_set_time(condition, "lastUpdateTime", since_wall_ms);
}

static void add_paused(const struct workload_view *workload, json_t *status)
{
    json_t *condition = status_condition(status, "Progressing", false, "DeploymentPaused",
                                         "Deployment is paused", workload->written_wall_ms);
    json_object_set_new(condition, "status", json_string("Unknown"));
    field_set_time(condition, "lastUpdateTime", workload->written_wall_ms);
}

static void add_progressing(const struct workload_view *workload, json_t *status)
{
    /* Scaling and lost pods do not reopen a rollout. */
    bool complete = rollout_complete(workload) || (workload->rollout.is_complete &&
                                                   workload->pods.active == workload->pods.updated);
    json_t *condition = status_condition(
        status, "Progressing", true, complete ? "NewReplicaSetAvailable" : "ReplicaSetUpdated",
        complete ? "all pods run the current template" : "pods are being started or replaced",
        workload->created_wall_ms);
    field_set_time(condition, "lastUpdateTime", changed_wall_ms(workload, true));
}

static void status(const struct workload_view *workload, json_t *status)
{
    const struct pod_counts *pods = &workload->pods;
    uint32_t replicas = replicas_to_run(workload);
    /* Replicas that have completed count as updated and available, or else `kubectl rollout status`
     * would wait for them. */
    const json_int_t completed = workload->spec->replicas - replicas;
    json_auto_t *counts = json_pack(
        "{s:I, s:I, s:I, s:I, s:I}", "observedGeneration", (json_int_t)workload->generation,
        "replicas", pods->active + completed, "updatedReplicas", pods->updated + completed,
        "readyReplicas", (json_int_t)pods->ready, "availableReplicas", pods->available + completed);
    json_object_update(status, counts);
    const uint32_t expected = pods->active > replicas ? pods->active : replicas;
    if (expected > pods->available)
        json_object_set_new(status, "unavailableReplicas",
                            json_integer((json_int_t)(expected - pods->available)));
    if (pods->completed > 0)
        json_object_set_new(status, "completedReplicas", json_integer(completed));
    if (pods->failed > 0)
        json_object_set_new(status, "failedReplicas", json_integer(pods->failed));
    /* The API turns this field into the revision annotation. */
    if (workload->rollout.is_recorded || workload->adopted.revision != 0)
        json_object_set_new(status, "revision",
                            json_integer(workload->rollout.is_recorded
                                             ? workload->rollout.revision
                                             : workload->adopted.revision));
    add_available(workload, status);
    if (workload->rollout.failure != NULL)
        field_set_time(status_condition(status, "Progressing", false, "ProgressDeadlineExceeded",
                                        workload->rollout.failure, workload->rollout.wall_ms),
                       "lastUpdateTime", workload->rollout.wall_ms);
    else if (workload->spec->paused)
        add_paused(workload, status);
    else
        add_progressing(workload, status);
}

const struct controller controller_deployment = {
    .kind = MODEL_KIND_DEPLOYMENT,
    .chooses_slots = true,
    .keeps_templates = true,
    .slots = slots,
    .decide = decide,
    .name_pod = name_from_template,
    .status = status,
};
