/* Log archives on disk. An archive is a directory LOG_DIR/shoal/<id>/ that holds a description and
 * one directory of log files per container. It appears by rename(2), so its logs are never copied.
 * Logs on another file system are in DATA_DIR/ended/<id>/.
 * Unless noted otherwise, these functions block. */
#ifndef SHOAL_RUNTIME_LOGS_LOG_ARCHIVE_H
#define SHOAL_RUNTIME_LOGS_LOG_ARCHIVE_H

#include <bsd/sys/queue.h>

#include "base/log_source.h"
#include "src/node/runtime/runtime_internal.h"

/* The directory that holds an archive. LOG_ROOT_ANY is only for selecting archives. */
enum log_root { LOG_ROOT_LOG_DIR, LOG_ROOT_DATA_DIR, LOG_ROOT_ANY };

struct log_archive {
    TAILQ_ENTRY(log_archive) link;
    struct log_source source;
    const char *path;
    uint64_t size_bytes;
    enum log_root root;
    char strings[];
};
/* Free the items with log_archives_free(). */
TAILQ_HEAD(log_archives, log_archive);

/* Describes the current logs of a pod. Does not block. `names` holds the container lists, and must
 * outlive `ret_source`. */
void log_source_of_pod(const struct managed_pod *pod, struct buf *names,
                       struct log_source *ret_source);
/* Returns a copy of that description for the functions below, which run on another thread. Does
 * not block. Free it with mem_free(). */
struct log_archive *log_archive_describe(const struct managed_pod *pod);

/* Archive logs and append the result to `archives`. If that fails, they delete the logs. The first
 * takes all logs of a pod, and the second those of a container's attempts before `attempt`. */
void log_archive_pod(const struct managed_pod *pod, const struct log_source *source,
                     struct log_archives *archives);
void log_archive_attempts(const struct managed_pod *pod, const struct log_source *source,
                          const struct runtime_container *container, uint32_t attempt,
                          struct log_archives *archives);

/* Appends all archives on disk, oldest first. Deletes those whose description is missing or
 * damaged. One that cannot be read is left for the next start. */
void log_archives_load(const struct runtime *runtime, struct log_archives *archives);
void log_archive_delete(const struct log_archive *archive);
void log_archives_free(struct log_archives *archives);

#endif
