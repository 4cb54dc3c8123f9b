/* Retired pods: finished pods that exist only on disk (docs/adr/0264). Each keeps its directory in
 * the pod store, and is marked by an empty file DATA_DIR/retired/<id>.<namespace>. The marker is
 * not synced: without it, the pod is adopted and retired again. */
#ifndef SHOAL_RUNTIME_LIFECYCLE_FINISHED_PODS_H
#define SHOAL_RUNTIME_LIFECYCLE_FINISHED_PODS_H

#include "src/node/runtime/runtime_internal.h"

/* Lists the markers. Reads no pod. */
void retired_open(struct runtime *runtime);
void retired_close(struct runtime *runtime);

/* Returns the ID of the namespace's next retired pod, or NULL. `after` is "" for the first. */
const char *retired_next(const struct runtime *runtime, const char *namespace_name,
                         const char *after);
/* Queues the removal of a pod. Returns false if it is not retired. */
bool retired_remove(struct runtime *runtime, const char *id);
/* Call before a pod is reported as gone. */
void retired_note_gone(struct runtime *runtime, const char *id);

#endif
