/* Deletes all objects of a kind that match the selectors. Works in batches so that other clients
 * are served in between. */
#include <inttypes.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "src/api/admission/admit.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/backends/backend.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/conversion.h"
#include "src/api/majority/access_confirmation.h"
#include "src/api/resource/resource.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/delete.h"
#include "src/api/write/write.h"

#define BATCH_COUNT 16 /* Concurrent deletions. */
/* The deadline of a request that waits for webhooks, as in Kubernetes. */
#define WEBHOOKS_TIMEOUT_MS 60000
/* The response is held until the last deletion has succeeded, so it lists only this much. */
#define RESPONSE_BYTES_MAX ((size_t)4 << 20)

/* An object in the current batch. */
struct item {
    struct collection *collection;
    json_t *object; /* Until the batch is submitted. */
    char *key;
    struct admission_chain *chain; /* NULL unless it waits for admission. */
    bool has_uid;
    uint8_t uid[16];
};

struct collection {
    struct api *api;
    struct api_request *request;
    struct delete_options options;
    struct resource_path path;
    struct view view;
    struct list_cursor cursor;
    struct conversion_queue *queue;
    size_t queued_count;
    bool listed; /* The list is exhausted. */
    struct item items[BATCH_COUNT];
    size_t items_count, in_flight;
    json_t *denial; /* The first Status from admission. No later batch is deleted. */
    struct buf response;
    size_t shown_count, omitted_count; /* Objects that the response does and does not list. */
    bool scanned;                      /* At least one object was scanned in this iteration. */
    struct error error;                /* The first failure. */
};

static void show(struct collection *collection, json_t *item)
{
    if (collection->response.size_bytes >= RESPONSE_BYTES_MAX) {
        collection->omitted_count++;
        return;
    }
    if (collection->shown_count++ > 0)
        buf_append_byte(&collection->response, ',');
    (void)view_list_item(&collection->view, collection->api,
                         (struct presented){.tree = json_incref(item)}, &collection->response);
}

static void respond_list(struct collection *collection)
{
    struct buf *response = &collection->response;
    if (collection->omitted_count > 0)
        respond_warning(collection->request, "more objects were deleted than this response lists");
    buf_printf(response, "],\"metadata\":{%s\"resourceVersion\":\"%" PRIu64 "\"}}\n",
               collection->path.kind->is_custom ? "\"continue\":\"\"," : "",
               revision_now(collection->api));
    respond(collection->request, 200, "application/json", bytes_of_buf(response));
}

static void add_to_batch(void *state, unsigned tag, json_t *item, bool matches)
{
    struct collection *collection = state;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    collection->queued_count--;
    if (matches && model_key_of(&key, collection->path.kind, field_text(item, "metadata.namespace"),
                                field_text(item, "metadata.name"))) {
        collection->items[collection->items_count++] =
            (struct item){.collection = collection,
                          .object = json_incref(item),
                          .key = mem_strdup(model_key_format(&key, text))};
        show(collection, item);
    }
    json_decref(item);
}

static bool is_batch_full(const struct collection *collection)
{
    return collection->items_count + collection->queued_count == BATCH_COUNT ||
           conversion_queue_is_full(collection->queue);
}

static bool choose(void *context, struct presented item)
{
    struct collection *collection = context;
    if (is_batch_full(collection) || (collection->scanned && !work_has_budget(collection->api))) {
        presented_release(item);
        return false;
    }
    collection->scanned = true;
    if (!view_matches(&collection->view, item)) {
        presented_release(item);
        return true;
    }
    collection->queued_count++;
    conversion_queue_push(
        collection->queue, 0,
        presented_tree(collection->api, collection->path.kind, item, PRESENTED_WHOLE));
    return true;
}

static void proceed(void *state);

/* Deletions that have been submitted continue. */
static void collection_fini(void *state)
{
    struct collection *collection = state;
    for (size_t i = 0; i < BATCH_COUNT; i++)
        if (collection->items[i].chain != NULL) {
            admission_cancel(collection->items[i].chain);
            mem_free(collection->items[i].key);
        }
    conversion_queue_free(collection->queue);
    for (size_t i = 0; i < collection->items_count; i++) {
        mem_free(collection->items[i].key);
        json_decref(collection->items[i].object);
    }
    view_fini(&collection->view);
    json_decref(collection->denial);
    buf_fini(&collection->response);
}

/* Responds with the first failure, or with the deleted objects. */
static void finish(struct collection *collection)
{
    if (collection->denial != NULL)
        (void)admit_accepts(collection->request, collection->denial, NULL);
    else if (collection->error.code != ERROR_NONE)
        respond_with_error(collection->request, &collection->error);
    else
        respond_list(collection);
}

static void end_item(struct collection *collection)
{
    if (--collection->in_flight == 0)
        request_yield(collection->request, proceed);
}

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    const struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    struct collection *collection = request->pending.state;
    /* Another client may have deleted the object. */
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND && collection->error.code == ERROR_NONE)
        error_set(&collection->error, code, "%s", message);
    end_item(collection);
}

