/* Custom objects, which are deleted with their CustomResourceDefinition (docs/adr/0110). */
#ifndef SHOAL_CONTROLLERS_OBJECTS_CUSTOM_OBJECTS_H
#define SHOAL_CONTROLLERS_OBJECTS_CUSTOM_OBJECTS_H

#include "model/object/owner.h"
#include "object_controller.h"

/* Visits the custom objects in a namespace. A callback that returns false skips the rest of that
 * resource. O(resources + objects visited). */
void custom_objects_each_in(const struct store *store, const char *namespace_name,
                            store_object_visit visit, void *context);
/* Visits the objects that a change of the definition `key` may have condemned. */
void custom_objects_each_affected(const struct store *store, const char *key,
                                  store_object_visit visit, void *context);
/* Like `model_owners_of`, but also finds the custom owners that are cluster-scoped. */
size_t custom_objects_owners_of(const struct store *store, struct bytes body,
                                struct model_owner ret_owners[static MODEL_OWNERS_MAX]);

/* Deletes the objects of a deleted definition, and lets a terminating one go once it has none. */
extern const struct object_controller object_controller_custom_objects;

#endif
