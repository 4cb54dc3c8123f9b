/* Decides what may replace an object that is damaged on this node's disk (docs/adr/0291). These
 * functions need no core. A record is an encoded `wire_object`, as on the disk. */
#ifndef SHOAL_REFETCH_H
#define SHOAL_REFETCH_H

#include <stdbool.h>

#include "base/buf.h"

/* Appends a stream message that requests a peer's version. Returns false if the damaged record
 * does not show which version of `key` it was. */
bool refetch_put_query(struct bytes key, struct bytes damaged, struct buf *query);
/* Appends the record in a peer's response, if it has the same version or a later one. */
bool refetch_take_response(struct bytes damaged, struct bytes response, struct buf *replacement);

/* What happens to a record in the history. The disk must end up as after an ordinary merge. */
enum refetch_history { REFETCH_KEEP, REFETCH_DROP, REFETCH_REFUSE };
enum refetch_history refetch_judge_history(struct bytes replacement, struct bytes earlier);

#endif
