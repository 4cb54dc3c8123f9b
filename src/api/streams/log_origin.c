/* Records what a pod's logs belong to, and selects logs by it. */
#include "src/api/streams/log_origin.h"

#include <stdio.h>
#include <string.h>

#include "api/log_origin.h"
#include "base/json/list.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

/* The size of a label in JSON, apart from its key and value, which need no escapes. */
#define LABEL_EXTRA_BYTES (sizeof("\"\":\"\",") - 1)

struct log_scope log_scope_of(struct api *api, const char *namespace_name)
{
    struct log_scope scope = {.id = ""};
    const struct store_object *object = NULL;
    /* A built-in namespace lasts as long as the cluster, whether or not it is stored. */
    if (namespace_is_builtin(namespace_name)) {
        TEXT_COPY(scope.id, api->host.cluster_id);
    } else if ((object = lookup_get(api->host.core, &model_kind_namespace, "", namespace_name)) !=
               NULL) {
        model_uid_format(object->uid, scope.id);
        scope.created_wall_ms = object->created_wall_ms;
    }
    return scope;
}

struct log_scope log_scope_of_query(struct api_request *request, const char *namespace_name)
{
    struct log_scope scope = log_scope_of(request->api, namespace_name);
    const char *wanted = request_query(request, "scope");
    if (wanted != NULL && !string_equal(wanted, scope.id))
        scope.id[0] = '\0';
    return scope;
}

/* Returns the keys of a pod's workload and of the workload's first owner, such as a CronJob. */
static json_t *owners_of(struct api *api, const uint8_t pod_uid[static 16])
{
    const struct wire_assignment *assignment = core_assignment_of_pod(api->host.core, pod_uid);
    json_t *keys = json_array();
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (assignment == NULL || !model_workload_key(assignment->workload_key, &key))
        return keys;
    json_array_append_new(keys, json_string(model_key_format(&key, text)));
    const struct store_object *workload = core_get(api->host.core, text);
    if (workload != NULL && model_owners_of(workload->body, owners) > 0)
        json_array_append_new(keys, json_string(owners[0].key));
    return keys;
}

void api_log_origin(struct api *api, const char *namespace_name, const uint8_t pod_uid[static 16],
                    const struct model_pairs *labels, struct buf *origin)
{
    char text[LOG_ORIGIN_BYTES_MAX];
    const struct log_scope scope = log_scope_of(api, namespace_name);
    json_auto_t *json = json_pack("{s:s, s:o, s:{s:{}}}", "scope", scope.id, "owners",
                                  owners_of(api, pod_uid), "metadata", "labels");
    size_t size_bytes = json_dumpb(json, NULL, 0, JSON_COMPACT);
    for (size_t i = 0; labels != NULL && i < labels->count; i++) {
        const struct model_pair *label = &labels->items[i];
        size_t label_bytes = strlen(label->key) + strlen(label->value) + LABEL_EXTRA_BYTES;
        if (size_bytes + label_bytes > sizeof(text))
            continue;
        size_bytes += label_bytes;
        json_object_set_new(field_at(json, "metadata.labels"), label->key,
                            json_string(label->value));
    }
    size_bytes = json_dumpb(json, text, sizeof(text), JSON_COMPACT);
    if (size_bytes <= sizeof(text))
        buf_append(origin, text, size_bytes);
}

/* Logs have no scope if their pod started before its Namespace reached the node. Their age then
 * decides. */
static bool is_in_scope(const struct log_scope *scope, const struct log_source *source,
                        const json_t *origin)
{
    const char *id = field_text(origin, "scope");
    if (scope->id[0] == '\0')
        return false;
    return id[0] != '\0' ? string_equal(id, scope->id)
                         : source->started_wall_ms >= scope->created_wall_ms;
}

bool log_filter_matches(const struct log_filter *filter, const struct log_source *source)
{
    if (filter->pod_name != NULL && !string_equal(filter->pod_name, source->pod_name))
        return false;
    json_auto_t *origin = json_loads(source->origin, 0, NULL);
    return is_in_scope(&filter->scope, source, origin) &&
           (filter->owner_key == NULL ||
            json_list_has(json_object_get(origin, "owners"), filter->owner_key)) &&
           (filter->labels == NULL ||
            (origin != NULL && model_query_matches(filter->labels, origin)));
}
