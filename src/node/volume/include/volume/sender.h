/* Computes deltas of a volume for another node (docs/adr/0083). To do so without reading unchanged
 * files, it keeps indexes (dirtree/delta.h) in DATA_DIR/volumes/NAME/indexes: those of its latest
 * scans, and for each peer the last one that it sent and the last one that the peer confirmed. They
 * are only a cache. All of these functions block. */
#ifndef SHOAL_VOLUME_SENDER_H
#define SHOAL_VOLUME_SENDER_H

#include "dirtree/stream.h"
#include "volume/captures.h"
#include "volume/delta.h"

struct volume_sender;

/* Returns the `origin` that a delta of the volume would have, or 0 if its data is missing. Needs no
 * space on the disk. */
uint64_t volume_sender_origin(const char *data_dir, const char *name);

/* Fails with ERROR_NOT_FOUND if the volume's data is missing. `cancelled` may be NULL. */
int volume_sender_open(const char *data_dir, const char *name, uint64_t peer,
                       const atomic_bool *cancelled, struct volume_sender **ret_sender,
                       struct error *error);
void volume_sender_close(struct volume_sender *sender); /* Accepts NULL. */

/* One of these two must succeed first. They select the index of the tree that the peer has, either
 * from the cache or by reading it from the peer. */
bool volume_sender_find_base(struct volume_sender *sender, uint64_t digest);
int volume_sender_read_base(struct volume_sender *sender, uint64_t digest,
                            const struct dirtree_source *source, struct error *error);

/* Indexes a capture of the volume, or its own data if `capture` is NULL. `delta->is_live` says
 * whether pods may be writing to that. Fills in the origin, the digests, `used_bytes` and
 * `is_empty`. */
int volume_sender_scan(struct volume_sender *sender, const struct volume_capture *capture,
                       struct volume_delta *delta, struct error *error);
/* Writes what follows the header of the delta to the scanned tree. */
int volume_sender_send(struct volume_sender *sender, int out_fd, struct error *error);

#endif
