/* Serves lists. A list of 12,000 pods is 24 MB, so items are built, serialized and freed one at a
 * time, over many event loop iterations. The list's resourceVersion is the journal position at its
 * start, so a concurrent change appears in the list or in a watch from that version. With `limit`,
 * the `continue` token lets any node serve the next page. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "api_internal.h"
#include "base/memory.h"
#include "kinds.h"
#include "quarantine.h"

/* The response is flushed when this much is buffered. */
#define CHUNK_BYTES ((size_t)64 << 10)

/* ---- Iterating over items */

struct listing {
    struct api *api;
    const struct spec_kind_info *kind;
    struct list_place *place;
    list_item add;
    void *context;
    bool stopped;
};

static bool add_object(void *context, const struct brain_object *object)
{
    struct listing *listing = context;
    if (!listing->add(listing->context, present_object(listing->api, object, listing->kind))) {
        listing->stopped = true;
        return false;
    }
    (void)snprintf(listing->place->after, sizeof(listing->place->after), "%s", object->key);
    return true;
}

bool objects_each(struct api *api, const struct spec_kind_info *kind, const char *namespace_name,
                  struct list_place *place, list_item add, void *context)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX], after[SPEC_KEY_TEXT_BYTES_MAX];
    struct listing listing = {
        .api = api, .kind = kind, .place = place, .add = add, .context = context};
    memcpy(after, place->after, sizeof(after));
    (void)spec_key_prefix(kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
    brain_each_raw_object_after(api->host.brain(api->host.context), prefix, after, add_object,
                                &listing);
    return !listing.stopped;
}

bool list_each(struct api *api, const struct resource_path *path, struct list_place *place,
               list_item add, void *context)
{
    const struct api_kind *kind = api_kind(path->kind);
    if (path->name != NULL) {
        json_t *item = place->part == 0 ? object_find(api, path) : NULL;
        if (item != NULL && !add(context, item))
            return false;
        place->part = 1;
        return true;
    }
    if (kind->each != NULL)
        return kind->each(api, path->namespace_name, place, add, context);
    return objects_each(api, path->kind, path->namespace_name, place, add, context);
}

/* ---- The response */

struct answer {
    struct work work;
    struct api_connection *connection;
    struct view view;
    struct resource_path path;
    char *namespace_name, *name;
    struct list_place place;
    uint64_t revision;
    uint64_t limit, count; /* A `limit` of 0 means no limit. */
    bool more;             /* More items follow the limit. */
    bool taken;            /* An item was processed in this iteration. */
    struct buf text;
};

static void answer_free(void *state)
{
    struct answer *answer = state;
    work_cancel(answer->connection->api, &answer->work);
    view_fini(&answer->view);
    buf_fini(&answer->text);
    mem_free(answer->namespace_name);
    mem_free(answer->name);
    mem_free(answer);
}

static void append_json(struct buf *text, json_t *json)
{
    char *compact = json_dumps(json, JSON_COMPACT);
    buf_append_text(text, compact != NULL ? compact : "null");
    free(compact);
    json_decref(json);
}

static bool is_full(const struct answer *answer)
{
    const struct api_transport *transport = &answer->connection->transport;
    return transport->queued_bytes(transport->context) + answer->text.size_bytes >
           WRITE_AHEAD_BYTES;
}

static void flush(struct answer *answer)
{
    if (!answer->connection->chunked)
        respond_begin(answer->connection, 200, "application/json");
    if (answer->connection->request.method != HTTP_HEAD)
        respond_chunk(answer->connection,
                      (struct bytes){answer->text.data, answer->text.size_bytes});
    buf_clear(&answer->text);
}

static bool put_item(void *context, json_t *item)
{
    struct answer *answer = context;
    struct api *api = answer->connection->api;
    bool matches = item != NULL && spec_query_matches(&answer->view.query, item);
    if (answer->taken && (!work_goes_on(api) || is_full(answer))) {
        json_decref(item);
        return false;
    }
    answer->taken = true;
    answer->more = matches && answer->limit > 0 && answer->count == answer->limit;
    if (answer->more || !matches) {
        json_decref(item);
        return !answer->more;
    }
    if (answer->count++ > 0)
        buf_append_byte(&answer->text, ',');
    append_json(&answer->text, view_item(&answer->view, api, item));
    if (answer->text.size_bytes > CHUNK_BYTES)
        flush(answer);
    return true;
}

