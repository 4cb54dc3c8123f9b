/* Finds the objects of a CustomResourceDefinition. */
#ifndef SHOAL_CONTROLLERS_STATE_CUSTOM_RESOURCES_H
#define SHOAL_CONTROLLERS_STATE_CUSTOM_RESOURCES_H

#include "src/core/controllers/control_internal.h"

/* Returns the number of objects of the definition `name` in a namespace, including `added_key` if
 * that is one of them. `added_key` may be NULL. */
size_t custom_objects_count(const struct store *store, const char *name, const char *namespace_name,
                            const char *added_key);
/* Formats the key prefix of a definition's objects, in all namespaces if `namespace_name` is NULL.
 * Returns false if the definition is missing or malformed. */
bool custom_objects_prefix(const struct store_object *definition, const char *namespace_name,
                           char ret_text[static MODEL_KEY_TEXT_BYTES_MAX]);

#endif
