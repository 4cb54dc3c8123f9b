/* Forwards a request to a pod and relays the response. If a pod rejects the connection, the request
 * is retried on another pod. If it closes the connection without a response, only an idempotent
 * request is retried, because the pod may have acted on it. */

#include "base/assert.h"
#include "base/bytes.h"
#include "http1/health_check_requests.h"
#include "src/ingress/http/api_dispatch.h"
#include "src/ingress/http/http_internal.h"

/* Timeout for connecting to a pod. It leaves time to try a second pod
 * before the client gives up. */
#define CONNECT_MS 2000
/* The same with a TLS handshake, which a pod that has just started can take seconds for. It is the
 * default of ingress-nginx. */
#define CONNECT_TLS_MS 5000
#define TRIES_MAX      5
/* For a request that cannot be retried, reuse a connection only if it has been idle for at most
 * this long. The pod may be about to close an older one. */
#define UNSAFE_IDLE_MS_MAX 1000
/* Bytes read from the pod at a time for an HTTP/2 client. It is only one frame, because such
 * clients have many responses in flight. */
#define H2_READ_BYTES ((size_t)16 << 10)

static uint64_t now_ms(const struct downstream *client)
{
    return uv_now(client->http->loop);
}

static void renew_deadline(struct downstream *client)
{
    client->deadline_ms = now_ms(client) + client->target->timeout_ms;
}

/* A client that picks its pod with a cookie could otherwise steer the requests of others, by
 * making the pods of its choice fail. */
static void count_outcome(struct downstream *client)
{
    if (client->outcome == OUTCOME_GOOD ||
        (client->outcome == OUTCOME_FAILED && client->affinity != pod_hash(client->pod)))
        pod_note_response(client->pod, client->outcome == OUTCOME_FAILED);
    client->outcome = OUTCOME_OPEN;
}

static void leave_pod(struct downstream *client, bool reusable)
{
    struct backends *backends = client->http->backends;
    ticket_end(client);
    if (client->state == CLIENT_EXCHANGE)
        downstream_unready(client); /* The next piece of a spooled body may be due. */
    if (client->pod == NULL)
        return;
    count_outcome(client);
    if (client->upstream != NULL && reusable)
        pod_keep_idle(backends, client->pod, client->upstream);
    else
        stream_close(client->upstream);
    client->upstream = NULL;
    pod_leave(backends, client->pod);
    client->pod = NULL;
}

static void set_open(struct downstream *client, bool is_open)
{
    if (is_open && !client->is_open)
        target_open_request(client->http, client->version);
    else if (!is_open && client->is_open)
        target_close_request(client->http, client->version);
    client->is_open = is_open;
}

void exchange_choose(struct downstream *client, struct target *version)
{
    set_open(client, false);
    if (client->version != NULL) {
        backend_release(client->http->backends, client->backend);
        target_release(client->http, client->version);
    }
    version->references++;
    client->version = version;
    client->backend = version->backend;
    backend_hold(client->backend);
    client->tries = 0;
}

static bool has_sent_body(const struct downstream *client)
{
    return client->request_body.done && client->body == NULL;
}

static void forget_body(struct downstream *client)
{
    spooled_body_free(client->body);
    client->body = NULL;
}

/* Mirrors the request if it was forwarded completely and is still buffered. */
static void mirror(struct downstream *client)
{
    struct target *shadow = client->shadow;
    if (shadow == NULL)
        return;
    client->shadow = NULL;
    if (client->tries > 0 && has_sent_body(client) && client->sent_is_complete && !client->upgrades)
        mirror_request(client, shadow);
    target_release(client->http, shadow);
}

void exchange_end(struct downstream *client, bool finished)
{
    if (client->http->dispatch != NULL)
        dispatch_end(client, finished);
    leave_pod(client, finished);
    access_control_end(client);
    models_end(client);
    if (client->target == NULL)
        return;
    holding_end(client);
    set_open(client, false);
    mirror(client);
    forget_body(client);
    target_count(client->version, client->status, now_ms(client) - client->started_ms);
    backend_release(client->http->backends, client->backend);
    target_release(client->http, client->version);
    target_release(client->http, client->target);
    client->target = client->version = NULL;
    client->backend = NULL;
}

