/* Revisions, which clients see as resourceVersion. All revisions share one order. A plain object
 * uses the hlc of its version, and a pod that of its assignment. A workload's revision must
 * increase with its assignments and still identify the version that was read. It therefore combines
 * the milliseconds of the newest change with a hash of the version. */
#ifndef SHOAL_STORE_REVISION_H
#define SHOAL_STORE_REVISION_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the revision of an object whose assignments last changed at `changed_hlc`. */
uint64_t revision_join(uint64_t version_hlc, uint64_t changed_hlc);
/* Returns true if `revision` refers to this version. A revision of another version matches with
 * probability 1/28,672, and only if it was read after this version was written. */
bool revision_matches(uint64_t revision, uint64_t version_hlc);
/* Returns a revision of the same version that is greater than `above`, for a change that has no
 * revision of its own. */
uint64_t revision_raise(uint64_t revision, uint64_t above);

#endif
