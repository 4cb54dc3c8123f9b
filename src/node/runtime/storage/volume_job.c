/* Starts and supervises the process of volume_process.h. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/mman.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "os/file.h"
#include "pool/child.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/storage/volume_process.h"

/* A container's limit is chosen for its program, which may need less than a list of its files. */
#define VOLUME_JOB_MEMORY_BYTES_MIN ((uint64_t)256 << 20)

struct volume_job {
    void (*done)(struct managed_pod *pod, const struct error *error);
    struct pool_child *child;
    int fd; /* The request, and then the result. */
    struct deadline timer;
};

static uint64_t higher_limit(uint64_t a, uint64_t b)
{
    return a == 0 || b == 0 ? 0 : max_u64(a, b);
}

struct runtime_resources volume_job_limits(const struct runtime_pod *pod)
{
    uint64_t cpu_milli = 1, memory_bytes = VOLUME_JOB_MEMORY_BYTES_MIN;
    for (size_t i = 0; i < pod->containers_count; i++) {
        cpu_milli = higher_limit(cpu_milli, pod->containers[i].resources.cpu_limit_milli);
        memory_bytes = higher_limit(memory_bytes, pod->containers[i].resources.memory_limit_bytes);
    }
    return (struct runtime_resources){.cpu_limit_milli = (uint32_t)cpu_milli,
                                      .memory_limit_bytes = memory_bytes};
}

int volume_job_create_cgroup(const struct managed_pod *pod, const struct runtime_resources *limits,
                             struct error *error)
{
    char name[GROUPS_NAME_BYTES_MAX];
    const struct groups *groups = &pod->runtime->groups;
    if (!volume_process_is_needed(&pod->spec))
        return 0;
    groups_name(groups, pod->spec.id, VOLUME_PROCESS_CGROUP, name);
    return groups_create(groups, name, GROUPS_USED, NULL, 0, error) < 0
               ? -1
               : groups_resize(groups, pod->spec.id, VOLUME_PROCESS_CGROUP, limits, error);
}

static int write_volume_request(const struct managed_pod *pod, int fd)
{
    buf_auto_t bytes = BUF_INIT;
    struct volume_request request = {.parent_pid = getpid(), .groups = pod->runtime->groups};
    managed_pod_path(pod, request.pod_dir, NULL);
    managed_pod_path(pod, request.volumes_dir, "volumes");
    TEXT_FORMAT(request.lock_path, "%s/" VOLUME_PROCESS_LOCK, pod->runtime->run_dir);
    buf_append(&bytes, &request, sizeof(request));
    runtime_pod_encode(&pod->spec, &bytes);
    return fd_write_all(fd, bytes.data, bytes.size_bytes);
}

static void on_slow_volumes(void *user)
{
    struct managed_pod *pod = user;
    if (pod->reason[0] != '\0')
        return; /* The failure of the last attempt says more. */
    TEXT_COPY(pod->message, "copying files into the pod's volumes, or applying its fsGroup");
    pod->cause = CAUSE_NONE;
    managed_pod_mark_dirty(pod);
}

static void on_volumes_filled(void *context, int errnum)
{
    struct managed_pod *pod = context;
    const struct volume_job job = *pod->volume_job;
    struct volume_result result = {.error = ERROR_INIT};
    if (errnum == 0 && pread(job.fd, &result, sizeof(result), 0) < 0)
        errnum = errno;
    if (errnum == EINTR)
        error_set(&result.error, ERROR_IO,
                  "the process that prepares the volumes was killed; the pod's memory limit may be "
                  "too low");
    else if (errnum != 0)
        error_set_errno(&result.error, errnum, "cannot prepare the volumes");
    if (result.kept[0] != '\0') {
        TEXT_FORMAT(pod->warning,
                    "Kept files that a service has changed or opened for writing (to replace one, "
                    "give its local path to `shoal restart --overwrite`): %s",
                    result.kept);
        utf8_repair(pod->warning);
    }
    pod->volume_job->child = NULL;
    volume_job_cancel(pod);
    job.done(pod, result.error.code != ERROR_NONE ? &result.error : NULL);
}

void volume_job_begin(struct managed_pod *pod,
                      void (*done)(struct managed_pod *pod, const struct error *error))
{
    if (!volume_process_is_needed(&pod->spec)) {
        done(pod, NULL);
        return;
    }
    struct volume_job *job = pod->volume_job = MEM_NEW(struct volume_job);
    job->done = done;
    deadline_init(&job->timer, on_slow_volumes, pod);
    deadline_set(&pod->runtime->deadlines, &job->timer, RUNTIME_SLOW_PATH_MS);
    job->fd = memfd_create(VOLUME_PROCESS_ROLE, MFD_CLOEXEC);
    if (job->fd >= 0 && write_volume_request(pod, job->fd) == 0)
        job->child = pool_child_execute(pod->runtime->loop, VOLUME_PROCESS_ROLE, job->fd,
                                        on_volumes_filled, pod);
    if (job->child == NULL)
        on_volumes_filled(pod, errno);
}

void volume_job_cancel(struct managed_pod *pod)
{
    struct volume_job *job = pod->volume_job;
    if (job == NULL)
        return;
    if (job->child != NULL)
        pool_child_cancel(job->child);
    deadline_cancel(&pod->runtime->deadlines, &job->timer);
    fd_close(job->fd);
    mem_free(job);
    pod->volume_job = NULL;
}

void volume_jobs_close(const struct runtime *runtime)
{
    pool_children_close(runtime->loop, NULL);
}
