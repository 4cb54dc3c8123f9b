/* The container state machine: start, exit, backoff and restart. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include <sys/wait.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "src/node/runtime/policy/pod_phase.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/storage/host_paths.h"

#define CALLER_POLL_MS 200

static void on_timer(void *user);

const struct runtime_container *container_spec(const struct managed_container *container)
{
    return &container->pod->spec.containers[container->index];
}

struct container_record *container_record(const struct managed_container *container)
{
    return &container->pod->record.containers[container->index];
}

static struct runtime *runtime_of(const struct managed_container *container)
{
    return container->pod->runtime;
}

struct managed_container *container_new(struct managed_pod *pod, size_t index)
{
    struct managed_container *container = MEM_NEW(struct managed_container);
    *container = (struct managed_container){.pod = pod, .index = index};
    deadline_init(&container->timer, on_timer, container);
    return container;
}

/* Cancels the container's timers, probes and hooks. */
static void cancel_callbacks(struct managed_container *container)
{
    deadline_cancel(&runtime_of(container)->deadlines, &container->timer);
    probes_stop(container);
    container_stop_forget(container);
    container->ready = false;
    container->startup_passed = false;
}

void container_free(struct managed_container *container)
{
    cancel_callbacks(container);
    if (runtime_of(container)->client != NULL)
        shim_client_forget(runtime_of(container)->client, container);
    meter_fini(&container->meter);
    mem_free(container->termination_message);
    mem_free(container->user);
    mem_free(container->resize_error);
    mem_free(container);
}

bool container_is_settled(const struct managed_container *container)
{
    return container->stage == CONTAINER_WAIT || container->stage == CONTAINER_BACKOFF ||
           container->stage == CONTAINER_DONE;
}

static void wait_and_retry(struct managed_container *container, const char *reason,
                           enum cause cause, const char *message, uint32_t delay_ms)
{
    container->stage = CONTAINER_BACKOFF;
    TEXT_COPY(container->reason, reason);
    TEXT_COPY(container->message, message);
    container->cause = cause;
    deadline_set(&runtime_of(container)->deadlines, &container->timer, delay_ms);
}

static int ask_caller(struct managed_container *container, struct error *error)
{
    const struct runtime_callbacks *callbacks = &runtime_of(container)->callbacks;
    const struct runtime_pod *spec = &container->pod->spec;
    if (callbacks->confirm_volumes != NULL &&
        callbacks->confirm_volumes(callbacks->user, spec, error) < 0)
        return -1;
    if (!container_record(container)->has_last ||
        container_spec(container)->allocated_devices_count == 0 ||
        callbacks->prepare_devices == NULL)
        return 0;
    return callbacks->prepare_devices(callbacks->user, spec, container->index, error);
}

/* Returns false if the container must wait for its volumes or devices. */
static bool may_launch(struct managed_container *container)
{
    struct error error = ERROR_INIT;
    if (ask_caller(container, &error) == 0)
        return true;
    if (container->stage == CONTAINER_FINISH)
        job_save_record(container->pod, container);
    if (container->stage != CONTAINER_BACKOFF || !string_equal(container->message, error.message))
        managed_pod_mark_dirty(container->pod);
    wait_and_retry(container, "ContainerCreating", error.cause, error.message, CALLER_POLL_MS);
    return false;
}

void container_start(struct managed_container *container)
{
    struct container_record *record = container_record(container);
    ASSERT(container->pod->stage == POD_UP);
    if (!may_launch(container))
        return;
    if (record->begun) {
        record->attempt++;
        record->restart_count++;
    }
    record->begun = true;
    record->ended = false;
    record->final = false;
    record->awaits_post_start = container_spec(container)->post_start.kind != RUNTIME_ACTION_NONE;
    record->startup_passed = record->ready = false;
    record->size = CONTAINER_SIZE_OF(container_spec(container)->resources);
    container->reason[0] = 0;
    container->message[0] = 0;
    container->stop_reason[0] = 0;
    container->stop = STOP_NOT;
    container->pid = 0;
    container->stage = CONTAINER_PREPARE;
    managed_pod_mark_dirty(container->pod);
    job_prepare_container(container);
}

void container_prepared(struct managed_container *container, uint32_t epoch, struct buf *launch,
                        const struct error *error)
{
    struct container_record *record = container_record(container);
    if (container->epoch == epoch && error != NULL) {
        struct backoff backoff = {record->backoff_ms};
        uint32_t delay_ms = backoff_after(&backoff, &runtime_of(container)->backoff, 0);
        if (delay_ms == 0)
            delay_ms = backoff_after(&backoff, &runtime_of(container)->backoff, 0);
        record->backoff_ms = backoff.next_ms;
        record->begun = false; /* Retry with the same attempt number. */
        wait_and_retry(container, "CreateContainerError", error->cause, error->message, delay_ms);
        managed_pod_check(container->pod);
    } else if (container->epoch == epoch) {
        container->stage = CONTAINER_LAUNCH;
        call_start_container(container, launch);
        container->is_launch_slow = false;
        deadline_set(&runtime_of(container)->deadlines, &container->timer, RUNTIME_SLOW_PATH_MS);
    }
    buf_fini(launch);
}

