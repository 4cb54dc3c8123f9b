/* The queue of the nodes that need the data of a source (proto/volumes.md 5). The first one
 * reads the source or a complete copy, and each of the others reads from the node before it. The
 * data thus crosses each link once, however many nodes there are. */
#ifndef SHOAL_PLACEMENT_SOURCE_QUEUE_H
#define SHOAL_PLACEMENT_SOURCE_QUEUE_H

#include "model/object/source_copy.h"

/* A node drops a complete copy that has been unused for this long. It also keeps only the
 * PLACE_COPIES_MAX most recently used copies of each namespace. */
#define PLACE_COPY_UNUSED_MS ((uint64_t)7 * 24 * 3600 * 1000)
#define PLACE_COPIES_MAX     32
/* How long a node keeps the record of a copy that is not complete, such as that of a failed
 * download. It is longer than the backoff between attempts, so the next attempt still finds the
 * failure. */
#define PLACE_COPY_FAILED_MS 600000

/* Decides whether the node of `own` downloads the source, reads from another node, or fails because
 * another node's download has. `copies` are the source's records on live nodes, and may include an
 * earlier record of that node. O(n). */
void place_source_plan(const struct model_source_copy *copies, size_t count,
                       const struct model_source_copy *own, struct model_source_plan *ret_plan);

/* Finds other nodes that may already have some of the files that `self` is about to download.
 * Writes up to `nodes_max` different nodes that have a list of files in `copies`, the most recently
 * used first, and returns their number. O(n) for a fixed `nodes_max`. */
size_t place_source_holders(const struct model_source_copy *copies, size_t count, uint64_t self,
                            uint64_t *ret_nodes, size_t nodes_max);

/* Returns true if a node should drop `copies[index]`, because it has been unused for too long or
 * its namespace has too many newer copies. `copies` are all of that node's records. O(n). */
bool place_source_is_expired(const struct model_source_copy *copies, size_t count, size_t index,
                             wall_ms_t now_wall_ms);

#endif
