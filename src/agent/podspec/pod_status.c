#include "src/agent/podspec/pod_status.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "device/device_choice.h"
#include "image/shared_digest.h"
#include "network/podnet.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/gpu_checks.h"
#include "src/agent/podspec/pod_table.h"

static void container_status(const struct runtime_container_status *from,
                             struct wire_container_status *to)
{
    *to = (struct wire_container_status){
        .name = utf8_prefix(from->name, WIRE_CONTAINER_STATUS_NAME_BYTES_MAX),
        .init = from->init_container,
        .ephemeral = utf8_prefix(string_or_empty(from->ephemeral),
                                 WIRE_CONTAINER_STATUS_EPHEMERAL_BYTES_MAX),
        .ready = from->ready,
        .restarts = from->restart_count,
        .cause = from->cause,
        .started_wall_ms = from->started_wall_ms,
        .user = utf8_prefix(string_or_empty(from->user), WIRE_CONTAINER_STATUS_USER_BYTES_MAX),
    };
    if (from->has_size) {
        to->has_size = true;
        to->size = CONTAINER_SIZE_AS(struct wire_container_size, from->size);
        to->resize_error =
            utf8_prefix(from->resize_error, WIRE_CONTAINER_STATUS_RESIZE_ERROR_BYTES_MAX);
    }
    if (from->state == RUNTIME_CONTAINER_WAITING) {
        to->state = WIRE_CONTAINER_STATE_WAITING;
        to->reason = utf8_prefix(from->reason, WIRE_CONTAINER_STATUS_REASON_BYTES_MAX);
        to->message = utf8_prefix(from->message, WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX);
    } else if (from->state == RUNTIME_CONTAINER_RUNNING) {
        to->state = WIRE_CONTAINER_STATE_RUNNING;
        to->message = utf8_prefix(from->message, WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX);
    } else {
        to->state = WIRE_CONTAINER_STATE_TERMINATED;
        to->reason = utf8_prefix(from->last.reason, WIRE_CONTAINER_STATUS_REASON_BYTES_MAX);
        const char *message =
            from->termination_message[0] != '\0' ? from->termination_message : from->last.message;
        to->message = utf8_prefix(message, WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX);
        if (from->termination_message[0] != '\0')
            to->message_rest = utf8_prefix(message + to->message.size_bytes,
                                           WIRE_CONTAINER_STATUS_MESSAGE_REST_BYTES_MAX);
        to->cause = from->last.cause;
        to->exit_code = from->last.exit_code;
        to->started_wall_ms = from->last.started_wall_ms;
        to->finished_wall_ms = from->last.finished_wall_ms;
    }
    if (from->has_terminated && from->state != RUNTIME_CONTAINER_TERMINATED) {
        to->last_reason =
            utf8_prefix(from->last.reason, WIRE_CONTAINER_STATUS_LAST_REASON_BYTES_MAX);
        to->last_exit_code = from->last.exit_code;
        to->finished_wall_ms = from->last.finished_wall_ms;
    }
}

bool pod_status_is_rejection(const char *reason)
{
    static const char *const rejections[] = {
        "CreateContainerConfigError", "CreateContainerError", "ErrImageNeverPull", "ErrImagePull",
        "FailedCreatePodSandBox",     "ImagePullBackOff",     "InvalidImageName",  "StartError"};
    for (size_t i = 0; i < ARRAY_LENGTH(rejections); i++)
        if (string_equal(reason, rejections[i]))
            return true;
    return false;
}

/* Returns true if the pod or a container is waiting because it could not be started. A container
 * that ran and exited does not count. */
static bool is_rejected(const struct runtime_status *status)
{
    bool rejected = pod_status_is_rejection(status->reason);
    for (size_t i = 0; i < status->containers_count && !rejected; i++) {
        const struct runtime_container_status *container = &status->containers[i];
        if (container->ephemeral != NULL)
            continue;
        rejected = container->state == RUNTIME_CONTAINER_WAITING &&
                   (pod_status_is_rejection(container->reason) ||
                    (container->has_terminated && pod_status_is_rejection(container->last.reason)));
    }
    return rejected;
}

