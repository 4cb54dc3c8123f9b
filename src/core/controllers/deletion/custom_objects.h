/* Custom objects, which are deleted with their CustomResourceDefinition (docs/adr/0110). */
#ifndef SHOAL_CONTROLLERS_DELETION_CUSTOM_OBJECTS_H
#define SHOAL_CONTROLLERS_DELETION_CUSTOM_OBJECTS_H

#include "model/object/owner.h"
#include "src/core/controllers/reconcile/object_controller.h"

/* Advances `prefix`, which starts as "", to that of the namespace's objects of the next custom
 * resource. Returns false at the end. O(log n). */
bool custom_objects_next_prefix(const struct store *store, const char *namespace_name,
                                char prefix[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Returns true if the definition `key` is terminating or has been deleted, so that custom objects
 * may have to be deleted too. `ret_prefix` is then the key prefix of the objects to check. */
bool custom_objects_affected(const struct store *store, const char *key,
                             char ret_prefix[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Like `model_owners_of`, but also finds the custom owners that are cluster-scoped. */
size_t custom_objects_owners_of(const struct store *store, struct bytes body,
                                struct model_owner ret_owners[static MODEL_OWNERS_MAX]);

/* Deletes the objects of a deleted or terminating definition, and removes the definition's
 * finalizer once none is left. */
extern const struct object_controller object_controller_custom_objects;

#endif
