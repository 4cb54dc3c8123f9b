#include "src/cli/client/client.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/request.h"
#include "http1/response.h"
#include "model/encoding/json_writer.h"
#include "model/object/harm.h"

/* Sec-WebSocket-Key. It only defeats caches (RFC 6455 1.3), so a constant is enough here. */
#define WEBSOCKET_KEY "c2hvYWwgZXhlYyBjbGllbg=="
/* Limit for a buffered response, such as a list of everything in a large cluster. */
#define RESPONSE_BODY_BYTES_MAX ((size_t)256 << 20)

/* How long a request is retried while the agent responds with 503 and Retry-After. A node needs
 * about a minute to receive the largest state at 100 Mbit/s. */
#define RETRY_MS_MAX   300000
#define RETRY_PAUSE_MS 250
/* The agent or a NAT gateway may have dropped an idle connection, and a write is never repeated.
 * A write therefore gets a new connection after this time. */
#define WRITE_REUSE_MS_MAX 5000

struct client {
    void (*on_wait)(void *context, const char *reason);
    void *on_wait_context;
    void (*on_behind)(void *context);
    void *on_behind_context;
    bool was_behind;
    client_harm_handler on_harm;
    void *on_harm_context;
    bool asks; /* The request has MODEL_CONFIRM_HEADER. */
    uv_loop_t loop;
    uv_timer_t idle_timeout;
    uv_timer_t pause;
    uv_signal_t signals[2];
    bool interrupted;
    char *address; /* The agent's address, for error messages. */
    char *token;   /* The bearer token, or NULL. */
    struct cli_transport transport;
    void *stream; /* NULL when not connected. */
    uint64_t idle_since_ms;
    struct http1_response http;
    /* The exchange in progress. */
    const struct client_request *request;
    struct buf body;
    bool uploading;
    bool received; /* Part of the response has arrived. */
    bool done;
    bool failed;
    bool hung_up; /* `on_body` returned false. */
    struct error error;
};

/* ---- Finishing an exchange */

static void drop_stream(struct client *client)
{
    if (client->stream != NULL)
        client->transport.close(client->stream);
    client->stream = NULL;
}

static void finish(struct client *client)
{
    client->done = true;
    client->uploading = false;
    uv_timer_stop(&client->idle_timeout);
}

static void fail(struct client *client, const struct error *error)
{
    client->failed = true;
    client->error = *error;
    finish(client);
}

static void on_idle_timeout(uv_timer_t *timer)
{
    struct client *client = timer->data;
    struct error error = ERROR_INIT;
    error_set(&error, ERROR_TIMEOUT,
              "the agent at %s has not responded for %u s; try another one with --context",
              client->address,
              (client->request->idle_timeout_ms ? client->request->idle_timeout_ms
                                                : CLIENT_IDLE_TIMEOUT_MS) /
                  1000);
    drop_stream(client);
    fail(client, &error);
}

static void restart_idle_timeout(struct client *client)
{
    uint32_t limit_ms = client->request->idle_timeout_ms;
    if (limit_ms != CLIENT_IDLE_TIMEOUT_NEVER)
        uv_timer_start(&client->idle_timeout, on_idle_timeout,
                       limit_ms != 0 ? limit_ms : CLIENT_IDLE_TIMEOUT_MS, 0);
}

/* ---- Receiving */

static bool is_success(int status)
{
    return (status >= 200 && status < 300) || status == 101;
}

static void on_body(void *context, struct bytes data)
{
    struct client *client = context;
    const struct client_request *request = client->request;
    if (request->on_body == NULL || !is_success(client->http.status))
        buf_append_bytes(&client->body, data);
    else if (!client->hung_up && !request->on_body(request->context, data))
        client->hung_up = true;
}

