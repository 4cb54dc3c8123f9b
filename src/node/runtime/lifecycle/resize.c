/* Resizes containers in place (docs/adr/0239). The spec has the size that a container should have,
 * and its record the size of its cgroup. Both are stored, so the next agent finishes a resize. */
#include <stdio.h>
#include <string.h>

#include "base/integer.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/node/runtime/runtime_internal.h"

#define RESIZE_RETRY_MS 5000

static struct container_size wanted_size(const struct managed_container *container)
{
    return CONTAINER_SIZE_OF(container_spec(container)->resources);
}

struct container_size resize_actual_size(const struct managed_container *container)
{
    return container_is_settled(container) ? wanted_size(container)
                                           : container_record(container)->size;
}

bool resize_needs_restart(const struct managed_container *container)
{
    const struct runtime_container *spec = container_spec(container);
    const struct container_size size = container_record(container)->size,
                                wanted = wanted_size(container);
    return (spec->restarts_for_cpu && !container_size_same_cpu(size, wanted)) ||
           (spec->restarts_for_memory && !container_size_same_memory(size, wanted));
}

static void set_resize_error(struct managed_container *container, const char *message)
{
    mem_free(container->resize_error);
    container->resize_error = message != NULL ? mem_strdup(message) : NULL;
}

/* ---- The job that changes one cgroup */

struct resize_job {
    struct worker_job job;
    struct managed_pod *pod;
    struct managed_container *container; /* NULL for the pod's own cgroup. */
    uint32_t attempt;
    char leaf[RUNTIME_NAME_CHARS_MAX + 16];
    struct runtime_resources resources;
    struct arena *retired; /* Earlier jobs may read it, so this job frees it. May be NULL. */
    struct error error;
    bool failed;
};

static void free_resized(struct arena *arena)
{
    if (arena != NULL)
        arena_fini(arena);
    mem_free(arena);
}

static void run_resize(struct worker_job *worker_job)
{
    struct resize_job *job = WORKER_JOB_OWNER(worker_job, struct resize_job);
    job->failed =
        groups_resize(&job->pod->runtime->groups, job->pod->spec.id,
                      job->container != NULL ? job->leaf : NULL, &job->resources, &job->error) < 0;
}

/* A failure to change the pod's cgroup is ignored. It has no limits, and may not exist yet. */
static void note_resized(const struct resize_job *job)
{
    struct managed_container *container = job->container;
    struct managed_pod *pod = job->pod;
    pod->resize_jobs_count--;
    if (container != NULL && container_record(container)->attempt == job->attempt &&
        container->stage == CONTAINER_RUN) {
        set_resize_error(container, job->failed ? job->error.message : NULL);
        if (job->failed) {
            deadline_set(&pod->runtime->deadlines, &pod->resize_timer, RESIZE_RETRY_MS);
        } else {
            container_record(container)->size = CONTAINER_SIZE_OF(job->resources);
            job_save_record(pod, NULL);
        }
        managed_pod_mark_dirty(pod);
    }
    resize_check(pod);
}

static void done_resize(struct worker_job *worker_job, bool closing)
{
    struct resize_job *job = WORKER_JOB_OWNER(worker_job, struct resize_job);
    if (!closing)
        note_resized(job);
    free_resized(job->retired);
    mem_free(job);
}

static void job_resize(struct managed_pod *pod, struct managed_container *container,
                       struct arena *retired)
{
    struct resize_job *job = MEM_NEW(struct resize_job);
    *job = (struct resize_job){.job = {.run = run_resize, .done = done_resize},
                               .pod = pod,
                               .container = container,
                               .resources = pod->spec.resources,
                               .retired = retired};
    if (container != NULL) {
        job->attempt = container_record(container)->attempt;
        job->resources = container_spec(container)->resources;
        groups_leaf_name(job->leaf, sizeof(job->leaf), container_spec(container)->name,
                         job->attempt);
    }
    pod->resize_jobs_count++;
    worker_post(&pod->runtime->worker, &job->job);
}

/* ---- Deciding */

