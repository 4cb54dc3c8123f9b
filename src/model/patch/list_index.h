/* Finds the items of a list by their merge keys in constant time, so that merging is linear. */
#ifndef SHOAL_MODEL_PATCH_LIST_INDEX_H
#define SHOAL_MODEL_PATCH_LIST_INDEX_H

#include <jansson.h>

#include "base/buf.h"
#include "model/schema/schema.h"

struct list_index {
    const struct model_schema_field *field; /* If NULL, whole items are compared. */
    size_t keys_max;
    json_t *positions; /* Maps an item's key string to its first position. */
    struct buf name;
    size_t work_bytes; /* Work done so far, in bytes hashed. */
};

enum list_keys {
    LIST_KEYS_FIRST, /* Compare only merge_key, as a strategic merge patch does. */
    LIST_KEYS_ALL,   /* Compare merge_key and merge_also, as server-side apply does. */
};

/* Indexes `list`, which may be any value or NULL. Without `field`, or if it has no merge key, items
 * are compared as a whole. The index keeps no reference to the list. */
void list_index_init(struct list_index *index, const json_t *list,
                     const struct model_schema_field *field, enum list_keys keys);
void list_index_fini(struct list_index *index);

/* Returns the position of the first item with the same keys as `item`, or SIZE_MAX. */
size_t list_index_find(struct list_index *index, const json_t *item);
/* Adds an item to the index, unless an item with the same keys is already there. */
void list_index_add(struct list_index *index, const json_t *item, size_t position);
/* Removes from `list` every item that is in the index, in one pass. */
void list_index_remove_from(struct list_index *index, json_t *list);
/* Returns the name of the list's merge key at `index`, or NULL just past the last one. */
const char *list_key_name(const struct model_schema_field *field, size_t index);
/* Returns the default of a merge key as a new reference, or NULL. */
json_t *list_key_default(const struct model_schema_field *field, const char *name);
/* Returns the merge key `name` of an item. Returns NULL for null and "" too, because validation
 * drops them. */
json_t *list_item_key(const json_t *item, const char *name);

#endif