static void begin(struct answer *answer)
{
    const struct view *view = &answer->view;
    buf_printf(&answer->text, "{\"kind\":\"%s%s\",\"apiVersion\":\"%s\",",
               view->table ? "Table" : view->kind->name, view->table ? "" : "List",
               view->table            ? "meta.k8s.io/v1"
               : view->former != NULL ? view->former->api_version
                                      : view->kind->api_version);
    if (view->table) {
        buf_append_text(&answer->text, "\"columnDefinitions\":");
        append_json(&answer->text, view_columns(view));
        buf_append_byte(&answer->text, ',');
    }
    buf_append_text(&answer->text, view->table ? "\"rows\":[" : "\"items\":[");
}

/* Writes the metadata last, because the continue token is only known at the end. */
static void end(struct answer *answer)
{
    struct api_connection *connection = answer->connection;
    buf_printf(&answer->text, "],\"metadata\":{\"resourceVersion\":\"%" PRIu64 "\"",
               answer->revision);
    if (answer->more)
        buf_printf(&answer->text, ",\"continue\":\"%" PRIu64 ".%u.%s\"", answer->revision,
                   answer->place.part, answer->place.after);
    buf_append_text(&answer->text, "}}\n");
    connection->ongoing = (struct ongoing){.state = NULL};
    bool chunked = connection->chunked;
    struct buf text = answer->text;
    if (chunked)
        flush(answer);
    else
        answer->text = BUF_INIT;
    answer_free(answer);
    if (chunked) {
        respond_end(connection);
        return;
    }
    respond(connection, 200, "application/json", (struct bytes){text.data, text.size_bytes});
    buf_fini(&text);
}

static void pump(void *state)
{
    struct answer *answer = state;
    answer->taken = false;
    if (is_full(answer))
        return; /* Wait for the client to read. */
    bool whole =
        list_each(answer->connection->api, &answer->path, &answer->place, put_item, answer);
    if (whole || answer->more)
        end(answer);
    else
        work_later(answer->connection->api, &answer->work);
}

/* Parses a continue token, "REVISION.PART.AFTER". Returns false if it is malformed. */
static bool take_continue(const char *text, struct answer *answer)
{
    char *at = NULL;
    answer->revision = strtoull(text, &at, 10);
    if (text[0] < '1' || text[0] > '9' || *at != '.' || at[1] < '0' || at[1] > '9' ||
        at[2] != '.' || strlen(at + 3) >= sizeof(answer->place.after))
        return false;
    answer->place.part = (unsigned)(at[1] - '0');
    memcpy(answer->place.after, at + 3, strlen(at + 3) + 1);
    return true;
}

static bool take_pages(struct answer *answer)
{
    const struct request *request = &answer->connection->request;
    const char *limit = request_query(request, "limit");
    const char *after = request_query(request, "continue");
    char *at = NULL;
    answer->limit = limit != NULL ? strtoull(limit, &at, 10) : 0;
    if (limit != NULL && limit[0] != '\0' && (limit[0] < '0' || limit[0] > '9' || *at != '\0')) {
        respond_failure(answer->connection, 400, "BadRequest", NULL,
                        "limit must be a number, not \"%.40s\"", limit);
        return false;
    }
    if (after != NULL && after[0] != '\0' && !take_continue(after, answer)) {
        respond_failure(answer->connection, 400, "BadRequest", NULL,
                        "invalid continue token: list again without it");
        return false;
    }
    return true;
}

static void put_list(struct api_connection *connection, const struct resource_path *path,
                     const struct view *view)
{
    struct answer *answer = MEM_NEW(struct answer);
    *answer = (struct answer){.work = {.run = pump, .state = answer},
                              .connection = connection,
                              .view = *view,
                              .path = *path,
                              .revision = revision_now(connection->api)};
    answer->path.namespace_name = answer->namespace_name = mem_strdup(path->namespace_name);
    answer->path.name = answer->name = path->name != NULL ? mem_strdup(path->name) : NULL;
    if (!take_pages(answer)) {
        answer_free(answer);
        return;
    }
    connection->ongoing =
        (struct ongoing){.state = answer, .abandon = answer_free, .writable = pump};
    if (view->table && path->name == NULL && api_kind(path->kind)->warn != NULL)
        api_kind(path->kind)->warn(connection, path->namespace_name);
    begin(answer);
    pump(answer);
}

void list_handle(struct api_connection *connection, const struct resource_path *path)
{
    struct view view;
    struct resource_path narrow = *path;
    if (!view_take(connection, path->kind, &view))
        return;
    view_narrow(&view, &narrow);
    if (request_flag(&connection->request, "watch"))
        watch_handle(connection, &narrow, &view); /* Takes ownership of the view. */
    else
        put_list(connection, &narrow, &view);
}