void container_set_running(struct managed_container *container, pid_t pid,
                           wall_ms_t started_wall_ms)
{
    if (container->stage != CONTAINER_LAUNCH)
        return;
    container->stage = CONTAINER_RUN;
    container->message[0] = 0;
    meter_restart(&container->meter);
    if (pid > 0)
        container->pid = pid;
    if (started_wall_ms > 0)
        container->started_wall_ms = started_wall_ms;
    if (container->stop == STOP_NOT)
        deadline_cancel(&runtime_of(container)->deadlines, &container->timer);
    probes_start(container);
    container_stop_launched(container);
    managed_pod_mark_dirty(container->pod);
    resize_check(container->pod);
}

void container_set_user(struct managed_container *container, const char *user)
{
    mem_free(container->user);
    container->user =
        user != NULL ? mem_strndup(user, strnlen(user, RUNTIME_USER_BYTES_MAX - 1)) : NULL;
}

void container_on_exited(struct managed_container *container, const struct container_exit *end)
{
    if (container->stage != CONTAINER_LAUNCH && container->stage != CONTAINER_RUN)
        return;
    bool killed_by_us = container->stop == STOP_KILL;
    cancel_callbacks(container);
    container->end = *end;
    container->end.killed_by_us = killed_by_us;
    container->stage = CONTAINER_FINISH;
    deadline_set(&runtime_of(container)->deadlines, &container->timer, RUNTIME_TRANSIENT_MS_MAX);
    job_finish_container(container);
}

/* Fills in `record->last` for the attempt that exited. */
static void record_exit(struct managed_container *container, bool had_oom_kills,
                        const char *last_line)
{
    struct container_record *record = container_record(container);
    struct runtime_termination *last = &record->last;
    const struct container_exit *end = &container->end;
    *last = (struct runtime_termination){.finished_wall_ms = end->wall_ms};
    if (end->never_started && end->killed_by_us && WIFSIGNALED(end->wait_status)) {
        decide_termination(end->wait_status, had_oom_kills, true, last);
        TEXT_FORMAT(last->message, "the container was stopped before its program had started");
        last->cause = CAUSE_NONE;
    } else if (end->never_started) {
        last->exit_code = 128;
        TEXT_FORMAT(last->reason, "StartError");
        TEXT_COPY(last->message,
                  container->stop_reason[0] != 0 ? container->stop_reason : end->message);
        last->cause = container->stop_reason[0] != 0 ? container->stop_cause : end->cause;
    } else {
        decide_termination(end->wait_status, had_oom_kills, end->killed_by_us, last);
        last->started_wall_ms = container->started_wall_ms;
        if (container->stop_reason[0] != 0) {
            TEXT_COPY(last->message, container->stop_reason);
            last->cause = container->stop_cause;
        }
        if (last->message[0] == 0)
            TEXT_COPY(last->message, last_line);
    }
    /* An eviction may also interrupt the container's start. */
    if (container->pod->record.evicted[0] != 0) {
        TEXT_COPY(last->reason, managed_pod_evicted_reason(container->pod));
        TEXT_COPY(last->message, container->pod->record.evicted);
        last->cause = container->pod->record.eviction_cause;
    }
    record->has_last = true;
    record->ended = true;
}

/* Formats the CrashLoopBackOff message. */
static void describe_backoff(const struct managed_container *container, uint32_t delay_ms,
                             char *message, size_t size_bytes)
{
    const struct runtime_termination *last = &container_record(container)->last;
    int chars = snprintf(message, size_bytes, "back-off %u s restarting failed container %s",
                         delay_ms / 1000, container_spec(container)->name);
    if (!container->end.never_started)
        snprintf(message + chars, size_bytes - (size_t)chars, " (exit code %d)", last->exit_code);
}

/* Returns true if the container should restart after its recorded exit. */
static bool runs_again(const struct managed_container *container)
{
    const struct managed_pod *pod = container->pod;
    const struct runtime_container *spec = container_spec(container);
    if (managed_pod_is_terminating(pod) || spec->ephemeral != NULL)
        return false;
    if (spec->sidecar)
        return !managed_pod_main_finished(pod);
    /* The runtime has stopped it, so its exit code says nothing. */
    if (shared_network_is_lost(pod))
        return pod->spec.restart_policy != RUNTIME_RESTART_NEVER;
    const struct container_record *record = container_record(container);
    const bool has_restarts_left =
        pod->spec.restarts_max == 0 || record->restart_count < pod->spec.restarts_max;
    return resize_needs_restart(container) ||
           (has_restarts_left &&
            decide_restart(pod->spec.restart_policy, spec->init_container, record->last.exit_code));
}

