/* Controls propagation for volumes with mountPropagation: Bidirectional (mount_namespaces(7),
 * "Shared subtrees"). Mounts that the runtime itself places under such a volume, such as another
 * volume or /dev/shm, must stay private to the container. */
#ifndef SHOAL_RUNTIME_CHILD_PROPAGATION_H
#define SHOAL_RUNTIME_CHILD_PROPAGATION_H

/* Returns true if the mount that contains `fd` is shared. */
bool propagation_is_on(int fd);

struct propagation_pause {
    int mount_fd; /* Root of the temporarily private mount; -1 if none. */
    int peer_fd;  /* A clone of that mount that stays in its peer group. */
};
#define PROPAGATION_PAUSE_INIT (struct propagation_pause){.mount_fd = -1, .peer_fd = -1}

/* Keeps new mounts at `target_fd` from propagating until propagation_resume(). Both functions
 * return 0, or -1 with errno set (EINVAL before Linux 5.15). */
int propagation_pause(int target_fd, struct propagation_pause *ret_pause);
int propagation_resume(struct propagation_pause *pause);

#endif
