/* Stops a container: waits for open requests if the pod asks for that, runs preStop, sends the stop
 * signal, and sends SIGKILL after the grace period. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/lifecycle/open_requests.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/storage/unreachable_file_server.h"
#include "src/node/runtime/volumes/driver.h"

/* As with the kubelet, a container gets this long to exit even if preStop used up its grace period.
 */
#define AFTER_HOOK_MS_MIN 2000
#define HANDLER_POLL_MS   200

static uint64_t now_ms(const struct managed_container *container)
{
    return uv_now(container->pod->runtime->loop);
}

static void arm(struct managed_container *container)
{
    uint64_t now = now_ms(container);
    uint64_t left_ms = container->stop_deadline_ms > now ? container->stop_deadline_ms - now : 0;
    if (container->stop == STOP_TERM && container->awaits_handler && left_ms > HANDLER_POLL_MS)
        left_ms = HANDLER_POLL_MS;
    if (container->stop == STOP_REQUESTS && left_ms > OPEN_REQUESTS_POLL_MS)
        left_ms = OPEN_REQUESTS_POLL_MS;
    deadline_set(&container->pod->runtime->deadlines, &container->timer, left_ms);
}

/* Sends SIGKILL. Repeats on a timer while a file server keeps the container from exiting. */
static void send_kill(struct managed_container *container)
{
    struct runtime *runtime = container->pod->runtime;
    bool again = container->stop == STOP_KILL;
    container->stop = STOP_KILL;
    action_cancel(container->hook);
    container->hook = NULL;
    deadline_cancel(&runtime->deadlines, &container->timer);
    call_signal(container, SIGKILL);
    const struct runtime_pod *spec = &container->pod->spec;
    if (volume_find_remote(spec->volumes, spec->volumes_count) == NULL)
        return;
    if (again)
        remote_abort_requests(container->pod);
    deadline_set(&runtime->deadlines, &container->timer, REMOTE_FLUSH_TIMEOUT_MS);
}

static int stop_signal(const struct managed_container *container)
{
    int signal = container_spec(container)->stop_signal;
    return signal ? signal : SIGTERM;
}

/* Returns true only if the main process is known to have no handler for its stop signal. */
static bool lacks_handler(const struct managed_container *container)
{
    static const char field[] = "\nSigCgt:";
    char path[64], status[4096];
    TEXT_FORMAT(path, "/proc/%d/status", (int)container->pid);
    const char *line =
        file_read_string(AT_FDCWD, path, status, sizeof(status)) > 0 ? strstr(status, field) : NULL;
    return line != NULL &&
           !(strtoull(line + strlen(field), NULL, 16) >> (stop_signal(container) - 1) & 1);
}

/* The kernel discards a signal to PID 1 that has no handler (pid_namespaces(7)), so a program that
 * is still starting would run until SIGKILL. It gets the signal again once it has a handler. The
 * first signal is sent regardless, because an init such as tini uses sigwait(3) instead. */
static void send_term(struct managed_container *container)
{
    container->stop = STOP_TERM;
    container->awaits_handler = lacks_handler(container);
    call_signal(container, stop_signal(container));
    arm(container);
}

static void stop_after_hook(struct managed_container *container)
{
    action_cancel(container->hook);
    container->hook = NULL;
    if (container->stop_deadline_ms < now_ms(container) + AFTER_HOOK_MS_MIN)
        container->stop_deadline_ms = now_ms(container) + AFTER_HOOK_MS_MIN;
    send_term(container);
}

static void on_hook_done(void *user, const struct action_result *result)
{
    struct managed_container *container = user;
    /* A failed preStop hook does not prevent the stop (Kubernetes, container lifecycle hooks). */
    container->hook = NULL;
    stop_after_hook(container);
}

/* The last seconds of the grace period are left for the container to exit. A container that is
 * only restarted, or whose pod is evicted for using up the node, does not wait. */
