/* Searches, sorts and joins JSON lists. NULL counts as an empty list, and an item that is not a
 * string as "". For modules that use jansson. */
#ifndef SHOAL_BASE_JSON_LIST_H
#define SHOAL_BASE_JSON_LIST_H

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"

/* Returns the index of the first item that is `text`, or the list's size. */
static inline size_t json_list_index(const json_t *list, const char *text)
{
    size_t i = 0;
    while (i < json_array_size(list) && !string_equal(json_text(json_array_get(list, i)), text))
        i++;
    return i;
}

static inline bool json_list_has(const json_t *list, const char *text)
{
    return json_list_index(list, text) < json_array_size(list);
}

/* Returns true if an item of any type equals `value`. */
static inline bool json_list_has_value(const json_t *list, const json_t *value)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_equal(json_array_get(list, i), value))
            return true;
    return false;
}

struct json_sort_item {
    json_t *value;
    int (*compare)(const json_t *a, const json_t *b);
};

static inline int json_compare_sort_items(const void *left, const void *right)
{
    const struct json_sort_item *a = left, *b = right;
    return a->compare(a->value, b->value);
}

static inline int json_compare_texts(const json_t *a, const json_t *b)
{
    return strcmp(json_text(a), json_text(b));
}

/* Sorts in place. `compare` returns what strcmp(3) does. Its arguments have a type, so that the
 * compiler rejects a function that was meant for another kind of array. */
static inline void json_list_sort(json_t *list, int (*compare)(const json_t *a, const json_t *b))
{
    size_t count = json_array_size(list);
    struct json_sort_item *items = MEM_NEW_ARRAY(struct json_sort_item, count + 1);
    for (size_t i = 0; i < count; i++)
        items[i] = (struct json_sort_item){json_incref(json_array_get(list, i)), compare};
    qsort(items, count, sizeof(items[0]), json_compare_sort_items);
    for (size_t i = 0; i < count; i++)
        json_array_set_new(list, i, items[i].value);
    mem_free(items);
}

/* Appends the member `key` of each item to `text`, or the item itself if `key` is NULL. */
static inline void json_list_join(const json_t *list, const char *key, const char *separator,
                                  struct buf *text)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        buf_printf(text, "%s%s", i > 0 ? separator : "",
                   json_text(key != NULL ? json_object_get(item, key) : item));
    }
}

#endif