/* ---- To the pod */

static struct stream_events events_of(struct downstream *client);

static void give_up(struct downstream *client)
{
    if (holding_begin(client))
        return;
    buf_auto_t failure = BUF_INIT;
    if (holding_failure(client->target) != NULL)
        buf_printf(&failure, "The model is unavailable because %s.",
                   client->target->backoff.reason);
    if (failure.size_bytes > 0)
        downstream_respond(client, 503, buf_text(&failure));
    else if (client->tries > 0 && client->target->pods_speak_tls)
        downstream_respond(client, 502, "No pod of the Service accepts TLS connections.");
    else if (client->tries > 0)
        downstream_respond(client, 502, "No pod of the Service accepts connections.");
    else
        downstream_respond(client, 503, "No pod of the Service is ready.");
}

/* Sends the part of the body that is buffered. */
static void send_input(struct downstream *client)
{
    buf_auto_t input = client->input;
    buf_init(&client->input, CLIENT_INPUT_BYTES_MAX);
    exchange_send(client, bytes_of_buf(&input));
}

void exchange_invite_body(struct downstream *client)
{
    if (client->expects_continue)
        stream_write(client->stream, bytes_of_string("HTTP/1.1 100 Continue\r\n\r\n"));
    client->expects_continue = false;
}

static void send_body(struct downstream *client)
{
    exchange_invite_body(client);
    downstream_resume(client);
    if (client->body != NULL)
        exchange_send_spooled(client);
    else if (!client->request_body.done && client->input.size_bytes > 0)
        send_input(client);
}

static void send_request(struct downstream *client)
{
    if (client->pod != NULL)
        stream_set_timeout(client->upstream, body_unread_ms_max(client));
    client->state = CLIENT_EXCHANGE;
    client->was_sent = true;
    renew_deadline(client);
    struct stream *upstream = client->upstream; /* `send_body` may free the client. */
    stream_cork(upstream);
    stream_write(upstream, (struct bytes){client->sent.data, client->sent.size_bytes});
    retries_forget_sent(client);
    stream_limit_reads(client->upstream, client->stream != client->connection ? H2_READ_BYTES : 0);
    if (!client->unverified)
        send_body(client);
    stream_uncork(upstream);
}

void exchange_connect(struct downstream *client)
{
    struct backends *backends = client->http->backends;
    const struct stream_events events = events_of(client);
    const struct pod_protocol protocol = {client->target->pods_speak_h2,
                                          client->target->pods_speak_tls};
    client->state = CLIENT_CONNECT;
    client->outcome = OUTCOME_OPEN;
    client->tries++;
    if (!protocol.h2 && !client->was_sent)
        client->upstream =
            pod_take_idle(backends, client->pod, protocol.tls,
                          retries_is_repeatable(client) ? UINT64_MAX : UNSAFE_IDLE_MS_MAX);
    client->reused = client->upstream != NULL;
    if (client->reused) {
        stream_set_events(client->upstream, &events);
        send_request(client);
        return;
    }
    client->upstream = pod_connect(backends, client->pod, protocol, client->charge, &events);
    client->deadline_ms = now_ms(client) + (protocol.tls ? CONNECT_TLS_MS : CONNECT_MS);
}

/* Returns false if the request's version has no usable pod. Otherwise the client may be freed. */
static bool try_version(struct downstream *client)
{
    if (client->tries >= TRIES_MAX ||
        (client->version != client->target && backend_is_silent(client->backend)))
        return false;
    if (ticket_begin(client))
        return true;
    client->pod = backend_choose(client->http->backends, client->backend, client->request,
                                 affinity_of(client));
    if (client->pod == NULL)
        return false;
    exchange_connect(client);
    return true;
}

/* Returns true for a health check or a scrape that is no demand for the route's pods. A
 * subrequest has its client's headers and can look like one, but only its server may respond. */
static bool is_ignored_check(const struct downstream *client)
{
    return client->version->ignores_checks && !client->asks_access &&
           http1_purpose_of(bytes_of_buf(&client->sent)) == HTTP1_PURPOSE_CHECK;
}

