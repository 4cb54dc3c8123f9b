/* Derives a pod's conditions from its assignment. */
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/api/pods/pod_status.h"

bool pod_has_ended(const struct wire_assignment *assignment)
{
    return assignment->phase == WIRE_POD_PHASE_SUCCEEDED ||
           assignment->phase == WIRE_POD_PHASE_FAILED;
}

/* Returns true for an init container that keeps running. */
static bool is_sidecar(const json_t *spec, struct bytes name)
{
    return model_container_is_sidecar(model_pod_container(spec, name));
}

bool pod_container_is_done(const struct wire_container_status *status, const json_t *spec)
{
    return status->init && !is_sidecar(spec, status->name)
               ? status->state == WIRE_CONTAINER_STATE_TERMINATED && status->exit_code == 0
               : status->ready;
}

bool pod_is_initialized(const struct wire_assignment *assignment, const json_t *spec)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (!assignment->containers[i].init &&
            assignment->containers[i].ephemeral.size_bytes == 0 &&
            assignment->containers[i].started_wall_ms > 0)
            /* A main container has started, so the pod is initialized even if a sidecar has since
             * stopped. */
            return true;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].init &&
            !pod_container_is_done(&assignment->containers[i], spec) &&
            !(is_sidecar(spec, assignment->containers[i].name) &&
              assignment->containers[i].state == WIRE_CONTAINER_STATE_RUNNING))
            return false;
    return assignment->containers_count > 0 ||
           json_array_size(json_object_get(spec, "initContainers")) == 0;
}

/* Returns the kubelet's message, "containers with unready status: [web log]", or its counterpart
 * for init containers. The former is followed by the first probe failure or waiting reason. */
static json_t *unready_message(const struct wire_assignment *assignment, const json_t *spec,
                               bool init)
{
    buf_auto_t text = BUF_INIT;
    const struct wire_container_status *first_with_message = NULL;
    buf_printf(&text, "containers with %s status: [", init ? "incomplete" : "unready");
    size_t begin_bytes = text.size_bytes;
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *status = &assignment->containers[i];
        if (status->init != init || status->ephemeral.size_bytes > 0 ||
            pod_container_is_done(status, spec))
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
    struct bytes message =
        first_with_message != NULL ? first_with_message->message : assignment->message;
    if (message.size_bytes > 0 && !init) {
        buf_append_text(&text, "]: ");
        buf_append_bytes(&text, message);
    } else {
        buf_append_byte(&text, ']');
    }
    return present_text(bytes_of_buf(&text));
}

static bool are_containers_ready(const struct wire_assignment *assignment, const json_t *spec)
{
    /* Only readiness gates keep a running pod on a reachable node from being Ready. */
    if (assignment->ready || json_object_get(spec, "readinessGates") == NULL ||
        assignment->state != WIRE_ASSIGNMENT_STATE_RUNNING || pod_has_ended(assignment) ||
        bytes_equal_string(assignment->reason, "NodeLost"))
        return assignment->ready;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].ephemeral.size_bytes == 0 &&
            !pod_container_is_done(&assignment->containers[i], spec))
            return false;
    return assignment->containers_count > 0;
}

/* ---- Transition times. An assignment records only when the pod was created and became Ready, so
 * the other times are those of the container events that caused the transition. */

static wall_ms_t initialized_time(const struct wire_assignment *assignment, const json_t *spec)
{
    wall_ms_t wall_ms = assignment->created_wall_ms;
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].init && !is_sidecar(spec, assignment->containers[i].name))
            wall_ms = max_u64(wall_ms, assignment->containers[i].finished_wall_ms);
    return wall_ms;
}

static wall_ms_t readiness_time(const struct wire_assignment *assignment, bool are_ready)
{
    if (assignment->ready && assignment->ready_wall_ms != 0)
        return assignment->ready_wall_ms;
    wall_ms_t wall_ms = max_u64(assignment->created_wall_ms, assignment->stopping_wall_ms);
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *status = &assignment->containers[i];
        if (!status->init && status->ephemeral.size_bytes == 0)
            wall_ms =
                max_u64(wall_ms, are_ready ? status->started_wall_ms : status->finished_wall_ms);
    }
    return wall_ms;
}

/* ---- Conditions */

/* Takes ownership of `message`. It and `reason` may be NULL. */
static json_t *condition(const char *type, bool holds, wall_ms_t since_wall_ms, const char *reason,
                         json_t *message)
{
    json_t *json =
        json_pack("{s:s, s:s, s:n, s:o}", "type", type, "status", holds ? "True" : "False",
                  "lastProbeTime", "lastTransitionTime", present_time(since_wall_ms));
    json_object_set_new(json, "reason", json_string(reason));
    json_object_set_new(json, "message", message);
    return json;
}

