/* Which of two concurrent versions keeps its content (proto/state.md 3.12). A version inherits the
 * precedence of its parent, and only a write that a majority stands behind raises it. The high bits
 * are a *term*, and the low bits count the writes of the key within that term. */
#ifndef SHOAL_STORE_PRECEDENCE_H
#define SHOAL_STORE_PRECEDENCE_H

#include "store/store.h"

/* Returns the precedence of a write in `term` whose parent has the precedence `base`. A `term` of 0
 * means that no majority stands behind the write. */
uint64_t precedence_in_term(uint64_t base, uint64_t term);
/* Returns the precedence with which the next term begins: the term in the high bits of `precedence`
 * plus one, with a count of 0 in the low bits. It outranks every write of the earlier terms. */
uint64_t precedence_next_term(uint64_t precedence);
bool precedence_is_same_term(uint64_t a, uint64_t b);
/* Returns the largest precedence that the store has loaded or merged. */
uint64_t store_precedence_max(const struct store *store);

#endif
