/*
 * What a node remembers of deletions outside the digest (proto/state.md 4). The archive consists of
 * the old tombstones and of the serials of objects whose tombstones were dropped. An object that
 * this node still holds although its serial is deleted is set aside.
 */
#ifndef SHOAL_STORE_ARCHIVE_H
#define SHOAL_STORE_ARCHIVE_H

#include "store/objects.h"

/* Equal on nodes with the same archive; 0 for an empty one. O(1). */
uint64_t store_archive_hash(const struct store *store);
/* Appends a request for the page of a peer's archive that begins at `from`; zeroed: the first. */
void store_put_archive_query(const struct store *store, const struct wire_archive_cursor *from,
                             struct buf *out);
/* Appends the response. Its tombstones go to the peer's store_apply, its deleted_serials to
 * store_take_deleted_serials. */
void store_put_archive_page(const struct store *store, const struct wire_archive_query *query,
                            struct buf *stream);
/* Only the persists of *ret_change are set. Call store_sweep_deleted afterward. */
void store_take_deleted_serials(struct store *store, const struct wire_deleted_serials *serials,
                                struct store_change *ret_change);
/* Takes a record of EFFECT_TABLE_META from the disk, and ignores the keys of other modules. Returns
 * false if it does not decode. */
bool store_restore_meta(struct store *store, struct bytes key, struct bytes payload);

size_t store_serial_ranges_count(const struct store *store);

/* ---- Objects that were set aside */

/* Beyond these limits, an object whose serial is deleted is removed without a copy. */
#define STORE_SET_ASIDE_MAX       4096
#define STORE_SET_ASIDE_BYTES_MAX ((size_t)32 << 20)

/* Returns true while store_sweep_deleted has work. */
bool store_sweep_is_due(const struct store *store);
/* Searches at most *budget entries for an object whose serial is deleted, and subtracts from
 * *budget. Returns true if it set one aside; *ret_change then reports that like a deletion. */
bool store_sweep_deleted(struct store *store, size_t *budget, struct store_change *ret_change);

size_t store_set_aside_count(const struct store *store);
/* In key order; `index` is below the count. */
const struct store_object *store_set_aside_at(const struct store *store, size_t index);
/* Returns NULL if no object with this key was set aside. */
const struct store_object *store_set_aside_find(const struct store *store, const char *key);
/* Discards the copy, if there is one; "" discards all. Only the persists of *ret_change are set. */
void store_set_aside_discard(struct store *store, const char *key, struct store_change *ret_change);

#endif