static enum wire_assignment_state state_of(const struct runtime_status *status)
{
    if (status->gone)
        return WIRE_ASSIGNMENT_STATE_RELEASED;
    if (status->terminating)
        return WIRE_ASSIGNMENT_STATE_STOPPING;
    if (status->phase == RUNTIME_PHASE_SUCCEEDED)
        return WIRE_ASSIGNMENT_STATE_SUCCEEDED;
    if (status->phase == RUNTIME_PHASE_FAILED)
        return WIRE_ASSIGNMENT_STATE_FAILED;
    bool waiting = false;
    for (size_t i = 0; i < status->containers_count; i++)
        waiting = waiting || string_equal(status->containers[i].reason, "CrashLoopBackOff");
    if (waiting)
        return WIRE_ASSIGNMENT_STATE_WAITING;
    return status->phase == RUNTIME_PHASE_RUNNING ? WIRE_ASSIGNMENT_STATE_RUNNING
                                                  : WIRE_ASSIGNMENT_STATE_STARTING;
}

/* Takes the pod's reason and message from the first container that has one. */
static void summarize(const struct runtime_status *status, const struct pod_status *report,
                      struct core_pod *pod)
{
    pod->reason = status->reason;
    pod->message = status->message;
    pod->cause = status->cause;
    for (size_t i = 0; i < status->containers_count && pod->reason[0] == '\0'; i++) {
        const struct runtime_container_status *container = &status->containers[i];
        if (container->ephemeral != NULL)
            continue;
        if (container->state == RUNTIME_CONTAINER_WAITING) {
            const bool is_reported = i < WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX;
            pod->reason = container->reason;
            pod->message = is_reported ? report->messages[i] : "";
            pod->cause = is_reported ? report->containers[i].cause : CAUSE_NONE;
        } else if (container->state == RUNTIME_CONTAINER_TERMINATED &&
                   container->last.exit_code != 0) {
            pod->reason = container->last.reason;
            pod->message = container->last.message;
            pod->cause = container->last.cause;
        }
    }
}

/* Appends the last termination message to the backoff message, which alone would not show the
 * cause. Example: "back-off 10 s restarting failed container web: open volume: ...". Returns the
 * cause of the result. */
static enum cause explain(const struct runtime_container_status *from, char *message,
                          size_t bytes_max)
{
    const char *last = from->has_terminated ? from->last.message : "";
    bool both = from->message[0] != '\0' && last[0] != '\0';
    snprintf(message, bytes_max, "%s%s%s", from->message, both ? ": " : "", last);
    return from->cause == CAUSE_NONE && from->has_terminated ? from->last.cause : from->cause;
}

/* Gets the digest of the pinned image. */
static bool find_manifest(const struct agent *agent, const char *pin,
                          char ret_digest[static IMAGE_DIGEST_BYTES_MAX])
{
    struct image_reference reference = {.name = ""};
    struct image_known known;
    if (!image_store_pinned(agent->image_store, pin, reference.digest) ||
        !image_store_has(agent->image_store, &reference, &known))
        return false;
    memcpy(ret_digest, image_shared_digest(&known), IMAGE_DIGEST_BYTES_MAX);
    return true;
}

void pod_status_prepend_message(struct pod_status *report, const struct core_pod *pod,
                                const char *line)
{
    for (size_t i = 0; i < pod->containers_count; i++) {
        struct wire_container_status *container = &report->containers[i];
        if (container->init || container->state != WIRE_CONTAINER_STATE_TERMINATED)
            continue;
        TEXT_FORMAT(report->message, "%s%.*s%.*s", line, BYTES_ARGS(container->message),
                    BYTES_ARGS(container->message_rest));
        container->message = utf8_prefix(report->message, WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX);
        container->message_rest = utf8_prefix(report->message + container->message.size_bytes,
                                              WIRE_CONTAINER_STATUS_MESSAGE_REST_BYTES_MAX);
        return;
    }
}

