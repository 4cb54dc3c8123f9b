/* Evaluates the metrics that adapters report or nodes scrape, as kube-controller-manager's
 * ReplicaCalculator does. All amounts are in thousandths. */
#include <stdio.h>

#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/admission/quota.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "model/units/quantity.h"
#include "src/core/controllers/autoscaling/metric_evaluation.h"
#include "src/core/controllers/autoscaling/usage_cache.h"

/* Within these limits, the products in `scaling_propose` do not overflow. */
#define TARGET_MAX (UINT64_C(1) << 30)
#define USED_MAX   (UINT64_C(1) << 53)

static uint64_t add_saturating(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

/* ---- Reports */

/* A negative value counts as 0. Returns false for anything but a quantity. */
static bool read_amount(const json_t *value, uint64_t *ret_milli)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX] = "";
    if (json_is_integer(value))
        TEXT_FORMAT(text, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    enum model_quantity_result result =
        model_quantity_parse_milli(json_is_string(value) ? json_text(value) : text, ret_milli);
    if (result != MODEL_QUANTITY_OK)
        *ret_milli = result == MODEL_QUANTITY_TOO_LARGE ? INT64_MAX : 0;
    return result != MODEL_QUANTITY_SYNTAX;
}

struct reading {
    const json_t *by_pod; /* Quantities by pod name. */
    struct metric_sample *sample;
    /* If not NULL, the values come from the scrapes of this metric instead. */
    const struct object_view *view;
    uint64_t metric_hash;
};

static bool read_pod(const struct reading *reading, const struct wire_assignment *assignment,
                     uint64_t *ret_milli)
{
    if (reading->view != NULL)
        return autoscalers_gauge_of(reading->view->autoscalers, assignment->pod_uid,
                                    reading->metric_hash, reading->view->now.boot_ms, ret_milli);
    return read_amount(json_object_getn(reading->by_pod, (const char *)assignment->pod_name.data,
                                        assignment->pod_name.size_bytes),
                       ret_milli);
}

/* Adds one pod to the sample. A pod that is not running yet counts as pending, and its value is not
 * used. Unlike for CPU usage, the value of a running pod counts even if it is not Ready. */
static void add_pod(const struct reading *reading, const struct wire_assignment *assignment)
{
    struct metric_sample *sample = reading->sample;
    uint64_t milli = 0;
    if (assignment->state > WIRE_ASSIGNMENT_STATE_WAITING)
        return;
    if (assignment->state < WIRE_ASSIGNMENT_STATE_RUNNING) {
        sample->pending_count++;
    } else if (!read_pod(reading, assignment, &milli)) {
        sample->missing_count++;
    } else {
        sample->values_count++;
        sample->total_milli = add_saturating(sample->total_milli, milli);
    }
}

static void add_pods(const struct scale_target *target, const struct store *store,
                     const struct reading *reading)
{
    for (size_t i = 0; i < target->workloads_count; i++)
        STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = target->workloads[i]->uid)
            add_pod(reading, pod);
}

void metric_sample_read(const struct store *store, const struct scale_target *target,
                        const struct kube_metric_report *report, struct metric_sample *ret_sample)
{
    json_auto_t *values = slice_parse(report->values);
    const bool of_pods = report->metric->pods->is_set;
    json_auto_t *by_pod = json_object();
    uint64_t milli = 0;
    *ret_sample = (struct metric_sample){.values_count = 0};
    TEXT_COPY(ret_sample->problem, report->problem);
    /* The copy may have cut a UTF-8 character in two, so keep only printable ASCII. */
    for (char *at = ret_sample->problem; *at != '\0'; at++)
        *at = *at >= ' ' && *at <= '~' ? *at : '?';
    JSON_ARRAY_FOREACH (item, values) {
        json_t *value = json_array_get(item, 1);
        if (of_pods) {
            json_object_set(by_pod, json_text(json_array_get(item, 0)), value);
        } else if (read_amount(value, &milli)) {
            ret_sample->values_count++;
            ret_sample->total_milli = add_saturating(ret_sample->total_milli, milli);
        }
    }
    if (of_pods)
        add_pods(target, store, &(struct reading){.by_pod = by_pod, .sample = ret_sample});
}

