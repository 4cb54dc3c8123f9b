/* Which members should vote, and what depends on each voter (proto/registers.md 4.3). */
#ifndef SHOAL_STEP_REGISTERS_VOTERS_H
#define SHOAL_STEP_REGISTERS_VOTERS_H

#include "src/core/step/core_internal.h"

/* A node gets a vote after it has been up for this long, which outlasts agent startup and flapping
 * links. */
#define VOTER_STABLE_MS 5000

/* Implements `register_output.members`. */
const struct register_member *voters_list_members(void *context, size_t *ret_count);
/* Returns true if a majority of the voters is up and has its votes. A voter that came back counts
 * only after `settled_ms`. */
bool voters_have_majority(const struct core *core, uint64_t settled_ms);
/* These compute `hands_over` and `is_essential` of `struct core_voter`. */
bool voters_can_replace(const struct core *core, uint64_t node);
bool voters_depend_on(const struct core *core, uint64_t node);

#endif
