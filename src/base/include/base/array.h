/* The length of an array. */
#ifndef SHOAL_BASE_ARRAY_H
#define SHOAL_BASE_ARRAY_H

/* The number of elements. -Wsizeof-pointer-div reports an argument that is a pointer. */
#define ARRAY_LENGTH(array) (sizeof(array) / sizeof((array)[0]))

#endif
