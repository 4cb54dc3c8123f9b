/* Chooses the hint for a pod from its status. A container can write parts of the messages, so those
 * only select among hints about its own workload. */
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/status/pod_texts.h"
#include "base/status/port_list.h"
#include "base/status/probe.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "model/units/timestamp.h"
#include "src/api/problems/scan.h"

/* For this long, the end of a container's previous run explains why it is not Ready. */
#define RECENT_MS (HOLD_LONG_S * 1000)

/* A rule applies if `key` matches (see `first_match`), and the message contains `part`. NULL
 * matches anything. Shoal's own wording comes from constants that the writer of the message shares.
 * The literals are names of Kubernetes reasons, kinds and fields, and of commands. */
struct cause_rule {
    const char *key, *part;
    enum hint hint;
};

/* By reason. */
static const struct cause_rule status_rules[] = {
    {"NodeLost", NULL, HINT_POD_NODE_DOWN},
    {"NodeShutdown", NULL, HINT_POD_INTERRUPTED},
    {"ContainerStatusUnknown", NULL, HINT_POD_INTERRUPTED},
    {"Evicted", POD_TEXT_LOW_MEMORY, HINT_MEMORY_REQUEST},
    {"Evicted", NULL, HINT_STORAGE},
    {"DeadlineExceeded", NULL, HINT_POD_DEADLINE},
    {"ExceededQuota", NULL, HINT_POD_QUOTA},
    {"DevicesInUse", NULL, HINT_POD_WAITS},
    {"VolumeInUse", NULL, HINT_POD_WAITS},
    {"VolumeProvisioning", NULL, HINT_CSI_PROVISIONING},
    {"VolumeAttachment", POD_TEXT_NO_MAJORITY, HINT_POD_MAJORITY},
    {"VolumeAttachment", NULL, HINT_CSI_ATTACHMENT},
    {"NameInUse", NULL, HINT_POD_WAITS},
    {"WaitingForLease", NULL, HINT_POD_MAJORITY},
    {"FailedCreatePodSandBox", NULL, HINT_POD_SANDBOX},
    {"InvalidImageName", NULL, HINT_IMAGE_NAME},
    {"ErrImageNeverPull", NULL, HINT_IMAGE_ABSENT},
    {"ErrImagePull", POD_TEXT_HTTP_STATUS "404", HINT_IMAGE_NAME},
    {"ErrImagePull", POD_TEXT_HTTP_STATUS "401", HINT_IMAGE_ACCESS},
    {"ErrImagePull", POD_TEXT_HTTP_STATUS "403", HINT_IMAGE_ACCESS},
    {"ErrImagePull", POD_TEXT_NEEDS_LOGIN, HINT_IMAGE_ACCESS},
    {"ErrImagePull", NULL, HINT_IMAGE_PULL},
    {"CreateContainerConfigError", NULL, HINT_SPEC},
    {"FailedMount", NULL, HINT_SOURCE},
    {"CreateContainerError", NULL, HINT_CANNOT_START},
    {"StartError", NULL, HINT_CANNOT_START},
    {"OOMKilled", NULL, HINT_MEMORY_LIMIT},
    {NULL, POD_TEXT_MEMORY_LIMIT, HINT_MEMORY_LIMIT},
    {NULL, "liveness" PROBE_FAILED_TEXT, HINT_LIVENESS},
    {NULL, PORT_LIST_CLOSED, HINT_PORT_CLOSED},
    {NULL, "startup" PROBE_FAILED_TEXT, HINT_STARTUP},
    {NULL, "readiness" PROBE_FAILED_TEXT, HINT_READINESS},
    {NULL, POD_TEXT_POST_START, HINT_HOOK},
    {"Completed", NULL, HINT_COMPLETES},
    {"Error", NULL, HINT_EXITS},
    {"CrashLoopBackOff", NULL, HINT_EXITS},
    {"ContainerCreating", POD_TEXT_EARLIER_PVC, HINT_NEWER_VOLUME},
    {"ContainerCreating", NULL, HINT_POD_STARTING},
    {"PodInitializing", NULL, HINT_POD_STARTING},
    {NULL, NULL, HINT_POD_UNKNOWN},
};

/* By the start of the message. These refine HINT_SPEC. */
static const struct cause_rule config_rules[] = {
    {"secret \"", POD_TEXT_NOT_FOUND, HINT_SECRET_MISSING},
    {"secret \"", POD_TEXT_NO_KEY, HINT_SECRET_KEY_MISSING},
    {"configmap \"", POD_TEXT_NOT_FOUND, HINT_CONFIGMAP_MISSING},
    {"configmap \"", POD_TEXT_NO_KEY, HINT_CONFIGMAP_KEY_MISSING},
    {NULL, POD_TEXT_PVC, HINT_CLAIM_MISSING},
    {NULL, NULL, HINT_SPEC},
};

