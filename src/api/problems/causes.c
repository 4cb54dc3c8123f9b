/* Chooses the hint for a pod from its status. A container can write parts of the messages, so those
 * only select among hints about its own workload. */
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/status/port_list.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "model/units/timestamp.h"
#include "src/api/problems/scan.h"

/* For this long, the end of a container's previous run explains why it is not Ready. */
#define RECENT_MS (HOLD_LONG_S * 1000)

/* A rule applies if the reason is equal, and the message begins with `start` and contains `part`.
 * NULL matches anything. The first rule that applies wins. */
struct cause_rule {
    const char *reason, *start, *part;
    enum hint hint;
};

static const struct cause_rule status_rules[] = {
    {"NodeLost", NULL, NULL, HINT_POD_NODE_DOWN},
    {"NodeShutdown", NULL, NULL, HINT_POD_INTERRUPTED},
    {"ContainerStatusUnknown", NULL, NULL, HINT_POD_INTERRUPTED},
    {"Evicted", NULL, "resource: memory", HINT_MEMORY_REQUEST},
    {"Evicted", NULL, NULL, HINT_STORAGE},
    {"DeadlineExceeded", NULL, NULL, HINT_POD_DEADLINE},
    {"ExceededQuota", NULL, NULL, HINT_POD_QUOTA},
    {"DevicesInUse", NULL, NULL, HINT_POD_WAITS},
    {"VolumeInUse", NULL, NULL, HINT_POD_WAITS},
    {"VolumeProvisioning", NULL, NULL, HINT_CSI_PROVISIONING},
    {"VolumeAttachment", NULL, "no majority", HINT_POD_MAJORITY},
    {"VolumeAttachment", NULL, NULL, HINT_CSI_ATTACHMENT},
    {"NameInUse", NULL, NULL, HINT_POD_WAITS},
    {"WaitingForLease", NULL, NULL, HINT_POD_MAJORITY},
    {"FailedCreatePodSandBox", NULL, NULL, HINT_POD_SANDBOX},
    {"InvalidImageName", NULL, NULL, HINT_IMAGE_NAME},
    {"ErrImageNeverPull", NULL, NULL, HINT_IMAGE_ABSENT},
    {"ErrImagePull", NULL, "HTTP status 404", HINT_IMAGE_NAME},
    {"ErrImagePull", NULL, "HTTP status 401", HINT_IMAGE_ACCESS},
    {"ErrImagePull", NULL, "HTTP status 403", HINT_IMAGE_ACCESS},
    {"ErrImagePull", NULL, "requires a user name", HINT_IMAGE_ACCESS},
    {"ErrImagePull", NULL, NULL, HINT_IMAGE_PULL},
    {"CreateContainerConfigError", "secret \"", "\" not found", HINT_SECRET_MISSING},
    {"CreateContainerConfigError", "secret \"", "\" has no key", HINT_SECRET_KEY_MISSING},
    {"CreateContainerConfigError", "configmap \"", "\" not found", HINT_CONFIGMAP_MISSING},
    {"CreateContainerConfigError", "configmap \"", "\" has no key", HINT_CONFIGMAP_KEY_MISSING},
    {"CreateContainerConfigError", NULL, "persistentvolumeclaim \"", HINT_CLAIM_MISSING},
    {"CreateContainerConfigError", NULL, NULL, HINT_SPEC},
    {"FailedMount", NULL, NULL, HINT_SOURCE},
    {"CreateContainerError", NULL, NULL, HINT_CANNOT_START},
    {"StartError", NULL, NULL, HINT_CANNOT_START},
    {"OOMKilled", NULL, NULL, HINT_MEMORY_LIMIT},
    {NULL, NULL, "the memory limit was exceeded", HINT_MEMORY_LIMIT},
    {NULL, NULL, "liveness probe failed", HINT_LIVENESS},
    {NULL, NULL, PORT_LIST_CLOSED, HINT_PORT_CLOSED},
    {NULL, NULL, "startup probe failed", HINT_STARTUP},
    {NULL, NULL, "readiness probe failed", HINT_READINESS},
    {NULL, NULL, "postStart hook failed", HINT_HOOK},
    {"Completed", NULL, NULL, HINT_COMPLETES},
    {"Error", NULL, NULL, HINT_EXITS},
    {"CrashLoopBackOff", NULL, NULL, HINT_EXITS},
    {"ContainerCreating", NULL, "an earlier PVC of this name", HINT_NEWER_VOLUME},
    {"ContainerCreating", NULL, NULL, HINT_POD_STARTING},
    {"PodInitializing", NULL, NULL, HINT_POD_STARTING},
    {NULL, NULL, NULL, HINT_POD_UNKNOWN},
};

