/* Serves watches. Each watch follows the journal from its position and sends the current state of
 * every changed key. A watch without a revision first receives all existing objects. The first
 * change is sent immediately. Under continuous change, watches are limited to a tenth of the
 * agent's time. */
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/hash.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "keyset.h"
#include "read.h"

/* Limits on the pause between rounds of serving watches. The pause is nine times as long as the
 * last round. */
#define GAP_MS_MIN 20
#define GAP_MS_MAX 1000
/* Interval between bookmarks. Clients resume from them, so it must be well below
 * JOURNAL_KEEP_MS. */
#define BOOKMARK_MS 60000
/* How long to wait for changes that another node has already served to clients. This allows for the
 * other node having died. */
#define SETTLE_MS 500
/* Maximum time that a revision takes to propagate: one second, in HLC units. */
#define LATE (UINT64_C(1000) << 16)

struct watch {
    TAILQ_ENTRY(watch) link; /* In `api->watches`, least recently served first. */
    struct work work;        /* Sends the initial objects. */
    struct api_connection *connection;
    struct resource_path path;
    struct view view;
    char *namespace_name, *name;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX]; /* Key prefix to match, or the exact key if named. */
    /* True after the first event. Only the first Table includes column definitions. */
    bool sent_any;
    bool begun; /* The initial objects have been sent. */
    struct list_cursor cursor;
    bool taken;          /* True if an item was processed in this event loop iteration. */
    uint64_t position;   /* The journal has been read up to here. */
    uint64_t from, seen; /* See `journal_events`. */
    /* `selects` is true if objects can start or stop matching the selectors. In that case, `known`
     * is the set of objects that the client has. The set is reliable only for changes after
     * position `certain`. */
    bool selects, resumed;
    struct keyset known;
    uint64_t certain;
    bool bookmarks, needs_bookmark;
    boot_ms_t bookmark_boot_ms, end_boot_ms, hold_boot_ms;
};

static boot_ms_t now_boot_ms(const struct api *api)
{
    return api->host.now(api->host.context).boot_ms;
}

static void watch_free(void *state)
{
    struct watch *watch = state;
    TAILQ_REMOVE(&watch->connection->api->watches, watch, link);
    watch->connection->api->watches_count--;
    work_cancel(watch->connection->api, &watch->work);
    keyset_fini(&watch->known);
    view_fini(&watch->view);
    mem_free(watch->namespace_name);
    mem_free(watch->name);
    mem_free(watch);
}

static bool is_full(const struct watch *watch)
{
    const struct api_transport *transport = &watch->connection->transport;
    return transport->queued_bytes(transport->context) >= WRITE_AHEAD_BYTES;
}

/* ---- Events */

static void put_line(struct watch *watch, const char *type, const char *object)
{
    struct buf line = BUF_INIT;
    buf_printf(&line, "{\"type\":\"%s\",\"object\":%s}\n", type, object);
    respond_chunk(watch->connection, (struct bytes){line.data, line.size_bytes});
    buf_fini(&line);
}

/* Sends a watch event. Takes ownership of `object`. */
static void put_event(struct watch *watch, const char *type, json_t *object)
{
    char *text = json_dumps(object, JSON_COMPACT);
    put_line(watch, type, text != NULL ? text : "{}");
    free(text);
    json_decref(object);
}

static void send_item(struct watch *watch, const char *type, json_t *item)
{
    put_event(
        watch, type,
        view_standalone(&watch->view, watch->connection->api, json_incref(item), !watch->sent_any));
    watch->sent_any = true;
}

static void send_bookmark(struct watch *watch, bool beginning)
{
    const struct model_kind_info *kind = watch->path.kind;
    json_t *metadata =
        json_pack("{s:o}", "resourceVersion", revision_json(revision_now(watch->connection->api)));
    if (beginning)
        (void)json_object_set_new(metadata, "annotations",
                                  json_pack("{s:s}", "k8s.io/initial-events-end", "true"));
    put_event(watch, "BOOKMARK",
              json_pack("{s:s, s:s, s:o}", "kind", kind->name, "apiVersion",
                        watch->view.old_version != NULL ? watch->view.old_version->api_version
                                                        : kind->api_version,
                        "metadata", metadata));
    watch->bookmark_boot_ms = now_boot_ms(watch->connection->api) + BOOKMARK_MS;
}

static void finish(struct watch *watch)
{
    struct api_connection *connection = watch->connection;
    connection->pending = (struct pending){.state = NULL};
    watch_free(watch);
    respond_end(connection);
}

