/* Runs one handler of a probe or hook, with its timeout. Exec sessions and file copies start their
 * processes in the same way. */
#include <stdio.h>

#include <sys/wait.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/status/port_list.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/file.h"
#include "runtime/listening.h"
#include "src/node/runtime/exec/action_internal.h"
#include "src/node/runtime/policy/error_line.h"
#include "src/node/runtime/shim/protocol.h"

/* The shim kills a command at its timeout. One that is stuck in the kernel does not exit even then,
 * so it fails after this much more time. */
#define EXEC_KILL_WAIT_MS 2000

static struct runtime *runtime_of(const struct action_run *run)
{
    return run->container->pod->runtime;
}

void action_free(struct action_run *run)
{
    struct runtime *runtime = runtime_of(run);
    deadline_cancel(&runtime->deadlines, &run->deadline);
    if (run->socket != NULL)
        socket_cancel(run->socket);
    if (runtime->client != NULL)
        shim_client_forget(runtime->client, run);
    fd_close(run->channel_fd);
    for (size_t i = 0; i < run->session_action.argv_count; i++)
        mem_free((char *)(uintptr_t)run->session_action.argv[i]);
    mem_free((void *)(uintptr_t)run->session_action.argv);
    for (size_t i = 0; i < run->settings.env_count; i++)
        mem_free(run->settings.env[i]);
    mem_free(run->settings.env);
    mem_free(run->settings.user);
    mem_free(run->settings.cwd);
    LIST_REMOVE(run, in_runtime);
    mem_free(run);
}

static void finish(struct action_run *run, bool success, int exit_code, const char *message)
{
    struct action_result result = {.success = success,
                                   .exit_code = exit_code,
                                   .http_status = run->http_status,
                                   .cause = run->cause,
                                   .is_inconclusive = run->is_inconclusive};
    action_done_fn *done = run->done;
    void *user = run->user;
    TEXT_COPY(result.message, message);
    action_cancel(run);
    done(user, &result);
}

void action_finish(struct action_run *run, bool success, const char *message)
{
    finish(run, success, -1, message);
}

void action_cancel(struct action_run *run)
{
    if (run == NULL)
        return;
    if (run->exec_preparing) /* The worker's job still references `run`. */
        run->cancelled = true;
    else
        action_free(run);
}

static void finish_timed_out(struct action_run *run)
{
    char message[64];
    TEXT_FORMAT(message, "no response within %u ms", run->timeout_ms);
    action_finish(run, false, message);
}

/* The connection to the shim is lost. That says nothing about a probe, but a hook has failed. */
static void finish_without_shim(struct action_run *run)
{
    run->is_inconclusive = run != run->container->hook;
    action_finish(run, false, "lost the connection to the shim");
}

static void on_shim_caught_up(void *user, const struct shim_message *reply,
                              const struct error *error)
{
    if (error != NULL)
        finish_without_shim(user);
    else
        finish_timed_out(user);
}

/* A shim that is blocked may have yet to report that the command has exited. The reply to a call
 * that does nothing comes after that report. */
static void check_overdue_command(struct action_run *run)
{
    struct shim_client *client = runtime_of(run)->client;
    if (client == NULL)
        finish_without_shim(run);
    else
        shim_call(client, &(struct shim_message){.type = SHIM_FORGET}, on_shim_caught_up, run);
}

static void on_deadline(void *user)
{
    struct action_run *run = user;
    if (run->action->kind == RUNTIME_ACTION_EXEC) {
        check_overdue_command(run);
        return;
    }
    if (run->action->kind == RUNTIME_ACTION_SLEEP) {
        action_finish(run, true, "");
        return;
    }
    /* A slow worker does not count against a probe. A hook must keep to the grace period. */
    const uint64_t delay_ms =
        run->socket != NULL && run != run->container->hook ? socket_take_delay_ms(run->socket) : 0;
    if (delay_ms > 0) {
        deadline_set(&runtime_of(run)->deadlines, &run->deadline, delay_ms);
        return;
    }
    finish_timed_out(run);
}

