/* Sends requests about Events to other nodes and merges their responses (proto/events.md 3). */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "http1/response.h"
#include "src/api/events/events_internal.h"
#include "src/api/peers/peer_request.h"

/* Limit for concurrent requests, each of which uses a tunnel. */
#define OPEN_MAX           16
#define RESPONSE_BYTES_MAX (EVENTS_NODE_BYTES_MAX + ((size_t)1 << 20))

/* ---- Records: "VERSION AGE_MS DELETED KEY_BYTES TEXT_BYTES\n", the key, and the text */

enum { VERSION, AGE_MS, DELETED, KEY_BYTES, TEXT_BYTES, NUMBERS_COUNT };

/* This avoids printf, because a node that fails can leave thousands of Events to be copied. */
void event_record_write(const struct text_object *event, struct buf *text)
{
    uint64_t numbers[NUMBERS_COUNT] = {event->version, event->age_ms, event->deleted,
                                       strlen(event->key), strlen(event->text)};
    char line[NUMBERS_COUNT * sizeof("18446744073709551615")];
    size_t at = sizeof(line);
    for (size_t i = NUMBERS_COUNT; i-- > 0;) {
        line[--at] = i + 1 < NUMBERS_COUNT ? ' ' : '\n';
        do
            line[--at] = (char)('0' + numbers[i] % 10);
        while ((numbers[i] /= 10) > 0);
    }
    buf_append(text, line + at, sizeof(line) - at);
    buf_append_text(text, event->key);
    buf_append_text(text, event->text);
}

static bool take_number(struct bytes *text, uint8_t separator, uint64_t *ret_number)
{
    size_t at = 0;
    for (*ret_number = 0; at < text->size_bytes && text->data[at] != separator; at++) {
        unsigned digit = (unsigned)text->data[at] - '0';
        if (digit > 9 || *ret_number > ((uint64_t)INT64_MAX - digit) / 10)
            return false;
        *ret_number = *ret_number * 10 + digit;
    }
    if (at == 0 || at == text->size_bytes)
        return false;
    *text = (struct bytes){text->data + at + 1, text->size_bytes - at - 1};
    return true;
}

static void take_text(struct event_reader *reader, uint64_t size_bytes)
{
    buf_append(&reader->strings, reader->rest.data, size_bytes);
    buf_append(&reader->strings, "", 1);
    reader->rest.data += size_bytes;
    reader->rest.size_bytes -= size_bytes;
}

bool event_record_read(struct event_reader *reader, struct text_object *ret_event)
{
    uint64_t numbers[NUMBERS_COUNT];
    for (size_t i = 0; i < NUMBERS_COUNT; i++)
        if (!take_number(&reader->rest, i + 1 < NUMBERS_COUNT ? ' ' : '\n', &numbers[i]))
            return false;
    if (numbers[KEY_BYTES] + numbers[TEXT_BYTES] > reader->rest.size_bytes)
        return false;
    buf_clear(&reader->strings);
    take_text(reader, numbers[KEY_BYTES]);
    take_text(reader, numbers[TEXT_BYTES]);
    if (reader->strings.overflowed)
        return false;
    *ret_event = (struct text_object){.key = buf_text(&reader->strings),
                                      .text = buf_text(&reader->strings) + numbers[KEY_BYTES] + 1,
                                      .version = numbers[VERSION],
                                      .age_ms = numbers[AGE_MS],
                                      .deleted = numbers[DELETED] != 0};
    return true;
}

bool event_records_read(struct bytes text, struct text_table *ret_events)
{
    struct event_reader reader = {.rest = text, .strings = BUF_INIT};
    struct text_object event;
    bool valid = true;
    while (valid && reader.rest.size_bytes > 0) {
        struct model_key key;
        valid = event_record_read(&reader, &event) && model_key_parse(event.key, &key) &&
                model_kind_info(key.kind)->unreplicated;
        if (valid && ret_events != NULL)
            (void)text_table_merge(ret_events, &event, 0);
    }
    buf_fini(&reader.strings);
    return valid;
}

/* ---- Requests */

struct call {
    struct exchange *exchange;
    uint64_t node;
    struct peer_target target;
    void *peer; /* NULL unless the request is in progress. */
    struct http1_response response;
};

struct exchange {
    LIST_ENTRY(exchange) link;
    struct api *api;
    const char *method;
    struct buf body;
    struct call *calls;
    size_t count, capacity, started_count, open_count, succeeded_count;
    bool conflict;
    bool starting; /* Prevents an immediate response from reentering `proceed`. */
    struct text_table events;
    boot_ms_t due_boot_ms;
    exchange_done done;
    void *user;
};

struct exchange *exchange_new(struct events *events, const char *method, struct bytes body)
{
    struct exchange *exchange = MEM_NEW(struct exchange);
    exchange->api = events->api;
    exchange->method = method;
    exchange->due_boot_ms = BOOT_MS_NEVER;
    buf_append_bytes(&exchange->body, body);
    text_table_init(&exchange->events);
    LIST_INSERT_HEAD(&events->exchanges, exchange, link);
    return exchange;
}