/* Sends 410 Expired because the journal no longer has the position. The client must list again. */
static void expire(struct watch *watch)
{
    put_event(watch, "ERROR",
              json_pack("{s:s, s:s, s:{}, s:s, s:s, s:s, s:i}", "kind", "Status", "apiVersion",
                        "v1", "metadata", "status", "Failure", "message",
                        "too old resource version: the changes since then are no longer available",
                        "reason", "Expired", "code", 410));
    finish(watch);
}

/* ---- Following the journal */

static bool concerns(const struct watch *watch, const struct journal_entry *entry)
{
    return watch->name != NULL ? strcmp(entry->key, watch->prefix) == 0
                               : string_has_prefix(entry->key, watch->prefix);
}

static uint64_t hash_of(const char *key)
{
    return hash64(key, strlen(key), 0);
}

/* Chooses the events for a watch with selectors, based on the objects that the client is known to
 * have. */
static struct journal_events select_events(const struct watch *watch,
                                           const struct journal_entry *entry,
                                           struct journal_events events, bool exists, bool matches)
{
    bool had = keyset_has(&watch->known, hash_of(entry->key));
    if (entry->changed > watch->certain)
        return (struct journal_events){.deleted = had && (!matches || events.deleted),
                                       .added = matches && (!had || events.deleted),
                                       .modified = matches && had && !events.deleted};
    if (exists && !matches) /* The object may have matched the selectors before. */
        return (struct journal_events){.deleted = entry->appeared_first <= watch->seen};
    return events;
}

/* Raises the revision of an object that changed without a write, such as a pod whose node died.
 * Clients ignore an event whose revision is unchanged. */
static void raise_revision(struct journal_entry *entry, json_t *item)
{
    json_t *metadata = json_object_get(item, "metadata");
    const char *text = json_string_value(json_object_get(metadata, "resourceVersion"));
    uint64_t revision = text != NULL ? strtoull(text, NULL, 10) : 0;
    /* If the revision is much older than the change, assume that clients have already seen it in a
     * list. */
    if (entry->shown_revision == 0 && revision + LATE < entry->changed)
        entry->shown_revision = revision;
    if (revision <= entry->shown_revision) {
        revision = entry->shown == entry->changed
                       ? entry->shown_revision
                       : core_revision_raise(revision, entry->shown_revision);
        (void)json_object_set_new(metadata, "resourceVersion", revision_json(revision));
    }
    entry->shown = entry->changed;
    entry->shown_revision = revision;
}

/* ---- Cache of serialized objects, shared by all watches */

static struct watch_cache *find_cached(struct api *api, const struct journal_entry *entry)
{
    for (size_t i = 0; i < WATCH_CACHE_COUNT; i++)
        if (api->watch_cache[i].changed == entry->changed && api->watch_cache[i].text != NULL)
            return &api->watch_cache[i];
    return NULL;
}

static void send_and_cache(struct watch *watch, const struct journal_entry *entry, const char *type,
                           json_t *item)
{
    struct api *api = watch->connection->api;
    struct watch_cache *shown = &api->watch_cache[api->watch_cache_next++ % WATCH_CACHE_COUNT];
    free(shown->text);
    shown->text = json_dumps(item, JSON_COMPACT);
    shown->changed = entry->changed;
    put_line(watch, type, shown->text != NULL ? shown->text : "{}");
}

/* Sends the event from the cache. Returns false if the cache cannot be used. */
static bool send_from_cache(struct watch *watch, const struct journal_entry *entry)
{
    const struct watch_cache *shown = find_cached(watch->connection->api, entry);
    struct journal_events events = journal_events(entry, true, watch->from, watch->seen);
    if (shown == NULL || watch->selects || watch->view.table || watch->view.old_version != NULL ||
        events.deleted)
        return false;
    put_line(watch, events.added ? "ADDED" : "MODIFIED", shown->text);
    return true;
}

static void send_change(struct watch *watch, struct journal_entry *entry)
{
    struct api *api = watch->connection->api;
    struct resource_path path = watch->path;
    struct model_key key;
    if (send_from_cache(watch, entry) || !model_key_parse(entry->key, &key))
        return;
    path.namespace_name = key.namespace_name;
    path.name = key.name;
    json_t *item = object_find(api, &path);
    if (item != NULL)
        raise_revision(entry, item);
    bool matches = item != NULL && model_query_matches(&watch->view.query, item);
    struct journal_events events = journal_events(entry, item != NULL, watch->from, watch->seen);
    if (watch->selects) {
        events = select_events(watch, entry, events, item != NULL, matches);
        keyset_set(&watch->known, hash_of(entry->key), matches);
    }
    if (events.deleted) {
        json_t *last =
            item != NULL && !matches ? json_incref(item) : change_last_state(api, &path, entry);
        bool sure = !watch->selects || entry->changed > watch->certain || item != NULL;
        if (item == NULL)
            raise_revision(entry, last);
        if (sure || model_query_matches(&watch->view.query, last))
            send_item(watch, "DELETED", last);
        json_decref(last);
    }
    const char *type = events.added ? "ADDED" : "MODIFIED";
    /* Never cache decrypted Secrets or client-specific formats. */
    if ((events.added || events.modified) &&
        (watch->view.table || watch->view.old_version != NULL || watch->path.kind->sealed))
        send_item(watch, type, item);
    else if (events.added || events.modified)
        send_and_cache(watch, entry, type, item);
    json_decref(item);
}

