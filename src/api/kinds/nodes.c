/* Builds Node objects from membership records. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/node_health.h"
#include "model/pod/huge_pages.h"
#include "model/pod/qos.h"
#include "model/units/quantity.h"
#include "model/validation/node.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/kinds.h"
#include "src/api/status/status.h"

static json_t *resources(const struct wire_resources *amounts)
{
    char cpu[MODEL_QUANTITY_TEXT_BYTES_MAX];
    char memory[MODEL_QUANTITY_TEXT_BYTES_MAX];
    char disk[MODEL_QUANTITY_TEXT_BYTES_MAX];
    char pods[16];
    TEXT_FORMAT(pods, "%" PRIu32, amounts->pods);
    json_t *json = json_pack(
        "{s:s, s:s, s:s, s:s}", "cpu", model_quantity_format_milli(amounts->cpu_milli, cpu),
        "memory", model_quantity_format_whole(amounts->memory_bytes, memory), "ephemeral-storage",
        model_quantity_format_whole(amounts->ephemeral_bytes, disk), "pods", pods);
    for (size_t i = 0; i < amounts->devices_count; i++) {
        char count[MODEL_QUANTITY_TEXT_BYTES_MAX];
        json_auto_t *name = present_text(amounts->devices[i].name);
        const uint64_t amount = model_extended_amount(json_text(name), amounts->devices[i].count);
        if (model_extended_unit_bytes(json_text(name)) != 0)
            (void)model_quantity_format_whole(amount, count);
        else
            TEXT_FORMAT(count, "%" PRIu64, amount);
        json_object_set_new(json, json_text(name), json_string(count));
    }
    return json;
}

static json_t *pairs(const struct wire_label *items, size_t count)
{
    json_t *json = json_object();
    for (size_t i = 0; i < count; i++) {
        json_auto_t *name = present_text(items[i].name);
        json_object_set_new(json, json_text(name), present_text(items[i].value));
    }
    return json;
}

static json_t *taints(const struct wire_member *record)
{
    json_t *json = json_array();
    for (size_t i = 0; i < record->taints_count; i++)
        json_array_append_new(json, json_pack("{s:o, s:o, s:o}", "key",
                                              present_text(record->taints[i].name), "value",
                                              present_text(record->taints[i].value), "effect",
                                              present_text(record->taints[i].effect)));
    return json;
}

static const char *ready_status(const struct core_member *member)
{
    switch (member->status) {
    case CORE_MEMBER_ALIVE:
        return "True";
    case CORE_MEMBER_DEAD:
    case CORE_MEMBER_LEFT:
        return "False";
    case CORE_MEMBER_SUSPECT:
    case CORE_MEMBER_UNKNOWN:
        return "Unknown";
    }
    return "Unknown";
}

/* Builds a Node condition. If `reason` is not empty, the status is "True" and `reason` is the
 * message. */
static json_t *condition(const char *type, struct bytes reason, const char *bad_reason,
                         const char *good_reason, const json_t *ready)
{
    bool holds = reason.size_bytes > 0;
    return json_pack("{s:s, s:s, s:s, s:o, s:O, s:O}", "type", type, "status",
                     holds ? "True" : "False", "reason", holds ? bad_reason : good_reason,
                     "message", present_text(reason), "lastHeartbeatTime",
                     json_object_get(ready, "lastHeartbeatTime"), "lastTransitionTime",
                     json_object_get(ready, "lastTransitionTime"));
}

/* Converts a boot clock time to a timestamp. 0 means now, which is used for this node itself. */
static json_t *time_of(struct instant now, boot_ms_t boot_ms)
{
    return present_time(boot_ms == 0 ? now.wall_ms : now.wall_ms - (now.boot_ms - boot_ms));
}

/* Returns the problem that keeps a live member from being Ready, or an empty one. This node
 * publishes that it is not synchronized only after a delay, but knows of it at once. */
static struct wire_problem why_not_ready(const struct core *core, const struct core_member *member)
{
    const struct core_member_details details = core_member_details(core, member->node);
    if (member->self && !core_has_synchronized(core))
        return (struct wire_problem){.reason = bytes_of_string(CORE_PROBLEM_UNSYNCHRONIZED),
                                     .message = bytes_of_string(core_unsynchronized_message(core))};
    for (size_t i = 0; member->status == CORE_MEMBER_ALIVE && i < details.problems_count; i++)
        if (bytes_equal_string(details.problems[i].reason, CORE_PROBLEM_UNSYNCHRONIZED) ||
            node_fault_of(details.problems[i].reason) != NODE_HEALTHY)
            return details.problems[i];
    return (struct wire_problem){.warning = false};
}