void exchange_begin(struct downstream *client)
{
    /* A load balancer would never send the first request to a model that failed its check while
     * asleep. To a scraper, the body is a comment. */
    if (is_ignored_check(client) && holding_awaits_start(client) &&
        holding_failure(client->target) == NULL) {
        downstream_respond_ok(client, "text/plain", "# The model starts on demand.\n");
        return;
    }
    set_open(client, !is_ignored_check(client));
    if (holding_join(client) || try_version(client))
        return;
    if (client->version != client->target) { /* A canary falls back to the main version. */
        exchange_choose(client, client->target);
        set_open(client, !is_ignored_check(client));
        if (try_version(client))
            return;
    }
    give_up(client);
}

void exchange_begin_internal(struct downstream *client, struct target *target)
{
    client->closes = true;
    client->request = downstream_next_number(client->http);
    client->started_ms = now_ms(client);
    client->sent_is_complete = true;
    target->references++;
    client->target = target;
    exchange_choose(client, target);
    exchange_begin(client);
}

void exchange_attach(struct downstream *client, struct stream *channel)
{
    const struct stream_events events = events_of(client);
    client->upstream = channel;
    stream_set_events(channel, &events);
    send_request(client);
}

static void abort_request(struct downstream *client, unsigned status, const char *text)
{
    if (client->responded)
        downstream_free(client);
    else
        downstream_respond(client, status, text);
}

void exchange_send(struct downstream *client, struct bytes data)
{
    size_t size_bytes = data.size_bytes;
    if (client->state == CLIENT_EXCHANGE) {
        if (!http1_framing_take(&client->request_body, data, &size_bytes)) {
            client->closes = true;
            abort_request(client, 400, "The chunked request body is malformed.");
            return;
        }
        if (client->request_body.data_bytes > client->target->body_bytes_max) {
            client->closes = true;
            abort_request(client, 413, "The request body is larger than the Ingress allows.");
            return;
        }
        renew_deadline(client);
        retries_remember(client, (struct bytes){data.data, size_bytes});
        /* The rest belongs to the client's next request. */
        if (data.size_bytes > size_bytes)
            buf_append(&client->input, data.data + size_bytes, data.size_bytes - size_bytes);
    }
    downstream_note_progress(client);
    stream_write(client->upstream, (struct bytes){data.data, size_bytes});
    if (stream_is_full(client->upstream))
        stream_pause(client->stream);
}

void exchange_send_spooled(struct downstream *client)
{
    struct bytes data;
    if (!spooled_body_read(client->body, &data)) {
        abort_request(client, 500, "The node cannot read the request body from its disk.");
        return;
    }
    renew_deadline(client);
    retries_remember(client, data);
    downstream_note_progress(client);
    stream_write(client->upstream, data);
    if (spooled_body_unread_bytes(client->body) == 0) {
        downstream_unready(client);
        forget_body(client);
    } else if (!stream_is_full(client->upstream)) {
        downstream_ready(client);
    }
}

static void on_drained(void *user)
{
    struct downstream *client = user;
    if (client->body != NULL && client->state == CLIENT_EXCHANGE)
        downstream_ready(client);
    downstream_resume(client);
}

void exchange_drained(struct downstream *client)
{
    if (client->upstream == NULL)
        return;
    if (client->state == CLIENT_EXCHANGE)
        renew_deadline(client);
    stream_resume(client->upstream);
}

/* ---- From the pod */

static void forward(struct downstream *client, struct bytes data)
{
    downstream_note_progress(client);
    stream_write(client->stream, data);
    /* An unauthenticated client must not hold one of the agent's channels by reading slowly. Its
     * response is at most a file of the dashboard, which load_shedding.c accounts for. */
    if (stream_is_full(client->stream) && !client->unverified)
        stream_pause(client->upstream);
}

