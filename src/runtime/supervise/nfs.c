#include "nfs.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/memory.h"

/* Allows one thread at a time, so that threads blocked in the kernel do not pile up. */
static atomic_flag is_busy = ATOMIC_FLAG_INIT;

struct giving_up {
    int namespace_fd; /* The pod's mount namespace (child/nfs.c). */
    size_t paths_count;
    char paths[][RUNTIME_PATH_BYTES_MAX];
};

/* MNT_FORCE aborts pending requests (umount2(2)). The pause process keeps the mount busy, so it
 * stays in place and this can be repeated. */
static void *run(void *context)
{
    struct giving_up *giving_up = context;
    /* Without unshare(), setns(2) would affect the whole agent. */
    if (unshare(CLONE_FS) == 0 && setns(giving_up->namespace_fd, CLONE_NEWNS) == 0)
        for (size_t i = 0; i < giving_up->paths_count; i++)
            (void)umount2(giving_up->paths[i], MNT_FORCE | UMOUNT_NOFOLLOW);
    (void)close(giving_up->namespace_fd);
    mem_free(giving_up);
    atomic_flag_clear(&is_busy);
    return NULL;
}

static struct giving_up *prepare(const struct pod_life *pod)
{
    size_t count = pod->spec.volumes_count;
    struct giving_up *giving_up =
        mem_alloc(1, sizeof(*giving_up) + count * sizeof(giving_up->paths[0]));
    char text[RUNTIME_NAME_CHARS_MAX + 32];
    for (size_t i = 0; i < count; i++) {
        if (pod->spec.volumes[i].kind != RUNTIME_VOLUME_NFS)
            continue;
        (void)snprintf(text, sizeof(text), "volumes/%s", pod->spec.volumes[i].name);
        pod_life_path(pod, giving_up->paths[giving_up->paths_count++], text);
    }
    (void)snprintf(text, sizeof(text), "/proc/%d/ns/mnt", (int)pod->pause_pid);
    giving_up->namespace_fd = open(text, O_RDONLY | O_CLOEXEC);
    return giving_up;
}

bool nfs_is_used(const struct pod_life *pod)
{
    for (size_t i = 0; i < pod->spec.volumes_count; i++)
        if (pod->spec.volumes[i].kind == RUNTIME_VOLUME_NFS)
            return true;
    return false;
}

void nfs_give_up(const struct pod_life *pod)
{
    pthread_t thread;
    if (pod->pause_pid <= 0 || atomic_flag_test_and_set(&is_busy))
        return;
    struct giving_up *giving_up = prepare(pod);
    if (giving_up->namespace_fd >= 0 && pthread_create(&thread, NULL, run, giving_up) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    if (giving_up->namespace_fd >= 0)
        (void)close(giving_up->namespace_fd);
    mem_free(giving_up);
    atomic_flag_clear(&is_busy);
}
