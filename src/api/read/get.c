/* Serves gets of single objects. */

#include "custom/conversion.h"
#include "lookup/lookup.h"
#include "read.h"
#include "request/pending.h"
#include "watch/flush.h"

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

void get_handle(struct api_request *request, const struct resource_path *path)
{
    struct view view;
    if (pending_fetch_workload(request, path) || !view_parse(request, path->kind, &view))
        return;
    json_t *json = object_find(request->api, path);
    quarantine_warn(request, json);
    if (json != NULL)
        changes_served(request, path->kind, json);
    json = present_diagnostics(request, path->kind, json);
    if (json == NULL)
        pending_fetch_missing(request, path);
    else if (!view.partial && conversion_is_needed(path->kind, json))
        conversion_respond(request, path->kind, 200, json, send_object);
    else
        respond_json(request, 200, view_standalone(&view, request->api, json, true));
    view_fini(&view);
}