/* Sends pending changes. Returns false if some remain. */
static bool follow(struct watch *watch)
{
    struct api *api = watch->connection->api;
    struct journal_entry *entry = journal_first(api->journal, watch->position);
    /* The client may already have seen any object that was created up to `position`. */
    if (watch->seen < watch->position)
        watch->seen = watch->position;
    for (; entry != NULL; entry = journal_next(entry)) {
        if (is_full(watch) || !work_has_budget(api))
            return false;
        if (concerns(watch, entry))
            send_change(watch, entry);
        watch->position = entry->changed;
    }
    watch->from = watch->position;
    return true;
}

/* ---- Initial objects */

static bool send_initial(void *context, json_t *item)
{
    struct watch *watch = context;
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    bool matches = item != NULL && model_query_matches(&watch->view.query, item);
    if (watch->taken && (is_full(watch) || !work_has_budget(watch->connection->api))) {
        json_decref(item);
        return false;
    }
    watch->taken = true;
    if (matches && !watch->resumed)
        send_item(watch, "ADDED", item);
    const json_t *metadata = json_object_get(item, "metadata");
    if (matches && watch->selects &&
        model_key_set(&key, watch->path.kind->kind,
                      json_text(json_object_get(metadata, "namespace")),
                      json_text(json_object_get(metadata, "name"))))
        keyset_set(&watch->known, hash_of(model_key_format(&key, text)), true);
    json_decref(item);
    return true;
}

static void begin(void *state)
{
    struct watch *watch = state;
    struct api *api = watch->connection->api;
    watch->taken = false;
    if (is_full(watch))
        return; /* Wait for the client to read. */
    if (!list_each(api, &watch->path, &watch->cursor, send_initial, watch)) {
        work_later(api, &watch->work);
        return;
    }
    watch->begun = true;
    watch->seen = journal_position(api->journal, api->host.now(api->host.context));
    watch->certain = watch->resumed ? watch->seen : 0;
    if (watch->needs_bookmark)
        send_bookmark(watch, true);
    api->changed = true;
}

static void on_writable(void *state)
{
    struct watch *watch = state;
    if (watch->begun)
        return;
    work_cancel(watch->connection->api, &watch->work); /* Otherwise `begin` would run twice. */
    begin(watch);
}

/* ---- Request parameters */

/* Returns true if an update can change whether an object matches the selectors. This is false for
 * selectors on name and namespace, which never change. */
static bool selects(const struct view *view)
{
    bool named_only = true;
    for (size_t i = 0; i < view->query.fields_count; i++)
        named_only = named_only && strncmp(view->query.fields[i].key, "metadata.", 9) == 0;
    return view->query.labels_count > 0 || !named_only;
}

/* Parses resourceVersion; 0 starts with all objects. Sends an error response and returns false if
 * it is invalid. */
static bool parse_revision(struct api_connection *connection, uint64_t *ret_revision)
{
    const char *text = request_query(&connection->request, "resourceVersion");
    char *end = NULL;
    *ret_revision = 0;
    if (text == NULL || text[0] == '\0')
        return true;
    *ret_revision = strtoull(text, &end, 10);
    if (text[0] >= '0' && text[0] <= '9' && *end == '\0')
        return true;
    respond_failure(connection, 400, "BadRequest", NULL,
                    "invalid resourceVersion \"%.40s\": use the version of a list or an object",
                    text);
    return false;
}

static struct watch *watch_new(struct api_connection *connection, const struct resource_path *path,
                               const struct view *view)
{
    struct api *api = connection->api;
    struct watch *watch = MEM_NEW(struct watch);
    struct model_key key;
    watch->work = (struct work){.run = begin, .state = watch};
    watch->connection = connection;
    watch->path = *path;
    watch->view = *view;
    watch->selects = selects(view);
    watch->path.namespace_name = watch->namespace_name = mem_strdup(path->namespace_name);
    (void)model_key_prefix(
        path->kind, path->namespace_name[0] != '\0' ? path->namespace_name : NULL, watch->prefix);
    if (path->name != NULL) {
        watch->path.name = watch->name = mem_strdup(path->name);
        if (model_key_set(&key, path->kind->kind, path->namespace_name, path->name))
            (void)model_key_format(&key, watch->prefix);
    }
    TAILQ_INSERT_TAIL(&api->watches, watch, link);
    api->watches_count++;
    return watch;
}

