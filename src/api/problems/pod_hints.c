/* Chooses the hint for a pod from its reason and cause. A container can write parts of the
 * messages, so those only supply a name within the pod's own namespace. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "model/units/timestamp.h"
#include "src/api/problems/scan.h"

/* For this long, the end of a container's previous run explains why it is not Ready. */
#define RECENT_MS (HOLD_LONG_S * 1000)

/* The first rule that matches a Kubernetes reason and a cause applies. NULL and CAUSE_NONE match
 * anything, so a pod of a node that sends no causes gets the plain hint for its reason. */
static const struct status_rule {
    const char *reason;
    enum cause cause;
    enum hint hint;
} status_rules[] = {
    {"NodeLost", CAUSE_NONE, HINT_POD_NODE_DOWN},
    {"NodeShutdown", CAUSE_NONE, HINT_POD_INTERRUPTED},
    {"ContainerStatusUnknown", CAUSE_NONE, HINT_POD_INTERRUPTED},
    {"Evicted", CAUSE_LOW_MEMORY, HINT_MEMORY_REQUEST},
    {"Evicted", CAUSE_DISK_USAGE, HINT_STORAGE},
    {"Evicted", CAUSE_NONE, HINT_POD_UNKNOWN},
    {"DeadlineExceeded", CAUSE_NONE, HINT_POD_DEADLINE},
    {"ExceededQuota", CAUSE_NONE, HINT_POD_QUOTA},
    {"DevicesInUse", CAUSE_NONE, HINT_POD_WAITS},
    {"VolumeInUse", CAUSE_NONE, HINT_POD_WAITS},
    {"VolumeProvisioning", CAUSE_NONE, HINT_CSI_PROVISIONING},
    {"VolumeAttachment", CAUSE_NO_MAJORITY, HINT_POD_MAJORITY},
    {"VolumeAttachment", CAUSE_NONE, HINT_CSI_ATTACHMENT},
    {"NameInUse", CAUSE_NONE, HINT_POD_WAITS},
    {"WaitingForLease", CAUSE_NONE, HINT_POD_MAJORITY},
    {"FailedCreatePodSandBox", CAUSE_NONE, HINT_POD_SANDBOX},
    {"InvalidImageName", CAUSE_NONE, HINT_IMAGE_NAME},
    {"ErrImageNeverPull", CAUSE_NONE, HINT_IMAGE_ABSENT},
    {"ErrImagePull", CAUSE_IMAGE_NOT_FOUND, HINT_IMAGE_NAME},
    {"ErrImagePull", CAUSE_IMAGE_ACCESS, HINT_IMAGE_ACCESS},
    {"ErrImagePull", CAUSE_NONE, HINT_IMAGE_PULL},
    {"CreateContainerConfigError", CAUSE_SECRET_MISSING, HINT_SECRET_MISSING},
    {"CreateContainerConfigError", CAUSE_SECRET_KEY_MISSING, HINT_SECRET_KEY_MISSING},
    {"CreateContainerConfigError", CAUSE_CONFIGMAP_MISSING, HINT_CONFIGMAP_MISSING},
    {"CreateContainerConfigError", CAUSE_CONFIGMAP_KEY_MISSING, HINT_CONFIGMAP_KEY_MISSING},
    {"CreateContainerConfigError", CAUSE_CLAIM_MISSING, HINT_CLAIM_MISSING},
    {"CreateContainerConfigError", CAUSE_NONE, HINT_SPEC},
    {"FailedMount", CAUSE_NONE, HINT_SOURCE},
    {"CreateContainerError", CAUSE_NONE, HINT_CANNOT_START},
    {"StartError", CAUSE_NONE, HINT_CANNOT_START},
    {"OOMKilled", CAUSE_NONE, HINT_MEMORY_LIMIT},
    {NULL, CAUSE_MEMORY_LIMIT, HINT_MEMORY_LIMIT},
    {NULL, CAUSE_LIVENESS_FAILED, HINT_LIVENESS},
    {NULL, CAUSE_PORT_CLOSED, HINT_PORT_CLOSED},
    {NULL, CAUSE_PORT_OVERDUE, HINT_PORT_CLOSED},
    {NULL, CAUSE_STARTUP_FAILED, HINT_STARTUP},
    {NULL, CAUSE_STARTUP_OVERDUE, HINT_STARTUP},
    {NULL, CAUSE_READINESS_FAILED, HINT_READINESS},
    {NULL, CAUSE_READINESS_OVERDUE, HINT_READINESS},
    {NULL, CAUSE_POST_START_FAILED, HINT_HOOK},
    {"Completed", CAUSE_NONE, HINT_COMPLETES},
    {"Error", CAUSE_NONE, HINT_EXITS},
    {"CrashLoopBackOff", CAUSE_NONE, HINT_EXITS},
    {"ContainerCreating", CAUSE_EARLIER_CLAIM, HINT_NEWER_VOLUME},
    {"ContainerCreating", CAUSE_NONE, HINT_POD_STARTING},
    {"PodInitializing", CAUSE_NONE, HINT_POD_STARTING},
    {NULL, CAUSE_NONE, HINT_POD_UNKNOWN},
};

