/* Reads the custom and external metrics of the autoscalers that this node coordinates, and passes
 * them to the core, which decides (shoal/autoscaling.h). */
#include <stdio.h>
#include <string.h>

#include "api/host/metrics.h"
#include "api/peer_target.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "model/schema/limits.h"
#include "shoal/autoscaling.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/autoscaling/metric_polls.h"
#include "src/api/calls/call.h"
#include "src/api/kinds/kinds.h"

#define CUSTOM_GROUP   "custom.metrics.k8s.io"
#define EXTERNAL_GROUP "external.metrics.k8s.io"
#define ROUND_MS       15000 /* As often as autoscalers decide. */
#define TIMEOUT_MS     10000
/* A round pauses at this many open requests, which leaves capacity for webhooks. */
#define POLLS_MAX 32

struct metric_poll {
    LIST_ENTRY(metric_poll) link;
    struct metric_polls *polls;
    struct call *call;
    json_t *report;
};

struct metric_polls {
    struct api *api;
    LIST_HEAD(, metric_poll) open;
    size_t open_count;
    boot_ms_t round_boot_ms;              /* When the current or next round is due. */
    char after[MODEL_KEY_TEXT_BYTES_MAX]; /* The last autoscaler of this round so far. */
    bool is_paused;
};

struct metric_polls *metric_polls_new(struct api *api)
{
    struct metric_polls *polls = MEM_NEW(struct metric_polls);
    polls->api = api;
    polls->round_boot_ms = BOOT_MS_NEVER;
    return polls;
}

static void poll_free(struct metric_poll *poll)
{
    LIST_REMOVE(poll, link);
    poll->polls->open_count--;
    call_cancel(poll->call);
    json_decref(poll->report);
    mem_free(poll);
}

void metric_polls_free(struct metric_polls *polls)
{
    while (!LIST_EMPTY(&polls->open))
        poll_free(LIST_FIRST(&polls->open));
    mem_free(polls);
}

/* ---- Requests */

/* Prefers the newer version. Their requests and the fields that matter here are the same. */
static const struct extension *find_adapter(struct api *api, const char *group)
{
    const struct extension *adapter = extensions_find(api, group, "v1beta2");
    return adapter != NULL ? adapter : extensions_find(api, group, "v1beta1");
}

static void append_expression(const json_t *expression, struct buf *text)
{
    const char *operator = field_text(expression, "operator");
    const json_t *values = json_object_get(expression, "values");
    buf_printf(text, ",%s%s", string_equal(operator, "DoesNotExist") ? "!" : "",
               field_text(expression, "key"));
    for (size_t i = 0; i < json_array_size(values); i++)
        buf_printf(text, "%s%s%s",
                   i > 0                          ? ","
                   : string_equal(operator, "In") ? " in ("
                                                  : " notin (",
                   json_text(json_array_get(values, i)),
                   i + 1 == json_array_size(values) ? ")" : "");
}

static void add_selector(struct peer_target *url, const char *name, json_t *labels,
                         const json_t *expressions)
{
    buf_auto_t text = BUF_INIT;
    JSON_OBJECT_FOREACH (key, value, labels)
        buf_printf(&text, ",%s=%s", key, json_text(value));
    JSON_ARRAY_FOREACH (expression, expressions)
        append_expression(expression, &text);
    if (text.size_bytes > 0)
        peer_target_query(url, name, buf_text(&text) + 1);
}

/* Appends the object's resource and name. The metrics of a Namespace are always those of the
 * autoscaler's own. */
static bool add_object(struct api *api, const json_t *reference, struct peer_target *url)
{
    const struct model_kind_info *kind = autoscaler_kind_of(api, reference, "v1");
    buf_auto_t resource = BUF_INIT;
    if (kind == NULL)
        return false;
    buf_printf(&resource, "%s%s%s", kind->plural, kind->group[0] != '\0' ? "." : "", kind->group);
    peer_target_segment(url, kind->defines_namespace ? "metrics" : buf_text(&resource));
    if (!kind->defines_namespace)
        peer_target_segment(url, field_text(reference, "name"));
    return true;
}

static void add_pod_selector(struct api *api, const char *namespace_name, const json_t *reference,
                             struct peer_target *url)
{
    struct autoscaled target;
    if (!autoscaled_find(api, namespace_name, reference, &target)) {
        url->invalid = true;
        return;
    }
    const char *selector = field_text(target.scale, "status.selector");
    json_auto_t *workload = target.kind->is_custom ? NULL : object_stored(api, target.key);
    if (workload != NULL)
        add_selector(url, "labelSelector", field_selector(workload),
                     field_at(workload, "spec.selector.matchExpressions"));
    else if (selector[0] != '\0')
        peer_target_query(url, "labelSelector", selector);
    else
        url->invalid = true;
    json_decref(target.scale);
}