void watch_handle(struct api_connection *connection, const struct resource_path *path,
                  const struct view *view)
{
    struct api *api = connection->api;
    struct instant now = api->host.now(api->host.context);
    const struct request *request = &connection->request;
    const char *timeout = request_query(request, "timeoutSeconds");
    unsigned long timeout_s = timeout != NULL ? strtoul(timeout, NULL, 10) : 0;
    uint64_t revision = 0;
    if (!parse_revision(connection, &revision)) {
        struct view taken = *view;
        view_fini(&taken);
        return;
    }
    struct watch *watch = watch_new(connection, path, view);
    watch->needs_bookmark = request_flag(request, "sendInitialEvents");
    watch->resumed = revision != 0 && !watch->needs_bookmark;
    watch->bookmarks = request_flag(request, "allowWatchBookmarks");
    watch->bookmark_boot_ms = now.boot_ms + BOOKMARK_MS;
    watch->end_boot_ms =
        timeout_s > 0 && timeout_s < UINT32_MAX ? now.boot_ms + timeout_s * 1000 : BOOT_MS_NEVER;
    connection->pending =
        (struct pending){.state = watch, .cancel = watch_free, .writable = on_writable};
    respond_begin(connection, 200, "application/json");
    watch->position = watch->seen = journal_position(api->journal, now);
    if (watch->resumed &&
        !journal_resume(api->journal, now, revision, revision_peer(api), &watch->position)) {
        expire(watch);
        return;
    }
    watch->from = watch->position;
    if (watch->resumed && revision >> 16 > now.wall_ms - SETTLE_MS &&
        !journal_is_own(revision, revision_peer(api)))
        watch->hold_boot_ms = now.boot_ms + SETTLE_MS;
    if (watch->resumed && !watch->selects) {
        watch->begun = true;
        api->changed = true;
        api->host.wake(api->host.context);
        return;
    }
    begin(watch);
}

/* ---- Scheduling */

boot_ms_t watches_deadline(const struct api *api)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    const struct watch *watch = NULL;
    TAILQ_FOREACH (watch, &api->watches, link) {
        boot_ms_t due = BOOT_MS_NEVER;
        if (!watch->begun)
            continue;
        if (api->changed)
            due = api->watches_boot_ms > watch->hold_boot_ms ? api->watches_boot_ms
                                                             : watch->hold_boot_ms;
        else if (watch->bookmarks)
            due = watch->bookmark_boot_ms;
        due = watch->end_boot_ms < due ? watch->end_boot_ms : due;
        deadline = due < deadline ? due : deadline;
    }
    return deadline;
}

/* Serves one watch, and may free it. Returns false if the watch is still behind. */
static bool serve(struct watch *watch, boot_ms_t boot_ms, bool follows)
{
    struct api *api = watch->connection->api;
    if (!watch->begun)
        return true;
    if (watch->position < journal_dropped(api->journal)) {
        expire(watch);
        return true;
    }
    bool behind = watch->hold_boot_ms > boot_ms || (follows ? !follow(watch) : api->changed);
    if (watch->end_boot_ms <= boot_ms)
        finish(watch);
    else if (watch->bookmarks && watch->bookmark_boot_ms <= boot_ms && !behind)
        send_bookmark(watch, false);
    return !behind;
}

void watches_tick(struct api *api)
{
    struct instant begin = api->host.now(api->host.context);
    bool follows = api->changed && begin.boot_ms >= api->watches_boot_ms;
    bool behind = false;
    work_reset_budget(api);
    for (size_t left = api->watches_count; left > 0 && !TAILQ_EMPTY(&api->watches); left--) {
        struct watch *watch = TAILQ_FIRST(&api->watches);
        if (!work_has_budget(api)) {
            behind = true;
            break;
        }
        TAILQ_REMOVE(&api->watches, watch, link);
        TAILQ_INSERT_TAIL(&api->watches, watch, link);
        behind = !serve(watch, begin.boot_ms, follows) || behind;
    }
    if (!follows)
        return;
    api->changed = behind;
    boot_ms_t end_boot_ms = now_boot_ms(api);
    uint64_t gap_ms = (end_boot_ms - begin.boot_ms) * 9;
    gap_ms = gap_ms < GAP_MS_MIN ? GAP_MS_MIN : gap_ms > GAP_MS_MAX ? GAP_MS_MAX : gap_ms;
    api->watches_boot_ms = end_boot_ms + gap_ms;
}