static json_t *ready_condition(const struct core *core, const struct core_member *member,
                               struct instant now)
{
    const struct wire_problem why = why_not_ready(core, member);
    json_t *ready =
        json_pack("{s:s, s:s, s:s, s:o, s:o}", "type", "Ready", "status", ready_status(member),
                  "reason", core_member_status_name(member->status), "lastHeartbeatTime",
                  time_of(now, member->self ? 0 : member->last_heard_boot_ms), "lastTransitionTime",
                  time_of(now, member->since_boot_ms));
    if (why.message.size_bytes > 0)
        json_object_update_new(ready, json_pack("{s:s, s:o, s:o}", "status", "False", "reason",
                                                present_text(why.reason), "message",
                                                present_text(why.message)));
    return ready;
}

static json_t *conditions(const struct core *core, const struct core_member *member,
                          struct instant now)
{
    const struct core_member_details details = core_member_details(core, member->node);
    json_t *ready = ready_condition(core, member, now);
    bool is_safe = details.is_in_safe_mode;
    json_t *disk = is_safe ? condition("SafeMode", details.pressure, "AgentInSafeMode", "", ready)
                           : condition("DiskPressure", details.pressure, "NodeHasDiskPressure",
                                       "NodeHasNoDiskPressure", ready);
    json_t *network = condition("NetworkUnavailable", details.network_problem,
                                "PodNetworkUnreachable", "PodNetworkReachable", ready);
    json_t *overlap =
        condition("RouteOverlap", details.overlap, "RouteOverlapsSubnet", "NoRouteOverlaps", ready);
    json_t *list = json_pack("[o, o, o, o]", ready, disk, network, overlap);
    struct bytes low_memory = {.data = NULL};
    for (size_t i = 0; i < details.problems_count; i++) {
        const struct wire_problem *problem = &details.problems[i];
        if (bytes_equal_string(problem->reason, MODEL_CONDITION_MEMORY_PRESSURE)) {
            low_memory = problem->message;
            continue;
        }
        json_auto_t *type = present_text(problem->reason);
        json_array_append_new(list,
                              condition(json_text(type), problem->message,
                                        problem->warning ? "Warning" : "Error", "Resolved", ready));
    }
    json_array_append_new(list,
                          condition(MODEL_CONDITION_MEMORY_PRESSURE, low_memory,
                                    "NodeHasInsufficientMemory", "NodeHasSufficientMemory", ready));
    return list;
}

/* Returns a Node's resourceVersion, which changes with its records and its membership state. The
 * status is what this node observes, so every node shows it under a version of its own. */
static json_t *revision_of(struct api *api, const struct core_member *member)
{
    const struct core_member_details details = core_member_details(api->host.core, member->node);
    struct instant now = api_now(api);
    uint64_t since = (now.wall_ms - (now.boot_ms - member->since_boot_ms)) << 16;
    return revision_of_variant(details.records_seq > since ? details.records_seq : since,
                               hash64_string(api->host.node_name, (uint16_t)details.records_seq));
}

/* Builds status.nodeInfo. The architecture comes from a label, which users may have removed. */
static json_t *node_info(const struct wire_member *record, const json_t *labels, const char *id)
{
    const char *architecture = json_string_value(json_object_get(labels, "kubernetes.io/arch"));
    return json_pack("{s:o, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "kubeletVersion",
                     present_text(record->software), "architecture", string_or_empty(architecture),
                     "operatingSystem", "linux", "bootID", "", "machineID", id, "systemUUID", id,
                     "kernelVersion", "", "osImage", "", "containerRuntimeVersion", "shoal",
                     "kubeProxyVersion", "");
}

/* The handler without a name is the default one. */
static json_t *node_features(const struct wire_member *record)
{
    return json_pack("{s:{s:b}, s:[{s:s, s:{s:b, s:b}}]}", "features", "supplementalGroupsPolicy",
                     1, "runtimeHandlers", "name", "", "features", "recursiveReadOnlyMounts",
                     (int)record->has_recursive_read_only, "userNamespaces",
                     (int)record->has_user_namespaces);
}

static json_t *node_gpus(const struct wire_resources *capacity,
                         const struct wire_resources *allocated)
{
    json_t *list = json_array();
    for (size_t i = 0; i < capacity->gpus_count; i++) {
        const struct wire_gpu *gpu = &capacity->gpus[i];
        const bool is_held = allocated != NULL && (allocated->held_gpus >> gpu->number & 1) != 0;
        json_array_append_new(list, json_pack("{s:i, s:o, s:o, s:I, s:b, s:b}", "index",
                                              (int)gpu->index, "uuid", present_text(gpu->uuid),
                                              "model", present_text(gpu->model), "memoryMiB",
                                              (json_int_t)gpu->memory_mib, "healthy",
                                              (int)gpu->healthy, "allocated", (int)is_held));
    }
    return list;
}

/* Returns the subjects of the node's problems by the type of their condition, or NULL if none has
 * any. */
static json_t *subjects_by_condition(const struct core_member_details *details)
{
    json_auto_t *subjects = json_object();
    for (size_t i = 0; i < details->problems_count; i++) {
        const struct wire_problem *problem = &details->problems[i];
        if (problem->subjects.size_bytes > 0)
            json_object_setn_new(subjects, (const char *)problem->reason.data,
                                 problem->reason.size_bytes, present_text(problem->subjects));
    }
    return json_object_size(subjects) > 0 ? json_incref(subjects) : NULL;
}

