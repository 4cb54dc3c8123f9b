/* Runs the DNS server on a thread and an event loop of its own, so that no lookup waits for the
 * proxy's handshakes or requests (docs/adr/0056).
 *
 * The threads share only the counters of ingress/limits_reached.h. The proxy's thread reads the
 * table, and passes on the entries that concern DNS. The proxies of other nodes connect to the DNS
 * port, so their connections are passed in the other direction. Call all functions from the proxy's
 * thread. */
#ifndef SHOAL_INGRESS_PROCESS_DNS_THREAD_H
#define SHOAL_INGRESS_PROCESS_DNS_THREAD_H

#include <uv.h>

#include "base/error.h"
#include "ingress/feed.h"

struct dns_thread;

struct dns_thread_config {
    uv_loop_t *proxy_loop;
    int udp_fd, tcp_fd; /* -1 disables that protocol. */
    size_t files_count; /* See `dns_server_new`. */
    uint64_t seed;
    /* Called on `proxy_loop` with a connection that has sent a valid greeting
     * (proto/request-queues.md). The descriptor is closed afterward. */
    void (*accept_peer)(void *context, int fd, struct bytes greeting);
    void *context;
};

/* Starts the thread, which waits for `dns_thread_open`. Call it before the sandbox forbids new
 * threads. Returns NULL with the error of `thread_start`. */
struct dns_thread *dns_thread_new(struct error *error);
void dns_thread_open(struct dns_thread *thread, const struct dns_thread_config *config);

/* Queues a copy of a table entry. Kinds that do not concern DNS are ignored. The server begins to
 * answer after the first INGRESS_END. */
void dns_thread_queue(struct dns_thread *thread, const struct ingress_frame *frame);
/* Waits until the server has applied the queued entries, which bounds the queue. Returns false if
 * one of them was malformed. */
bool dns_thread_commit(struct dns_thread *thread);

/* Stops accepting queries. Pending ones are still answered. */
void dns_thread_stop(struct dns_thread *thread);
/* Returns true if no query is waiting for an upstream server. */
bool dns_thread_is_idle(struct dns_thread *thread);

#endif
