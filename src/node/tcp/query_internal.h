/* The declarations that query.c, parsers.c and the worker process (parser_worker.c) share. */
#ifndef SHOAL_TCP_QUERY_INTERNAL_H
#define SHOAL_TCP_QUERY_INTERNAL_H

#include <sys/queue.h>

#include "tcp/query.h"
#include "worker/worker.h"

/* The two sides take turns on a SOCK_SEQPACKET socket, so the agent never blocks or buffers. The
 * last byte of a packet is its type. A query begins with two packets: its setup, and then either
 * PACKET_TLS or the first PACKET_DATA. */
enum packet_type {
    PACKET_SETUP,
    PACKET_TLS,    /* The request, which the worker must encrypt. */
    PACKET_DATA,   /* Bytes from the pod. From the worker: bytes for the pod, possibly none. */
    PACKET_END,    /* The pod has closed the connection. */
    PACKET_BROKEN, /* The connection has failed. */
    PACKET_RESULT, /* From the worker, which is then idle. */
};

#define PACKET_INPUT_BYTES_MAX ((size_t)64 << 10)
#define PACKET_BYTES_MAX       ((size_t)72 << 10) /* With the overhead of TLS. */

/* A query waits this long for a busy worker before it starts another, so a burst needs only one. It
 * is also the least time between two starts in a namespace, because a start blocks the loop. */
#define QUEUE_MS 25
/* While a namespace has this many busy workers, each of its pods can take only one. */
#define TCP_QUERY_WORKERS_CROWDED 32
/* Of all namespaces together. */
#define TCP_QUERY_WORKERS_MAX 128

static inline bool packet_send(int fd, enum packet_type type, struct bytes body)
{
    uint8_t last = (uint8_t)type;
    struct iovec parts[] = {{(void *)(uintptr_t)body.data, body.size_bytes}, {&last, 1}};
    return sendmsg(fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2},
                   MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
}

/* A worker, as the agent sees it. */
struct tcp_parser {
    TAILQ_ENTRY(tcp_parser) link;
    struct tcp_parsers *parsers;
    char *namespace_name;
    struct worker_process process;
    int fd;
    uv_poll_t *poll;
    uv_timer_t idle_timer;
    uint64_t started_ms;
    size_t rank;  /* The number of older workers of its namespace that are not killed. */
    bool is_kept; /* It stays for the namespace's next round of probes. */
    bool is_killed;
    /* NULL while it is idle. `on_packet` gets an error instead of a packet if the worker exited. */
    const void *pod;
    void *user;
    void (*on_packet)(void *user, struct bytes packet, const struct error *error);
};

struct tcp_parsers {
    uv_loop_t *loop;
    const struct worker_kind *kind;
    size_t result_bytes;
    TAILQ_HEAD(, tcp_parser) all;    /* Oldest first. */
    TAILQ_HEAD(, tcp_query) waiting; /* The queries that need a worker. */
};

/* Returns an idle worker of the namespace. Starts one if the namespace has none at all, or if
 * `may_add` is set. Returns NULL if the caller must wait, or with `error` set. */
struct tcp_parser *tcp_parsers_find(struct tcp_parsers *parsers, const char *namespace_name,
                                    const void *pod, bool may_add, struct error *error);
/* Both end the use of a worker. Only one that has sent its result may be released. */
void tcp_parser_release(struct tcp_parser *parser);
void tcp_parser_kill(struct tcp_parser *parser);
/* For a worker that waits for the pod: releases it if it soon sends a result, or else kills it. */
void tcp_parser_interrupt(struct tcp_parser *parser);

#endif