static void pass_body(struct downstream *client, struct bytes data)
{
    size_t size_bytes;
    renew_deadline(client);
    if (!http1_framing_take(&client->response_body, data, &size_bytes)) {
        /* Close the connection, so that the client can tell that the response is incomplete. */
        client->outcome = OUTCOME_FAILED;
        downstream_free(client);
        return;
    }
    forward(client, (struct bytes){data.data, size_bytes});
    if (!client->response_body.done)
        return;
    /* Do not reuse a connection that has bytes after the response. */
    bool reusable = !client->pod_closes && has_sent_body(client) && size_bytes == data.size_bytes;
    client->closes = client->closes || !client->request_body.done;
    exchange_end(client, reusable);
    downstream_next(client);
}

static void begin_tunnel(struct downstream *client)
{
    client->state = CLIENT_TUNNEL;
    if (client->pod != NULL) /* A tunnel may stay open for days. */
        count_outcome(client);
    /* A tunnel has no timeout; TCP keepalive detects dead peers. */
    client->deadline_ms = UINT64_MAX;
    stream_resume(client->stream);
    if (client->input.size_bytes > 0)
        send_input(client);
}

/* Parses the head in `response`. Returns false if it is incomplete or the exchange has ended. */
static bool read_response(struct downstream *client, struct http1_head *head)
{
    static const uint8_t methods[] = "HEADGET";
    struct bytes method = {methods + (client->head_only ? 0 : 4), client->head_only ? 4 : 3};
    for (;;) {
        enum http1_verdict verdict = http1_read_response(
            (struct bytes){client->response.data, client->response.size_bytes}, method, head);
        if (verdict == HTTP1_MORE)
            return false;
        if (verdict == HTTP1_REJECTED ||
            (head->upgrades && (!client->upgrades || !client->request_body.done))) {
            client->outcome = OUTCOME_FAILED;
            downstream_respond(client, 502, "The pod's response is not valid HTTP/1.1.");
            return false;
        }
        if (head->status >= 200 || head->upgrades)
            return true;
        buf_consume(&client->response, head->size_bytes); /* Skip interim (1xx) responses. */
    }
}

static void take_response(struct downstream *client)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    struct buf out = BUF_INIT, response;
    if (!read_response(client, &head))
        return;
    client->outcome = response_head_is_failure(client, &head) ? OUTCOME_FAILED : OUTCOME_GOOD;
    client->closes = client->closes || client->http->stopping || !client->request_body.done ||
                     head.body == HTTP1_BODY_TO_END;
    if (!response_head_write(client, &head, &out)) {
        buf_fini(&out);
        downstream_respond(client, 502, "The pod's response headers are too large for this route.");
        return;
    }
    client->responded = true;
    /* Closing the connection marks the end of a body without a length. If that is cut off, even by
     * the death of this process, the client must get a reset instead. */
    if (head.body == HTTP1_BODY_TO_END && !head.upgrades)
        stream_reset_unless_finished(client->stream);
    holding_end(client);
    retries_forget_sent(client);
    client->status = head.status;
    /* A model server may send further errors for a request that it could not parse. Another client
     * must not get those. */
    client->pod_closes = head.closes || response_head_is_event_stream(&head) ||
                         (client->target->model != NULL && head.status / 100 == 4);
    http1_framing_init(&client->response_body, &head);
    struct stream *connection = client->connection; /* `pass_body` may free the client. */
    stream_cork(connection);
    stream_write(client->stream, bytes_of_buf(&out));
    buf_fini(&out);
    response = client->response;
    client->response = BUF_INIT;
    struct bytes rest = {response.data + head.size_bytes, response.size_bytes - head.size_bytes};
    if (head.upgrades) {
        forward(client, rest);
        begin_tunnel(client);
    } else {
        pass_body(client, rest);
    }
    stream_uncork(connection);
    buf_fini(&response);
}

/* Reads the agent's first response, which is 100 if it accepted the credentials. */
static void take_verdict(struct downstream *client)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    enum http1_verdict verdict =
        http1_read_response((struct bytes){client->response.data, client->response.size_bytes},
                            (struct bytes){0}, &head);
    if (verdict == HTTP1_MORE)
        return;
    client->unverified = verdict != HTTP1_COMPLETE || head.status != 100;
    dispatch_verified(client, !client->unverified);
    if (!client->unverified)
        buf_consume(&client->response, head.size_bytes);
    if (client->response.size_bytes > 0)
        take_response(client);
    else
        send_body(client);
}

