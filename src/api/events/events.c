/* Lists and watches Events. Each node keeps its own (event_ring.c), so a read gathers them from all
 * live nodes with GET /shoal/v1/events/NAMESPACE ("-" for all) and the client's selectors. A watch
 * polls the nodes and sends the Events that are new. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "event_ring.h"
#include "events.h"
#include "model/encoding/json_field.h"
#include "read/read.h"
#include "server/gather.h"

#define EVENTS_SHOWN_MAX   1000 /* Limit across all nodes; the newest are kept. */
#define EVENTS_OF_PEER_MIN 20
/* A watch polls every WATCH_PAUSE_MS plus WATCH_PAUSE_MEMBER_MS per node, because each poll queries
 * every node. */
#define WATCH_PAUSE_MS        250
#define WATCH_PAUSE_MEMBER_MS 10
/* Number of recent Events that a watch requests from each node. If they are all new, it requests
 * the full list. */
#define WATCH_LAST 50

struct reading {
    struct view view;
    char *namespace_name, *name; /* `name` is "" for all Events. */
    json_t *events;
    /* For a watch, maps Event names to the revisions that the client has. NULL for a list. */
    json_t *known;
    uint64_t since;
    bool sent_any;
    bool needs_bookmark; /* Send a bookmark after the initial Events. */
    /* `recent_only`: this poll fetches only recent Events. `missed`: that did not cover all new
     * Events. */
    bool recent_only, missed;
};

static void reading_free(void *state)
{
    struct reading *reading = state;
    view_fini(&reading->view);
    json_decref(reading->events);
    json_decref(reading->known);
    mem_free(reading->namespace_name);
    mem_free(reading->name);
    mem_free(reading);
}

/* ---- Local Events */

struct selection {
    const struct model_query *query;
    const char *namespace_name; /* "" for all namespaces. */
    size_t count_max;
    json_t *events;
};

static bool select_event(void *context, json_t *event)
{
    const struct selection *selection = context;
    bool here = selection->namespace_name[0] == '\0' ||
                strcmp(selection->namespace_name, field_text(event, "metadata.namespace")) == 0;
    if (here && model_query_matches(selection->query, event))
        (void)json_array_append(selection->events, event);
    json_decref(event);
    return json_array_size(selection->events) < selection->count_max;
}

static json_t *local_events(struct api *api, const struct model_query *query,
                            const char *namespace_name, size_t count_max)
{
    struct selection selection = {query, namespace_name, count_max, json_array()};
    if (count_max > 0)
        event_ring_each(api->events, select_event, &selection);
    return json_pack("{s:o}", "items", selection.events);
}

void events_local(struct api_connection *connection)
{
    struct view view;
    const struct request *request = &connection->request;
    const char *last = request_query(request, "last");
    if (!view_parse(connection, &model_kind_event, &view))
        return;
    json_t *events = local_events(connection->api, &view.query,
                                  strcmp(request->name, "-") == 0 ? "" : request->name,
                                  last != NULL ? strtoul(last, NULL, 10) : EVENT_RING_COUNT_MAX);
    view_fini(&view);
    respond_json(connection, 200, events);
}

/* ---- Events of all nodes */

static uint64_t revision_of(const json_t *event)
{
    return strtoull(field_text(event, "metadata.resourceVersion"), NULL, 10);
}

/* Orders Events by time, then by name. */
static int compare(const void *a, const void *b)
{
    const json_t *first = *(json_t *const *)a, *second = *(json_t *const *)b;
    uint64_t ours = revision_of(first), theirs = revision_of(second);
    if (ours != theirs)
        return ours < theirs ? -1 : 1;
    return strcmp(field_text(first, "metadata.name"), field_text(second, "metadata.name"));
}

static bool is_known(const struct reading *reading, const json_t *event)
{
    const json_t *revision = json_object_get(reading->known, field_text(event, "metadata.name"));
    return revision != NULL && (uint64_t)json_integer_value(revision) == revision_of(event);
}

static void take(void *state, const json_t *respond_events)
{
    struct reading *reading = state;
    const json_t *items = json_object_get(respond_events, "items");
    size_t count = json_array_size(items);
    if (reading->recent_only && count >= WATCH_LAST &&
        !is_known(reading, json_array_get(items, count - 1)))
        reading->missed = true;
    for (size_t i = 0; i < json_array_size(items) && i < EVENT_RING_COUNT_MAX; i++)
        if (json_is_object(json_array_get(items, i)))
            (void)json_array_append(reading->events, json_array_get(items, i));
}

