/* Finds the stored object of a workload. */
#ifndef SHOAL_CONTROLLERS_STATE_WORKLOAD_OBJECT_H
#define SHOAL_CONTROLLERS_STATE_WORKLOAD_OBJECT_H

#include "base/array.h"
#include "src/core/controllers/state/workloads.h"
#include "store/objects.h"

/* Returns the workload's current version, or NULL if it is unknown, deleted or quarantined.
 *
 * The store merges whatever peers send, so two keys can have the same UID. A lookup by UID alone
 * could then return an object of another kind or namespace, which the workload's controller would
 * take for its own. The key and the UID must therefore both match. */
static inline const struct store_object *workload_object(const struct store *store,
                                                         const struct control_workload *workload)
{
    const struct store_object *object = store_object(store, workload->key);
    return object != NULL && ARRAY_EQUAL(object->uid, workload->uid) ? object : NULL;
}

#endif
