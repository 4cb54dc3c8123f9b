/* A query alternates between waiting for the pod and waiting for its worker. Without TLS, it takes
 * a worker only when the first bytes arrive, so a dead or silent pod needs none. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/node/tcp/query_internal.h"
#include "tcp/stream.h"

#define SENT_BYTES_MAX (2 * PACKET_BYTES_MAX)

struct tcp_query {
    TAILQ_ENTRY(tcp_query) link; /* In `waiting`, if `is_queued` is set. */
    struct tcp_parsers *parsers;
    struct tcp_query_options options; /* Without what its pointers refer to. */
    char *namespace_name;
    struct buf setup;
    struct buf first; /* The request. Without TLS, the first bytes from the pod replace it. */
    struct tcp_stream *stream; /* NULL once it has ended. */
    struct tcp_parser *parser;
    uv_timer_t timer; /* Runs during the worker's turn. */
    bool is_open, is_queued, is_workers_turn;
    uint64_t turn_began_ms, delay_ms, taken_delay_ms;
    size_t received_bytes, sent_bytes;
};

/* ---- Ending */

static void on_closed(uv_handle_t *handle)
{
    struct tcp_query *query = handle->data;
    mem_free(query->namespace_name);
    buf_fini(&query->setup);
    buf_fini(&query->first);
    mem_free(query);
}

void tcp_query_cancel(struct tcp_query *query)
{
    if (query == NULL)
        return;
    if (query->is_queued)
        TAILQ_REMOVE(&query->parsers->waiting, query, link);
    if (query->parser != NULL && query->is_workers_turn)
        tcp_parser_kill(query->parser);
    else if (query->parser != NULL)
        tcp_parser_interrupt(query->parser);
    tcp_stream_close(query->stream);
    uv_close((uv_handle_t *)&query->timer, on_closed);
}

static void finish(struct tcp_query *query, enum tcp_outcome outcome, const void *result,
                   const char *message)
{
    tcp_query_cancel(query);
    query->options.on_done(query->options.user, outcome, result, message);
}

/* ---- The worker's turn */

static uint64_t delay_ms_of(const struct tcp_query *query)
{
    return query->delay_ms +
           (query->is_workers_turn ? uv_now(query->parsers->loop) - query->turn_began_ms : 0);
}

uint64_t tcp_query_take_delay_ms(struct tcp_query *query)
{
    const uint64_t new_ms = delay_ms_of(query) - query->taken_delay_ms;
    query->taken_delay_ms += new_ms;
    return query->is_workers_turn ? max_u64(new_ms, QUEUE_MS) : new_ms;
}

static void on_timer(uv_timer_t *timer);

static void release_parser(struct tcp_query *query)
{
    struct tcp_query *next = TAILQ_FIRST(&query->parsers->waiting);
    tcp_parser_release(query->parser);
    query->parser = NULL;
    while (next != NULL && !string_equal(next->namespace_name, query->namespace_name))
        next = TAILQ_NEXT(next, link);
    if (next != NULL)
        uv_timer_start(&next->timer, on_timer, 0, QUEUE_MS);
}

static void on_packet(void *user, struct bytes packet, const struct error *error)
{
    struct tcp_query *query = user;
    if (error != NULL) {
        query->parser = NULL;
        finish(query, TCP_QUERY_INCONCLUSIVE, NULL, error->message);
        return;
    }
    const int type = query->is_workers_turn ? packet.data[--packet.size_bytes] : -1;
    query->sent_bytes += packet.size_bytes;
    if (type == PACKET_RESULT && packet.size_bytes == query->parsers->result_bytes) {
        release_parser(query);
        finish(query, TCP_QUERY_DONE, packet.data, "");
    } else if (type == PACKET_DATA && query->stream != NULL &&
               query->sent_bytes <= (query->options.tls ? SENT_BYTES_MAX : 0)) {
        query->delay_ms = delay_ms_of(query);
        query->is_workers_turn = false;
        uv_timer_stop(&query->timer);
        tcp_stream_write(query->stream, packet);
        tcp_stream_limit_reads(query->stream, PACKET_INPUT_BYTES_MAX);
    } else {
        query->is_workers_turn = true; /* So that it is killed. */
        finish(query, TCP_QUERY_INCONCLUSIVE, NULL, "a worker process sent an invalid message");
    }
}

