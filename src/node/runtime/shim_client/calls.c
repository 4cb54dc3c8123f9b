/* Sends pod and container calls to the shim and handles its replies and events. */
#include <stdio.h>
#include <string.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/runtime/child/step.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/launch/launch_build.h"
#include "src/node/runtime/runtime_internal.h"

struct managed_container *managed_pod_find_container(struct managed_pod *pod, const char *name)
{
    for (size_t i = 0; name != NULL && i < pod->spec.containers_count; i++)
        if (string_equal(pod->spec.containers[i].name, name))
            return pod->containers[i];
    return NULL;
}

static void send_call(const struct managed_pod *pod, const struct shim_message *call,
                      shim_reply_fn *on_reply, void *user)
{
    if (pod->runtime->client != NULL)
        shim_call(pod->runtime->client, call, on_reply, user);
}

static void on_pod_reply(void *user, const struct shim_message *reply, const struct error *error)
{
    managed_pod_on_accepted(user, reply != NULL ? reply->pid : 0, error);
}

void call_start_pod(struct managed_pod *pod)
{
    struct buf body;
    struct arena arena;
    struct launch_pod launch;
    if (pod->runtime->client == NULL)
        return;
    arena_init(&arena, 0);
    launch_build_pod(pod, &arena, &launch);
    buf_init(&body, LAUNCH_BYTES_MAX);
    launch_pod_encode(&launch, &body);
    arena_fini(&arena);
    if (body.overflowed) {
        struct error error;
        buf_fini(&body);
        error_set(
            &error, ERROR_LIMIT,
            "the pod's volumes have too many layers or options; use fewer image or remote volumes");
        managed_pod_on_accepted(pod, 0, &error);
        return;
    }
    const struct shim_message call = {.type = SHIM_START_POD, .body = {body.data, body.size_bytes}};
    send_call(pod, &call, on_pod_reply, pod);
    buf_fini(&body);
    if (pod->until_boot_ms != 0)
        call_limit_pod(pod);
}

void call_limit_pod(const struct managed_pod *pod)
{
    const struct shim_message call = {
        .type = SHIM_LIMIT, .pod_id = pod->spec.id, .until_boot_ms = pod->until_boot_ms};
    send_call(pod, &call, NULL, NULL);
}

static void on_container_reply(void *user, const struct shim_message *reply,
                               const struct error *error)
{
    struct managed_container *container = user;
    if (container->stage != CONTAINER_LAUNCH)
        return;
    if (reply != NULL) {
        container->pid = reply->pid;
        container->started_wall_ms = reply->wall_ms;
    } else if (error->code != ERROR_UNAVAILABLE) {
        struct container_exit end = {.never_started = true, .wall_ms = wall_now_ms()};
        TEXT_COPY(end.message, error->message);
        container_on_exited(container, &end);
    }
}

void call_start_container(struct managed_container *container, const struct buf *launch)
{
    const struct shim_message call = {.type = SHIM_START_CONTAINER,
                                      .body = {launch->data, launch->size_bytes}};
    send_call(container->pod, &call, on_container_reply, container);
}

void call_signal(struct managed_container *container, int signal)
{
    const struct shim_message call = {.type = SHIM_SIGNAL,
                                      .pod_id = container->pod->spec.id,
                                      .name = container_spec(container)->name,
                                      .signal = signal};
    send_call(container->pod, &call, NULL, NULL);
}

static void on_stop_reply(void *user, const struct shim_message *reply, const struct error *error)
{
    /* If the shim is gone, job_clear_pod() kills the pod's cgroup. */
    managed_pod_on_stopped(user);
}

void call_stop_pod(struct managed_pod *pod)
{
    const struct shim_message call = {.type = SHIM_STOP_POD, .pod_id = pod->spec.id};
    send_call(pod, &call, on_stop_reply, pod);
}

void call_forget(struct managed_container *container, uint32_t attempt)
{
    const struct shim_message call = {.type = SHIM_FORGET,
                                      .pod_id = container->pod->spec.id,
                                      .name = container_spec(container)->name,
                                      .attempt = attempt};
    send_call(container->pod, &call, NULL, NULL);
}

/* Returns true, with a message in `text`, if the process failed before execve(). */
static bool read_failure(const struct shim_failure *failure, char *text, size_t size_bytes)
{
    const char *words = string_or_empty(failure->text);
    uint32_t step = failure->step;
    text[0] = 0;
    if (step == STEP_NONE)
        return false;
    if (step == STEP_EXEC || step == STEP_USER || step == STEP_STREAMS)
        snprintf(text, size_bytes, "%s", words); /* The message needs no step name. */
    else
        snprintf(text, size_bytes, "%s: %s", step_name(step), words);
    return true;
}

void calls_read_exit(int wait_status, wall_ms_t wall_ms, const struct shim_failure *failure,
                     struct container_exit *ret_end)
{
    *ret_end = (struct container_exit){.wait_status = wait_status, .wall_ms = wall_ms};
    ret_end->never_started = read_failure(failure, ret_end->message, sizeof(ret_end->message));
    if (failure->step == STEP_EXEC)
        ret_end->cause =
            failure->errnum == ENOENT ? CAUSE_PROGRAM_MISSING : CAUSE_PROGRAM_NOT_EXECUTABLE;
}

static void note_throttle(struct managed_container *container)
{
    container->pod->runtime->log_throttles_count++;
    if (!container->was_throttled)
        managed_pod_mark_dirty(container->pod);
    container->was_throttled = true;
}

static void on_container_event(struct managed_pod *pod, const struct shim_message *event)
{
    struct managed_container *container = managed_pod_find_container(pod, event->name);
    if (container == NULL || container_record(container)->attempt != event->attempt)
        return;
    if (event->type == SHIM_STARTED) {
        container_set_user(container, event->user);
        container_set_running(container, 0, 0);
    } else if (event->type == SHIM_THROTTLED) {
        note_throttle(container);
    } else {
        struct container_exit end;
        calls_read_exit(event->wait_status, event->wall_ms, &event->failure, &end);
        container_on_exited(container, &end);
    }
}

void calls_on_event(void *user, const struct shim_message *event)
{
    struct runtime *runtime = user;
    if (event->type == SHIM_EXEC_EXITED) {
        action_on_exec_exited(runtime, event);
        return;
    }
    struct managed_pod *pod = event->pod_id != NULL ? runtime_find(runtime, event->pod_id) : NULL;
    if (pod == NULL)
        return;
    if (event->type == SHIM_STARTED || event->type == SHIM_EXITED ||
        event->type == SHIM_THROTTLED) {
        on_container_event(pod, event);
    } else if (event->type == SHIM_POD_STARTED) {
        managed_pod_on_started(pod);
    } else if (event->type == SHIM_POD_EXITED) {
        char why[RUNTIME_MESSAGE_BYTES_MAX];
        (void)read_failure(&event->failure, why, sizeof(why));
        managed_pod_on_exited(pod, why);
    }
}
