/* Helpers for fixed-width integers. */
#ifndef SHOAL_BASE_INTEGER_H
#define SHOAL_BASE_INTEGER_H

#include <stdint.h>

/* Returns -1, 0 or 1, for use in comparison functions. */
static inline int compare_u64(uint64_t a, uint64_t b)
{
    return a < b ? -1 : a > b;
}

static inline uint32_t saturate_u32(uint64_t value)
{
    return value < UINT32_MAX ? (uint32_t)value : UINT32_MAX;
}

/* Reads a big-endian number. */
static inline uint32_t load_be32(const uint8_t bytes[static 4])
{
    return (uint32_t)bytes[0] << 24 | (uint32_t)bytes[1] << 16 | (uint32_t)bytes[2] << 8 | bytes[3];
}

#endif
