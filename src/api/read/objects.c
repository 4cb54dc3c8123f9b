/* Gets single objects, and dispatches resource requests to their handlers. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backends/backend.h"
#include "custom/conversion.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "model/encoding/json_slice.h"
#include "request/media_types.h"
#include "request/pending.h"
#include "write/delete.h"
#include "write/quarantine.h"
#include "write/write.h"

json_t *object_find(struct api *api, const struct resource_path *path)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    const struct api_kind *kind = api_kind(path->kind);
    if (implicit_exists(api, path))
        return implicit_present(api, path);
    bool is_stored = model_key_of(&key, path->kind,
                                  path->kind->namespaced ? path->namespace_name : "", path->name) &&
                     core_raw_object(api->host.core, model_key_format(&key, text), &object);
    if (is_stored && (kind->find == NULL || quarantine_shows_raw(api, &object)))
        return present_object(api, &object, path->kind);
    return kind->find != NULL ? kind->find(api, path->namespace_name, path->name) : NULL;
}

static json_t *read_stored(struct api *api, const char *key, bool needs_managers)
{
    struct core_object object;
    char version[24];
    if (model_key_kind(key) != NULL && model_key_kind(key)->unreplicated)
        return backend_stored(api, key);
    struct model_key parsed;
    if (!core_raw_object(api->host.core, key, &object)) {
        const struct api_kind *kind =
            model_key_parse(key, &parsed) ? api_kind(model_kind_info(parsed.kind)) : NULL;
        return kind != NULL && kind->unstored != NULL ? kind->unstored(api, &parsed) : NULL;
    }
    json_t *json = needs_managers || model_key_kind(key)->sealed
                       ? NULL
                       : slice_parse_hollow(object.body, true);
    if (json == NULL)
        json = present_body(api, &object);
    (void)snprintf(version, sizeof(version), "%" PRIu64, object.version.hlc);
    (void)json_object_set_new(json_object_get(json, "metadata"), "resourceVersion",
                              json_string(version));
    return json;
}

json_t *object_stored(struct api *api, const char *key)
{
    return read_stored(api, key, true);
}

json_t *object_stored_at(struct api *api, const struct resource_path *path)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return path->name != NULL &&
                   model_key_of(&key, path->kind,
                                path->kind->namespaced ? path->namespace_name : "", path->name)
               ? read_stored(api, model_key_format(&key, text), false)
               : NULL;
}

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

static void get_object(struct api_request *request, const struct resource_path *path)
{
    struct view view;
    if (!view_parse(request, path->kind, &view))
        return;
    json_t *json = object_find(request->api, path);
    quarantine_warn(request, json);
    json = present_diagnostics(request, path->kind, json);
    if (json == NULL)
        pending_fetch_missing(request, path);
    else if (!view.partial && conversion_is_needed(path->kind, json))
        conversion_respond(request, path->kind, 200, json, send_object);
    else
        respond_json(request, 200, view_standalone(&view, request->api, json, true));
    view_fini(&view);
}

void objects_serve(struct api_request *request, const struct resource_path *path)
{
    enum http1_method method = request->method;
    if ((method == HTTP1_GET || method == HTTP1_HEAD) && path->name == NULL)
        list_handle(request, path);
    else if (method == HTTP1_GET || method == HTTP1_HEAD)
        get_object(request, path);
    else if (api_kind(path->kind)->write != NULL)
        api_kind(path->kind)->write(request, path);
    else if (method == (path->name == NULL ? HTTP1_POST : HTTP1_PUT))
        write_object(request);
    else if (method == HTTP1_PATCH && path->name != NULL)
        patch_object(request);
    else if (method == HTTP1_DELETE && path->name != NULL)
        delete_object(request, path);
    else if (method == HTTP1_DELETE)
        delete_collection(request, path);
    else if (path->kind->is_custom && (method == HTTP1_PUT || method == HTTP1_PATCH))
        respond_failure(request, 400, "BadRequest", NULL, "name must be provided");
    else
        respond_failure(request, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http1_method_str(method));
}

void objects_handle(struct api_request *request, const struct resource_path *path)
{
    if (!media_types_allow(request))
        return;
    /* The write of a single object asks for its copy itself. */
    if (path->kind->unreplicated && !request->is_cached &&
        (path->name == NULL || request->method == HTTP1_GET || request->method == HTTP1_HEAD))
        backend_handle(request, path);
    else
        objects_serve(request, path);
}
