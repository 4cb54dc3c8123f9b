#include "src/agent/pods/pod_exec.h"

#include "runtime/dial.h"
#include "runtime/exec.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/ephemeral_containers.h"
#include "src/agent/podspec/pod_table.h"

static int pod_exec_open(void *context, const uint8_t pod_uid[static 16],
                         const struct api_exec_options *options,
                         const struct api_exec_callbacks *callbacks, void **ret_exec,
                         struct error *error)
{
    struct agent *agent = context;
    struct runtime_exec *exec = NULL;
    char id[RUNTIME_POD_ID_CHARS + 1];
    static const enum runtime_copy copies[] = {[API_EXEC_COPY_OUT] = RUNTIME_COPY_OUT,
                                               [API_EXEC_COPY_IN] = RUNTIME_COPY_IN};
    const struct runtime_exec_options converted = {
        .copy = copies[options->kind],
        .container = options->container,
        .argv = options->argv,
        .argv_count = options->argv_count,
        .user = options->user,
        .cwd = options->cwd,
        .env = options->env,
        .env_count = options->env_count,
        .terminal = options->terminal,
    };
    const struct runtime_exec_callbacks passed = {
        .user = callbacks->user,
        .on_output = callbacks->on_output,
        .on_writable = callbacks->on_input_sent,
        .on_ended = callbacks->on_ended,
    };
    pod_id_format(pod_uid, id);
    int result = options->kind == API_EXEC_ATTACH
                     ? runtime_exec_attach(agent->runtime, id, options->container, options->input,
                                           &passed, &exec, error)
                     : runtime_exec_start(agent->runtime, id, &converted, &passed, &exec, error);
    if (result < 0)
        return -1;
    *ret_exec = exec;
    return 0;
}

static void pod_exec_write(void *context, void *exec, struct bytes data)
{
    runtime_exec_write(exec, data);
}

static size_t pod_exec_queued_bytes(void *context, void *exec)
{
    return runtime_exec_queued_bytes(exec);
}

static void pod_exec_end_input(void *context, void *exec)
{
    runtime_exec_close_input(exec);
}

static void pod_exec_pause(void *context, void *exec, bool paused)
{
    runtime_exec_pause(exec, paused);
}

static void pod_exec_resize(void *context, void *exec, uint16_t rows, uint16_t columns)
{
    runtime_exec_resize(exec, rows, columns);
}

static void pod_exec_close(void *context, void *exec)
{
    runtime_exec_close(exec);
}

static int open_dial(struct agent *agent, const uint8_t pod_uid[static 16],
                     struct runtime_dial_target target, const struct api_dial_callbacks *callbacks,
                     void **ret_dial, struct error *error)
{
    struct runtime_dial *dial = NULL;
    char id[RUNTIME_POD_ID_CHARS + 1];
    const struct runtime_dial_callbacks passed = {
        .user = callbacks->user,
        .on_data = callbacks->on_data,
        .on_writable = callbacks->on_sent,
        .on_ended = callbacks->on_ended,
    };
    pod_id_format(pod_uid, id);
    if (runtime_dial_open(agent->runtime, id, target, &passed, &dial, error) < 0)
        return -1;
    *ret_dial = dial;
    return 0;
}

static int pod_dial_open(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                         const struct api_dial_callbacks *callbacks, void **ret_dial,
                         struct error *error)
{
    const struct runtime_dial_target target = {.port = port};
    return open_dial(context, pod_uid, target, callbacks, ret_dial, error);
}

static int pod_dial_open_exposed(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                                 bool tls, const struct api_dial_callbacks *callbacks,
                                 void **ret_dial, struct error *error)
{
    const struct runtime_dial_target target = {.port = port, .at_pod_ip = true, .tls = tls};
    return open_dial(context, pod_uid, target, callbacks, ret_dial, error);
}

static void pod_dial_write(void *context, void *dial, struct bytes data)
{
    runtime_dial_write(dial, data);
}

static size_t pod_dial_queued_bytes(void *context, void *dial)
{
    return runtime_dial_queued_bytes(dial);
}

static void pod_dial_shutdown(void *context, void *dial)
{
    runtime_dial_shutdown(dial);
}

static void pod_dial_pause(void *context, void *dial, bool paused)
{
    runtime_dial_pause(dial, paused);
}

static void pod_dial_close(void *context, void *dial)
{
    runtime_dial_close(dial);
}

const struct api_host_exec host_exec = {
    .open = pod_exec_open,
    .write = pod_exec_write,
    .queued_bytes = pod_exec_queued_bytes,
    .end_input = pod_exec_end_input,
    .pause = pod_exec_pause,
    .resize = pod_exec_resize,
    .close = pod_exec_close,
    .add_container = ephemeral_add,
};

const struct api_host_dial host_dial = {
    .open = pod_dial_open,
    .open_exposed = pod_dial_open_exposed,
    .write = pod_dial_write,
    .queued_bytes = pod_dial_queued_bytes,
    .shutdown = pod_dial_shutdown,
    .pause = pod_dial_pause,
    .close = pod_dial_close,
};
