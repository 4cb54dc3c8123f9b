/* Checks and creates the host paths of a pod. A path that a user supplies may be on a mount that
 * does not respond, so no thread of the agent may touch it (docs/adr/0265). */
#ifndef SHOAL_RUNTIME_STORAGE_HOST_PATHS_H
#define SHOAL_RUNTIME_STORAGE_HOST_PATHS_H

#include "src/node/runtime/runtime_internal.h"

/* Returns true unless the agent itself has created the volume's directory. */
bool host_path_is_foreign(const struct managed_pod *pod, const struct runtime_volume *volume);
/* Does nothing for other kinds of volumes. */
int host_path_prepare(const struct runtime_pod *pod, const struct runtime_volume *volume,
                      struct error *error);

/* Prepares the foreign paths in a child process. Calls `done`, at once if there are none, with NULL
 * on success. */
void host_paths_begin(struct managed_pod *pod,
                      void (*done)(struct managed_pod *pod, const struct error *error));
void host_paths_cancel(struct managed_pod *pod);
void host_paths_close(const struct runtime *runtime);
/* Names the foreign paths and remote volumes of a container that is slow to start, or writes "". */
void host_paths_blame(const struct managed_pod *pod, const struct runtime_container *container,
                      char ret_text[static RUNTIME_MESSAGE_BYTES_MAX]);

#endif