static void check_listening(void *user)
{
    struct action_run *run = user;
    struct listening_ports ports;
    buf_auto_t message = BUF_INIT;
    const char *list = run->action->path;
    bool passes = !listening_ports_read(runtime_of(run), run->container->pod->spec.id, &ports);
    for (uint16_t port; !passes && (port = port_list_next(&list)) != 0;)
        passes = listening_ports_has(&ports, port);
    if (!passes) {
        run->cause = CAUSE_PORT_CLOSED;
        buf_printf(&message, PORT_LIST_CLOSED "%.60s", run->action->path);
        listening_ports_describe(&ports, &message);
    }
    action_finish(run, passes, buf_text(&message));
}

static struct action_run *new_run(struct managed_container *container, const char *what,
                                  const struct runtime_action *action, action_done_fn *done,
                                  void *user)
{
    struct action_run *run = MEM_NEW(struct action_run);
    *run = (struct action_run){.container = container,
                               .what = what,
                               .action = action,
                               .done = done,
                               .user = user,
                               .channel_fd = -1};
    LIST_INSERT_HEAD(&runtime_of(run)->actions, run, in_runtime);
    deadline_init(&run->deadline, on_deadline, run);
    return run;
}

/* Placeholder argv[0] for file copies, which run no program. */
static const char no_program[] = "copy";

static struct session_settings copy_settings(const struct runtime_exec_options *options)
{
    struct session_settings settings = {
        .user = options->user != NULL ? mem_strdup(options->user) : NULL,
        .cwd = options->cwd != NULL ? mem_strdup(options->cwd) : NULL,
        .env = MEM_NEW_ARRAY(char *, options->env_count + 1),
        .env_count = options->env_count};
    for (size_t i = 0; i < options->env_count; i++)
        settings.env[i] = mem_strdup(options->env[i]);
    return settings;
}

struct action_run *action_start_session(struct managed_container *container,
                                        const struct runtime_exec_options *options, int channel_fd,
                                        action_done_fn *done, void *user)
{
    struct action_run *run = new_run(container, "session", NULL, done, user);
    size_t before = options->copy != RUNTIME_COPY_NONE ? 1 : 0;
    const char **argv = MEM_NEW_ARRAY(const char *, options->argv_count + before);
    if (before > 0)
        argv[0] = mem_strdup(no_program);
    for (size_t i = 0; i < options->argv_count; i++)
        argv[before + i] = mem_strdup(options->argv[i]);
    run->session_action = (struct runtime_action){
        .kind = RUNTIME_ACTION_EXEC, .argv = argv, .argv_count = options->argv_count + before};
    run->action = &run->session_action;
    run->settings = copy_settings(options);
    run->copy = options->copy;
    run->streams = (struct launch_streams){.wanted = true,
                                           .terminal = options->terminal,
                                           .rows = options->rows,
                                           .columns = options->columns};
    run->channel_fd = channel_fd;
    run->exec_preparing = true;
    job_exec(run);
    return run;
}

struct action_run *action_start(struct managed_container *container, const char *what,
                                const struct runtime_action *action, uint32_t timeout_ms,
                                action_done_fn *done, void *user)
{
    struct action_run *run = new_run(container, what, action, done, user);
    struct runtime *runtime = runtime_of(run);
    run->timeout_ms = timeout_ms;
    uint32_t delay_ms = timeout_ms;
    if (action->kind == RUNTIME_ACTION_SLEEP && (timeout_ms == 0 || action->sleep_ms < timeout_ms))
        delay_ms = action->sleep_ms;
    /* A command's time counts only from its start, in on_exec_reply(). */
    if (action->kind == RUNTIME_ACTION_SLEEP ||
        (timeout_ms > 0 && action->kind != RUNTIME_ACTION_EXEC))
        deadline_set(&runtime->deadlines, &run->deadline, delay_ms);
    switch (action->kind) {
    case RUNTIME_ACTION_EXEC:
        run->exec_preparing = true;
        job_exec(run);
        break;
    case RUNTIME_ACTION_HTTP:
    case RUNTIME_ACTION_TCP:
    case RUNTIME_ACTION_GRPC:
        socket_start(run);
        break;
    case RUNTIME_ACTION_LISTEN: /* Deferred, because `done` must not run inside this call. */
        run->deadline.expired = check_listening;
        deadline_set(&runtime->deadlines, &run->deadline, 0);
        break;
    case RUNTIME_ACTION_SLEEP:
        break;
    case RUNTIME_ACTION_NONE:
        UNREACHABLE();
    }
    return run;
}

