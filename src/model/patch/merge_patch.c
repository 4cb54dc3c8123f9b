/* JSON merge patch (RFC 7386) and the Kubernetes strategic merge patch, which adds merge keys for
 * lists and '$' directives. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/patch/patch.h"
#include "src/model/encoding/json/json.h"
#include "src/model/patch/list_index.h"

#define DIRECTIVE     "$patch"
#define RETAIN_KEYS   "$retainKeys"
#define DELETE_PREFIX "$deleteFromPrimitiveList/"
#define ORDER_PREFIX  "$setElementOrder/"

/* Maximum work (list_index.work_bytes) per patch. Without a limit, a patch could name one container
 * many times and merge its long lists each time. Replacing 3,000 environment variables uses half of
 * the limit. */
#define WORK_BYTES_MAX ((size_t)5 << 20)

struct merging {
    bool strategic;
    size_t work_bytes;
    struct error *error;
};

static int merge_object(struct merging *merging, json_t *object, json_t *patch,
                        const struct model_schema_object *schema);

/* Frees the index and adds its cost to the patch's total. Fails if the total exceeds
 * WORK_BYTES_MAX. */
static int charge(struct merging *merging, struct list_index *index)
{
    merging->work_bytes += index->work_bytes;
    list_index_fini(index);
    if (merging->work_bytes > WORK_BYTES_MAX)
        return error_set(merging->error, ERROR_LIMIT,
                         "the patch merges too many list items; split it, or replace the object");
    return 0;
}

/* ---- Lists */

static bool has_directive(const json_t *item, const char *directive)
{
    return string_equal(field_text(item, DIRECTIVE), directive);
}

static int merge_item(struct merging *merging, json_t *list, struct list_index *index, json_t *item,
                      const struct model_schema_field *field)
{
    size_t at = list_index_find(index, item);
    if (at == SIZE_MAX) {
        at = json_array_size(list);
        list_index_add(index, item, at);
        model_json_push(list, model_json_require(json_object()));
    }
    return merge_object(merging, json_array_get(list, at), item, field->object);
}

/* Applies the patch's deletions. As in Kubernetes, they precede its other changes. {$patch:
 * replace} clears the list. */
static int delete_named(struct merging *merging, json_t *list, const json_t *patch,
                        const struct model_schema_field *field)
{
    struct list_index deleted;
    int result = 0;
    list_index_init(&deleted, NULL, field, LIST_KEYS_FIRST);
    for (size_t i = 0; i < json_array_size(patch) && result == 0; i++) {
        const json_t *item = json_array_get(patch, i);
        bool alone = json_object_size(item) == 1 && json_object_get(item, DIRECTIVE) != NULL;
        if (alone && has_directive(item, "replace"))
            json_array_clear(list);
        else if (!alone && json_object_get(item, field->merge_key) == NULL)
            result =
                error_set(merging->error, ERROR_INVALID, "an item of %s lacks its merge key %s",
                          field->name, field->merge_key);
        else if (!alone && has_directive(item, "delete"))
            list_index_add(&deleted, item, i);
    }
    list_index_remove_from(&deleted, list);
    return charge(merging, &deleted) | result;
}

/* Sort key of a list item. */
struct rank {
    bool is_listed;  /* The order names the item. */
    size_t place;    /* Its position in the order if it is listed, otherwise `position`. */
    size_t position; /* The position in the list of the first item with its key. */
    size_t index;
    json_t *item;
};

