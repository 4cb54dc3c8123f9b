#include "runtime/runtime.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "runtime/active_pods.h"
#include "runtime/mount_users.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/exec/probe_worker.h"
#include "src/node/runtime/lifecycle/finished_pods.h"
#include "src/node/runtime/logs/log_history.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/policy/capabilities.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/shim/protocol.h"
#include "src/node/runtime/shim_client/connect.h"
#include "src/node/runtime/storage/host_paths.h"
#include "tcp/query.h"

#define LOG_FILE_BYTES_DEFAULT (UINT64_C(10) << 20)
#define LOG_FILE_BYTES_MIN                                                                         \
    (UINT64_C(32) << 10) /* Must fit a record, which can be up to 17 KiB.                          \
                          */
#define LOG_FILES_DEFAULT       5
#define EVICTION_CHECK_DEFAULT  5000
#define BACKOFF_INITIAL_DEFAULT 10000
#define BACKOFF_MAX_DEFAULT     300000
#define BACKOFF_RESET_DEFAULT   600000
#define ORPHAN_TRIES_MAX        200
#define ORPHAN_WAIT_MS          5
#define QUIT_TRASH_MS_MAX       1000

struct managed_pod *runtime_find(const struct runtime *runtime, const char *id)
{
    struct managed_pod key = {.spec = {.id = id}};
    /* RB_FIND takes a non-const pointer but does not modify the tree. */
    struct pod_tree tree = runtime->pods;
    return id ? RB_FIND(pod_tree, &tree, &key) : NULL;
}

void managed_pod_path(const struct managed_pod *pod, char path[static RUNTIME_PATH_BYTES_MAX],
                      const char *rest)
{
    pod_store_path(path, RUNTIME_PATH_BYTES_MAX, pod->runtime->data_dir, pod->spec.id, rest);
}

void runtime_problem(struct runtime *runtime, const char *pod_id, const struct error *error)
{
    if (runtime->callbacks.on_problem != NULL)
        runtime->callbacks.on_problem(runtime->callbacks.user, pod_id, error);
}

static void on_client_closed(void *user)
{
    struct runtime *runtime = user;
    ASSERT(runtime->open_handles > 0);
    runtime->open_handles--;
}

/* Warns that the shim is from another build. New containers still get that build's isolation bugs,
 * if any. */
static void report_other_build(struct runtime *runtime)
{
    struct error error = ERROR_INIT;
    error_set(&error, ERROR_CONFLICT,
              "the shim is from another build and still starts all containers; to replace "
              "it, reboot the node, or run `shoal node upgrade --replace-shims`");
    runtime_problem(runtime, NULL, &error);
}

void runtime_use_link(struct runtime *runtime, const struct link *link)
{
    const struct shim_client_callbacks callbacks = {.user = runtime,
                                                    .on_event = calls_on_event,
                                                    .on_lost = adopt_lost_shim,
                                                    .on_closed = on_client_closed};
    ASSERT(runtime->client == NULL);
    runtime->client = shim_client_new(runtime->loop, link->fd, &callbacks);
    runtime->open_handles++;
    runtime->pongs_count = runtime->pings_count;
    TEXT_COPY(runtime->build, link->own_build);
    runtime->is_shim_outdated = !string_equal(link->build, link->own_build);
    if (runtime->is_shim_outdated)
        report_other_build(runtime);
    ingress_proxy_send_config(runtime);
}

bool runtime_has_outdated_shim(const struct runtime *runtime)
{
    return runtime->client != NULL && runtime->is_shim_outdated;
}

/* ---- Opening */

struct open_job {
    struct worker_job job;
    struct runtime *runtime;
    const struct runtime_config *config;
    struct link link;
    struct error error;
    bool failed;
};