static json_t *initialized_condition(const struct wire_assignment *assignment, const json_t *spec)
{
    const bool holds = pod_is_initialized(assignment, spec);
    const wall_ms_t wall_ms =
        holds ? initialized_time(assignment, spec) : assignment->created_wall_ms;
    const bool has_succeeded = assignment->phase == WIRE_POD_PHASE_SUCCEEDED;
    if (holds || has_succeeded)
        return condition("Initialized", holds, wall_ms, has_succeeded ? "PodCompleted" : NULL,
                         NULL);
    return condition("Initialized", false, wall_ms, "ContainersNotInitialized",
                     unready_message(assignment, spec, true));
}

static json_t *readiness_condition(const struct wire_assignment *assignment, const json_t *spec,
                                   const char *type, bool holds, bool containers_ready)
{
    const wall_ms_t wall_ms = readiness_time(assignment, containers_ready);
    if (holds)
        return condition(type, true, wall_ms, NULL, NULL);
    if (pod_has_ended(assignment))
        return condition(
            type, false, wall_ms,
            assignment->phase == WIRE_POD_PHASE_SUCCEEDED ? "PodCompleted" : "PodFailed", NULL);
    if (containers_ready)
        return condition(
            type, false, wall_ms, "ReadinessGatesNotReady",
            json_string("the condition of a readiness gate is missing or is not True"));
    return condition(type, false, wall_ms, "ContainersNotReady",
                     unready_message(assignment, spec, false));
}

/* Returns true if the pod's namespaces and network exist. */
static bool has_sandbox(const struct wire_assignment *assignment)
{
    return assignment->ip.size_bytes > 0 && !pod_has_ended(assignment) &&
           assignment->state != WIRE_ASSIGNMENT_STATE_RELEASED;
}

/* Returns the reason of the DisruptionTarget condition, or an empty string. */
static struct bytes disruption_of(const struct wire_assignment *assignment)
{
    if (assignment->disruption.size_bytes > 0 || assignment->phase != WIRE_POD_PHASE_FAILED)
        return assignment->disruption;
    return bytes_of_string(bytes_equal_string(assignment->reason, "Evicted")
                               ? "TerminationByKubelet"
                           : bytes_equal_string(assignment->reason, "NodeLost") ? "DeletionByPodGC"
                                                                                : "");
}

static json_t *in_progress_condition(const struct wire_assignment *assignment)
{
    const wall_ms_t wall_ms = assignment->resize.changed_wall_ms;
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *status = &assignment->containers[i];
        if (status->resize_error.size_bytes > 0)
            return condition("PodResizeInProgress", true, wall_ms, "Error",
                             json_sprintf("container %.*s: %.*s", BYTES_ARGS(status->name),
                                          BYTES_ARGS(status->resize_error)));
    }
    return condition("PodResizeInProgress", true, wall_ms, NULL, NULL);
}

static void add_resize_conditions(const struct wire_assignment *assignment, json_t *conditions)
{
    const struct wire_resize *resize = &assignment->resize;
    if (resize->shortage.size_bytes > 0)
        json_array_append_new(conditions,
                              condition("PodResizePending", true, resize->changed_wall_ms,
                                        resize->is_infeasible ? "Infeasible" : "Deferred",
                                        present_text(resize->shortage)));
    if (resize->in_progress)
        json_array_append_new(conditions, in_progress_condition(assignment));
}

json_t *pod_observed_generation(const struct wire_assignment *assignment)
{
    return json_integer(
        (json_int_t)min_u64(max_u64(assignment->observed_generation, 1), INT64_MAX));
}

json_t *pod_conditions(const struct wire_assignment *assignment, const json_t *spec)
{
    if (assignment->node == 0)
        return json_pack("[{s:s, s:s}]", "type", "PodScheduled", "status", "False");
    bool containers_ready = are_containers_ready(assignment, spec);
    json_t *conditions = json_pack(
        "[o, o, o, o, o]",
        condition("PodReadyToStartContainers", has_sandbox(assignment), assignment->created_wall_ms,
                  NULL, NULL),
        initialized_condition(assignment, spec),
        readiness_condition(assignment, spec, "Ready", assignment->ready, containers_ready),
        readiness_condition(assignment, spec, "ContainersReady", containers_ready,
                            containers_ready),
        condition("PodScheduled", true, assignment->created_wall_ms, NULL, NULL));
    const struct bytes disruption = disruption_of(assignment);
    if (disruption.size_bytes > 0) {
        json_auto_t *reason = present_text(disruption);
        const wall_ms_t wall_ms = assignment->stopping_wall_ms != 0
                                      ? assignment->stopping_wall_ms
                                      : readiness_time(assignment, false);
        json_array_insert_new(conditions, 0,
                              condition("DisruptionTarget", true, wall_ms, json_text(reason),
                                        present_text(assignment->message)));
    }
    if (!pod_has_ended(assignment))
        add_resize_conditions(assignment, conditions);
    json_auto_t *generation = pod_observed_generation(assignment);
    JSON_ARRAY_FOREACH (item, conditions)
        json_object_set(item, "observedGeneration", generation);
    return conditions;
}
