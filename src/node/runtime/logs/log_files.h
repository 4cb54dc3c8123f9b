/* Opens the log files of one container attempt in order, while the shim may be rotating them. */
#ifndef SHOAL_RUNTIME_LOGS_LOG_FILES_H
#define SHOAL_RUNTIME_LOGS_LOG_FILES_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_FILES_MAX 1000

/* Opens the oldest file of the log at `path` (".../<attempt>.log"). Fails with ENOENT if there is
 * none. */
int log_files_open_oldest(const char *path);
/* Opens the file that follows `fd`. Fails with ENOENT if `fd` is the current file. */
int log_files_open_next(const char *path, int fd);
/* Opens the file in which the last `lines` lines begin and seeks to them. Fails like
 * log_files_open_oldest(). */
int log_files_open_tail(const char *path, uint64_t lines);

/* Maximum size of the last log line. It goes into the pod status, which is sent to every peer. */
#define LOG_LAST_LINE_BYTES_MAX 160
/* Returns the start of the last nonblank line, or "" if there is none. */
void log_files_last_line(const char *path, char ret_line[static LOG_LAST_LINE_BYTES_MAX]);

#endif
