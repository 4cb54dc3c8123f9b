/* Handles client connections: reads requests and routes them. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/names.h"
#include "routing/openai.h"
#include "src/ingress/http/api_dispatch.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/http2/h2_downstream.h"

/* Time limit for receiving a request head, so that slow clients cannot hold connections. */
#define HEAD_MS 10000
/* Keep-alive timeout. It is longer than those of browsers and load balancers, so that they close
 * first. */
#define IDLE_MS 75000
/* Keep-alive timeout while this process drains; it no longer gets pod updates. */
#define STOPPING_IDLE_MS 2000

static uint64_t now_ms(const struct downstream *client)
{
    return uv_now(client->http->loop);
}

void downstream_note_progress(const struct downstream *client)
{
    client->charge->progress_ms = now_ms(client);
    if (client->charge->carrier != NULL)
        client->charge->carrier->progress_ms = now_ms(client);
}

/* Call this before releasing the stream, because that may free the charge. */
static void leave_charge(struct downstream *client)
{
    if (client->charge != NULL && client->charge->request == client)
        client->charge->request = NULL;
    client->charge = NULL;
}

void downstream_free(struct downstream *client)
{
    downstream_unready(client);
    read_scheduler_cancel(&client->timeout);
    exchange_end(client, false);
    leave_charge(client);
    stream_close(client->stream);
    LIST_REMOVE(client, entry);
    client->http->clients_count--;
    buf_fini(&client->input);
    buf_fini(&client->sent);
    buf_fini(&client->response);
    mem_free(client);
}

static void finish(struct downstream *client)
{
    stream_resume(client->stream); /* Discard any body that an HTTP/2 client is still sending. */
    leave_charge(client);
    stream_finish(client->stream);
    client->stream = NULL;
    downstream_free(client);
}

/* Returns true if the connection closes after a response of the proxy. It must if part of the body
 * is unread, because that would be parsed as the next request. */
static bool must_close(const struct downstream *client)
{
    return client->closes || client->is_1_0 || !client->request_body.done || client->http->stopping;
}

/* Sends and frees a response of the proxy, and ends the request. Anyone can get such a response, so
 * one that stays unread is charged to the listener, where it displaces no admitted request. */
static void send_response(struct downstream *client, unsigned status, struct buf *response)
{
    if (client->connection != NULL && client->charge->request == client)
        charge_move(client->charge, budget_listener(client->http->budget), client->charge->address);
    if (client->clearance.cors_edits.size_bytes > 0)
        response_head_add_cors(client, response);
    client->closes = must_close(client);
    client->status = status;
    stream_write(client->stream, bytes_of_buf(response));
    buf_fini(response);
    exchange_end(client, false);
    downstream_next(client);
}

static void respond_json(struct downstream *client, unsigned status, const char *json,
                         const char *fields)
{
    struct buf response = BUF_INIT;
    buf_printf(
        &response,
        "HTTP/1.1 %u %s\r\n%sContent-Type: application/json\r\nContent-Length: %zu\r\n%s\r\n%s",
        status, http1_reason(status), fields, strlen(json),
        must_close(client) ? "Connection: close\r\n" : "", client->head_only ? "" : json);
    send_response(client, status, &response);
}

void downstream_respond_with(struct downstream *client, unsigned status, const char *text,
                             const char *fields)
{
    struct buf response = BUF_INIT;
    if (client->target != NULL && client->target->model != NULL) {
        buf_auto_t json = BUF_INIT;
        openai_write_error(status, text, status == 401 ? "invalid_api_key" : NULL, &json);
        respond_json(client, status, buf_text(&json), fields);
        return;
    }
    http1_write_response_with(status, text, fields, must_close(client), !client->head_only,
                              &response);
    send_response(client, status, &response);
}

void downstream_respond(struct downstream *client, unsigned status, const char *text)
{
    if (client->http->dispatch != NULL && status == 502)
        text = "The agent closed the connection without a valid response.";
    downstream_respond_with(client, status, text, "");
}

/* ---- The head */

static void reject(struct downstream *client, unsigned status)
{
    buf_auto_t response = BUF_INIT;
    http1_write_response(status, status == 431 ? "The request headers are too large." : "", true,
                         true, &response);
    stream_write(client->stream, bytes_of_buf(&response));
    finish(client);
}

