/* The metrics.k8s.io/v1beta1 API, which `kubectl top` and autoscalers read. Each node measures its
 * own pods and serves the results at /shoal/v1/usage. The node that receives a request gathers
 * them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/host/metrics.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/kinds/kinds.h"
#include "src/api/metrics/metrics.h"
#include "src/api/peers/gather.h"

#define API_VERSION "metrics.k8s.io/v1beta1"

/* ---- This node's usage */

static json_t *amounts(const struct usage *usage)
{
    char cpu[32], memory[32];
    TEXT_FORMAT(cpu, "%" PRIu64 "n", usage->cpu_nano);
    TEXT_FORMAT(memory, "%" PRIu64 "Ki", usage->memory_bytes >> 10);
    return json_pack("{s:s, s:s}", "cpu", cpu, "memory", memory);
}

static json_t *peak(const struct usage *usage)
{
    char cpu[32], memory[32];
    TEXT_FORMAT(cpu, "%" PRIu64 "m", usage->cpu_milli_peak);
    TEXT_FORMAT(memory, "%" PRIu64 "Ki", usage->memory_bytes_peak >> 10);
    return json_pack("{s:s, s:s}", "cpu", cpu, "memory", memory);
}

/* Adds the timestamp and window fields to an item. */
static void add_window(json_t *item, const struct usage *usage)
{
    char window[32];
    TEXT_FORMAT(window, "%" PRIu64 ".%03" PRIu64 "s", usage->window_ms / 1000,
                usage->window_ms % 1000);
    json_object_set_new(item, "timestamp", present_time(usage->read_wall_ms));
    json_object_set_new(item, "window", json_string(window));
}

/* Returns the GPUs of a container or of the node, or NULL if there are none. */
static json_t *gpus_of(const struct api_host *host, const char *pod_id, const char *container)
{
    json_auto_t *gpus = host->usage->gpus(host->context, pod_id, container);
    return json_array_size(gpus) > 0 ? json_incref(gpus) : NULL;
}

/* Selects the pod or node whose usage history is returned with the current usage. */
struct history {
    uint64_t seconds;                 /* How far back the history goes; 0 for no history. */
    const char *namespace_name, *pod; /* `pod` is NULL for a node's history. */
    const char *node;
};

struct own {
    const struct api_host *host;
    const struct history *history;
    json_t *pods;
};

/* Adds points of [time, millicores, KiB, bytes received/s, bytes sent/s], oldest first. */
static void add_hour(const struct own *own, const char *pod, json_t *item)
{
    const struct api_host *host = own->host;
    MEM_AUTO struct usage_point *points = MEM_NEW_ARRAY(struct usage_point, USAGE_POINTS_MAX);
    uint64_t now_s = host->now(host->context).wall_ms / 1000;
    uint64_t since_s = now_s > own->history->seconds ? now_s - own->history->seconds : 0;
    size_t count = host->usage->history(host->context, own->history->namespace_name, pod,
                                        (uint32_t)since_s, points);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(
            list, json_pack("[I, I, I, I, I]", (json_int_t)points[i].at_s,
                            (json_int_t)points[i].cpu_milli, (json_int_t)points[i].memory_kib,
                            (json_int_t)points[i].received, (json_int_t)points[i].sent));
    json_object_set_new(item, "hour", list);
}

static void add_pod(void *user, const struct pod_usage *usage)
{
    const struct own *own = user;
    const struct history *history = own->history;
    json_t *containers = json_array();
    json_t *item =
        json_pack("{s:{s:s, s:s}, s:{s:I, s:I}}", "metadata", "name", usage->name, "namespace",
                  usage->namespace_name, "network", "receivedBytes",
                  (json_int_t)usage->received_bytes, "sentBytes", (json_int_t)usage->sent_bytes);
    for (size_t i = 0; i < usage->containers_count; i++) {
        const struct usage *container = &usage->containers[i];
        json_array_append_new(containers,
                              json_pack("{s:s, s:o, s:o, s:o*}", "name", container->name, "usage",
                                        amounts(container), "peak", peak(container), "gpus",
                                        gpus_of(own->host, usage->id, container->name)));
    }
    add_window(item, &usage->containers[0]);
    json_object_set_new(item, "containers", containers);
    if (history->seconds > 0 && history->pod != NULL && string_equal(history->pod, usage->name) &&
        string_equal(history->namespace_name, usage->namespace_name))
        add_hour(own, history->pod, item);
    json_array_append_new(own->pods, item);
}

/* Returns {"node": NodeMetrics, "pods": [PodMetrics]} as a new reference. */
static json_t *usage_local(const struct api *api, const struct history *history)
{
    const struct api_host *host = &api->host;
    struct usage node_usage = host->usage->node(host->context);
    struct own own = {.host = host, .history = history, .pods = json_array()};
    json_t *json = json_pack("{s:o}", "pods", own.pods);
    host->usage->each_pod(host->context, add_pod, &own);
    if (node_usage.window_ms > 0) {
        json_t *node = json_pack("{s:{s:s}, s:o, s:o, s:o*}", "metadata", "name", host->node_name,
                                 "usage", amounts(&node_usage), "peak", peak(&node_usage), "gpus",
                                 gpus_of(host, NULL, NULL));
        add_window(node, &node_usage);
        if (history->seconds > 0 && history->node != NULL &&
            string_equal(history->node, host->node_name))
            add_hour(&own, NULL, node);
        json_object_set_new(json, "node", node);
    }
    return json;
}

static uint64_t seconds_of(const struct api_request *request)
{
    const char *text = request_query(request, "sinceSeconds");
    return text != NULL ? strtoull(text, NULL, 10) : 0;
}

