/* Freezes and thaws the cgroup tree at `path`, in cgroup v2 (cgroup-v2.rst, "cgroup.freeze") or in
 * the v1 freezer hierarchy (cgroup-v1/freezer-subsystem.rst). Does not use libcgroup, so the shim
 * and any thread can call it. */
#ifndef SHOAL_RUNTIME_CGROUP_FREEZER_H
#define SHOAL_RUNTIME_CGROUP_FREEZER_H

/* Does not wait for the processes to stop. Returns -1 with errno on failure. */
int freezer_set(const char *path, bool frozen);
/* Returns true once all processes have stopped. */
bool freezer_is_frozen(const char *path);

#endif