static const struct cause_rule vacancy_rules[] = {
    {NULL, "the pod was not created: ", NULL, HINT_NOT_ADMITTED},
    {NULL, "waiting for admission", NULL, HINT_GATED},
    {NULL, "waiting for the pod's schedulingGates", NULL, HINT_GATED},
    {NULL, "waiting for the scheduler", NULL, HINT_GATED},
    {NULL, "waiting for unreachable node", NULL, HINT_POD_NODE_DOWN},
    {NULL, "the deleted pod of the same name", NULL, HINT_POD_WAITS},
    {NULL, "back-off ", "nodes died in a row", HINT_KILLS_NODES},
    {NULL, "persistentvolumeclaim \"", "is being deleted", HINT_CLAIM_DELETING},
    {NULL, "persistentvolumeclaim \"", NULL, HINT_CLAIM_MISSING},
    {NULL, "no PersistentVolume matches", NULL, HINT_CLAIM_UNMATCHED},
    {NULL, "the data of claim \"", "has newer data", HINT_NEWER_VOLUME},
    {NULL, "the data of claim \"", "the pod starts there when", HINT_CLAIM_NODE_DOWN},
    {NULL, "the data of claim \"", "is promoted automatically", HINT_CLAIM_FAILS_OVER},
    {NULL, "the data of claim \"", "shoal node remove", HINT_CLAIM_HAS_REPLICA},
    {NULL, "the data of claim \"", "volume failover", HINT_CLAIM_ACCEPT_LOSS},
    {NULL, "the data of claim \"", NULL, HINT_CLAIM_BUSY},
    {NULL, "claim \"", " waits for CSI driver", HINT_CSI_PROVISIONING},
    {NULL, "0/", "is not registered", HINT_CSI_DRIVER},
    {NULL, "claim \"", " waits for ", HINT_CLAIM_BUSY},
    {NULL, "claim \"", "cannot clone", HINT_CLAIM_BUSY},
    {NULL, "0/", "waiting for unreachable nodes", HINT_POD_NODE_DOWN},
    {NULL, "0/", "yields only to a higher priority", HINT_DEVICES_HELD},
    {NULL, "0/", ": secret \"", HINT_SECRET_MISSING},
    {NULL, "0/", ": configmap \"", HINT_CONFIGMAP_MISSING},
    {NULL, "0/", "ResourceQuota", HINT_POD_QUOTA},
    {NULL, "0/", "not enough ", HINT_RESOURCES},
    {NULL, "0/", "is cordoned", HINT_CORDONED},
    {NULL, "0/", "has a taint", HINT_TAINTS},
    {NULL, "0/", "spec.node", HINT_CONSTRAINTS},
    {NULL, "0/", "ffinity", HINT_CONSTRAINTS},
    {NULL, "0/", "topologySpread", HINT_CONSTRAINTS},
    {NULL, NULL, NULL, HINT_WHY},
};

static enum hint first_match(const struct cause_rule *rule, const char *reason, const char *message)
{
    while ((rule->reason != NULL && !string_equal(reason, rule->reason)) ||
           (rule->start != NULL && !string_has_prefix(message, rule->start)) ||
           (rule->part != NULL && strstr(message, rule->part) == NULL))
        rule++;
    return rule->hint;
}

static void take_quoted_name(const char *message, struct pod_cause *cause)
{
    const char *quote = strchr(message, '"'), *end = quote != NULL ? strchr(quote + 1, '"') : NULL;
    if (end != NULL && (size_t)(end - quote) <= sizeof(cause->other))
        TEXT_FORMAT(cause->other, "%.*s", (int)(end - quote - 1), quote + 1);
}

void pod_cause_of_vacancy(const char *reason, struct pod_cause *ret_cause)
{
    *ret_cause =
        (struct pod_cause){.hint = first_match(vacancy_rules, "", reason), .container = ""};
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

void pod_cause_find(const json_t *pod, wall_ms_t now_wall_ms, struct pod_cause *ret_cause)
{
    const json_t *culprit = find_culprit(pod);
    const char *message = pod_state_message(pod), *container = field_text(culprit, "name");
    const char *reason = field_text(pod, "status.reason");
    const bool has_failed = string_equal(field_text(pod, "status.phase"), "Failed");
    enum hint hint = first_match(status_rules, reason, message);
    /* The pod's reason is that of a container, unless the pod as a whole has failed or waits. */
    if (culprit != NULL && (hint == HINT_POD_UNKNOWN || hint == HINT_POD_STARTING ||
                            hint == HINT_EXITS || hint == HINT_READINESS))
        hint = first_match(status_rules, reason_of_container(culprit, now_wall_ms), message);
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
