/* Finds the objects of a CustomResourceDefinition. */
#include "src/core/controllers/state/custom_resources.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "store/count.h"

bool custom_objects_prefix(const struct store_object *definition, const char *namespace_name,
                           char ret_text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    char type[MODEL_KEY_TYPE_CHARS_MAX + 1];
    struct model_kind_info info = model_kind_custom;
    if (definition == NULL || !model_definition_key_type(definition->body, type))
        return false;
    info.key_type = type;
    model_key_prefix(&info, namespace_name, ret_text);
    return true;
}

size_t custom_objects_count(const struct store *store, const char *name, const char *namespace_name,
                            const char *added_key)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (!custom_objects_prefix(object_named(store, MODEL_KIND_CUSTOMRESOURCEDEFINITION, "", name),
                               namespace_name, prefix))
        return 0;
    const size_t count = store_count_objects(store, prefix, SIZE_MAX);
    return count + (added_key != NULL && string_has_prefix(added_key, prefix) &&
                    store_object(store, added_key) == NULL);
}
