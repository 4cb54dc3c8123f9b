#include "src/agent/pods/pod_logs.h"

#include "api/log_origin.h"
#include "runtime/log.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/podspec/podspec.h"

static struct runtime_log_options convert(const struct api_log_options *options)
{
    return (struct runtime_log_options){
        .container = options->container,
        .previous = options->previous,
        .all_attempts = options->all_attempts,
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

static int pod_logs_open_archive(void *context, const char *namespace_name, const char *archive,
                                 const struct api_log_options *options, void **ret_log,
                                 struct error *error)
{
    const struct agent *agent = context;
    struct runtime_log *log = NULL;
    const struct runtime_log_options converted = convert(options);
    if (runtime_log_open_archive(agent->runtime, namespace_name, archive, &converted, &log, error) <
        0)
        return -1;
    *ret_log = log;
    return 0;
}

static bool pod_logs_each(void *context, const char *namespace_name, const char *after,
                          log_source_visit visit, void *user)
{
    const struct agent *agent = context;
    return agent->runtime != NULL &&
           runtime_each_log(agent->runtime, namespace_name, after, visit, user);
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
    if (runtime_log_read(log, out, size_bytes_max, &state, error) < 0)
        return -1;
    *ret_state = states[state];
    return 0;
}

static void pod_logs_close(void *context, void *log)
{
    runtime_log_close(log);
}

static struct log_usage pod_logs_usage(void *context)
{
    const struct agent *agent = context;
    return agent->runtime != NULL ? runtime_log_usage(agent->runtime) : (struct log_usage){0};
}

const struct api_host_logs host_logs = {
    .open = pod_logs_open,
    .open_archive = pod_logs_open_archive,
    .each = pod_logs_each,
    .read = pod_logs_read,
    .close = pod_logs_close,
    .usage = pod_logs_usage,
};

void pod_logs_set_origin(struct agent *agent, const uint8_t uid[static 16], struct podspec *podspec)
{
    buf_auto_t origin = BUF_INIT;
    api_log_origin(agent->api, podspec->spec.namespace_name, uid, &podspec->spec.labels, &origin);
    podspec->pod.log_origin = podspec_strdup(podspec, buf_text(&origin));
}
