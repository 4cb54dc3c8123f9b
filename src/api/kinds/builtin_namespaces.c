/* Serves Namespaces. The four standard Kubernetes namespaces exist implicitly. */

#include "model/object/namespace.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

static json_t *present_builtin(struct api *api, const char *name)
{
    return json_pack("{s:s, s:s, s:o, s:{s:[s]}, s:{s:s}}", "apiVersion", "v1", "kind", "Namespace",
                     "metadata", implicit_namespace_metadata(api, name), "spec", "finalizers",
                     MODEL_FINALIZER_CONTENTS, "status", "phase", "Active");
}

json_t *namespaces_find(struct api *api, const char *namespace_name, const char *name)
{
    const struct store_object *object = lookup_get(api->host.core, &model_kind_namespace, "", name);
    if (object != NULL)
        return present_object(api, object, &model_kind_namespace);
    return namespace_is_builtin(name) ? present_builtin(api, name) : NULL;
}

/* Lists the built-in namespaces, each in its own `cursor->part`, and then the stored namespaces. */
bool namespaces_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                     list_item add, void *context)
{
    for (; cursor->part < NAMESPACES_BUILTIN_COUNT; cursor->part++)
        if (lookup_get(api->host.core, &model_kind_namespace, "",
                       namespaces_builtin[cursor->part]) == NULL &&
            !add(context, present_builtin(api, namespaces_builtin[cursor->part])))
            return false;
    return objects_each(api, &model_kind_namespace, "", cursor, add, context);
}
