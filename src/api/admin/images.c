/* Lists, loads, pulls and removes the images of this node, or those of a namespace. */
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "api/host/images.h"
#include "base/memory.h"
#include "kinds/kinds.h"
#include "kinds/namespace_lifecycle.h"
#include "server/pending.h"

const char *images_namespace(const struct request *request)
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
    (void)json_array_append_new(items, item);
}

void images_list(struct api_connection *connection)
{
    struct api *api = connection->api;
    json_t *items = json_array();
    api->host.images->each(api->host.context, add_image, items);
    respond_json(connection, 200,
                 json_pack("{s:s, s:s, s:s, s:o}", "kind", "ImageList", "node", api->host.node_name,
                           "dataDir", api->host.data_dir, "items", items));
}

void images_list_namespace(struct api_connection *connection)
{
    struct api *api = connection->api;
    json_t *items = json_array();
    api->host.images->each_in_namespace(api->host.context, images_namespace(&connection->request),
                                        add_image, items);
    respond_json(connection, 200,
                 json_pack("{s:s, s:s, s:o}", "kind", "ImageList", "node", api->host.node_name,
                           "items", items));
}

struct load {
    struct api_connection *connection; /* NULL if the client has disconnected. */
    void *handle;                      /* NULL if the load did not begin. */
    struct error error;
    bool finishing, is_paused;
};

static void load_cancel(void *state)
{
    struct load *load = state;
    struct api *api = load->connection->api;
    if (load->finishing) {
        load->connection = NULL; /* `load_done` frees the load. */
        return;
    }
    if (load->handle != NULL)
        api->host.images->load_abort(api->host.context, load->handle);
    mem_free(load);
}

static void load_resume(void *state)
{
    struct load *load = state;
    connection_pause_input(load->connection, &load->is_paused, false);
}

static void load_body(void *state, struct bytes data)
{
    struct load *load = state;
    struct api *api = load->connection->api;
    if (load->handle == NULL)
        return;
    bool has_room =
        api->host.images->load_write(api->host.context, load->handle, data, load_resume, load);
    connection_pause_input(load->connection, &load->is_paused, !has_room);
}

/* Returns the lines of `text` as a JSON array. */
static json_t *lines_of(const char *text)
{
    json_t *list = json_array();
    while (*text != '\0') {
        size_t size_bytes = strcspn(text, "\n");
        (void)json_array_append_new(list, json_stringn(text, size_bytes));
        text += size_bytes + (text[size_bytes] == '\n');
    }
    return list;
}

static void load_done(void *user, const char *references, const struct error *error)
{
    struct load *load = user;
    struct api_connection *connection = load->connection;
    mem_free(load);
    if (connection == NULL)
        return;
    connection->pending = (struct pending){.state = NULL};
    if (error != NULL) {
        respond_error(connection, error->code, error->message);
        return;
    }
    respond_json(connection, 201,
                 json_pack("{s:s, s:s, s:o}", "kind", "ImageLoad", "node",
                           connection->api->host.node_name, "references", lines_of(references)));
}

static void load_end(void *state)
{
    struct load *load = state;
    struct api_connection *connection = load->connection;
    struct api *api = connection->api;
    if (load->handle == NULL) {
        struct error error = load->error;
        connection->pending = (struct pending){.state = NULL};
        mem_free(load);
        respond_error(connection, error.code, error.message);
        return;
    }
    load_resume(load);
    load->finishing = true;
    connection->pending.body = NULL;
    connection->pending.body_end = NULL;
    api->host.images->load_finish(api->host.context, load->handle, load_done, load);
}

void images_load_begin(struct api_connection *connection)
{
    struct api *api = connection->api;
    struct load *load = MEM_NEW(struct load);
    load->connection = connection;
    const char *namespace_name = images_namespace(&connection->request);
    if (namespace_name != NULL &&
        (!namespace_exists(api, namespace_name) || namespace_is_terminating(api, namespace_name)))
        (void)error_set(&load->error, ERROR_NOT_FOUND,
                        "namespace %s does not exist or is being deleted", namespace_name);
    else if (api->host.images->load_begin(api->host.context, namespace_name, &load->handle,
                                          &load->error) < 0)
        load->handle = NULL;
    connection->pending = (struct pending){
        .state = load, .cancel = load_cancel, .body = load_body, .body_end = load_end};
}

