/* The worker job that builds an exec's launch spec, including its seccomp filter and cgroup. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/exec/action_internal.h"
#include "src/node/runtime/launch/launch_build.h"

struct exec_job {
    struct worker_job job;
    struct action_run *run;
    const struct managed_pod *pod;
    struct runtime_container container; /* A shallow copy. */
    const struct runtime_action *action;
    struct session_settings settings; /* Borrowed from `run`. */
    const char *what;
    uint32_t attempt;
    uint32_t timeout_ms;
    enum runtime_copy copy;
    struct launch_streams streams;
    struct buf launch;
    struct error error;
    bool failed;
};

/* `must_not_be_root` and the container's capabilities still apply to another user. */
static void apply_settings(const struct session_settings *settings, struct arena *arena,
                           struct runtime_container *container)
{
    if (settings->user != NULL) {
        container->user = settings->user;
        container->run_as_uid = container->run_as_gid = RUNTIME_ID_UNSET;
    }
    if (settings->cwd != NULL)
        container->cwd = settings->cwd;
    if (settings->env_count == 0)
        return;
    struct runtime_env *env =
        ARENA_NEW_ARRAY(arena, struct runtime_env, container->env_count + settings->env_count);
    for (size_t i = 0; i < container->env_count; i++)
        env[i] = container->env[i];
    container->env = env;
    for (size_t i = 0; i < settings->env_count; i++) {
        const size_t length = strcspn(settings->env[i], "=");
        char *name = ARENA_NEW_ARRAY(arena, char, length + 1);
        memcpy(name, settings->env[i], length);
        name[length] = '\0';
        size_t at = 0;
        while (at < container->env_count && !string_equal(env[at].name, name))
            at++;
        env[at] = (struct runtime_env){.name = name, .value = settings->env[i] + length + 1};
        container->env_count += at == container->env_count;
    }
}

static void run_exec(struct worker_job *worker_job)
{
    struct exec_job *job = WORKER_JOB_OWNER(worker_job, struct exec_job);
    const struct runtime *runtime = job->pod->runtime;
    struct arena arena;
    char leaf[RUNTIME_NAME_CHARS_MAX + 16];
    struct launch_exec launch = {.pod_id = job->pod->spec.id,
                                 .container_name = job->container.name,
                                 .attempt = job->attempt,
                                 .users_base = job->pod->spec.users_base,
                                 .timeout_ms = job->timeout_ms,
                                 .output_bytes_max = ACTION_OUTPUT_BYTES_MAX,
                                 .streams = job->streams};
    launch.streams.tenant = session_tenant(job->pod);
    struct filter filter;
    job->failed = filter_choose(job->pod, &job->container,
                                job->copy == RUNTIME_COPY_NONE ? FILTER_ENTER : FILTER_COPY,
                                &filter, &job->error) < 0;
    if (job->failed) {
        filter_fini(&filter);
        return;
    }
    launch.caps_mask = filter.caps_mask;
    launch.bpf = filter.bpf;
    launch.bpf_bytes = filter.bpf_bytes;
    launch.bpf_last = filter.bpf_last;
    if (job->copy == RUNTIME_COPY_OUT)
        launch.copy_out = job->action->argv[1];
    else if (job->copy == RUNTIME_COPY_IN)
        launch.copy_in = job->action->argv[1];
    arena_init(&arena, 0);
    launch.container = job->container;
    launch.container.argv = job->action->argv;
    launch.container.argv_count = job->action->argv_count;
    launch.container.mounts_count = launch.container.hooks_count = 0;
    launch_substitute_pod_ip(job->pod, &arena, &launch.container);
    apply_settings(&job->settings, &arena, &launch.container);
    launch_clear_seccomp(&launch.container);
    if (launch.streams.terminal)
        launch_add_term(&arena, &launch.container);
    launch.container.layers_count = 0;
    launch.hostname = launch_hostname(job->pod, &arena);
    groups_leaf_name(leaf, sizeof(leaf), job->container.name, job->attempt);
    job->failed = groups_create_exec(&runtime->groups, &arena, job->pod->spec.id, leaf, job->what,
                                     &launch.cgroups, &launch.own_cgroup, &job->error) < 0;
    /* Never kill a session's cgroup: sessions share it, and their background processes may outlive
     * them. */
    if (launch.streams.wanted)
        launch.own_cgroup = NULL;
    if (!job->failed) {
        launch_exec_encode(&launch, &job->launch);
        job->failed = launch_check_size(&job->launch, &job->error) < 0;
    }
    arena_fini(&arena);
    filter_fini(&filter);
}

static void done_exec(struct worker_job *worker_job, bool closing)
{
    struct exec_job *job = WORKER_JOB_OWNER(worker_job, struct exec_job);
    if (!closing)
        exec_prepared(job->run, &job->launch, job->failed ? &job->error : NULL);
    else if (job->run->cancelled)
        action_free(job->run);
    else
        job->run->exec_preparing = false; /* The runtime is closing and will cancel the action. */
    buf_fini(&job->launch);
    mem_free(job);
}

void job_exec(struct action_run *run)
{
    struct managed_container *container = run->container;
    struct exec_job *job = MEM_NEW(struct exec_job);
    *job = (struct exec_job){.job = {.run = run_exec, .done = done_exec},
                             .run = run,
                             .pod = container->pod,
                             .container = *container_spec(container),
                             .action = run->action,
                             .settings = run->settings,
                             .what = run->what,
                             .attempt = container_record(container)->attempt,
                             .timeout_ms = run->timeout_ms,
                             .copy = run->copy,
                             .streams = run->streams,
                             .launch.limit_bytes = LAUNCH_BYTES_MAX};
    worker_post(&container->pod->runtime->execs, &job->job);
}
