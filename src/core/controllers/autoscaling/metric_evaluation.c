#include "src/core/controllers/autoscaling/metric_evaluation.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "model/pod/sizes.h"
#include "model/units/quantity.h"
#include "src/core/controllers/autoscaling/usage_cache.h"
#include "src/core/controllers/state/workloads.h"

/* ---- Pod usage */

struct counting {
    const struct object_view *view;
    bool is_memory;
    uint64_t container_hash; /* Selects the usage of one container; 0 for the whole pod. */
    struct scaling_load load;
};

/* Reads the usage in millicores or KiB. Returns false if it is unknown. */
static bool read_usage(const struct counting *counting, const uint8_t pod_uid[static 16],
                       uint64_t *ret_used)
{
    const struct object_view *view = counting->view;
    if (counting->container_hash != 0)
        return autoscalers_gauge_of(view->autoscalers, pod_uid, counting->container_hash,
                                    view->now.boot_ms, ret_used);
    const struct pod_load *use =
        autoscalers_usage_of(view->autoscalers, pod_uid, view->now.boot_ms);
    if (use == NULL)
        return false;
    *ret_used = counting->is_memory ? use->memory_kib : use->cpu_milli;
    return true;
}

static void count_pod(struct counting *counting, const struct store_assignment_brief *assignment)
{
    uint64_t used = 0;
    if (!state_is_active(assignment->state))
        return;
    if (!assignment->ready) {
        counting->load.unready_count++;
    } else if (!read_usage(counting, assignment->pod_uid, &used)) {
        counting->load.missing_count++;
    } else {
        counting->load.measured_count++;
        counting->load.used += min_u64(used, UINT32_MAX);
    }
}

/* Returns the per-pod target in millicores or KiB; 0 if it is a percentage of a resource that is
 * not requested. */
static uint64_t target_of_pod(const struct kube_metric_target *target, bool is_memory,
                              uint64_t requested)
{
    uint64_t amount = 0;
    const char *value = target->average_value;
    if (!target->has_average_value) {
        amount = requested * target->average_utilization / 100;
        return amount > 0 || requested == 0 ? amount : 1;
    }
    if (is_memory) {
        (void)model_quantity_parse_whole(value, &amount);
        amount >>= 10;
    } else {
        (void)model_quantity_parse_milli(value, &amount);
    }
    return amount > 0 ? amount : 1;
}

static json_t *shown_resource(const char *name, const char *container,
                              const struct counting *counting, uint64_t requested)
{
    const struct scaling_load *load = &counting->load;
    json_t *current = json_object();
    char text[32];
    if (load->measured_count > 0) {
        uint64_t average = load->used / load->measured_count;
        TEXT_FORMAT(text, "%" PRIu64 "%s", average, counting->is_memory ? "Ki" : "m");
        json_object_set_new(current, "averageValue", json_string(text));
        if (requested > 0)
            json_object_set_new(current, "averageUtilization",
                                json_integer((json_int_t)(average * 100 / requested)));
    }
    return json_pack("{s:s, s:{s:s, s:s*, s:o}}", "type",
                     container != NULL ? "ContainerResource" : "Resource",
                     container != NULL ? "containerResource" : "resource", "name", name,
                     "container", container, "current", current);
}

uint64_t metric_gauge_hash(const struct kube_metric_spec *metric)
{
    const struct kube_container_resource_metric_source *source = metric->container_resource;
    if (source->is_set)
        return model_container_metric_hash(source->container, source->name);
    return metric->pods->is_set ? metric_hash(metric->pods->metric) : 0;
}

/* Returns the request of the container `name`, or else of the pod, in millicores or KiB. */
static uint64_t request_of_source(const struct metric_context *ctx, const char *name,
                                  bool is_memory)
{
    struct container_size size = {.cpu_request_milli = ctx->workload->requests.cpu_milli,
                                  .memory_request_bytes = ctx->workload->requests.memory_bytes};
    if (name != NULL && ctx->target->workloads_count > 0) {
        const struct kube_pod_outline_spec *pod = pod_outline_of(ctx->target->workloads[0])->spec;
        const struct kube_container_outline *found = KUBE_FIND(pod->containers, name, name);
        found = found != NULL ? found : KUBE_FIND(pod->init_containers, name, name);
        json_auto_t *container = found != NULL ? slice_parse(found->json) : NULL;
        size = model_container_size(container);
    }
    return is_memory ? size.memory_request_bytes >> 10 : size.cpu_request_milli;
}

