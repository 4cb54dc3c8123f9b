/* Builds a pod's status from its assignment. */
#include <string.h>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "kinds.h"
#include "model/encoding/json_field.h"

/* ---- Containers */

static json_t *whole_message(const struct wire_container_status *status)
{
    struct buf text = BUF_INIT;
    buf_append(&text, status->message.data, status->message.size_bytes);
    buf_append(&text, status->message_rest.data, status->message_rest.size_bytes);
    json_t *json = present_text((struct bytes){text.data, text.size_bytes});
    buf_fini(&text);
    return json;
}

static json_t *container_state(const struct wire_container_status *status)
{
    if (status->state == WIRE_CONTAINER_STATE_RUNNING)
        return json_pack("{s:{s:o}}", "running", "startedAt",
                         present_time(status->started_wall_ms));
    if (status->state == WIRE_CONTAINER_STATE_TERMINATED)
        return json_pack("{s:{s:I, s:o, s:o, s:o, s:o}}", "terminated", "exitCode",
                         (json_int_t)status->exit_code, "reason", present_text(status->reason),
                         "message", whole_message(status), "startedAt",
                         present_time(status->started_wall_ms), "finishedAt",
                         present_time(status->finished_wall_ms));
    return json_pack("{s:{s:o, s:o}}", "waiting", "reason",
                     status->reason.size_bytes ? present_text(status->reason)
                                               : json_string("ContainerCreating"),
                     "message", present_text(status->message));
}

static const char *image_of(const json_t *spec, struct bytes name)
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    for (size_t i = 0; i < 3; i++) {
        const json_t *list = json_object_get(spec, lists[i]);
        for (size_t j = 0; j < json_array_size(list); j++) {
            const json_t *container = json_array_get(list, j);
            const char *text = json_string_value(json_object_get(container, "name"));
            if (text != NULL && bytes_equal_string(name, text))
                return json_string_value(json_object_get(container, "image"));
        }
    }
    return "";
}

/* Returns true for an init container that keeps running. */
static bool is_sidecar(const json_t *spec, struct bytes name)
{
    const json_t *list = json_object_get(spec, "initContainers");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *container = json_array_get(list, i);
        const char *text = json_string_value(json_object_get(container, "name"));
        if (text != NULL && bytes_equal_string(name, text))
            return json_object_get(container, "restartPolicy") != NULL;
    }
    return false;
}

/* Returns true if the container is Ready or, for an init container, has succeeded. */
static bool is_done(const struct wire_container_status *status, const json_t *spec)
{
    return status->init && !is_sidecar(spec, status->name)
               ? status->state == WIRE_CONTAINER_STATE_TERMINATED && status->exit_code == 0
               : status->ready;
}

/* Converts "nvidia.com/gpu=GPU-1,nvidia.com/gpu=GPU-2" to allocatedResourcesStatus. */
static json_t *devices_status(struct bytes devices)
{
    json_t *json = json_array();
    char *text = mem_strndup((const char *)devices.data, devices.size_bytes), *rest = NULL;
    for (char *name = strtok_r(text, ",", &rest); name != NULL; name = strtok_r(NULL, ",", &rest)) {
        char *equals = strchr(name, '=');
        if (equals == NULL)
            continue;
        *equals = '\0';
        json_t *kind = field_find(json, "name", name);
        if (kind == NULL) {
            kind = json_pack("{s:s, s:[]}", "name", name, "resources");
            (void)json_array_append_new(json, kind);
        }
        (void)json_array_append_new(json_object_get(kind, "resources"),
                                    json_pack("{s:s}", "resourceID", equals + 1));
    }
    mem_free(text);
    return json;
}

