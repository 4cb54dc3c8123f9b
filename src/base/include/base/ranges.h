/* Sets of 32-bit numbers, such as IPv4 addresses and ports, stored as lists of ranges. */
#ifndef SHOAL_BASE_RANGES_H
#define SHOAL_BASE_RANGES_H

#include <stddef.h>
#include <stdint.h>

/* Both bounds are inclusive, so a range can cover every address. */
struct number_range {
    uint32_t first, last;
};

/* Either sorted ranges that do not overlap, or single numbers in any order. */
struct number_set {
    const struct number_range *ranges;
    size_t count;
};

/* Returns the addresses of an IPv4 network (host order, 0 to 32 bits). */
struct number_range ranges_of_subnet(uint32_t network, uint8_t prefix_bits);

/* Sorts `ranges` in place and merges those that overlap. Returns how many remain. O(n log n). */
size_t ranges_normalize(struct number_range *ranges, size_t count);

/* Writes the parts of `whole` that are outside the normalized `holes` to `ret_parts`, which must
 * hold `holes_count` + 1 ranges. Returns the number of parts. O(n). */
size_t ranges_subtract(struct number_range whole, const struct number_range *holes,
                       size_t holes_count, struct number_range *ret_parts);

#endif
