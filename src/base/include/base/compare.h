/* Comparison functions for qsort(3) and bsearch(3), in ascending order. */
#ifndef SHOAL_BASE_COMPARE_H
#define SHOAL_BASE_COMPARE_H

#include <string.h>

#include "base/integer.h"

/* For an array of pointers to strings. */
static inline int compare_string_items(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static inline int compare_u32_items(const void *a, const void *b)
{
    return compare_u64(*(const uint32_t *)a, *(const uint32_t *)b);
}

static inline int compare_u64_items(const void *a, const void *b)
{
    return compare_u64(*(const uint64_t *)a, *(const uint64_t *)b);
}

#endif