static void run_open(struct worker_job *worker_job)
{
    struct open_job *job = WORKER_JOB_OWNER(worker_job, struct open_job);
    struct runtime *runtime = job->runtime;
    struct arena arena;
    job->link.fd = -1;
    const struct groups_limits limits = {.memory_bytes = job->config->pods_memory_bytes_max,
                                         .pids_count = job->config->pods_pids_max};
    const char *parent = job->config->cgroup_parent ? job->config->cgroup_parent : "shoal";
    job->failed = groups_init(&runtime->groups, parent, &limits, &job->error) < 0;
    runtime->groups.is_open = job->config->without_cgroups; /* With no hierarchies. */
    runtime->follows_reboot = !shim_link_was_used(runtime->run_dir);
    if (job->failed || (runtime->follows_reboot && !groups_exist(&runtime->groups)))
        return;
    job->failed = groups_open(&runtime->groups, &job->error) < 0;
    if (job->failed)
        return;
    arena_init(&arena, 0);
    struct link_config config = {.run_dir = runtime->run_dir,
                                 .shim_exe = runtime->shim_exe,
                                 .idle_ms = RUNTIME_SHIM_IDLE_MS,
                                 .connect_only = true};
    groups_shim_paths(&runtime->groups, &arena, &config.cgroups);
    job->failed = shim_link_open(&config, &job->link, &job->error) < 0;
    arena_fini(&arena);
}

/* Precompiles the default seccomp filter. Any error is reported when a container starts. */
struct compile_job {
    struct worker_job job;
    struct seccomp_cache *seccomp;
};

static void run_compile_default(struct worker_job *worker_job)
{
    struct compile_job *job = WORKER_JOB_OWNER(worker_job, struct compile_job);
    const struct runtime_container plain = {.name = "plain"};
    struct error error = ERROR_INIT;
    const uint8_t *bpf = NULL;
    size_t bpf_bytes = 0;
    uint64_t caps_mask = 0;
    if (caps_resolve(&plain, &caps_mask, &error) == 0)
        (void)seccomp_cache_get(job->seccomp, &plain, caps_mask, &bpf, &bpf_bytes, &error);
    /* Compiling leaves a megabyte of free heap; return it to the OS. */
    malloc_trim(0);
}

static void compiled(struct worker_job *worker_job, bool closing)
{
    mem_free(WORKER_JOB_OWNER(worker_job, struct compile_job));
}

void runtime_warm_up(struct runtime *runtime)
{
    if (runtime->client == NULL)
        adopt_link(runtime);
    if (runtime->warm)
        return;
    runtime->warm = true;
    deadline_cancel(&runtime->deadlines, &runtime->warm_up_timer);
    struct compile_job *job = MEM_NEW(struct compile_job);
    *job = (struct compile_job){.job = {.run = run_compile_default, .done = compiled},
                                .seccomp = runtime->seccomp};
    worker_post(&runtime->worker, &job->job);
}

static void on_warm_up_timer(void *user)
{
    struct runtime *runtime = user;
    if (!runtime->quitting) /* Do not start a shim during shutdown; it would be left running. */
        runtime_warm_up(runtime);
}

/* Warns that cgroups cannot restrict device access, so only the mount options of /dev do
 * (child/dev.c). */
static void warn_open_devices(struct runtime *runtime)
{
    struct error error = runtime->groups.no_device_filter;
    error_prefix(&error, "cgroups cannot restrict devices on this node, so a container with "
                         "CAP_SYS_ADMIN can open any device");
    runtime_problem(runtime, NULL, &error);
}

/* Removes pod cgroups that have no record, as after a crash or a wiped data directory. */
struct orphan_job {
    struct worker_job job;
    struct runtime *runtime;
    char (*ids)[RUNTIME_POD_ID_CHARS + 1];
    size_t count;
    size_t capacity;
};

static void note_orphan(void *user, const char *pod_id)
{
    struct orphan_job *job = user;
    if (runtime_find(job->runtime, pod_id) != NULL)
        return;
    for (size_t i = 0; i < job->count; i++)
        if (string_equal(job->ids[i], pod_id))
            return;
    MEM_GROW(job->ids, job->count, job->capacity);
    memcpy(job->ids[job->count++], pod_id, RUNTIME_POD_ID_CHARS + 1);
}

