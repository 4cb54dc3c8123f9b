/* Kills the processes of a cgroup. Does not use libcgroup, so the shim can call it too. */
#ifndef SHOAL_RUNTIME_CGROUP_KILL_H
#define SHOAL_RUNTIME_CGROUP_KILL_H

#define GROUPS_PATH_BYTES 1624 /* Fits a mount point plus a cgroup name. */
#define GROUPS_DEPTH_MAX  16   /* Maximum depth of the cgroups that containers may nest. */

/* Sends SIGKILL to every process in the cgroup tree at `path`. `name` is a suffix of `path` that
 * identifies the cgroup in /proc/PID/cgroup. */
void groups_kill(const char *path, const char *name);
/* Like groups_kill(), but for any signal. Returns the number of processes found. */
unsigned groups_signal(const char *path, const char *name, int signal);

/* Calls `each` for every direct child of the cgroup at `path`. */
void groups_each_child(const char *path, void (*each)(void *user, const char *name), void *user);

#endif
