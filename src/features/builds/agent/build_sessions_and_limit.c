/* Connects the client of a build to its builder, and limits the number of builders. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/images/pull_secrets.h"
#include "src/agent/images/sources/fetch_pod.h"
#include "src/agent/images/tenant_tags.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/pod_table.h"
#include "src/features/builds/agent/build_deadlines.h"
#include "src/features/builds/agent/builder/build.h"
#include "src/features/builds/agent/builds_internal.h"

extern const struct agent_hooks builds_agent;

static struct builds *builds_of(const struct agent *agent)
{
    return agent_feature_state(agent, &builds_agent);
}

#define READ_BYTES ((size_t)16 << 10)

/* ---- Ending */

static void on_closed(uv_handle_t *handle)
{
    struct agent_build *build = handle->data;
    podspec_free(build->podspec);
    buf_fini(&build->pull_secrets);
    fd_close(build->builder.pidfd);
    fd_close(build->builder.control_fd);
    fd_close(build->scratch_fd);
    mem_free(build);
}

static void report(struct agent_build *build)
{
    const struct api_exec_callbacks *client = &build->callbacks;
    bool failed = build->error.code != ERROR_NONE;
    if (build->is_line_open)
        client->on_output(client->user, true, bytes_of_string("\n"));
    if (!failed && build->digest[0] != '\0')
        client->on_output(client->user, false, bytes_of_string(build->digest));
    client->on_ended(client->user, failed ? -1 : 0, failed ? &build->error : NULL);
}

/* Frees the build once nothing is in progress, and the client has all output. */
static void finish(struct agent_build *build)
{
    bool is_closing = build->agent->closing;
    if (build->state != BUILD_ENDED || uv_is_closing((uv_handle_t *)&build->stream) ||
        (!is_closing && (build->is_announcing || (build->has_client && !build->output_ended))))
        return;
    TAILQ_REMOVE(&builds_of(build->agent)->list, build, entry);
    if (build->has_client)
        report(build);
    build->has_client = false;
    /* During a shutdown an announcement may or may not end, so the build must outlive it. */
    uv_close((uv_handle_t *)&build->stream, build->is_announcing ? NULL : on_closed);
}

static void start_soon(struct agent *agent);

static void end(struct agent_build *build)
{
    build->state = BUILD_ENDED;
    fd_close(build->builder_fd);
    build->builder_fd = -1;
    if (!build->agent->closing) {
        build_pod_delete(build->agent, build->pod_uid);
        start_soon(build->agent);
    }
    finish(build);
}

void build_on_announced(void *user, const struct error *error)
{
    struct agent_build *build = user;
    build->is_announcing = false;
    if (error != NULL)
        build->error = *error;
    finish(build);
}

/* Explains the failure of a builder that did not report one itself. */
static void explain_exit(struct agent_build *build)
{
    struct runtime_status status;
    struct error ignored = ERROR_INIT;
    int code = WIFEXITED(build->wait_status) ? WEXITSTATUS(build->wait_status)
                                             : 128 + WTERMSIG(build->wait_status);
    bool is_stopped =
        runtime_pod_status(build->agent->runtime, build->pod_id, &status, &ignored) < 0;
    if (!is_stopped && string_equal(status.reason, RUNTIME_EVICTED))
        error_set(&build->error, ERROR_LIMIT, "the build's pod was evicted: %s", status.message);
    else if (!is_stopped && string_equal(status.containers[0].last.reason, "OOMKilled"))
        error_set(&build->error, ERROR_LIMIT, "the build exceeded its memory limit");
    else if (is_stopped || status.terminating)
        error_set(&build->error, ERROR_UNAVAILABLE, "the build's pod was stopped");
    else if (build->builder_error.code != ERROR_NONE)
        build->error = build->builder_error;
    else if (code == 128 + SIGKILL)
        error_set(&build->error, ERROR_LIMIT,
                  "the builder was killed, probably for exceeding its memory limit");
    else
        error_set(&build->error, ERROR_IO, "the builder failed (wait status 0x%x)",
                  (unsigned int)build->wait_status);
}

static void on_builder_ended(void *context)
{
    struct agent_build *build = context;
    if (build->wait_status != 0 && build->error.code == ERROR_NONE && !build->agent->closing)
        explain_exit(build);
    end(build);
}

static void cancel(struct agent_build *build, int signal_number)
{
    atomic_store(&build->progress.cancelled, true);
    if (build->state == BUILD_RUNNING)
        (void)pidfd_send_signal(build->builder.pidfd, signal_number, NULL, 0);
}

/* Ends a build early. May free it. */
static void stop(struct agent_build *build, const char *reason)
{
    error_set(&build->error, ERROR_UNAVAILABLE, "%s", reason);
    cancel(build, SIGKILL);
    if (build->state != BUILD_RUNNING)
        end(build);
}

/* ---- Starting */