static void on_data(void *context, struct bytes data)
{
    struct client *client = context;
    struct error error = ERROR_INIT;
    /* Unsolicited data: close the connection. The next request reconnects. */
    if (client->request == NULL) {
        drop_stream(client);
        return;
    }
    bool was_upgraded = client->http.upgraded;
    client->received = true;
    restart_idle_timeout(client);
    int result = http1_response_feed(&client->http, data, &error);
    if (result == 0 && client->body.overflowed)
        result = error_set(&error, ERROR_LIMIT, "the response exceeds %zu MiB",
                           RESPONSE_BODY_BYTES_MAX >> 20);
    if (result < 0) {
        drop_stream(client);
        error_prefix(&error, "invalid response from %s", client->address);
        fail(client, &error);
    } else if (client->hung_up) {
        drop_stream(client);
        finish(client);
    } else if (client->http.upgraded && !was_upgraded) {
        client->request->on_writable(client->request->context);
    } else if (client->http.complete) {
        if (client->uploading || !client->http.keep_alive)
            drop_stream(client); /* The connection cannot be reused. */
        finish(client);
    }
}

static void on_closed(void *context, const struct error *cause)
{
    struct client *client = context;
    struct error error = ERROR_INIT;
    client->stream = NULL;
    if (client->request == NULL || client->done)
        return;
    if (cause != NULL) {
        fail(client, cause);
    } else if (http1_response_eof(&client->http, &error) < 0) {
        error_prefix(&error, "the agent at %s", client->address);
        fail(client, &error);
    } else {
        finish(client);
    }
}

/* ---- Sending */

static void write_text(struct client *client, const struct buf *text)
{
    client->transport.write(client->stream, bytes_of_buf(text));
}

/* Begins a request with the headers that it needs to be accepted. `protocol` may be NULL. */
static void begin_head(const struct client *client, const char *method, const char *path,
                       const char *protocol, struct buf *head)
{
    http1_request_begin(head, method, "shoal", "%s", path);
    if (client->token != NULL)
        buf_printf(head, "Authorization: Bearer %s\r\n", client->token);
    if (protocol != NULL)
        buf_printf(head,
                   "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                   "Sec-WebSocket-Key: " WEBSOCKET_KEY "\r\nSec-WebSocket-Protocol: %s\r\n",
                   protocol);
}

static void write_head(struct client *client, const struct client_request *request)
{
    buf_auto_t head = BUF_INIT;
    begin_head(client, request->method, request->path, request->websocket_protocol, &head);
    buf_printf(&head, "Accept: application/json;%s\r\n",
               request->wants_table      ? "as=Table;v=v1;g=meta.k8s.io"
               : request->wants_metadata ? "as=PartialObjectMetadata;v=v1;g=meta.k8s.io"
                                         : "shoal=diagnostics");
    if (client->asks)
        buf_append_text(&head, MODEL_CONFIRM_HEADER ": " MODEL_CONFIRM_VALUE "\r\n");
    (void)http1_request_field(&head, "Content-Type", request->content_type);
    if (request->body_next != NULL)
        http1_request_end(&head,
                          request->body_size_bytes == CLIENT_BODY_UNKNOWN ? HTTP1_BODY_CHUNKED
                                                                          : HTTP1_BODY_SIZED,
                          request->body_size_bytes);
    else
        http1_request_end(&head, request->content_type != NULL ? HTTP1_BODY_SIZED : HTTP1_BODY_NONE,
                          request->body.size_bytes);
    write_text(client, &head);
    if (request->body_next == NULL && request->body.size_bytes > 0)
        client->transport.write(client->stream, request->body);
}

static void write_piece(struct client *client, const struct buf *piece)
{
    buf_auto_t frame = BUF_INIT;
    if (client->request->body_size_bytes != CLIENT_BODY_UNKNOWN) {
        if (piece->size_bytes > 0)
            write_text(client, piece);
        return;
    }
    http1_write_chunk(&frame, bytes_of_buf(piece));
    write_text(client, &frame);
}

