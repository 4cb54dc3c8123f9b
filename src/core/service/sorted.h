/* Changes an array without reordering it. Next to `items` there must be the fields `items_count`
 * and `items_capacity`. The arguments are evaluated more than once. */
#ifndef SHOAL_SERVICE_SORTED_H
#define SHOAL_SERVICE_SORTED_H

#include <string.h>

#include "base/memory.h"

#define SORTED_INSERT(items, at, item)                                                             \
    do {                                                                                           \
        MEM_GROW(items, items##_count, items##_capacity);                                          \
        memmove(&(items)[(at) + 1], &(items)[at], (items##_count++ - (at)) * sizeof((items)[0]));  \
        (items)[at] = (item);                                                                      \
    } while (0)

#define SORTED_REMOVE(items, at)                                                                   \
    memmove(&(items)[at], &(items)[(at) + 1], (--items##_count - (at)) * sizeof((items)[0]))

#endif