/* Lists as many complete device names as fit. */
static void name_devices(const struct runtime_container_status *from, struct pod_status *report,
                         struct wire_container_status *to)
{
    to->devices.data = (const uint8_t *)report->devices + report->devices_bytes;
    for (size_t i = 0; i < from->allocated_devices_count; i++) {
        size_t space_bytes = sizeof(report->devices) - report->devices_bytes;
        int chars = snprintf(
            report->devices + report->devices_bytes, space_bytes, "%s%.*s", i > 0 ? "," : "",
            (int)device_share_shown_chars(from->allocated_devices[i]), from->allocated_devices[i]);
        if (chars < 0 || (size_t)chars >= space_bytes)
            return;
        report->devices_bytes += (size_t)chars;
        to->devices.size_bytes += (size_t)chars;
    }
}

/* Gives the first container the pod's warning once it is ready, when it has no more urgent message.
 */
static void add_warning(const struct agent_pod *pod, struct pod_status *report, size_t count)
{
    size_t first = 0;
    while (first < count && report->containers[first].init)
        first++;
    if (pod == NULL || first == count || !report->containers[first].ready)
        return;
    struct wire_container_status *container = &report->containers[first];
    const bool has_unmounted = pod->warning[0] != '\0';
    const char *warning = has_unmounted ? pod->warning : pod->closed_ports.message;
    if (warning[0] == '\0' ||
        (container->message.size_bytes > 0 && container->cause != CAUSE_LOGS_THROTTLED))
        return;
    container->message = utf8_prefix(warning, WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX);
    container->cause = has_unmounted ? CAUSE_UNMOUNTED_VOLUME : CAUSE_NONE;
    if (!has_unmounted)
        container->closed_ports = bytes_of_string(pod->closed_ports.list);
}

void pod_status_from_runtime(struct agent *agent, const struct runtime_status *status,
                             struct pod_status *report, struct core_pod *ret_pod)
{
    size_t count = status->containers_count;
    if (count > WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX)
        count = WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX;
    uint8_t uid[16];
    pod_id_parse(status->id, uid);
    report->devices_bytes = 0;
    for (size_t i = 0; i < count; i++) {
        char name[PIN_NAME_BYTES];
        container_status(&status->containers[i], &report->containers[i]);
        name_devices(&status->containers[i], report, &report->containers[i]);
        const enum cause cause =
            explain(&status->containers[i], report->messages[i], sizeof(report->messages[i]));
        if (status->containers[i].state == RUNTIME_CONTAINER_WAITING) {
            report->containers[i].message =
                utf8_prefix(report->messages[i], WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX);
            report->containers[i].cause = cause;
        }
        pin_name(uid, i, name);
        if (find_manifest(agent, name, report->image_ids[i]))
            report->containers[i].image_id =
                utf8_prefix(report->image_ids[i], WIRE_CONTAINER_STATUS_IMAGE_ID_BYTES_MAX);
    }
    add_warning(agent_pod_find(agent, uid), report, count);
    *ret_pod = (struct core_pod){
        .state = state_of(status),
        .ready = status->ready,
        .refused = is_rejected(status),
        .containers = report->containers,
        .containers_count = count,
        .held_gpus = report->devices_bytes > 0 ? gpus_held_by(agent, status->id) : 0,
    };
    memcpy(ret_pod->pod_uid, uid, sizeof(uid));
    static const uint8_t none[16];
    /* Other nodes reach a pod on the host network at the advertised address, or else the gateway.
     */
    struct address host = agent->advertise;
    if (agent->behind_nat)
        podnet_gateway(agent->podnet, &host);
    const bool is_host = memcmp(status->ip.ip, agent->local_address.ip, sizeof(none)) == 0;
    if (!ARRAY_EQUAL(none, status->ip.ip))
        ARRAY_COPY(ret_pod->ip, is_host ? host.ip : status->ip.ip);
    summarize(status, report, ret_pod);
}

bool pod_status_can_skip(const struct runtime_status *status, const struct agent_pod *pod,
                         bool has_policies)
{
    return status->is_transient && pod != NULL && pod->reason[0] == '\0' && !has_policies;
}