void resize_check(struct managed_pod *pod)
{
    if (!pod->spec.is_resized || pod->stage != POD_UP || managed_pod_is_terminating(pod) ||
        pod->resize_jobs_count > 0)
        return;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        struct managed_container *container = pod->containers[i];
        const bool is_stale =
            !container_size_equal(resize_actual_size(container), wanted_size(container));
        if (!is_stale)
            set_resize_error(container, NULL);
        if (!is_stale || container->stage != CONTAINER_RUN || container->stop != STOP_NOT)
            continue;
        if (resize_needs_restart(container)) {
            TEXT_FORMAT(container->stop_reason,
                        "the container was restarted to resize it, as its resizePolicy requires");
            container->stop_cause = CAUSE_NONE;
            container_stop(container, pod->spec.grace_ms);
        } else if (!pod->resize_timer.is_set) {
            job_resize(pod, container, NULL);
        }
    }
}

void resize_on_timer(void *user)
{
    resize_check(user);
}

void resize_fini(struct managed_pod *pod)
{
    deadline_cancel(&pod->runtime->deadlines, &pod->resize_timer);
    free_resized(pod->resized);
}

/* ---- Changing the spec */

static void set_size(struct runtime_resources *resources, struct container_size size)
{
    resources->cpu_request_milli = saturate_u32(size.cpu_request_milli);
    resources->cpu_limit_milli = saturate_u32(size.cpu_limit_milli);
    resources->memory_request_bytes = size.memory_request_bytes;
    resources->memory_limit_bytes = size.memory_limit_bytes;
}

/* Copies the container's variables and arguments to `arena`, with the changes of the resize. */
static void replace_process(struct runtime_container *spec, const struct runtime_resize *resize,
                            struct arena *arena)
{
    struct runtime_env *env = ARENA_NEW_ARRAY(arena, struct runtime_env, spec->env_count + 1);
    const char **argv = ARENA_NEW_ARRAY(arena, const char *, spec->argv_count);
    const size_t kept_count = resize->last_args_count <= spec->argv_count
                                  ? spec->argv_count - resize->last_args_count
                                  : spec->argv_count;
    for (size_t i = 0; i < spec->env_count; i++) {
        const char *value = spec->env[i].value;
        for (size_t j = 0; j < resize->env_count; j++)
            if (string_equal(resize->env[j].name, spec->env[i].name))
                value = resize->env[j].value;
        env[i] =
            (struct runtime_env){arena_text(arena, spec->env[i].name), arena_text(arena, value)};
    }
    for (size_t i = 0; i < spec->argv_count; i++)
        argv[i] =
            arena_text(arena, i < kept_count ? spec->argv[i] : resize->last_args[i - kept_count]);
    spec->env = env;
    spec->argv = argv;
}

static void change_spec(struct managed_container *container, const struct runtime_resize *resize)
{
    /* The pod owns its spec. */
    struct runtime_container *spec =
        (struct runtime_container *)(uintptr_t)container_spec(container);
    set_size(&spec->resources, resize->size);
    spec->restarts_for_cpu = resize->restarts_for_cpu;
    spec->restarts_for_memory = resize->restarts_for_memory;
    spec->oom_score_adj = resize->oom_score_adj;
    replace_process(spec, resize, container->pod->resized);
}

static size_t count_resizable(const struct managed_pod *pod)
{
    size_t count = 0;
    while (count < pod->spec.containers_count && pod->spec.containers[count].ephemeral == NULL)
        count++;
    return count;
}

void runtime_resize_pod(struct runtime *runtime, const char *id, struct container_size pod_size,
                        const struct runtime_resize *containers, size_t count)
{
    struct managed_pod *pod = runtime_find(runtime, id);
    if (pod == NULL || pod->gone || managed_pod_is_terminating(pod) || pod->stage == POD_REST ||
        count != count_resizable(pod))
        return;
    struct arena *retired = pod->resized;
    pod->resized = MEM_NEW(struct arena);
    arena_init(pod->resized, SIZE_MAX); /* No limit is needed: the encoded size is limited. */
    /* A container that has not started has recorded no size. */
    for (size_t i = 0; i < pod->spec.containers_count && !pod->spec.is_resized; i++)
        pod->record.containers[i].size = wanted_size(pod->containers[i]);
    for (size_t i = 0; i < count; i++)
        change_spec(pod->containers[i], &containers[i]);
    pod->spec.is_resized = true;
    pod->spec.memory_request_bytes = pod_size.memory_request_bytes;
    set_size(&pod->spec.resources, pod_size);
    if (pod->stored || pod->stage == POD_PREPARE) { /* Otherwise the next attempt stores both. */
        job_save_record(pod, NULL);
        job_save_pod(pod);
    }
    deadline_cancel(&runtime->deadlines, &pod->resize_timer);
    job_resize(pod, NULL, retired);
    managed_pod_mark_dirty(pod);
}
