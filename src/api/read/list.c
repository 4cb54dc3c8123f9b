/* Serves lists. A list of 12,000 pods is 24 MB, so items are written one at a time, over many event
 * loop iterations. The list's resourceVersion is the position of the change log at its start, and a
 * watch from there reports every concurrent change. With `limit`, the snapshot pauses after each
 * page, and takes the objects that change meanwhile from the log. */
#include <inttypes.h>

#include "api/vault.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/api/auth/authorize.h"
#include "src/api/changes/change_log.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/conversion.h"
#include "src/api/kinds/kinds.h"
#include "src/api/read/paged_lists.h"
#include "src/api/read/read.h"
#include "src/api/request/pending.h"
#include "src/api/resource/unreadable.h"
#include "src/api/watch/flush.h"
#include "src/api/watch/snapshot.h"
#include "src/api/watch/watches.h"

/* The response is flushed when this much is buffered. */
#define CHUNK_BYTES ((size_t)64 << 10)
/* How long a client can repeat its request for the last page. */
#define LAST_PAGE_KEEP_MS 10000
/* The number of objects that are counted between two looks at the clock. */
#define COUNTED_PER_LOOK 256

/* ---- The response */

struct list_response {
    struct api_request *request;
    struct view view;
    struct resource_path path;
    char *namespace_name, *name;
    struct list_cursor cursor;
    /* Where the list continues after its last item. Only this goes into a token, because `cursor`
     * also names the objects that the client may not see, such as the pods of other namespaces. */
    struct list_cursor after_item;
    bool is_at_item;                         /* `cursor` directly follows the last item. */
    struct snapshot *snapshot, own_snapshot; /* The former is that of `paged`, if there is one. */
    struct paged_list *paged;
    /* Its earlier pages are unknown, so it can only continue while nothing changes. */
    bool has_lost_progress;
    uint64_t limit, count;  /* Of the items in this page. */
    bool has_more;          /* Another page follows. */
    size_t remaining_count; /* Of the items after this page, as far as they are counted. */
    size_t looked_count;    /* The objects that the count has visited. */
    bool taken;             /* True if an item was processed in this event loop iteration. */
    bool listed;            /* The last item is in `queue` or has passed it. */
    bool has_items;         /* The text has an item. */
    bool checks_keys;       /* See `check_key`, which uses `keys_cursor`. */
    struct list_cursor keys_cursor;
    struct conversion_queue *queue;
    struct buf text;
};

static void list_response_fini(void *state)
{
    struct list_response *list_response = state;
    const bool is_finished = list_response->listed && !list_response->has_more;
    paged_list_release(list_response->request->api, list_response->paged,
                       is_finished ? LAST_PAGE_KEEP_MS : CHANGE_LOG_KEEP_MS);
    conversion_queue_free(list_response->queue);
    snapshot_fini(&list_response->own_snapshot);
    view_fini(&list_response->view);
    buf_fini(&list_response->text);
    mem_free(list_response->namespace_name);
    mem_free(list_response->name);
}

static bool is_full(const struct list_response *list_response)
{
    return respond_is_full(list_response->request) ||
           conversion_queue_is_full(list_response->queue);
}

static void flush(struct list_response *list_response)
{
    if (!list_response->request->response.is_chunked)
        respond_begin(list_response->request, 200, "application/json");
    if (list_response->request->method != HTTP1_HEAD)
        respond_chunk(list_response->request,
                      (struct bytes){list_response->text.data, list_response->text.size_bytes});
    buf_clear(&list_response->text);
}

static bool must_check_keys(const struct list_response *list_response)
{
    return list_response->checks_keys && list_response->text.size_bytes > CHUNK_BYTES;
}

/* Returns false if the response must pause before it takes another item. */
static bool take_turn(struct list_response *list_response)
{
    const bool is_first = !list_response->taken;
    list_response->taken = true;
    if (must_check_keys(list_response))
        return false;
    if (list_response->text.size_bytes > CHUNK_BYTES)
        flush(list_response);
    return is_first || (work_has_budget(list_response->request->api) && !is_full(list_response));
}

