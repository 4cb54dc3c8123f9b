/* Finds the workloads that are *models*: those that request devices, and that an autoscaler scales
 * to zero and back when requests arrive. Some of a model's state must outlive its pods, and is
 * therefore kept in its ScaleDecision: whether requests are waiting, whether it has yielded its
 * devices, and its backoff after a failure (proto/queue.md 5). */
#include <inttypes.h>
#include <string.h>

#include "base/array.h"
#include "base/backoff.h"
#include "base/hash.h"
#include "base/text.h"
#include "controllers/pod_use.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/autoscaling/scale_target.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* While requests are waiting for a model, that is reported every second. After this long without a
 * report, they are assumed to have gone. */
#define UNREPORTED_MS 2500
/* The first backoff of a model that fails. It doubles, up to MODEL_TURN_S_MAX. */
#define MODEL_BACKOFF_MS 60000
/* A model counts as failed once the download of its files has been failing for this long, which
 * leaves time for one retry. */
#define DOWNLOAD_FAILURE_MS 20000

/* ---- Which workloads are models */

const struct store_object *autoscaler_on_demand_target(const struct store *store,
                                                       const struct store_object *autoscaler)
{
    const struct store_object *target = autoscaler_spec(autoscaler)->min_replicas == 0
                                            ? autoscaler_scaled(store, autoscaler)
                                            : NULL;
    return KUBE_OF(workload_outline, target)->spec->replicas > 0 ? target : NULL;
}

static bool wakes_workload(const struct store *store, const struct store_object *autoscaler,
                           const struct control_workload *workload)
{
    const struct kube_horizontal_pod_autoscaler_spec *spec = autoscaler_spec(autoscaler);
    if (!string_equal(spec->scale_target_ref->name, workload->spec->name) ||
        spec->behavior->scale_down->select_policy == KUBE_SELECT_POLICY_DISABLED)
        return false;
    const struct store_object *target = autoscaler_on_demand_target(store, autoscaler);
    KUBE_FOREACH (metric, spec->metrics)
        if (metric->object->is_set && !model_metric_needs_adapter(metric))
            return target != NULL && ARRAY_EQUAL(target->uid, workload->uid);
    return false;
}

/* Returns the autoscaler that makes the workload a model, or NULL. It is normally found as the
 * owner of the workload's ScaleDecision. An autoscaler that was created before its target may have
 * written no decision yet, so without one, the namespace's autoscalers are searched. */
static const struct store_object *autoscaler_of_model(const struct store *store,
                                                      const struct control_workload *workload)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (!workload->spec_valid || workload->terminating || !workload->has_devices ||
        !model_key_kind(workload->key)->scalable)
        return NULL;
    const struct kube_scale_decision *decision = workload_decision(store, workload->key);
    const struct store_object *owner =
        decision->is_set && model_owners_of(decision->json, owners) > 0
            ? store_object_by_uid(store, owners[0].uid)
            : NULL;
    if (owner != NULL)
        return wakes_workload(store, owner, workload) ? owner : NULL;
    STORE_OBJECTS_FOREACH (
        autoscaler, store,
        MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, workload->spec->namespace_name))
        if (wakes_workload(store, autoscaler, workload))
            return autoscaler;
    return NULL;
}

void autoscaler_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    struct model_key parsed;
    if (!model_key_parse(key, &parsed))
        return;
    MODEL_KINDS_FOREACH (info)
        if (info->scalable)
            WORKLOADS_FOREACH (workload, control, MODEL_KEY_PREFIX(info, parsed.namespace_name))
                if (workload->has_devices)
                    workload_schedule(control, workload, now_boot_ms);
}

/* ---- Their pods */

struct model_pods {
    uint32_t active_count, started_count, ready_count;
    uint64_t turns_hash;
};

static struct model_pods count_model_pods(const struct store *store, const uint8_t uid[static 16])
{
    struct model_pods pods = {.active_count = 0};
    STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = uid) {
        if (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
            pod->state == WIRE_ASSIGNMENT_STATE_FAILED)
            continue;
        pods.active_count++;
        pods.started_count += pod->state != WIRE_ASSIGNMENT_STATE_INTENT;
        pods.ready_count += pod->ready && pod->turn != WIRE_TURN_FAILED;
        pods.turns_hash += hash64_pair(pod->turn_end_wall_ms, pod->turn);
    }
    return pods;
}

