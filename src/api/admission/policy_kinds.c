/* The stored policies and bindings, and who may write them. */
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "src/api/admission/policy_evaluation.h"
#include "src/api/auth/authorize.h"
#include "src/api/custom/definitions.h"
#include "src/api/lookup/lookup.h"

/* ---- Reading */

/* Returns a new reference to the spec of a stored object, or NULL. */
static json_t *stored_spec(struct api *api, const struct model_kind_info *kind, const char *name)
{
    const struct store_object *object = lookup_get(api->host.core, kind, "", name);
    return object != NULL ? slice_parse(slice_member(object->body, "spec")) : NULL;
}

/* `policies` has them by name, so that bindings share them. */
static void add_binding(struct api *api, json_t *policies, const struct store_object *object)
{
    json_auto_t *spec = slice_parse(slice_member(object->body, "spec"));
    const char *name = field_text(spec, "policyName");
    if (json_object_get(policies, name) == NULL)
        json_object_set_new(policies, name,
                            stored_spec(api, &model_kind_validatingadmissionpolicy, name));
    json_t *policy = json_object_get(policies, name);
    if (policy != NULL)
        json_array_append_new(api->policy_bindings,
                              json_pack("{s:s, s:O, s:O}", "name", model_key_name(object->key),
                                        "spec", spec, "policy", policy));
}

json_t *policies_bindings(struct api *api)
{
    const struct model_kind_info *kind = &model_kind_validatingadmissionpolicybinding;
    const uint64_t fingerprint =
        hash64_pair(admission_fingerprint(api, kind),
                    admission_fingerprint(api, &model_kind_validatingadmissionpolicy));
    if (api->policy_bindings != NULL && fingerprint == api->policies_fingerprint)
        return api->policy_bindings;
    json_auto_t *policies = json_object();
    json_decref(api->policy_bindings);
    api->policy_bindings = json_array();
    api->policies_fingerprint = fingerprint;
    CORE_OBJECTS_FOREACH (binding, api->host.core, MODEL_KEY_PREFIX(kind, NULL))
        add_binding(api, policies, binding);
    return api->policy_bindings;
}

const struct model_kind_info *policies_param_kind(struct api *api, const json_t *param_kind)
{
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++)
        if (string_equal(kind->name, field_text(param_kind, "kind")) &&
            string_equal(kind->api_version, field_text(param_kind, "apiVersion")))
            break;
    return kind;
}

/* ---- Writing */

/* A kind that is not served could become any resource. `ref` is NULL for all of its objects. */
static bool may_read(struct api_request *request, const json_t *param_kind, const json_t *ref)
{
    const struct model_kind_info *kind = policies_param_kind(request->api, param_kind);
    const bool is_list = ref != NULL && field_text(ref, "name")[0] == '\0';
    const struct access_attrs attrs = {
        .verb = is_list ? "list" : "get",
        .group = kind != NULL ? kind->group : "*",
        .resource = kind != NULL ? kind->plural : "*",
        .subresource = "",
        .namespace_name = kind != NULL && kind->namespaced ? field_text(ref, "namespace") : "",
        .name = field_text(ref, "name")};
    if (access_may(request->api, &request->user, &attrs))
        return true;
    respond_failure(request, 422, "Invalid", NULL,
                    "spec.%s: Forbidden: user %s does not have \"%s\" permission on the objects "
                    "that it references",
                    ref != NULL ? "paramRef" : "paramKind", request->user.name, attrs.verb);
    return false;
}

static json_t *spec_of(const struct model_object *object)
{
    const struct bytes body = model_object_body(object);
    return slice_parse(slice_member(body, "spec"));
}

static bool keeps(const json_t *before, const json_t *after, const char *field)
{
    return json_equal(json_object_get(before, field), json_object_get(after, field));
}

bool policy_admit(struct api_request *request, const struct model_object *object)
{
    json_auto_t *before =
        stored_spec(request->api, &model_kind_validatingadmissionpolicy, object->key.name);
    json_auto_t *after = spec_of(object);
    const json_t *param_kind = json_object_get(after, "paramKind");
    return param_kind == NULL || keeps(before, after, "paramKind") ||
           may_read(request, param_kind, NULL);
}

bool policy_binding_admit(struct api_request *request, const struct model_object *object)
{
    struct api *api = request->api;
    json_auto_t *before =
        stored_spec(api, &model_kind_validatingadmissionpolicybinding, object->key.name);
    json_auto_t *after = spec_of(object);
    json_auto_t *policy =
        stored_spec(api, &model_kind_validatingadmissionpolicy, field_text(after, "policyName"));
    const json_t *ref = json_object_get(after, "paramRef");
    return ref == NULL ||
           (keeps(before, after, "paramRef") && keeps(before, after, "policyName")) ||
           may_read(request, json_object_get(policy, "paramKind"), ref);
}
