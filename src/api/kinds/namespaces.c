/* Serves Namespaces. The four standard Kubernetes namespaces exist implicitly. */

#include "implicit.h"
#include "kinds.h"
#include "model/object/namespace.h"

static json_t *present_builtin(struct api *api, const char *name)
{
    return json_pack("{s:s, s:s, s:o, s:{s:[s]}, s:{s:s}}", "apiVersion", "v1", "kind", "Namespace",
                     "metadata", implicit_namespace_metadata(api, name), "spec", "finalizers",
                     MODEL_FINALIZER_CONTENTS, "status", "phase", "Active");
}

json_t *namespaces_find(struct api *api, const char *namespace_name, const char *name)
{
    struct store_object object;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    (void)namespace_name;
    if (!model_key_set(&key, MODEL_KIND_NAMESPACE, "", name))
        return NULL;
    if (core_object(api->host.core, model_key_format(&key, text), &object))
        return present_object(api, &object, &model_kind_namespace);
    return namespace_is_builtin(name) ? present_builtin(api, name) : NULL;
}

/* Lists the built-in namespaces, each in its own `cursor->part`, and then the stored namespaces. */
bool namespaces_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                     list_item add, void *context)
{
    struct store_object object;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    (void)namespace_name;
    for (; cursor->part < NAMESPACES_BUILTIN_COUNT; cursor->part++)
        if (model_key_set(&key, MODEL_KIND_NAMESPACE, "", namespaces_builtin[cursor->part]) &&
            !core_object(api->host.core, model_key_format(&key, text), &object) &&
            !add(context, present_builtin(api, namespaces_builtin[cursor->part])))
            return false;
    return objects_each(api, &model_kind_namespace, "", cursor, add, context);
}