/* Redirects to HTTPS with status 308, which preserves the method, as ingress-nginx does. */
static void redirect(struct downstream *client, struct bytes host, struct bytes target)
{
    struct buf response = BUF_INIT;
    http1_redirect(
        &(struct http1_location){.status = 308, .secure = true, .host = host, .target = target},
        must_close(client), &response);
    send_response(client, 308, &response);
}

void downstream_respond_ok(struct downstream *client, const char *type, const char *body)
{
    struct buf response = BUF_INIT;
    buf_printf(&response, "HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Length: %zu\r\n%s\r\n%s",
               type, strlen(body), must_close(client) ? "Connection: close\r\n" : "",
               client->head_only ? "" : body);
    send_response(client, 200, &response);
}

static void respond_to_preflight(struct downstream *client)
{
    struct buf response = BUF_INIT;
    buf_printf(&response, "HTTP/1.1 204 No Content\r\n%s\r\n",
               must_close(client) ? "Connection: close\r\n" : "");
    send_response(client, 204, &response);
}

static void begin_scan(struct downstream *client)
{
    const struct rejection rejection = models_check(client);
    if (rejection.status != 0) {
        downstream_respond(client, rejection.status, rejection.text);
        return;
    }
    client->state = CLIENT_MODEL;
    body_await_more(client);
    exchange_invite_body(client);
    downstream_ready(client);
    downstream_resume(client);
}

void downstream_admit(struct downstream *client)
{
    if (client->lookup != NULL) {
        begin_scan(client);
        return;
    }
    if (client->target->model != NULL || client->clearance.key_name != NULL)
        key_counts_note(client->target, string_or_empty(client->clearance.key_name));
    http1_add_fields(&client->sent, bytes_of_buf(&client->clearance.identity));
    buf_fini(&client->clearance.identity);
    exchange_begin(client);
}

/* Returns the route with the endpoint's rules for a new request, and that of its model for one that
 * has been scanned. Returns NULL if it has sent a response. */
static const struct route *enter_endpoint(struct downstream *client,
                                          const struct endpoint *endpoint,
                                          const struct http1_head *head, struct bytes normal)
{
    struct model_response response = {.json = BUF_INIT};
    if (client->state != CLIENT_MODEL) {
        models_prepare(client, endpoint, head);
        return endpoint->rules;
    }
    const struct route *route =
        models_choose(client, &(struct model_request){endpoint, head->method, normal}, &response);
    if (route == NULL)
        respond_json(client, response.status, buf_text(&response.json), "");
    buf_fini(&response.json);
    return route;
}

/* Moves the request's charge to the namespace of its route. Returns false if it gets no slot. */
static bool charge_namespace(struct downstream *client, const struct http1_client *from)
{
    struct account *account = client->target->account;
    if (client->charge->account == account)
        return true; /* A request for a model is routed twice. */
    const struct charge_address address = forwarding_charged_address(client, from);
    if (!account_admits(account, address)) {
        shedding_note_no_slot(client->http);
        return false;
    }
    charge_move(client->charge, account, address);
    return true;
}

static void follow_route(struct downstream *client, const struct route *route,
                         const struct http1_head *head, const struct http1_client *from,
                         struct bytes normal)
{
    struct target *target = route->target;
    target->references++;
    target_release(client->http, client->target); /* That of the endpoint, for a model's route. */
    client->target = target;
    client->affinity = affinity_read(target, head);
    exchange_choose(client, target);
    const bool is_preflight = request_head_apply_cors(client, route, head);
    if (!charge_namespace(client, from)) {
        downstream_respond(client, 503, "This namespace has too many open requests.");
    } else if (is_preflight) {
        respond_to_preflight(client);
    } else if (!from->secure && request_head_needs_https(client, route, head)) {
        redirect(client, from->host, head->target);
    } else if (target->filters.status != 0) {
        struct buf response = BUF_INIT;
        filters_write_response(client, route, from, normal, must_close(client), &response);
        send_response(client, target->filters.status, &response);
    } else if (http1_equals_nocase(head->method, "TRACE")) {
        downstream_respond(client, 405, "TRACE requests are not forwarded.");
    } else if (client->lookup != NULL) {
        if (access_control_begin(client, route, head, from) && client->state != CLIENT_LOGIN)
            downstream_admit(client);
    } else if (head->body_bytes > target->body_bytes_max) {
        downstream_respond(client, 413, "The request body is larger than the Ingress allows.");
    } else if (!filters_begin(client)) {
        downstream_respond(client, 431, "The request headers are too large for this route.");
    } else if (access_control_begin(client, route, head, from)) {
        exchange_choose(client, canary_choose_version(client, route, head));
        if (client->state != CLIENT_LOGIN)
            downstream_admit(client);
    }
}

