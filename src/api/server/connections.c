/* The HTTP/1.1 server: connection lifecycle, request parsing and timeouts. */
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admission/controllers.h"
#include "admission/webhooks.h"
#include "aggregation/aggregation.h"
#include "alerts/alerter.h"
#include "auth/authorize.h"
#include "auth/rbac_index.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "calls/call.h"
#include "custom/definitions.h"
#include "custom/rescaler.h"
#include "events/events.h"
#include "events/recorder.h"
#include "pods/deleted_pods.h"
#include "pods/early_pods.h"
#include "proxy/proxy.h"
#include "read/read.h"
#include "volumes/review.h"
#include "watch/change_log.h"
#include "watch/changes.h"

_Static_assert(API_HEADERS_BYTES_MAX == HTTP1_HEAD_BYTES_MAX, "the parser enforces the limit");

/* ---- Request headers */

/* How a repeated header is handled. */
enum repeat {
    REPEAT_REPLACES,
    REPEAT_LISTS,       /* The values form one list (RFC 9110 5.3). */
    REPEAT_INVALIDATES, /* The values are concatenated, which makes the header invalid. */
};

static const struct {
    const char *name;
    size_t offset; /* Offset of a `struct buf` in `struct request`. */
    enum repeat repeat;
} headers[] = {
    {"accept", offsetof(struct request, accept), REPEAT_LISTS},
    {"authorization", offsetof(struct request, authorization), REPEAT_INVALIDATES},
    {"content-type", offsetof(struct request, content_type), REPEAT_REPLACES},
    {"host", offsetof(struct request, host), REPEAT_REPLACES},
    {"impersonate-group", offsetof(struct request, as_group), REPEAT_INVALIDATES},
    {"impersonate-user", offsetof(struct request, as_user), REPEAT_INVALIDATES},
    {"sec-websocket-key", offsetof(struct request, websocket_key), REPEAT_INVALIDATES},
    {"sec-websocket-protocol", offsetof(struct request, subprotocols), REPEAT_LISTS},
    {"shoal-confirm", offsetof(struct request, confirm), REPEAT_REPLACES},
    {"shoal-user", offsetof(struct request, on_behalf), REPEAT_INVALIDATES},
    {"upgrade", offsetof(struct request, upgrade), REPEAT_INVALIDATES},
    {"user-agent", offsetof(struct request, user_agent), REPEAT_REPLACES},
    {"x-stream-protocol-version", offsetof(struct request, subprotocols), REPEAT_LISTS},
};

static void parse_header(struct request *request, const struct http1_field *field)
{
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        if (!http1_equals_nocase(field->name, headers[i].name))
            continue;
        struct buf *value = (struct buf *)(void *)((char *)request + headers[i].offset);
        if (headers[i].repeat == REPEAT_REPLACES)
            buf_clear(value);
        if (headers[i].repeat == REPEAT_LISTS && value->size_bytes > 0)
            buf_append_byte(value, ',');
        buf_append(value, field->value.data, field->value.size_bytes);
    }
}

static void parse_head(struct request *request, const struct http1_head *head)
{
    char *url = mem_strndup((const char *)head->target.data, head->target.size_bytes);
    request->keep_alive = !head->closes;
    request_parse_target(request, url);
    mem_free(url);
    for (size_t i = 0; i < head->fields_count; i++)
        parse_header(request, &head->fields[i]);
    if (request->tail != NULL)
        proxy_keep_fields(request, head);
}

/* ---- Connection lifecycle */

struct api_connection *api_connection_new(struct api *api, const struct api_transport *transport,
                                          bool from_peer)
{
    if (api->connections_count >=
        (transport->local ? API_CONNECTIONS_MAX : API_CONNECTIONS_REMOTE_MAX))
        return NULL;
    struct api_connection *connection = MEM_NEW(struct api_connection);
    connection->api = api;
    connection->transport = *transport;
    connection->from_peer = from_peer;
    connection->next = api->connections;
    connection->link = &api->connections;
    if (connection->next != NULL)
        connection->next->link = &connection->next;
    api->connections = connection;
    api->connections_count++;
    buf_init(&connection->waiting, PIPELINE_BYTES_MAX);
    request_clear(&connection->request);
    /* A new connection is expected to send a request promptly. */
    limits_enter(connection, PHASE_HEAD);
    return connection;
}

static void drop_pending(struct api_connection *connection)
{
    struct pending pending = connection->pending;
    connection->pending = (struct pending){.state = NULL};
    if (pending.cancel != NULL)
        pending.cancel(pending.state);
}

