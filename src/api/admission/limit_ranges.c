/* Applies a namespace's LimitRanges to objects with a pod template (model/admission/limit_range.h).
 */
#include "model/admission/limit_range.h"

#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "src/api/admission/plugins.h"
#include "src/api/resource/resource.h"

void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const char *namespace_name = path->namespace_name[0] != '\0'
                                     ? path->namespace_name
                                     : field_text(json, "metadata.namespace");
    if (path->kind->pod_keys == NULL)
        return;
    /* Keep the defaults that existing pods already have, because changing them would replace the
     * pods. */
    if (!path->kind->has_rollouts && !path->kind->has_indirect_pods) {
        json_auto_t *before = object_stored_at(
            api, &(struct resource_path){.kind = path->kind,
                                         .namespace_name = namespace_name,
                                         .name = field_text(json, "metadata.name")});
        if (before != NULL)
            model_limitrange_keep(before, path->kind, json);
    }
    model_key_prefix(&model_kind_limitrange,
                     namespace_name[0] != '\0' ? namespace_name : MODEL_NAMESPACE_DEFAULT, prefix);
    CORE_OBJECTS_FOREACH (stored, api->host.core, prefix) {
        json_auto_t *range = model_body_parse(stored->body);
        model_limitrange_complete(range, path->kind, json);
    }
}

void limitranges_check(struct api *api, const struct model_object *object,
                       struct model_issues *issues)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = json_incref(object->tree);
    model_key_prefix(&model_kind_limitrange, object->key.namespace_name, prefix);
    CORE_OBJECTS_FOREACH (stored, api->host.core, prefix) {
        json_auto_t *range = model_body_parse(stored->body);
        if (json == NULL)
            json = model_body_parse(model_object_body(object));
        (void)model_limitrange_check(range, json, model_kind_info(object->key.kind), issues);
    }
}

bool limitranges_allow(struct api_request *request, const struct model_object *object)
{
    struct model_issues issues = {.items = NULL};
    limitranges_check(request->api, object, &issues);
    bool allowed = issues.errors_count == 0;
    if (!allowed)
        respond_issues(request, 403, "Forbidden", &issues);
    model_issues_fini(&issues);
    return allowed;
}

bool limitrange_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    char name[MODEL_UID_TEXT_BYTES];
    uint8_t uid[16];
    if (field_text(json, "metadata.name")[0] != '\0')
        return true;
    const uint64_t words[4] = {request->write->seed, request->arrived_wall_ms};
    model_uid_generate(words, 0, uid);
    json_object_set_new(json_object_get(json, "metadata"), "name",
                        json_string(model_uid_format(uid, name)));
    return true;
}
