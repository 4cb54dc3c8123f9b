/* The process that seeds a pod's volumes, copies files into them, and applies its fsGroup. The
 * tenant decides how long that takes, so it runs in the pod's cgroup (docs/adr/0311). It is a new
 * execution of this program, and may be killed at any point. */
#ifndef SHOAL_RUNTIME_STORAGE_VOLUME_PROCESS_H
#define SHOAL_RUNTIME_STORAGE_VOLUME_PROCESS_H

#include "src/node/runtime/runtime_internal.h"

#define VOLUME_PROCESS_ROLE "prepare-volumes"
#define VOLUME_PROCESS_LOCK "volumes.lock" /* In the run directory. */

/* The process's standard input is a file with this struct, followed by the encoded pod. */
struct volume_request {
    pid_t parent_pid;
    char pod_dir[RUNTIME_PATH_BYTES_MAX];
    char volumes_dir[RUNTIME_PATH_BYTES_MAX]; /* For those that end with the pod. */
    char lock_path[RUNTIME_PATH_BYTES_MAX];
    struct groups groups;
};

/* Overwrites the start of that file if the process exits with status 0. */
struct volume_result {
    struct error error;
    char kept[141]; /* The first paths that were not updated. */
};

/* The process's cgroup in the pod's. No container can have this name. */
#define VOLUME_PROCESS_CGROUP "_volumes"

/* Reads only the spec, because even listing a tenant's directory can be slow. */
bool volume_process_is_needed(const struct runtime_pod *pod);

#endif
