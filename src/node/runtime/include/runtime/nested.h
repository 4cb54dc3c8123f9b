/* Gives a process a cgroup tree of its own, in which an agent works as it does on a host. */
#ifndef SHOAL_RUNTIME_NESTED_H
#define SHOAL_RUNTIME_NESTED_H

#include "base/error.h"

/* Moves the calling process, which must have one thread, into the new cgroup PARENT/NAME of every
 * hierarchy, and into new cgroup and mount namespaces in which that cgroup is the root. */
int runtime_nested_enter(const char *parent, const char *name, struct error *error);
/* Kills all processes in the tree `cgroup`, and removes it and its empty ancestors. It need not
 * exist. Blocks. Fails with ERROR_UNAVAILABLE if a process survives SIGKILL. */
int runtime_nested_destroy(const char *cgroup, struct error *error);

#endif