void api_connection_closed(struct api_connection *connection)
{
    drop_pending(connection);
    *connection->link = connection->next;
    if (connection->next != NULL)
        connection->next->link = connection->link;
    connection->api->connections_count--;
    request_clear(&connection->request);
    buf_fini(&connection->request.body);
    buf_fini(&connection->waiting);
    buf_fini(&connection->warnings);
    mem_free(connection);
}

void connection_close(struct api_connection *connection)
{
    if (connection->closing)
        return;
    connection->closing = true;
    limits_enter(connection, PHASE_IDLE);
    connection->transport.close(connection->transport.context);
}

void connection_pause_input(struct api_connection *connection, bool *state, bool paused)
{
    if (*state != paused)
        connection->transport.pause(connection->transport.context, paused);
    *state = paused;
}

/* Fails the request and ignores all further input from the client. */
static void reject(struct api_connection *connection, int status, const char *reason,
                   const char *message)
{
    drop_pending(connection); /* Cancel any upload in progress. */
    connection->busy = true;
    connection->request.keep_alive = false;
    respond_failure(connection, status, reason, NULL, "%s", message);
}

/* Passes input that arrived after an upgrade request to the new protocol's handler. */
static void pass_input(struct api_connection *connection)
{
    struct buf waiting = connection->waiting;
    if (connection->pending.input == NULL || waiting.size_bytes == 0)
        return;
    buf_init(&connection->waiting, PIPELINE_BYTES_MAX);
    connection->pending.input(connection->pending.state,
                              (struct bytes){waiting.data, waiting.size_bytes});
    buf_fini(&waiting);
}

static void end_request(struct api_connection *connection)
{
    struct api *api = connection->api;
    connection->request.arrived_wall_ms = api->host.now(api->host.context).wall_ms;
    connection->request.seed =
        hash64_pair(++api->request_seed, connection->request.arrived_wall_ms);
    connection->busy = true; /* Do not process the next request until this one has a response. */
    limits_enter(connection, PHASE_RESPONSE);
    if (connection->pending.body_end != NULL)
        connection->pending.body_end(connection->pending.state);
    else
        limits_route(connection);
}

/* Starts a request once its headers are read. An unauthenticated request gets an immediate
 * response, and its body is never read. Only an authenticated request gets "100 Continue", which
 * the API proxy relies on (docs/adr/0055). */
static void begin_request(struct api_connection *connection, bool expects_continue)
{
    static const char proceed[] = "HTTP/1.1 100 Continue\r\n\r\n";
    connection->busy_since_boot_ms =
        connection->api->host.now(connection->api->host.context).boot_ms;
    limits_enter(connection, PHASE_BODY);
    const bool was_authenticated = connection->user.role != ACCESS_NOBODY;
    access_authenticate(connection);
    if (connection->transport.needs_auth && connection->user.role == ACCESS_NOBODY) {
        /* The API proxy must not keep a channel whose credentials were revoked. */
        if (was_authenticated)
            connection->request.keep_alive = false;
        end_request(connection);
        return;
    }
    if (expects_continue)
        connection_send(connection, (struct bytes){(const uint8_t *)proceed, sizeof(proceed) - 1});
    if (!limits_admit(connection)) {
        respond_header(connection, "Retry-After", "1");
        reject(connection, 429, "TooManyRequests",
               "too many open requests on this node; close some watches or use another node");
        return;
    }
    route_headers(connection);
    if (connection->body.done && connection->phase == PHASE_BODY)
        end_request(connection);
}

/* Parses the request line and headers. Returns false if they are incomplete. */
static bool read_head(struct api_connection *connection)
{
    struct buf *input = &connection->waiting;
    struct http1_head head;
    unsigned status = 400;
    if (connection->phase == PHASE_IDLE)
        limits_enter(connection, PHASE_HEAD);
    /* Skip a leading empty line (RFC 9112 2.2). */
    if (input->size_bytes >= 2 && memcmp(input->data, "\r\n", 2) == 0)
        buf_consume(input, 2);
    enum http1_verdict verdict = http1_read_request_as_server(
        (struct bytes){input->data, input->size_bytes}, &head, &status);
    if (verdict == HTTP1_MORE)
        return false;
    if (verdict == HTTP1_REJECTED || head.target.data[0] != '/') {
        reject(connection, 400, "BadRequest",
               status == 431 ? "the request headers are too large"
                             : "the request is not well-formed HTTP/1.1");
    } else if (!http1_method_find(head.method, &connection->request.method)) {
        reject(connection, 405, "MethodNotAllowed", "the request method is not supported");
    } else {
        parse_head(&connection->request, &head);
        http1_framing_init(&connection->body, &head);
        buf_consume(input, head.size_bytes);
        begin_request(connection, head.expects_continue);
    }
    return true;
}

