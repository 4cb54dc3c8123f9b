/* Applies a namespace's LimitRanges to objects with a pod template (model/admission/limit_range.h).
 */
#include "model/admission/limit_range.h"

#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "plugins.h"
#include "resource/resource.h"

struct visit {
    const struct model_kind_info *info;
    json_t *document; /* The document to apply defaults to; NULL when checking. */
    const struct model_object *checked;
    json_t *object;              /* Parsed when the first LimitRange is found. */
    struct model_issues *issues; /* Results of the check. */
};

static bool visit_range(void *context, const struct store_object *object)
{
    struct visit *visit = context;
    if (visit->checked != NULL && visit->object == NULL)
        visit->object = model_stored_parse(visit->checked->canonical, visit->checked->size_bytes);
    json_auto_t *range = model_stored_parse(object->body.data, object->body.size_bytes);
    if (visit->document != NULL)
        model_limitrange_complete(range, visit->info, visit->document);
    else
        (void)model_limitrange_check(range, visit->object, visit->info, visit->issues);
    return true;
}

static void visit_ranges(struct api *api, const char *namespace_name, struct visit *visit)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    core_each_object(api->host.core,
                     model_key_prefix(&model_kind_limitrange, namespace_name, prefix), visit_range,
                     visit);
}

void limitranges_complete(struct api *api, const struct resource_path *path, json_t *json)
{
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
    visit_ranges(api, namespace_name[0] != '\0' ? namespace_name : MODEL_NAMESPACE_DEFAULT,
                 &(struct visit){.info = path->kind, .document = json});
}

void limitranges_check(struct api *api, const struct model_object *object,
                       struct model_issues *issues)
{
    struct visit visit = {
        .info = model_kind_info(object->key.kind), .checked = object, .issues = issues};
    visit_ranges(api, object->key.namespace_name, &visit);
    json_decref(visit.object);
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
    (void)path;
    if (field_text(json, "metadata.name")[0] != '\0')
        return true;
    const uint64_t words[4] = {request->write->seed, request->arrived_wall_ms};
    model_uid_generate(words, 0, uid);
    (void)json_object_set_new(json_object_get(json, "metadata"), "name",
                              json_string(model_uid_format(uid, name)));
    return true;
}
