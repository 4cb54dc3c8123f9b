/* The pool of workers. Each serves one query at a time, so a crash or a stall affects only that. */
#include <errno.h>
#include <signal.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/tcp/query_internal.h"

/* One worker per namespace outlasts the default period of a probe. The others serve a burst. */
#define KEPT_IDLE_MS  20000
#define EXTRA_IDLE_MS 1000
#define KEPT_MAX      32

static void on_timer_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static void on_poll_closed(uv_handle_t *handle)
{
    mem_free(handle);
}

static void parser_free(struct tcp_parser *parser)
{
    TAILQ_REMOVE(&parser->parsers->all, parser, link);
    uv_close((uv_handle_t *)parser->poll, on_poll_closed);
    uv_close((uv_handle_t *)&parser->idle_timer, on_timer_closed);
    fd_close(parser->fd);
    worker_stop(&parser->process);
    mem_free(parser->namespace_name);
}

/* The worker is reaped when its socket closes, so that the loop does not wait for it to run. */
static void parser_signal(struct tcp_parser *parser)
{
    for (struct tcp_parser *newer = parser;
         !parser->is_killed && (newer = TAILQ_NEXT(newer, link)) != NULL;)
        newer->rank -= string_equal(newer->namespace_name, parser->namespace_name);
    (void)kill(parser->process.pid, SIGKILL);
    parser->is_killed = true;
    parser->is_kept = false;
}

void tcp_parser_kill(struct tcp_parser *parser)
{
    parser_signal(parser);
    parser->user = NULL;
}

static void on_idle(uv_timer_t *timer)
{
    struct tcp_parser *parser = timer->data;
    if (parser->user == NULL || parser->user == parser)
        tcp_parser_kill(parser);
}

void tcp_parser_release(struct tcp_parser *parser)
{
    const struct tcp_parser *other;
    size_t kept_count = 0;
    parser->pod = parser->user = NULL;
    parser->is_kept = true;
    TAILQ_FOREACH (other, &parser->parsers->all, link)
        if (other != parser && other->is_kept &&
            (++kept_count == KEPT_MAX ||
             string_equal(other->namespace_name, parser->namespace_name)))
            parser->is_kept = false;
    uv_timer_start(&parser->idle_timer, on_idle, parser->is_kept ? KEPT_IDLE_MS : EXTRA_IDLE_MS, 0);
}

static void on_interrupted(void *user, struct bytes packet, const struct error *error)
{
    if (error == NULL && packet.data[packet.size_bytes - 1] == PACKET_RESULT)
        tcp_parser_release(user);
    else if (error == NULL)
        tcp_parser_kill(user);
}

void tcp_parser_interrupt(struct tcp_parser *parser)
{
    parser->user = parser;
    parser->on_packet = on_interrupted;
    (void)packet_send(parser->fd, PACKET_BROKEN, (struct bytes){NULL, 0});
    uv_timer_start(&parser->idle_timer, on_idle, EXTRA_IDLE_MS, 0);
}

static void reap(struct tcp_parser *parser)
{
    struct error error = ERROR_INIT;
    struct bytes body;
    void *user = parser->user;
    tcp_parser_kill(parser); /* It can no longer make the next call block. */
    if (worker_receive(&parser->process.channel, 0, &body, &error) >= 0)
        (void)worker_reject(&error);
    parser_free(parser);
    if (user != NULL)
        parser->on_packet(user, (struct bytes){NULL, 0}, &error);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    static alignas(max_align_t) uint8_t packet[PACKET_BYTES_MAX];
    struct tcp_parser *parser = poll->data;
    const ssize_t size = status < 0 ? 0 : recv(parser->fd, packet, sizeof(packet), MSG_DONTWAIT);
    if (size > 0 && parser->user != NULL)
        parser->on_packet(parser->user, (struct bytes){packet, (size_t)size}, NULL);
    else if (size > 0)
        tcp_parser_kill(parser);
    else if (size == 0 || errno != EAGAIN)
        reap(parser);
}