static void pump(struct client *client)
{
    buf_auto_t piece = BUF_INIT;
    struct error error = ERROR_INIT;
    while (client->uploading && client->transport.is_writable(client->stream)) {
        buf_clear(&piece);
        if (client->request->body_next(client->request->context, &piece, &error) < 0) {
            drop_stream(client);
            fail(client, &error);
            break;
        }
        client->uploading = piece.size_bytes > 0;
        write_piece(client, &piece);
        restart_idle_timeout(client);
    }
}

static void on_writable(void *context)
{
    struct client *client = context;
    if (client->request != NULL)
        pump(client);
    if (client->request != NULL && client->http.upgraded)
        client->request->on_writable(client->request->context);
}

void client_send(struct client *client, struct bytes data)
{
    if (client->stream != NULL)
        client->transport.write(client->stream, data);
}

bool client_can_send(const struct client *client)
{
    return client->stream != NULL && client->transport.is_writable(client->stream);
}

const struct cli_transport *client_transport(const struct client *client)
{
    return &client->transport;
}

int client_open_stream(struct client *client, const char *path, const char *websocket_protocol,
                       const struct cli_stream_callbacks *callbacks, void **ret_stream,
                       struct error *error)
{
    buf_auto_t head = BUF_INIT;
    if (client->transport.open(client->transport.context, callbacks, ret_stream, error) < 0) {
        *ret_stream = NULL;
        return -1;
    }
    begin_head(client, "GET", path, websocket_protocol, &head);
    (void)http1_request_field(&head, "Connection", websocket_protocol == NULL ? "close" : NULL);
    http1_request_end(&head, HTTP1_BODY_NONE, 0);
    client->transport.write(*ret_stream, bytes_of_buf(&head));
    return 0;
}

uv_loop_t *client_loop(struct client *client)
{
    return &client->loop;
}

/* ---- Requests */

static int open_stream(struct client *client, struct error *error)
{
    const struct cli_stream_callbacks callbacks = {
        .context = client,
        .on_data = on_data,
        .on_writable = on_writable,
        .on_closed = on_closed,
    };
    if (client->stream != NULL)
        return 0;
    return client->transport.open(client->transport.context, &callbacks, &client->stream, error);
}

static int exchange(struct client *client, const struct client_request *request,
                    struct error *error)
{
    http1_response_clear(&client->http);
    buf_clear(&client->body);
    client->body.overflowed = false;
    client->received = client->done = client->failed = client->hung_up = false;
    if (open_stream(client, error) < 0)
        return -1;
    client->request = request;
    client->http.may_upgrade = request->websocket_protocol != NULL;
    client->uploading = request->body_next != NULL;
    restart_idle_timeout(client);
    write_head(client, request);
    pump(client);
    while (!client->done)
        ASSERT(uv_run(&client->loop, UV_RUN_ONCE) != 0 || client->done);
    client->request = NULL;
    client->idle_since_ms = client_now_ms(client);
    if (client->failed)
        *error = client->error;
    return client->failed ? -1 : 0;
}

/* Extracts the text from `299 - "text"`, removing backslash escapes (RFC 7234 5.5, RFC 7230
 * 3.2.6). */
static char *warning_text(const char *value)
{
    const char *first = strchr(value, '"');
    if (first == NULL)
        return mem_strdup(value);
    char *text = mem_strdup(first + 1);
    char *end = text;
    for (const char *c = text; *c != '\0' && *c != '"'; c++) {
        if (*c == '\\' && c[1] != '\0')
            c++;
        *end++ = *c;
    }
    *end = '\0';
    return text;
}

static void take_response(struct client *client, struct client_response *response)
{
    const struct http1_response *http = &client->http;
    const char *result = http1_response_header(http, "Shoal-Result", 0);
    *response = (struct client_response){.status = http->status};
    TEXT_COPY(response->result, string_or_empty(result));
    response->body = client->body;
    client->body = (struct buf){.limit_bytes = RESPONSE_BODY_BYTES_MAX};
    response->warnings = MEM_NEW_ARRAY(char *, HTTP1_HEADERS_MAX);
    const char *warning = NULL;
    while ((warning = http1_response_header(http, "Warning", response->warnings_count)) != NULL)
        response->warnings[response->warnings_count++] = warning_text(warning);
    for (size_t i = 0; i < response->warnings_count && !client->was_behind; i++) {
        client->was_behind = string_equal(response->warnings[i], MODEL_WARNING_BEHIND);
        if (client->was_behind && client->on_behind != NULL)
            client->on_behind(client->on_behind_context);
    }
}