static void delete_item(const struct item *item)
{
    struct collection *collection = item->collection;
    const struct api_host *host = &collection->api->host;
    char *key = item->key;
    const struct core_request request = {
        .verb = CORE_DELETE,
        .key = key,
        .commit = CORE_COMMIT_COORDINATED,
        .precondition_uid = item->has_uid ? item->uid : NULL,
        .grace_ms = collection->options.grace_ms,
        .orphans = collection->options.orphans,
        .foreground = collection->options.foreground,
        .dry_run = collection->options.dry_run,
    };
    void *user = request_await(collection->request, false);
    if (collection->path.kind->unreplicated)
        backend_delete(collection->api, &request, on_reply, user);
    else
        host->submit(host->context, &request, on_reply, user);
    mem_free(key);
}

static void on_admitted(void *user, const struct admission_result *result)
{
    struct item *item = user;
    struct collection *collection = item->collection;
    item->chain = NULL;
    (void)admit_accepts(collection->request, NULL, result->warnings);
    if (result->failure == NULL) {
        delete_item(item);
        return;
    }
    if (collection->denial == NULL)
        collection->denial = json_incref(result->failure);
    collection->listed = true;
    mem_free(item->key);
    end_item(collection);
}

static void time_out(void *state)
{
    struct api_request *request = ((struct collection *)state)->request;
    respond_failure(request, 504, "Timeout", NULL,
                    "Timeout: request did not complete within requested timeout; some objects may "
                    "have been deleted");
}

static void submit(struct collection *collection)
{
    size_t count = collection->items_count;
    struct api_request *request = collection->request;
    collection->items_count = 0;
    request->held_bytes = collection->response.size_bytes;
    for (size_t i = 0; i < count; i++) {
        struct item *item = &collection->items[i];
        if (admit_is_needed(request, ADMISSION_MUTATE | ADMISSION_VALIDATE, "DELETE")) {
            request->pending.due = time_out;
            request->held_bytes += request_json_bytes(item->object);
            item->has_uid = model_uid_parse(field_text(item->object, "metadata.uid"), item->uid);
            item->chain = admit_start(request, ADMISSION_MUTATE | ADMISSION_VALIDATE, "DELETE",
                                      NULL, item->object, on_admitted, item);
        }
        json_decref(item->object);
    }
    /* Set this before submitting, because replies may arrive immediately. */
    collection->in_flight = count;
    for (size_t i = 0; i < count; i++)
        if (collection->items[i].chain == NULL)
            delete_item(&collection->items[i]);
}

/* Submits the next batch, or finishes the request. */
static void proceed(void *state)
{
    struct collection *collection = state;
    collection->scanned = false;
    if (!collection->listed)
        collection->listed = list_each_presented(collection->api, &collection->path,
                                                 &collection->cursor, choose, collection);
    if (!conversion_queue_is_empty(collection->queue) && !collection->listed &&
        !is_batch_full(collection)) {
        request_yield(collection->request, proceed);
        return;
    }
    if (!conversion_queue_flush(collection->queue)) {
        collection->request->pending.due = time_out;
        return;
    }
    if (collection->items_count > 0)
        submit(collection);
    else if (collection->listed)
        finish(collection);
    else
        request_yield(collection->request, proceed);
}

static void on_converted(void *state, const char *failure)
{
    struct collection *collection = state;
    if (failure == NULL) {
        request_yield(collection->request, proceed);
        return;
    }
    collection->denial = conversion_failure_status(failure);
    finish(collection);
}

static void begin_collection(struct api_request *request)
{
    const struct resource_path *path = &request->subject;
    struct core_request core_request = {.verb = CORE_DELETE};
    struct delete_options options;
    struct view view;
    if (path->kind->defines_namespace) {
        respond_failure(request, 405, "MethodNotAllowed", NULL, "delete namespaces one at a time");
        return;
    }
    if (!write_begin(request, path->kind, &core_request) ||
        !delete_options_parse(request, path->kind, &options) ||
        !exposure_allows_deletion(request, path) || !view_parse(request, path->kind, &view))
        return;
    struct collection *collection = request_suspend(
        request, sizeof(*collection),
        (struct pending){.release = collection_fini,
                         .due_boot_ms = request->began_boot_ms + WEBHOOKS_TIMEOUT_MS});
    collection->api = request->api;
    collection->request = request;
    collection->options = options;
    collection->options.dry_run = options.dry_run || core_request.dry_run;
    collection->path = *path;
    collection->view = view;
    collection->queue =
        conversion_queue_new(request, &collection->view,
                             (struct conversion_sink){add_to_batch, on_converted, collection});
    collection->response = BUF_INIT;
    view_list_head(&view, request->api, &collection->response);
    if (!collection->options.dry_run)
        access_log(request, "DELETE", path->kind->plural);
    proceed(collection);
}

/* Each deletion is announced to a majority of the voters, so only the user remains to confirm. */
void delete_collection(struct api_request *request)
{
    if (strategy_of(request->subject.kind)->gives_access != NULL)
        confirm_access(request, begin_collection);
    else
        begin_collection(request);
}
