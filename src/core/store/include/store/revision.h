/* Revisions, which clients see as resourceVersion. All revisions share one order. Most objects use
 * the HLC of their version, and pods the HLC of their assignment. A workload's revision must
 * increase when its assignments change, yet still identify the version that was read. It therefore
 * combines the time of the newest change with a hash of the version. */
#ifndef SHOAL_STORE_REVISION_H
#define SHOAL_STORE_REVISION_H

#include <stdint.h>

/* Returns the revision of an object whose assignments last changed at `changed_hlc`. */
uint64_t revision_join(uint64_t version_hlc, uint64_t changed_hlc);
/* Returns true if `revision` refers to this version. A revision of another version that was read
 * after this one was written matches falsely with probability 1/28,672. */
bool revision_matches(uint64_t revision, uint64_t version_hlc);
/* Returns a revision above `above` that identifies the same version. Used for a change that has no
 * revision of its own. */
uint64_t revision_raise(uint64_t revision, uint64_t above);

#endif
