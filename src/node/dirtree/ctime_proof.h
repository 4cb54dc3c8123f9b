/* Makes the ctime of a file that a pod may be writing proof that its contents are unchanged. */
#ifndef SHOAL_DIRTREE_CTIME_PROOF_H
#define SHOAL_DIRTREE_CTIME_PROOF_H

#include "dirtree/dirtree.h"

/* Requires `dirtree_has_reliable_ctimes`. Makes sure that every write that a following read misses
 * will update the ctime. A write(2) sets the ctime when it starts, so the size from before this
 * call can be outdated although the ctime is not: compare both. Returns -1 with errno on failure.
 */
int settle_contents(int fd);

#endif
