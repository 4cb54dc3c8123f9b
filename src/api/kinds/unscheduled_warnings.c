/* Adds warnings about unscheduled pods to pod listings. Not every such pod is listed as Pending: a
 * DaemonSet has none, and their number is limited. */
#include <string.h>

#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

#define WARNINGS_MAX 5
/* Do not warn about unscheduled pods for this long after a write. */
#define PLACING_MS 3000

/* Returns true if the workload needs a warning, and adds it. */
static bool warn(struct api_request *request, const struct model_kind_info *kind,
                 const struct store_object *object)
{
    char reason[UNSCHEDULED_REASON_BYTES];
    buf_auto_t text = BUF_INIT;
    /* Skip recently written workloads, unless the version's timestamp is far in the future. */
    wall_ms_t now_wall_ms = api_now(request->api).wall_ms;
    wall_ms_t written_wall_ms = object->version.hlc >> 16;
    if (now_wall_ms < written_wall_ms + PLACING_MS && written_wall_ms < now_wall_ms + PLACING_MS)
        return false;
    json_auto_t *status = workload_status(request->api, object);
    if (!unscheduled_reason(status, reason))
        return false;
    buf_printf(&text, "%s %s has unscheduled pods: %s", kind->singular,
               strchr(object->key, '/') + 1, reason);
    respond_warning(request, buf_text(&text));
    return true;
}

bool unscheduled_reason(const json_t *status, char ret_reason[static UNSCHEDULED_REASON_BYTES])
{
    JSON_ARRAY_FOREACH (slot, json_object_get(status, "pendingSlots")) {
        if (!field_true(slot, "placed")) {
            snprintf(ret_reason, UNSCHEDULED_REASON_BYTES, "%s", field_text(slot, "reason"));
            return true;
        }
    }
    return false;
}

void unscheduled_warn(struct api_request *request, const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    size_t warnings_count = 0;
    MODEL_KINDS_FOREACH (kind) {
        if (!model_kind_is_workload(kind))
            continue;
        model_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
        CORE_OBJECTS_FOREACH (object, request->api->host.core, prefix) {
            /* Stop when the time budget is used up, so that warnings do not delay the list. */
            if (warnings_count == WARNINGS_MAX || !work_has_budget(request->api))
                return;
            warnings_count += warn(request, kind, object);
        }
    }
}