static void find_orphans(struct worker_job *worker_job)
{
    struct orphan_job *job = WORKER_JOB_OWNER(worker_job, struct orphan_job);
    groups_each_pod(&job->runtime->groups, note_orphan, job);
}

static void destroy_orphans(struct worker_job *worker_job)
{
    struct orphan_job *job = WORKER_JOB_OWNER(worker_job, struct orphan_job);
    for (size_t i = 0; i < job->count; i++)
        for (int tries = 0; tries < ORPHAN_TRIES_MAX; tries++) {
            if (groups_destroy(&job->runtime->groups, job->ids[i], NULL) == 0)
                break;
            uv_sleep(ORPHAN_WAIT_MS);
        }
}

static void orphans_done(struct worker_job *worker_job, bool closing)
{
    struct orphan_job *job = WORKER_JOB_OWNER(worker_job, struct orphan_job);
    mem_free(job->ids);
    mem_free(job);
}

void runtime_use_groups(struct runtime *runtime)
{
    if (runtime->groups_used || !runtime->groups.is_open)
        return;
    runtime->groups_used = true;
    if (runtime->groups.no_device_filter.code != ERROR_NONE)
        warn_open_devices(runtime);
    struct orphan_job *job = MEM_NEW(struct orphan_job);
    *job =
        (struct orphan_job){.job = {.run = find_orphans, .done = orphans_done}, .runtime = runtime};
    /* find_orphans() reads `runtime->pods`, so block the event loop while it runs. */
    worker_run_now(&runtime->worker, &job->job);
    job->job.run = destroy_orphans;
    worker_post(&runtime->worker, &job->job);
}

static void reserve_addresses(struct worker_job *worker_job)
{
    struct open_job *job = WORKER_JOB_OWNER(worker_job, struct open_job);
    struct runtime *runtime = job->runtime;
    struct managed_pod *pod;
    RB_FOREACH (pod, pod_tree, &runtime->pods) {
        /* A finished pod still shows its IP, but another pod may have it by now. */
        if (pod->spec.host_network || !address_is_set(&pod->record.ip) ||
            managed_pod_is_finished(pod) || runtime->network.adopt == NULL)
            continue;
        if (pod->spec.joined_network == NULL)
            runtime->network.adopt(runtime->network.user, &pod->spec, &pod->record.ip);
        pod->worker_address = pod->record.ip;
    }
}

void runtime_set_host_address(struct runtime *runtime, const struct address *address)
{
    runtime->host_address = *address;
    runtime->host_address.port = 0;
}

static int set_config(struct runtime *runtime, const struct runtime_config *config,
                      struct error *error)
{
    if (config->data_dir == NULL || config->data_dir[0] != '/' || config->run_dir == NULL ||
        config->run_dir[0] != '/' || strlen(config->data_dir) >= sizeof(runtime->data_dir) ||
        strlen(config->run_dir) >= sizeof(runtime->run_dir))
        return error_set(error, ERROR_INVALID,
                         "the data and run directories must be absolute paths");
    const char *log_dir = string_or_empty(config->log_dir);
    if (config->log_dir != NULL &&
        (log_dir[0] != '/' || strlen(log_dir) >= sizeof(runtime->log_dir)))
        return error_set(error, ERROR_INVALID, "the log directory must be an absolute path");
    TEXT_COPY(runtime->log_dir, log_dir);
    runtime->log_retention_ms = config->log_budget_bytes > 0 ? config->log_retention_ms : 0;
    runtime->log_budget_bytes = config->log_budget_bytes;
    TEXT_COPY(runtime->data_dir, config->data_dir);
    TEXT_COPY(runtime->run_dir, config->run_dir);
    TEXT_COPY(runtime->node_name, config->node_name ? config->node_name : "node");
    runtime->network = config->network;
    runtime->cipher = config->cipher;
    runtime->keep_layer = config->keep_layer;
    runtime->keep_layer_user = config->keep_layer_user;
    runtime->keep_volumes = config->keep_volumes;
    runtime->keep_volumes_user = config->keep_volumes_user;
    runtime_set_host_address(runtime, &config->host_address);
    runtime->log_file_bytes_max =
        config->log_file_bytes_max ? config->log_file_bytes_max : LOG_FILE_BYTES_DEFAULT;
    if (runtime->log_file_bytes_max < LOG_FILE_BYTES_MIN)
        runtime->log_file_bytes_max = LOG_FILE_BYTES_MIN;
    runtime->memory_threshold_bytes = config->memory_threshold_bytes;
    runtime->eviction_interval_ms =
        config->eviction_interval_ms ? config->eviction_interval_ms : EVICTION_CHECK_DEFAULT;
    runtime->usage_interval_ms =
        config->usage_interval_ms ? config->usage_interval_ms : METER_STEP_MS;
    runtime->log_bytes_per_s = config->log_bytes_per_s;
    runtime->log_files_max = config->log_files_max ? config->log_files_max : LOG_FILES_DEFAULT;
    runtime->shim_exe = config->shim_exe ? mem_strdup(config->shim_exe) : NULL;
    runtime->backoff = (struct backoff_limits){
        config->backoff_initial_ms ? config->backoff_initial_ms : BACKOFF_INITIAL_DEFAULT,
        config->backoff_max_ms ? config->backoff_max_ms : BACKOFF_MAX_DEFAULT,
        config->backoff_reset_ms ? config->backoff_reset_ms : BACKOFF_RESET_DEFAULT};
    return 0;
}

