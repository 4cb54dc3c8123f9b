/* The lesser and the greater of two sizes, counts or times. */
#ifndef SHOAL_BASE_MINMAX_H
#define SHOAL_BASE_MINMAX_H

#include <stdint.h>

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

#endif
