/* Unix sockets addressed by directory descriptor, which avoids the 107-byte limit of sun_path. */
#ifndef SHOAL_RUNTIME_COMMON_UNIX_SOCKET_H
#define SHOAL_RUNTIME_COMMON_UNIX_SOCKET_H

#include <stddef.h>

#define UNIX_SOCKET_FDS_MAX 3 /* Maximum descriptors per message. */

/* Returns a connected blocking socket, or -1 with errno set. */
int unix_socket_connect(int dir_fd, const char *name);
/* Listens on `name`, replacing any existing socket. Returns -1 and sets errno on failure. */
int unix_socket_listen(int dir_fd, const char *name);

/* Sends up to UNIX_SOCKET_FDS_MAX descriptors with one data byte. Returns -1 and sets errno on
 * failure. */
int unix_socket_pass(int fd, const int *fds, size_t count);
/* Receives descriptors (close-on-exec) without blocking. Returns their number, 0 if the peer sent
 * none before closing, or -1 with errno set (EAGAIN if none have arrived). */
int unix_socket_take(int fd, int fds[static UNIX_SOCKET_FDS_MAX]);

#endif
