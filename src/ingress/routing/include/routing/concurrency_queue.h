/* A coordinator's queues for Services that limit the requests of each pod (docs/adr/0278). Each
 * waiting request names its own limit and pods, so the coordinator needs no routing table. */
#ifndef SHOAL_ROUTING_CONCURRENCY_QUEUE_H
#define SHOAL_ROUTING_CONCURRENCY_QUEUE_H

#include <stdint.h>

#include "base/buf.h"

/* How long a queue pauses, so that all proxies can report the slots that they hold. */
#define SLOTS_PAUSE_MS 1000

struct slots;

struct slot_request {
    void *proxy;
    uint64_t id;         /* Unique for the proxy. */
    const char *service; /* "NAMESPACE/NAME" */
    uint32_t limit;      /* 0 if the request is already at its pod, the first of `pods`. */
    uint32_t age_ms;
    struct bytes pods; /* Big-endian IPv4 addresses. Ties go to the first. */
};

/* Must not call the functions below. */
typedef void slots_grant_fn(void *proxy, uint64_t id, uint32_t ip);

/* All queues start paused. Namespaces share `bytes_max` of memory. */
struct slots *slots_new(slots_grant_fn *grant, size_t bytes_max, uint64_t seed, uint64_t now_ms);
/* Returns false if the request is invalid, or its namespace has used its share. */
bool slots_add(struct slots *slots, const struct slot_request *request, uint64_t now_ms);
void slots_remove(struct slots *slots, void *proxy, uint64_t id); /* Ignores unknown IDs. */
/* Also pauses the queues in which the proxy held slots, because it may connect again. */
void slots_remove_proxy(struct slots *slots, void *proxy, uint64_t now_ms);
void slots_pause(struct slots *slots, const char *service, uint64_t now_ms);
/* Ends pauses and frees empty queues. Call it several times a second. */
void slots_advance(struct slots *slots, uint64_t now_ms);

#endif
