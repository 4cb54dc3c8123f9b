/* The backend of Events. A read merges what the namespace's holders have, and a write goes to the
 * first of them (proto/events.md). */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/events/event_ring.h"
#include "src/api/events/events_internal.h"
#include "src/api/history/history.h"
#include "src/api/lookup/lookup.h"

/* Limit for a list of all namespaces, which the nodes share equally. */
#define LIST_BYTES_MAX ((size_t)32 << 20)
/* In a cluster of up to this size, a list queries every node. It then includes the Events that a
 * node has just recorded and not yet delivered. */
#define SMALL_CLUSTER_MAX 8
/* A failed operation is retried for this long, because a holder that is still a member may only be
 * busy. Membership replaces a failed holder within a few seconds, and the API waits 30 s. */
#define PATIENCE_MS 10000
/* The delay before the first retry. The delay and the timeout double at most twice. */
#define PAUSE_MS      100
#define DOUBLINGS_MAX 2
/* Space that is reserved for the resourceVersion. */
#define VERSION_BYTES 64

struct events *events_new(struct api *api)
{
    struct events *events = MEM_NEW(struct events);
    events->api = api;
    events->ring = event_ring_new(api->host.node_name);
    events->deliver_boot_ms = BOOT_MS_NEVER;
    event_store_init(&events->store);
    return events;
}

void events_free(struct events *events)
{
    exchanges_abandon(events);
    event_store_fini(&events->store);
    event_ring_free(events->ring);
    mem_free(events);
}

/* Adds the fields that Kubernetes shows even if they are unset. */
static void normalize(json_t *event)
{
    static const char *const times[] = {"firstTimestamp", "lastTimestamp", "eventTime"};
    static const char *const texts[] = {"reportingComponent", "reportingInstance"};
    for (size_t i = 0; i < ARRAY_LENGTH(times); i++)
        if (json_object_get(event, times[i]) == NULL)
            json_object_set_new(event, times[i], json_null());
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++)
        if (json_object_get(event, texts[i]) == NULL)
            json_object_set_new(event, texts[i], json_string(""));
}