static void read_body(struct api_connection *connection)
{
    struct request *request = &connection->request;
    struct buf *input = &connection->waiting;
    struct buf piece = BUF_INIT; /* For a handler that streams the body. */
    size_t used_bytes = 0;
    if (!http1_framing_decode(&connection->body, (struct bytes){input->data, input->size_bytes},
                              connection->pending.body != NULL ? &piece : &request->body, NULL,
                              &used_bytes)) {
        buf_fini(&piece);
        reject(connection, 400, "BadRequest", "the chunks of the request body are malformed");
        return;
    }
    buf_consume(input, used_bytes);
    request->too_large = request->body.overflowed;
    if (piece.size_bytes > 0)
        connection->pending.body(connection->pending.state,
                                 (struct bytes){piece.data, piece.size_bytes});
    buf_fini(&piece);
    if (connection->body.done && connection->phase == PHASE_BODY)
        end_request(connection);
}

/* Processes buffered requests one at a time. A handler may respond immediately or later. */
void connection_feed(struct api_connection *connection)
{
    if (connection->in_parser)
        return;
    connection->in_parser = true;
    while (!connection->busy && !connection->closing && connection->waiting.size_bytes > 0) {
        if (connection->phase == PHASE_BODY)
            read_body(connection);
        else if (!read_head(connection))
            break;
    }
    connection->in_parser = false;
    pass_input(connection);
}

/* Aborts the connections that use the most memory until the total is within the limit. Returns
 * false if this connection was aborted. */
static bool enforce_memory_limit(struct api_connection *connection)
{
    struct api_connection *largest = NULL;
    while ((largest = limits_largest_connection(connection->api)) != NULL && largest != connection)
        largest->transport.abort(largest->transport.context);
    if (largest == NULL)
        return true;
    connection->transport.abort(connection->transport.context);
    return false;
}

void api_connection_data(struct api_connection *connection, struct bytes data)
{
    if (connection->closing || !enforce_memory_limit(connection))
        return;
    connection->received_bytes += data.size_bytes;
    if (connection->pending.input != NULL) {
        connection->pending.input(connection->pending.state, data);
        return;
    }
    buf_append(&connection->waiting, data.data, data.size_bytes);
    if (connection->waiting.overflowed) {
        connection_close(connection);
        return;
    }
    connection_feed(connection);
}

void api_connection_eof(struct api_connection *connection)
{
    if (!connection->busy || connection->pending.input != NULL)
        connection_close(connection);
    else
        connection->request.keep_alive = false;
}

void api_connection_writable(struct api_connection *connection)
{
    if (connection->pending.writable != NULL)
        connection->pending.writable(connection->pending.state);
}

/* ---- The server */

struct api *api_new(const struct api_host *host)
{
    struct api *api = MEM_NEW(struct api);
    api->host = *host;
    api->change_log = change_log_new(host->now(host->context));
    host->random(host->context, api->change_log_key, sizeof(api->change_log_key));
    api->changes = changes_new(host->now(host->context));
    changes_know_nodes(api);
    TAILQ_INIT(&api->work);
    TAILQ_INIT(&api->watches);
    wire_arena_init(&api->arena, 0);
    api->calls = calls_new();
    api->events = events_new(api);
    api->caches = backend_caches_new(api);
    api->recorder = recorder_new();
    api->definitions = definitions_new();
    api->extensions = extensions_new();
    api->metric_polls = metric_polls_new(api);
    api->rescaler = rescaler_new(api);
    api->request_seed = hash64(host->node_name, strlen(host->node_name), 0);
    api->webhooks = webhooks_new();
    api->volumes_review = volumes_review_new(api);
    api->alerter = alerter_new(api);
    rbac_index_open(api);
    return api;
}

