/* Stores objects a second time, so that a single node survives a damaged page (docs/adr/0312). The
 * copy is in another table, and changes in the same commit. ConfigMaps and Secrets have none,
 * because they can be most of the state, and a node can run without them. */
#ifndef SHOAL_AGENT_STATE_SECOND_COPIES_H
#define SHOAL_AGENT_STATE_SECOND_COPIES_H

#include "disk/disk.h"

/* Adds the change of the copy to `batch`, for a change of DISK_OBJECTS. An empty value deletes. */
void copies_follow(struct disk_batch *batch, struct bytes key, struct bytes value);
/* Adds the copies that a new, restored or repaired file lacks to `batch`. Fails like `disk_each`.
 */
int copies_fill(struct disk *disk, struct disk_batch *batch, struct error *error);

/* Returns true if every object that needs a copy has one. `lost` is the result of `disk_losses`. */
bool copies_are_complete(struct disk *disk, uint32_t lost);
/* Adds a change to `batch` that makes the next `copies_fill` write all copies again. */
void copies_invalidate(struct disk_batch *batch);
/* Like `disk_get`, for the copy of the object `key`. Returns false if there is none. */
bool copies_get(struct disk *disk, struct bytes key, struct buf *ret_value);
/* Returns false if a key of DISK_COPIES belongs to a record of DISK_META. Otherwise `ret_key` is
 * the object's key, within `copy_key`. It is empty for the mark that the copies are complete. */
bool copies_parse_key(struct bytes copy_key, struct bytes *ret_key);

#endif