static void on_adopt_timer(void *user)
{
    struct runtime *runtime = user;
    adopt_first(runtime);
    eviction_begin(runtime);
    deadline_set(&runtime->deadlines, &runtime->memory_timer, runtime->eviction_interval_ms);
    usage_on_timer(runtime);
    runtime_empty_trash(runtime);
}

static void on_link_retry(void *user)
{
    adopt_link(user);
}

static void on_quit_timer(void *user);

static void init_parts(struct runtime *runtime, uv_loop_t *loop)
{
    runtime->loop = loop;
    runtime->lock_fd = -1;
    RB_INIT(&runtime->pods);
    TAILQ_INIT(&runtime->dirty);
    LIST_INIT(&runtime->logs);
    LIST_INIT(&runtime->actions);
    runtime->parsers = tcp_parsers_new(loop, &probe_worker, sizeof(struct probe_reply));
    deadlines_init(&runtime->deadlines, loop);
    runtime->worker = (struct worker){.loop = loop, .queue = POOL_PODS, .follows = &runtime->execs};
    runtime->execs = (struct worker){.loop = loop, .queue = POOL_EXECS};
    runtime->background = (struct worker){.loop = loop, .queue = POOL_BACKGROUND};
    runtime->metrics = (struct worker){.loop = loop, .queue = POOL_METRICS};
    runtime->open_handles = 1;
    deadline_init(&runtime->dirty_timer, status_flush, runtime);
    deadline_init(&runtime->link_retry, on_link_retry, runtime);
    deadline_init(&runtime->adopt_timer, on_adopt_timer, runtime);
    deadline_init(&runtime->quit_timer, on_quit_timer, runtime);
    deadline_init(&runtime->warm_up_timer, on_warm_up_timer, runtime);
    deadline_init(&runtime->eviction_timer, eviction_on_timer, runtime);
    deadline_init(&runtime->memory_timer, memory_pressure_on_timer, runtime);
    deadline_init(&runtime->usage_timer, usage_on_timer, runtime);
    deadline_init(&runtime->ingress_proxy_retry, ingress_proxy_send_config, runtime);
    runtime->seccomp = seccomp_cache_new();
    runtime->exec_seccomp = seccomp_cache_new();
}

/* Warns if log shippers will find nothing. Pods still start, with their logs in the data directory.
 */
static void check_log_dir(struct runtime *runtime)
{
    struct error error = ERROR_INIT;
    if (runtime->log_dir[0] == '\0' ||
        (fs_create_dirs(runtime->log_dir, 0755) == 0 && access(runtime->log_dir, W_OK) == 0))
        return;
    error_set_errno(&error, errno,
                    "container logs stay in the data directory, because %s is not writable",
                    runtime->log_dir);
    runtime_problem(runtime, NULL, &error);
    runtime->log_dir[0] = '\0';
}

