/* Helpers shared by the cgroup source files. */
#ifndef SHOAL_RUNTIME_CGROUP_GROUPS_INTERNAL_H
#define SHOAL_RUNTIME_CGROUP_GROUPS_INTERNAL_H

#include "src/node/runtime/cgroup/groups.h"
#include "src/node/runtime/cgroup/limits.h"

/* Finds the mounted hierarchies. Fails with ERROR_UNSUPPORTED if there are none. */
int groups_discover(struct groups *groups, struct error *error);
/* Returns the mount point of one hierarchy in use. Any will do, because each contains all of our
 * processes. */
const char *groups_any_mount(const struct groups *groups);
/* Converts libcgroup's `code` for cgroup `name` into `error`. Returns -1. */
int groups_library_error(struct error *error, int code, const char *name);
/* The hierarchies in which a cgroup exists. */
enum groups_scope {
    GROUPS_ALL,
    GROUPS_USED, /* Those in which pods get cgroups. */
    GROUPS_USED_V1,
    GROUPS_V2,
};
/* Creates a cgroup and writes `values`. */
int groups_create(const struct groups *groups, const char *name, enum groups_scope scope,
                  const struct limit_value *values, size_t values_count, struct error *error);
/* Enables a v2 controller for the children of `name`, and so at each level above it (cgroup-v2.rst,
 * "Top-down Constraint"). Creates the levels that are missing. */
int groups_enable_down_to(const char *mount, const char *name, const char *controller,
                          struct error *error);
/* Lets the v1 cpuset `name` and its descendants run processes. */
int groups_fill_cpuset(const char *mount, const char *name, struct error *error);
/* Kills everything below the parent cgroup, and removes it. Returns true once it is gone. */
bool groups_destroy_parent(struct groups *groups);
/* Tests on the pods' parent cgroup whether BPF device filtering works. */
void groups_try_device_filter(struct groups *groups);
/* Formats the path of a pod's cgroup, or of `leaf` in it, relative to the hierarchy root. */
void groups_name(const struct groups *groups, const char *pod_id, const char *leaf,
                 char name[static GROUPS_NAME_BYTES_MAX]);
void groups_shim_name(const struct groups *groups, char name[static GROUPS_NAME_BYTES_MAX]);

#endif