/* Leaves the current node if the transport knows another. */
static bool fail_over(struct client *client)
{
    if (client->transport.fail_over == NULL ||
        !client->transport.fail_over(client->transport.context))
        return false;
    drop_stream(client);
    return true;
}

/* Decides whether to repeat a request that failed on an open connection. Only a GET is safe to
 * repeat, and only if none of the response has been passed on. */
static bool should_repeat(struct client *client, const struct client_request *request,
                          bool was_reused, const struct error *error)
{
    if (!client->failed || client->interrupted || client->received ||
        !string_equal(request->method, "GET"))
        return false;
    return (was_reused && error->code != ERROR_TIMEOUT) || fail_over(client);
}

static int request_once(struct client *client, const struct client_request *request,
                        struct client_response *ret_response, struct error *error)
{
    if (client_now_ms(client) - client->idle_since_ms >= WRITE_REUSE_MS_MAX &&
        !string_equal(request->method, "GET"))
        drop_stream(client);
    bool was_reused = client->stream != NULL;
    if (exchange(client, request, error) < 0 &&
        (!should_repeat(client, request, was_reused, error) ||
         exchange(client, request, error) < 0))
        return -1;
    take_response(client, ret_response);
    return 0;
}

/* Returns true for a 503 with Retry-After, which means that the agent did not act on the request. A
 * streamed body cannot be retried. */
static bool should_retry(const struct client *client, const struct client_request *request)
{
    return client->http.status == 503 && request->body_next == NULL && !request->is_proxied &&
           http1_response_header(&client->http, "Retry-After", 0) != NULL;
}

static int request_with_retries(struct client *client, const struct client_request *request,
                                struct client_response *ret_response, struct error *error)
{
    uint64_t until_ms = client_now_ms(client) + RETRY_MS_MAX;
    for (bool first = true;; first = false) {
        struct error reason = ERROR_INIT;
        if (request_once(client, request, ret_response, error) < 0)
            return -1;
        if (!should_retry(client, request) || client->interrupted ||
            client_now_ms(client) >= until_ms)
            return 0;
        if (first && client->on_wait != NULL && client_response_check(ret_response, &reason) < 0)
            client->on_wait(client->on_wait_context, reason.message);
        client_response_fini(ret_response);
        (void)fail_over(client);
        client_sleep(client, RETRY_PAUSE_MS);
    }
}

int client_request(struct client *client, const struct client_request *given,
                   struct client_response *ret_response, struct error *error)
{
    struct client_request request = *given;
    buf_auto_t text = {.limit_bytes = SIZE_MAX / 2}; /* The agent enforces the limit. */
    if (request.json != NULL) {
        model_json_write(request.json, &text);
        request.body = bytes_of_buf(&text);
    }
    client->asks = client->on_harm != NULL && request.body_next == NULL &&
                   !string_equal(request.method, "GET");
    if (request_with_retries(client, &request, ret_response, error) < 0)
        return -1;
    if (!client->asks || ret_response->status != MODEL_CONFIRM_STATUS)
        return 0;
    int result = client->on_harm(client->on_harm_context, ret_response, error);
    client_response_fini(ret_response);
    client->asks = false;
    uv_update_time(&client->loop); /* The user may have taken a long time. */
    return result < 0 ? -1 : request_with_retries(client, &request, ret_response, error);
}

void client_on_harm(struct client *client, client_harm_handler on_harm, void *context)
{
    client->on_harm = on_harm;
    client->on_harm_context = context;
}