static int open_all(struct runtime *runtime, const struct runtime_config *config,
                    struct error *error)
{
    runtime->lock_fd = pod_store_open(runtime->data_dir, error);
    if (runtime->lock_fd < 0)
        return -1;
    check_log_dir(runtime);
    log_history_open(runtime);
    retired_open(runtime);
    struct open_job job = {.job = {.run = run_open}, .runtime = runtime, .config = config};
    worker_run_now(&runtime->worker, &job.job);
    if (job.failed) {
        *error = job.error;
        return -1;
    }
    if (job.link.fd >= 0) {
        runtime_use_link(runtime, &job.link);
        runtime->first_list = job.link.list;
    }
    if (adopt_load(runtime, error) < 0)
        return -1;
    job.job.run = reserve_addresses;
    worker_run_now(&runtime->worker, &job.job);
    runtime_use_groups(runtime);
    deadline_set(&runtime->deadlines, &runtime->adopt_timer, 0);
    deadline_set(&runtime->deadlines, &runtime->warm_up_timer, RUNTIME_WARM_UP_MS);
    return 0;
}

int runtime_open(const struct runtime_config *config, const struct runtime_callbacks *callbacks,
                 struct runtime **ret_runtime, struct error *error)
{
    struct runtime *runtime = MEM_NEW(struct runtime);
    runtime->callbacks = *callbacks;
    if (set_config(runtime, config, error) < 0) {
        mem_free(runtime->shim_exe);
        mem_free(runtime);
        return -1;
    }
    init_parts(runtime, config->loop);
    if (open_all(runtime, config, error) < 0) {
        runtime_close(runtime);
        return -1;
    }
    *ret_runtime = runtime;
    return 0;
}

/* ---- Closing */

static void on_handle_closed(uv_handle_t *handle)
{
    on_client_closed(handle->data);
}

void runtime_close(struct runtime *runtime)
{
    if (runtime == NULL)
        return;
    ASSERT(LIST_EMPTY(&runtime->logs) && LIST_EMPTY(&runtime->sessions));
    runtime->closing = true;
    shim_client_close(runtime->client);
    runtime->client = NULL;
    worker_close(&runtime->execs);
    worker_close(&runtime->worker);
    worker_close(&runtime->background);
    worker_close(&runtime->metrics);
    struct managed_pod *pod;
    while ((pod = RB_ROOT(&runtime->pods)) != NULL)
        managed_pod_free(pod);
    tcp_parsers_free(runtime->parsers);
    host_paths_close(runtime);
    volume_jobs_close(runtime);
    deadline_cancel(&runtime->deadlines, &runtime->dirty_timer);
    deadline_cancel(&runtime->deadlines, &runtime->link_retry);
    deadline_cancel(&runtime->deadlines, &runtime->adopt_timer);
    deadline_cancel(&runtime->deadlines, &runtime->quit_timer);
    deadline_cancel(&runtime->deadlines, &runtime->warm_up_timer);
    deadline_cancel(&runtime->deadlines, &runtime->eviction_timer);
    deadline_cancel(&runtime->deadlines, &runtime->memory_timer);
    deadline_cancel(&runtime->deadlines, &runtime->usage_timer);
    deadline_cancel(&runtime->deadlines, &runtime->ingress_proxy_retry);
    log_history_close(runtime);
    retired_close(runtime);
    meter_fini(&runtime->meter);
    history_fini(&runtime->history);
    deadlines_close(&runtime->deadlines, on_handle_closed, runtime);
    while (runtime->open_handles > 0)
        uv_run(runtime->loop, UV_RUN_ONCE);
    fd_close(runtime->lock_fd);
    seccomp_cache_free(runtime->seccomp);
    seccomp_cache_free(runtime->exec_seccomp);
    buf_fini(&runtime->first_list);
    mem_free(runtime->shim_exe);
    mem_free(runtime);
}

struct quit_job {
    struct worker_job job;
    struct runtime *runtime;
};

