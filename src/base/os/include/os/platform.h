/* The system calls of the client that differ between Linux and other systems (docs/adr/0231).
 * platform_linux.c implements them for the complete binary, and platform_posix.c for the
 * client-only build, on Linux too. Every new descriptor is close-on-exec. The functions return -1
 * and set errno on failure. */
#ifndef SHOAL_OS_PLATFORM_H
#define SHOAL_OS_PLATFORM_H

/* Add this to the type of a socket to make it nonblocking. It equals SOCK_NONBLOCK on Linux. */
#define SOCKET_NONBLOCK 04000

/* Like socket(2). */
int socket_open(int family, int type);
/* Sends probes after `idle_s` of silence, and closes the connection after `probes_count` of them
 * got no response (tcp(7)). Ignores errors. */
void socket_keep_alive(int fd, int idle_s, int interval_s, int probes_count);
/* Like pipe(2). */
int pipe_open(int ret_fds[static 2]);

/* Like openat(2) with O_RDONLY, but leaves the access time alone if the system can. Updating it is
 * a write, which on a busy disk waits seconds for the journal and would stall an event loop. */
int file_open_for_reading(int dir_fd, const char *path, int flags);
/* Creates a file without a name in `directory`, for reading and writing. */
int file_open_temporary(const char *directory);
/* Like file_open_temporary(), but in memory if the system can, and otherwise in $TMPDIR. */
int file_open_anonymous(void);
/* Like rename(2), but fails with EEXIST if `to` exists. */
int file_rename_new(const char *from, const char *to);

/* Opens a directory only to name it in calls such as openat(2). */
int directory_open_path(const char *path);
/* Opens the directory `path` below `dir_fd`, or that directory itself for "". Fails if the path is
 * absolute, leaves the directory, or has a symbolic link as any component. Unless `is_readable`,
 * the result is like that of directory_open_path(). */
int directory_open_below(int dir_fd, const char *path, bool is_readable);

#endif
