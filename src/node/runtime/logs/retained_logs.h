/* Retains the logs of removed pods. DATA_DIR/ended/<id>/ holds the log directories and a `pod` file
 * with the pod's name. Only the newest pods are kept, up to a total size. */
#ifndef SHOAL_RUNTIME_LOGS_RETAINED_LOGS_H
#define SHOAL_RUNTIME_LOGS_RETAINED_LOGS_H

#include <stdint.h>

#include "base/error.h"
#include "runtime/pod.h"

#define RETAINED_PODS_MAX  200
#define RETAINED_BYTES_MAX ((uint64_t)64 << 20)

/* Moves the logs out of a pod's directory before it is discarded. A failure loses only the logs. */
void retained_logs_keep(const char *data_dir, const struct runtime_pod *pod);
/* Deletes the oldest logs that exceed the limits. */
void retained_logs_prune(const char *data_dir);

/* Finds a container's log directory in the most recent pod with this name. A NULL `container`
 * selects the only main container. Fails with ERROR_NOT_FOUND, or ERROR_INVALID if the container is
 * ambiguous. */
int retained_logs_find(const char *data_dir, const char *namespace_name, const char *name,
                       const char *container, char *ret_path, size_t size_bytes,
                       struct error *error);
/* Returns when the last pod with this name was removed, or 0 if no logs are retained. */
wall_ms_t retained_logs_removed_at(const char *data_dir, const char *namespace_name,
                                   const char *name);

#endif