/* ---- Backoff */

/* Returns the backoff in the workload's ScaleDecision, whether or not it has ended. The result is
 * unset if the backoff was for another template, so that an edit lets the model try again. */
static const struct kube_scale_decision_backoff *backoff_of(const struct store *store,
                                                            const char *key, uint64_t template_hash)
{
    char template[17];
    const struct kube_scale_decision_backoff *backoff =
        workload_decision(store, key)->spec->backoff;
    TEXT_FORMAT(template, "%016" PRIx64, template_hash);
    return string_equal(backoff->template, template) ? backoff : &kube_scale_decision_backoff_unset;
}

/* Returns the remaining time of the model's backoff, or 0 if it has ended. An end that is
 * implausibly far in the future comes from a wrong clock, and also gives 0. */
static uint64_t backoff_left_ms(const struct control_view *view,
                                const struct control_workload *workload)
{
    const uint64_t left_ms =
        backoff_of(view->store, workload->key, workload->template_hash)->until_wall_ms -
        view->now.wall_ms;
    return left_ms <= 2 * MODEL_TURN_S_MAX * 1000 ? left_ms : 0;
}

const char *control_model_backoff(const struct store *store, const char *key,
                                  wall_ms_t *ret_until_wall_ms)
{
    if (!workload_decision(store, key)->spec->backoff->is_set)
        return NULL;
    const struct model_workload *spec = MODEL_WORKLOAD_OF(store_object(store, key));
    const struct kube_scale_decision_backoff *backoff =
        backoff_of(store, key, spec != NULL ? spec->template_hash : 0);
    *ret_until_wall_ms = backoff->until_wall_ms;
    return backoff->is_set ? backoff->message : NULL;
}

static json_t *next_backoff(const struct control_view *view,
                            const struct control_workload *workload,
                            const struct wire_assignment *failed)
{
    char template[17];
    buf_auto_t message = BUF_INIT;
    turn_describe_failure(failed, &message);
    const uint64_t count =
        (uint64_t)backoff_of(view->store, workload->key, workload->template_hash)->count + 1;
    const wall_ms_t until_wall_ms =
        view->now.wall_ms + backoff_ms(count, MODEL_BACKOFF_MS, MODEL_TURN_S_MAX * 1000);
    TEXT_FORMAT(template, "%016" PRIx64, workload->template_hash);
    return json_pack("{s:I, s:I, s:s, s:s}", "count", (json_int_t)count, "until",
                     (json_int_t)until_wall_ms, "message", buf_text(&message), "template",
                     template);
}

static bool cannot_download(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    return pod->files.is_fetching && pod->rejected_boot_ms != 0 &&
           workload_reached_or_schedule(ctx, pod->workload,
                                        pod->rejected_boot_ms + DOWNLOAD_FAILURE_MS);
}

/* Decides whether the ScaleDecision's backoff must change. If a local pod of the current template
 * has failed and no pod is Ready, a new backoff begins, unless one is still running. If a local pod
 * has begun to serve, the backoff is removed. */
static void decide_backoff(const struct reconcile_context *ctx, struct control_workload *workload,
                           const struct model_pods *pods, struct decision *decision)
{
    const bool has_backoff =
        workload_decision(ctx->view->store, workload->key)->spec->backoff->is_set;
    const uint64_t left_ms = backoff_left_ms(ctx->view, workload);
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *assignment = pod_assignment(ctx, pod);
        if (assignment == NULL || assignment->template_hash != workload->template_hash ||
            decision->sets_backoff)
            continue;
        if (assignment->turn != WIRE_TURN_FAILED && !cannot_download(ctx, pod))
            decision->sets_backoff =
                has_backoff && assignment->ready && pod->turn.began_boot_ms != 0;
        else if (left_ms > 0)
            workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + left_ms);
        else if (pods->ready_count == 0)
            decision->sets_backoff =
                (decision->backoff = next_backoff(ctx->view, workload, assignment)) != NULL;
    }
}

/* ---- Requests */