void api_free(struct api *api)
{
    if (api == NULL)
        return;
    rescaler_free(api->rescaler);
    ASSERT(api->connections == NULL);
    creations_free(api);
    events_free(api->events);
    backend_caches_free(api->caches);
    recorder_free(api->recorder);
    extensions_free(api->extensions);
    metric_polls_free(api->metric_polls);
    json_decref(api->local_apiservices);
    definitions_free(api->definitions);
    webhooks_free(api->webhooks);
    json_decref(api->policy_bindings);
    volumes_review_free(api->volumes_review);
    alerter_free(api->alerter);
    calls_free(api); /* After the owners of calls. */
    credential_table_fini(&api->credentials);
    changes_free(api->changes);
    change_log_free(api->change_log);
    json_decref(api->node_names);
    keyset_fini(&api->endpoints);
    wire_arena_fini(&api->arena);
    mem_free(api->absent);
    mem_free(api->evicted);
    rbac_index_close(api);
    deleted_pods_free(api);
    early_pods_free(api);
    mem_free(api);
}

boot_ms_t api_deadline(const struct api *api)
{
    const boot_ms_t deadlines[] = {watches_deadline(api),
                                   traces_deadline(api),
                                   events_deadline(api),
                                   backends_deadline(api),
                                   calls_deadline(api),
                                   definitions_deadline(api),
                                   webhooks_deadline(api),
                                   extensions_deadline(api),
                                   metric_polls_deadline(api->metric_polls),
                                   rescaler_deadline(api->rescaler),
                                   recorder_deadline(api),
                                   volumes_review_deadline(api->volumes_review),
                                   alerter_deadline(api->alerter),
                                   early_pods_deadline(api)};
    boot_ms_t deadline_boot_ms = TAILQ_EMPTY(&api->work) ? UINT64_MAX : 0;
    for (size_t i = 0; i < sizeof(deadlines) / sizeof(deadlines[0]); i++)
        if (deadlines[i] < deadline_boot_ms)
            deadline_boot_ms = deadlines[i];
    for (const struct api_connection *connection = api->connections; connection != NULL;
         connection = connection->next) {
        boot_ms_t due_boot_ms = connection->busy_since_boot_ms + REQUEST_TIMEOUT_MS + 1;
        if (connection->pending.times_out && due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
        if (connection->pending.due != NULL && connection->pending.due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = connection->pending.due_boot_ms;
        due_boot_ms = limits_due(connection);
        if (due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
        due_boot_ms = access_due(connection);
        if (due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
    }
    return deadline_boot_ms;
}

/* Responds with 408 to a partially received request, and aborts any other connection. */
static void time_out(struct api_connection *connection)
{
    bool half_sent = connection->phase == PHASE_HEAD || connection->phase == PHASE_BODY;
    if (half_sent && connection->received_bytes > 0 && !connection->closing)
        reject(connection, 408, "Timeout", "the request did not arrive in time");
    else
        connection->transport.abort(connection->transport.context);
}

/* Work can start reviews, which hold memory although their clients have sent nothing new. */
static void run_work(struct api *api)
{
    const bool has_work = !TAILQ_EMPTY(&api->work);
    struct api_connection *largest = NULL;
    work_tick(api);
    while (has_work && (largest = limits_largest_connection(api)) != NULL)
        largest->transport.abort(largest->transport.context);
}

void api_tick(struct api *api)
{
    boot_ms_t now_boot_ms = api->host.now(api->host.context).boot_ms;
    const uint64_t began_work_count = access_begin_recheck(api);
    struct api_connection *next = NULL;
    for (struct api_connection *connection = api->connections; connection != NULL;
         connection = next) {
        next = connection->next;
        if (connection->pending.times_out &&
            now_boot_ms > connection->busy_since_boot_ms + REQUEST_TIMEOUT_MS) {
            drop_pending(connection);
            respond_failure(connection, 504, "Timeout", NULL, "the request timed out after %d s",
                            REQUEST_TIMEOUT_MS / 1000);
        }
        if (connection->pending.due != NULL && now_boot_ms >= connection->pending.due_boot_ms)
            connection->pending.due(connection->pending.state);
        if (access_lost(connection))
            connection->transport.abort(connection->transport.context);
        else if (limits_expired(connection))
            time_out(connection);
    }
    access_end_recheck(api, began_work_count);
    traces_tick(api);
    events_tick(api);
    backends_tick(api);
    calls_tick(api);
    run_work(api);
    recorder_tick(api);
    deleted_pods_tick(api);
    early_pods_release(api);
    volumes_review_tick(api->volumes_review);
    alerter_tick(api->alerter);
    extensions_tick(api);
    metric_polls_tick(api->metric_polls);
    rescaler_tick(api->rescaler);
    definitions_tick(api);
    webhooks_tick(api);
    watches_tick(api);
}