static json_t *container_status(const struct wire_container_status *status, const json_t *spec)
{
    const char *image = image_of(spec, status->name);
    json_t *json = json_pack(
        "{s:o, s:b, s:I, s:s, s:o, s:o, s:b}", "name", present_text(status->name), "ready",
        (int)is_done(status, spec), "restartCount", (json_int_t)status->restarts, "image",
        image != NULL ? image : "", "imageID", present_text(status->image_id), "state",
        container_state(status), "started", status->state == WIRE_CONTAINER_STATE_RUNNING);
    if (status->devices.size_bytes > 0)
        (void)json_object_set_new(json, "allocatedResourcesStatus",
                                  devices_status(status->devices));
    if (status->last_reason.size_bytes == 0)
        return json;
    json_t *last = json_pack("{s:I, s:o}", "exitCode", (json_int_t)status->last_exit_code, "reason",
                             present_text(status->last_reason));
    if (status->finished_wall_ms > 0)
        (void)json_object_set_new(last, "finishedAt", present_time(status->finished_wall_ms));
    (void)json_object_set_new(json, "lastState", json_pack("{s:o}", "terminated", last));
    return json;
}

/* Returns the statuses of `containers`, or of `initContainers` if `init` is set. Containers without
 * a status yet are shown as waiting, with the pod's reason. */
static json_t *container_statuses(const struct wire_assignment *assignment, const json_t *spec,
                                  bool init)
{
    json_t *json = json_array();
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].init == init &&
            assignment->containers[i].ephemeral.size_bytes == 0)
            (void)json_array_append_new(json, container_status(&assignment->containers[i], spec));
    const json_t *containers = json_object_get(spec, init ? "initContainers" : "containers");
    for (size_t i = 0; assignment->containers_count == 0 && i < json_array_size(containers); i++) {
        const char *name = json_text(json_object_get(json_array_get(containers, i), "name"));
        struct wire_container_status waiting = {
            .name = {(const uint8_t *)(name ? name : ""), name ? strlen(name) : 0},
            .reason = assignment->reason,
            .message = assignment->message,
        };
        (void)json_array_append_new(json, container_status(&waiting, spec));
    }
    return json;
}

static json_t *ephemeral_statuses(const struct wire_assignment *assignment, const json_t *spec)
{
    json_t *json = json_array();
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].ephemeral.size_bytes > 0)
            (void)json_array_append_new(json, container_status(&assignment->containers[i], spec));
    return json;
}

/* ---- Conditions */

static bool is_initialized(const struct wire_assignment *assignment, const json_t *spec)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (!assignment->containers[i].init &&
            assignment->containers[i].ephemeral.size_bytes == 0 &&
            assignment->containers[i].started_wall_ms > 0)
            /* A main container has started, so the pod is initialized even if a sidecar has since
             * stopped. */
            return true;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].init && !is_done(&assignment->containers[i], spec) &&
            !(is_sidecar(spec, assignment->containers[i].name) &&
              assignment->containers[i].state == WIRE_CONTAINER_STATE_RUNNING))
            return false;
    return assignment->containers_count > 0 ||
           json_array_size(json_object_get(spec, "initContainers")) == 0;
}

/* Returns the kubelet's message, "containers with unready status: [web log]", followed by the first
 * probe failure or waiting reason of those containers. */
static json_t *unready_message(const struct wire_assignment *assignment, const json_t *spec,
                               bool init)
{
    struct buf text = BUF_INIT;
    const struct wire_container_status *first_with_message = NULL;
    buf_printf(&text, "containers with %s status: [", init ? "incomplete" : "unready");
    size_t begin_bytes = text.size_bytes;
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *status = &assignment->containers[i];
        if (status->init != init || status->ephemeral.size_bytes > 0 || is_done(status, spec))
            continue;
        if (text.size_bytes > begin_bytes)
            buf_append_byte(&text, ' ');
        buf_append(&text, status->name.data, status->name.size_bytes);
        if (first_with_message == NULL && status->message.size_bytes > 0)
            first_with_message = status;
    }
    const json_t *containers = json_object_get(spec, init ? "initContainers" : "containers");
    for (size_t i = 0; assignment->containers_count == 0 && i < json_array_size(containers); i++)
        buf_printf(&text, "%s%s", i > 0 ? " " : "",
                   field_text(json_array_get(containers, i), "name"));
    buf_append_byte(&text, ']');
    struct bytes message =
        first_with_message != NULL ? first_with_message->message : assignment->message;
    if (message.size_bytes > 0) {
        buf_append_text(&text, ": ");
        buf_append(&text, message.data, message.size_bytes);
    }
    json_t *json = present_text((struct bytes){text.data, text.size_bytes});
    buf_fini(&text);
    return json;
}