static struct tcp_parser *parser_start(struct tcp_parsers *parsers, const char *namespace_name,
                                       size_t rank, struct error *error)
{
    struct worker_process process;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0) {
        error_set_errno(error, errno, "cannot start a worker process");
        return NULL;
    }
    fd_auto_t input_fd = ends[1];
    const struct worker_options options = {.kind = parsers->kind,
                                           .request = WORKER_BYTES_OF(parsers->result_bytes),
                                           .input_fd = input_fd};
    if (worker_start(&options, &process, error) < 0) {
        fd_close(ends[0]);
        return NULL;
    }
    struct tcp_parser *parser = MEM_NEW(struct tcp_parser);
    *parser = (struct tcp_parser){.parsers = parsers,
                                  .namespace_name = mem_strdup(namespace_name),
                                  .process = process,
                                  .started_ms = uv_now(parsers->loop),
                                  .rank = rank,
                                  .fd = ends[0],
                                  .poll = MEM_NEW(uv_poll_t)};
    ASSERT(uv_poll_init(parsers->loop, parser->poll, parser->fd) == 0 &&
           uv_timer_init(parsers->loop, &parser->idle_timer) == 0);
    parser->poll->data = parser->idle_timer.data = parser;
    (void)uv_poll_start(parser->poll, UV_READABLE, on_readable);
    TAILQ_INSERT_TAIL(&parsers->all, parser, link);
    tcp_parser_release(parser);
    return parser;
}

/* Returns true if a namespace that has `own_count` workers may start another. In a full pool, the
 * namespace with the most loses one, whose query ends when it is reaped. */
static bool claim_worker_slot(struct tcp_parsers *parsers, size_t own_count)
{
    struct tcp_parser *parser, *last = NULL;
    size_t count = 0;
    TAILQ_FOREACH (parser, &parsers->all, link) {
        count += !parser->is_killed;
        if (!parser->is_killed && parser->rank > (last != NULL ? last->rank : own_count))
            last = parser;
    }
    if (count >= TCP_QUERY_WORKERS_MAX && last != NULL)
        parser_signal(last);
    return count < TCP_QUERY_WORKERS_MAX || last != NULL;
}

struct tcp_parser *tcp_parsers_find(struct tcp_parsers *parsers, const char *namespace_name,
                                    const void *pod, bool may_add, struct error *error)
{
    struct tcp_parser *parser, *idle = NULL;
    size_t pod_count = 0, busy_count = 0, own_count = 0;
    TAILQ_FOREACH (parser, &parsers->all, link) {
        pod_count += parser->pod == pod;
        if (parser->is_killed || !string_equal(parser->namespace_name, namespace_name))
            continue;
        own_count++;
        busy_count += parser->user != NULL;
        may_add = may_add && uv_now(parsers->loop) - parser->started_ms >= QUEUE_MS;
        if (idle == NULL && parser->user == NULL)
            idle = parser;
    }
    if (pod_count >= (busy_count < TCP_QUERY_WORKERS_CROWDED ? TCP_QUERY_WORKERS_PER_POD_MAX : 1))
        return NULL;
    return idle == NULL && (may_add || own_count == 0) && claim_worker_slot(parsers, own_count)
               ? parser_start(parsers, namespace_name, own_count, error)
               : idle;
}

struct tcp_parsers *tcp_parsers_new(uv_loop_t *loop, const struct worker_kind *kind,
                                    size_t result_bytes)
{
    ASSERT(kind->access == WORKER_ACCESS_NONE && result_bytes <= PACKET_INPUT_BYTES_MAX);
    struct tcp_parsers *parsers = MEM_NEW(struct tcp_parsers);
    *parsers = (struct tcp_parsers){.loop = loop, .kind = kind, .result_bytes = result_bytes};
    TAILQ_INIT(&parsers->all);
    TAILQ_INIT(&parsers->waiting);
    return parsers;
}

void tcp_parsers_free(struct tcp_parsers *parsers)
{
    while (parsers != NULL && !TAILQ_EMPTY(&parsers->all))
        parser_free(TAILQ_FIRST(&parsers->all));
    mem_free(parsers);
}