/* Builds for the whole cluster are counted separately, and do not wait for those of namespaces. */
static bool may_start(const struct agent_build *build)
{
    struct share_usage share = {0};
    const struct agent_build *other = NULL;
    TAILQ_FOREACH (other, &builds_of(build->agent)->list, entry)
        if (other->state == BUILD_RUNNING &&
            (other->namespace_name == NULL) == (build->namespace_name == NULL))
            share_count(&share, build->namespace_name != NULL &&
                                    string_equal(other->namespace_name, build->namespace_name));
    return share_allows(SHARED_BUILDERS, share, 1);
}

static void start(struct agent_build *build)
{
    if (builder_process_start(build, &build->error) < 0) {
        end(build);
        return;
    }
    build->state = BUILD_RUNNING;
    build->started_ms = uv_now(build->agent->loop);
    if (jobs_start(build->agent->jobs, builder_process_serve, on_builder_ended, build))
        return;
    cancel(build, SIGKILL);
    (void)waitpid(build->builder.pid, NULL, 0);
    error_set(&build->error, ERROR_UNAVAILABLE, "the node cannot start a thread");
    end(build);
}

static void on_start_timer(uv_timer_t *timer)
{
    static const char waiting[] = "waiting for other builds on this node\n";
    struct agent *agent = timer->data;
    struct agent_build *build = TAILQ_FIRST(&builds_of(agent)->list), *next = NULL;
    for (; build != NULL && !agent->closing; build = next) {
        next = TAILQ_NEXT(build, entry);
        if (build->state != BUILD_QUEUED)
            continue;
        if (may_start(build))
            start(build);
        else if (!build->has_waited)
            build->has_waited = fd_write_all(build->builder_fd, waiting, strlen(waiting)) == 0;
    }
}

static void start_soon(struct agent *agent)
{
    uv_timer_start(&builds_of(agent)->start_timer, on_start_timer, 0, 0);
}

/* ---- The client's streams */

static void on_allocate(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    *buffer = uv_buf_init(mem_alloc(READ_BYTES, 1), READ_BYTES);
}

static void on_read(uv_stream_t *stream, ssize_t size_bytes, const uv_buf_t *buffer)
{
    struct agent_build *build = stream->data;
    if (size_bytes > 0)
        build->is_line_open = buffer->base[size_bytes - 1] != '\n';
    if (size_bytes > 0 && build->has_client)
        build->callbacks.on_output(build->callbacks.user, true,
                                   (struct bytes){(uint8_t *)buffer->base, (size_t)size_bytes});
    mem_free(buffer->base);
    if (size_bytes >= 0)
        return;
    build->output_ended = true;
    uv_read_stop(stream);
    finish(build);
}

static void host_build_pause(void *context, void *handle, bool paused)
{
    struct agent_build *build = handle;
    if (paused || build->output_ended)
        uv_read_stop((uv_stream_t *)&build->stream);
    else
        (void)uv_read_start((uv_stream_t *)&build->stream, on_allocate, on_read);
}

static size_t host_build_queued_bytes(void *context, void *handle)
{
    const struct agent_build *build = handle;
    return uv_stream_get_write_queue_size((const uv_stream_t *)&build->stream);
}

static void on_written(uv_write_t *request, int status)
{
    struct agent_build *build = request->handle->data;
    /* A builder that has stopped reading reports why. */
    mem_free(request);
    if (build->has_client && host_build_queued_bytes(NULL, build) == 0)
        build->callbacks.on_input_sent(build->callbacks.user);
}

static void host_build_write(void *context, void *handle, struct bytes data)
{
    struct agent_build *build = handle;
    build->input_bytes += data.size_bytes;
    if (build->input_bytes > MODEL_BUILD_INPUT_BYTES_MAX) {
        error_set(&build->error, ERROR_LIMIT,
                  "the build context is larger than %u GiB; list what the build does not "
                  "need in .dockerignore",
                  (unsigned int)(MODEL_BUILD_INPUT_BYTES_MAX >> 30));
        cancel(build, SIGKILL);
        return;
    }
    if (data.size_bytes == 0)
        return;
    uv_write_t *request = mem_alloc(sizeof(*request) + data.size_bytes, 1);
    const uv_buf_t buffer =
        uv_buf_init(memcpy(request + 1, data.data, data.size_bytes), (unsigned int)data.size_bytes);
    if (uv_write(request, (uv_stream_t *)&build->stream, &buffer, 1, on_written) < 0)
        mem_free(request);
}

static void host_build_end_input(void *context, void *handle)
{
    struct agent_build *build = handle;
    if (uv_is_writable((uv_stream_t *)&build->stream))
        (void)uv_shutdown(&build->shutdown, (uv_stream_t *)&build->stream, NULL);
}

static void host_build_resize(void *context, void *handle, uint16_t rows, uint16_t columns)
{
}

static void host_build_close(void *context, void *handle)
{
    struct agent_build *build = handle;
    build->has_client = false;
    host_build_pause(context, build, false); /* Drain the output, so that the builder can exit. */
    cancel(build, SIGTERM);
    if (build->state == BUILD_QUEUED)
        end(build);
    else
        finish(build);
}

/* ---- Opening */

static bool has_build(const struct agent *agent, const uint8_t pod_uid[static 16])
{
    const struct agent_build *build = NULL;
    TAILQ_FOREACH (build, &builds_of(agent)->list, entry)
        if (memcmp(build->pod_uid, pod_uid, sizeof(build->pod_uid)) == 0)
            return true;
    return false;
}

