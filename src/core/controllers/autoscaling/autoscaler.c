/* The HorizontalPodAutoscaler controller. Each node reports its pods' usage to the autoscaler's
 * coordinator, which decides the replica count (proto/placement.md 8). */
#include "src/core/controllers/autoscaling/autoscaler.h"

#include <string.h>

#include "base/array.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "model/units/quantity.h"
#include "src/core/controllers/autoscaling/metric_evaluation.h"
#include "src/core/controllers/autoscaling/usage_cache.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* How long pods may take to start in a workload without progressDeadlineSeconds. This is the
 * default of that field. */
#define START_SECONDS_MAX 600

/* ---- Reporting usage and request rates */

struct reporter {
    const struct reconcile_context *ctx;
    const struct wire_usage *usage;
    struct scale_cache *cache;
};

static void report(const struct reporter *reporter, uint64_t node, const struct wire_usage *usage)
{
    const struct reconcile_context *ctx = reporter->ctx;
    if (usage->usages_count + usage->rates_count + usage->metrics_count == 0)
        return;
    if (node == ctx->control->config.node)
        autoscalers_record(&ctx->control->autoscalers, node, usage, ctx->view->now.boot_ms);
    else
        ctx->output->send_usage(ctx->output->context, node, usage);
}

static bool is_pod_of(const struct reporter *reporter, const uint8_t pod_uid[static 16],
                      const struct scale_target *target)
{
    const struct control_pod *pod = pod_find(reporter->ctx->control, pod_uid);
    return pod != NULL && scale_target_has_workload(target, pod->workload->uid);
}

static void report_gauges(const struct reporter *reporter, uint64_t node,
                          const struct scale_target *target, uint64_t hash)
{
    struct wire_pod_metric part[WIRE_USAGE_METRICS_COUNT_MAX];
    struct wire_usage usage = {.metrics = part};
    for (size_t i = 0; i < reporter->usage->metrics_count && hash != 0; i++) {
        if (reporter->usage->metrics[i].metric_hash == hash &&
            is_pod_of(reporter, reporter->usage->metrics[i].pod_uid, target))
            part[usage.metrics_count++] = reporter->usage->metrics[i];
        if (usage.metrics_count == WIRE_USAGE_METRICS_COUNT_MAX) {
            report(reporter, node, &usage);
            usage.metrics_count = 0;
        }
    }
    report(reporter, node, &usage);
}

static void report_usages(const struct reporter *reporter, uint64_t node,
                          const struct scale_target *target)
{
    struct wire_pod_usage part[WIRE_USAGE_USAGES_COUNT_MAX];
    struct wire_usage usage = {.usages = part};
    for (size_t i = 0; i < reporter->usage->usages_count; i++) {
        const struct wire_pod_usage *use = &reporter->usage->usages[i];
        if (!is_pod_of(reporter, use->pod_uid, target))
            continue;
        part[usage.usages_count++] = *use;
        if (usage.usages_count == WIRE_USAGE_USAGES_COUNT_MAX) {
            report(reporter, node, &usage);
            usage.usages_count = 0;
        }
    }
    report(reporter, node, &usage);
}

/* Returns true if any of the requests that the autoscaler counts was open on this node. */
static bool report_rates(const struct reporter *reporter, uint64_t node,
                         const struct store_object *autoscaler)
{
    bool is_active = false;
    struct wire_request_rate part[WIRE_USAGE_RATES_COUNT_MAX];
    struct wire_usage usage = {.rates = part};
    const struct kube_metric_spec_list metrics = autoscaler_spec(autoscaler)->metrics;
    for (size_t i = 0; i < metrics.count && i < WIRE_USAGE_RATES_COUNT_MAX; i++) {
        const struct store_object *object =
            autoscaler_counted(reporter->ctx->view->store, autoscaler, metrics.items[i]);
        for (size_t j = 0; j < reporter->usage->rates_count && object != NULL; j++) {
            const struct wire_request_rate *rate = &reporter->usage->rates[j];
            if (!ARRAY_EQUAL(object->uid, rate->object_uid))
                continue;
            part[usage.rates_count++] = *rate;
            is_active = is_active || rate->concurrent_milli > 0;
            break;
        }
    }
    report(reporter, node, &usage);
    return is_active;
}