uint64_t metric_hash(const struct kube_metric_identifier *identifier)
{
    return hash64(identifier->json.data, identifier->json.size_bytes, 0);
}

/* Returns the adapter's sample if it has values. Otherwise, a metric of pods uses what their nodes
 * have scraped, in `scraped`. Returns NULL if there is neither. */
static const struct metric_sample *find_sample(const struct metric_context *ctx,
                                               const struct kube_metric_spec *metric,
                                               struct metric_sample *scraped)
{
    const struct object_view *view = ctx->view;
    const struct kube_metric_identifier *identifier = metric->pods->metric;
    json_auto_t *tree = slice_parse(metric->json);
    const struct metric_sample *sample =
        autoscalers_sample_of(view->autoscalers, view->object->uid, tree, view->now.boot_ms);
    if (!identifier->is_set || (sample != NULL && sample->values_count > 0))
        return sample;
    *scraped = (struct metric_sample){.values_count = 0};
    add_pods(
        ctx->target, view->store,
        &(struct reading){.sample = scraped, .view = view, .metric_hash = metric_hash(identifier)});
    return scraped->values_count > 0 || sample == NULL ? scraped : sample;
}

/* ---- Evaluation */

/* Sets the load to `used` times `factor`, against `target` per pod. A very large target is scaled
 * down together with the usage, which keeps their ratio and prevents an overflow. */
static void set_amounts(struct scaling_load *load, uint64_t used, uint64_t factor, uint64_t target)
{
    for (; target > TARGET_MAX; target >>= 1)
        used >>= 1;
    load->used = factor > 0 && used > USED_MAX / factor ? USED_MAX : used * factor;
    load->target = load->assumed = target > 0 ? target : 1;
}

static json_t *shown_metric(const struct kube_metric_spec *metric, json_t *current)
{
    json_t *shown = slice_parse(metric->json), *source = model_metric_source(shown);
    json_object_del(source, "target");
    json_object_set_new(source, "current", current);
    return shown;
}

void metric_of_adapter(const struct metric_context *ctx, const struct kube_metric_spec *metric,
                       struct metric_value *ret_value)
{
    const struct kube_metric_target *target = metric->object->is_set ? metric->object->target
                                              : metric->pods->is_set ? metric->pods->target
                                                                     : metric->external->target;
    const bool is_average = target->has_average_value;
    const char *field = is_average ? "averageValue" : "value";
    struct metric_sample scraped;
    const struct metric_sample *sample = find_sample(ctx, metric, &scraped);
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (sample == NULL || sample->values_count == 0) {
        *ret_value = (struct metric_value){
            .shown = shown_metric(metric, json_object()),
            .unknown = sample == NULL ? "no metrics adapter has reported the metric; check the "
                                        "APIService of the custom or external metrics API"
                       : sample == &scraped ? "no pod exposes the metric as a gauge, and no "
                                              "metrics adapter has reported it; "
                                              "check the pods' prometheus.io annotations"
                       : sample->problem[0] != '\0' ? sample->problem
                                                    : "the metrics adapter returned no values"};
        return;
    }
    struct scaling_load load = {.missing_count = sample->missing_count,
                                .unready_count = sample->pending_count};
    if (metric->pods->is_set)
        load.measured_count = sample->values_count;
    else if (ctx->replicas == 0)
        load.measured_count = 1;
    else if (is_average)
        load.measured_count = ctx->replicas;
    else /* A `value` applies to the total, so each ready pod counts as having all of it. */
        for (size_t i = 0; i < ctx->target->workloads_count; i++)
            STORE_BRIEFS_FOREACH (pod, ctx->view->store,
                                  .workload_uid = ctx->target->workloads[i]->uid)
                load.measured_count += pod->ready && pod->state == WIRE_ASSIGNMENT_STATE_RUNNING;
    const uint64_t wanted = model_amount_milli(is_average ? target->average_value : target->value);
    set_amounts(&load, sample->total_milli, is_average ? 1 : load.measured_count, wanted);
    uint64_t shown = sample->total_milli / (is_average ? load.measured_count : 1);
    (void)model_quantity_format_milli(shown < INT64_MAX ? shown : INT64_MAX, text);
    *ret_value = (struct metric_value){
        .load = load, .shown = shown_metric(metric, json_pack("{s:s}", field, text))};
}
