/* Caches the table entries sent to the ingress proxy, grouped by object. A change then sends only
 * the difference, and a restarted proxy can get the full table. Only reverse DNS names may belong
 * to several objects (ptr_records.h). Performs no I/O. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_TABLE_CACHE_H
#define SHOAL_AGENT_INGRESS_PROXY_TABLE_CACHE_H

#include "base/buf.h"

/* Maximum size of one group's frames, enough for about 50,000 pods behind headless Services.
 * Objects are in the same group if their names match up to the last '/', such as a namespace's
 * Services. */
#define TABLE_CACHE_GROUP_BYTES_MAX ((size_t)16 << 20)

struct table_cache;

struct table_cache *table_cache_new(void);
void table_cache_free(struct table_cache *cache); /* Accepts NULL. */

/* Marks the object's frames for rebuilding. */
void table_cache_mark(struct table_cache *cache, const char *object);
/* Returns the object that has waited longest for a rebuild, or NULL. The name is valid until
 * `table_cache_set` is called for it. */
const char *table_cache_marked(const struct table_cache *cache);
/* Checks that an object's frames fit in its group's budget; call it before `table_cache_set`. If
 * not, empties `frames` and returns false. The object is then rebuilt when space becomes free. */
bool table_cache_admit(struct table_cache *cache, const char *object, struct buf *frames);
/* Clears the object's rebuild mark and takes ownership of its new frames. Appends to `changes` the
 * new and changed entries, then an empty entry for each removed one. O(n log n) in the number of
 * frames. */
void table_cache_set(struct table_cache *cache, const char *object, struct buf *frames,
                     struct buf *changes);

/* Returns the size of the largest group, or the limit if any group has rejected an object.
 * O(groups). */
size_t table_cache_largest_bytes(struct table_cache *cache);

/* Returns true if an object whose name starts with `prefix` has frames. O(log n). */
bool table_cache_has_prefix(const struct table_cache *cache, const char *prefix);

/* To get all frames, call `table_cache_rewind` and then `table_cache_next` until it returns
 * false. */
void table_cache_rewind(struct table_cache *cache);
bool table_cache_next(struct table_cache *cache, struct buf *frames);

#endif
