/* Serials of objects, and the set of deleted ones (proto/state.md 4.1 and 4.2). */
#ifndef SHOAL_STORE_OBJECTS_EXPIRED_TOMBSTONES_H
#define SHOAL_STORE_OBJECTS_EXPIRED_TOMBSTONES_H

#include "src/core/store/store_internal.h"

/* The size of one serial in `other_serials`. */
#define SERIAL_BYTES 16

struct serial_range {
    uint64_t epoch, first, last;
};

void serials_init(struct store *store);
void serials_fini(struct store *store);

/* Sets the serials of `object`, the next version after `current` (NULL for a creation). If it is a
 * tombstone, it may point into `space` afterward. */
void serials_stamp(const struct store *store, const struct version *current,
                   struct wire_object *object,
                   uint8_t space[static WIRE_OBJECT_OTHER_SERIALS_BYTES_MAX]);
/* Notes a version from a peer, so that this node does not assign its serial again. */
void serials_observe(struct store *store, const struct version *version);

/* Marks a tombstone's serials as deleted before it is dropped. */
void serials_remember(struct store *store, const struct version *tombstone);
/* Adds a range to the deleted serials, and persists the change. Ignores an empty range. */
void serials_add(struct store *store, struct serial_range range);
/* Returns the ID of the deleted range that contains the version's serial, or `INDEX_NONE`. */
uint32_t serials_find(const struct store *store, const struct version *version);
/* Appends range `id` as a `deleted_serials` message. */
void serials_put_range(const struct store *store, uint32_t id, struct buf *out);
/* Returns the position of the first range that ends at or after `serial`. */
struct index_at serials_lower(const struct store *store, struct serial serial);
struct wire_serial_range serials_range(const struct store *store, uint32_t id);
void serials_validate(const struct store *store);

#endif
