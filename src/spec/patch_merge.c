/* Merge patch (RFC 7386) and Kubernetes' strategic merge patch, which is the same but for lists
 * with a merge key and for keys that begin with '$'. */
#include <string.h>

#include "base/memory.h"
#include "json.h"
#include "spec/field.h"
#include "spec/patch.h"

#define DIRECTIVE     "$patch"
#define RETAIN_KEYS   "$retainKeys"
#define DELETE_PREFIX "$deleteFromPrimitiveList/"
#define ORDER_PREFIX  "$setElementOrder/"

struct merging {
    bool strategic;
    struct error *error;
};

static int merge_object(const struct merging *merging, json_t *object, json_t *patch,
                        const struct spec_schema_object *schema);

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* ---- lists */

/* The index of the item with the same merge key, or of the same text in a set (no key, or "");
 * SIZE_MAX: none. */
static size_t find_item(const json_t *list, const char *merge_key, const json_t *item)
{
    const bool whole = merge_key == NULL || merge_key[0] == '\0';
    const json_t *wanted = whole ? item : json_object_get(item, merge_key);
    for (size_t i = 0; i < json_array_size(list) && wanted != NULL; i++) {
        const json_t *member = json_array_get(list, i);
        const json_t *value = whole ? member : json_object_get(member, merge_key);
        if (value != NULL && json_equal(value, wanted))
            return i;
    }
    return SIZE_MAX;
}

static int merge_item(const struct merging *merging, json_t *list, json_t *item,
                      const struct spec_schema_field *field)
{
    const char *directive = field_text(item, DIRECTIVE);
    if (json_object_get(item, field->merge_key) == NULL)
        return error_set(merging->error, ERROR_INVALID, "an item of %s has no %s, which names it",
                         field->name, field->merge_key);
    size_t index = find_item(list, field->merge_key, item);
    if (strcmp(directive, "delete") == 0)
        return index != SIZE_MAX ? json_array_remove(list, index) : 0;
    if (index != SIZE_MAX && strcmp(directive, "replace") != 0)
        return merge_object(merging, json_array_get(list, index), item, field->object);
    json_t *made = spec_json_made(json_object());
    int result = merge_object(merging, made, item, field->object);
    if (index != SIZE_MAX)
        return json_array_set_new(list, index, made) | result;
    spec_json_push(list, made);
    return result;
}

static int merge_list(const struct merging *merging, json_t *list, json_t *patch,
                      const struct spec_schema_field *field)
{
    for (size_t i = 0; i < json_array_size(patch); i++) {
        const json_t *item = json_array_get(patch, i);
        bool alone =
            json_object_size(item) == 1 && strcmp(field_text(item, DIRECTIVE), "replace") == 0;
        if (alone) /* {$patch: replace} as an item: the others are the whole list */
            (void)json_array_clear(list);
    }
    for (size_t i = 0; i < json_array_size(patch); i++) {
        json_t *item = json_array_get(patch, i);
        if (json_object_size(item) == 1 && json_object_get(item, DIRECTIVE) != NULL)
            continue;
        if (merge_item(merging, list, item, field) < 0)
            return -1;
    }
    return 0;
}

/* Items that `order` names come in its order; the others keep their place behind the item that they
 * followed. */
static void sort_list(json_t *list, const json_t *order, const char *merge_key)
{
    size_t next = 0;
    for (size_t i = 0; i < json_array_size(order); i++) {
        const json_t *wanted = json_array_get(order, i);
        size_t at = find_item(list, merge_key, wanted);
        if (at == SIZE_MAX)
            continue;
        if (at < next) { /* it stands before one that it has to follow */
            json_t *item = json_incref(json_array_get(list, at));
            (void)json_array_remove(list, at);
            (void)json_array_insert_new(list, next - 1, item);
        } else {
            next = at + 1;
        }
    }
}

/* ---- directives of a map */

static void retain_keys(json_t *object, const json_t *keys)
{
    const char *key = NULL;
    json_t *value = NULL;
    void *next = NULL;
    json_object_foreach_safe(object, next, key, value)
    {
        bool kept = false;
        for (size_t i = 0; i < json_array_size(keys) && !kept; i++) {
            const char *name = json_string_value(json_array_get(keys, i));
            kept = name != NULL && strcmp(name, key) == 0;
        }
        if (!kept)
            (void)json_object_del(object, key);
    }
}

