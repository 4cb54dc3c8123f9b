/* Serves APIServices: the stored ones, and a local one for every other version that Shoal serves.
 * metrics.k8s.io has no local one, so that charts can create theirs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/compare.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/scale_decision.h"
#include "shoal/quarantine.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/custom/local_groups.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"

static const char *group_of(const char *name)
{
    const char *dot = strchr(name, '.');
    return dot != NULL ? dot + 1 : "";
}

/* Reserves all versions of the built-in groups. A group without a dot cannot have an extension. */
bool apiservices_is_builtin(const char *name)
{
    const char *group = group_of(name);
    return strchr(name, '.') != NULL && !model_group_is_custom(group) &&
           !string_equal(group, MODEL_RESOURCE_METRICS_GROUP);
}

static json_t *local_status(wall_ms_t since_wall_ms)
{
    json_t *status = json_object();
    present_condition(status, "Available", true, "Local", "Local APIServices are always available",
                      since_wall_ms);
    return status;
}

json_t *apiservice_status(struct api *api, const struct store_object *object)
{
    const struct extension *extension = NULL;
    while ((extension = extensions_next(api, extension)) != NULL)
        if (string_equal(extension->key, object->key))
            break;
    if (extension == NULL)
        return local_status(object->created_wall_ms);
    json_t *status = json_object(), *message = present_text(bytes_of_buf(&extension->message));
    if (extension->reason != NULL)
        present_condition(status, "Available", extension->is_available, extension->reason,
                          json_text(message), extension->since_wall_ms);
    json_decref(message);
    return status;
}

/* ---- Local APIServices */

static const json_t *known_local_names(struct api *api)
{
    if (api->local_apiservices == NULL)
        api->local_apiservices = apiservices_local_names(api);
    return api->local_apiservices;
}

static json_t *present_local(struct api *api, const char *name)
{
    const bool is_builtin = apiservices_is_builtin(name);
    const char *group = group_of(name);
    json_t *metadata = implicit_cluster_metadata(api, name);
    json_object_set_new(metadata, "labels",
                        json_pack("{s:s}", "kube-aggregator.kubernetes.io/automanaged",
                                  is_builtin ? "onstart" : "true"));
    json_t *status = local_status(0);
    json_object_set(json_array_get(json_object_get(status, "conditions"), 0), "lastTransitionTime",
                    json_object_get(metadata, "creationTimestamp"));
    return json_pack("{s:s, s:s, s:o, s:{s:s*, s:s%, s:i, s:i}, s:o}", "apiVersion",
                     model_kind_apiservice.api_version, "kind", model_kind_apiservice.name,
                     "metadata", metadata, "spec", "group", group[0] != '\0' ? group : NULL,
                     "version", name, strcspn(name, "."), "groupPriorityMinimum",
                     is_builtin ? 18000 : 1000, "versionPriority", is_builtin ? 15 : 100, "status",
                     status);
}

json_t *apiservices_find(struct api *api, const char *namespace_name, const char *name)
{
    struct store_object object;
    if (apiservices_find_stored(api, name, &object))
        return present_object(api, &object, &model_kind_apiservice);
    return json_object_get(known_local_names(api), name) != NULL ? present_local(api, name) : NULL;
}

/* ---- Lists */

bool apiservices_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                      list_item add, void *context)
{
    json_t *names = json_deep_copy(known_local_names(api)), *value = NULL;
    CORE_OBJECTS_FOREACH (object, api->host.core, APISERVICES_PREFIX, .is_raw = true)
        json_object_set_new(names, object->key + strlen(APISERVICES_PREFIX), json_true());
    const char **sorted = MEM_NEW_ARRAY(const char *, json_object_size(names)), *name = NULL;
    size_t count = 0, added_count = 0;
    json_object_foreach(names, name, value)
    {
        if (strcmp(name, cursor->after) > 0)
            sorted[count++] = name;
    }
    ARRAY_SORT(sorted, count, compare_string_items);
    while (added_count < count &&
           add(context, apiservices_find(api, namespace_name, sorted[added_count])))
        TEXT_COPY(cursor->after, sorted[added_count++]);
    mem_free(sorted);
    json_decref(names);
    return added_count == count;
}
