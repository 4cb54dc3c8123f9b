/* How the runtime provides each kind of volume. A driver has no teardown: its mounts disappear with
 * the pod's mount namespace, and its files with the pod's directory. */
#ifndef SHOAL_RUNTIME_VOLUMES_DRIVER_H
#define SHOAL_RUNTIME_VOLUMES_DRIVER_H

#include "src/node/runtime/child/step.h"
#include "src/node/runtime/launch/launch.h"

/* One volume that a pod's sandbox mounts. */
struct volume_mount {
    const struct launch_pod *launch;
    const struct runtime_volume *volume;
    const char *target; /* Absolute. It exists only if the driver's `prepare` created it. */
    int users_fd;       /* The pod's user namespace, or -1. */
};

/* The functions return 0 or -1. Each may be NULL. */
struct volume_driver {
    enum runtime_volume_kind kind;
    /* For RUNTIME_VOLUME_REMOTE: the `runtime_remote.type` that it serves, and its name in
     * messages. */
    const char *type, *title;
    /* Checks the members of `volume` that belong to the kind. */
    int (*validate)(const struct runtime_volume *volume, struct error *error);
    /* Runs on the worker thread before each start of the sandbox, and so must be idempotent. It
     * must not touch a server, which may be down. `path` is the volume's place in the pod's
     * directory. */
    int (*prepare)(const struct runtime_pod *pod, const struct runtime_volume *volume,
                   const char *path, struct error *error);
    /* Runs in the sandbox, as root in the pod's mount namespace. For a remote volume it runs in the
     * host's network namespace, and is killed if it takes too long (child/volume_mounts.c). */
    int (*mount)(const struct volume_mount *request, struct step_failure *failure);
    bool has_node_ids; /* In a user namespace, the mounted files need no further ID mapping. */
};

/* Returns NULL if this build has no driver for the volume, which runtime_pod_validate() rejects. */
const struct volume_driver *volume_driver_of(const struct runtime_volume *volume);
/* Returns the first remote volume of the array, or NULL. */
const struct runtime_volume *volume_find_remote(const struct runtime_volume *volumes, size_t count);
/* Checks the layers of an image volume or a container. */
int volume_validate_layers(const char *const *layers, size_t count, struct error *error);
/* Mounts the pod's /dev/shm, which resembles a volume in memory. */
int volume_mount_shm(const struct launch_pod *launch, struct step_failure *failure);

/* The parts of drivers that have their own files. */
int volume_mount_image(const struct volume_mount *request, struct step_failure *failure);
int volume_mount_nfs(const struct volume_mount *request, struct step_failure *failure);

#endif
