#include "src/cli/client/client.h"

#include <signal.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "http1/request.h"
#include "http1/response.h"
#include "model/object/harm.h"
#include "src/cli/client/client_internal.h"

/* Sec-WebSocket-Key. It only defeats caches (RFC 6455 1.3), so a constant is enough here. */
#define WEBSOCKET_KEY "c2hvYWwgZXhlYyBjbGllbg=="

/* ---- Finishing an exchange */

void client_drop_stream(struct client *client)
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
    client_drop_stream(client);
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
        client_drop_stream(client);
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
        client_drop_stream(client);
        error_prefix(&error, "invalid response from %s", client->address);
        fail(client, &error);
    } else if (client->hung_up) {
        client_drop_stream(client);
        finish(client);
    } else if (client->http.upgraded && !was_upgraded) {
        client->request->on_writable(client->request->context);
    } else if (client->http.complete) {
        if (client->uploading || !client->http.keep_alive)
            client_drop_stream(client); /* The connection cannot be reused. */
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
            client_drop_stream(client);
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

/* ---- Exchanges */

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

int client_exchange(struct client *client, const struct client_request *request,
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
    error_set_cause(&error, ERROR_DENIED, CAUSE_INTERRUPTED, "interrupted");
    client_drop_stream(client);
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
    client_drop_stream(client);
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
