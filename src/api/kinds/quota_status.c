/* Asks the core whether a write fits the ResourceQuotas, and presents their status. */
#include "model/admission/quota.h"

#include "base/json_foreach.h"
#include "base/status/cause.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "shoal/quotas.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/write/write.h"

/* Returns a new list of the keys of the namespace's implicit objects. */
static json_t *list_implicit(struct api *api, const char *namespace_name)
{
    json_t *keys = json_array();
    MODEL_KINDS_FOREACH (info) {
        const struct implicit *implicit = NULL;
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        struct model_key key;
        while (info->namespaced &&
               (implicit = implicit_next(info, namespace_name, implicit)) != NULL)
            if (model_key_set(&key, info->kind, namespace_name, implicit->name) &&
                implicit_exists(
                    api, &(struct resource_path){info, namespace_name, implicit->name, NULL}))
                json_array_append_new(keys, json_string(model_key_format(&key, text)));
    }
    return keys;
}

bool quotas_allow(struct api_request *request, const char *key, const struct model_object *object)
{
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    struct api *api = request->api;
    buf_auto_t rejection = BUF_INIT;
    enum cause cause = CAUSE_NONE;
    if (!info->namespaced || !core_has_quota(api->host.core, object->key.namespace_name))
        return true;
    json_auto_t *implicit = list_implicit(api, object->key.namespace_name);
    if (core_quota_check(api->host.core, implicit, key, body, &rejection, &cause))
        request->write->core_request.charges_quota = !request->write->core_request.dry_run;
    /* The steps of a pipeline come here too, but only the pipeline has an earlier version. */
    if (rejection.size_bytes == 0 && info == request->write->path.kind)
        core_quota_check_jobs(api->host.core, key, body, &rejection);
    if (rejection.size_bytes == 0)
        return true;
    respond_cause(request, cause != CAUSE_NONE ? cause : CAUSE_QUOTA_TOO_SMALL);
    respond_failure(request, 403, "Forbidden", NULL, "%s \"%s\" is forbidden: %s", info->plural,
                    object->key.name, buf_text(&rejection));
    return false;
}

json_t *quota_status(struct api *api, const struct store_object *object)
{
    json_auto_t *quota = model_stored_parse(object->body.data, object->body.size_bytes);
    json_t *hard = field_at(quota, "spec.hard"), *texts = json_object();
    json_auto_t *implicit = list_implicit(api, field_text(quota, "metadata.namespace"));
    json_auto_t *used = core_quota_usage(api->host.core, implicit, quota);
    JSON_OBJECT_FOREACH (resource, amount, used) {
        char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
        json_object_set_new(
            texts, resource,
            json_string(model_quota_format(resource, (uint64_t)json_integer_value(amount), text)));
    }
    return json_pack("{s:O, s:o}", "hard", hard != NULL ? hard : json_null(), "used", texts);
}
