#include "src/node/runtime/storage/unreachable_file_server.h"

#include <fcntl.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/thread.h"

/* Allows one thread at a time, so that threads blocked in the kernel do not pile up. */
static atomic_flag is_busy = ATOMIC_FLAG_INIT;

struct abort_job {
    int namespace_fd; /* The pod's mount namespace (child/volume_mounts.c). */
    size_t paths_count;
    char paths[][RUNTIME_PATH_BYTES_MAX];
};

/* Aborts pending requests with MNT_FORCE (umount2(2)). The pause process keeps the mounts busy,
 * so they stay in place and this can be repeated. */
static void *run(void *context)
{
    struct abort_job *abort_job = context;
    /* Without unshare(), setns(2) would affect the whole agent. */
    if (unshare(CLONE_FS) == 0 && setns(abort_job->namespace_fd, CLONE_NEWNS) == 0)
        for (size_t i = 0; i < abort_job->paths_count; i++)
            (void)umount2(abort_job->paths[i], MNT_FORCE | UMOUNT_NOFOLLOW);
    close(abort_job->namespace_fd);
    mem_free(abort_job);
    atomic_flag_clear(&is_busy);
    return NULL;
}

static struct abort_job *prepare(const struct managed_pod *pod)
{
    size_t count = pod->spec.volumes_count;
    struct abort_job *abort_job =
        mem_alloc(1, sizeof(*abort_job) + count * sizeof(abort_job->paths[0]));
    char text[RUNTIME_NAME_CHARS_MAX + 32];
    for (size_t i = 0; i < count; i++) {
        if (pod->spec.volumes[i].kind != RUNTIME_VOLUME_REMOTE)
            continue;
        TEXT_FORMAT(text, "volumes/%s", pod->spec.volumes[i].name);
        managed_pod_path(pod, abort_job->paths[abort_job->paths_count++], text);
    }
    TEXT_FORMAT(text, "/proc/%d/ns/mnt", (int)pod->pause_pid);
    abort_job->namespace_fd = open(text, O_RDONLY | O_CLOEXEC);
    return abort_job;
}

void remote_abort_requests(const struct managed_pod *pod)
{
    pthread_t thread;
    if (pod->pause_pid <= 0 || atomic_flag_test_and_set(&is_busy))
        return;
    struct abort_job *abort_job = prepare(pod);
    if (abort_job->namespace_fd >= 0 &&
        thread_start(&thread, 0, run, abort_job, &ERROR_INIT) == 0) {
        pthread_detach(thread);
        return;
    }
    fd_close(abort_job->namespace_fd);
    mem_free(abort_job);
    atomic_flag_clear(&is_busy);
}
