/* The queue of the nodes that need the data of a source (proto/volumes.md 5). The first one
 * reads the source or a complete copy, and each of the others reads from the node before it. The
 * data thus crosses each link once, however many nodes there are. */
#ifndef SHOAL_PLACEMENT_SOURCE_QUEUE_H
#define SHOAL_PLACEMENT_SOURCE_QUEUE_H

#include "model/object/source_copy.h"

/* A node keeps a copy for this long after its last use, and this many for each namespace. */
#define PLACE_COPY_UNUSED_MS ((uint64_t)7 * 24 * 3600 * 1000)
#define PLACE_COPIES_MAX     32
/* Longer than the backoff between attempts. */
#define PLACE_COPY_FAILED_MS 600000

/* Decides what the node of `own` does. `copies` are the source's records on live nodes. They may
 * include an earlier record of that node. O(n). */
void place_source_plan(const struct model_source_copy *copies, size_t count,
                       const struct model_source_copy *own, struct model_source_plan *ret_plan);

/* Chooses the other nodes whose files were used last, and returns their number. O(n). */
size_t place_source_holders(const struct model_source_copy *copies, size_t count, uint64_t self,
                            uint64_t *ret_nodes, size_t nodes_max);

/* Returns true if a node should drop `copies[index]`, given all of its records. O(n). */
bool place_source_is_expired(const struct model_source_copy *copies, size_t count, size_t index,
                             wall_ms_t now_wall_ms);

#endif