/* Responds to the request or forwards it. `input` starts with its body. */
static void route_request(struct downstream *client, const struct http1_head *head)
{
    struct http *http = client->http;
    char address[ADDRESS_TEXT_BYTES_MAX], id[33];
    struct http1_client from;
    forwarding_describe(client, head, address, &from);
    from.request_id = downstream_next_id(http, id);
    buf_auto_t normal = BUF_INIT;
    struct route_request request = {.head = head, .secure = client->secure};
    struct bytes target = routes_normalize(head->target, &normal);
    size_t count = http->found_count;
    const struct route *routes =
        routes_at(http->routes, &count, stream_destination(client->connection));
    const struct route *route = routes_find(routes, count, head->host, target, &request);
    const char *challenge = challenges_find(http, head);
    bool is_evasive = route != NULL && http->has_access_rules &&
                      routes_is_evasive(routes, count, head->host, target, route);
    struct endpoint_route space;
    if (route != NULL)
        route = routes_draw(routes, count, route, hash64_pair(http->ids_count, ~http->seed));
    if (route != NULL && route->model != NULL) {
        const struct endpoint endpoint = endpoint_of(routes, count, route);
        if ((route = enter_endpoint(client, &endpoint, head, target)) == NULL)
            return;
        route = endpoint_apply_rules(&endpoint, route, &space);
    }
    downstream_note_request(client, head);
    request_head_write(client, head, from, route, target);
    if (client->state == CLIENT_MODEL)
        models_end(client);
    if (http->dispatch != NULL)
        dispatch_begin(client, head);
    else if (challenge != NULL) /* The redirects and access rules of its host do not apply. */
        downstream_respond_ok(client, "application/octet-stream", challenge);
    else if (request.work > ROUTE_REQUEST_WORK_MAX)
        downstream_respond(client, 431, "The request is too large for the routes of this host.");
    else if (is_evasive)
        downstream_respond(client, 400, "The path could be read as one that has access rules.");
    else if (route != NULL && request_head_may_leave_route(route, target))
        downstream_respond(client, 400, "The path could be read as one outside its route.");
    else if (route != NULL)
        follow_route(client, route, head, &from, target);
    else
        downstream_respond(client, 404, "No Ingress has a route for this host and path.");
}

/* Scans the input in CLIENT_MODEL, and routes the request once it can. May free the client. */
static void downstream_find_model(struct downstream *client)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    buf_auto_t text = BUF_INIT;
    unsigned status = 0;
    const struct rejection rejection = models_scan(client, &text);
    downstream_unready(client);
    if (rejection.status != 0) {
        downstream_respond(client, rejection.status, rejection.text);
    } else if (text.size_bytes == 0) {
        downstream_note_progress(client);
        body_await_more(client);
    } else {
        ASSERT(http1_read_request(bytes_of_buf(&text), &head, &status) == HTTP1_COMPLETE);
        /* The pod gets the body as it was scanned, without chunks and trailers. Nothing in a tunnel
         * is scanned, so only a request without a body can open one. */
        head.body = HTTP1_BODY_SIZED;
        head.body_bytes = client->request_body.data_bytes;
        head.upgrades = head.upgrades && bytes_equal_string(head.method, "GET") &&
                        head.body_bytes == 0 && http1_equals_nocase(head.protocol, "websocket");
        route_request(client, &head);
    }
}

