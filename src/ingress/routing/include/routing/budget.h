/* Chooses the connections to close when the proxy holds too much memory for clients
 * (docs/adr/0056). Performs no I/O.
 *
 * It prefers connections that hold much memory, have been stalled for long, and come from an
 * address that holds much memory. A client that sends and reads promptly is closed last. */
#ifndef SHOAL_ROUTING_BUDGET_H
#define SHOAL_ROUTING_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum budget_kind {
    BUDGET_BUFFERS, /* Heads and bodies in transit. */
    BUDGET_STATE,   /* Held even when idle: structs, TLS and HTTP/2 sessions. */
    BUDGET_KINDS_COUNT,
};

struct budget {
    size_t connection_bytes_max;                /* Limit on the buffers of one connection. */
    size_t total_bytes_max[BUDGET_KINDS_COUNT]; /* Limits for all connections together. */
};

struct budget_usage {
    size_t bytes[BUDGET_KINDS_COUNT];
    /* Time since the connection last transferred part of a request or response. */
    uint64_t stalled_ms;
    uint64_t address_hash; /* Hash of the client's address. */
    /* The client is authenticated, so it is closed last when a total limit is exceeded. */
    bool is_preferred;
    void *connection; /* Opaque; belongs to the caller. */
    double score;     /* Used internally. */
};

/* Moves the connections to close to the front of `usages` and returns their number. A total that
 * is over its limit is reduced to 7/8 of it. O(n) within the budget, else O(n log n). */
size_t budget_choose(const struct budget *budget, struct budget_usage *usages, size_t count);

#endif
