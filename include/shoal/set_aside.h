/*
 * Objects that this node set aside: they were deleted while it was away, so long ago that no
 * tombstone is left (docs/adr/0066). They have no effect and are not replicated. See
 * BRAIN_SET_ASIDE_RESTORE and BRAIN_SET_ASIDE_DISCARD.
 */
#ifndef SHOAL_SET_ASIDE_H
#define SHOAL_SET_ASIDE_H

#include "shoal/brain.h"

/* Visits them in key order. The objects are valid until the next brain_step. */
void brain_each_set_aside(const struct brain *brain, brain_object_visit visit, void *context);

/* Returns a hash that is equal on nodes that remember the same old deletions. */
uint64_t brain_archive_hash(const struct brain *brain);

#endif