void client_on_wait(struct client *client, void (*on_wait)(void *context, const char *reason),
                    void *context)
{
    client->on_wait = on_wait;
    client->on_wait_context = context;
}

void client_on_behind(struct client *client, void (*on_behind)(void *context), void *context)
{
    client->on_behind = on_behind;
    client->on_behind_context = context;
}

void client_response_fini(struct client_response *response)
{
    for (size_t i = 0; i < response->warnings_count; i++)
        mem_free(response->warnings[i]);
    mem_free(response->warnings);
    buf_fini(&response->body);
}

/* ---- Interpreting responses */

static enum error_code code_of(int status, const char *reason)
{
    static const struct {
        int status;
        enum error_code code;
    } table[] = {
        {400, ERROR_INVALID},     {401, ERROR_DENIED},      {403, ERROR_DENIED},
        {404, ERROR_NOT_FOUND},   {405, ERROR_UNSUPPORTED}, {409, ERROR_CONFLICT},
        {413, ERROR_LIMIT},       {422, ERROR_INVALID},     {429, ERROR_LIMIT},
        {502, ERROR_UNAVAILABLE}, {503, ERROR_UNAVAILABLE}, {504, ERROR_TIMEOUT},
        {507, ERROR_NO_SPACE},
    };
    if (status == 409 && string_equal(reason, "AlreadyExists"))
        return ERROR_EXISTS;
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++)
        if (table[i].status == status)
            return table[i].code;
    return ERROR_INTERNAL;
}

int client_response_check(const struct client_response *response, struct error *error)
{
    if (is_success(response->status))
        return 0;
    json_auto_t *json = json_parse_buf(&response->body);
    const char *message = json_string_value(json_object_get(json, "message"));
    const char *reason = json_string_value(json_object_get(json, "reason"));
    enum error_code code = code_of(response->status, string_or_empty(reason));
    if (response->status == 401 &&
        (message == NULL || strchr(message, ':') == NULL)) /* No reason. */
        error_set(error, code,
                  "the token has expired or was revoked; get a new one with `shoal "
                  "kubeconfig`");
    else if (message != NULL)
        error_set(error, code, "%s", message);
    else
        error_set(error, code, "the agent responded with HTTP status %d and no message",
                  response->status);
    return -1;
}

int client_fetch(struct client *client, const struct client_request *request,
                 struct client_response *ret_response, struct error *error)
{
    if (client_request(client, request, ret_response, error) < 0)
        return -1;
    int result = client_response_check(ret_response, error);
    if (result < 0)
        client_response_fini(ret_response);
    return result;
}

int client_call(struct client *client, const struct client_request *request, json_t **ret_json,
                struct error *error)
{
    struct client_response response;
    json_error_t problem;
    if (client_request(client, request, &response, error) < 0)
        return -1;
    int result = client_response_check(&response, error);
    if (result == 0 && ret_json != NULL) {
        json_t *json = json_loadb(buf_text(&response.body), response.body.size_bytes, 0, &problem);
        if (json_is_object(json)) {
            *ret_json = json;
        } else {
            result = error_set(error, ERROR_CORRUPT, "invalid response from %s: %s",
                               client->address, json != NULL ? "not a JSON object" : problem.text);
            json_decref(json);
        }
    }
    client_response_fini(&response);
    return result;
}

int client_get(struct client *client, const char *path, json_t **ret_json, struct error *error)
{
    const struct client_request request = {.method = "GET", .path = path};
    return client_call(client, &request, ret_json, error);
}

int client_call_json(struct client *client, const char *method, const char *path, json_t *body,
                     json_t **ret_json, struct error *error)
{
    json_auto_t *owned = body;
    const struct client_request request = {
        .method = method, .path = path, .content_type = "application/json", .json = owned};
    return client_call(client, &request, ret_json, error);
}