static void report_autoscaler(const struct reporter *reporter, const struct store_object *object)
{
    const struct reconcile_context *ctx = reporter->ctx;
    struct scale_target target;
    if (scale_target_init_cached(&target, reporter->cache, ctx->view->store, object)) {
        uint64_t node = object_coordinator(ctx->view, object);
        report_usages(reporter, node, &target);
        KUBE_FOREACH (metric, autoscaler_spec(object)->metrics)
            report_gauges(reporter, node, &target, metric_gauge_hash(metric));
        if (report_rates(reporter, node, object))
            autoscaler_wake(ctx, object, target.object, reporter->usage->rates[0].is_early);
        scale_target_fini(&target);
    }
}

void control_report_usage(struct control *control, const struct control_view *view,
                          const struct wire_usage *usage, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct scale_cache cache = {.node = control->config.node};
    struct reporter reporter = {.ctx = &ctx, .usage = usage, .cache = &cache};
    const char *namespace_name = NULL;
    struct model_key key;
    if (usage->rates_count > 0 && usage->rates[0].is_early) {
        const struct store_object *counted =
            store_object_by_uid(view->store, usage->rates[0].object_uid);
        if (counted == NULL || !model_key_parse(counted->key, &key))
            return;
        namespace_name = key.namespace_name;
    } else {
        autoscalers_expire(&control->autoscalers, view->now.boot_ms);
    }
    STORE_OBJECTS_FOREACH (autoscaler, view->store,
                           MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, namespace_name))
        report_autoscaler(&reporter, autoscaler);
    scale_cache_fini(&cache);
}

void control_usage_received(struct control *control, uint64_t node, const struct wire_usage *usage,
                            boot_ms_t now_boot_ms)
{
    autoscalers_record(&control->autoscalers, node, usage, now_boot_ms);
}

/* ---- Reports of metrics adapters */

bool control_coordinates_autoscaler(const struct control *control, const struct control_view *view,
                                    const char *key)
{
    const struct store_object *object = store_object(view->store, key);
    return object != NULL && object_coordinator(view, object) == control->config.node;
}

void control_report_metric(struct control *control, const struct store *store, const json_t *report,
                           boot_ms_t now_boot_ms)
{
    KUBE_LOCAL_TREE(metric_report, decoded, report);
    const struct store_object *object = store_object(store, decoded->autoscaler);
    json_auto_t *metric = slice_parse(decoded->metric->json);
    struct scale_target target;
    if (object != NULL && metric != NULL && scale_target_init(&target, store, object)) {
        metric_sample_read(
            store, &target, decoded,
            autoscalers_put_sample(&control->autoscalers, object->uid, metric, now_boot_ms));
        scale_target_fini(&target);
    }
}

/* ---- The autoscaler's spec */

/* Kubernetes' defaults: scale up immediately by 4 pods or 100%, and down after five minutes. */
static const struct scaling_rules rules_up = {
    .tolerance_milli = 100,
    .policies = {{.value = 4, .period_seconds = 15},
                 {.percent = true, .value = 100, .period_seconds = 15}},
    .policies_count = 2,
};
static const struct scaling_rules rules_down = {
    .window_seconds = 300,
    .tolerance_milli = 100,
    .policies = {{.percent = true, .value = 100, .period_seconds = 15}},
    .policies_count = 1,
};

static struct scaling_rules rules_of(const struct kube_hpa_scaling_rules *given,
                                     struct scaling_rules rules)
{
    uint64_t milli = 0;
    if (given->has_stabilization_window_seconds)
        rules.window_seconds = given->stabilization_window_seconds;
    if (model_quantity_parse_milli(given->tolerance, &milli) == MODEL_QUANTITY_OK)
        rules.tolerance_milli = milli < 1000 ? (uint32_t)milli : 1000;
    rules.least = given->select_policy == KUBE_SELECT_POLICY_MIN;
    rules.disabled = given->select_policy == KUBE_SELECT_POLICY_DISABLED;
    for (size_t i = 0; i < given->policies.count && i < SCALING_POLICIES_MAX; i++) {
        const struct kube_hpa_scaling_policy *policy = given->policies.items[i];
        rules.policies[i] =
            (struct scaling_policy){.percent = policy->type == KUBE_SCALING_UNIT_PERCENT,
                                    .value = policy->value,
                                    .period_seconds = policy->period_seconds};
        rules.policies_count = i + 1;
    }
    return rules;
}

