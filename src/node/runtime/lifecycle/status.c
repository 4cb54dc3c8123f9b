/* Builds pod status snapshots and reports changes, at most once per event loop iteration. */
#include <stdio.h>

#include "base/status/cause.h"
#include "base/status/log_throttle.h"
#include "base/text.h"
#include "src/node/runtime/lifecycle/finished_pods.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "src/node/runtime/policy/pod_phase.h"
#include "src/node/runtime/runtime_internal.h"

void managed_pod_mark_dirty(struct managed_pod *pod)
{
    struct runtime *runtime = pod->runtime;
    if (pod->is_dirty || runtime->closing)
        return;
    pod->is_dirty = true;
    TAILQ_INSERT_TAIL(&runtime->dirty, pod, in_dirty);
    if (!runtime->dirty_timer.is_set)
        deadline_set(&runtime->deadlines, &runtime->dirty_timer, 0);
}

void status_flush(void *user)
{
    struct runtime *runtime = user;
    struct managed_pod *pod;
    /* Changes made by the callbacks are reported in the next iteration. */
    struct pod_dirty now = TAILQ_HEAD_INITIALIZER(now);
    TAILQ_CONCAT(&now, &runtime->dirty, in_dirty);
    while ((pod = TAILQ_FIRST(&now)) != NULL) {
        TAILQ_REMOVE(&now, pod, in_dirty);
        pod->is_dirty = false;
        if (pod->adopting || (pod->is_retired && !pod->gone))
            continue;
        logs_pod_changed(pod);
        struct runtime_status status;
        status_fill(pod, &status);
        if (!status.is_transient)
            deadline_cancel(&runtime->deadlines, &pod->transient_timer);
        if (pod->is_retired) {
            status.containers_count = 0;
            retired_note_gone(runtime, pod->spec.id);
        }
        if (runtime->callbacks.on_status != NULL)
            runtime->callbacks.on_status(runtime->callbacks.user, &status);
        if (pod->gone) {
            managed_pod_free(pod);
            runtime_check_quit(runtime);
        }
    }
}

static enum container_outcome outcome_of(const struct managed_container *container)
{
    const struct container_record *record = container_record(container);
    switch (container->stage) {
    case CONTAINER_RUN:
    case CONTAINER_FINISH:
        return OUTCOME_ACTIVE;
    case CONTAINER_DONE:
        if (!record->has_last)
            return OUTCOME_NOT_STARTED;
        return record->last.exit_code == 0 ? OUTCOME_SUCCEEDED : OUTCOME_FAILED;
    case CONTAINER_WAIT:
    case CONTAINER_PREPARE:
    case CONTAINER_LAUNCH:
    case CONTAINER_BACKOFF:
        break;
    }
    return record->has_last ? OUTCOME_ACTIVE : OUTCOME_NOT_STARTED;
}

static bool init_pending(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (pod->spec.containers[i].ephemeral != NULL)
            continue;
        else if (pod->spec.containers[i].sidecar
                     ? !pod->containers[i]->startup_passed
                     : pod->spec.containers[i].init_container &&
                           (pod->containers[i]->stage != CONTAINER_DONE ||
                            pod->record.containers[i].last.exit_code != 0))
            return true;
    return false;
}

static void fill_waiting(const struct managed_container *container,
                         struct runtime_container_status *status)
{
    const struct managed_pod *pod = container->pod;
    status->state = RUNTIME_CONTAINER_WAITING;
    const char *reason = container->reason;
    if (reason[0] == 0 && pod->record.evicted[0] != 0)
        reason = managed_pod_evicted_reason(pod);
    if (reason[0] == 0)
        reason = !container_spec(container)->init_container && init_pending(pod)
                     ? "PodInitializing"
                     : "ContainerCreating";
    TEXT_COPY(status->reason, reason);
    TEXT_COPY(status->message, container->message[0] ? container->message : pod->message);
    status->cause = container->message[0] ? container->cause
                    : pod->message[0]     ? pod->cause
                                          : CAUSE_NONE;
}

static void set_message(struct runtime_container_status *status, enum cause cause,
                        const char *message)
{
    TEXT_COPY(status->message, message);
    status->cause = cause;
}

/* Shows why a running container is not ready, or else its most important warning. */
static void explain_running(const struct managed_container *container,
                            struct runtime_container_status *status)
{
    if (container->message[0] != 0)
        set_message(status, container->cause, container->message);
    else if (!status->ready)
        return;
    else if (container->probe_warning[0] != 0)
        set_message(status, CAUSE_PROBE_WARNING, container->probe_warning);
    else if (container->pod->warning[0] != 0)
        set_message(status, CAUSE_FILES_KEPT, container->pod->warning);
    else if (container->was_throttled)
        set_message(status, CAUSE_LOGS_THROTTLED, LOG_THROTTLE_MESSAGE);
}

