/* Connections: HTTP/1.1 in, responses out. */
#include <stdlib.h>
#include <strings.h>

#include "access.h"
#include "base/assert.h"
#include "base/memory.h"
#include "event_ring.h"
#include "recorder.h"

/* ---- the parser's callbacks */

static struct api_connection *of(http_parser *parser)
{
    return parser->data;
}

static int on_begin(http_parser *parser)
{
    limits_enter(of(parser), TURN_HEAD);
    return 0;
}

static int on_url(http_parser *parser, const char *at, size_t size_bytes)
{
    buf_append(&of(parser)->url, at, size_bytes);
    return of(parser)->url.overflowed;
}

/* Several Accept headers are one list (RFC 9110 5.3). */
static void end_header(struct api_connection *connection)
{
    struct request *request = &connection->request;
    const char *name = buf_text(&connection->header_name);
    const char *value = buf_text(&connection->header_value);
    if (strcasecmp(name, "content-type") == 0) {
        buf_clear(&request->content_type);
        buf_append_text(&request->content_type, value);
    } else if (strcasecmp(name, "accept") == 0) {
        buf_printf(&request->accept, "%s%s", request->accept.size_bytes > 0 ? "," : "", value);
    } else if (strcasecmp(name, "authorization") == 0) {
        buf_append_text(&request->authorization, value); /* of two, neither counts */
    } else if (strcasecmp(name, "upgrade") == 0) {
        buf_append_text(&request->upgrade, value);
    } else if (strcasecmp(name, "sec-websocket-key") == 0) {
        buf_append_text(&request->websocket_key, value);
    } else if (strcasecmp(name, "sec-websocket-protocol") == 0 ||
               strcasecmp(name, "x-stream-protocol-version") == 0) {
        buf_printf(&request->subprotocols, "%s%s", request->subprotocols.size_bytes > 0 ? "," : "",
                   value);
    } else if (strcasecmp(name, "shoal-user") == 0) {
        buf_append_text(&request->on_behalf, value);
    } else if (strcasecmp(name, "impersonate-user") == 0) {
        buf_append_text(&request->as_user, value);
    } else if (strcasecmp(name, "impersonate-group") == 0) {
        buf_append_text(&request->as_group, value);
    } else if (strcasecmp(name, "user-agent") == 0) {
        buf_clear(&request->user_agent);
        buf_append_text(&request->user_agent, value);
    }
    buf_clear(&connection->header_name);
    buf_clear(&connection->header_value);
    connection->header_value_seen = false;
}

static int on_header_field(http_parser *parser, const char *at, size_t size_bytes)
{
    struct api_connection *connection = of(parser);
    if (connection->header_value_seen)
        end_header(connection);
    buf_append(&connection->header_name, at, size_bytes);
    return connection->header_name.overflowed;
}

static int on_header_value(http_parser *parser, const char *at, size_t size_bytes)
{
    struct api_connection *connection = of(parser);
    connection->header_value_seen = true;
    buf_append(&connection->header_value, at, size_bytes);
    return connection->header_value.overflowed;
}

static int on_headers_complete(http_parser *parser)
{
    struct api_connection *connection = of(parser);
    struct request *request = &connection->request;
    struct http_parser_url url;
    const char *text = buf_text(&connection->url);
    end_header(connection);
    http_parser_url_init(&url);
    if (parser->http_major != 1 ||
        http_parser_parse_url(text, connection->url.size_bytes, 0, &url) != 0 ||
        (url.field_set & (1 << UF_PATH)) == 0)
        return -1;
    request->method = (enum http_method)parser->method;
    request->raw_url = mem_strdup(text);
    request->keep_alive = http_should_keep_alive(parser) != 0;
    request_take_path(request, text + url.field_data[UF_PATH].off, url.field_data[UF_PATH].len);
    if ((url.field_set & (1 << UF_QUERY)) != 0)
        request_take_query(request, text + url.field_data[UF_QUERY].off,
                           url.field_data[UF_QUERY].len);
    buf_clear(&connection->url);
    connection->busy_since_boot_ms =
        connection->api->host.now(connection->api->host.context).boot_ms;
    limits_enter(connection, TURN_BODY);
    access_take(connection);
    route_headers(connection);
    return 0;
}

static int on_body(http_parser *parser, const char *at, size_t size_bytes)
{
    struct api_connection *connection = of(parser);
    if (connection->ongoing.body != NULL) {
        connection->ongoing.body(connection->ongoing.state,
                                 (struct bytes){(const uint8_t *)at, size_bytes});
        return 0;
    }
    buf_append(&connection->request.body, at, size_bytes);
    connection->request.too_large = connection->request.body.overflowed;
    return 0;
}

