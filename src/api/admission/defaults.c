#include "src/api/admission/defaults.h"

#include <string.h>

#include "base/text.h"
#include "model/admission/defaults.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/admission/plugins.h"
#include "src/api/admission/runtime_classes.h"
#include "src/api/custom/definitions.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/pod_defaults.h"

json_t *admission_decode(struct api *api, const struct model_kind_info *kind, json_t *json,
                         enum model_unknown unknown, struct model_issues *ret_issues)
{
    const struct model_legacy_version *legacy = kind->legacy_version;
    const bool is_legacy =
        legacy != NULL && string_equal(field_text(json, "apiVersion"), legacy->api_version);
    json_auto_t *current = is_legacy ? model_json_copy(json) : json_incref(json);
    if (is_legacy)
        legacy->to_current(current);
    if (kind->custom != NULL)
        (void)definitions_load(api, kind);
    return model_admission_defaults(kind, current, unknown, ret_issues);
}

json_t *admission_defaults(struct api *api, const struct model_kind_info *kind,
                           const char *namespace_name, json_t *json)
{
    const struct resource_path path = {.kind = kind, .namespace_name = namespace_name};
    struct model_issues issues;
    json_auto_t *copy = model_json_copy(json);
    if (kind->standalone) {
        limitranges_complete(api, &path, copy);
        runtime_class_complete(api, &path, copy);
    }
    json_t *decoded = admission_decode(api, kind, copy, MODEL_UNKNOWN_DROPPED, &issues);
    if (kind->standalone)
        pod_defaults_add(api, namespace_name, json_object_get(decoded, "spec"));
    present_implied(kind, decoded);
    model_issues_fini(&issues);
    return decoded;
}
