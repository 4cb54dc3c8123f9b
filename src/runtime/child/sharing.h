/*
 * Mounts that others see, too (mount_namespaces(7), "Shared subtrees"): what a container mounts
 * below a volume with mountPropagation: Bidirectional. What we mount ourselves below such a volume,
 * such as another volume or /dev/shm, is for the container alone.
 */
#ifndef SHOAL_RUNTIME_SHARING_H
#define SHOAL_RUNTIME_SHARING_H

#include <stdbool.h>

/* Whether others see what is mounted in the mount that `fd` lies in. */
bool sharing_is_on(int fd);

struct sharing_pause {
    int mount_fd; /* the root of a mount that is not shared for a moment; -1: none */
    int peer_fd;  /* a copy that still is */
};
#define SHARING_PAUSE_INIT                                                                         \
    (struct sharing_pause)                                                                         \
    {                                                                                              \
        .mount_fd = -1, .peer_fd = -1                                                              \
    }

/* Others do not see what is mounted at `target_fd` until sharing_resume. Both return 0, or -1 with
 * errno; EINVAL: Linux before 5.15. */
int sharing_pause(int target_fd, struct sharing_pause *ret_pause);
int sharing_resume(struct sharing_pause *pause);

#endif
