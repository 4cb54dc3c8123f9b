/* Heap allocation that never returns NULL. Every allocation that a peer or user can cause is
 * bounded elsewhere, so running out of memory is fatal (docs/adr/0003). Free the results with
 * `mem_free`. */
#ifndef SHOAL_BASE_MEMORY_H
#define SHOAL_BASE_MEMORY_H

#include <stddef.h>

/* Returns zeroed memory. Asserts that `count` * `size_bytes` does not overflow. */
void *mem_alloc(size_t count, size_t size_bytes) __attribute__((malloc, returns_nonnull));
void *mem_realloc(void *pointer, size_t count, size_t size_bytes) __attribute__((returns_nonnull));
char *mem_strdup(const char *text) __attribute__((malloc, returns_nonnull));
/* Copies `size_bytes` and appends a NUL. */
char *mem_strndup(const char *text, size_t size_bytes) __attribute__((malloc, returns_nonnull));
void *mem_dup(const void *data, size_t size_bytes) __attribute__((malloc, returns_nonnull));
void mem_free(void *pointer); /* Accepts NULL. */

#define MEM_NEW(type)          ((type *)mem_alloc(1, sizeof(type)))
#define MEM_NEW_ARRAY(type, n) ((type *)mem_alloc((n), sizeof(type)))

/* Ensures that the array `items` can hold one more element, doubling `capacity` if necessary. */
#define MEM_GROW(items, count, capacity)                                                           \
    do {                                                                                           \
        if ((count) == (capacity)) {                                                               \
            (capacity) = (capacity) ? (capacity) * 2 : 8;                                          \
            (items) = mem_realloc((items), (capacity), sizeof(*(items)));                          \
        }                                                                                          \
    } while (0)

/* Precedes the declaration of a local pointer that owns memory from base/memory.h or malloc(3).
 * Initialize the pointer where it is declared, and set it to NULL if ownership moves elsewhere. */
#define MEM_AUTO __attribute__((cleanup(mem_free_at)))

/* `variable` is the address of a pointer of any type. */
static inline void mem_free_at(void *variable)
{
    mem_free(*(void **)variable);
}

#endif
