/* Serves Namespaces. The four standard Kubernetes namespaces exist implicitly. */
#include <string.h>

#include "api_internal.h"
#include "kinds.h"

static const char *const given[NAMESPACES_GIVEN_COUNT] = {SPEC_NAMESPACE_DEFAULT, "kube-node-lease",
                                                          "kube-public", "kube-system"};

bool namespace_is_given(const char *name)
{
    for (size_t i = 0; i < NAMESPACES_GIVEN_COUNT; i++)
        if (strcmp(name, given[i]) == 0)
            return true;
    return false;
}

json_t *namespace_status(struct api *api, const struct brain_object *object)
{
    (void)api, (void)object;
    return json_pack("{s:s}", "phase", "Active");
}

static json_t *present_given(const char *name)
{
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}, s:s}, s:{s:s}}", "apiVersion", "v1", "kind",
                     "Namespace", "metadata", "name", name, "labels", "kubernetes.io/metadata.name",
                     name, "resourceVersion", "1", "status", "phase", "Active");
}

json_t *namespaces_find(struct api *api, const char *namespace_name, const char *name)
{
    struct brain_object object;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    (void)namespace_name;
    if (!spec_key_set(&key, SPEC_KIND_NAMESPACE, "", name))
        return NULL;
    if (brain_object(api->host.brain(api->host.context), spec_key_format(&key, text), &object))
        return present_object(api, &object, &spec_kind_namespace);
    return namespace_is_given(name) ? present_given(name) : NULL;
}

/* The list has one part for each built-in namespace, followed by the stored ones. */
bool namespaces_each(struct api *api, const char *namespace_name, struct list_place *place,
                     list_item add, void *context)
{
    struct brain_object object;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    (void)namespace_name;
    for (; place->part < NAMESPACES_GIVEN_COUNT; place->part++)
        if (spec_key_set(&key, SPEC_KIND_NAMESPACE, "", given[place->part]) &&
            !brain_object(api->host.brain(api->host.context), spec_key_format(&key, text),
                          &object) &&
            !add(context, present_given(given[place->part])))
            return false;
    return objects_each(api, &spec_kind_namespace, "", place, add, context);
}

bool namespace_exists(struct api *api, const char *name)
{
    json_t *found = namespaces_find(api, "", name);
    json_decref(found);
    return found != NULL;
}