static int compare_ranks(const void *a, const void *b)
{
    const struct rank *x = a, *y = b;
    if (x->is_listed != y->is_listed)
        return x->is_listed ? -1 : 1;
    if (x->place != y->place)
        return x->place < y->place ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

/* Puts the items that `order` lists in that order, as Kubernetes does. Any other item comes before
 * the next listed item only if it did so already. The items from `old_count` on are new, and have
 * no such relation, so a patch that lists only a new item puts it first. */
static int sort_list(struct merging *merging, json_t *list, const json_t *order, size_t old_count,
                     const struct model_schema_field *field)
{
    struct list_index positions, places;
    size_t count = json_array_size(list), listed_count = 0;
    MEM_AUTO struct rank *ranks = MEM_NEW_ARRAY(struct rank, count + 1);
    list_index_init(&positions, list, field, LIST_KEYS_FIRST);
    list_index_init(&places, order, field, LIST_KEYS_FIRST);
    for (size_t i = 0; i < count; i++) {
        json_t *item = json_incref(json_array_get(list, i));
        size_t place = list_index_find(&places, item), position = list_index_find(&positions, item);
        bool is_listed = place != SIZE_MAX;
        ranks[i] = (struct rank){is_listed, is_listed ? place : position, position, i, item};
        listed_count += is_listed;
    }
    ARRAY_SORT(ranks, count, compare_ranks);
    for (size_t i = 0, listed = 0, other = listed_count; i < count; i++) {
        bool takes_other = listed == listed_count ||
                           (other < count && ranks[other].position < ranks[listed].position &&
                            ranks[listed].position < old_count);
        json_array_set_new(list, i, ranks[takes_other ? other++ : listed++].item);
    }
    return charge(merging, &positions) | charge(merging, &places);
}

/* `order` is the list's $setElementOrder, or NULL. */
static int merge_list(struct merging *merging, json_t *list, json_t *patch, const json_t *order,
                      const struct model_schema_field *field)
{
    struct list_index index;
    size_t old_count = json_array_size(list);
    /* Allow twice the limit, because a patch may delete every item and add as many new ones. */
    if (json_array_size(patch) > 2 * (size_t)model_schema_items_max(field) + 1)
        return error_set(merging->error, ERROR_LIMIT, "%s may have at most %u items, not %zu",
                         field->name, model_schema_items_max(field), json_array_size(patch));
    if (field->object != NULL && delete_named(merging, list, patch, field) < 0)
        return -1;
    size_t kept_count = json_array_size(list);
    int result = 0;
    list_index_init(&index, list, field, LIST_KEYS_FIRST);
    for (size_t i = 0; i < json_array_size(patch) && result == 0; i++) {
        json_t *item = json_array_get(patch, i);
        if (field->object == NULL && list_index_find(&index, item) == SIZE_MAX) {
            list_index_add(&index, item, json_array_size(list));
            model_json_push(list, json_incref(item));
        } else if (field->object != NULL && json_object_get(item, field->merge_key) != NULL &&
                   !has_directive(item, "delete")) {
            result = merge_item(merging, list, &index, item, field);
        }
    }
    if ((charge(merging, &index) | result) < 0)
        return -1;
    /* With $setElementOrder, Kubernetes treats one new item for each deleted one as old. */
    if (order != NULL)
        return sort_list(merging, list, order, old_count, field);
    return kept_count > 0 ? sort_list(merging, list, patch, kept_count, field) : 0;
}

/* ---- Map directives */

static void retain_keys(json_t *object, const json_t *keys)
{
    json_auto_t *kept = model_json_require(json_object());
    JSON_ARRAY_FOREACH (item, keys) {
        const char *key = json_text(item);
        json_object_set(kept, key, json_object_get(object, key));
    }
    json_object_clear(object);
    json_object_update(object, kept);
}

static int delete_items(struct merging *merging, json_t *list, const json_t *items)
{
    struct list_index deleted;
    list_index_init(&deleted, items, NULL, LIST_KEYS_FIRST);
    list_index_remove_from(&deleted, list);
    return charge(merging, &deleted);
}

static const struct model_schema_field *field_of(const struct model_schema_object *schema,
                                                 const char *name)
{
    return schema != NULL ? model_schema_find(schema, name) : NULL;
}

static bool merges_items(const struct merging *merging, const json_t *value,
                         const struct model_schema_field *field)
{
    return merging->strategic && json_is_array(value) && field != NULL && field->merge_key != NULL;
}

static const json_t *order_of(const json_t *patch, const struct model_schema_field *field)
{
    char key[128];
    TEXT_FORMAT(key, ORDER_PREFIX "%s", field->name);
    return json_object_get(patch, key);
}

/* Applies $setElementOrder to the lists that `merge_list` has not sorted. */
static int apply_orders(struct merging *merging, json_t *object, json_t *patch,
                        const struct model_schema_object *schema)
{
    JSON_OBJECT_FOREACH (key, value, patch) {
        if (!string_has_prefix(key, ORDER_PREFIX))
            continue;
        const char *name = key + strlen(ORDER_PREFIX);
        const struct model_schema_field *field = field_of(schema, name);
        json_t *list = json_object_get(object, name);
        if (json_is_array(list) && !merges_items(merging, json_object_get(patch, name), field) &&
            sort_list(merging, list, value, json_array_size(list), field) < 0)
            return -1;
    }
    return 0;
}

/* ---- Maps */

static int merge_value(struct merging *merging, json_t *object, const json_t *patch,
                       const char *key, const struct model_schema_field *field)
{
    json_t *current = json_object_get(object, key), *value = json_object_get(patch, key);
    if (json_is_null(value)) {
        json_object_del(object, key);
        return 0;
    }
    if (json_is_object(value)) {
        if (!json_is_object(current)) {
            current = model_json_require(json_object());
            model_json_put(object, key, current);
        }
        return merge_object(merging, current, value, field != NULL ? field->object : NULL);
    }
    if (merges_items(merging, value, field)) {
        if (!json_is_array(current)) {
            current = model_json_require(json_array());
            model_json_put(object, key, current);
        }
        return merge_list(merging, current, value, order_of(patch, field), field);
    }
    model_json_put(object, key, model_json_require(model_json_copy(value)));
    return 0;
}

static int merge_object(struct merging *merging, json_t *object, json_t *patch,
                        const struct model_schema_object *schema)
{
    const char *directive = merging->strategic ? field_text(patch, DIRECTIVE) : "";
    if (directive[0] != '\0' && !STRING_IS_ONE_OF(directive, "replace", "delete", "merge"))
        return error_set(merging->error, ERROR_INVALID,
                         "unknown $patch directive \"%.40s\": must be replace, delete or merge",
                         directive);
    if (STRING_IS_ONE_OF(directive, "replace", "delete"))
        json_object_clear(object);
    if (string_equal(directive, "delete"))
        return 0;
    if (merging->strategic && json_object_get(patch, RETAIN_KEYS) != NULL)
        retain_keys(object, json_object_get(patch, RETAIN_KEYS));
    JSON_OBJECT_FOREACH (key, value, patch) {
        bool directs = merging->strategic && key[0] == '$';
        if (directs && string_has_prefix(key, DELETE_PREFIX) &&
            delete_items(merging, json_object_get(object, key + strlen(DELETE_PREFIX)), value) < 0)
            return -1;
        if (!directs && merge_value(merging, object, patch, key, field_of(schema, key)) < 0)
            return -1;
    }
    return merging->strategic ? apply_orders(merging, object, patch, schema) : 0;
}

static int merge(json_t *document, json_t *patch, const struct model_schema_object *schema,
                 bool strategic, struct error *error)
{
    struct merging merging = {.strategic = strategic, .error = error};
    model_json_prepare();
    if (!json_is_object(patch))
        return error_set(error, ERROR_INVALID, "a merge patch must be a JSON object");
    return merge_object(&merging, document, patch, schema);
}

int model_patch_merge(json_t *document, json_t *patch, struct error *error)
{
    return merge(document, patch, NULL, false, error);
}

int model_patch_strategic(json_t *document, json_t *patch, const struct model_schema_object *schema,
                          struct error *error)
{
    return merge(document, patch, schema, true, error);
}