void api_object_event(struct api *api, const struct api_object_event *event)
{
    struct model_key key;
    char key_text[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *json = event_ring_add(api->events->ring, event, api_now(api).wall_ms);
    if (model_key_set(&key, MODEL_KIND_EVENT, field_text(json, "metadata.namespace"),
                      field_text(json, "metadata.name"))) {
        const struct text_entry *held =
            event_store_find(&api->events->store, model_key_format(&key, key_text));
        uint64_t version = backend_stamp(api, json, held != NULL ? held->object.version : 0);
        normalize(json);
        history_add_event(api, json, true);
        MEM_AUTO char *text = backend_dump(json);
        events_keep(api->events,
                    &(struct text_object){.key = key_text, .text = text, .version = version}, 0);
    }
}

/* ---- Operations */

struct operation {
    struct api *api;
    void (*attempt)(struct operation *operation);
    uint32_t failures_count;
    boot_ms_t begin_boot_ms;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    uint64_t within_ms;         /* For a list. */
    struct backend_write write; /* For a write. Owns its object. */
    backend_done done;
    backend_listed listed;
    void *user;
    size_t sources_count; /* The nodes that were queried, including this one if it is a holder. */
};

static const char unavailable[] = "the nodes that hold the namespace's Events are not responding";

static struct operation *operation_new(struct api *api, void (*attempt)(struct operation *),
                                       const char *namespace_name, void *user)
{
    struct operation *operation = MEM_NEW(struct operation);
    *operation = (struct operation){
        .api = api, .attempt = attempt, .begin_boot_ms = api_now(api).boot_ms, .user = user};
    TEXT_COPY(operation->namespace_name, namespace_name);
    return operation;
}

static struct operation *operation_of_key(struct api *api, void (*attempt)(struct operation *),
                                          const char *key, backend_done done, void *user)
{
    struct model_key parsed;
    ASSERT(model_key_parse(key, &parsed));
    struct operation *operation = operation_new(api, attempt, parsed.namespace_name, user);
    TEXT_COPY(operation->key, key);
    operation->done = done;
    return operation;
}

/* Replies with the operation's Event among `events`, and frees the operation. */
static void finish(struct operation *operation, enum error_code code, struct text_table *events)
{
    const struct text_entry *entry = text_table_find(events, operation->key);
    operation->done(operation->user,
                    &(struct backend_reply){.code = code,
                                            .message = code == ERROR_UNAVAILABLE
                                                           ? unavailable
                                                           : "the Event has changed",
                                            .object = entry != NULL ? &entry->object : NULL});
    json_decref(operation->write.object);
    mem_free(operation);
}

static void finish_list(struct operation *operation, enum error_code code,
                        const struct exchange_result *result)
{
    bool complete = code == ERROR_NONE && operation->within_ms == 0 && result->failures_count == 0;
    operation->listed(operation->user, &(struct backend_listing){.code = code,
                                                                 .message = unavailable,
                                                                 .objects = result->events,
                                                                 .complete = complete});
    mem_free(operation);
}

static void give_up(struct operation *operation, const struct exchange_result *result)
{
    if (operation->listed != NULL)
        finish_list(operation, ERROR_UNAVAILABLE, result);
    else
        finish(operation, ERROR_UNAVAILABLE, result->events);
}

static uint64_t backed_off_ms(const struct operation *operation, uint64_t first_ms)
{
    return backoff_ms(operation->failures_count + 1, first_ms, first_ms << DOUBLINGS_MAX);
}

static void on_paused(void *user, const struct exchange_result *result)
{
    struct operation *operation = user;
    if (operation->api->events->closing)
        give_up(operation, result);
    else
        operation->attempt(operation);
}

/* Retries a failed attempt with the current holders. The polls of a watch are not retried, because
 * the next poll follows anyway. */
static void retry(struct operation *operation, const struct exchange_result *result)
{
    struct api *api = operation->api;
    if (api->events->closing || operation->within_ms != 0 ||
        api_now(api).boot_ms >= operation->begin_boot_ms + PATIENCE_MS) {
        give_up(operation, result);
        return;
    }
    exchanges_pause(api->events, backed_off_ms(operation, PAUSE_MS), on_paused, operation);
    operation->failures_count++;
}

/* ---- Reads */

static struct peer_target target_of(const char *namespace_name)
{
    struct peer_target target = PEER_TARGET("/shoal/v1/events");
    peer_target_segment(&target, namespace_name[0] != '\0' ? namespace_name : "-");
    peer_target_segment(&target, "held");
    return target;
}

struct survey {
    struct exchange *exchange;
    const struct held_query *query;
    struct holders holders;
    bool everyone;
    size_t count;
};

/* Queries the member if it can have Events of the namespace. */
static void query_member(struct survey *survey, const struct core_member *member)
{
    const struct held_query *query = survey->query;
    bool wanted = member->status == CORE_MEMBER_ALIVE && survey->everyone;
    for (size_t i = 0; i < survey->holders.count; i++)
        wanted = wanted || survey->holders.nodes[i] == member->node;
    if (member->self || !wanted)
        return;
    struct peer_target target = target_of(query->namespace_name);
    peer_target_number(&target, "bytes", query->bytes_max);
    peer_target_number(&target, "withinMs", query->within_ms);
    if (query->name != NULL)
        peer_target_query(&target, "name", query->name);
    exchange_add(survey->exchange, member->node, target);
    survey->count++;
}

/* Returns true if the Event was not found, but a node that may have it did not respond. After a few
 * attempts, the other responses are final. */
static bool may_have_missed(const struct operation *operation, const struct exchange_result *result)
{
    return operation->listed == NULL && result->failures_count > 0 &&
           operation->failures_count < DOUBLINGS_MAX &&
           text_table_find(result->events, operation->key) == NULL;
}

static void on_read(void *user, const struct exchange_result *result)
{
    struct operation *operation = user;
    if (result->failures_count >= operation->sources_count || may_have_missed(operation, result))
        retry(operation, result);
    else if (operation->listed != NULL)
        finish_list(operation, ERROR_NONE, result);
    else
        finish(operation, ERROR_NONE, result->events);
}

static void attempt_read(struct operation *operation)
{
    struct api *api = operation->api;
    struct held_query query = {.namespace_name = operation->namespace_name,
                               .name = operation->listed == NULL ? strrchr(operation->key, '/') + 1
                                                                 : NULL,
                               .within_ms = operation->within_ms};
    size_t members_count = 0;
    bool all = query.namespace_name[0] == '\0';
    struct survey survey = {.exchange = exchange_new(api->events, "GET", (struct bytes){NULL, 0}),
                            .query = &query,
                            .holders = all ? (struct holders){.has_self = true}
                                           : holders_of(api, query.namespace_name)};
    CORE_MEMBERS_FOREACH (member, api->host.core)
        members_count += member->status == CORE_MEMBER_ALIVE;
    survey.everyone =
        all || (query.name == NULL && query.within_ms == 0 && members_count <= SMALL_CLUSTER_MAX);
    query.bytes_max = LIST_BYTES_MAX / (all ? members_count + 1 : 1);
    /* This node's store also has the Events that it has not delivered yet. */
    held_select(api->events, &query, exchange_events(survey.exchange));
    CORE_MEMBERS_FOREACH (member, api->host.core)
        query_member(&survey, member);
    operation->sources_count = survey.count + survey.holders.has_self;
    exchange_run(survey.exchange, backed_off_ms(operation, EXCHANGE_TIMEOUT_MS), on_read,
                 operation);
}

static void get(struct api *api, const char *key, backend_done done, void *user)
{
    attempt_read(operation_of_key(api, attempt_read, key, done, user));
}

static void list(struct api *api, const char *namespace_name, uint64_t within_ms,
                 backend_listed listed, void *user)
{
    struct operation *operation = operation_new(api, attempt_read, namespace_name, user);
    operation->listed = listed;
    operation->within_ms = within_ms;
    attempt_read(operation);
}

/* ---- Writes */

/* Returns true if `held` is the result of an earlier attempt, whose response was lost. */
static bool is_own_write(const struct operation *operation, const struct text_object *held)
{
    if (operation->failures_count == 0 || held->deleted != operation->write.deletes)
        return false;
    json_auto_t *theirs = text_object_parse(held), *own = json_deep_copy(operation->write.object);
    json_object_del(json_object_get(theirs, "metadata"), "resourceVersion");
    json_object_del(json_object_get(own, "metadata"), "resourceVersion");
    return json_equal(theirs, own);
}

static void on_put(void *user, const struct exchange_result *result)
{
    struct operation *operation = user;
    const struct text_entry *held = text_table_find(result->events, operation->key);
    if (result->failures_count > 0 || held == NULL)
        retry(operation, result);
    else
        finish(operation,
               result->conflict && !is_own_write(operation, &held->object) ? ERROR_EXISTS
                                                                           : ERROR_NONE,
               result->events);
}

static void put_remotely(struct operation *operation, uint64_t node)
{
    const struct backend_write *write = &operation->write;
    buf_auto_t body = BUF_INIT;
    struct peer_target target = target_of(operation->namespace_name);
    MEM_AUTO char *text = backend_dump(write->object);
    event_record_write(&(struct text_object){.key = write->key,
                                             .text = text,
                                             .version = write->base_version,
                                             .deleted = write->deletes},
                       &body);
    peer_target_number(&target, "dryRun", write->dry_run);
    struct exchange *exchange = exchange_new(operation->api->events, "PUT", bytes_of_buf(&body));
    exchange_add(exchange, node, target);
    exchange_run(exchange, backed_off_ms(operation, EXCHANGE_TIMEOUT_MS), on_put, operation);
}

static void attempt_put(struct operation *operation)
{
    struct api *api = operation->api;
    struct text_table events;
    uint64_t coordinator = holders_of(api, operation->namespace_name).nodes[0];
    if (coordinator != relay_self(api)) {
        put_remotely(operation, coordinator);
        return;
    }
    text_table_init(&events);
    bool conflict = held_put(api->events, &operation->write, &events) != ERROR_NONE;
    on_put(operation, &(struct exchange_result){.events = &events, .conflict = conflict});
    text_table_fini(&events);
}

static void put(struct api *api, const struct backend_write *write, backend_done done, void *user)
{
    struct operation *operation = operation_of_key(api, attempt_put, write->key, done, user);
    operation->write = *write;
    operation->write.key = operation->key;
    json_incref(operation->write.object);
    attempt_put(operation);
}

/* ---- Admission */

/* Returns true if the Event is in the namespace that Kubernetes requires for its object. */
static bool is_in_right_namespace(const json_t *event)
{
    const char *own = field_text(event, "metadata.namespace");
    const char *involved = field_text(event, "involvedObject.namespace");
    bool has_time = field_text(event, "eventTime")[0] != '\0';
    if (involved[0] != '\0')
        return has_time || string_equal(own, involved);
    return string_equal(own, MODEL_NAMESPACE_DEFAULT) ||
           (has_time && string_equal(own, "kube-system"));
}

static bool admit(struct api_request *request, const json_t *event)
{
    MEM_AUTO char *text = backend_dump(event);
    bool fits = strlen(text) + VERSION_BYTES <= EVENT_BYTES_MAX;
    if (!fits)
        respond_failure(request, 413, "RequestEntityTooLarge", NULL,
                        "an Event must be smaller than %zu bytes", EVENT_BYTES_MAX);
    else if (!is_in_right_namespace(event))
        respond_failure(request, 422, "Invalid",
                        json_pack("[{s:s, s:s, s:s}]", "reason", "FieldValueInvalid", "message",
                                  "does not match event.namespace", "field",
                                  "involvedObject.namespace"),
                        "involvedObject.namespace: does not match event.namespace");
    return fits && is_in_right_namespace(event);
}

const struct backend events_backend = {
    .get = get, .put = put, .list = list, .normalize = normalize, .admit = admit};