static void on_connected(void *user)
{
    struct downstream *client = user;
    /* The last pod may have begun to terminate meanwhile, and its node may have seen no request. */
    if (client->pod != NULL && holding_awaits_start(client) && holding_begin(client))
        leave_pod(client, false);
    else
        send_request(client);
}

static void on_received(void *user, struct bytes data)
{
    struct downstream *client = user;
    if (client->state == CLIENT_TUNNEL) {
        forward(client, data);
    } else if (client->responded) {
        pass_body(client, data);
    } else {
        buf_append_bytes(&client->response, data);
        if (client->unverified)
            take_verdict(client);
        else
            take_response(client);
    }
}

/* ---- Failures */

static void try_another(struct downstream *client, bool connect_failed)
{
    if (connect_failed)
        pod_connect_failed(client->http->backends, client->pod);
    leave_pod(client, false);
    exchange_begin(client);
}

static void on_ended(void *user)
{
    struct downstream *client = user;
    if (client->state == CLIENT_CONNECT) {
        try_another(client, true);
    } else if (client->state == CLIENT_TUNNEL) {
        client->closes = true;
        exchange_end(client, false);
        downstream_next(client);
    } else if (client->responded && client->response_body.body == HTTP1_BODY_TO_END &&
               !stream_has_failed(client->upstream)) {
        exchange_end(client, false);
        downstream_next(client);
    } else if (client->responded) {
        client->outcome = OUTCOME_FAILED;
        downstream_free(client);
    } else if (retries_may_retry(client)) {
        /* A client can make a healthy pod close a new connection, so that is only a failed
         * response. An idle one may have timed out, and its pod may get the request again. */
        if (client->reused)
            client->request = downstream_next_number(client->http);
        else
            client->outcome = OUTCOME_FAILED;
        try_another(client, false);
    } else {
        client->outcome = OUTCOME_FAILED;
        downstream_respond(client, 502, "The pod closed the connection without a response.");
    }
}

static struct stream_events events_of(struct downstream *client)
{
    return (struct stream_events){.user = client,
                                  .connected = on_connected,
                                  .received = on_received,
                                  .drained = on_drained,
                                  .ended = on_ended};
}

/* A pod also leaves the table when a selector changes, and then finishes its requests. A dead node
 * is different only in that it acknowledges nothing. The probes also show the node of a terminating
 * pod that the request is still open (docs/adr/0203). */
void exchange_check_pod(struct downstream *client)
{
    if (client->pod == NULL || !pod_is_leaving(client->pod) || stream_probe(client->upstream))
        return;
    /* The silence may be short, so a request that has no alternative keeps its connection. */
    if (!retries_may_retry(client) || backend_pods_count(client->target->backend) == 0)
        return;
    client->was_sent = false; /* The pod has not rejected the request, so it may be held. */
    try_another(client, true);
}

static void on_connect_timeout(struct downstream *client)
{
    /* The table may not show yet that the pod's node is silent, so the pod may be tried again. */
    if (client->version == client->target && !pod_is_leaving(client->pod))
        client->request = downstream_next_number(client->http);
    try_another(client, true);
}

void exchange_check_time(struct downstream *client)
{
    ASSERT(client->state != CLIENT_HEAD);
    if (client->state == CLIENT_EXCHANGE && client->request_body.done && !client->responded)
        client->outcome = OUTCOME_FAILED;
    if (client->state == CLIENT_CONNECT)
        on_connect_timeout(client);
    else if (client->state == CLIENT_HELD && client->ticket != NULL)
        downstream_respond(client, 504, "No pod of the Service became free in time.");
    else if (client->state == CLIENT_HELD)
        downstream_respond(client, 504, "No pod of the Service became ready in time.");
    else if (client->responded)
        downstream_free(client);
    else if (!client->request_body.done)
        downstream_respond(client, 408, "Timed out waiting for the rest of the request.");
    else
        downstream_respond(client, 504, "The pod did not respond in time.");
}