static void put_separator(struct list_response *list_response)
{
    if (list_response->has_items)
        buf_append_byte(&list_response->text, ',');
    list_response->has_items = true;
}

static void put_converted(void *state, unsigned tag, json_t *item, bool matches)
{
    struct list_response *list_response = state;
    struct api_request *request = list_response->request;
    if (!matches || unreadable_reject(request, &list_response->view, item)) {
        json_decref(item);
        return;
    }
    put_separator(list_response);
    item = present_diagnostics(request, list_response->view.kind, item);
    (void)view_list_item(&list_response->view, request->api, (struct presented){.tree = item},
                         &list_response->text);
}

/* Returns `item` as a tree alone if it has to pass the queue, and none if that rejects it. */
static struct presented prepare(struct list_response *list_response, struct presented item)
{
    struct api_request *request = list_response->request;
    const struct model_kind_info *kind = list_response->view.kind;
    if (item.text != NULL && !conversion_queue_is_active(list_response->queue) &&
        !present_has_diagnostics(request, kind, item.text->key))
        return item;
    json_auto_t *tree = presented_tree(request->api, kind, item, PRESENTED_WHOLE);
    const bool is_admitted = tree != NULL && conversion_queue_admits(list_response->queue, tree);
    return (struct presented){.tree = is_admitted ? json_incref(tree) : NULL};
}

static void put_prepared(struct list_response *list_response, struct presented item)
{
    const struct view *view = &list_response->view;
    struct api *api = list_response->request->api;
    if ((item.text == NULL && !list_response->cursor.is_summary) || view->table || view->partial ||
        unreadable_matters(view)) {
        conversion_queue_push(list_response->queue, 0, view_tree(view, api, item));
    } else {
        put_separator(list_response);
        (void)view_list_item(view, api, item, &list_response->text);
    }
}

static bool put_item(void *context, struct presented item)
{
    struct list_response *list_response = context;
    if (list_response->is_at_item)
        list_response->after_item = list_response->cursor;
    list_response->is_at_item = false;
    if (!take_turn(list_response)) {
        presented_release(item);
        return false;
    }
    item = prepare(list_response, item);
    if (!presented_exists(item))
        return true;
    if (list_response->count == list_response->limit) {
        presented_release(item);
        list_response->has_more = true;
        changes_keep_states(list_response->request->api, list_response->view.kind->kind,
                            list_response->cursor.position);
        return false;
    }
    list_response->is_at_item = !list_response->snapshot->is_restoring;
    list_response->count++;
    put_prepared(list_response, item);
    return request_is_running(list_response->request);
}

/* A list cannot report a failure after its first chunk. Before a list of Secrets sends that, it
 * looks for one whose key this node lacks. Returns false to pause, or after it has responded. */
static bool check_key(void *context, struct presented item)
{
    struct list_response *list_response = context;
    struct api *api = list_response->request->api;
    const struct view *view = &list_response->view;
    const bool has_turn = !list_response->taken || work_has_budget(api);
    list_response->taken = true;
    if (!has_turn || !view_matches(view, item) ||
        (item.text != NULL && !vault_lacks_key(&api->host, item.text->body))) {
        presented_release(item);
        return has_turn;
    }
    json_auto_t *secret = view_tree(view, api, item);
    return !unreadable_reject(list_response->request, view, secret);
}

/* ---- Later pages */

/* As in Kubernetes, a list with selectors has no count. */
static bool has_count(const struct list_response *list_response)
{
    const struct model_query *query = &list_response->view.query;
    return query->labels_count + query->fields_count == 0 &&
           !conversion_queue_selects(list_response->queue);
}

static bool count_item(void *context, json_t *item)
{
    struct list_response *list_response = context;
    json_decref(item);
    if (++list_response->looked_count % COUNTED_PER_LOOK == 0 &&
        !work_has_budget(list_response->request->api))
        return false;
    list_response->remaining_count += item != NULL;
    return true;
}

/* Counts the items of the later pages once, without rendering them. Returns false to pause. */
static bool count_remaining(struct list_response *list_response)
{
    if (!list_response->has_more || !has_count(list_response) || list_response->paged != NULL)
        return true;
    list_response->cursor.is_counting = true;
    return list_each(list_response->request->api, &list_response->path, &list_response->cursor,
                     count_item, list_response);
}