/* Returns the container's full termination message, unless another message, such as an eviction
 * reason, has replaced it. */
static const char *termination_message_of(const struct managed_container *container)
{
    const struct runtime_termination *last = &container_record(container)->last;
    bool is_current = container->termination_message != NULL && last->exit_code == 0 &&
                      string_has_prefix(container->termination_message, last->message);
    return is_current ? container->termination_message : "";
}

static void fill_container(const struct managed_container *container,
                           struct runtime_container_status *status)
{
    const struct container_record *record = container_record(container);
    *status = (struct runtime_container_status){
        .name = container_spec(container)->name,
        .allocated_devices = container_spec(container)->allocated_devices,
        .allocated_devices_count = container_spec(container)->allocated_devices_count,
        .init_container = container_spec(container)->init_container,
        .ephemeral = container_spec(container)->ephemeral,
        .restart_count = record->restart_count,
        .has_terminated = record->has_last,
        .last = record->last,
        .termination_message = termination_message_of(container),
        .user = string_or_empty(container->user),
        .has_size = container->pod->spec.is_resized,
        .size = resize_actual_size(container),
        .resize_error = string_or_empty(container->resize_error),
    };
    switch (container->stage) {
    case CONTAINER_RUN:
    case CONTAINER_FINISH:
        status->state = RUNTIME_CONTAINER_RUNNING;
        status->pid = container->pid;
        status->started_wall_ms = container->started_wall_ms;
        status->started = container->startup_passed;
        status->ready = container->ready && !managed_pod_is_terminating(container->pod);
        explain_running(container, status);
        return;
    case CONTAINER_DONE:
        if (record->has_last) {
            status->state = RUNTIME_CONTAINER_TERMINATED;
            return;
        }
        fill_waiting(container, status);
        return;
    case CONTAINER_PREPARE:
    case CONTAINER_LAUNCH:
        /* As in Kubernetes, a restart counts once the new process exists. */
        status->restart_count -= record->restart_count > 0;
        fill_waiting(container, status);
        return;
    case CONTAINER_WAIT:
    case CONTAINER_BACKOFF:
        fill_waiting(container, status);
        return;
    }
}

static bool is_transient(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (pod->containers[i]->stage > CONTAINER_LAUNCH || pod->record.containers[i].has_last)
            return false;
    return pod->transient_timer.is_set && pod->reason[0] == 0 && !managed_pod_is_terminating(pod);
}

void status_fill(const struct managed_pod *pod, struct runtime_status *ret_status)
{
    enum container_outcome outcomes[RUNTIME_CONTAINERS_MAX];
    struct runtime_container_status *statuses = pod->runtime->statuses;
    bool ready = pod->stage == POD_UP;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        fill_container(pod->containers[i], &statuses[i]);
        outcomes[i] = outcome_of(pod->containers[i]);
        if (pod->spec.containers[i].ephemeral == NULL &&
            (!pod->spec.containers[i].init_container || pod->spec.containers[i].sidecar) &&
            !statuses[i].ready)
            ready = false;
    }
    *ret_status = (struct runtime_status){
        .id = pod->spec.id,
        .tag = pod->tag.data,
        .tag_bytes = pod->tag.size_bytes,
        .phase = decide_phase(pod->spec.containers, outcomes, pod->spec.containers_count),
        .ready = ready,
        .terminating = pod->record.stopping,
        .gone = pod->gone,
        .is_at_rest = pod->stage == POD_REST,
        .is_transient = is_transient(pod),
        .ip = shared_network_address(pod),
        .started_wall_ms = pod->record.started_wall_ms,
        .containers = statuses,
        .containers_count = pod->spec.containers_count,
    };
    const char *reason = pod->record.stopping ? pod->record.stop_reason : pod->reason;
    const char *message = pod->message;
    ret_status->cause = message[0] != 0 ? pod->cause : CAUSE_NONE;
    if (pod->record.evicted[0] != 0 && !pod->record.stopping) {
        reason = managed_pod_evicted_reason(pod);
        message = pod->record.evicted;
        ret_status->cause = pod->record.eviction_cause;
        if (pod->stage != POD_UP || ret_status->phase == RUNTIME_PHASE_SUCCEEDED)
            ret_status->phase = RUNTIME_PHASE_FAILED;
    }
    TEXT_COPY(ret_status->reason, reason);
    TEXT_COPY(ret_status->message, message);
}
