/* Measures, copies, compares and sorts arrays, without a size at each call that could be wrong. */
#ifndef SHOAL_BASE_ARRAY_H
#define SHOAL_BASE_ARRAY_H

#include <stdlib.h>
#include <string.h>

/* The number of elements. -Wsizeof-pointer-div reports an argument that is a pointer. */
#define ARRAY_LENGTH(array) (sizeof(array) / sizeof((array)[0]))

/* The size of an array in bytes. A pointer does not compile. */
#define ARRAY_BYTES(array) _Generic(&(array), typeof((array)[0])(*)[]: sizeof(array))

/* These cover all of `array`. The other argument must point to at least as many bytes. */
#define ARRAY_COPY(array, from)   ((void)memcpy(array, from, ARRAY_BYTES(array)))
#define ARRAY_EQUAL(array, other) (memcmp(array, other, ARRAY_BYTES(array)) == 0)

/* Sorts `count` elements with qsort(3). `items` may also be a pointer. */
#define ARRAY_SORT(items, count, compare) qsort(items, count, sizeof((items)[0]), compare)

#endif