void metric_of_pods(const struct metric_context *ctx, const struct kube_metric_spec *metric,
                    struct metric_value *ret_value)
{
    const struct kube_container_resource_metric_source *one = metric->container_resource;
    const char *name = one->is_set ? one->name : metric->resource->name;
    const char *container = one->is_set ? one->container : NULL;
    struct counting counting = {.view = ctx->view,
                                .is_memory = string_equal(name, "memory"),
                                .container_hash = metric_gauge_hash(metric)};
    struct scaling_load *load = &counting.load;
    const uint64_t requested = request_of_source(ctx, container, counting.is_memory);
    if (!counting.is_memory && !string_equal(name, "cpu")) {
        *ret_value =
            (struct metric_value){.shown = shown_resource(name, container, &counting, 0),
                                  .unknown = "only the resources cpu and memory are measured"};
        return;
    }
    for (size_t i = 0; i < ctx->target->workloads_count; i++)
        STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = ctx->target->workloads[i]->uid)
            count_pod(&counting, pod);
    load->target = target_of_pod(one->is_set ? one->target : metric->resource->target,
                                 counting.is_memory, requested);
    load->assumed = load->target > requested ? load->target : requested;
    *ret_value = (struct metric_value){
        .load = *load, .shown = shown_resource(name, container, &counting, requested)};
    ret_value->lacks_request = ctx->target->workloads_count > 0 && load->target == 0;
    if (ctx->target->workloads_count == 0)
        ret_value->unknown = "no pod matches the selector of the scale subresource";
    else if (ret_value->lacks_request)
        ret_value->unknown =
            counting.is_memory ? "missing request for memory" : "missing request for cpu";
    else if (load->measured_count == 0)
        ret_value->unknown = "no pod metrics are available yet";
}

/* ---- Requests */

static json_t *shown_requests(const struct kube_object_metric_source *object, bool average,
                              bool heard, uint64_t milli)
{
    json_t *current = json_object();
    char text[32];
    TEXT_FORMAT(text, "%" PRIu64 "m", milli);
    if (heard)
        json_object_set_new(current, average ? "averageValue" : "value", json_string(text));
    return json_pack("{s:s, s:{s:o, s:o, s:o}}", "type", "Object", "object", "metric",
                     slice_parse(object->metric->json), "describedObject",
                     slice_parse(object->described_object->json), "current", current);
}

/* A `value` target applies to the total, as in Kubernetes. Each pod is therefore
 * treated as receiving all requests. */
void metric_of_requests(const struct metric_context *ctx, const struct kube_metric_spec *metric,
                        const struct store_object *counted, struct metric_value *ret_value)
{
    const struct kube_object_metric_source *object = metric->object;
    const bool average = object->target->has_average_value;
    struct request_load load = {.requests_milli = 0};
    uint64_t wanted = 0, pods = ctx->replicas > 0 ? ctx->replicas : 1;
    bool heard = counted != NULL && autoscalers_rate_of(ctx->view->autoscalers, counted->uid,
                                                        ctx->view->now.boot_ms, &load);
    /* Another replica of a model displaces other pods, so only real demand may add one. Requests
     * that the proxies rejected do not count. A model without replicas ignores its rate altogether,
     * because that still includes the requests that it served before it yielded. */
    if (ctx->is_model && ctx->replicas == 0)
        load = (struct request_load){.requests_milli = 0};
    else if (ctx->is_model)
        load.requests_milli -= min_u64(load.rejected_milli, load.requests_milli);
    uint64_t milli = string_equal(object->metric->name, MODEL_METRIC_CONCURRENCY)
                         ? load.concurrent_milli
                         : load.requests_milli;
    if (milli == 0 && load.concurrent_milli > 0)
        milli = 1; /* A request that has not finished needs a pod too. */
    (void)model_quantity_parse_milli(
        average ? object->target->average_value : object->target->value, &wanted);
    *ret_value = (struct metric_value){
        .load = {.used = average ? milli : milli * pods,
                 .measured_count = heard ? (uint32_t)pods : 0,
                 .target = wanted > 0 ? wanted : 1},
        .shown = shown_requests(object, average, heard, average ? milli / pods : milli)};
    if (counted == NULL)
        ret_value->unknown = "the metric's described object does not exist";
    else if (!heard)
        ret_value->unknown = "no node has reported a request rate yet";
}
