/* The index of this node's log archives, and their retention. Event loop thread only. */
#ifndef SHOAL_RUNTIME_LOGS_LOG_HISTORY_H
#define SHOAL_RUNTIME_LOGS_LOG_HISTORY_H

#include "src/node/runtime/logs/log_archive.h"
#include "src/node/runtime/policy/eviction_order.h"

/* Limits the memory of the index, which is typically 500 bytes per archive. */
#define LOG_ARCHIVES_MAX 4096

/* Creates the index and starts to load it in the background. */
void log_history_open(struct runtime *runtime);
/* Call after the workers have been closed. */
void log_history_close(struct runtime *runtime);
bool log_history_is_empty(const struct runtime *runtime);

/* Takes the items of `archives`. */
void log_history_add(struct runtime *runtime, struct log_archives *archives);
/* Returns NULL if there is no such archive. O(namespaces + archives of the namespace). */
const struct log_archive *log_history_find(const struct runtime *runtime,
                                           const char *namespace_name, const char *id);
/* Deletes the archives that have expired, and as many more as each file system needs to stay clear
 * of disk pressure. Later background jobs see the space as free. `log_disk` is NULL if the log
 * directory is on `data_disk`. */
void log_history_trim(struct runtime *runtime, const struct evict_disk *data_disk,
                      const struct evict_disk *log_disk);

#endif