bool models_note_request(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct store_object *target)
{
    const struct instant now = ctx->view->now;
    const struct kube_scale_decision *decision = workload_decision(ctx->view->store, target->key);
    struct yielding *yielding = &workload->yielding;
    if (backoff_left_ms(ctx->view, workload) > 0)
        return false;
    if (yielding->waiting_wall_ms == 0 ||
        now.boot_ms >= yielding->reported_boot_ms + stretched_ms(ctx->view, UNREPORTED_MS))
        yielding->waiting_wall_ms = now.wall_ms;
    yielding->reported_boot_ms = now.boot_ms;
    if (count_model_pods(ctx->view->store, workload->uid).started_count > 0)
        return model_is_idle(decision, target->body);
    workload_schedule(ctx->control, workload, now.boot_ms + stretched_ms(ctx->view, UNREPORTED_MS));
    return decision->spec->requested_wall_ms == 0 || model_is_idle(decision, target->body);
}

/* Returns true, once, when no more requests are waiting at this node. The caller then withdraws the
 * request in the ScaleDecision. Requests may still be waiting at another node, but that node
 * records them again within a second, with their own waiting time. */
static bool requests_have_left(const struct reconcile_context *ctx,
                               struct control_workload *workload)
{
    struct yielding *yielding = &workload->yielding;
    if (yielding->waiting_wall_ms == 0 ||
        !workload_reached_or_schedule(
            ctx, workload, yielding->reported_boot_ms + stretched_ms(ctx->view, UNREPORTED_MS)))
        return false;
    yielding->waiting_wall_ms = 0;
    return true;
}

/* ---- One reconciliation */

static void correct_decision(const struct reconcile_context *ctx, struct control_workload *workload,
                             const struct store_object *autoscaler, const struct model_pods *pods)
{
    const struct kube_scale_decision *before = workload_decision(ctx->view->store, workload->key);
    struct decision decision = {.replicas = workload->spec->replicas,
                                .node = model_decided_node(before)};
    const bool is_abandoned = requests_have_left(ctx, workload) && pods->started_count == 0 &&
                              before->spec->requested_wall_ms != 0 && ctx->view->may_heal;
    decide_backoff(ctx, workload, pods, &decision);
    if (workload->yielding.has_yielded && pods->active_count < decision.replicas) {
        /* Lower the count, or the pod that has yielded would be replaced like a lost one. */
        decision.replicas = pods->active_count;
        decision.node = ctx->control->config.node;
        decision.reason = "a pod has yielded its devices";
    } else if (decision.sets_backoff) {
        decision.reason = decision.backoff != NULL ? "the model fails" : "the model serves again";
    } else if (is_abandoned) {
        decision.reason = "no request waits any longer";
    }
    if (decision.reason != NULL)
        decision_override(ctx, autoscaler, workload_object(ctx->view->store, workload), decision);
    else if (pods->started_count == 0 && backoff_left_ms(ctx->view, workload) == 0)
        workload->yielding.requested_wall_ms = before->spec->requested_wall_ms;
    json_decref(decision.backoff);
}

void models_follow(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct control *control = ctx->control;
    struct yielding *yielding = &workload->yielding;
    const struct store_object *autoscaler = autoscaler_of_model(ctx->view->store, workload);
    const struct model_pods pods = autoscaler != NULL
                                       ? count_model_pods(ctx->view->store, workload->uid)
                                       : (struct model_pods){.active_count = 0};
    /* This is the first model that this node has seen. Waiting Jobs can displace idle models, so
     * let them search for victims again. */
    if (autoscaler != NULL && !control->has_models)
        workloads_schedule_unsettled(control, 0);
    if (autoscaler != NULL || yielding->is_model)
        WORKLOAD_PODS_FOREACH (pod, workload)
            control->allocator_changed |=
                place_allocator_set_yielding(&control->allocator, pod->uid, autoscaler != NULL);
    if (pods.turns_hash != yielding->turns_hash) {
        place_queue_victims_changed(control->queue);
        queue_schedule(control, ctx->view->now.boot_ms);
    }
    control->has_models |= yielding->is_model = autoscaler != NULL;
    yielding->hands_over =
        yielding->is_model || (workload->spec_valid && !workload->terminating &&
                               workload->has_devices && workload->spec->strategy.recreate);
    yielding->has_pod = pods.active_count > 0;
    yielding->turns_hash = pods.turns_hash;
    yielding->requested_wall_ms = 0;
    if (yielding->is_model)
        correct_decision(ctx, workload, autoscaler, &pods);
    yielding->has_yielded = false;
}