static void delete_items(json_t *list, const json_t *items)
{
    for (size_t i = 0; i < json_array_size(items); i++)
        for (size_t k = json_array_size(list); k-- > 0;)
            if (json_equal(json_array_get(list, k), json_array_get(items, i)))
                (void)json_array_remove(list, k);
}

static const struct spec_schema_field *field_of(const struct spec_schema_object *schema,
                                                const char *name)
{
    return schema != NULL ? spec_schema_find(schema, name) : NULL;
}

/* After everything else: $setElementOrder sorts what is there now. */
static void apply_orders(json_t *object, json_t *patch, const struct spec_schema_object *schema)
{
    const char *key = NULL;
    json_t *value = NULL;
    json_object_foreach(patch, key, value)
    {
        if (!has_prefix(key, ORDER_PREFIX))
            continue;
        const char *name = key + strlen(ORDER_PREFIX);
        const struct spec_schema_field *field = field_of(schema, name);
        json_t *list = json_object_get(object, name);
        if (json_is_array(list))
            sort_list(list, value, field != NULL ? field->merge_key : NULL);
    }
}

/* ---- maps */

static int merge_value(const struct merging *merging, json_t *object, const char *key,
                       json_t *value, const struct spec_schema_field *field)
{
    json_t *current = json_object_get(object, key);
    bool merges = merging->strategic && field != NULL && field->merge_key != NULL;
    if (json_is_null(value)) {
        (void)json_object_del(object, key);
        return 0;
    }
    if (json_is_object(value)) {
        if (!json_is_object(current)) {
            current = spec_json_made(json_object());
            spec_json_put(object, key, current);
        }
        return merge_object(merging, current, value, field != NULL ? field->object : NULL);
    }
    if (json_is_array(value) && merges) {
        if (!json_is_array(current)) {
            current = spec_json_made(json_array());
            spec_json_put(object, key, current);
        }
        if (field->object != NULL)
            return merge_list(merging, current, value, field);
        for (size_t i = 0; i < json_array_size(value); i++)
            if (find_item(current, NULL, json_array_get(value, i)) == SIZE_MAX)
                spec_json_push(current, json_incref(json_array_get(value, i)));
        return 0;
    }
    spec_json_put(object, key, spec_json_made(json_deep_copy(value)));
    return 0;
}

static int merge_object(const struct merging *merging, json_t *object, json_t *patch,
                        const struct spec_schema_object *schema)
{
    const char *key = NULL;
    json_t *value = NULL;
    const char *directive = merging->strategic ? field_text(patch, DIRECTIVE) : "";
    if (directive[0] != '\0' && strcmp(directive, "replace") != 0 &&
        strcmp(directive, "delete") != 0 && strcmp(directive, "merge") != 0)
        return error_set(merging->error, ERROR_INVALID,
                         "\"%.40s\" is no $patch: replace, delete, merge", directive);
    if (strcmp(directive, "replace") == 0 || strcmp(directive, "delete") == 0)
        (void)json_object_clear(object);
    if (strcmp(directive, "delete") == 0)
        return 0;
    if (merging->strategic && json_object_get(patch, RETAIN_KEYS) != NULL)
        retain_keys(object, json_object_get(patch, RETAIN_KEYS));
    json_object_foreach(patch, key, value)
    {
        bool directs = merging->strategic && key[0] == '$';
        if (directs && has_prefix(key, DELETE_PREFIX))
            delete_items(json_object_get(object, key + strlen(DELETE_PREFIX)), value);
        else if (!directs && merge_value(merging, object, key, value, field_of(schema, key)) < 0)
            return -1;
    }
    if (merging->strategic)
        apply_orders(object, patch, schema);
    return 0;
}

static int merge(json_t *document, json_t *patch, const struct spec_schema_object *schema,
                 bool strategic, struct error *error)
{
    const struct merging merging = {.strategic = strategic, .error = error};
    spec_json_prepare();
    if (!json_is_object(patch))
        return error_set(error, ERROR_INVALID, "a merge patch is a map of fields");
    return merge_object(&merging, document, patch, schema);
}

int spec_patch_merge(json_t *document, json_t *patch, struct error *error)
{
    return merge(document, patch, NULL, false, error);
}

int spec_patch_strategic(json_t *document, json_t *patch, const struct spec_schema_object *schema,
                         struct error *error)
{
    return merge(document, patch, schema, true, error);
}
