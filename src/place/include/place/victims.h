/* Which pods have to go from a node so that one of a higher priority fits. */
#ifndef SHOAL_PLACE_VICTIMS_H
#define SHOAL_PLACE_VICTIMS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PLACE_AMOUNTS_MAX 16

struct place_occupant {
    uint8_t pod_uid[16];
    uint64_t amounts[PLACE_AMOUNTS_MAX]; /* of each resource that matters, in the caller's order */
    int32_t priority;
    uint64_t created_wall_ms;
    bool goes; /* out */
};

/* What that costs; the less the better, in this order. */
struct place_price {
    int32_t highest_priority; /* of those that go */
    uint32_t count;
};
bool place_price_is_less(const struct place_price *a, const struct place_price *b);

/* Marks those that go: of lower priority than `priority`, and no more than needed. Those of
 * higher priority stay first, then the older ones, as in Kubernetes.
 * False: it would not fit without any of them. `occupants` are put into another order.
 * O(n log n + n * amounts). */
bool place_choose_victims(const uint64_t *capacity, const uint64_t *asked, size_t amounts_count,
                          int32_t priority, struct place_occupant *occupants, size_t count,
                          struct place_price *ret_price);

#endif
