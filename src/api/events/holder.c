/* Reads and writes the Events that this node holds, for itself and for other nodes
 * (proto/events.md 3). */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/leases.h"
#include "src/api/events/events_internal.h"
#include "src/api/history/history.h"

bool held_is_obsolete(struct events *events, const char *namespace_name,
                      const struct text_entry *entry)
{
    return text_entry_object(entry, api_now(events->api).boot_ms).age_ms >= EVENT_KEEP_MS ||
           core_outlived_namespace(events->api->host.core, bytes_of_string(namespace_name),
                                   entry->object.version >> 16);
}

static void select_in(struct events *events, struct event_namespace *namespace,
                      const struct held_query *query, size_t bytes_max,
                      struct text_table *ret_events)
{
    boot_ms_t now_boot_ms = api_now(events->api).boot_ms;
    size_t size_bytes = 0;
    struct text_entry *entry = NULL;
    TAILQ_FOREACH_REVERSE(entry, &namespace->events.by_arrival, text_arrivals, by_arrival)
    {
        if (size_bytes >= bytes_max ||
            (query->within_ms != 0 && now_boot_ms - entry->stored_boot_ms > query->within_ms))
            return;
        if ((query->name != NULL &&
             !string_equal(model_key_name(entry->object.key), query->name)) ||
            held_is_obsolete(events, namespace->name, entry))
            continue;
        const struct text_object event = text_entry_object(entry, now_boot_ms);
        (void)text_table_merge(ret_events, &event, 0);
        size_bytes += strlen(event.text);
    }
}

void held_select(struct events *events, const struct held_query *query,
                 struct text_table *ret_events)
{
    struct event_namespace *namespace = NULL;
    bool all = query->namespace_name[0] == '\0';
    size_t shares_count = 0;
    if (all && events->store.size_bytes > query->bytes_max)
        TAILQ_FOREACH (namespace, &events->store.namespaces, link)
            shares_count++;
    TAILQ_FOREACH (namespace, &events->store.namespaces, link)
        if (all || string_equal(namespace->name, query->namespace_name))
            select_in(events, namespace, query,
                      query->bytes_max / (shares_count > 0 ? shares_count : 1), ret_events);
}

/* Returns true if `held` is a later version than the write's base. A base that this node lacks is
 * no conflict, because the node may have become a holder a moment ago. */
static bool prevents(const struct text_object *held, const struct backend_write *write)
{
    return write->base_version == 0 ? !held->deleted : held->version > write->base_version;
}

enum error_code held_put(struct events *events, const struct backend_write *write,
                         struct text_table *ret_events)
{
    struct model_key key;
    const struct text_entry *held = event_store_find(&events->store, write->key);
    uint64_t above = held != NULL && held->object.version > write->base_version
                         ? held->object.version
                         : write->base_version;
    if (!model_key_parse(write->key, &key))
        return ERROR_INVALID;
    if (held != NULL && !held_is_obsolete(events, key.namespace_name, held) &&
        prevents(&held->object, write)) {
        (void)text_table_put(ret_events, &held->object, 0);
        return ERROR_EXISTS;
    }
    struct text_object event = {.key = write->key, .version = above, .deleted = write->deletes};
    if (!write->dry_run)
        event.version = backend_stamp(events->api, write->object, above);
    MEM_AUTO char *text = backend_dump(write->object);
    event.text = text;
    if (!write->dry_run)
        events_keep(events, &event, 0);
    if (!write->dry_run && !write->deletes)
        history_add_event(events->api, write->object, false);
    (void)text_table_put(ret_events, &event, 0);
    return ERROR_NONE;
}

/* ---- Routes */

static uint64_t query_number(const struct api_request *request, const char *name,
                             uint64_t otherwise)
{
    const char *text = request_query(request, name);
    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static const char *namespace_of(const struct api_request *request)
{
    return string_equal(request->name, "-") ? "" : request->name;
}

/* Responds with the Events, and frees them. */
static void respond_records(struct api_request *request, int status, struct text_table *events)
{
    struct buf text = BUF_INIT;
    const struct text_entry *entry = NULL;
    TAILQ_FOREACH (entry, &events->by_arrival, by_arrival)
        event_record_write(&entry->object, &text);
    text_table_fini(events);
    respond_buf(request, status, EVENT_RECORDS_TYPE, &text);
}

void events_held_get(struct api_request *request)
{
    const struct held_query query = {.namespace_name = namespace_of(request),
                                     .name = request_query(request, "name"),
                                     .within_ms = query_number(request, "withinMs", 0),
                                     .bytes_max =
                                         query_number(request, "bytes", EVENTS_NODE_BYTES_MAX)};
    struct text_table events;
    text_table_init(&events);
    held_select(request->api->events, &query, &events);
    respond_records(request, 200, &events);
}

static void reject_records(struct api_request *request)
{
    respond_failure(request, 400, "BadRequest", NULL, "the body has malformed Event records");
}

/* Reading the body twice is cheaper than a temporary table. */
void events_held_merge(struct api_request *request)
{
    const uint64_t delivered_to = query_number(request, "holders", 0);
    struct event_reader reader = {.rest = bytes_of_buf(&request->body), .strings = BUF_INIT};
    struct text_object event;
    if (!event_records_read(reader.rest, NULL)) {
        reject_records(request);
        return;
    }
    while (event_record_read(&reader, &event))
        events_keep(request->api->events, &event, delivered_to);
    buf_fini(&reader.strings);
    respond(request, 200, EVENT_RECORDS_TYPE, bytes_of_string(""));
}

/* The body is one record, whose version is the base of the write. */
void events_held_put(struct api_request *request)
{
    struct text_table given, result;
    text_table_init(&given);
    text_table_init(&result);
    if (!event_records_read(bytes_of_buf(&request->body), &given) || given.count != 1) {
        text_table_fini(&given);
        reject_records(request);
        return;
    }
    const struct text_object *event = &TAILQ_FIRST(&given.by_arrival)->object;
    const struct backend_write write = {.key = event->key,
                                        .base_version = event->version,
                                        .object = text_object_parse(event),
                                        .deletes = event->deleted,
                                        .dry_run = request_flag(request, "dryRun")};
    enum error_code code = held_put(request->api->events, &write, &result);
    json_decref(write.object);
    text_table_fini(&given);
    respond_records(request, code == ERROR_NONE ? 200 : 409, &result);
}