static bool awaits_requests(struct managed_container *container)
{
    struct managed_pod *pod = container->pod;
    return pod->spec.idle_connection_ms > 0 && pod->record.stopping &&
           !container_spec(container)->sidecar &&
           now_ms(container) + OPEN_REQUESTS_POLL_MS + AFTER_HOOK_MS_MIN <=
               container->stop_deadline_ms &&
           open_requests_remain(pod);
}

static void continue_stop(struct managed_container *container)
{
    const struct runtime_action *hook = &container_spec(container)->pre_stop;
    const uint64_t now = now_ms(container), deadline_ms = container->stop_deadline_ms;
    if (awaits_requests(container)) {
        container->stop = STOP_REQUESTS;
    } else if (hook->kind == RUNTIME_ACTION_NONE || deadline_ms <= now) {
        send_term(container);
        return;
    } else {
        container->stop = STOP_HOOK;
        container->hook = action_start(container, "preStop", hook, (uint32_t)(deadline_ms - now),
                                       on_hook_done, container);
    }
    arm(container);
}

static void begin(struct managed_container *container, uint32_t grace_ms)
{
    container->stop_deadline_ms = now_ms(container) + grace_ms;
    probes_stop(container);
    action_cancel(container->hook); /* Cancel any running postStart hook. */
    container->hook = NULL;
    if (grace_ms == 0)
        send_kill(container);
    else
        continue_stop(container);
}

/* The program may already run, so it must get its hook and its signal. Until then, only the end of
 * the grace period kills the container. */
static void await_launch(struct managed_container *container, uint32_t grace_ms)
{
    const uint64_t deadline_ms = now_ms(container) + grace_ms;
    if (container->stop != STOP_NOT && container->stop_deadline_ms <= deadline_ms)
        return;
    container->stop_deadline_ms = deadline_ms;
    if (container->stop != STOP_KILL) {
        container->stop = STOP_LAUNCH;
        arm(container);
    }
}

void container_stop_launched(struct managed_container *container)
{
    const uint64_t now = now_ms(container), deadline_ms = container->stop_deadline_ms;
    if (container->stop == STOP_LAUNCH)
        begin(container, deadline_ms > now ? (uint32_t)(deadline_ms - now) : 0);
}

void container_stop(struct managed_container *container, uint32_t grace_ms)
{
    switch (container->stage) {
    case CONTAINER_PREPARE:
        container_record(container)->begun = false;
        container->epoch++;
        container->stage = CONTAINER_DONE;
        return;
    case CONTAINER_WAIT:
    case CONTAINER_BACKOFF:
        deadline_cancel(&container->pod->runtime->deadlines, &container->timer);
        container->stage = CONTAINER_DONE;
        return;
    case CONTAINER_LAUNCH:
        await_launch(container, grace_ms);
        return;
    case CONTAINER_RUN:
        if (container->stop == STOP_NOT) {
            begin(container, grace_ms);
        } else if (grace_ms == 0 && container->stop < STOP_TERM) {
            send_kill(container);
        } else if (now_ms(container) + grace_ms < container->stop_deadline_ms) {
            container->stop_deadline_ms = now_ms(container) + grace_ms;
            if (container->stop == STOP_REQUESTS)
                continue_stop(container);
            else if (container->stop != STOP_KILL)
                arm(container);
        }
        return;
    case CONTAINER_FINISH:
    case CONTAINER_DONE:
        return;
    }
}

void container_stop_expired(struct managed_container *container)
{
    bool polls = container->stop == STOP_TERM && container->awaits_handler &&
                 now_ms(container) < container->stop_deadline_ms;
    if (container->stop == STOP_REQUESTS)
        continue_stop(container);
    else if (container->stop == STOP_HOOK)
        stop_after_hook(container);
    else if (polls && lacks_handler(container))
        arm(container);
    else if (polls)
        send_term(container);
    else if (container->stop != STOP_NOT)
        send_kill(container);
}

void container_stop_again(struct managed_container *container)
{
    if (container->stop == STOP_TERM)
        send_term(container);
    else if (container->stop == STOP_KILL)
        call_signal(container, SIGKILL);
}

void container_stop_forget(struct managed_container *container)
{
    action_cancel(container->hook);
    container->hook = NULL;
    container->stop = STOP_NOT;
}