/* ---- Remove */

struct removal {
    struct api_connection *connection; /* NULL if the client has disconnected. */
};

static void on_removed(void *user, const char *names, uint64_t freed_bytes,
                       const struct error *error)
{
    struct removal *removal = user;
    struct api_connection *connection = removal->connection;
    mem_free(removal);
    if (connection == NULL)
        return;
    connection->pending = (struct pending){.state = NULL};
    if (error != NULL)
        respond_error(connection, error->code, error->message);
    else
        respond_json(connection, 200,
                     json_pack("{s:s, s:s, s:o, s:I}", "kind", "ImageRemoval", "node",
                               connection->api->host.node_name, "references", lines_of(names),
                               "freedBytes", (json_int_t)freed_bytes));
}

static void on_name_removed(void *user, enum error_code code, const char *message,
                            struct bytes object)
{
    const struct removal *removal = user;
    struct error error = ERROR_INIT;
    const char *name =
        removal->connection != NULL ? request_query(&removal->connection->request, "image") : "";
    (void)object;
    if (code != ERROR_NONE)
        (void)error_set(&error, code, "%s", message);
    on_removed(user, name, 0, code != ERROR_NONE ? &error : NULL);
}

static void remove_images(struct api_connection *connection, bool unused)
{
    struct api *api = connection->api;
    const char *name = request_query(&connection->request, "image");
    const char *namespace_name = images_namespace(&connection->request);
    if (!unused && name == NULL) {
        respond_failure(connection, 400, "BadRequest", NULL, "the image parameter is required");
        return;
    }
    struct removal *removal = MEM_NEW(struct removal);
    pending_wait(connection, &removal->connection, false);
    if (namespace_name != NULL)
        api->host.images->remove_in_namespace(api->host.context, namespace_name, name,
                                              on_name_removed, removal);
    else
        api->host.images->remove(api->host.context, unused ? NULL : name, on_removed, removal);
}

void images_remove(struct api_connection *connection)
{
    remove_images(connection, false);
}

void images_remove_unused(struct api_connection *connection)
{
    remove_images(connection, true);
}

/* ---- Pull. The response is JSON lines, and the last line has "node" or "error". */

struct pulling {
    struct api_connection *connection;
    void *pull;
};

static void pulling_cancel(void *state)
{
    struct pulling *pulling = state;
    struct api *api = pulling->connection->api;
    api->host.images->pull_leave(api->host.context, pulling->pull);
    mem_free(pulling);
}

static void on_pulling(void *user, const struct api_pull *state)
{
    struct pulling *pulling = user;
    struct api_connection *connection = pulling->connection;
    if (!state->ended) {
        respond_line(connection, json_pack("{s:I, s:I}", "doneBytes", (json_int_t)state->done_bytes,
                                           "totalBytes", (json_int_t)state->total_bytes));
        return;
    }
    if (state->error != NULL)
        respond_line(connection, json_pack("{s:s}", "error", state->error->message));
    else
        respond_line(connection, json_pack("{s:s}", "node", connection->api->host.node_name));
    connection->pending = (struct pending){.state = NULL};
    pulling_cancel(pulling);
    respond_end(connection);
}

void images_pull(struct api_connection *connection)
{
    struct api *api = connection->api;
    struct error error = ERROR_INIT;
    const char *image = request_query(&connection->request, "image");
    struct pulling *pulling = MEM_NEW(struct pulling);
    pulling->connection = connection;
    if (api->host.images->pull(api->host.context, images_namespace(&connection->request),
                               image != NULL ? image : "", on_pulling, pulling, &pulling->pull,
                               &error) < 0) {
        mem_free(pulling);
        respond_error(connection, error.code, error.message);
        return;
    }
    connection->pending = (struct pending){.state = pulling, .cancel = pulling_cancel};
    respond_begin(connection, 200, "application/json");
}
