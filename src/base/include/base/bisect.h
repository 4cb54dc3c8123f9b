/* Binary search for a position in a sorted array. Unlike bsearch(3), it also gives the insertion
 * point, and needs neither a comparison function nor a key of the element's type. */
#ifndef SHOAL_BASE_BISECT_H
#define SHOAL_BASE_BISECT_H

#include <stddef.h>

/* Sets the size_t variable `index` to the first position below `count` at which `is_before` is
 * false, or to `count`. `is_before` is an expression in `index` that is true for a prefix of the
 * array. It is evaluated O(log count) times, and `count` once.
 *
 *     size_t at;
 *     BISECT(at, count, nodes[at] < wanted);
 *     return at < count && nodes[at] == wanted; */
#define BISECT(index, count, is_before)                                                            \
    do {                                                                                           \
        size_t bisect_low = 0, bisect_high = (count);                                              \
        while (bisect_low < bisect_high) {                                                         \
            (index) = bisect_low + (bisect_high - bisect_low) / 2;                                 \
            if (is_before)                                                                         \
                bisect_low = (index) + 1;                                                          \
            else                                                                                   \
                bisect_high = (index);                                                             \
        }                                                                                          \
        (index) = bisect_low;                                                                      \
    } while (0)

#endif