static enum hint hint_of_status(const char *reason, enum cause cause)
{
    const struct status_rule *rule = status_rules;
    while ((rule->reason != NULL && !string_equal(rule->reason, reason)) ||
           (rule->cause != CAUSE_NONE && rule->cause != cause))
        rule++;
    return rule->hint;
}

static enum hint hint_of_vacancy(enum cause cause)
{
    static const struct {
        enum cause cause;
        enum hint hint;
    } rules[] = {
        {CAUSE_NOT_ADMITTED, HINT_NOT_ADMITTED},
        {CAUSE_GATED, HINT_GATED},
        {CAUSE_NODE_UNREACHABLE, HINT_POD_NODE_DOWN},
        {CAUSE_PREDECESSOR, HINT_POD_WAITS},
        {CAUSE_KILLS_NODES, HINT_KILLS_NODES},
        {CAUSE_CLAIM_DELETING, HINT_CLAIM_DELETING},
        {CAUSE_CLAIM_MISSING, HINT_CLAIM_MISSING},
        {CAUSE_CLAIM_UNMATCHED, HINT_CLAIM_UNMATCHED},
        {CAUSE_CLAIM_PROVISIONING, HINT_CSI_PROVISIONING},
        {CAUSE_CLAIM_BUSY, HINT_CLAIM_BUSY},
        {CAUSE_DATA_NEWER, HINT_NEWER_VOLUME},
        {CAUSE_DATA_AWAITS_NODE, HINT_CLAIM_NODE_DOWN},
        {CAUSE_DATA_FAILS_OVER, HINT_CLAIM_FAILS_OVER},
        {CAUSE_DATA_AWAITS_REMOVAL, HINT_CLAIM_HAS_REPLICA},
        {CAUSE_DATA_AWAITS_FAILOVER, HINT_CLAIM_ACCEPT_LOSS},
        {CAUSE_DRIVER_UNREGISTERED, HINT_CSI_DRIVER},
        {CAUSE_DEVICES_HELD, HINT_DEVICES_HELD},
        {CAUSE_SECRET_MISSING, HINT_SECRET_MISSING},
        {CAUSE_SECRET_KEY_MISSING, HINT_SECRET_KEY_MISSING},
        {CAUSE_CONFIGMAP_MISSING, HINT_CONFIGMAP_MISSING},
        {CAUSE_CONFIGMAP_KEY_MISSING, HINT_CONFIGMAP_KEY_MISSING},
        {CAUSE_QUOTA_TOO_SMALL, HINT_JOB_QUOTA},
        {CAUSE_QUOTA_EXCEEDED, HINT_POD_QUOTA},
        {CAUSE_SHORTAGE, HINT_RESOURCES},
        {CAUSE_CORDONED, HINT_CORDONED},
        {CAUSE_TAINTED, HINT_TAINTS},
        {CAUSE_CONSTRAINTS, HINT_CONSTRAINTS},
        {CAUSE_ANTI_AFFINITY, HINT_CONSTRAINTS},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(rules); i++)
        if (rules[i].cause == cause)
            return rules[i].hint;
    return HINT_WHY;
}

/* Finds the name of the Secret, ConfigMap or PVC that a hint shows. */
static void take_quoted_name(const char *message, struct pod_cause *cause)
{
    const char *quote = strchr(message, '"'), *end = quote != NULL ? strchr(quote + 1, '"') : NULL;
    if (end != NULL && (size_t)(end - quote) <= sizeof(cause->other))
        TEXT_FORMAT(cause->other, "%.*s", (int)(end - quote - 1), quote + 1);
}

void pod_cause_of_vacancy(enum cause cause, const char *reason, struct pod_cause *ret_cause)
{
    *ret_cause = (struct pod_cause){.hint = hint_of_vacancy(cause), .container = ""};
    take_quoted_name(reason, ret_cause);
    /* The scheduler shortens names to these lengths, and the result may name another PVC. */
    if (strlen(ret_cause->other) == 60 || strlen(ret_cause->other) == 100)
        ret_cause->other[0] = '\0';
}