static void run_quit(struct worker_job *worker_job)
{
    struct quit_job *job = WORKER_JOB_OWNER(worker_job, struct quit_job);
    struct error error;
    /* The next agent deletes whatever remains. */
    (void)pod_store_empty_trash(job->runtime->data_dir, QUIT_TRASH_MS_MAX, &error);
    for (int tries = 0; job->runtime->groups.is_open && tries < ORPHAN_TRIES_MAX; tries++) {
        if (groups_remove_all(&job->runtime->groups) == 0)
            return;
        uv_sleep(ORPHAN_WAIT_MS);
    }
}

static void quit_done(struct worker_job *worker_job, bool closing)
{
    struct quit_job *job = WORKER_JOB_OWNER(worker_job, struct quit_job);
    struct runtime *runtime = job->runtime;
    mem_free(job);
    if (!closing && runtime->on_quit != NULL)
        runtime->on_quit(runtime->on_quit_user);
}

/* Advances a shutdown. Once no pods remain, tells the shim to exit. Once the shim disconnects,
 * removes its cgroup. */
void runtime_check_quit(struct runtime *runtime)
{
    if (!runtime->quitting || runtime->pods_count > 0 || runtime->link_running)
        return;
    if (runtime->client != NULL) {
        shim_call(runtime->client, &(struct shim_message){.type = SHIM_QUIT}, NULL, NULL);
        return;
    }
    struct quit_job *job = MEM_NEW(struct quit_job);
    *job = (struct quit_job){.job = {.run = run_quit, .done = quit_done}, .runtime = runtime};
    worker_post(&runtime->worker, &job->job);
}

static bool mounts(const struct managed_pod *pod, const char *host_path)
{
    for (size_t i = 0; i < pod->spec.volumes_count; i++)
        if (pod->spec.volumes[i].host_path != NULL &&
            string_equal(pod->spec.volumes[i].host_path, host_path))
            return true;
    return false;
}

bool runtime_uses_path(struct runtime *runtime, const char *host_path)
{
    struct managed_pod *pod;
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        if (pod->stage != POD_REST && mounts(pod, host_path))
            return true;
    return false;
}

void runtime_each_pod_using_path(struct runtime *runtime, const char *host_path,
                                 void (*visit)(void *context, const char *id, uint32_t grace_ms),
                                 void *context)
{
    struct managed_pod *pod;
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        if (!pod->gone && !pod->record.stopping && pod->stage != POD_REST && mounts(pod, host_path))
            visit(context, pod->spec.id, pod->spec.grace_ms);
}

const struct runtime_pod *runtime_next_active_pod(struct runtime *runtime,
                                                  const struct runtime_pod *after)
{
    struct managed_pod *pod =
        after == NULL ? RB_MIN(pod_tree, &runtime->pods)
                      : RB_NEXT(pod_tree, &runtime->pods,
                                (void *)((uintptr_t)after - offsetof(struct managed_pod, spec)));
    while (pod != NULL && (pod->gone || pod->stage == POD_REST || pod->cut == CUT_EXITED))
        pod = RB_NEXT(pod_tree, &runtime->pods, pod);
    return pod != NULL ? &pod->spec : NULL;
}

size_t runtime_pods_count(const struct runtime *runtime)
{
    return runtime->pods_count;
}

static void on_quit_timer(void *user)
{
    struct runtime *runtime = user;
    struct managed_pod *pod;
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        managed_pod_stop(pod, runtime->quit_grace_ms, "NodeShutdown");
    runtime_check_quit(runtime);
}

void runtime_shutdown(struct runtime *runtime, uint32_t grace_ms, void (*on_done)(void *user),
                      void *user)
{
    ASSERT(!runtime->quitting);
    runtime->quitting = true;
    runtime->quit_grace_ms = grace_ms;
    runtime->on_quit = on_done;
    runtime->on_quit_user = user;
    /* Stop the pods from a timer, so that adoption finishes first and every pod is in a stage that
     * can be stopped. */
    deadline_set(&runtime->deadlines, &runtime->quit_timer, 0);
}
