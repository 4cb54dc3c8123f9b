/* Sends pod and container calls to the shim and handles its replies and events. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "child/step.h"
#include "launch/launch.h"
#include "launch/launch_build.h"
#include "runtime_internal.h"
#include "shim/protocol.h"

static wall_ms_t wall_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (wall_ms_t)now.tv_sec * 1000 + (wall_ms_t)now.tv_nsec / 1000000;
}

struct managed_container *managed_pod_find_container(struct managed_pod *pod, const char *name)
{
    for (size_t i = 0; name != NULL && i < pod->spec.containers_count; i++)
        if (strcmp(pod->spec.containers[i].name, name) == 0)
            return &pod->containers[i];
    return NULL;
}

static void on_pod_reply(void *user, const struct decoded *reply, const struct error *error)
{
    pid_t pid = reply ? (pid_t)decode_u64(reply, SHIM_PID, INT32_MAX) : 0;
    managed_pod_on_accepted(user, pid, error);
}

void call_start_pod(struct managed_pod *pod)
{
    struct shim_call call;
    struct arena arena;
    struct launch_pod launch;
    if (pod->runtime->client == NULL)
        return;
    arena_init(&arena, 0);
    launch_build_pod(pod, &arena, &launch);
    shim_call_begin(pod->runtime->client, &call,
                    launch.users_base != 0 ? SHIM_START_USERNS_POD : SHIM_START_POD);
    encode_map_key_begin(&call.encoder, SHIM_BODY);
    launch_pod_encode(&launch, &call.encoder);
    encode_end(&call.encoder);
    arena_fini(&arena);
    if (call.frame.overflowed) {
        struct error error;
        buf_fini(&call.frame);
        error_set(
            &error, ERROR_LIMIT,
            "the pod's volumes have too many layers or options; use fewer image or NFS volumes");
        managed_pod_on_accepted(pod, 0, &error);
        return;
    }
    shim_call_send(pod->runtime->client, &call, on_pod_reply, pod);
    if (pod->until_boot_ms != 0)
        call_limit_pod(pod);
}

void call_limit_pod(const struct managed_pod *pod)
{
    struct shim_call call;
    if (pod->runtime->client == NULL)
        return;
    shim_call_begin(pod->runtime->client, &call, SHIM_LIMIT);
    encode_text(&call.encoder, SHIM_POD, pod->spec.id);
    encode_u64(&call.encoder, SHIM_UNTIL, pod->until_boot_ms);
    shim_call_send(pod->runtime->client, &call, NULL, NULL);
}

static void on_container_reply(void *user, const struct decoded *reply, const struct error *error)
{
    struct managed_container *container = user;
    if (container->stage != CONTAINER_LAUNCH)
        return;
    if (reply != NULL) {
        container->pid = (pid_t)decode_u64(reply, SHIM_PID, INT32_MAX);
        container->started_wall_ms = decode_u64(reply, SHIM_WALL, UINT64_MAX);
    } else if (error->code != ERROR_UNAVAILABLE) {
        struct container_exit end = {.never_started = true, .wall_ms = wall_now_ms()};
        snprintf(end.message, sizeof(end.message), "%s", error->message);
        container_on_exited(container, &end);
    }
}

void call_start_container(struct managed_container *container, const struct buf *launch)
{
    struct shim_client *client = container->pod->runtime->client;
    struct shim_call call;
    if (client == NULL)
        return;
    shim_call_begin(client, &call, SHIM_START_CONTAINER);
    encode_raw(&call.encoder, SHIM_BODY, launch);
    shim_call_send(client, &call, on_container_reply, container);
}

void call_signal(struct managed_container *container, int signal)
{
    struct shim_client *client = container->pod->runtime->client;
    struct shim_call call;
    if (client == NULL)
        return;
    shim_call_begin(client, &call, SHIM_SIGNAL);
    encode_text(&call.encoder, SHIM_POD, container->pod->spec.id);
    encode_text(&call.encoder, SHIM_NAME, container_spec(container)->name);
    encode_u64(&call.encoder, SHIM_SIGNAL_NUMBER, (uint64_t)signal);
    shim_call_send(client, &call, NULL, NULL);
}

static void on_stop_reply(void *user, const struct decoded *reply, const struct error *error)
{
    (void)reply;
    (void)error; /* If the shim is gone, the clear job kills through the cgroup. */
    managed_pod_on_stopped(user);
}

