/* Manages the cgroups of this node's pods under one parent, on v1, v2 or hybrid hosts. Discovery,
 * creation, settings and removal use libcgroup, which reads the mounts once and is not thread-safe,
 * so call these functions only on the runtime's worker thread. Features that libcgroup lacks
 * (cgroup.kill, the v2 leaf on hybrid hosts, OOM counters) use the files directly.
 *
 * Layout: PARENT/pods/<pod id>/<container>.<attempt>, PARENT/pods/<pod id>/_pause and
 * PARENT/shim. Limits on PARENT/pods reserve capacity for the host. `_pause` exists only in v2,
 * which allows no processes in inner cgroups. In v1 the pause process is in the pod's cgroup. */
#ifndef SHOAL_RUNTIME_CGROUP_GROUPS_H
#define SHOAL_RUNTIME_CGROUP_GROUPS_H

#include <stdint.h>

#include "base/error.h"
#include "runtime/pod.h"
#include "src/node/runtime/common/arena.h"
#include "src/node/runtime/launch/launch.h"

#define GROUPS_HIERARCHIES_MAX 16
#define GROUPS_NAME_BYTES_MAX  1024

struct group_hierarchy {
    char controller[64]; /* libcgroup's name, such as "memory" or "name=systemd". */
    char mount[512];
    bool v2;
    bool used;      /* Pods get cgroups in this hierarchy. The shim gets one in all of them. */
    bool unmanaged; /* Not managed by libcgroup: a named hierarchy, or v2 without controllers. */
};

/* Limits for all pods together; 0 for no limit. */
struct groups_limits {
    uint64_t memory_bytes;
    uint64_t pids_count;
};

/* This node's cgroup layout. Immutable after groups_open(), which creates the cgroups. */
struct groups {
    bool is_open;
    char parent[GROUPS_NAME_BYTES_MAX];
    char pods[GROUPS_NAME_BYTES_MAX]; /* PARENT/pods */
    struct groups_limits limits;
    char unified[512]; /* The v2 mount point, or "" if there is none. */
    bool unified_only; /* There are no v1 hierarchies. */
    /* True if BPF programs restrict device access, in place of the v1 `devices` controller. If
     * neither works, `no_device_filter` holds the reason and containers start anyway. */
    bool filters_devices;
    struct error no_device_filter;
    struct group_hierarchy hierarchies[GROUPS_HIERARCHIES_MAX];
    unsigned hierarchies_count;
};

/* Records the parent's name without touching the system. Fails with ERROR_INVALID for a bad
 * name. */
int groups_init(struct groups *groups, const char *parent, const struct groups_limits *limits,
                struct error *error);
/* Returns true if a previous agent left PARENT under /sys/fs/cgroup. Does not initialize libcgroup,
 * which would cost almost a megabyte. */
bool groups_exist(const struct groups *groups);
/* Discovers the hierarchies and creates PARENT, PARENT/pods with its limits, and PARENT/shim.
 * Idempotent. Fails with ERROR_UNSUPPORTED if no cgroups are mounted. */
int groups_open(struct groups *groups, struct error *error);
/* Removes PARENT/shim and PARENT/pods, and then any empty ancestors. Returns 1 if the shim is
 * still running. */
int groups_remove_all(struct groups *groups);

/* Creates the cgroups of a pod and its pause process, unless they exist, and sets the pod's CPU
 * weight and limits. */
int groups_create_pod(const struct groups *groups, const char *pod_id,
                      const struct runtime_resources *resources, struct error *error);
/* Sets the CPU and memory of a container's cgroup, or of the pod's if `leaf` is NULL. Fails with
 * ERROR_CONFLICT, and changes nothing, if the memory in use exceeds the limit. */
int groups_resize(const struct groups *groups, const char *pod_id, const char *leaf,
                  const struct runtime_resources *resources, struct error *error);
/* Creates a container's cgroup with its limits and device allowlist. Fails with ERROR_UNSUPPORTED
 * if a limit needs a missing controller. */
int groups_create_container(const struct groups *groups, const char *pod_id, const char *leaf,
                            const struct runtime_container *container, struct error *error);
/* Then limits the huge pages of the container and its pod, if the node has any. Does nothing if the
 * hugetlb controller is not available, as in containerd. */
int groups_limit_huge_pages(const struct groups *groups, const struct runtime_pod *pod,
                            const char *leaf, const struct runtime_container *container,
                            struct error *error);

/* Formats "<container>.<attempt>". */
void groups_leaf_name(char *text, size_t size_bytes, const char *container, uint32_t attempt);

/* Returns the cgroup directories to join, allocated in `arena`. A NULL `leaf` selects those of
 * the pause process. */
void groups_paths(const struct groups *groups, struct arena *arena, const char *pod_id,
                  const char *leaf, struct launch_cgroups *ret_cgroups);
/* Like groups_paths(), but for an exec. Creates a child of the container's cgroup, named after
 * `what`, so that the exec can be killed with its descendants. `ret_own` receives that
 * directory. */
int groups_create_exec(const struct groups *groups, struct arena *arena, const char *pod_id,
                       const char *leaf, const char *what, struct launch_cgroups *ret_cgroups,
                       const char **ret_own, struct error *error);
void groups_shim_paths(const struct groups *groups, struct arena *arena,
                       struct launch_cgroups *ret_cgroups);
/* Lists the v1 hierarchies to mount under /sys/fs/cgroup in a container. */
size_t groups_mounts(const struct groups *groups, struct arena *arena,
                     const struct launch_cgroup_mount **ret_mounts);

/* Kills all processes in the cgroup tree and removes it. Returns 0 when done, or 1 if processes are
 * still exiting and the caller should retry. */
int groups_destroy(const struct groups *groups, const char *pod_id, const char *leaf);
uint64_t groups_oom_kills(const struct groups *groups, const char *pod_id, const char *leaf);

/* Calls `each` with the ID of every pod cgroup under PARENT/pods. */
void groups_each_pod(const struct groups *groups, void (*each)(void *user, const char *pod_id),
                     void *user);

/* Formats the directory through which the pod is frozen. Returns false if there is no freezer. Any
 * thread may call it. */
bool groups_freezer_directory(const struct groups *groups, const char *pod_id, char *path,
                              size_t size_bytes);
/* Formats a cgroup's directory for `controller`. Returns false if the controller is not mounted. */
bool groups_directory(const struct groups *groups, const char *controller, const char *pod_id,
                      const char *leaf, char *path, size_t size_bytes, bool *ret_v2);
/* Sends SIGKILL to the pod's processes. Returns how many still exist, or -1 if that is unknown. Any
 * thread may call it. */
int groups_kill_pod(const struct groups *groups, const char *pod_id);

#endif