/* Completes the URL after the namespace. It is invalid if an object or kind is missing. */
static void add_metric(struct api *api, const char *namespace_name, const json_t *spec,
                       const json_t *metric, struct peer_target *url)
{
    const json_t *source = model_metric_source(metric);
    const bool of_pods = json_object_get(metric, "pods") != NULL;
    const bool of_object = json_object_get(metric, "object") != NULL;
    if (of_pods) {
        peer_target_segment(url, "pods");
        peer_target_segment(url, "*");
    } else if (of_object && !add_object(api, json_object_get(source, "describedObject"), url)) {
        url->invalid = true;
    }
    peer_target_segment(url, field_text(source, "metric.name"));
    if (of_pods)
        add_pod_selector(api, namespace_name, json_object_get(spec, "scaleTargetRef"), url);
    add_selector(url, of_pods || of_object ? "metricLabelSelector" : "labelSelector",
                 field_at(source, "metric.selector.matchLabels"),
                 field_at(source, "metric.selector.matchExpressions"));
}

/* ---- Responses */

/* Returns each item as [name, value]. */
static json_t *values_of(const json_t *items)
{
    json_t *values = json_array();
    JSON_ARRAY_FOREACH (item, items)
        json_array_append_new(values, json_pack("[s, O?]", field_text(item, "describedObject.name"),
                                                json_object_get(item, "value")));
    return values;
}

static void on_response(void *user, const struct call_result *result)
{
    struct metric_poll *poll = user;
    const struct api_host *host = &poll->polls->api->host;
    struct error ignored = ERROR_INIT;
    json_auto_t *list = result->error == NULL
                            ? model_parse_bounded(result->body, MODEL_REQUEST_VALUES_MAX, &ignored)
                            : NULL;
    buf_auto_t problem = BUF_INIT;
    if (result->error != NULL)
        buf_append_text(&problem, "the metrics adapter did not respond");
    else if (result->status != 200)
        buf_printf(&problem, "the metrics adapter responded with status %u: %.200s", result->status,
                   field_text(list, "message"));
    else
        json_object_set_new(poll->report, "values", values_of(json_object_get(list, "items")));
    json_object_set_new(poll->report, "problem", present_text(bytes_of_buf(&problem)));
    host->usage->report_metric(host->context, poll->report);
    poll->call = NULL;
    poll_free(poll);
}

/* ---- Rounds */

static void start_poll(struct metric_polls *polls, const char *key, const json_t *spec,
                       json_t *metric)
{
    const struct extension *adapter = find_adapter(
        polls->api, json_object_get(metric, "external") != NULL ? EXTERNAL_GROUP : CUSTOM_GROUP);
    struct model_key parsed;
    if (adapter == NULL || !adapter->is_available || !model_key_parse(key, &parsed))
        return;
    peer_target_auto_t url = PEER_TARGET("/apis");
    peer_target_segment(&url, adapter->group);
    peer_target_segment(&url, adapter->version);
    peer_target_segment(&url, "namespaces");
    peer_target_segment(&url, parsed.namespace_name);
    add_metric(polls->api, parsed.namespace_name, spec, metric, &url);
    const struct call_request request = {
        .server = {.config = adapter->spec, .as_front_proxy = true},
        .suffix = peer_target_text(&url),
        .headers = AGGREGATION_OWN_HEADERS("system:kube-controller-manager"),
        .timeout_ms = TIMEOUT_MS};
    if (request.suffix != NULL) {
        struct metric_poll *poll = MEM_NEW(struct metric_poll);
        poll->polls = polls;
        poll->report = json_pack("{s:s, s:O}", "autoscaler", key, "metric", metric);
        LIST_INSERT_HEAD(&polls->open, poll, link);
        polls->open_count++;
        poll->call = call_start(polls->api, &request, on_response, poll);
    }
}

static bool poll_autoscaler(struct metric_polls *polls, const struct store_object *object)
{
    polls->is_paused = polls->open_count >= POLLS_MAX || !work_has_budget(polls->api);
    if (polls->is_paused)
        return false;
    TEXT_COPY(polls->after, object->key);
    if (!core_coordinates_autoscaler(polls->api->host.core, object->key))
        return true;
    json_auto_t *spec = slice_parse(slice_member(object->body, "spec"));
    JSON_ARRAY_FOREACH (metric, json_object_get(spec, "metrics")) {
        KUBE_LOCAL_TREE(metric_spec, typed, metric);
        if (model_metric_needs_adapter(typed))
            start_poll(polls, object->key, spec, metric);
    }
    return true;
}

boot_ms_t metric_polls_deadline(const struct api *api)
{
    const struct metric_polls *polls = api->metric_polls;
    if (polls->round_boot_ms == BOOT_MS_NEVER && api->has_new_extension)
        return 0;
    return polls->open_count < POLLS_MAX ? polls->round_boot_ms : BOOT_MS_NEVER;
}

void metric_polls_tick(struct api *api)
{
    struct metric_polls *polls = api->metric_polls;
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    if (now_boot_ms < metric_polls_deadline(api))
        return;
    const bool has_adapter =
        find_adapter(api, CUSTOM_GROUP) != NULL || find_adapter(api, EXTERNAL_GROUP) != NULL;
    api->has_new_extension = false;
    polls->round_boot_ms = 0;
    polls->is_paused = false;
    if (has_adapter)
        CORE_OBJECTS_FOREACH (object, api->host.core,
                              MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, NULL),
                              .after = polls->after)
            if (!poll_autoscaler(polls, object))
                break;
    if (polls->is_paused)
        return;
    polls->after[0] = '\0';
    polls->round_boot_ms = has_adapter ? now_boot_ms + ROUND_MS : BOOT_MS_NEVER;
}
