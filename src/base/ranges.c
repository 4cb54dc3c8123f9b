/* Sets of 32-bit numbers, stored as lists of ranges. */
#include "base/ranges.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"

struct number_range ranges_of_subnet(uint32_t network, uint8_t prefix_bits)
{
    ASSERT(prefix_bits <= 32);
    uint32_t host_mask = (uint32_t)((UINT64_C(1) << (32 - prefix_bits)) - 1);
    return (struct number_range){network & ~host_mask, network | host_mask};
}

static int compare(const void *a, const void *b)
{
    const struct number_range *x = a, *y = b;
    if (x->first != y->first)
        return x->first < y->first ? -1 : 1;
    return x->last < y->last ? -1 : x->last > y->last;
}

size_t ranges_normalize(struct number_range *ranges, size_t count)
{
    size_t kept = 0;
    if (count > 1)
        ARRAY_SORT(ranges, count, compare);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || ranges[i].first > ranges[kept - 1].last)
            ranges[kept++] = ranges[i];
        else if (ranges[i].last > ranges[kept - 1].last)
            ranges[kept - 1].last = ranges[i].last;
    }
    return kept;
}

size_t ranges_subtract(struct number_range whole, const struct number_range *holes,
                       size_t holes_count, struct number_range *ret_parts)
{
    uint64_t next = whole.first;
    size_t count = 0;
    for (size_t i = 0; i < holes_count && holes[i].first <= whole.last; i++) {
        if (holes[i].first > next)
            ret_parts[count++] = (struct number_range){(uint32_t)next, holes[i].first - 1};
        if (holes[i].last >= next)
            next = (uint64_t)holes[i].last + 1;
    }
    if (next <= whole.last)
        ret_parts[count++] = (struct number_range){(uint32_t)next, whole.last};
    return count;
}