/* Consumes the gathered Events and returns the most recent ones, oldest first. If several nodes
 * report the same Event, keeps only the earliest copy. */
static json_t *sorted_events(struct reading *reading)
{
    size_t count = json_array_size(reading->events);
    json_t **items = MEM_NEW_ARRAY(json_t *, count + 1);
    json_t *sorted = json_array(), *names = json_object();
    for (size_t i = 0; i < count; i++)
        items[i] = json_array_get(reading->events, i);
    qsort(items, count, sizeof(items[0]), compare);
    for (size_t i = count > EVENTS_SHOWN_MAX ? count - EVENTS_SHOWN_MAX : 0; i < count; i++) {
        const char *name = field_text(items[i], "metadata.name");
        if (json_object_get(names, name) == NULL &&
            (reading->name[0] == '\0' || strcmp(name, reading->name) == 0))
            (void)json_array_append(sorted, items[i]);
        (void)json_object_set_new(names, name, json_null());
    }
    json_decref(names);
    mem_free(items);
    json_decref(reading->events);
    reading->events = NULL;
    return sorted;
}

/* ---- List and get */

static json_t *list_of(struct api *api, const struct view *view, const json_t *events)
{
    struct buf version = BUF_INIT;
    json_t *items = json_array();
    buf_printf(&version, "%" PRIu64, core_hlc(api->host.core));
    for (size_t i = 0; i < json_array_size(events); i++)
        (void)json_array_append_new(items,
                                    view_item(view, api, json_incref(json_array_get(events, i))));
    json_t *list =
        json_pack("{s:s, s:s, s:{s:s}, s:o}", "kind", view->table ? "Table" : "EventList",
                  "apiVersion", view->table ? "meta.k8s.io/v1" : "v1", "metadata",
                  "resourceVersion", buf_text(&version), view->table ? "rows" : "items", items);
    if (view->table)
        (void)json_object_set_new(list, "columnDefinitions", view_columns(view));
    buf_fini(&version);
    return list;
}

static void respond_events(void *state, struct api_connection *connection)
{
    struct reading *reading = state;
    json_t *events = sorted_events(reading);
    if (reading->name[0] == '\0')
        respond_json(connection, 200, list_of(connection->api, &reading->view, events));
    else if (json_array_size(events) > 0)
        respond_json(connection, 200,
                     view_standalone(&reading->view, connection->api,
                                     json_incref(json_array_get(events, 0)), true));
    else
        respond_not_found(connection, &model_kind_event, reading->name);
    json_decref(events);
}

/* ---- Watch */

static void send_event(struct reading *reading, struct api_connection *connection, const char *type,
                       json_t *event)
{
    json_t *shown =
        view_standalone(&reading->view, connection->api, json_incref(event), !reading->sent_any);
    respond_line(connection, json_pack("{s:s, s:o}", "type", type, "object", shown));
    reading->sent_any = true;
}

/* Sends the new and modified Events. The first poll skips Events up to the client's
 * resourceVersion. Later polls compare by name, because node clocks differ. A poll of all Events
 * also forgets those that no node has anymore. */
static void send_changes(struct reading *reading, struct api_connection *connection)
{
    json_t *events = sorted_events(reading);
    json_t *known = reading->recent_only ? json_incref(reading->known) : json_object();
    for (size_t i = 0; i < json_array_size(events); i++) {
        json_t *event = json_array_get(events, i);
        const char *name = field_text(event, "metadata.name");
        bool first = json_object_get(reading->known, name) == NULL;
        if (first ? revision_of(event) > reading->since : !is_known(reading, event))
            send_event(reading, connection, first ? "ADDED" : "MODIFIED", event);
        (void)json_object_set_new(known, name, json_integer((json_int_t)revision_of(event)));
    }
    json_decref(reading->known);
    json_decref(events);
    reading->known = known;
    reading->since = 0;
    reading->recent_only = !reading->missed && json_object_size(known) < 2 * EVENTS_SHOWN_MAX;
    reading->missed = false;
}

static void send_bookmark(struct reading *reading, struct api_connection *connection)
{
    const struct core *core = connection->api->host.core;
    const struct view *view = &reading->view;
    char line[320];
    int chars =
        snprintf(line, sizeof(line),
                 "{\"type\":\"BOOKMARK\",\"object\":{\"kind\":\"Event\",\"apiVersion\":\"%s\","
                 "\"metadata\":{\"resourceVersion\":\"%" PRIu64 "\",\"annotations\":{"
                 "\"k8s.io/initial-events-end\":\"true\"}}}}\n",
                 view->old_version != NULL ? view->old_version->api_version : "v1", core_hlc(core));
    respond_chunk(connection, (struct bytes){(const uint8_t *)line, (size_t)chars});
    reading->needs_bookmark = false;
}

