/* An ordered set of item IDs, stored as a sorted sequence of short runs (a two-level B+ tree).
 * Iteration follows the comparator only. A *probe* is the key that a search looks for.
 *
 * A red-black tree node takes 32 bytes, so the four indexes of an assignment would cost 128 bytes
 * instead of about 32. At 100,000 assignments, that is 10 MB of a 25 MB budget (proto/state.md 8).
 *
 * Invariant: no run is empty, and items are strictly ascending. A search takes O(log n)
 * comparisons, each of which reads an item. If the order starts with a hash, interpolation makes
 * that O(1) on average, and only items whose hashes start like the probe's are read. An insertion
 * or removal moves at most `RUN_MAX` IDs, and one in `RUN_MAX` / 2 insertions also moves the list
 * of runs. */
#ifndef SHOAL_STORE_CONTAINERS_INDEX_H
#define SHOAL_STORE_CONTAINERS_INDEX_H

#include <stddef.h>
#include <stdint.h>

#include "store/loops.h"

#define INDEX_NONE UINT32_MAX

/* Compares `probe` with item `id` in a total order, like `strcmp`. */
typedef int (*index_compare)(const void *context, const void *probe, uint32_t id);

/* Functions that return the hash of a probe or an item. The hash is the primary sort key. */
struct index_hash {
    uint64_t (*of_probe)(const void *probe);
    uint64_t (*of_item)(const void *context, uint32_t id);
};

/* Returns the hash for an order that starts with a random UID. NULL sorts first. */
uint64_t index_hash_of_uid(const uint8_t *uid);

struct index_run;

struct index {
    index_compare compare;
    const struct index_hash *hash; /* NULL if the order does not start with a hash. */
    const void *context;
    struct index_run **runs;
    uint64_t *heads; /* The hash of each run's first item, if `hash` is set. */
    /* The result of the last search, if the index has no hash and has had several runs. Most
     * searches are for the same item or the next one, and then take two comparisons. */
    struct index_at *finger;
    size_t runs_count, runs_capacity, heads_capacity;
    uint32_t count;
    uint32_t changes_count; /* Insertions and removals, which invalidate positions. */
};

/* A position in the index. Any change to the index invalidates it. */
struct index_at {
    size_t run;
    uint32_t offset;
};

void index_init(struct index *index, index_compare compare, const void *context);
/* Initializes an index whose items are sorted by hash first. `hash` must outlive the index. */
void index_init_hashed(struct index *index, index_compare compare, const struct index_hash *hash,
                       const void *context);
void index_fini(struct index *index);
/* Inserts an item, which must not be present. */
void index_insert(struct index *index, const void *item, uint32_t id);
/* Removes an item, which must be present with this ID. */
void index_remove(struct index *index, const void *item, uint32_t id);
/* Returns the position of the first item that is not less than `probe`. */
struct index_at index_lower(const struct index *index, const void *probe);
/* The same, but in O(1) if `*hint` is still the result. It may have any value, and is updated. */
struct index_at index_lower_near(const struct index *index, const void *probe,
                                 struct index_at *hint);
/* Returns the item equal to `probe`, or `INDEX_NONE`. */
uint32_t index_find(const struct index *index, const void *probe);
/* Returns the item at `at`, or `INDEX_NONE` at the end. */
uint32_t index_get(const struct index *index, struct index_at at);
struct index_at index_first(void);
struct index_at index_next(const struct index *index, struct index_at at);
/* Returns true if the loop has begun and the index has not changed since `position` was set. */
static inline bool index_holds(const struct index *index, const struct store_position *position)
{
    return position->has_begun && position->changes_count == index->changes_count;
}
/* Returns the position for a loop that begins at `at`. */
struct store_position index_begin(const struct index *index, struct index_at at);
/* Returns the next item of a loop, or `INDEX_NONE`. Requires index_holds(). */
uint32_t index_step(const struct index *index, struct store_position *position);
/* Returns the item before `at`, or `INDEX_NONE` at the beginning. */
uint32_t index_before(const struct index *index, struct index_at at);
/* Returns the last item, or `INDEX_NONE` if the index is empty. */
uint32_t index_last(const struct index *index);

/* Storage in which an `index_probe` function may build the search key of an item. */
union index_space {
    uint64_t words[8];
    const void *pointers[8];
};
typedef const void *(*index_probe)(const void *context, uint32_t id, union index_space *space);
/* Asserts the index's invariants. O(n). */
void index_validate(const struct index *index, index_probe probe);

/* Declares `uint32_t id` for each item in order. The outer `for` runs only once. */
#define INDEX_FOREACH(id, index)                                                                   \
    for (struct index_at id##_at = index_first(), *id##_once = &id##_at; id##_once != NULL;        \
         id##_once = NULL)                                                                         \
        for (uint32_t id; (id = index_get(index, id##_at)) != INDEX_NONE;                          \
             id##_at = index_next(index, id##_at))

#endif
