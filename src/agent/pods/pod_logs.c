#include "pod_logs.h"

#include "agent_internal.h"
#include "pod_table.h"
#include "runtime/log.h"

static struct runtime_log_options convert(const struct api_log_options *options)
{
    return (struct runtime_log_options){
        .container = options->container,
        .previous = options->previous,
        .follow = options->follow,
        .timestamps = options->timestamps,
        .tail_lines = options->tail_lines,
        .since_wall_ms = options->since_wall_ms,
        .limit_bytes = options->limit_bytes,
    };
}

static int pod_logs_open(void *context, const uint8_t pod_uid[static 16],
                         const struct api_log_options *options, void (*on_more)(void *user),
                         void *user, void **ret_log, struct error *error)
{
    const struct agent *agent = context;
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct runtime_log *log = NULL;
    const struct runtime_log_options converted = convert(options);
    pod_id_format(pod_uid, id);
    if (runtime_log_open(agent->runtime, id, &converted, on_more, user, &log, error) < 0)
        return -1;
    *ret_log = log;
    return 0;
}

static int pod_logs_open_ended(void *context, const char *namespace_name, const char *name,
                               const struct api_log_options *options, void **ret_log,
                               struct error *error)
{
    const struct agent *agent = context;
    struct runtime_log *log = NULL;
    const struct runtime_log_options converted = convert(options);
    if (runtime_log_open_removed(agent->runtime, namespace_name, name, &converted, &log, error) < 0)
        return -1;
    *ret_log = log;
    return 0;
}

static wall_ms_t pod_logs_ended_when(void *context, const char *namespace_name, const char *name)
{
    const struct agent *agent = context;
    return runtime_log_removed_at(agent->runtime, namespace_name, name);
}

static int pod_logs_read(void *context, void *log, struct buf *out, size_t size_bytes_max,
                         enum api_log_state *ret_state, struct error *error)
{
    static const enum api_log_state states[] = {
        [RUNTIME_LOG_MORE] = API_LOG_MORE,
        [RUNTIME_LOG_WAIT] = API_LOG_WAIT,
        [RUNTIME_LOG_END] = API_LOG_END,
    };
    enum runtime_log_state state = RUNTIME_LOG_END;
    (void)context;
    if (runtime_log_read(log, out, size_bytes_max, &state, error) < 0)
        return -1;
    *ret_state = states[state];
    return 0;
}

static void pod_logs_close(void *context, void *log)
{
    (void)context;
    runtime_log_close(log);
}

const struct api_host_logs host_logs = {
    .open = pod_logs_open,
    .open_terminated = pod_logs_open_ended,
    .terminated_at = pod_logs_ended_when,
    .read = pod_logs_read,
    .close = pod_logs_close,
};
