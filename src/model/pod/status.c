#include "model/pod/status.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"

__attribute__((format(printf, 2, 3))) static void set_status(struct pod_state *state,
                                                             const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(state->status, sizeof(state->status), format, arguments);
    va_end(arguments);
}

static void set_terminated(struct pod_state *state, const char *prefix, const json_t *terminated)
{
    const char *reason = field_text(terminated, "reason");
    int64_t signal = field_number(terminated, "signal", 0);
    if (reason[0] != '\0')
        set_status(state, "%s%s", prefix, reason);
    else if (signal != 0)
        set_status(state, "%sSignal:%lld", prefix, (long long)signal);
    else
        set_status(state, "%sExitCode:%lld", prefix,
                   (long long)field_number(terminated, "exitCode", 0));
}

static void count_restarts(struct pod_state *state, const json_t *status, wall_ms_t now_wall_ms,
                           wall_ms_t *last_wall_ms)
{
    wall_ms_t finished_wall_ms = 0;
    state->restarts += field_number(status, "restartCount", 0);
    if (timestamp_parse(field_text(status, "lastState.terminated.finishedAt"), &finished_wall_ms) &&
        finished_wall_ms > *last_wall_ms && now_wall_ms >= finished_wall_ms) {
        *last_wall_ms = finished_wall_ms;
        duration_format(now_wall_ms - finished_wall_ms, state->restarted);
    }
}

const json_t *model_pod_container(const json_t *spec, struct bytes name)
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists[i]))
            if (bytes_equal_string(name, field_text(container, "name")))
                return container;
    return NULL;
}

bool model_container_is_sidecar(const json_t *container)
{
    return string_equal(field_text(container, "restartPolicy"), "Always");
}

/* Counts a sidecar as one of the main containers. Returns true if the sidecar no longer blocks the
 * pod's initialization. */
static bool take_sidecar(struct pod_state *state, const json_t *container, const json_t *status)
{
    if (!model_container_is_sidecar(container))
        return false;
    state->containers_count++;
    if (field_at(status, "state.running") == NULL)
        return state->done; /* It is normal for a sidecar not to run once the pod has finished. */
    state->ready_count += field_true(status, "ready");
    return true;
}

/* Sets the status from the first unfinished init container. Returns false if all have finished. */
static bool take_init(struct pod_state *state, const json_t *pod, wall_ms_t now_wall_ms,
                      wall_ms_t *last_wall_ms)
{
    const json_t *statuses = field_at(pod, "status.initContainerStatuses");
    size_t total = json_array_size(field_at(pod, "spec.initContainers"));
    for (size_t i = 0; i < json_array_size(statuses); i++) {
        const json_t *status = json_array_get(statuses, i);
        const json_t *terminated = field_at(status, "state.terminated");
        const char *waiting = field_text(status, "state.waiting.reason");
        count_restarts(state, status, now_wall_ms, last_wall_ms);
        bool sidecar_started =
            take_sidecar(state, json_array_get(field_at(pod, "spec.initContainers"), i), status);
        if (sidecar_started || (terminated != NULL && field_number(terminated, "exitCode", 0) == 0))
            continue;
        if (terminated != NULL)
            set_terminated(state, "Init:", terminated);
        else if (waiting[0] != '\0' && !string_equal(waiting, "PodInitializing"))
            set_status(state, "Init:%s", waiting);
        else
            set_status(state, "Init:%zu/%zu", i, total);
        return true;
    }
    return false;
}

/* Sets the status from the first waiting or terminated container. Like kubectl, it iterates
 * backward so that the first one wins, but a container that has completed does not hide one that
 * has failed. */
static void take_containers(struct pod_state *state, const json_t *pod, wall_ms_t now_wall_ms,
                            wall_ms_t *last_wall_ms)
{
    const json_t *statuses = field_at(pod, "status.containerStatuses");
    const json_t *failed = NULL;
    bool running = false;
    for (size_t i = json_array_size(statuses); i-- > 0;) {
        const json_t *status = json_array_get(statuses, i);
        const json_t *terminated = field_at(status, "state.terminated");
        const char *waiting = field_text(status, "state.waiting.reason");
        count_restarts(state, status, now_wall_ms, last_wall_ms);
        if (waiting[0] != '\0') {
            set_status(state, "%s", waiting);
        } else if (terminated != NULL) {
            set_terminated(state, "", terminated);
            if (field_number(terminated, "exitCode", 0) != 0)
                failed = terminated;
        } else if (field_at(status, "state.running") != NULL) {
            running = true;
            state->ready_count += field_true(status, "ready");
        }
    }
    if (!string_equal(state->status, "Completed"))
        return;
    if (running && string_equal(field_condition(pod, "Ready"), "True"))
        set_status(state, "Running");
    else if (failed != NULL)
        set_terminated(state, "", failed);
    else if (running)
        set_status(state, "NotReady");
}

static void classify(struct pod_state *state, const char *phase, bool deleting)
{
    static const char *const starting[] = {"Pending", "ContainerCreating", "PodInitializing"};
    bool all_ready = state->ready_count == state->containers_count;
    state->healthy =
        (string_equal(state->status, "Running") && all_ready) || string_equal(phase, "Succeeded");
    state->tone = TONE_BAD;
    if (deleting || string_equal(phase, "Succeeded"))
        state->tone = TONE_DIM;
    else if (state->healthy)
        state->tone = TONE_GOOD;
    else if (string_equal(state->status, "Running") || string_has_prefix(state->status, "Init:"))
        state->tone = TONE_WARN;
    for (size_t i = 0; i < ARRAY_LENGTH(starting); i++)
        if (string_equal(state->status, starting[i]))
            state->tone = TONE_WARN;
}

void pod_state_of(const json_t *pod, wall_ms_t now_wall_ms, struct pod_state *ret_state)
{
    wall_ms_t last_wall_ms = 0;
    const char *phase = field_text(pod, "status.phase");
    const char *reason = field_text(pod, "status.reason");
    bool deleting = field_text(pod, "metadata.deletionTimestamp")[0] != '\0';
    *ret_state = (struct pod_state){
        .containers_count = json_array_size(field_at(pod, "spec.containers")),
        .done = STRING_IS_ONE_OF(phase, "Succeeded", "Failed"),
    };
    set_status(ret_state, "%s", reason[0] != '\0' ? reason : phase[0] != '\0' ? phase : "Unknown");
    /* A pod whose workload was deleted has no spec, only container statuses. */
    if (ret_state->containers_count == 0)
        ret_state->containers_count = json_array_size(field_at(pod, "status.containerStatuses"));
    if (!take_init(ret_state, pod, now_wall_ms, &last_wall_ms))
        take_containers(ret_state, pod, now_wall_ms, &last_wall_ms);
    if (deleting && !ret_state->done)
        set_status(ret_state, "%s", string_equal(reason, "NodeLost") ? "Unknown" : "Terminating");
    classify(ret_state, phase, deleting);
}

const char *pod_state_message(const json_t *pod)
{
    static const char *const lists[] = {"status.initContainerStatuses", "status.containerStatuses"};
    static const char *const places[] = {"state.waiting.message", "state.terminated.message"};
    for (size_t i = 0; i < 2; i++) {
        JSON_ARRAY_FOREACH (status, field_at(pod, lists[i]))
            for (size_t k = 0; k < 2; k++) {
                const char *message = field_text(status, places[k]);
                if (message[0] != '\0')
                    return message;
            }
    }
    const char *message = field_text(pod, "status.message");
    const json_t *ready = field_find(field_at(pod, "status.conditions"), "type", "Ready");
    return message[0] != '\0' ? message : field_text(ready, "message");
}