static void begin_round(struct api_connection *connection, struct reading *reading);

struct pause {
    struct api_connection *connection;
    struct reading *reading;
};

static void pause_cancel(void *state)
{
    struct pause *pause = state;
    if (pause->reading != NULL)
        reading_free(pause->reading);
    mem_free(pause);
}

static void pause_over(void *state)
{
    struct pause *pause = state;
    struct api_connection *connection = pause->connection;
    struct reading *reading = pause->reading;
    pause->reading = NULL;
    pause_cancel(pause);
    begin_round(connection, reading);
}

static bool count_member(void *context, const struct core_member *member)
{
    *(size_t *)context += member->status == CORE_MEMBER_ALIVE;
    return true;
}

static size_t members_count(struct api *api)
{
    size_t count = 0;
    core_each_member(api->host.core, count_member, &count);
    return count;
}

/* Sends the changes and schedules the watch's next poll, which takes ownership of the contents of
 * `state`. */
static void finish_watch_round(void *state, struct api_connection *connection)
{
    const struct api_host *host = &connection->api->host;
    struct reading *reading = state;
    send_changes(reading, connection);
    if (reading->needs_bookmark)
        send_bookmark(reading, connection);
    struct pause *pause = MEM_NEW(struct pause);
    pause->connection = connection;
    pause->reading = mem_dup(reading, sizeof(*reading));
    *reading = (struct reading){.events = NULL};
    connection->pending = (struct pending){
        .state = pause,
        .cancel = pause_cancel,
        .due = pause_over,
        .due_boot_ms = host->now(host->context).boot_ms + WATCH_PAUSE_MS +
                       WATCH_PAUSE_MEMBER_MS * members_count(connection->api),
    };
}

/* ---- Polling rounds */

static const struct gather_handler list_handler = {
    .take = take, .finish = respond_events, .free = reading_free};
static const struct gather_handler watch_handler = {
    .take = take, .finish = finish_watch_round, .free = reading_free};

static void begin_round(struct api_connection *connection, struct reading *reading)
{
    static const char *const selectors[] = {"labelSelector", "fieldSelector"};
    const char *namespace_name = reading->namespace_name;
    size_t of_peer_max = EVENTS_SHOWN_MAX / (members_count(connection->api) + 1);
    struct peer_target target = PEER_TARGET("/shoal/v1/events");
    if (of_peer_max < EVENTS_OF_PEER_MIN)
        of_peer_max = EVENTS_OF_PEER_MIN;
    if (reading->recent_only)
        of_peer_max = WATCH_LAST;
    peer_target_segment(&target, namespace_name[0] != '\0' ? namespace_name : "-");
    peer_target_number(&target, "last", of_peer_max);
    for (size_t i = 0; i < sizeof(selectors) / sizeof(selectors[0]); i++) {
        const char *selector = request_query(&connection->request, selectors[i]);
        if (selector != NULL)
            peer_target_query(&target, selectors[i], selector);
    }
    reading->events = json_array();
    gather(connection, target,
           local_events(connection->api, &reading->view.query, namespace_name,
                        reading->recent_only ? WATCH_LAST : EVENT_RING_COUNT_MAX),
           reading->known != NULL ? &watch_handler : &list_handler, reading);
}

void events_read(struct api_connection *connection, const struct resource_path *path)
{
    const char *version = request_query(&connection->request, "resourceVersion");
    struct view view;
    if (!view_parse(connection, path->kind, &view))
        return;
    struct reading *reading = MEM_NEW(struct reading);
    reading->view = view;
    reading->namespace_name = mem_strdup(path->namespace_name);
    reading->name = mem_strdup(path->name != NULL ? path->name : "");
    if (request_flag(&connection->request, "watch")) {
        reading->known = json_object();
        reading->since = version != NULL ? strtoull(version, NULL, 10) : 0;
        reading->needs_bookmark = request_flag(&connection->request, "sendInitialEvents");
        respond_begin(connection, 200, "application/json");
    }
    begin_round(connection, reading);
}

void api_object_event(struct api *api, const struct api_object_event *event)
{
    event_ring_add(api->events, event, api->host.now(api->host.context).wall_ms);
}
