/* Adds warnings about unscheduled pods to pod listings. Not every such pod is listed as Pending: a
 * DaemonSet has none, and their number is limited. */
#include <string.h>

#include "base/json_foreach.h"
#include "kinds.h"
#include "lookup/lookup.h"
#include "model/encoding/json_field.h"

#define WARNINGS_MAX 5
/* Do not warn about unscheduled pods for this long after a write. */
#define PLACING_MS 3000

struct search {
    struct api_request *request;
    const struct model_kind_info *kind;
    size_t warnings_count;
};

static void warn(struct search *search, const char *key, const char *reason)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s %s has unscheduled pods: %s", search->kind->singular,
               strchr(key, '/') + 1, reason);
    respond_warning(search->request, buf_text(&text));
    search->warnings_count++;
}

static bool visit(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct api *api = search->request->api;
    char reason[UNSCHEDULED_REASON_BYTES];
    /* Stop when the time budget is used up, so that warnings do not delay the list. */
    if (search->warnings_count == WARNINGS_MAX || !work_has_budget(api))
        return false;
    /* Skip recently written workloads, unless the version's timestamp is far in the future. */
    wall_ms_t now_wall_ms = api_now(api).wall_ms;
    wall_ms_t written_wall_ms = object->version.hlc >> 16;
    if (now_wall_ms < written_wall_ms + PLACING_MS && written_wall_ms < now_wall_ms + PLACING_MS)
        return true;
    json_auto_t *status = workload_status(api, object);
    if (unscheduled_reason(status, reason))
        warn(search, object->key, reason);
    return true;
}

bool unscheduled_reason(const json_t *status, char ret_reason[static UNSCHEDULED_REASON_BYTES])
{
    JSON_ARRAY_FOREACH (slot, json_object_get(status, "pendingSlots")) {
        if (!field_true(slot, "placed")) {
            (void)snprintf(ret_reason, UNSCHEDULED_REASON_BYTES, "%s", field_text(slot, "reason"));
            return true;
        }
    }
    return false;
}

void unscheduled_warn(struct api_request *request, const char *namespace_name)
{
    struct search search = {.request = request};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        search.kind = model_kind_info((enum model_kind)kind);
        (void)model_key_prefix(search.kind, namespace_name[0] != '\0' ? namespace_name : NULL,
                               prefix);
        if (model_kind_is_workload(search.kind))
            core_each_object(request->api->host.core, prefix, visit, &search);
    }
}