/* Parses and starts the next request, if its head is complete. */
static void downstream_take_request(struct downstream *client)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    unsigned status = 0;
    /* Some old clients send an empty line after a body (RFC 9112 2.2). */
    if (client->input.size_bytes >= 2 && memcmp(client->input.data, "\r\n", 2) == 0)
        buf_consume(&client->input, 2);
    if (client->input.size_bytes == 0)
        return;
    if (stream_is_full(client->stream))
        return; /* Wait until the client reads its responses; `on_drained` then resumes. */
    if (h2_begins(client)) {
        if (client->input.size_bytes >= H2_PREFACE_BYTES)
            h2_open(client);
        return;
    }
    enum http1_verdict verdict = http1_read_request(
        (struct bytes){client->input.data, client->input.size_bytes}, &head, &status);
    if (verdict == HTTP1_REJECTED)
        reject(client, status);
    if (verdict != HTTP1_COMPLETE)
        return;
    downstream_note_progress(client);
    buf_auto_t input = client->input; /* Keep the old buffer, because `head` points into it. */
    buf_init(&client->input, CLIENT_INPUT_BYTES_MAX);
    if (input.size_bytes > head.size_bytes)
        buf_append(&client->input, input.data + head.size_bytes,
                   input.size_bytes - head.size_bytes);
    route_request(client, &head);
}

static void on_ready(void *user)
{
    struct downstream *client = user;
    struct http *http = client->http;
    if (client->state == CLIENT_LOGIN)
        access_control_conclude(client);
    else if (client->state == CLIENT_HELD)
        holding_resume(client);
    else if (client->state == CLIENT_MODEL)
        downstream_find_model(client);
    else if (client->state == CLIENT_EXCHANGE)
        exchange_send_spooled(client);
    else
        downstream_take_request(client);
    shed_if_due(http);
}

void downstream_ready(struct downstream *client)
{
    stream_schedule(client->connection, &client->next_step);
}

void downstream_unready(struct downstream *client)
{
    read_scheduler_cancel(&client->next_step);
}

void downstream_resume(struct downstream *client)
{
    if (!client->request_body.done || client->state == CLIENT_TUNNEL ||
        client->input.size_bytes <= CLIENT_INPUT_BYTES_MAX / 2)
        stream_resume(client->stream);
}

/* Charges a connection to the listener again, once the client has taken its last response. */
static void charge_listener(struct downstream *client)
{
    if (!stream_is_full(client->stream))
        charge_move(client->charge, budget_listener(client->http->budget), client->charge->address);
}

void downstream_next(struct downstream *client)
{
    if (client->closes) {
        finish(client);
        return;
    }
    client->state = CLIENT_HEAD;
    client->idle_since_ms = now_ms(client);
    charge_listener(client);
    client->deadline_ms = now_ms(client) + (client->input.size_bytes > 0 ? HEAD_MS : IDLE_MS);
    buf_fini(&client->sent);
    buf_fini(&client->response);
    downstream_resume(client);
    if (client->input.size_bytes > 0)
        downstream_ready(client);
}

/* ---- The connection */

/* Buffers the data. Returns false if the buffer overflowed and the client was freed. */
static bool buffer_input(struct downstream *client, struct bytes data)
{
    buf_append_bytes(&client->input, data);
    if (client->input.overflowed) {
        downstream_free(client);
        return false;
    }
    if (client->state != CLIENT_MODEL &&
        client->input.size_bytes >
            (client->state == CLIENT_HELD ? HELD_INPUT_BYTES : CLIENT_INPUT_BYTES_MAX / 2))
        stream_pause(client->stream);
    return true;
}

static void on_received(void *user, struct bytes data)
{
    struct downstream *client = user;
    switch (client->state) {
    case CLIENT_PROXY_HEADER:
        if (buffer_input(client, data))
            forwarding_take_header(client);
        return;
    case CLIENT_HEAD:
        if (client->input.size_bytes == 0)
            client->deadline_ms = now_ms(client) + HEAD_MS;
        if (buffer_input(client, data) && client->next_step.group == NULL)
            downstream_take_request(client);
        return;
    case CLIENT_MODEL:
        if (buffer_input(client, data))
            downstream_find_model(client);
        return;
    case CLIENT_LOGIN:
    case CLIENT_HELD:
    case CLIENT_CONNECT:
        (void)buffer_input(client, data);
        return;
    case CLIENT_EXCHANGE:
        if (client->request_body.done || client->unverified)
            (void)buffer_input(client, data);
        else
            exchange_send(client, data);
        return;
    case CLIENT_TUNNEL:
        exchange_send(client, data);
        return;
    }
}