int client_patch(struct client *client, const char *path, const char *patch, struct error *error)
{
    const struct client_request request = {.method = "PATCH",
                                           .path = path,
                                           .content_type = "application/merge-patch+json",
                                           .body = bytes_of_string(patch)};
    return client_call(client, &request, NULL, error);
}

int client_delete(struct client *client, const char *path, struct error *error)
{
    const struct client_request request = {.method = "DELETE", .path = path};
    return client_call(client, &request, NULL, error);
}

int client_follow(struct client *client, const char *path,
                  bool (*consume)(void *context, struct bytes data), void *context,
                  struct error *error)
{
    const struct client_request request = {.method = "GET",
                                           .path = path,
                                           .on_body = consume,
                                           .context = context,
                                           .idle_timeout_ms = CLIENT_IDLE_TIMEOUT_NEVER};
    return client_call(client, &request, NULL, error);
}

/* ---- Lifecycle */

/* Without uv_stop(), a timer that is due before the loop polls would leave it blocked there. */
static void on_pause_over(uv_timer_t *timer)
{
    uv_stop(timer->loop);
}

void client_sleep(struct client *client, uint32_t duration_ms)
{
    uv_timer_start(&client->pause, on_pause_over, duration_ms, 0);
    while (uv_is_active((uv_handle_t *)&client->pause))
        uv_run(&client->loop, UV_RUN_ONCE);
}

static void on_signal(uv_signal_t *signal, int number)
{
    struct client *client = signal->data;
    struct error error = ERROR_INIT;
    const bool is_first = !client->interrupted;
    client->interrupted = true;
    uv_timer_stop(&client->pause);
    if (client->request == NULL || client->done || (is_first && client->request->outlasts_signal))
        return;
    error_set(&error, ERROR_DENIED, "interrupted");
    drop_stream(client);
    fail(client, &error);
}

void client_catch_signals(struct client *client)
{
    uv_signal_start(&client->signals[0], on_signal, SIGINT);
    uv_signal_start(&client->signals[1], on_signal, SIGTERM);
}

bool client_is_interrupted(const struct client *client)
{
    return client->interrupted;
}

uint64_t client_now_ms(struct client *client)
{
    uv_update_time(&client->loop);
    return uv_now(&client->loop);
}

struct client *client_new(cli_transport_factory factory, const struct cli_server *server,
                          struct error *error)
{
    struct client *client = MEM_NEW(struct client);
    ASSERT(uv_loop_init(&client->loop) == 0);
    ASSERT(uv_timer_init(&client->loop, &client->idle_timeout) == 0);
    ASSERT(uv_timer_init(&client->loop, &client->pause) == 0);
    for (size_t i = 0; i < 2; i++) {
        ASSERT(uv_signal_init(&client->loop, &client->signals[i]) == 0);
        client->signals[i].data = client;
        uv_unref((uv_handle_t *)&client->signals[i]);
    }
    client->idle_timeout.data = client;
    client->address = mem_strdup(server->address);
    client->token = server->token != NULL ? mem_strdup(server->token) : NULL;
    client->http.on_body = on_body;
    client->http.context = client;
    buf_init(&client->body, RESPONSE_BODY_BYTES_MAX);
    if (factory(&client->loop, server, &client->transport, error) < 0) {
        client->transport.fini = NULL;
        client_free(client);
        return NULL;
    }
    return client;
}

void client_free(struct client *client)
{
    if (client == NULL)
        return;
    drop_stream(client);
    if (client->transport.fini != NULL)
        client->transport.fini(client->transport.context);
    uv_close((uv_handle_t *)&client->idle_timeout, NULL);
    uv_close((uv_handle_t *)&client->pause, NULL);
    for (size_t i = 0; i < 2; i++)
        uv_close((uv_handle_t *)&client->signals[i], NULL);
    uv_run(&client->loop, UV_RUN_DEFAULT);
    ASSERT(uv_loop_close(&client->loop) == 0);
    http1_response_fini(&client->http);
    buf_fini(&client->body);
    mem_free(client->address);
    mem_free(client->token);
    mem_free(client);
}
