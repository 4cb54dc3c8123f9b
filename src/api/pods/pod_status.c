/* Builds a pod's status from its assignment. */
#include "src/api/pods/pod_status.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/status/container_id.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/pod/qos.h"
#include "model/pod/status.h"
#include "src/api/kinds/kinds.h"

/* ---- Containers */

static json_t *whole_message(const struct wire_container_status *status)
{
    buf_auto_t text = BUF_INIT;
    buf_append(&text, status->message.data, status->message.size_bytes);
    buf_append(&text, status->message_rest.data, status->message_rest.size_bytes);
    return present_text(bytes_of_buf(&text));
}

/* Returns the ID of one run of a container. Runs are numbered by the restart count. */
static json_t *container_id(const struct wire_assignment *assignment, struct bytes name,
                            uint32_t run)
{
    uint64_t halves[2] = {0, 0};
    for (size_t i = 0; i < sizeof(assignment->pod_uid); i++)
        halves[i / 8] = halves[i / 8] << 8 | assignment->pod_uid[i];
    char id[CONTAINER_ID_CHARS + 1];
    container_id_format(halves, name, run, id);
    return json_sprintf("shoal://%s", id);
}

/* As in Kubernetes, all containers of a pod with init containers wait as PodInitializing, unless
 * something is wrong. */
static json_t *waiting_reason(struct bytes reason, const json_t *spec)
{
    if (reason.size_bytes > 0 && !bytes_equal_string(reason, "ContainerCreating"))
        return present_text(reason);
    bool has_init = json_array_size(json_object_get(spec, "initContainers")) > 0;
    return json_string(has_init ? "PodInitializing" : "ContainerCreating");
}

static json_t *terminated_state(const struct wire_assignment *assignment,
                                const struct wire_container_status *status)
{
    json_t *state =
        json_pack("{s:I, s:o, s:o, s:o}", "exitCode", (json_int_t)status->exit_code, "reason",
                  present_text(status->reason), "message", whole_message(status), "containerID",
                  container_id(assignment, status->name, status->restarts));
    /* Kubernetes has one exit code for every failure to start, whereas `shoal run` has those of a
     * shell. */
    if (status->cause == CAUSE_PROGRAM_MISSING || status->cause == CAUSE_PROGRAM_NOT_EXECUTABLE)
        json_object_set_new(state, "cause", json_string(cause_name(status->cause)));
    field_set_time(state, "startedAt", status->started_wall_ms);
    /* If no node saw the container exit, the time is zero or that of its previous run. */
    if (status->finished_wall_ms >= status->started_wall_ms)
        field_set_time(state, "finishedAt", status->finished_wall_ms);
    return json_pack("{s:o}", "terminated", state);
}

static json_t *container_state(const struct wire_assignment *assignment,
                               const struct wire_container_status *status, const json_t *spec)
{
    if (status->state == WIRE_CONTAINER_STATE_RUNNING)
        return json_pack("{s:{s:o}}", "running", "startedAt",
                         present_time(status->started_wall_ms));
    if (status->state == WIRE_CONTAINER_STATE_TERMINATED)
        return terminated_state(assignment, status);
    return json_pack(
        "{s:{s:o, s:o}}", "waiting", "reason",
        waiting_reason(status->reason, status->ephemeral.size_bytes == 0 ? spec : NULL), "message",
        present_text(status->message));
}

/* Converts "nvidia.com/gpu=GPU-1,nvidia.com/gpu=GPU-2" to allocatedResourcesStatus. */
static json_t *devices_status(struct bytes devices)
{
    json_t *json = json_array();
    MEM_AUTO char *text = mem_strndup((const char *)devices.data, devices.size_bytes);
    TOKENS_FOREACH (name, text, ",") {
        char *equals = strchr(name, '=');
        if (equals == NULL)
            continue;
        *equals = '\0';
        json_t *kind = field_find(json, "name", name);
        if (kind == NULL) {
            kind = json_pack("{s:s, s:[]}", "name", name, "resources");
            json_array_append_new(json, kind);
        }
        json_append_to(kind, "resources", json_pack("{s:s}", "resourceID", equals + 1));
    }
    return json;
}

