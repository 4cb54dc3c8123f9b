/* Lists the TCP sockets in a pod's network namespace with sock_diag(7). */
#ifndef SHOAL_RUNTIME_COMMON_SOCKET_DUMP_H
#define SHOAL_RUNTIME_COMMON_SOCKET_DUMP_H

#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"

#define SOCKET_DUMP_COUNT_MAX 4096 /* Limits the time on the event loop. */

struct nlmsghdr;

/* The message is a `struct inet_diag_msg` with the attribute INET_DIAG_INFO. */
typedef void socket_dump_visit(void *context, struct nlmsghdr *header);

/* Visits the IPv4 and then the IPv6 sockets whose state has its bit in `states`. Fails with
 * ERROR_LIMIT after SOCKET_DUMP_COUNT_MAX of them. */
int socket_dump(pid_t pause_pid, const char *pod_id, uint32_t states, socket_dump_visit *visit,
                void *context, struct error *error);

#endif