static int host_build_open(void *context, const uint8_t pod_uid[static 16],
                           const struct api_exec_options *options,
                           const struct api_exec_callbacks *callbacks, void **ret_build,
                           struct error *error)
{
    struct agent *agent = context;
    int fds[2];
    if (has_build(agent, pod_uid))
        return error_set(error, ERROR_CONFLICT, "a build is already running in this pod");
    struct podspec *podspec = build_pod_read(agent, pod_uid, options->cluster_wide, error);
    if (podspec == NULL)
        return -1;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0) {
        podspec_free(podspec);
        return error_set_errno(error, errno, "cannot create a socket pair");
    }
    struct agent_build *build = MEM_NEW(struct agent_build);
    build->agent = agent;
    build->podspec = podspec;
    build->namespace_name = options->cluster_wide ? NULL : podspec->spec.namespace_name;
    build->excludes_tenants =
        !options->cluster_wide &&
        tenant_tags_are_barred(agent, agent_pod_find(agent, pod_uid), &podspec->spec);
    build->reads_cluster_cache = options->reads_cluster_cache;
    build->callbacks = *callbacks;
    build->has_client = true;
    build->builder_fd = fds[1];
    build->builder.pidfd = build->builder.control_fd = build->scratch_fd = -1;
    memcpy(build->pod_uid, pod_uid, sizeof(build->pod_uid));
    pod_id_format(pod_uid, build->pod_id);
    pull_secrets_list(agent, &podspec->spec, &build->pull_secrets);
    ASSERT(uv_pipe_init(agent->loop, &build->stream, 0) == 0 &&
           uv_pipe_open(&build->stream, fds[0]) == 0);
    build->stream.data = build;
    host_build_pause(agent, build, false);
    TAILQ_INSERT_TAIL(&builds_of(agent)->list, build, entry);
    start_soon(agent);
    *ret_build = build;
    return 0;
}

static const struct api_host_exec host_builds = {
    .open = host_build_open,
    .write = host_build_write,
    .queued_bytes = host_build_queued_bytes,
    .end_input = host_build_end_input,
    .pause = host_build_pause,
    .resize = host_build_resize,
    .close = host_build_close,
};

/* ---- The subsystem */

/* The end of a pod kills its builder, but would leave a waiting build or the pull of a base image,
 * which then count toward no quota. */
static void stop_builds_without_pods(struct agent *agent)
{
    struct agent_build *build = TAILQ_FIRST(&builds_of(agent)->list), *next = NULL;
    for (; build != NULL; build = next) {
        next = TAILQ_NEXT(build, entry);
        if (build->state != BUILD_ENDED && agent_pod_find(agent, build->pod_uid) == NULL)
            stop(build, "the build's pod was stopped");
    }
}

/* The pod's activeDeadlineSeconds would not do, because its creator also chooses the grace period.
 * SIGTERM lets the builder cache its finished steps. A second one would extend its time for that.
 */
static void cancel_overdue_builds(struct agent *agent)
{
    struct agent_build *build = NULL;
    TAILQ_FOREACH (build, &builds_of(agent)->list, entry) {
        if (build->state != BUILD_RUNNING || atomic_load(&build->progress.cancelled) ||
            !build_is_overdue(build->namespace_name, uv_now(agent->loop) - build->started_ms))
            continue;
        error_set(&build->error, ERROR_LIMIT,
                  "a build in a namespace is limited to %d hours; split its longest step, or "
                  "run it again to continue from the cache",
                  BUILD_HOURS_MAX);
        cancel(build, SIGTERM);
    }
}

/* Stops builds whose pod is gone, and deletes abandoned build pods and expired cache mounts. */
static void builds_sweep(struct agent *agent)
{
    cancel_overdue_builds(agent);
    stop_builds_without_pods(agent);
    for (struct agent_pod *pod = NULL; (pod = pods_next(agent, pod)) != NULL;)
        if (!has_build(agent, pod->uid) && !fetch_pod_is_in_use(agent, pod->key) &&
            build_pod_is_abandoned(agent, pod->uid))
            build_pod_delete(agent, pod->uid);
    cache_mounts_expire(agent);
}

static void *create_builds(struct agent *agent)
{
    struct builds *builds = MEM_NEW(struct builds);
    TAILQ_INIT(&builds->list);
    agent_timer_init(agent, &builds->start_timer);
    return builds;
}

static void extend_api(struct api_host *host)
{
    host->builds = &host_builds;
}

static void builds_close(struct agent *agent)
{
    struct agent_build *build = TAILQ_FIRST(&builds_of(agent)->list), *next = NULL;
    for (; build != NULL; build = next) {
        next = TAILQ_NEXT(build, entry);
        stop(build, "the node's agent is stopping");
    }
}

const struct agent_hooks builds_agent = {
    .create = create_builds,
    .extend_api = extend_api,
    .cancel = builds_close,
    .destroy = mem_free,
    .sweep = builds_sweep,
    .build = build_serve,
};