static struct scaling_spec spec_of(const struct kube_horizontal_pod_autoscaler_spec *spec)
{
    return (struct scaling_spec){.replicas_min = spec->min_replicas,
                                 .replicas_max = spec->max_replicas,
                                 .up = rules_of(spec->behavior->scale_up, rules_up),
                                 .down = rules_of(spec->behavior->scale_down, rules_down)};
}

/* ---- Deciding */

static bool is_model(const struct object_view *view, const struct scale_target *target)
{
    const struct control_workload *workload = workload_find(view->control, target->object->uid);
    return workload != NULL && workload->yielding.is_model;
}

/* Returns the largest replica count that any metric needs. A metric whose value is unknown prevents
 * scaling down. As in Kubernetes, it is reported as a failure only if it actually keeps the count
 * from falling, or if no metric is known. */
static uint32_t propose(const struct object_view *view, const struct scale_target *target,
                        const struct model_workload *workload, const struct scaling_spec *scaling,
                        uint32_t current, bool is_unready, struct decision *decision)
{
    const struct metric_context ctx = {.view = view,
                                       .target = target,
                                       .workload = workload,
                                       .replicas = current,
                                       .is_model = is_model(view, target)};
    int64_t most = -1;
    KUBE_FOREACH (metric, autoscaler_spec(view->object)->metrics) {
        struct metric_value value;
        if (model_metric_needs_adapter(metric))
            metric_of_adapter(&ctx, metric, &value);
        else if (metric->object->is_set)
            metric_of_requests(&ctx, metric, autoscaler_counted(view->store, view->object, metric),
                               &value);
        else
            metric_of_pods(&ctx, metric, &value);
        if (value.unknown == NULL) {
            const uint32_t replicas =
                value.load.target > 0 ? scaling_propose(&value.load, current, scaling) : current;
            most = replicas > most ? replicas : most;
        } else if (decision->cause == NULL) {
            decision->reason = value.unknown;
            decision->failed_type = kube_metric_type_names[metric->type];
            decision->cause = value.lacks_request ? MODEL_CAUSE_NO_REQUEST
                              : is_unready        ? MODEL_CAUSE_NO_READY_POD
                                                  : MODEL_CAUSE_NO_VALUE;
        }
        json_array_append_new(decision->metrics, value.shown);
    }
    decision->is_unused = most == 0;
    if (most >= current)
        decision->cause = NULL;
    return decision->cause != NULL || most < 0 ? current : (uint32_t)most;
}

static bool is_coordinator(const struct object_view *view)
{
    return object_coordinator(view->cluster, view->object) == view->control->config.node;
}

struct target_readiness {
    uint64_t ready_node; /* The node of a Ready pod; 0 if there is none. */
    bool has_unready;
};

static struct target_readiness readiness_of_target(const struct store *store,
                                                   const struct scale_target *target)
{
    struct target_readiness readiness = {.ready_node = 0};
    for (size_t i = 0; i < target->workloads_count; i++)
        STORE_BRIEFS_FOREACH (pod, store, .workload_uid = target->workloads[i]->uid) {
            if (!state_is_active(pod->state))
                continue;
            if (!pod->ready)
                readiness.has_unready = true;
            else if (readiness.ready_node == 0)
                readiness.ready_node = pod->node;
        }
    return readiness;
}

static uint64_t start_ms_max_of(const struct model_workload *workload)
{
    const uint64_t seconds = workload->progress_deadline_seconds;
    return (seconds > 0 ? seconds : START_SECONDS_MAX) * 1000;
}