static int on_message_complete(http_parser *parser)
{
    struct api_connection *connection = of(parser);
    connection->busy = true;
    limits_enter(connection, TURN_ANSWER);
    http_parser_pause(parser, 1); /* the next request waits until this one is answered */
    return 0;
}

static const http_parser_settings settings = {
    .on_message_begin = on_begin,
    .on_url = on_url,
    .on_header_field = on_header_field,
    .on_header_value = on_header_value,
    .on_headers_complete = on_headers_complete,
    .on_body = on_body,
    .on_message_complete = on_message_complete,
};

/* ---- life */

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
    http_parser_init(&connection->parser, HTTP_REQUEST);
    connection->parser.data = connection;
    buf_init(&connection->url, API_HEADERS_BYTES_MAX);
    buf_init(&connection->header_name, API_HEADERS_BYTES_MAX);
    buf_init(&connection->header_value, API_HEADERS_BYTES_MAX);
    buf_init(&connection->waiting, PIPELINE_BYTES_MAX);
    request_clear(&connection->request);
    /* Whoever connects has something to ask. */
    limits_enter(connection, TURN_HEAD);
    return connection;
}

static void drop_ongoing(struct api_connection *connection)
{
    struct ongoing ongoing = connection->ongoing;
    connection->ongoing = (struct ongoing){.state = NULL};
    if (ongoing.abandon != NULL)
        ongoing.abandon(ongoing.state);
}

void api_connection_closed(struct api_connection *connection)
{
    drop_ongoing(connection);
    *connection->link = connection->next;
    if (connection->next != NULL)
        connection->next->link = connection->link;
    connection->api->connections_count--;
    request_clear(&connection->request);
    buf_fini(&connection->request.body);
    buf_fini(&connection->url);
    buf_fini(&connection->header_name);
    buf_fini(&connection->header_value);
    buf_fini(&connection->waiting);
    buf_fini(&connection->warnings);
    mem_free(connection);
}

void connection_close(struct api_connection *connection)
{
    if (connection->closing)
        return;
    connection->closing = true;
    limits_enter(connection, TURN_IDLE);
    connection->transport.close(connection->transport.context);
}

/* Breaks off the request: what the client sends from now on is not looked at. */
static void refuse(struct api_connection *connection, int status, const char *reason,
                   const char *message)
{
    drop_ongoing(connection); /* an upload that breaks off */
    connection->busy = true;
    connection->request.keep_alive = false;
    respond_failure(connection, status, reason, NULL, "%s", message);
}

/* What came behind the request that upgraded the connection. */
static void pass_input(struct api_connection *connection)
{
    struct buf waiting = connection->waiting;
    if (connection->ongoing.input == NULL || waiting.size_bytes == 0)
        return;
    buf_init(&connection->waiting, PIPELINE_BYTES_MAX);
    connection->ongoing.input(connection->ongoing.state,
                              (struct bytes){waiting.data, waiting.size_bytes});
    buf_fini(&waiting);
}

/* Feeds what waits, one request at a time; a handler may answer at once or later. */
void connection_feed(struct api_connection *connection)
{
    if (connection->in_parser)
        return;
    connection->in_parser = true;
    while (!connection->busy && !connection->closing && connection->waiting.size_bytes > 0) {
        size_t used_bytes =
            http_parser_execute(&connection->parser, &settings, buf_text(&connection->waiting),
                                connection->waiting.size_bytes);
        enum http_errno problem = HTTP_PARSER_ERRNO(&connection->parser);
        buf_consume(&connection->waiting, used_bytes);
        if (problem == HPE_PAUSED) {
            http_parser_pause(&connection->parser, 0);
            if (connection->ongoing.body_end != NULL)
                connection->ongoing.body_end(connection->ongoing.state);
            else if (!connection->closing)
                route(connection);
        } else if (problem != HPE_OK || connection->parser.upgrade) {
            struct buf message = BUF_INIT;
            buf_printf(&message, "this is not HTTP/1.1 that Shoal understands: %s",
                       problem == HPE_CB_headers_complete
                           ? "another version, or a URL without a path"
                           : http_errno_description(problem));
            refuse(connection, 400, "BadRequest", buf_text(&message));
            buf_fini(&message);
        }
    }
    connection->in_parser = false;
    pass_input(connection);
}

