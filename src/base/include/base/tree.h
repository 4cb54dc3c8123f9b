/* Ordered maps, using the red-black tree macros of libbsd's <sys/tree.h>. Iteration follows the
 * comparator, so it never depends on hashes or pointers. Operations are O(log n) and do not
 * allocate. */
#ifndef SHOAL_BASE_TREE_H
#define SHOAL_BASE_TREE_H

#include <bsd/sys/tree.h>
#include <string.h>

/* RB_GENERATE_STATIC with an attribute that strict C23 accepts. */
#define TREE_GENERATE(name, type, field, compare)                                                  \
    RB_GENERATE_INTERNAL(name, type, field, compare, __attribute__((unused)) static)

/* The same for a tree that is ordered by the member `key`: a string, or an array of bytes. */
#define TREE_GENERATE_BY_STRING(name, type, field, key)                                            \
    TREE_GENERATE_BY(name, type, field, strcmp(a->key, b->key))
#define TREE_GENERATE_BY_ARRAY(name, type, field, key)                                             \
    TREE_GENERATE_BY(name, type, field, memcmp(a->key, b->key, sizeof(a->key)))
#define TREE_GENERATE_BY(name, type, field, order)                                                 \
    static int name##_order(const struct type *a, const struct type *b)                            \
    {                                                                                              \
        return order;                                                                              \
    }                                                                                              \
    TREE_GENERATE(name, type, field, name##_order)

#endif