void container_finished(struct managed_container *container, uint32_t epoch, bool had_oom_kills,
                        const char *last_line)
{
    struct container_record *record = container_record(container);
    struct managed_pod *pod = container->pod;
    if (container->epoch != epoch)
        return;
    deadline_cancel(&runtime_of(container)->deadlines, &container->timer);
    record_exit(container, had_oom_kills, last_line);
    bool again = runs_again(container);
    uint32_t delay_ms = 0;
    if (again && !resize_needs_restart(container)) {
        struct backoff backoff = {record->backoff_ms};
        wall_ms_t ended_ms = container->end.wall_ms;
        uint64_t ran_ms = container->end.never_started || ended_ms < container->started_wall_ms
                              ? 0
                              : ended_ms - container->started_wall_ms;
        delay_ms = backoff_after(&backoff, &runtime_of(container)->backoff, ran_ms);
        record->backoff_ms = backoff.next_ms;
    }
    record->final = !again;
    if (again && shared_network_is_lost(pod)) {
        container->stage = CONTAINER_WAIT; /* It starts in the next sandbox. */
        job_save_record(pod, container);
    } else if (again && delay_ms == 0 && pod->stage == POD_UP) {
        container_start(
            container); /* Also writes the record and replaces the shim's old instance. */
    } else if (again) {
        char message[RUNTIME_MESSAGE_BYTES_MAX];
        describe_backoff(container, delay_ms, message, sizeof(message));
        wait_and_retry(container, "CrashLoopBackOff", CAUSE_NONE, message, delay_ms);
        job_save_record(pod, container);
    } else {
        container->stage = CONTAINER_DONE;
        job_save_record(pod, container);
    }
    managed_pod_check(pod);
}

static void record_unknown_exit(struct managed_container *container, const char *why)
{
    struct container_record *record = container_record(container);
    record->last = (struct runtime_termination){.exit_code = 137, .signal = SIGKILL};
    record->last.started_wall_ms = container->started_wall_ms;
    TEXT_FORMAT(record->last.reason, "ContainerStatusUnknown");
    TEXT_COPY(record->last.message, why);
    record->has_last = true;
    record->ended = true;
}

void container_on_lost(struct managed_container *container, const char *why)
{
    struct container_record *record = container_record(container);
    const struct runtime_container *spec = container_spec(container);
    bool init = spec->init_container && !spec->sidecar;
    cancel_callbacks(container);
    container->epoch++;
    switch (container->stage) {
    case CONTAINER_LAUNCH:
    case CONTAINER_RUN:
    case CONTAINER_FINISH:
        record_unknown_exit(container, why);
        record->final = !runs_again(container);
        container->stage = record->final ? CONTAINER_DONE : CONTAINER_WAIT;
        break;
    case CONTAINER_PREPARE:
        record->begun = false;
        container->stage = CONTAINER_WAIT;
        break;
    case CONTAINER_BACKOFF:
        container->stage = CONTAINER_WAIT;
        break;
    case CONTAINER_DONE:
        /* Init containers run again in a new sandbox. */
        if (init && record->last.exit_code == 0) {
            record->final = false;
            container->stage = CONTAINER_WAIT;
        }
        break;
    case CONTAINER_WAIT:
        break;
    }
    container->reason[0] = 0;
    container->message[0] = 0;
}

static void on_slow_launch(struct managed_container *container)
{
    host_paths_blame(container->pod, container_spec(container), container->message);
    container->cause = CAUSE_NONE;
    managed_pod_mark_dirty(container->pod);
    if (!container->is_launch_slow) {
        container->is_launch_slow = true;
        deadline_set(&runtime_of(container)->deadlines, &container->timer,
                     RUNTIME_START_MS_MAX - RUNTIME_SLOW_PATH_MS);
        return;
    }
    TEXT_FORMAT(container->stop_reason, "the program did not start within %d s%s%.200s",
                RUNTIME_START_MS_MAX / 1000, container->message[0] != 0 ? "; " : "",
                container->message);
    utf8_repair(container->stop_reason);
    container->stop_cause = CAUSE_NONE;
    call_signal(container, SIGKILL);
}

static void on_timer(void *user)
{
    struct managed_container *container = user;
    switch (container->stage) {
    case CONTAINER_BACKOFF:
        if (container->pod->stage == POD_UP &&
            !(container_spec(container)->sidecar && managed_pod_main_finished(container->pod)))
            container_start(container);
        return;
    case CONTAINER_LAUNCH:
        if (container->stop != STOP_NOT)
            container_stop_expired(container);
        else
            on_slow_launch(container);
        return;
    case CONTAINER_FINISH: /* The pod must not stay Ready while the worker is busy. */
        managed_pod_mark_dirty(container->pod);
        return;
    case CONTAINER_RUN:
        container_stop_expired(container);
        return;
    default:
        return;
    }
}