json_t *nodes_present(struct api *api, const struct core_member *member)
{
    const struct core_member_details details = core_member_details(api->host.core, member->node);
    const struct wire_member *record = member->record;
    char address_text[ADDRESS_TEXT_BYTES_MAX];
    char id[17];
    struct instant now = api_now(api);
    uint64_t for_ms = now.boot_ms - member->since_boot_ms;
    address_format_ip(record->address.ip, address_text);
    TEXT_FORMAT(id, "%016" PRIx64, member->node);
    json_t *labels = pairs(record->labels, record->labels_count);
    json_t *spec = json_pack("{s:o}", "taints", taints(record));
    if (record->unschedulable)
        json_object_set_new(spec, "unschedulable", json_true());
    json_t *status =
        json_pack("{s:o, s:o, s:o, s:[{s:s, s:s}, {s:s, s:o}], s:o}", "capacity",
                  resources(&record->capacity), "allocatable", resources(&record->capacity),
                  "conditions", conditions(api->host.core, member, now), "addresses", "type",
                  "InternalIP", "address", address_text, "type", "Hostname", "address",
                  present_text(record->name), "nodeInfo", node_info(record, labels, id));
    json_object_update_new(status, node_features(record));
    /* Prometheus finds a node's metrics at this port. */
    json_object_set_new(status, "daemonEndpoints",
                        json_pack("{s:{s:i}}", "kubeletEndpoint", "Port", (int)record->api_port));
    const uint64_t created_s =
        record->first_generation != 0 ? record->first_generation : record->generation;
    json_t *own = json_pack("{s:s, s:s, s:b, s:I}", "id", id, "state",
                            core_member_status_name(member->status), "self", (int)member->self,
                            "forMs", (json_int_t)for_ms);
    if (member->temporary)
        json_object_set_new(own, "temporary", json_true());
    if (details.allocated != NULL)
        json_object_set_new(own, "allocated", resources(details.allocated));
    if (record->capacity.gpus_count > 0)
        json_object_set_new(own, "gpus", node_gpus(&record->capacity, details.allocated));
    json_object_set_new(own, "subjects", subjects_by_condition(&details));
    json_object_set_new(status, "shoal", own);
    json_t *node = json_pack("{s:s, s:s, s:{s:o, s:s, s:o, s:o, s:o}, s:o, s:o}", "apiVersion",
                             "v1", "kind", "Node", "metadata", "name", present_text(record->name),
                             "uid", id, "resourceVersion", revision_of(api, member), "labels",
                             labels, "creationTimestamp", present_time(created_s * 1000), "spec",
                             spec, "status", status);
    /* A kubelet's Node always has annotations, so clients add to them with a JSON patch. */
    json_t *annotations = model_node_annotations(record->annotations);
    json_object_set_new(json_object_get(node, "metadata"), "annotations",
                        annotations != NULL ? annotations : json_object());
    status_overlay(api, &model_kind_node, node);
    return node;
}

bool nodes_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                list_item add, void *context)
{
    const uint64_t after = strtoull(cursor->after, NULL, 10);
    CORE_MEMBERS_FOREACH (member, api->host.core) {
        if (member->node <= after || !core_member_is_listed(api->host.core, member))
            continue;
        if (!add(context, cursor->is_counting ? json_null() : nodes_present(api, member)))
            return false;
        TEXT_FORMAT(cursor->after, "%" PRIu64, member->node);
    }
    return true;
}

json_t *nodes_find(struct api *api, const char *namespace_name, const char *name)
{
    CORE_MEMBERS_FOREACH (member, api->host.core, .name = name)
        if (core_member_is_listed(api->host.core, member))
            return nodes_present(api, member);
    return NULL;
}

/* Serves GET /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{name}, which kubectl
 * reads to show a node's last heartbeat. */
bool nodes_lease_serve(struct api_request *request, const struct resource_path *path)
{
    const char *name = path->name;
    json_auto_t *node = string_equal(path->namespace_name, "kube-node-lease")
                            ? nodes_find(request->api, "", name)
                            : NULL;
    if (node == NULL)
        return false;
    const char *heard = field_text(field_find(field_at(node, "status.conditions"), "type", "Ready"),
                                   "lastHeartbeatTime");
    buf_auto_t time = BUF_INIT;
    /* Convert to Kubernetes' MicroTime format. */
    buf_printf(&time, "%.*s.000000Z", (int)strcspn(heard, "Z"), heard);
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:{s:s, s:s}, s:{s:s, s:i, s:s}}", "apiVersion",
                           "coordination.k8s.io/v1", "kind", "Lease", "metadata", "name", name,
                           "namespace", "kube-node-lease", "spec", "holderIdentity", name,
                           "leaseDurationSeconds", 40, "renewTime", buf_text(&time)));
    return true;
}
