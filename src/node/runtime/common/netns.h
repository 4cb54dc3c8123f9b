/* Opens the network namespace of a running pod and creates sockets in it. */
#ifndef SHOAL_RUNTIME_COMMON_NETNS_H
#define SHOAL_RUNTIME_COMMON_NETNS_H

#include <sys/types.h>

#include "base/error.h"

/* Opens the network namespace of the pause process. Fails with ERROR_NOT_FOUND if that process has
 * exited. */
int netns_open(pid_t pause_pid, const char *pod_id, struct error *error);

/* Creates a nonblocking, close-on-exec socket in the namespace, as socket(2) does. Only the calling
 * thread enters it, briefly. */
int netns_socket(int netns_fd, int family, int type, int protocol, struct error *error);

#endif