static const char *reason_of(uint32_t replicas, uint32_t current)
{
    return replicas == 0        ? "the target is idle"
           : replicas > current ? "pod usage is above the target"
           : replicas < current ? "pod usage is below the target"
                                : "pod usage matches the target";
}

/* Adjusts the decision for a model that has no Ready pod. It keeps the time of its first waiting
 * request, which is its place in the queue. If it has neither a pod nor any request, it is scaled
 * to zero at once, without the stabilization window, provided that the nodes' reports have had one
 * interval to arrive. */
static void decide_for_model(const struct object_view *view, const struct scale_target *target,
                             const struct target_readiness *readiness, struct decision *decision)
{
    const wall_ms_t requested_wall_ms =
        workload_decision(view->store, target->object->key)->spec->requested_wall_ms;
    if (readiness->ready_node != 0)
        return;
    if (decision->is_unused && !readiness->has_unready && is_coordinator(view) &&
        view->now.wall_ms - requested_wall_ms >= SCALING_STEP_MS)
        decision->replicas = 0;
    decision->requested_wall_ms = decision->replicas > 0 ? requested_wall_ms : 0;
}

static void decide(const struct object_view *view, const struct object_writer *writer,
                   const struct scale_target *target, const struct model_workload *workload)
{
    const struct scaling_spec scaling = spec_of(autoscaler_spec(view->object));
    uint32_t current =
        target->is_custom
            ? target->custom_replicas
            : model_effective_replicas(workload_decision(view->store, target->object->key),
                                       target->object->body);
    struct decision decision = {
        .from_replicas = target->custom_replicas, .reason = "", .metrics = json_array()};
    const struct target_readiness readiness = readiness_of_target(view->store, target);
    uint32_t proposal =
        propose(view, target, workload, &scaling, current,
                readiness.ready_node == 0 && target->workloads_count > 0, &decision);
    /* Only the coordinator receives metrics. Any that this node still has are out of date. */
    if (!is_coordinator(view))
        proposal = current;
    struct scaling_history *history =
        autoscalers_history(view->autoscalers, view->object->uid, view->now.boot_ms);
    const bool is_starting = current > 0 && (readiness.ready_node == 0 || readiness.has_unready);
    if (scaling_awaits_start(history, view->now.boot_ms, is_starting, start_ms_max_of(workload)) &&
        proposal == 0 && current > 0)
        proposal = 1;
    decision.replicas = scaling_decide(history, &scaling, view->now.boot_ms, current, proposal);
    decision.limit = history->limit;
    if (is_model(view, target) && scaling.replicas_min == 0)
        decide_for_model(view, target, &readiness, &decision);
    /* Never scale down in a minority. The pods and their requests may be on the other side of the
     * partition, and the lower count would stop them when it heals. */
    if (view->cluster->is_minority && decision.replicas < current)
        decision.replicas = current;
    if (decision.reason[0] == '\0')
        decision.reason = reason_of(decision.limit != NULL ? proposal : decision.replicas, current);
    if (decision.replicas == 0)
        decision.node = readiness.ready_node;
    decision_write(writer, view->object, target->object, &decision, current);
    json_decref(decision.metrics);
}

/* Reconciles an autoscaler. Does nothing while a user has scaled its target to 0. */
static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    static const struct model_workload none;
    struct scale_target target;
    if (!autoscaler_release(view, writer) &&
        scale_target_init(&target, view->store, view->object)) {
        /* A custom object can have several workloads. The resource requests of the first are
         * assumed for all. */
        const struct model_workload *workload =
            target.workloads_count > 0 ? MODEL_WORKLOAD_OF(target.workloads[0]) : NULL;
        workload = workload != NULL ? workload : &none;
        if ((target.is_custom ? target.custom_replicas : workload->replicas) > 0)
            decide(view, writer, &target, workload);
        scale_target_fini(&target);
    }
    return view->now.boot_ms + SCALING_STEP_MS;
}

const struct object_controller object_controller_autoscaler = {
    .kind = &model_kind_horizontalpodautoscaler, .reconcile = reconcile};
