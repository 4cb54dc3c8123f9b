/* Opens the log files of one container attempt in order, while the shim may be rotating them. */
#ifndef SHOAL_RUNTIME_LOGS_LOG_FILES_H
#define SHOAL_RUNTIME_LOGS_LOG_FILES_H

#include <stdint.h>
#include <sys/types.h>

#define LOG_FILES_MAX 1000

/* Opens the oldest file of the log at `path` (".../<attempt>.log"). Fails with ENOENT if there is
 * none. */
int log_files_open_oldest(const char *path);
/* Opens the file that follows `fd`. Fails with ENOENT if `fd` is the current file. */
int log_files_open_next(const char *path, int fd);

/* A backward search for the start of the last lines. A line consists of any number of partial
 * records and a full one; the last line of a log may lack the full one. */
struct log_tail {
    uint64_t lines; /* Line starts that remain to be passed; 0 once the search is complete. */
    bool has_record;
    off_t unread_bytes; /* Of the current file. */
    off_t record_end;   /* Of the record that is examined next. */
};
/* Opens the newest file at its end, and begins a search for the last `lines` lines. Fails like
 * log_files_open_oldest(). */
int log_files_open_tail(const char *path, uint64_t lines, struct log_tail *ret_tail);
/* Searches one block, and may replace `*fd` with an older file. Once the search is complete, `*fd`
 * is at the first of the lines. */
void log_files_seek_tail(const char *path, int *fd, struct log_tail *tail);

/* Maximum size of the last log line. It goes into the pod status, which is sent to every peer. */
#define LOG_LAST_LINE_BYTES_MAX 160
/* Returns the start of the last nonblank line, or "" if there is none. */
void log_files_last_line(const char *path, char ret_line[static LOG_LAST_LINE_BYTES_MAX]);

#endif
