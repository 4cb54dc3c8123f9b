/* Derives the names under which nodes store the data of source volumes. */
#include "controllers/source_names.h"

#include "model/object/namespace.h"
#include "src/core/controllers/control_internal.h"

void control_source_name(const struct store *store, const char *namespace_name,
                         const char *description, char ret_name[static MODEL_SOURCE_NAME_BYTES])
{
    /* The name includes the Namespace's UID, except for a built-in namespace. That is never
     * deleted, and has no stored object until it is first edited. */
    const struct store_object *object =
        namespace_is_builtin(namespace_name)
            ? NULL
            : object_named(store, MODEL_KIND_NAMESPACE, "", namespace_name);
    model_source_name(namespace_name, object != NULL ? object->uid : NULL, description, ret_name);
}
