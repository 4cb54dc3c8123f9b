/* One request to a pod, whose response a worker decrypts and parses (docs/adr/0275). The agent owns
 * the connection and only relays its bytes. Callbacks run from the loop, never from inside a call.
 */
#ifndef SHOAL_TCP_QUERY_H
#define SHOAL_TCP_QUERY_H

#include <uv.h>

#include "base/buf.h"

#define TCP_QUERY_RESPONSE_BYTES_MAX  ((size_t)2 << 20)
#define TCP_QUERY_DELAY_MS_MAX        5000 /* A query waits this long for its worker, in total. */
#define TCP_QUERY_WORKERS_PER_POD_MAX 4
#define TCP_QUERY_NO_RESPONSE         "the connection was closed without a response"

struct worker_kind;
struct tcp_parsers;
struct tcp_query;

/* Creates a pool of workers, which start on demand. They run tcp_parser_serve(), and each of their
 * results has `result_bytes`. */
struct tcp_parsers *tcp_parsers_new(uv_loop_t *loop, const struct worker_kind *kind,
                                    size_t result_bytes);
/* No query may be running. Some memory is freed when the loop next runs. Accepts NULL. */
void tcp_parsers_free(struct tcp_parsers *parsers);

enum tcp_outcome {
    TCP_QUERY_DONE,
    TCP_QUERY_FAILED,
    TCP_QUERY_INCONCLUSIVE, /* The worker failed, so nothing is known about the pod. */
};

struct tcp_query_options {
    const struct sockaddr *address;
    int fd;   /* An unconnected socket, which the query takes over even on failure, or -1. */
    bool tls; /* The server's certificate is not verified. */
    const char *namespace_name; /* A worker never serves two namespaces. */
    const void *pod;            /* Only compared, to count the pod's workers. */
    struct bytes request;       /* If it is empty, the query only connects, and has no result. */
    struct bytes setup;         /* For the parser. */
    void *user;
    /* The query is already freed. With TCP_QUERY_DONE, `result` is aligned and has the right size,
     * but a compromised worker chooses its contents. Otherwise `message` has the reason. */
    void (*on_done)(void *user, enum tcp_outcome outcome, const void *result, const char *message);
};

/* Copies the options. Returns 0, or an error of libuv if connecting fails at once. The pod has no
 * time limit, so the caller cancels the query at a deadline. */
int tcp_query_start(struct tcp_parsers *parsers, const struct tcp_query_options *options,
                    struct tcp_query **ret_query);
void tcp_query_cancel(struct tcp_query *query); /* Accepts NULL. */
/* Returns how long the query has waited for its worker since the last call, which is more than 0 if
 * it is still waiting. The caller extends its deadline by that. */
uint64_t tcp_query_take_delay_ms(struct tcp_query *query);

#endif