static void on_exec_reply(void *user, const struct shim_message *reply, const struct error *error)
{
    struct action_run *run = user;
    if (error != NULL && error->code == ERROR_UNAVAILABLE) {
        finish_without_shim(run);
    } else if (error != NULL) {
        /* The container can exit while the call is on its way. The shim then does not find it. */
        run->cause = error->code == ERROR_NOT_FOUND ? CAUSE_NOT_RUNNING : CAUSE_NONE;
        action_finish(run, false, error->message);
    } else if (run->timeout_ms > 0) { /* The command has started. Its exit arrives as an event. */
        deadline_set(&runtime_of(run)->deadlines, &run->deadline,
                     (uint64_t)run->timeout_ms + EXEC_KILL_WAIT_MS);
    }
}

void exec_prepared(struct action_run *run, struct buf *launch, const struct error *error)
{
    struct shim_client *client = runtime_of(run)->client;
    run->exec_preparing = false;
    if (run->cancelled) {
        action_free(run);
        return;
    }
    if (error != NULL) {
        action_finish(run, false, error->message);
        return;
    }
    if (client == NULL) {
        finish_without_shim(run);
        return;
    }
    const struct shim_message call = {.type = SHIM_EXEC,
                                      .body = {launch->data, launch->size_bytes}};
    int channel_fd = run->channel_fd;
    run->channel_fd = -1;
    run->exec_call_id = shim_call_with(client, &call, channel_fd, on_exec_reply, run);
}

struct action_run *action_attach(struct managed_container *container, bool input, int channel_fd,
                                 action_done_fn *done, void *user)
{
    struct action_run *run = new_run(container, "attach", NULL, done, user);
    struct shim_client *client = runtime_of(run)->client;
    run->action = &run->session_action;
    const struct shim_message call = {.type = SHIM_ATTACH,
                                      .pod_id = container->pod->spec.id,
                                      .name = container_spec(container)->name,
                                      .attempt = container_record(container)->attempt,
                                      .input = input};
    run->exec_call_id = shim_call_with(client, &call, channel_fd, on_exec_reply, run);
    return run;
}

static void describe_exit(const struct shim_message *event, int wait_status, char *message,
                          size_t size_bytes)
{
    int chars;
    if (WIFSIGNALED(wait_status))
        chars = snprintf(message, size_bytes, "command killed by signal %d", WTERMSIG(wait_status));
    else
        chars =
            snprintf(message, size_bytes, "command exited with code %d", WEXITSTATUS(wait_status));
    const struct bytes line = telling_line((struct bytes){event->output, event->output_bytes});
    if (line.size_bytes > 0)
        snprintf(message + chars, size_bytes - (size_t)chars, ": %.*s", BYTES_ARGS(line));
    utf8_repair(message);
}

void action_on_exec_exited(struct runtime *runtime, const struct shim_message *event)
{
    uint64_t call_id = event->call_id;
    struct action_run *run;
    LIST_FOREACH (run, &runtime->actions, in_runtime)
        if (run->exec_call_id == call_id && call_id != 0)
            break;
    if (run == NULL)
        return;
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    int wait_status = event->wait_status;
    if (event->failure.step != 0) {
        action_finish(run, false, string_or_empty(event->failure.text));
    } else if (event->timed_out && wait_status != 0) {
        /* A busy shim can notice the timeout before it notices that the command has succeeded. */
        finish_timed_out(run);
    } else {
        describe_exit(event, wait_status, message, sizeof(message));
        finish(run, wait_status == 0,
               WIFSIGNALED(wait_status) ? 128 + WTERMSIG(wait_status) : WEXITSTATUS(wait_status),
               message);
    }
}
