/* Deletes all objects of a kind that match the selectors. Works in batches so that other clients
 * are served in between. */
#include <string.h>

#include "base/memory.h"
#include "delete.h"
#include "spec/field.h"

#define BATCH_COUNT 16 /* Concurrent deletions. */

struct collection {
    struct work work; /* Collects the next batch. */
    struct api *api;
    struct api_connection *connection; /* NULL if the client has disconnected. */
    struct delete_options options;
    struct resource_path path;
    char *namespace_name; /* Owns the string in `path`. */
    struct view view;
    struct list_place place;
    bool listed; /* The list is exhausted. */
    char *keys[BATCH_COUNT];
    size_t keys_count, under_way;
    bool looked;        /* At least one object was scanned in this iteration. */
    struct error error; /* The first failure. */
};

static bool choose(void *context, json_t *item)
{
    struct collection *collection = context;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    if (collection->keys_count == BATCH_COUNT ||
        (collection->looked && !work_goes_on(collection->api))) {
        json_decref(item);
        return false;
    }
    collection->looked = true;
    if (item != NULL && spec_query_matches(&collection->view.query, item) &&
        spec_key_set(&key, collection->path.kind->kind, field_text(item, "metadata.namespace"),
                     field_text(item, "metadata.name")))
        collection->keys[collection->keys_count++] = mem_strdup(spec_key_format(&key, text));
    json_decref(item);
    return true;
}

static void finish(struct collection *collection);

static void collection_abandon(void *state)
{
    struct collection *collection = state;
    collection->connection = NULL;
    collection->listed = true;
    if (collection->under_way == 0)
        finish(collection);
}

/* Sends the response and frees the collection. */
static void finish(struct collection *collection)
{
    struct api_connection *connection = collection->connection;
    if (connection != NULL) {
        connection->ongoing = (struct ongoing){.state = NULL};
        if (collection->error.code != ERROR_NONE)
            respond_error(connection, collection->error.code, collection->error.message);
        else
            respond_json(connection, 200,
                         json_pack("{s:s, s:s, s:{}, s:s}", "kind", "Status", "apiVersion", "v1",
                                   "metadata", "status", "Success"));
    }
    work_cancel(collection->api, &collection->work);
    view_fini(&collection->view);
    mem_free(collection->namespace_name);
    mem_free(collection);
}

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct collection *collection = user;
    (void)object;
    collection->under_way--;
    /* Another client may have deleted the object. */
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND && collection->error.code == ERROR_NONE)
        (void)error_set(&collection->error, code, "%s", message);
    if (collection->under_way == 0 && collection->connection == NULL)
        finish(collection);
    else if (collection->under_way == 0)
        work_later(collection->api, &collection->work);
}

static void submit(struct collection *collection)
{
    const struct api_host *host = &collection->api->host;
    size_t count = collection->keys_count;
    collection->keys_count = 0;
    collection->under_way = count; /* Set up front, since replies may arrive immediately. */
    for (size_t i = 0; i < count; i++) {
        char *key = collection->keys[i];
        const struct brain_request request = {
            .verb = BRAIN_DELETE,
            .key = key,
            .grace_ms = collection->options.grace_ms,
            .orphans = collection->options.orphans,
            .foreground = collection->options.foreground,
            .dry_run = collection->options.dry_run,
        };
        host->submit(host->context, &request, on_reply, collection);
        mem_free(key);
    }
}

/* Submits the next batch, or finishes the request. */
static void proceed(void *state)
{
    struct collection *collection = state;
    collection->looked = false;
    if (!collection->listed)
        collection->listed =
            list_each(collection->api, &collection->path, &collection->place, choose, collection);
    if (collection->keys_count > 0)
        submit(collection);
    else if (collection->listed)
        finish(collection);
    else
        work_later(collection->api, &collection->work);
}

void delete_collection(struct api_connection *connection, const struct resource_path *path)
{
    struct brain_request request = {.verb = BRAIN_DELETE};
    struct delete_options options;
    struct view view;
    if (!write_begin(connection, path->kind, &request) ||
        !delete_options_take(connection, path->kind, &options) ||
        !view_take(connection, path->kind, &view))
        return;
    struct collection *collection = MEM_NEW(struct collection);
    collection->work = (struct work){.run = proceed, .state = collection};
    collection->api = connection->api;
    collection->connection = connection;
    collection->options = options;
    collection->options.dry_run = options.dry_run || request.dry_run;
    collection->path = *path;
    collection->path.namespace_name = collection->namespace_name = mem_strdup(path->namespace_name);
    collection->view = view;
    if (!collection->options.dry_run)
        access_log(connection, "DELETE", path->kind->plural);
    connection->ongoing = (struct ongoing){.state = collection, .abandon = collection_abandon};
    proceed(collection);
}