/* If sending fails, here or later, the worker's exit or the timer ends the query. */
static void take_parser(struct tcp_query *query)
{
    struct error error = ERROR_INIT;
    struct tcp_parser *parser =
        tcp_parsers_find(query->parsers, query->namespace_name, query->options.pod,
                         delay_ms_of(query) >= QUEUE_MS, &error);
    if (error.code != ERROR_NONE)
        finish(query, TCP_QUERY_INCONCLUSIVE, NULL, error.message);
    if (parser == NULL)
        return;
    TAILQ_REMOVE(&query->parsers->waiting, query, link);
    query->is_queued = false;
    query->parser = parser;
    parser->pod = query->options.pod;
    parser->user = query;
    parser->on_packet = on_packet;
    if (packet_send(parser->fd, PACKET_SETUP, bytes_of_buf(&query->setup)))
        (void)packet_send(parser->fd, query->options.tls ? PACKET_TLS : PACKET_DATA,
                          bytes_of_buf(&query->first));
}

static void on_timer(uv_timer_t *timer)
{
    struct tcp_query *query = timer->data;
    if (delay_ms_of(query) >= TCP_QUERY_DELAY_MS_MAX)
        finish(query, TCP_QUERY_INCONCLUSIVE, NULL, "a worker process did not respond");
    else if (query->is_queued)
        take_parser(query);
}

static void begin_turn(struct tcp_query *query, enum packet_type type, struct bytes data)
{
    query->is_workers_turn = true;
    query->turn_began_ms = uv_now(query->parsers->loop);
    uv_timer_start(&query->timer, on_timer, query->delay_ms < TCP_QUERY_DELAY_MS_MAX ? QUEUE_MS : 0,
                   QUEUE_MS);
    if (query->stream != NULL)
        tcp_stream_limit_reads(query->stream, 0);
    if (query->parser != NULL) {
        (void)packet_send(query->parser->fd, type, data);
        return;
    }
    buf_append_bytes(&query->first, data);
    query->is_queued = true;
    TAILQ_INSERT_TAIL(&query->parsers->waiting, query, link);
    take_parser(query);
}

/* ---- The pod's turn */

static void on_open(void *user)
{
    struct tcp_query *query = user;
    query->is_open = true;
    if (query->first.size_bytes == 0) {
        finish(query, TCP_QUERY_DONE, NULL, "");
    } else if (query->setup.size_bytes > PACKET_INPUT_BYTES_MAX ||
               (query->options.tls && query->first.size_bytes > PACKET_INPUT_BYTES_MAX)) {
        finish(query, TCP_QUERY_FAILED, NULL, "the request is too long");
    } else if (query->options.tls) {
        begin_turn(query, PACKET_TLS, bytes_of_string(""));
    } else {
        tcp_stream_write(query->stream, bytes_of_buf(&query->first));
        buf_clear(&query->first);
    }
}

static void on_data(void *user, struct bytes data)
{
    struct tcp_query *query = user;
    query->received_bytes += data.size_bytes;
    if (query->received_bytes > TCP_QUERY_RESPONSE_BYTES_MAX)
        finish(query, TCP_QUERY_FAILED, NULL, "the response is too long");
    else
        begin_turn(query, PACKET_DATA, data);
}

static void on_ended(void *user, int status)
{
    struct tcp_query *query = user;
    query->stream = NULL;
    if (query->parser != NULL)
        begin_turn(query, status == UV_EOF ? PACKET_END : PACKET_BROKEN, bytes_of_string(""));
    else
        finish(query, TCP_QUERY_FAILED, NULL,
               query->is_open ? TCP_QUERY_NO_RESPONSE : uv_strerror(status));
}

int tcp_query_start(struct tcp_parsers *parsers, const struct tcp_query_options *options,
                    struct tcp_query **ret_query)
{
    struct tcp_query *query = MEM_NEW(struct tcp_query);
    const struct tcp_stream_options stream = {.address = options->address,
                                              .fd = options->fd,
                                              .user = query,
                                              .on_open = on_open,
                                              .on_data = on_data,
                                              .on_ended = on_ended};
    const int status = tcp_stream_open(parsers->loop, &stream, &query->stream);
    if (status < 0) {
        mem_free(query);
        return status;
    }
    query->parsers = parsers;
    query->options = *options;
    query->namespace_name = mem_strdup(options->namespace_name);
    buf_append_bytes(&query->setup, options->setup);
    buf_append_bytes(&query->first, options->request);
    ASSERT(uv_timer_init(parsers->loop, &query->timer) == 0);
    query->timer.data = query;
    /* The namespace's first worker starts while the container does. */
    if (options->request.size_bytes > 0)
        (void)tcp_parsers_find(parsers, query->namespace_name, options->pod, false, &ERROR_INIT);
    *ret_query = query;
    return 0;
}