static json_t *condition(const struct wire_assignment *assignment, const json_t *spec,
                         const char *type, bool holds)
{
    bool init = strcmp(type, "Initialized") == 0;
    json_t *json = json_pack("{s:s, s:s}", "type", type, "status", holds ? "True" : "False");
    if (holds)
        return json;
    if (assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED) {
        (void)json_object_set_new(json, "reason", json_string("PodCompleted"));
        return json;
    }
    (void)json_object_set_new(
        json, "reason", json_string(init ? "ContainersNotInitialized" : "ContainersNotReady"));
    (void)json_object_set_new(json, "message", unready_message(assignment, spec, init));
    return json;
}

static json_t *conditions(const struct wire_assignment *assignment, const json_t *spec)
{
    json_t *ready = condition(assignment, spec, "Ready", assignment->ready);
    if (assignment->ready_wall_ms > 0)
        (void)json_object_set_new(ready, "lastTransitionTime",
                                  present_time(assignment->ready_wall_ms));
    return json_pack("[o, o, o, o]", condition(assignment, spec, "PodScheduled", true),
                     condition(assignment, spec, "Initialized", is_initialized(assignment, spec)),
                     condition(assignment, spec, "ContainersReady", assignment->ready), ready);
}

/* ---- Pod status */

static const char *phase_of(const struct wire_assignment *assignment, const json_t *spec)
{
    switch (assignment->state) {
    case WIRE_ASSIGNMENT_STATE_INTENT:
    case WIRE_ASSIGNMENT_STATE_STARTING:
        return "Pending";
    case WIRE_ASSIGNMENT_STATE_WAITING:
        return assignment->containers_count > 0 && is_initialized(assignment, spec) ? "Running"
                                                                                    : "Pending";
    case WIRE_ASSIGNMENT_STATE_SUCCEEDED:
        return "Succeeded";
    case WIRE_ASSIGNMENT_STATE_FAILED:
        return "Failed";
    case WIRE_ASSIGNMENT_STATE_RUNNING:
    case WIRE_ASSIGNMENT_STATE_STOPPING:
    case WIRE_ASSIGNMENT_STATE_RELEASED:
        return "Running";
    }
    return "Unknown";
}

/* Sets an address both as a single field and in the per-family list, as Kubernetes does. */
static void add_ip(json_t *status, const char *name, const char *list_name,
                   const uint8_t ip[static 16])
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    (void)json_object_set_new(status, name, json_string(address_format_ip(ip, text)));
    (void)json_object_set_new(status, list_name, json_pack("[{s:s}]", "ip", text));
}

json_t *pod_status(struct api *api, const struct wire_assignment *assignment, const json_t *spec)
{
    struct core_member node;
    json_t *json = json_pack("{s:s, s:o, s:o, s:o}", "phase", phase_of(assignment, spec),
                             "conditions", conditions(assignment, spec), "containerStatuses",
                             container_statuses(assignment, spec, false), "startTime",
                             present_time(assignment->created_wall_ms));
    json_t *init = container_statuses(assignment, spec, true);
    if (json_array_size(init) > 0)
        (void)json_object_set(json, "initContainerStatuses", init);
    json_decref(init);
    json_t *ephemeral = ephemeral_statuses(assignment, spec);
    if (json_array_size(ephemeral) > 0)
        (void)json_object_set(json, "ephemeralContainerStatuses", ephemeral);
    json_decref(ephemeral);
    if (assignment->ip.size_bytes == 16)
        add_ip(json, "podIP", "podIPs", assignment->ip.data);
    if (core_member(api->host.core, assignment->node, &node))
        add_ip(json, "hostIP", "hostIPs", node.record->address.ip);
    if (assignment->reason.size_bytes > 0)
        (void)json_object_set_new(json, "reason", present_text(assignment->reason));
    if (assignment->message.size_bytes > 0)
        (void)json_object_set_new(json, "message", present_text(assignment->message));
    return json;
}
