/* The connections between ingress proxies (proto/request-queues.md). On those that it accepts, this
 * proxy is the coordinator. It reaches itself like any other node. */
#ifndef SHOAL_INGRESS_LIMITS_PROXY_LINKS_H
#define SHOAL_INGRESS_LIMITS_PROXY_LINKS_H

#include <uv.h>

#include "routing/concurrency_queue.h"

struct proxy_links;

enum link_message { LINK_PING, LINK_ADD, LINK_REMOVE, LINK_PAUSE, LINK_GRANT };

struct link_events {
    void *user;
    void (*granted)(void *user, uint64_t id, uint32_t ip); /* 0 rejects the request. */
    void (*review)(void *user); /* Called periodically, and when coordinators may have changed. */
};

/* The cached choice of a Service's coordinator. Starts zeroed. */
struct link_choice {
    uint64_t revision;
    uint64_t link; /* Identifies one connection; 0 while there is none. */
};

struct proxy_links *proxy_links_new(uv_loop_t *loop, const struct link_events *events,
                                    uint64_t seed);
void proxy_links_start(struct proxy_links *links);
/* Stops coordinating. The connections to other coordinators stay. */
void proxy_links_stop(struct proxy_links *links);
bool proxy_links_set_peers(struct proxy_links *links, struct bytes value); /* INGRESS_PEERS */
/* Returns true if `message` is one of the `greetings` of INGRESS_PEERS. Takes constant time. */
bool proxy_links_is_greeting(struct bytes greetings, struct bytes message);
/* Serves a duplicate of `fd`, whose client has sent a valid greeting. */
void proxy_links_accept(struct proxy_links *links, int fd, struct bytes greeting);

/* Updates the choice, and connects if necessary. */
void proxy_links_choose(struct proxy_links *links, const char *service, struct link_choice *choice);
/* Does nothing if the connection has closed. */
void proxy_links_send(struct proxy_links *links, uint64_t link, enum link_message kind,
                      const struct slot_request *request);

#endif
