/* Ordered maps, using the red-black tree macros of libbsd's <sys/tree.h>. Iteration follows the
 * comparator, so it never depends on hashes or pointers. Operations are O(log n) and do not
 * allocate. */
#ifndef SHOAL_BASE_TREE_H
#define SHOAL_BASE_TREE_H

#include <bsd/sys/tree.h>

/* RB_GENERATE_STATIC with an attribute that strict C17 accepts. */
#define TREE_GENERATE(name, type, field, compare)                                                  \
    RB_GENERATE_INTERNAL(name, type, field, compare, __attribute__((unused)) static)

#endif
