#include "src/api/admission/runtime_classes.h"

#include <string.h>

#include "base/text.h"
#include "model/admission/runtime_class.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "src/api/lookup/lookup.h"
#include "src/api/resource/resource.h"

static json_t *pod_spec_of(const struct model_kind_info *kind, const json_t *object)
{
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        object = json_object_get(object, *key);
    return json_object_get(object, "spec");
}

/* Returns a new reference to the class, or NULL. */
static json_t *find_class(struct api *api, const char *name)
{
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_runtimeclass, "", name);
    return object != NULL ? model_body_parse(object->body) : model_runtime_class_builtin(name);
}

/* Describes the values that a class once gave to `pod_spec`, as a new RuntimeClass. */
static json_t *class_applied_to(const json_t *pod_spec)
{
    return json_pack("{s:{s:O*}, s:{s:O*, s:O*}}", "overhead", "podFixed",
                     json_object_get(pod_spec, "overhead"), "scheduling", "nodeSelector",
                     json_object_get(pod_spec, "nodeSelector"), "tolerations",
                     json_object_get(pod_spec, "tolerations"));
}

void runtime_class_complete(struct api *api, const struct resource_path *path, json_t *json)
{
    const struct model_kind_info *kind = path->kind;
    json_t *spec = kind->pod_keys != NULL ? pod_spec_of(kind, json) : NULL;
    const char *name = field_text(spec, "runtimeClassName");
    if (name[0] == '\0' && json_object_get(spec, "overhead") == NULL)
        return;
    json_auto_t *stored = path->name != NULL ? object_find(api, path) : NULL;
    const json_t *before = pod_spec_of(kind, stored);
    bool is_fixed = !kind->has_rollouts && !kind->has_indirect_pods &&
                    string_equal(field_text(before, "runtimeClassName"), name);
    /* A Pod or Job keeps the values that it has, because they are immutable. */
    json_auto_t *class = is_fixed ? class_applied_to(before) : find_class(api, name);
    /* An overhead that the client only sent back follows a change of the class. */
    if ((class != NULL || name[0] == '\0') &&
        json_equal(json_object_get(spec, "overhead"), json_object_get(before, "overhead")))
        json_object_del(spec, "overhead");
    model_runtime_class_apply(class, spec);
}

bool runtime_class_allows(struct api_request *request, const struct model_object *object)
{
    const struct model_kind_info *kind = model_kind_info(object->key.kind);
    struct bytes text = model_object_body(object);
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        text = slice_from_member(text, *key);
    text = slice_member(text, "spec");
    if (slice_member(text, "runtimeClassName").size_bytes +
            slice_member(text, "overhead").size_bytes ==
        0)
        return true;
    json_auto_t *spec = model_stored_parse(text.data, text.size_bytes);
    const char *name = field_text(spec, "runtimeClassName");
    json_auto_t *class = find_class(request->api, name);
    const char *conflict = model_runtime_class_conflict(class, spec);
    struct error error = ERROR_INIT;
    bool allowed = class != NULL && conflict == NULL;
    if (class == NULL && name[0] != '\0')
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s \"%s\" is forbidden: pod rejected: RuntimeClass \"%s\" not found",
                        kind->plural, object->key.name, name);
    else if (!allowed)
        respond_failure(
            request, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: pod rejected: its %s must match that of its RuntimeClass",
            kind->plural, object->key.name, conflict != NULL ? conflict : "overhead");
    else if (model_runtime_class_check_handler(class, &error) < 0) {
        error_prefix(&error, "the pods will not start");
        respond_warning(request, error.message);
    }
    return allowed;
}
