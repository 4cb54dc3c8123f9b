/* Converts objects to the API version that a rule names. */
#include "src/api/admission/version_conversion.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/custom/custom.h"
#include "src/api/resource/resource.h"

const struct model_kind_info *versions_find_kind(struct api *api, const char *api_version,
                                                 const char *resource)
{
    char group[MODEL_NAME_CHARS_MAX + 1], name[2 * sizeof(group)];
    const char *slash = strchr(api_version, '/'),
               *version = slash != NULL ? slash + 1 : api_version;
    TEXT_FORMAT(group, "%.*s", slash != NULL ? (int)(slash - api_version) : 0, api_version);
    if (!model_group_is_custom(group))
        return model_kind_find_resource(group, version, resource);
    TEXT_FORMAT(name, "%s.%s", resource, group);
    const struct definition *definition = definitions_find(api, name);
    const struct model_custom_version *found =
        definition != NULL ? model_definition_version(&definition->model, version) : NULL;
    return found != NULL ? &found->info : NULL;
}

static void add_unless_own(json_t *list, const char *api_version,
                           const struct model_admission_request *request)
{
    if (!string_equal(api_version, request->api_version))
        json_array_append_new(list, json_string(api_version));
}

json_t *versions_equivalents(struct api *api, const struct model_admission_request *request)
{
    const struct model_kind_info *kind =
        versions_find_kind(api, request->api_version, request->resource);
    json_t *list = json_array();
    if (kind != NULL && kind->custom != NULL) {
        const struct model_definition *definition = kind->custom->definition;
        for (size_t i = 0; i < definition->versions_count; i++)
            if (definition->versions[i].is_served)
                add_unless_own(list, definition->versions[i].api_version, request);
    } else if (kind != NULL && kind->legacy_version != NULL) {
        add_unless_own(list, kind->api_version, request);
        add_unless_own(list, kind->legacy_version->api_version, request);
    }
    return list;
}

void versions_set_object(struct admission_chain *chain, json_t *object)
{
    json_decref(chain->request.object);
    chain->request.object = object;
    json_object_clear(chain->versions);
}

static bool is_in_version(const json_t *object, const char *api_version)
{
    return object == NULL || (string_equal(field_text(object, "apiVersion"), api_version) &&
                              field_at(object, "shoal." STATUS_VERSION) == NULL);
}

/* Returns a new reference. */
static json_t *convert(struct api *api, const struct model_kind_info *kind, const char *api_version,
                       json_t *object)
{
    if (is_in_version(object, api_version))
        return json_incref(object);
    if (kind->custom != NULL)
        return custom_in_version(api, kind, json_incref(object));
    if (!string_equal(api_version, kind->api_version))
        return view_in_version(kind->legacy_version, json_incref(object));
    json_t *copy = model_json_copy(object);
    kind->legacy_version->to_current(copy);
    return copy;
}

static void on_converted(void *user, json_t *objects, const char *failure)
{
    struct admission_chain *chain = user;
    const bool has_new = chain->request.object != NULL;
    chain->conversion = NULL;
    if (objects == NULL)
        admission_fail_internal(chain, "%s", failure);
    else
        json_object_set_new(chain->versions, field_text(json_array_get(objects, 0), "apiVersion"),
                            json_pack("{s:O*, s:O*}", "new",
                                      has_new ? json_array_get(objects, 0) : NULL, "old",
                                      json_array_get(objects, has_new)));
    admission_resume(chain);
}

/* Returns true if a conversion webhook has to be called first. */
static bool awaits_webhook(struct admission_chain *chain, const struct model_kind_info *kind)
{
    const struct model_admission_request *request = &chain->request;
    if (chain->conversion == NULL && (conversion_is_needed(kind, request->object) ||
                                      conversion_is_needed(kind, request->old_object))) {
        json_auto_t *objects = json_pack("[O*, O*]", request->object, request->old_object);
        chain->conversion =
            conversion_start(chain->api, chain->request.tenant, kind, objects, on_converted, chain);
    }
    return chain->conversion != NULL;
}

bool admission_objects(struct admission_chain *chain, const char *api_version, json_t **ret_object,
                       json_t **ret_old_object)
{
    const struct model_admission_request *request = &chain->request;
    *ret_object = request->object;
    *ret_old_object = request->old_object;
    /* A custom object may be stored in a version that is not served. */
    const struct model_kind_info *kind =
        versions_find_kind(chain->api, api_version, request->resource);
    const bool is_custom = kind != NULL && kind->is_custom;
    if ((json_array_size(request->equivalents) == 0 && !is_custom) ||
        !string_equal(request->kind_api_version, request->api_version) ||
        (is_in_version(request->object, api_version) &&
         is_in_version(request->old_object, api_version)))
        return true;
    if (json_object_get(chain->versions, api_version) == NULL) {
        if (kind == NULL) {
            admission_fail_internal(chain, "unable to convert to %s: unknown kind", api_version);
            return false;
        }
        if (awaits_webhook(chain, kind))
            return false;
        json_object_set_new(chain->versions, api_version,
                            json_pack("{s:o*, s:o*}", "new",
                                      convert(chain->api, kind, api_version, request->object),
                                      "old",
                                      convert(chain->api, kind, api_version, request->old_object)));
    }
    *ret_object = json_object_get(json_object_get(chain->versions, api_version), "new");
    *ret_old_object = json_object_get(json_object_get(chain->versions, api_version), "old");
    return true;
}