void call_stop_pod(struct managed_pod *pod)
{
    struct shim_call call;
    shim_call_begin(pod->runtime->client, &call, SHIM_STOP_POD);
    encode_text(&call.encoder, SHIM_POD, pod->spec.id);
    shim_call_send(pod->runtime->client, &call, on_stop_reply, pod);
}

void call_forget(struct managed_container *container, uint32_t attempt)
{
    struct shim_client *client = container->pod->runtime->client;
    struct shim_call call;
    if (client == NULL)
        return;
    shim_call_begin(client, &call, SHIM_FORGET);
    encode_text(&call.encoder, SHIM_POD, container->pod->spec.id);
    encode_text(&call.encoder, SHIM_NAME, container_spec(container)->name);
    encode_u64(&call.encoder, SHIM_ATTEMPT, attempt);
    shim_call_send(client, &call, NULL, NULL);
}

/* Returns true, with a message in `text`, if the process failed before execve(). */
static bool read_failure(const struct decoded *from, char *text, size_t size_bytes)
{
    char words[STEP_TEXT_BYTES_MAX];
    uint32_t step = (uint32_t)decode_u64(from, SHIM_STEP, UINT32_MAX);
    decode_text_into(from, SHIM_TEXT, words, sizeof(words));
    text[0] = 0;
    if (step == STEP_NONE)
        return false;
    if (step == STEP_EXEC || step == STEP_USER)
        snprintf(text, size_bytes, "%s", words); /* The message needs no step name. */
    else
        snprintf(text, size_bytes, "%s: %s", step_name(step), words);
    return true;
}

void calls_read_exit(const struct decoded *from, uint32_t wall_key, struct container_exit *ret_end)
{
    *ret_end = (struct container_exit){.wall_ms = decode_u64(from, wall_key, UINT64_MAX)};
    ret_end->wait_status = (int)decode_u64(from, SHIM_STATUS, INT32_MAX);
    ret_end->never_started = read_failure(from, ret_end->message, sizeof(ret_end->message));
}

static void on_container_event(struct managed_pod *pod, uint64_t type, const struct decoded *event)
{
    struct managed_container *container =
        managed_pod_find_container(pod, decode_text(event, SHIM_NAME));
    uint64_t attempt = decode_u64(event, SHIM_ATTEMPT, UINT32_MAX);
    if (container == NULL || container_record(container)->attempt != attempt)
        return;
    if (type == SHIM_STARTED) {
        container_set_running(container, 0, 0);
    } else {
        struct container_exit end;
        calls_read_exit(event, SHIM_WALL, &end);
        container_on_exited(container, &end);
    }
}

void calls_on_event(void *user, uint64_t type, const struct decoded *event)
{
    struct runtime *runtime = user;
    if (type == SHIM_EXEC_EXITED) {
        action_on_exec_exited(runtime, event);
        return;
    }
    const char *id = decode_text(event, SHIM_POD);
    struct managed_pod *pod = id ? runtime_find(runtime, id) : NULL;
    if (pod == NULL)
        return;
    if (type == SHIM_STARTED || type == SHIM_EXITED) {
        on_container_event(pod, type, event);
    } else if (type == SHIM_POD_STARTED) {
        managed_pod_on_started(pod);
    } else if (type == SHIM_POD_EXITED) {
        char why[RUNTIME_MESSAGE_BYTES_MAX];
        (void)read_failure(event, why, sizeof(why));
        managed_pod_on_exited(pod, why);
    }
}
