/* The archive holds deletions that are no longer in the digest (proto/state.md 4): old tombstones,
 * and the serials of objects whose tombstones were dropped. A stored object that matches such a
 * serial is set aside: removed, with a copy kept. */
#ifndef SHOAL_STORE_ARCHIVE_H
#define SHOAL_STORE_ARCHIVE_H

#include "store/objects.h"

/* Returns a hash that is equal on nodes with the same archive, or 0 if it is empty. O(1). */
uint64_t store_archive_hash(const struct store *store);
/* Appends a request for the archive page that starts at `from`. A zeroed cursor requests the first
 * page. */
void store_put_archive_query(const struct store *store, const struct wire_archive_cursor *from,
                             struct buf *out);
/* Appends the response to `query`. The peer passes its tombstones to `store_apply` and its serials
 * to `store_take_deleted_serials`. */
void store_put_archive_page(const struct store *store, const struct wire_archive_query *query,
                            struct buf *stream);
/* Merges deleted serials from a peer. Sets only the `persists` of `ret_change`. Call
 * `store_sweep_deleted` afterward. */
void store_take_deleted_serials(struct store *store, const struct wire_deleted_serials *serials,
                                struct store_change *ret_change);
/* Loads a record of `EFFECT_TABLE_META`, ignoring the keys of other modules. Returns false if it
 * does not decode. */
bool store_restore_meta(struct store *store, struct bytes key, struct bytes payload);

size_t store_serial_ranges_count(const struct store *store);

/* ---- Objects that were set aside */

/* Limits on the copies kept of set-aside objects. Further objects are removed without a copy. */
#define STORE_SET_ASIDE_MAX       4096
#define STORE_SET_ASIDE_BYTES_MAX ((size_t)32 << 20)

bool store_sweep_is_due(const struct store *store);
/* Scans at most `*budget` entries for an object whose serial is deleted, and reduces `*budget`.
 * Returns true if it set one aside, which `ret_change` reports like a deletion. */
bool store_sweep_deleted(struct store *store, size_t *budget, struct store_change *ret_change);

size_t store_set_aside_count(const struct store *store);
/* Returns the object at `index` in key order. `index` must be below the count. */
const struct store_object *store_set_aside_at(const struct store *store, size_t index);
/* Returns NULL if no object with this key was set aside. */
const struct store_object *store_set_aside_find(const struct store *store, const char *key);
/* Discards the copy of `key`, or all copies if `key` is "". Sets only `ret_change->persists`, the
 * disk writes to make. */
void store_set_aside_discard(struct store *store, const char *key, struct store_change *ret_change);

#endif
