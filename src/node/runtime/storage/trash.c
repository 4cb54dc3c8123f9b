/* Deletes the files of removed pods in short jobs. A million files take minutes on a slow disk,
 * which must not delay other background work or the agent's exit. */
#include <fcntl.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/runtime_internal.h"

#define JOB_MS_MAX 100

struct trash_job {
    struct worker_job job;
    struct runtime *runtime;
    int result;
    struct error error;
};

static void run_empty_trash(struct worker_job *worker_job)
{
    struct trash_job *job = WORKER_JOB_OWNER(worker_job, struct trash_job);
    job->result = pod_store_empty_trash(job->runtime->data_dir, JOB_MS_MAX, &job->error);
}

static void trash_emptied(struct worker_job *worker_job, bool closing)
{
    struct trash_job *job = WORKER_JOB_OWNER(worker_job, struct trash_job);
    struct runtime *runtime = job->runtime;
    runtime->trash_running = false;
    if (!closing && (job->result == 1 || runtime->trash_again))
        runtime_empty_trash(runtime);
    else if (!closing && job->result < 0)
        runtime_problem(runtime, NULL, &job->error);
    mem_free(job);
}

void runtime_empty_trash(struct runtime *runtime)
{
    runtime->trash_again = runtime->trash_running;
    if (runtime->trash_running)
        return;
    runtime->trash_running = true;
    struct trash_job *job = MEM_NEW(struct trash_job);
    *job = (struct trash_job){.job = {.run = run_empty_trash, .done = trash_emptied},
                              .runtime = runtime};
    worker_post(&runtime->background, &job->job);
}

bool runtime_discard(struct runtime *runtime, int dir_fd, const char *name)
{
    char to[RUNTIME_PATH_BYTES_MAX];
    TEXT_FORMAT(to, "%s/trash/discarded-%s", runtime->data_dir, name);
    if (renameat(dir_fd, name, AT_FDCWD, to) < 0)
        return false;
    runtime_empty_trash(runtime);
    return true;
}
