/* Unix sockets in a directory that is open: their names stay short, whatever the length of its path
 * (sun_path holds 107 bytes). */
#ifndef SHOAL_RUNTIME_UNIX_SOCKET_H
#define SHOAL_RUNTIME_UNIX_SOCKET_H

#include <stddef.h>

#define UNIX_SOCKET_FDS_MAX 3 /* sent at once */

/* Connected and blocking; -1 with errno: nobody listens. */
int unix_socket_connect(int dir_fd, const char *name);
/* In place of an older socket of that name. -1 with errno. */
int unix_socket_listen(int dir_fd, const char *name);

/* Sends up to UNIX_SOCKET_FDS_MAX descriptors with one byte; -1 and errno. */
int unix_socket_pass(int fd, const int *fds, size_t count);
/* Receives them, close-on-exec, without waiting. Returns how many came; 0: the other side has ended
 * without; -1 and errno: EAGAIN: not yet. */
int unix_socket_take(int fd, int fds[static UNIX_SOCKET_FDS_MAX]);

#endif
