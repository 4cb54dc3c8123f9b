#include "src/node/runtime/lifecycle/finished_pods.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/tree.h"
#include "os/file.h"

/* Each removal loads a pod, and syncs the disk on the thread that also starts pods. */
#define REMOVALS_MAX 4

struct retired_pod {
    RB_ENTRY(retired_pod) by_id;
    TAILQ_ENTRY(retired_pod) in_queue;
    enum { RETIRED_KEPT, RETIRED_QUEUED, RETIRED_REMOVING } state;
    char id[RUNTIME_POD_ID_CHARS + 1];
    char *namespace_name;
};

struct retired_pods {
    RB_HEAD(retired_tree, retired_pod) tree;
    TAILQ_HEAD(, retired_pod) queue;
    unsigned removals_count;
    struct deadline timer;
};

TREE_GENERATE_BY_ARRAY(retired_tree, retired_pod, by_id, id)

/* ---- The index */

static struct retired_pod *retired_from(const struct runtime *runtime, const char *id)
{
    struct retired_pod key = {.id = ""};
    TEXT_COPY(key.id, id);
    return RB_NFIND(retired_tree, &runtime->retired->tree, &key);
}

static struct retired_pod *retired_find(const struct runtime *runtime, const char *id)
{
    struct retired_pod *pod = id != NULL ? retired_from(runtime, id) : NULL;
    return pod != NULL && string_equal(pod->id, id) ? pod : NULL;
}

static void retired_add(struct runtime *runtime, const char *id, const char *namespace_name)
{
    struct retired_pod *pod = MEM_NEW(struct retired_pod);
    TEXT_COPY(pod->id, id);
    pod->namespace_name = mem_strdup(namespace_name);
    RB_INSERT(retired_tree, &runtime->retired->tree, pod);
}

static void retired_free(struct runtime *runtime, struct retired_pod *pod)
{
    RB_REMOVE(retired_tree, &runtime->retired->tree, pod);
    mem_free(pod->namespace_name);
    mem_free(pod);
}

bool runtime_is_retired(const struct runtime *runtime, const char *id)
{
    const struct managed_pod *pod = runtime_find(runtime, id);
    return pod != NULL ? pod->is_retired : retired_find(runtime, id) != NULL;
}

const char *retired_next(const struct runtime *runtime, const char *namespace_name,
                         const char *after)
{
    for (struct retired_pod *pod = retired_from(runtime, after); pod != NULL;
         pod = RB_NEXT(retired_tree, NULL, pod))
        if (pod->state != RETIRED_REMOVING && strcmp(pod->id, after) > 0 &&
            string_equal(pod->namespace_name, namespace_name))
            return pod->id;
    return NULL;
}

/* ---- Markers */

struct marker_job {
    struct worker_job job;
    struct runtime *runtime;
    struct managed_pod *pod; /* The pod to retire; NULL to remove the marker. */
    char path[];
};

static const char *namespace_or_empty(const struct managed_pod *pod)
{
    return string_or_empty(pod->spec.namespace_name);
}