/* By the start of the message. */
static const struct cause_rule vacancy_rules[] = {
    {POD_TEXT_NOT_CREATED, NULL, HINT_NOT_ADMITTED},
    {POD_TEXT_ADMISSION, NULL, HINT_GATED},
    {POD_TEXT_GATED, NULL, HINT_GATED},
    {POD_TEXT_OTHER_SCHEDULER, NULL, HINT_GATED},
    {POD_TEXT_UNREACHABLE, NULL, HINT_POD_NODE_DOWN},
    {POD_TEXT_PREDECESSOR, NULL, HINT_POD_WAITS},
    {POD_TEXT_BACK_OFF, POD_TEXT_NODES_DIED, HINT_KILLS_NODES},
    {POD_TEXT_PVC, POD_TEXT_DELETING, HINT_CLAIM_DELETING},
    {POD_TEXT_PVC, NULL, HINT_CLAIM_MISSING},
    {POD_TEXT_NO_PV, NULL, HINT_CLAIM_UNMATCHED},
    {POD_TEXT_CLAIM_DATA, POD_TEXT_NEWER_DATA, HINT_NEWER_VOLUME},
    {POD_TEXT_CLAIM_DATA, POD_TEXT_STARTS_THERE, HINT_CLAIM_NODE_DOWN},
    {POD_TEXT_CLAIM_DATA, POD_TEXT_PROMOTED, HINT_CLAIM_FAILS_OVER},
    {POD_TEXT_CLAIM_DATA, "shoal node remove", HINT_CLAIM_HAS_REPLICA},
    {POD_TEXT_CLAIM_DATA, "volume failover", HINT_CLAIM_ACCEPT_LOSS},
    {POD_TEXT_CLAIM_DATA, NULL, HINT_CLAIM_BUSY},
    {POD_TEXT_CLAIM, POD_TEXT_WAITS_FOR_CSI, HINT_CSI_PROVISIONING},
    {POD_TEXT_NO_NODE, POD_TEXT_UNREGISTERED, HINT_CSI_DRIVER},
    {POD_TEXT_CLAIM, POD_TEXT_WAITS_FOR, HINT_CLAIM_BUSY},
    {POD_TEXT_CLAIM, POD_TEXT_CANNOT_CLONE, HINT_CLAIM_BUSY},
    {POD_TEXT_NO_NODE, POD_TEXT_UNREACHABLE "s", HINT_POD_NODE_DOWN},
    {POD_TEXT_NO_NODE, POD_TEXT_NO_YIELD, HINT_DEVICES_HELD},
    {POD_TEXT_NO_NODE, ": secret \"", HINT_SECRET_MISSING},
    {POD_TEXT_NO_NODE, ": configmap \"", HINT_CONFIGMAP_MISSING},
    {POD_TEXT_NO_NODE, POD_TEXT_QUOTA_TOO_SMALL, HINT_JOB_QUOTA},
    {POD_TEXT_NO_NODE, "ResourceQuota", HINT_POD_QUOTA},
    {POD_TEXT_NO_NODE, POD_TEXT_SHORTAGE, HINT_RESOURCES},
    {POD_TEXT_NO_NODE, POD_TEXT_CORDONED, HINT_CORDONED},
    {POD_TEXT_NO_NODE, POD_TEXT_TAINTED, HINT_TAINTS},
    {POD_TEXT_NO_NODE, "spec.node", HINT_CONSTRAINTS},
    {POD_TEXT_NO_NODE, "ffinity", HINT_CONSTRAINTS},
    {POD_TEXT_NO_NODE, "topologySpread", HINT_CONSTRAINTS},
    {NULL, NULL, HINT_WHY},
};

/* Returns the hint of the first rule that applies. Its key must equal `reason`. If `reason` is
 * NULL, the message must begin with the key instead. */
static enum hint first_match(const struct cause_rule *rule, const char *reason, const char *message)
{
    while ((rule->key != NULL && !(reason != NULL ? string_equal(reason, rule->key)
                                                  : string_has_prefix(message, rule->key))) ||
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
        (struct pod_cause){.hint = first_match(vacancy_rules, NULL, reason), .container = ""};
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
    if (hint == HINT_SPEC)
        hint = first_match(config_rules, NULL, message);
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
