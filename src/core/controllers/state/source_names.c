#include "controllers/source_names.h"

#include "model/object/namespace.h"
#include "store/objects.h"

void control_source_name(const struct store *store, const char *namespace_name,
                         const char *description, char ret_name[static MODEL_SOURCE_NAME_BYTES])
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    /* A built-in namespace is never deleted, and is stored only once it is edited. */
    const struct store_object *object =
        !namespace_is_builtin(namespace_name) &&
                model_key_set(&key, MODEL_KIND_NAMESPACE, "", namespace_name)
            ? store_object(store, model_key_format(&key, text))
            : NULL;
    model_source_name(namespace_name, object != NULL ? object->uid : NULL, description, ret_name);
}
