/* Serves gets of single objects. */

#include "base/bytes.h"
#include "base/status/cause.h"
#include "model/custom/definition.h"
#include "model/object/harm.h"
#include "shoal/majority.h"
#include "src/api/changes/notes.h"
#include "src/api/custom/conversion.h"
#include "src/api/lookup/lookup.h"
#include "src/api/read/read.h"
#include "src/api/request/media_types.h"
#include "src/api/request/pending.h"
#include "src/api/resource/unreadable.h"
#include "src/api/watch/flush.h"

static void send_object(struct api_request *request, int status, json_t *object)
{
    struct view view;
    if (!view_parse(request, request->subject.kind, &view)) {
        json_decref(object);
        return;
    }
    respond_json(request, status, view_standalone(&view, request->api, object, true));
    view_fini(&view);
}

static bool takes_text(struct api_request *request, const struct view *view, struct presented item)
{
    const struct model_custom_version *custom = view->kind->custom;
    return view_takes_text(view, item) && !media_types_prefer_protobuf(request) &&
           (custom == NULL || custom->definition->webhook == NULL) &&
           !present_has_diagnostics(request, view->kind, item.text->key);
}

/* Takes ownership of `item`. */
static void send_found(struct api_request *request, const struct view *view, struct presented item)
{
    changes_served(request, view->kind, item);
    if (takes_text(request, view, item)) {
        buf_auto_t text = BUF_INIT;
        rendered_write(item.text, &text);
        presented_release(item);
        buf_append_byte(&text, '\n');
        respond(request, 200, "application/json", bytes_of_buf(&text));
        return;
    }
    json_t *json = view_tree(view, request->api, item);
    if (unreadable_reject(request, view, json)) {
        json_decref(json);
        return;
    }
    quarantine_warn(request, json);
    if (!view->partial)
        json = present_diagnostics(request, view->kind, json);
    if (!view->partial && conversion_is_needed(view->kind, json))
        conversion_respond(request, view->kind, 200, json, send_object);
    else
        respond_json(request, 200, view_standalone(view, request->api, json, true));
}

void read_warn_if_behind(struct api_request *request)
{
    if (!core_is_behind(request->api->host.core))
        return;
    respond_cause(request, CAUSE_NODE_BEHIND);
    respond_warning(request, MODEL_WARNING_BEHIND);
}

void get_handle(struct api_request *request, const struct resource_path *path)
{
    struct view view;
    if (pending_fetch_workload(request, path) || !view_parse(request, path->kind, &view))
        return;
    read_warn_if_behind(request);
    const struct presented item = object_find_presented(request->api, path);
    if (presented_exists(item))
        send_found(request, &view, item);
    else
        pending_fetch_missing(request, path);
    view_fini(&view);
}