void usage_handle(struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    const struct history history = {.seconds = seconds_of(request),
                                    .namespace_name = string_or_empty(namespace_name),
                                    .pod = request_query(request, "pod"),
                                    .node = request_query(request, "node")};
    respond_json(request, 200, usage_local(request->api, &history));
}

/* ---- Usage of all nodes */

struct wanted {
    const struct model_kind_info *kind; /* Pod or Node. */
    char *namespace_name, *name;        /* "" matches all. */
    struct model_query query;
    json_t *items;
};

static void wanted_free(void *state)
{
    struct wanted *wanted = state;
    mem_free(wanted->namespace_name);
    mem_free(wanted->name);
    model_query_fini(&wanted->query);
    json_decref(wanted->items);
    mem_free(wanted);
}

static void take_item(struct wanted *wanted, json_t *item)
{
    const char *name = field_text(item, "metadata.name");
    const char *namespace_name = field_text(item, "metadata.namespace");
    if (json_is_object(item) && (wanted->name[0] == '\0' || string_equal(wanted->name, name)) &&
        (wanted->namespace_name[0] == '\0' || string_equal(wanted->namespace_name, namespace_name)))
        json_array_append(wanted->items, item);
}

static void take(void *state, const json_t *response)
{
    struct wanted *wanted = state;
    json_t *pods = json_object_get(response, "pods");
    if (wanted->kind->kind == MODEL_KIND_NODE)
        take_item(wanted, json_object_get(response, "node"));
    for (size_t i = 0; wanted->kind->kind == MODEL_KIND_POD && i < json_array_size(pods); i++)
        take_item(wanted, json_array_get(pods, i));
}

/* Matches the selectors against the labels and fields of the Pod or Node itself. */
static bool is_selected(struct api *api, const struct wanted *wanted, json_t *item)
{
    const struct resource_path path = {.kind = wanted->kind,
                                       .namespace_name = field_text(item, "metadata.namespace"),
                                       .name = field_text(item, "metadata.name")};
    if (wanted->query.labels_count == 0 && wanted->query.fields_count == 0)
        return true;
    json_auto_t *object = object_find(api, &path);
    bool selected = object != NULL && model_query_matches(&wanted->query, object);
    json_t *labels = field_at(object, "metadata.labels");
    if (selected && labels != NULL)
        json_object_set(json_object_get(item, "metadata"), "labels", labels);
    return selected;
}

static void set_kind(const struct wanted *wanted, json_t *json, const char *suffix)
{
    char name[32];
    TEXT_FORMAT(name, "%sMetrics%s", wanted->kind->name, suffix);
    json_object_set_new(json, "kind", json_string(name));
    json_object_set_new(json, "apiVersion", json_string(API_VERSION));
}

static void finish(void *state, struct api_request *request)
{
    const struct wanted *wanted = state;
    json_t *items = json_array();
    JSON_ARRAY_FOREACH (item, wanted->items) {
        if (is_selected(request->api, wanted, item))
            json_array_append(items, item);
    }
    if (wanted->name[0] == '\0') {
        json_t *list =
            json_pack("{s:{s:s}, s:o}", "metadata", "resourceVersion", "", "items", items);
        set_kind(wanted, list, "List");
        respond_json(request, 200, list);
        return;
    }
    json_t *one = json_incref(json_array_get(items, 0));
    json_decref(items);
    if (one == NULL) {
        respond_failure(request, 404, "NotFound", NULL,
                        "%s.metrics.k8s.io \"%s\" not found: it is not running or has just started",
                        wanted->kind->plural, wanted->name);
        return;
    }
    set_kind(wanted, one, "");
    respond_json(request, 200, one);
}

static const struct gather_handler handler = {.take = take, .finish = finish, .free = wanted_free};

static void gather_usage(struct api_request *request, struct wanted *wanted)
{
    struct history history = {.seconds = wanted->name[0] != '\0' ? seconds_of(request) : 0};
    struct peer_target target = PEER_TARGET("/shoal/v1/usage");
    if (history.seconds > 0)
        peer_target_number(&target, "sinceSeconds", history.seconds);
    if (history.seconds > 0 && wanted->kind->kind == MODEL_KIND_NODE) {
        history.node = wanted->name;
        peer_target_query(&target, "node", history.node);
    } else if (history.seconds > 0) {
        history.pod = wanted->name;
        history.namespace_name = wanted->namespace_name;
        peer_target_query(&target, "namespace", history.namespace_name);
        peer_target_query(&target, "pod", history.pod);
    }
    gather(request, target, usage_local(request->api, &history), &handler, wanted);
}

/* Serves nodes[/NAME], pods and namespaces/NS/pods[/NAME] under /apis/metrics.k8s.io/v1beta1. With
 * sinceSeconds, a single pod or node includes up to an hour of history. */
void usage_all_handle(struct api_request *request)
{
    const struct resource_url *url = &request->url;
    struct error error = ERROR_INIT;
    bool is_nodes = string_equal(url->resource, "nodes");
    if (url->subresource[0] != '\0' || (!is_nodes && !string_equal(url->resource, "pods")) ||
        (is_nodes && url->namespace_name[0] != '\0')) {
        respond_failure(request, 404, "NotFound", NULL, "%s is not served", request->path);
        return;
    }
    struct wanted *wanted = MEM_NEW(struct wanted);
    wanted->kind = is_nodes ? &model_kind_node : &model_kind_pod;
    wanted->namespace_name = mem_strdup(url->namespace_name);
    wanted->name = mem_strdup(url->name);
    wanted->items = json_array();
    if (model_query_parse(wanted->kind, request_query(request, "labelSelector"),
                          request_query(request, "fieldSelector"), &wanted->query, &error) < 0) {
        wanted_free(wanted);
        respond_failure(request, 400, "BadRequest", NULL, "%s", error.message);
        return;
    }
    gather_usage(request, wanted);
}