/* Returns the status of the container that keeps the pod from being healthy, or NULL. Like
 * `pod_state_message`, it prefers the first one with a message. */
static const json_t *find_culprit(const json_t *pod)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses"};
    const json_t *best = NULL;
    int best_rank = 0;
    for (size_t i = 0; i < 2; i++)
        JSON_ARRAY_FOREACH (status, field_at(pod, lists[i])) {
            const bool has_message = field_text(status, "state.waiting.message")[0] != '\0' ||
                                     field_text(status, "state.terminated.message")[0] != '\0';
            const bool has_failed = field_number(status, "state.terminated.exitCode", 0) != 0;
            const int rank = field_true(status, "ready") ? 0 : 1 + has_message + 2 * has_failed;
            if (rank > best_rank) {
                best = status;
                best_rank = rank;
            }
        }
    return best;
}

/* Returns the reason of the container's state, or that of its last run if it explains more. */
static const char *reason_of_container(const json_t *status, wall_ms_t now_wall_ms)
{
    const char *waiting = field_text(status, "state.waiting.reason");
    const json_t *last = field_at(status, "lastState.terminated");
    wall_ms_t ended_wall_ms = 0;
    if (field_at(status, "state.terminated") != NULL)
        return field_text(status, "state.terminated.reason");
    if (string_equal(waiting, "ImagePullBackOff"))
        return "ErrImagePull";
    if (string_equal(waiting, "CrashLoopBackOff") && last != NULL)
        return field_text(last, "reason");
    if (waiting[0] != '\0')
        return waiting;
    (void)timestamp_parse(field_text(last, "finishedAt"), &ended_wall_ms);
    return last != NULL && now_wall_ms < ended_wall_ms + RECENT_MS ? field_text(last, "reason")
                                                                   : "ContainerCreating";
}

static bool has_memory_limit(const json_t *pod, const char *name)
{
    const json_t *container = field_find(field_at(pod, "spec.containers"), "name", name);
    if (container == NULL)
        container = field_find(field_at(pod, "spec.initContainers"), "name", name);
    return field_at(container, "resources.limits.memory") != NULL;
}

static bool shows_message(const struct wire_container_status *container, bool is_init,
                          bool is_running)
{
    return container->init == is_init && container->ephemeral.size_bytes == 0 &&
           container->message.size_bytes > 0 &&
           (container->state == WIRE_CONTAINER_STATE_RUNNING) == is_running &&
           !(is_running && container->ready);
}

/* This follows the order of `pod_state_message`, which reads the presented pod. */
struct pod_message pod_message_find(const struct wire_assignment *assignment)
{
    const struct wire_container_status *containers = assignment->containers;
    for (int is_init = 1; is_init >= 0; is_init--)
        for (size_t i = 0; i < assignment->containers_count; i++)
            if (shows_message(&containers[i], is_init, false))
                return (struct pod_message){containers[i].message, containers[i].cause};
    if (assignment->message.size_bytes > 0)
        return (struct pod_message){assignment->message, assignment->cause};
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (shows_message(&containers[i], false, true))
            return (struct pod_message){containers[i].message, containers[i].cause};
    return (struct pod_message){.cause = CAUSE_NONE};
}

void pod_cause_find(const json_t *pod, enum cause cause, wall_ms_t now_wall_ms,
                    struct pod_cause *ret_cause)
{
    const json_t *culprit = find_culprit(pod);
    const char *message = pod_state_message(pod), *container = field_text(culprit, "name");
    const char *reason = field_text(pod, "status.reason");
    const bool has_failed = string_equal(field_text(pod, "status.phase"), "Failed");
    enum hint hint = hint_of_status(reason, cause);
    /* The pod's reason is that of a container, unless the pod as a whole has failed or waits. */
    if (culprit != NULL && (hint == HINT_POD_UNKNOWN || hint == HINT_POD_STARTING ||
                            hint == HINT_EXITS || hint == HINT_READINESS))
        hint = hint_of_status(reason_of_container(culprit, now_wall_ms), cause);
    if (hint == HINT_MEMORY_LIMIT && !has_memory_limit(pod, container))
        hint = HINT_MEMORY_REQUEST;
    /* A container that has not been restarted has no previous log. */
    if ((hint == HINT_EXITS || hint == HINT_LIVENESS) &&
        field_at(culprit, "lastState.terminated") == NULL)
        hint = has_failed ? HINT_POD_FAILED : HINT_EXITED;
    *ret_cause = (struct pod_cause){
        .hint = container[0] == '\0' && hint == HINT_POD_FAILED ? HINT_POD_UNKNOWN : hint,
        .container = container};
    take_quoted_name(message, ret_cause);
}