static void run_marker(struct worker_job *worker_job)
{
    const struct marker_job *job = WORKER_JOB_OWNER(worker_job, struct marker_job);
    if (job->pod != NULL)
        fd_close(open(job->path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
    else
        (void)unlink(job->path);
}

/* Jobs run in order, so no other refers to the pod unless it has been stopped meanwhile. */
static void done_marker(struct worker_job *worker_job, bool closing)
{
    struct marker_job *job = WORKER_JOB_OWNER(worker_job, struct marker_job);
    struct managed_pod *pod = closing ? NULL : job->pod;
    if (pod != NULL)
        retired_add(job->runtime, pod->spec.id, namespace_or_empty(pod));
    if (pod != NULL && pod->record.stopping) {
        retired_find(job->runtime, pod->spec.id)->state = RETIRED_REMOVING;
        job->runtime->retired->removals_count++;
    } else if (pod != NULL) {
        logs_pod_gone(pod);
        managed_pod_free(pod);
    }
    mem_free(job);
}

static void post_marker(struct runtime *runtime, const char *id, const char *namespace_name,
                        struct managed_pod *pod)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/retired/%s.%s", runtime->data_dir, id, namespace_name);
    struct marker_job *job = mem_alloc(1, sizeof(*job) + path.size_bytes + 1);
    *job = (struct marker_job){{.run = run_marker, .done = done_marker}, runtime, pod};
    memcpy(job->path, buf_text(&path), path.size_bytes + 1);
    worker_post(&runtime->worker, &job->job);
}

void runtime_retire_pod(struct runtime *runtime, const char *id)
{
    struct managed_pod *pod = runtime_find(runtime, id);
    if (pod == NULL || pod->stage != POD_REST || pod->is_retired)
        return;
    pod->is_retired = true;
    post_marker(runtime, id, namespace_or_empty(pod), pod);
}

/* ---- Removal */

void retired_note_gone(struct runtime *runtime, const char *id)
{
    struct retired_pod *pod = retired_find(runtime, id);
    if (pod == NULL)
        return;
    post_marker(runtime, id, pod->namespace_name, NULL);
    retired_free(runtime, pod);
    runtime->retired->removals_count--;
    deadline_set(&runtime->deadlines, &runtime->retired->timer, 0);
}

static void begin_removal(struct runtime *runtime, struct retired_pod *retired)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    ARRAY_COPY(id, retired->id);
    TAILQ_REMOVE(&runtime->retired->queue, retired, in_queue);
    retired->state = RETIRED_REMOVING;
    runtime->retired->removals_count++;
    struct managed_pod *pod = adopt_load_pod(runtime, id);
    if (pod != NULL) {
        pod->is_retired = pod->record.stopping = true;
        pod->stage = POD_CLEAR;
        job_clear_pod(pod, true);
        return;
    }
    retired_note_gone(runtime, id);
    if (runtime->callbacks.on_status != NULL)
        runtime->callbacks.on_status(runtime->callbacks.user,
                                     &(struct runtime_status){.id = id, .gone = true});
}

static void on_removal_timer(void *user)
{
    struct runtime *runtime = user;
    struct retired_pods *pods = runtime->retired;
    for (unsigned i = pods->removals_count;
         i < REMOVALS_MAX && !TAILQ_EMPTY(&pods->queue) && !runtime->quitting; i++)
        begin_removal(runtime, TAILQ_FIRST(&pods->queue));
}

bool retired_remove(struct runtime *runtime, const char *id)
{
    struct retired_pod *pod = retired_find(runtime, id);
    if (pod != NULL && pod->state == RETIRED_KEPT) {
        pod->state = RETIRED_QUEUED;
        TAILQ_INSERT_TAIL(&runtime->retired->queue, pod, in_queue);
        deadline_set(&runtime->deadlines, &runtime->retired->timer, 0);
    }
    return pod != NULL;
}

/* ---- Opening and closing */

void retired_open(struct runtime *runtime)
{
    const struct runtime_callbacks *callbacks = &runtime->callbacks;
    char path[RUNTIME_PATH_BYTES_MAX], id[RUNTIME_POD_ID_CHARS + 1];
    runtime->retired = MEM_NEW(struct retired_pods);
    TAILQ_INIT(&runtime->retired->queue);
    deadline_init(&runtime->retired->timer, on_removal_timer, runtime);
    TEXT_FORMAT(path, "%s/retired", runtime->data_dir);
    DIR *dir = opendir(path);
    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        const char *dot = strchr(entry->d_name, '.');
        if (dot != entry->d_name + RUNTIME_POD_ID_CHARS)
            continue;
        TEXT_FORMAT(id, "%.*s", RUNTIME_POD_ID_CHARS, entry->d_name);
        if (callbacks->has_final_status != NULL && retired_find(runtime, id) == NULL &&
            callbacks->has_final_status(callbacks->user, id))
            retired_add(runtime, id, dot + 1);
        else
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
    }
    closedir(dir);
}

void retired_close(struct runtime *runtime)
{
    if (runtime->retired == NULL)
        return;
    while (!RB_EMPTY(&runtime->retired->tree))
        retired_free(runtime, RB_ROOT(&runtime->retired->tree));
    deadline_cancel(&runtime->deadlines, &runtime->retired->timer);
    mem_free(runtime->retired);
}