static void on_drained(void *user)
{
    struct downstream *client = user;
    downstream_note_progress(client);
    if (client->state != CLIENT_HEAD) {
        exchange_drained(client);
        return;
    }
    charge_listener(client);
    if (client->input.size_bytes > 0) {
        client->deadline_ms = now_ms(client) + HEAD_MS;
        downstream_ready(client);
    }
}

static void on_ended(void *user)
{
    struct downstream *client = user;
    if (client->state == CLIENT_TUNNEL && client->upstream != NULL) {
        /* The connection to the pod outlives the client until it has delivered its data. */
        stream_open_charge(client->upstream, client->charge->account, client->charge->address);
        stream_finish(client->upstream);
        client->upstream = NULL;
    }
    downstream_free(client);
}

static void on_timeout(void *user);

struct downstream *downstream_begin(struct http *http, struct stream *stream, struct charge *charge,
                                    bool secure, const char *address)
{
    ASSERT(charge->account != NULL);
    if (http->dispatch != NULL)
        dispatch_admit(http->dispatch, stream, address);
    struct downstream *client = MEM_NEW(struct downstream);
    const struct stream_events events = {
        .user = client, .received = on_received, .drained = on_drained, .ended = on_ended};
    client->stream = stream;
    stream_set_events(stream, &events);
    client->http = http;
    client->next_step = (struct reader){.read = on_ready, .user = client};
    client->timeout = (struct reader){.read = on_timeout, .user = client};
    client->charge = charge;
    if (charge->request == NULL) /* Otherwise this is the subrequest of that request. */
        charge->request = client;
    client->state = CLIENT_HEAD;
    client->secure = secure;
    client->request_body.done = true;
    client->deadline_ms = now_ms(client) + HEAD_MS;
    buf_init(&client->input, CLIENT_INPUT_BYTES_MAX);
    TEXT_COPY(client->address, address);
    LIST_INSERT_HEAD(&http->clients, client, entry);
    http->clients_count++;
    return client;
}

void downstream_accept(struct http *http, int fd, bool secure)
{
    static const struct stream_events none = {.user = NULL};
    char address[46];
    struct stream *stream = stream_accept(http->loop, fd, budget_listener(http->budget), &none);
    if (stream == NULL)
        return;
    stream_peer(stream, address);
    struct downstream *client =
        downstream_begin(http, stream, stream_charge(stream), secure, address);
    client->connection = stream;
    if (forwarding_expects_header(http, address))
        client->state = CLIENT_PROXY_HEADER;
    else if (secure)
        stream_restart(stream, certificates_session(http->certificates, stream), (struct bytes){0});
}

static bool is_late(const struct downstream *client, uint64_t time_ms)
{
    if (client->state == CLIENT_EXCHANGE && exchange_is_too_slow(client))
        return true;
    if (client->http->stopping && client->state == CLIENT_HEAD && client->request != 0 &&
        client->input.size_bytes == 0)
        return time_ms >= client->idle_since_ms + STOPPING_IDLE_MS;
    return time_ms >= client->deadline_ms;
}

/* Does nothing if the client has made progress while it waited for the scheduler. */
static void on_timeout(void *user)
{
    struct downstream *client = user;
    if (filters_enforce_limit(client) || !is_late(client, now_ms(client)))
        return;
    if (client->state == CLIENT_PROXY_HEADER)
        downstream_free(client);
    else if (client->state == CLIENT_LOGIN)
        access_control_give_up(client);
    else if (client->state != CLIENT_HEAD)
        exchange_check_time(client);
    else if (client->input.size_bytes > 0)
        reject(client, 408);
    else
        finish(client);
}

void downstream_time_out(struct downstream *client)
{
    if (client->connection != NULL)
        stream_schedule(client->connection, &client->timeout);
    else /* All mirrored requests count as one address. */
        read_scheduler_wait(&client->timeout, READ_CLIENTS, (struct reader_key){.ip = {0}});
}

void downstream_check_time(struct downstream *client, uint64_t time_ms)
{
    if (is_late(client, time_ms))
        downstream_time_out(client);
    else if (client->state == CLIENT_EXCHANGE || client->state == CLIENT_TUNNEL)
        exchange_check_pod(client);
    else if (client->state == CLIENT_HELD && stream_has_hung_up(client->stream))
        downstream_free(client);
}
