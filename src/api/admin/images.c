/* Lists, loads, pulls and removes the images of this node, or those of a namespace. */
#include <string.h>

#include "api/host/images.h"
#include "base/text.h"
#include "model/pod/build_pod.h"
#include "shoal/majority.h"
#include "src/api/admin/admin.h"
#include "src/api/lookup/lookup.h"

const char *images_namespace(const struct api_request *request)
{
    return request->url.resource != NULL ? request->url.namespace_name : NULL;
}

static void add_image(void *user, const struct api_image *image)
{
    json_t *items = user;
    json_t *item = json_pack("{s:s, s:s, s:s, s:I, s:i, s:b, s:o}", "id", image->id, "manifest",
                             image->manifest_digest, "references", image->references, "sizeBytes",
                             (json_int_t)image->size_bytes, "containers",
                             (int)image->containers_count, "prefetched", (int)image->is_prefetched,
                             "loadedAt", present_time(image->loaded_wall_ms));
    json_array_append_new(items, item);
}

void images_list(struct api_request *request)
{
    struct api *api = request->api;
    json_t *items = json_array();
    api->host.images->each(api->host.context, add_image, items);
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:s, s:o}", "kind", "ImageList", "node", api->host.node_name,
                           "dataDir", api->host.data_dir, "items", items));
}

void images_list_namespace(struct api_request *request)
{
    struct api *api = request->api;
    json_t *items = json_array();
    api->host.images->each_in_namespace(api->host.context, images_namespace(request), add_image,
                                        items);
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:b, s:o}", "kind", "ImageList", "node", api->host.node_name,
                           "buildersAsk",
                           (int)core_all_support(api->host.core, MODEL_BUILD_ASKS_SCHEMA), "items",
                           items));
}

struct load {
    struct api_request *request;
    void *handle; /* NULL if the load did not begin, or has all its data. */
    struct error error;
};

static void load_cancel(void *state)
{
    struct load *load = state;
    struct api *api = load->request->api;
    if (load->handle != NULL)
        api->host.images->load_abort(api->host.context, load->handle);
}

static void load_resume(void *state)
{
    struct load *load = state;
    request_pause_input(load->request, false);
}

static void load_body(void *state, struct bytes data)
{
    struct load *load = state;
    struct api *api = load->request->api;
    if (load->handle == NULL)
        return;
    bool has_room =
        api->host.images->load_write(api->host.context, load->handle, data, load_resume, load);
    request_pause_input(load->request, !has_room);
}

/* Returns the lines of `text` as a JSON array. */
static json_t *lines_of(const char *text)
{
    json_t *list = json_array();
    while (*text != '\0') {
        size_t size_bytes = strcspn(text, "\n");
        json_array_append_new(list, json_stringn(text, size_bytes));
        text += size_bytes + (text[size_bytes] == '\n');
    }
    return list;
}

static void load_done(void *user, const char *references, const struct error *error)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    if (error != NULL) {
        respond_with_error(request, error);
        return;
    }
    respond_json(request, 201,
                 json_pack("{s:s, s:s, s:o}", "kind", "ImageLoad", "node",
                           request->api->host.node_name, "references", lines_of(references)));
}

static void load_end(void *state)
{
    struct load *load = state;
    struct api_request *request = load->request;
    struct api *api = request->api;
    if (load->handle == NULL) {
        respond_with_error(request, &load->error);
        return;
    }
    load_resume(load);
    api->host.images->load_finish(api->host.context, load->handle, load_done,
                                  request_await(request, false));
    load->handle = NULL;
}

void images_load_begin(struct api_request *request)
{
    struct api *api = request->api;
    struct load *load = request_suspend(
        request, sizeof(*load),
        (struct pending){.release = load_cancel, .body = load_body, .body_end = load_end});
    load->request = request;
    const char *namespace_name = images_namespace(request);
    if (namespace_name != NULL &&
        (!namespace_exists(api, namespace_name) || namespace_is_terminating(api, namespace_name)))
        error_set(&load->error, ERROR_NOT_FOUND, "namespace %s does not exist or is being deleted",
                  namespace_name);
    else if ((namespace_name != NULL && core_require_majority(api->host.core, &load->error) < 0) ||
             api->host.images->load_begin(api->host.context, namespace_name, &load->handle,
                                          &load->error) < 0)
        load->handle = NULL;
}

/* ---- Remove */

static void on_removed(void *user, const char *names, uint64_t freed_bytes,
                       const struct error *error)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    if (error != NULL)
        respond_with_error(request, error);
    else
        respond_json(request, 200,
                     json_pack("{s:s, s:s, s:o, s:I}", "kind", "ImageRemoval", "node",
                               request->api->host.node_name, "references", lines_of(names),
                               "freedBytes", (json_int_t)freed_bytes));
}

static void on_name_removed(void *user, enum error_code code, const char *message,
                            struct bytes object)
{
    struct error error = ERROR_INIT;
    const char *name = request_query(user, "image");
    if (code != ERROR_NONE)
        error_set(&error, code, "%s", message);
    on_removed(user, name, 0, code != ERROR_NONE ? &error : NULL);
}

static void remove_images(struct api_request *request, bool unused)
{
    struct api *api = request->api;
    const char *name = request_query(request, "image");
    const char *namespace_name = images_namespace(request);
    if (!unused && name == NULL) {
        respond_failure(request, 400, "BadRequest", NULL, "the image parameter is required");
        return;
    }
    request = request_await(request, false);
    if (namespace_name != NULL)
        api->host.images->remove_in_namespace(api->host.context, namespace_name, name,
                                              on_name_removed, request);
    else
        api->host.images->remove(api->host.context, unused ? NULL : name, on_removed, request);
}

void images_remove(struct api_request *request)
{
    remove_images(request, false);
}

void images_remove_unused(struct api_request *request)
{
    remove_images(request, true);
}

/* ---- Pull. The response is JSON lines, and the last line has "node" and "digest", or "error". */

struct pulling {
    struct api_request *request;
    void *pull;
};

static void pulling_cancel(void *state)
{
    struct pulling *pulling = state;
    struct api *api = pulling->request->api;
    if (pulling->pull != NULL)
        api->host.images->pull_leave(api->host.context, pulling->pull);
}

static void on_pulling(void *user, const struct api_pull *state)
{
    struct api_request *request = user;
    if (!state->ended) {
        respond_line(request, json_pack("{s:I, s:I}", "doneBytes", (json_int_t)state->done_bytes,
                                        "totalBytes", (json_int_t)state->total_bytes));
        return;
    }
    if (state->error != NULL)
        respond_line(request, json_pack("{s:s}", "error", state->error->message));
    else
        respond_line(request, json_pack("{s:s, s:s*}", "node", request->api->host.node_name,
                                        "digest", state->digest));
    respond_end(request);
}

void images_pull(struct api_request *request)
{
    struct api *api = request->api;
    struct error error = ERROR_INIT;
    const char *image = request_query(request, "image");
    struct pulling *pulling =
        request_suspend(request, sizeof(*pulling), (struct pending){.release = pulling_cancel});
    pulling->request = request;
    if (api->host.images->pull(api->host.context, images_namespace(request), string_or_empty(image),
                               on_pulling, request, &pulling->pull, &error) < 0)
        respond_with_error(request, &error);
    else
        respond_begin(request, 200, "application/json");
}