static json_t *last_state(const struct wire_assignment *assignment,
                          const struct wire_container_status *status)
{
    const bool has_restarted =
        status->state != WIRE_CONTAINER_STATE_WAITING && status->restarts > 0;
    json_t *last =
        json_pack("{s:I, s:o, s:o}", "exitCode", (json_int_t)status->last_exit_code, "reason",
                  present_text(status->last_reason), "containerID",
                  container_id(assignment, status->name, status->restarts - has_restarted));
    field_set_time(last, "finishedAt", status->finished_wall_ms);
    return json_pack("{s:o}", "terminated", last);
}

/* As in the kubelet, a finished pod has no container that runs, or that waits for its turn. */
static struct wire_container_status as_shown(const struct wire_assignment *assignment,
                                             struct wire_container_status status,
                                             const json_t *spec)
{
    const bool is_due = status.state == WIRE_CONTAINER_STATE_WAITING && !status.init &&
                        pod_is_initialized(assignment, spec);
    const bool is_lost = bytes_equal_string(assignment->reason, "NodeLost");
    const bool is_unfinished = status.state == WIRE_CONTAINER_STATE_RUNNING || is_due;
    if (is_unfinished && assignment->phase == WIRE_POD_PHASE_SUCCEEDED && !status.init &&
        status.ephemeral.size_bytes == 0) { /* The phase has arrived before the exit. */
        status.state = WIRE_CONTAINER_STATE_TERMINATED;
        status.exit_code = 0;
        status.reason = bytes_of_string("Completed");
    } else if (is_unfinished && pod_has_ended(assignment)) {
        status.state = WIRE_CONTAINER_STATE_TERMINATED;
        status.exit_code = 137;
        status.reason = is_lost ? assignment->reason : bytes_of_string("ContainerStatusUnknown");
        status.message =
            assignment->message.size_bytes > 0
                ? assignment->message
                : bytes_of_string("The container could not be located when the pod was terminated");
    }
    status.ready = status.ready && !is_lost && !pod_has_ended(assignment);
    return status;
}

/* Includes the earlier pods of the slot that were stopped for their leases (docs/adr/0189). */
static json_int_t restart_count(const struct wire_assignment *assignment,
                                const struct wire_container_status *status)
{
    const bool is_main = !status->init && status->ephemeral.size_bytes == 0;
    const json_int_t count = (json_int_t)status->restarts + (is_main ? assignment->lease_stops : 0);
    return count < INT32_MAX ? count : INT32_MAX;
}

/* `index` counts init containers first. `node` may be NULL. */
static void add_container(const struct wire_assignment *assignment, size_t index,
                          const struct wire_container_status *reported, const json_t *spec,
                          const struct wire_member *node, json_t *lists)
{
    const struct wire_container_status shown = as_shown(assignment, *reported, spec),
                                       *status = &shown;
    const struct wire_resize *resize = &assignment->resize;
    const json_t *container = model_pod_container(spec, status->name);
    const char *image = field_text(container, "image");
    json_auto_t *digest = present_text(status->image_id);
    json_t *image_id = model_image_id(image, json_text(digest));
    json_t *json = json_pack(
        "{s:o, s:b, s:I, s:s, s:o, s:o, s:b}", "name", present_text(status->name), "ready",
        (int)pod_container_is_done(status, spec), "restartCount", restart_count(assignment, status),
        "image", image, "imageID", image_id, "state", container_state(assignment, status, spec),
        "started", status->state == WIRE_CONTAINER_STATE_RUNNING);
    container_details_add(status, index < resize->sizes_count ? &resize->sizes[index] : NULL,
                          container, node, json);
    if (status->devices.size_bytes > 0)
        json_object_set_new(json, "allocatedResourcesStatus", devices_status(status->devices));
    if (status->last_reason.size_bytes > 0)
        json_object_set_new(json, "lastState", last_state(assignment, status));
    if (status->state != WIRE_CONTAINER_STATE_WAITING || status->last_reason.size_bytes > 0)
        json_object_set_new(json, "containerID",
                            container_id(assignment, status->name, status->restarts));
    json_append_to(lists,
                   status->ephemeral.size_bytes > 0 ? "ephemeralContainerStatuses"
                   : status->init                   ? "initContainerStatuses"
                                                    : "containerStatuses",
                   json);
}