/* Whoever holds most is cut off, so that small requests go on. False: that was this one. */
static bool keep_memory(struct api_connection *connection)
{
    struct api_connection *heaviest = NULL;
    while ((heaviest = limits_heaviest(connection->api)) != NULL && heaviest != connection)
        heaviest->transport.abort(heaviest->transport.context);
    if (heaviest == NULL)
        return true;
    connection->transport.abort(connection->transport.context);
    return false;
}

void api_connection_data(struct api_connection *connection, struct bytes data)
{
    if (connection->closing || !keep_memory(connection))
        return;
    connection->received_bytes += data.size_bytes;
    if (connection->ongoing.input != NULL) {
        connection->ongoing.input(connection->ongoing.state, data);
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
    if (!connection->busy || connection->ongoing.input != NULL)
        connection_close(connection);
    else
        connection->request.keep_alive = false;
}

void api_connection_writable(struct api_connection *connection)
{
    if (connection->ongoing.writable != NULL)
        connection->ongoing.writable(connection->ongoing.state);
}

/* ---- the whole */

struct api *api_new(const struct api_host *host)
{
    struct api *api = MEM_NEW(struct api);
    api->host = *host;
    api->journal = journal_new(host->now(host->context));
    TAILQ_INIT(&api->work);
    TAILQ_INIT(&api->watches);
    wire_arena_init(&api->arena, 0);
    api->events = event_ring_new(host->node_name);
    api->recorder = recorder_new();
    return api;
}

void api_free(struct api *api)
{
    if (api == NULL)
        return;
    ASSERT(api->connections == NULL);
    event_ring_free(api->events);
    recorder_free(api->recorder);
    accesses_fini(&api->accesses);
    journal_free(api->journal);
    keyset_fini(&api->endpoints);
    for (size_t i = 0; i < SHOWN_COUNT; i++)
        free(api->shown[i].text);
    wire_arena_fini(&api->arena);
    mem_free(api->absent);
    mem_free(api->evicted);
    json_decref(api->rights);
    mem_free(api);
}

boot_ms_t api_deadline(const struct api *api)
{
    boot_ms_t watches_boot_ms = watches_deadline(api);
    boot_ms_t deadline_boot_ms = TAILQ_EMPTY(&api->work) ? traces_deadline(api) : 0;
    if (watches_boot_ms < deadline_boot_ms)
        deadline_boot_ms = watches_boot_ms;
    if (recorder_deadline(api) < deadline_boot_ms)
        deadline_boot_ms = recorder_deadline(api);
    for (const struct api_connection *connection = api->connections; connection != NULL;
         connection = connection->next) {
        boot_ms_t due_boot_ms = connection->busy_since_boot_ms + REQUEST_TIMEOUT_MS + 1;
        if (connection->ongoing.times_out && due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
        if (connection->ongoing.due != NULL && connection->ongoing.due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = connection->ongoing.due_boot_ms;
        due_boot_ms = limits_due(connection);
        if (due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
        due_boot_ms = access_due(connection);
        if (due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
    }
    return deadline_boot_ms;
}

/* A request that began and does not end is told so; others are let go. */
static void time_out(struct api_connection *connection)
{
    bool half_sent = connection->turn == TURN_HEAD || connection->turn == TURN_BODY;
    if (half_sent && connection->received_bytes > 0 && !connection->closing)
        refuse(connection, 408, "Timeout", "the request did not arrive in time");
    else
        connection->transport.abort(connection->transport.context);
}

void api_tick(struct api *api)
{
    boot_ms_t now_boot_ms = api->host.now(api->host.context).boot_ms;
    struct api_connection *next = NULL;
    for (struct api_connection *connection = api->connections; connection != NULL;
         connection = next) {
        next = connection->next;
        if (connection->ongoing.times_out &&
            now_boot_ms > connection->busy_since_boot_ms + REQUEST_TIMEOUT_MS) {
            drop_ongoing(connection);
            respond_failure(connection, 504, "Timeout", NULL, "no answer within %d s",
                            REQUEST_TIMEOUT_MS / 1000);
        }
        if (connection->ongoing.due != NULL && now_boot_ms >= connection->ongoing.due_boot_ms)
            connection->ongoing.due(connection->ongoing.state);
        if (access_lost(connection))
            connection->transport.abort(connection->transport.context);
        else if (limits_passed(connection))
            time_out(connection);
    }
    api->accesses.changed = false;
    traces_tick(api);
    work_tick(api);
    recorder_tick(api);
    watches_tick(api);
}
