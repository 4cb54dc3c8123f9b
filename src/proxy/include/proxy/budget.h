/*
 * Chooses the connections to close when clients make the proxy hold too much memory
 * (docs/adr/0056). Pure.
 *
 * The choice falls on connections that hold much, have been stalled for long, and come from an
 * address that holds much. A client that sends and reads promptly is therefore the last to go.
 */
#ifndef SHOAL_PROXY_BUDGET_H
#define SHOAL_PROXY_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum budget_kind {
    BUDGET_BUFFERS, /* heads and bodies on their way */
    BUDGET_STATE,   /* what an idle connection costs too: structs, TLS and HTTP/2 sessions */
    BUDGET_KINDS_COUNT,
};

struct budget {
    size_t connection_bytes_max;                /* of the buffers of one connection */
    size_t total_bytes_max[BUDGET_KINDS_COUNT]; /* of all connections */
};

struct budget_usage {
    size_t bytes[BUDGET_KINDS_COUNT];
    uint64_t stalled_ms;   /* since it last moved a part of a request or response */
    uint64_t address_hash; /* of the client */
    bool is_preferred;     /* it has authenticated, so a total closes it only after all others */
    void *connection;      /* the caller's */
    double score;          /* scratch */
};

/* Moves the connections to close to the front of `usages` and returns their number. A total that
 * is over its limit is reduced to 7/8 of it. O(n) within the budget, else O(n log n). */
size_t budget_choose(const struct budget *budget, struct budget_usage *usages, size_t count);

#endif