struct text_table *exchange_events(struct exchange *exchange)
{
    return &exchange->events;
}

void exchange_add(struct exchange *exchange, uint64_t node, struct peer_target target)
{
    MEM_GROW(exchange->calls, exchange->count, exchange->capacity);
    exchange->calls[exchange->count++] =
        (struct call){.exchange = exchange, .node = node, .target = target};
}

static void finish(struct exchange *exchange)
{
    LIST_REMOVE(exchange, link);
    exchange->done(
        exchange->user,
        &(struct exchange_result){.events = &exchange->events,
                                  .failures_count = exchange->count - exchange->succeeded_count,
                                  .conflict = exchange->conflict});
    for (size_t i = 0; i < exchange->count; i++) {
        peer_target_fini(&exchange->calls[i].target);
        http1_response_fini(&exchange->calls[i].response);
    }
    text_table_fini(&exchange->events);
    buf_fini(&exchange->body);
    mem_free(exchange->calls);
    mem_free(exchange);
}

static bool take_response(struct exchange *exchange, const struct http1_response *response)
{
    if (response->failed || !response->complete ||
        (response->status != 200 && response->status != 409))
        return false;
    const struct bytes body = bytes_of_buf(&response->body);
    exchange->conflict = exchange->conflict || response->status == 409;
    return event_records_read(body, &exchange->events);
}

static void proceed(struct exchange *exchange);

static void on_data(void *context, struct bytes data)
{
    struct call *call = context;
    (void)http1_response_feed(&call->response, data, &ERROR_INIT);
}

static void on_closed(void *context, const struct error *error)
{
    struct call *call = context;
    struct exchange *exchange = call->exchange;
    call->peer = NULL;
    exchange->open_count--;
    exchange->succeeded_count += error == NULL && take_response(exchange, &call->response);
    http1_response_fini(&call->response);
    if (!exchange->starting)
        proceed(exchange);
}

static void start(struct exchange *exchange, struct call *call)
{
    const struct api_peer_callbacks callbacks = {
        .context = call, .on_data = on_data, .on_closed = on_closed};
    const struct peer_request request = {
        .target = &call->target, .method = exchange->method, .body = bytes_of_buf(&exchange->body)};
    buf_init(&call->response.body, RESPONSE_BYTES_MAX);
    exchange->open_count++;
    if (peer_request_send(exchange->api, call->node, &request, &callbacks, &call->peer,
                          &ERROR_INIT) < 0) {
        call->peer = NULL;
        exchange->open_count--;
    }
}

static void proceed(struct exchange *exchange)
{
    exchange->starting = true;
    while (exchange->open_count < OPEN_MAX && exchange->started_count < exchange->count)
        start(exchange, &exchange->calls[exchange->started_count++]);
    exchange->starting = false;
    if (exchange->open_count == 0)
        finish(exchange);
}

static void finish_within(struct exchange *exchange, uint64_t delay_ms, exchange_done done,
                          void *user)
{
    const struct api_host *host = &exchange->api->host;
    exchange->due_boot_ms = host->now(host->context).boot_ms + delay_ms;
    exchange->done = done;
    exchange->user = user;
    host->wake(host->context); /* The deadline has changed. */
}

void exchange_run(struct exchange *exchange, uint64_t timeout_ms, exchange_done done, void *user)
{
    finish_within(exchange, timeout_ms, done, user);
    proceed(exchange);
}

void exchanges_pause(struct events *events, uint64_t delay_ms, exchange_done done, void *user)
{
    finish_within(exchange_new(events, NULL, (struct bytes){NULL, 0}), delay_ms, done, user);
}

/* Returns the exchange that times out first, or NULL. */
static struct exchange *first_due(const struct events *events)
{
    struct exchange *exchange = NULL, *first = NULL;
    LIST_FOREACH (exchange, &events->exchanges, link)
        if (first == NULL || exchange->due_boot_ms <= first->due_boot_ms)
            first = exchange;
    return first;
}

boot_ms_t exchanges_deadline(const struct events *events)
{
    const struct exchange *exchange = first_due(events);
    return exchange != NULL ? exchange->due_boot_ms : BOOT_MS_NEVER;
}

void exchanges_tick(struct events *events)
{
    const struct api_host *host = &events->api->host;
    while (exchanges_deadline(events) <= host->now(host->context).boot_ms) {
        struct exchange *exchange = first_due(events);
        for (size_t i = 0; i < exchange->count; i++)
            if (exchange->calls[i].peer != NULL)
                host->peers->close(host->context, exchange->calls[i].peer);
        finish(exchange);
    }
}

void exchanges_abandon(struct events *events)
{
    events->closing = true;
    while (!LIST_EMPTY(&events->exchanges))
        finish(LIST_FIRST(&events->exchanges));
}
