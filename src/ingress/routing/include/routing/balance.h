/* Least-connections load balancing. The pod with the fewest open requests is usually the fastest,
 * and a hung pod gets no more than its share. */
#ifndef SHOAL_ROUTING_BALANCE_H
#define SHOAL_ROUTING_BALANCE_H

#include <stddef.h>
#include <stdint.h>

#include "base/time.h"

struct balance_pod {
    uint32_t open_count;
    /* After a failed connection, other pods are preferred until this time. */
    boot_ms_t avoid_until_boot_ms;
    uint32_t tried; /* The number of the last request that tried this pod. */
};

#define BALANCE_NONE SIZE_MAX

/* Returns the index of the best pod, or BALANCE_NONE. Skips pods that have `open_max` requests, and
 * pods that a nonzero `request` has already tried. Ties go to the first pod from index `start`,
 * which the caller increments each time. */
size_t balance_choose(struct balance_pod *const *pods, size_t count, uint32_t open_max,
                      uint32_t request, size_t start, boot_ms_t now_boot_ms);

#endif