/* Keeps the snapshot for the next page, and appends its continue token. */
static void put_continuation(struct list_response *list_response)
{
    const uint64_t revision = list_response->snapshot->revision;
    struct list_page page = {.taken_count = list_response->snapshot->taken_count};
    size_t items_count = page.taken_count + list_response->remaining_count;
    if (list_response->paged == NULL && !list_response->has_lost_progress) {
        list_response->paged = paged_list_new(list_response->request, list_response->snapshot);
        list_response->paged->items_count = items_count;
    }
    if (list_response->paged != NULL) {
        page.list_id = list_response->paged->id;
        items_count = list_response->paged->items_count;
    }
    buf_append_text(&list_response->text, ",\"continue\":");
    list_token_write(revision, page, &list_response->after_item, &list_response->text);
    if (has_count(list_response) && items_count > page.taken_count)
        buf_printf(&list_response->text, ",\"remainingItemCount\":%" PRIu64,
                   items_count - page.taken_count);
}

/* ---- Requests */

/* Finishes the list with its metadata, which comes last because it holds the continue token. */
static void end(struct list_response *list_response)
{
    struct api_request *request = list_response->request;
    buf_printf(&list_response->text, "],\"metadata\":{\"resourceVersion\":\"%" PRIu64 "\"",
               list_response->snapshot->revision);
    if (list_response->has_more) {
        put_continuation(list_response);
    } else if (list_response->view.kind->is_custom && view_is_plain(&list_response->view)) {
        /* Kubernetes always has this field here, and untyped clients index it. */
        buf_append_text(&list_response->text, ",\"continue\":\"\"");
    }
    buf_append_text(&list_response->text, "}}\n");
    if (!request->response.is_chunked) {
        respond(request, 200, "application/json", bytes_of_buf(&list_response->text));
        return;
    }
    flush(list_response);
    respond_end(request);
}

static bool pump(void *state)
{
    struct list_response *list_response = state;
    list_response->taken = false;
    if (conversion_queue_is_full(list_response->queue))
        return false;
    if (must_check_keys(list_response)) {
        list_response->checks_keys =
            !list_each_presented(list_response->request->api, &list_response->path,
                                 &list_response->keys_cursor, check_key, list_response);
        return request_is_running(list_response->request);
    }
    /* A summary does not match the change log, and is no basis for a watch. */
    if (!list_response->listed && list_response->cursor.is_summary)
        list_response->listed =
            list_each_presented(list_response->request->api, &list_response->path,
                                &list_response->cursor, put_item, list_response);
    else if (!list_response->listed)
        list_response->listed = snapshot_each(list_response->request->api, list_response->snapshot,
                                              &list_response->path, &list_response->view,
                                              &list_response->cursor, put_item, list_response) ||
                                list_response->has_more;
    if (!request_is_running(list_response->request))
        return false;
    if (!list_response->listed && !conversion_queue_is_full(list_response->queue))
        return true;
    if (!conversion_queue_flush(list_response->queue))
        return false;
    if (!count_remaining(list_response))
        return true;
    end(list_response);
    return false;
}

/* A list that fails after its first chunk can only be cut off. */
static void resume(void *state, const char *failure)
{
    struct list_response *list_response = state;
    struct api_request *request = list_response->request;
    if (failure == NULL)
        request_produce(request);
    else if (request->response.is_chunked)
        respond_raw_end(request);
    else
        conversion_respond_failure(request, failure);
}

/* Responds with 410 and returns true if the list cannot be served at the client's revision. That
 * takes its progress and the log since then, unless nothing has changed. After an expired token,
 * the response has another one that continues with the current state. */
