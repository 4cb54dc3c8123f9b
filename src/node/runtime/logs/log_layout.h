/* Keeps container logs where log shippers expect those of a kubelet:
 *
 *   LOG_DIR/pods/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log
 *   LOG_DIR/containers/POD_NAMESPACE_CONTAINER-ID.log, a link to that file
 *
 * Everything else reaches the files through DATA_DIR/pods/<id>/logs, a link to the pod's directory
 * in LOG_DIR. The link points the other way for a pod that was started without LOG_DIR.
 * These functions block. */
#ifndef SHOAL_RUNTIME_LOGS_LOG_LAYOUT_H
#define SHOAL_RUNTIME_LOGS_LOG_LAYOUT_H

#include "src/node/runtime/runtime_internal.h"

/* Creates the pod's log directory, unless it exists. Falls back to the data directory if LOG_DIR is
 * unusable or full. */
int log_layout_create(const struct managed_pod *pod, struct error *error);
/* Creates the link to the log of one attempt. */
void log_layout_link(const struct managed_pod *pod, const char *container, uint32_t attempt);
/* Gets the path of the directory that holds the pod's logs, which is not a link. */
void log_layout_find(const struct managed_pod *pod, char path[static RUNTIME_PATH_BYTES_MAX]);
/* Removes the links to the logs of a container's attempts before `attempt`. */
void log_layout_unlink(const struct managed_pod *pod, const char *container, uint32_t attempt);
/* Removes all links of a pod whose containers will not start again. */
void log_layout_unlink_pod(const struct managed_pod *pod);

#endif
