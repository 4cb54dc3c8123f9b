/* Worker jobs that clean up after a container exits or a pod stops. */
#include <stdio.h>

#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/file.h"
#include "src/node/runtime/logs/log_files.h"
#include "src/node/runtime/logs/log_history.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/storage/bundle.h"
#include "src/node/runtime/storage/volumes.h"

struct finish_job {
    struct worker_job job;
    struct managed_container *container;
    uint32_t epoch;
    uint32_t attempt;
    bool failed;
    bool had_oom_kills;
    char last_line[LOG_LAST_LINE_BYTES_MAX];
    char termination_message[RUNTIME_TERMINATION_BYTES_MAX + 1];
};

static void read_last_line(struct finish_job *job)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    char rest[RUNTIME_NAME_CHARS_MAX + 32];
    TEXT_FORMAT(rest, "logs/%s/%u.log", container_spec(job->container)->name, job->attempt);
    managed_pod_path(job->container->pod, path, rest);
    log_files_last_line(path, job->last_line);
    utf8_repair(job->last_line);
}

/* Reads the container's termination message and replaces control characters. */
static void read_message(const struct managed_container *container,
                         char text[static RUNTIME_TERMINATION_BYTES_MAX + 1])
{
    char path[RUNTIME_PATH_BYTES_MAX];
    char rest[RUNTIME_NAME_CHARS_MAX + 32];
    TEXT_FORMAT(rest, RUNTIME_MESSAGE_FILE, container_spec(container)->name);
    managed_pod_path(container->pod, path, rest);
    if (file_read_string(AT_FDCWD, path, text, RUNTIME_TERMINATION_BYTES_MAX + 1) < 0)
        text[0] = '\0';
    for (char *c = text; *c != '\0'; c++)
        if (((unsigned char)*c < ' ' && *c != '\n' && *c != '\t') || *c == 0x7f)
            *c = '?';
    utf8_repair(text);
}

static void store_message(struct managed_container *container, const char *text)
{
    mem_free(container->termination_message);
    container->termination_message = text[0] != '\0' ? mem_strdup(text) : NULL;
}

void container_reload_message(struct managed_container *container)
{
    const struct container_record *record = container_record(container);
    char text[RUNTIME_TERMINATION_BYTES_MAX + 1];
    if (!record->final || !record->has_last || record->last.exit_code != 0)
        return;
    read_message(container, text);
    store_message(container, text);
}

static void offer_layer(const struct managed_pod *pod, const char *container)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    char rest[RUNTIME_NAME_CHARS_MAX + 16];
    const struct runtime *runtime = pod->runtime;
    if (runtime->keep_layer == NULL)
        return;
    TEXT_FORMAT(rest, "c/%s/upper", container);
    managed_pod_path(pod, path, rest);
    runtime->keep_layer(runtime->keep_layer_user, pod->spec.id, path);
}

static void run_finish(struct worker_job *worker_job)
{
    struct finish_job *job = WORKER_JOB_OWNER(worker_job, struct finish_job);
    const struct managed_pod *pod = job->container->pod;
    const struct groups *groups = &pod->runtime->groups;
    char leaf[RUNTIME_NAME_CHARS_MAX + 16];
    groups_leaf_name(leaf, sizeof(leaf), container_spec(job->container)->name, job->attempt);
    job->had_oom_kills = groups_oom_kills(groups, pod->spec.id, leaf) > 0;
    /* Destroying the cgroup kills processes left behind in a shared PID namespace. If it is still
     * busy, it is removed later with the pod; a restarted container gets a new cgroup. */
    (void)groups_destroy(groups, pod->spec.id, leaf);
    offer_layer(pod, container_spec(job->container)->name);
    volumes_discard_layer(pod, container_spec(job->container)->name);
    read_message(job->container, job->termination_message);
    if (job->failed)
        read_last_line(job);
}

static void done_finish(struct worker_job *worker_job, bool closing)
{
    struct finish_job *job = WORKER_JOB_OWNER(worker_job, struct finish_job);
    if (!closing) {
        runtime_empty_trash(job->container->pod->runtime);
        store_message(job->container, job->failed ? "" : job->termination_message);
        container_finished(job->container, job->epoch, job->had_oom_kills,
                           job->termination_message[0] != '\0' ? job->termination_message
                                                               : job->last_line);
    }
    mem_free(job);
}

void job_finish_container(struct managed_container *container)
{
    struct finish_job *job = MEM_NEW(struct finish_job);
    *job = (struct finish_job){.job = {.run = run_finish, .done = done_finish},
                               .container = container,
                               .epoch = container->epoch,
                               .attempt = container_record(container)->attempt,
                               .failed = container->end.wait_status != 0};
    worker_post(&container->pod->runtime->worker, &job->job);
}

struct clear_job {
    struct worker_job job;
    struct managed_pod *pod;
    bool discard;
    bool finished;            /* No container will run again. */
    struct log_archive *logs; /* Describes the logs of a pod that is discarded. */
    struct log_archives archives;
    bool busy;
    bool failed;
    struct error error;
};

static void offer_volumes(const struct managed_pod *pod)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    const struct runtime *runtime = pod->runtime;
    if (runtime->keep_volumes == NULL)
        return;
    managed_pod_path(pod, path, "volumes");
    runtime->keep_volumes(runtime->keep_volumes_user, pod->spec.id, path);
}

static void run_clear(struct worker_job *worker_job)
{
    struct clear_job *job = WORKER_JOB_OWNER(worker_job, struct clear_job);
    const struct runtime *runtime = job->pod->runtime;
    job->busy = groups_destroy(&runtime->groups, job->pod->spec.id, NULL) != 0 ||
                bundles_are_locked(job->pod);
    if (job->busy)
        return;
    struct address *address = &job->pod->worker_address;
    if (job->pod->spec.offered_network != NULL && runtime->network.disconnect != NULL)
        runtime->network.disconnect(runtime->network.user, job->pod->spec.id);
    if (address_is_set(address) && runtime->network.release != NULL &&
        job->pod->spec.joined_network == NULL)
        runtime->network.release(runtime->network.user, address);
    *address = (struct address){.port = 0};
    volumes_discard_layers(job->pod);
    if (job->finished) {
        offer_volumes(job->pod);
        volumes_discard_data(job->pod);
    }
    if (job->discard)
        log_archive_pod(job->pod, &job->logs->source, &job->archives);
    if (job->discard)
        job->failed = pod_store_discard(runtime->data_dir, job->pod->spec.id, &job->error) < 0;
}

static void done_clear(struct worker_job *worker_job, bool closing)
{
    struct clear_job *job = WORKER_JOB_OWNER(worker_job, struct clear_job);
    if (!closing) {
        log_history_add(job->pod->runtime, &job->archives);
        managed_pod_cleared(job->pod, job->busy, job->discard, job->failed ? &job->error : NULL);
    }
    log_archives_free(&job->archives);
    mem_free(job->logs);
    mem_free(job);
}

void job_clear_pod(struct managed_pod *pod, bool discard)
{
    struct clear_job *job = MEM_NEW(struct clear_job);
    *job = (struct clear_job){.job = {.run = run_clear, .done = done_clear},
                              .pod = pod,
                              .discard = discard,
                              .logs = discard ? log_archive_describe(pod) : NULL,
                              .finished = managed_pod_is_finished(pod)};
    TAILQ_INIT(&job->archives);
    worker_post(&pod->runtime->worker, &job->job);
}