/* Adds each container's status to its list. Containers without a status yet are shown as waiting,
 * with the pod's reason. */
static void add_containers(const struct wire_assignment *assignment, const json_t *spec,
                           const struct wire_member *node, json_t *json)
{
    size_t index = 0;
    for (; index < assignment->containers_count; index++)
        add_container(assignment, index, &assignment->containers[index], spec, node, json);
    for (int init = 1; init >= 0 && assignment->containers_count == 0; init--)
        JSON_ARRAY_FOREACH (container,
                            json_object_get(spec, init ? "initContainers" : "containers"))
            add_container(assignment, index++,
                          &(struct wire_container_status){
                              .name = bytes_of_string(field_text(container, "name")),
                              .init = init == 1,
                              .reason = assignment->reason,
                              .message = assignment->message},
                          spec, node, json);
}

/* ---- Pod status */

/* Sets an address both as a single field and in the per-family list, as Kubernetes does. */
static void add_ip(json_t *status, const char *name, const char *list_name,
                   const uint8_t ip[static 16])
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    json_object_set_new(status, name, json_string(address_format_ip(ip, text)));
    json_object_set_new(status, list_name, json_pack("[{s:s}]", "ip", text));
}

/* Returns true if the assignment's reason only repeats how one of its containers exited. Kubernetes
 * leaves the pod's reason and message empty then, and clients such as Argo Workflows take either to
 * mean that the pod failed as a whole, as in an eviction. */
static bool repeats_an_exit(const struct wire_assignment *assignment)
{
    const struct bytes reason = assignment->reason;
    if (!bytes_equal_string(reason, "Error") && !bytes_equal_string(reason, "OOMKilled") &&
        !bytes_equal_string(reason, "StartError"))
        return false;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (bytes_equal(assignment->containers[i].reason, reason))
            return true;
    return false;
}

json_t *pod_status(const struct wire_member *node, const struct wire_assignment *assignment,
                   const json_t *spec)
{
    static const char *const phases[] = {[WIRE_POD_PHASE_PENDING] = "Pending",
                                         [WIRE_POD_PHASE_RUNNING] = "Running",
                                         [WIRE_POD_PHASE_SUCCEEDED] = "Succeeded",
                                         [WIRE_POD_PHASE_FAILED] = "Failed"};
    const size_t phase = assignment->phase;
    json_t *json =
        json_pack("{s:s, s:o}", "phase", phase < ARRAY_LENGTH(phases) ? phases[phase] : "Unknown",
                  "conditions", pod_conditions(assignment, spec));
    if (assignment->node != 0) {
        add_containers(assignment, spec, node, json);
        json_object_set_new(json, "observedGeneration", pod_observed_generation(assignment));
        field_set_time(json, "startTime", assignment->created_wall_ms);
    }
    json_object_set_new(json, "qosClass", json_string(model_qos_class(spec)));
    if (assignment->ip.size_bytes == 16)
        add_ip(json, "podIP", "podIPs", assignment->ip.data);
    if (node != NULL)
        add_ip(json, "hostIP", "hostIPs", node->address.ip);
    if (repeats_an_exit(assignment))
        return json;
    if (assignment->reason.size_bytes > 0)
        json_object_set_new(json, "reason", present_text(assignment->reason));
    if (assignment->message.size_bytes > 0)
        json_object_set_new(json, "message", present_text(assignment->message));
    return json;
}

void ephemeral_show(const struct wire_assignment *assignment, json_t *spec)
{
    json_auto_t *added = json_object();
    for (size_t i = 0; i < assignment->containers_count; i++) {
        struct bytes text = assignment->containers[i].ephemeral;
        json_t *container =
            text.size_bytes > 0 ? model_stored_parse(text.data, text.size_bytes) : NULL;
        if (container != NULL)
            json_append_to(added, "ephemeralContainers", container);
    }
    json_object_update(spec, added);
}