static bool reject_expired(const struct list_response *list_response,
                           const struct list_options *options)
{
    struct api_request *request = list_response->request;
    struct api *api = request->api;
    buf_auto_t body = BUF_INIT;
    const enum model_kind kind = list_response->view.kind->kind;
    const bool is_past = list_response->cursor.position <
                         (list_response->paged != NULL ? change_log_lost(api->change_log, kind)
                                                       : change_log_newest(api->change_log, kind));
    if (options->exact && is_past) {
        respond_failure(request, 410, "Expired", NULL,
                        "too old resource version: past states of a list are not kept");
        return true;
    }
    if (!options->continues || options->revision == 0 ||
        (!is_past && (options->revision >> 16) + CHANGE_LOG_KEEP_MS >= api_now(api).wall_ms))
        return false;
    buf_append_text(&body,
                    "{\"kind\":\"Status\",\"apiVersion\":\"v1\",\"metadata\":{\"continue\":");
    list_token_write(0, (struct list_page){.list_id = 0}, &options->cursor, &body);
    buf_append_text(&body, "},\"status\":\"Failure\",\"message\":\"the continue token has expired: "
                           "list again without it, or use the token in this response to read the "
                           "remaining objects in their current state\",\"reason\":\"Expired\","
                           "\"code\":410}\n");
    respond(request, 410, "application/json", bytes_of_buf(&body));
    return true;
}

static void put_list(struct api_request *request, const struct resource_path *path,
                     const struct view *view, const struct list_options *options)
{
    struct api *api = request->api;
    struct list_response *list_response =
        request_suspend(request, sizeof(*list_response),
                        (struct pending){.release = list_response_fini, .produce = pump});
    bool has_revision = (options->continues || options->exact) && options->revision != 0;
    const bool is_summary = request_flag(request, "summary") &&
                            model_kind_is_workload(path->kind) && view_is_plain(view) &&
                            view->query.labels_count + view->query.fields_count == 0 &&
                            options->limit == 0 && !options->continues && !options->exact;
    if (!is_summary)
        changes_follow(api, path->kind);
    *list_response = (struct list_response){
        .request = request,
        .view = *view,
        .path = *path,
        .cursor = options->cursor,
        .after_item = options->cursor,
        .checks_keys = unreadable_matters(view) && !options->continues,
        .limit = options->limit > 0 ? options->limit : UINT64_MAX,
        .own_snapshot = {.stage = has_revision ? SNAPSHOT_SCANNING : SNAPSHOT_OPENING,
                         .revision = options->revision,
                         .is_partial = options->continues}};
    if (options->continues)
        list_response->paged = paged_list_resume(request, options);
    list_response->snapshot = list_response->paged != NULL ? &list_response->paged->snapshot
                                                           : &list_response->own_snapshot;
    list_response->has_lost_progress =
        options->continues && has_revision && list_response->paged == NULL;
    list_response->cursor.is_summary = is_summary;
    list_response->queue =
        conversion_queue_new(request, &list_response->view,
                             (struct conversion_sink){put_converted, resume, list_response});
    list_response->cursor.position = revision_position(api, list_response->snapshot->revision);
    list_response->path.namespace_name = list_response->namespace_name =
        mem_strdup(path->namespace_name);
    list_response->path.name = list_response->name =
        path->name != NULL ? mem_strdup(path->name) : NULL;
    if (reject_expired(list_response, options))
        return;
    /* A user who lists one name may not be allowed to learn about others. */
    if (view->table && path->name == NULL && api_kind(path->kind)->warn != NULL &&
        access_attrs_of(request).name[0] == '\0')
        api_kind(path->kind)->warn(request, path->namespace_name);
    view_list_head(view, api, &list_response->text);
    request_produce(request);
}

void list_handle(struct api_request *request, const struct resource_path *path)
{
    struct view view;
    struct list_options options;
    struct resource_path narrow = *path;
    if (!list_options_parse(request, &options) || !view_parse(request, path->kind, &view))
        return;
    view_narrow(&view, &narrow);
    const bool reads_present =
        options.watch ? options.initial_events : !options.continues && !options.exact;
    if (reads_present && (pending_fetch_workload(request, &narrow) ||
                          (!options.watch && revision_wait(request, path, &view)))) {
        view_fini(&view);
        return;
    }
    read_warn_if_behind(request);
    /* Both take ownership of the view. */
    if (options.watch)
        watch_handle(request, &narrow, &view, &options);
    else
        put_list(request, &narrow, &view, &options);
}
