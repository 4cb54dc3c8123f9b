/* Builds documents: conditions of a status, and edits of stored objects. */
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/patch/patch.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/reconcile/object_controller.h"

json_t *status_condition(json_t *status, const char *type, bool is_true, const char *reason,
                         const char *message, wall_ms_t since_wall_ms)
{
    json_t *conditions = json_object_get(status, "conditions");
    if (conditions == NULL) {
        conditions = json_array();
        json_object_set_new(status, "conditions", conditions);
    }
    json_t *condition = json_pack("{s:s, s:s, s:s, s:s}", "type", type, "status",
                                  is_true ? "True" : "False", "reason", reason, "message", message);
    field_set_time(condition, "lastTransitionTime", since_wall_ms);
    json_array_append_new(conditions, condition);
    return condition;
}

json_t *object_patched(struct bytes body, json_t *patch)
{
    json_t *document = body.size_bytes > 0 ? model_body_parse(body) : json_object();
    if (json_is_object(document) && patch != NULL)
        (void)model_patch_merge(document, patch, &ERROR_INIT);
    json_decref(patch);
    return document;
}
