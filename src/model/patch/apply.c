/* The merge step of server-side apply. Maps and lists are merged according to the schema, other
 * values are replaced, and nothing is removed. */
#include <string.h>

#include "base/memory.h"
#include "encoding/json/json.h"
#include "field_set.h"
#include "model/patch/patch.h"
#include "model/schema/limits.h"

static void merge_fields(json_t *object, json_t *config, const struct model_schema_field *field);

static void merge_strings(json_t *list, const json_t *config)
{
    struct list_index index;
    list_index_init(&index, list, NULL, LIST_KEYS_ALL);
    for (size_t i = 0; i < json_array_size(config); i++) {
        json_t *text = json_array_get(config, i);
        if (list_index_find(&index, text) != SIZE_MAX)
            continue;
        list_index_add(&index, text, json_array_size(list));
        model_json_push(list, json_incref(text));
    }
    list_index_fini(&index);
}

/* Merges list items by key. Items that `config` lists are put in its order, using the positions
 * that they already occupy. New items are appended. Duplicates are kept, so that validation reports
 * them. */
static void merge_items(json_t *list, const json_t *config, const struct model_schema_field *field)
{
    const struct model_schema_field single = {.type = MODEL_TYPE_OBJECT, .object = field->object};
    size_t count = json_array_size(config), places_max = json_array_size(list) + count, next = 0;
    bool *taken = MEM_NEW_ARRAY(bool, places_max);
    json_t *merged = model_json_require(json_array());
    struct list_index index;
    list_index_init(&index, list, field, LIST_KEYS_ALL);
    for (size_t i = 0; i < count; i++) {
        json_t *item = json_array_get(config, i);
        size_t at = fieldset_find_item(&index, list, item, i);
        if (at == SIZE_MAX || taken[at]) {
            at = json_array_size(list);
            model_json_push(list, model_json_require(json_object()));
        }
        taken[at] = true;
        merge_fields(json_array_get(list, at), item, &single);
        model_json_push(merged, json_incref(json_array_get(list, at)));
    }
    for (size_t i = 0; i < json_array_size(list); i++)
        if (taken[i])
            (void)json_array_set(list, i, json_array_get(merged, next++));
    list_index_fini(&index);
    json_decref(merged);
    mem_free(taken);
}

static void merge_value(json_t *object, const char *key, json_t *value,
                        const struct model_schema_field *field)
{
    json_t *current = json_object_get(object, key);
    enum fieldset_kind kind = fieldset_kind_of(field, value);
    if (json_is_object(value) && json_object_size(value) == 0 && json_is_object(current))
        /* Merging "{}" leaves the existing members unchanged. */
        kind = fieldset_kind_of(field, current);
    bool fits = kind == FIELDSET_FIELDS ? json_is_object(current) : json_is_array(current);
    if (kind == FIELDSET_WHOLE) {
        model_json_put(object, key, model_json_require(json_deep_copy(value)));
        return;
    }
    if (!fits) {
        current = model_json_require(kind == FIELDSET_FIELDS ? json_object() : json_array());
        model_json_put(object, key, current);
    }
    if (kind == FIELDSET_FIELDS)
        merge_fields(current, value, field);
    else if (kind == FIELDSET_ITEMS)
        merge_items(current, value, field);
    else
        merge_strings(current, value);
}

static void merge_fields(json_t *object, json_t *config, const struct model_schema_field *field)
{
    const char *key = NULL;
    json_t *value = NULL;
    if (!json_is_object(config))
        return;
    json_object_foreach(config, key, value)
    {
        if (!json_is_null(value))
            merge_value(object, key, value, fieldset_member(field, key));
    }
}

void model_patch_apply(json_t *document, json_t *config, const struct model_schema_object *schema)
{
    const struct model_schema_field root = {.type = MODEL_TYPE_OBJECT, .object = schema};
    model_json_prepare();
    merge_fields(document, config, &root);
}

static size_t count_named(json_t *object, const struct model_schema_object *schema)
{
    size_t count = 0;
    const char *key = NULL;
    json_t *value = NULL;
    json_object_foreach(object, key, value)
    {
        const struct model_schema_field *field = model_schema_find(schema, key);
        if (field != NULL && field->merge_key != NULL)
            count += json_array_size(value);
        if (field == NULL || field->object == NULL)
            continue;
        count += count_named(value, field->object);
        for (size_t i = 0; i < json_array_size(value); i++)
            count += count_named(json_array_get(value, i), field->object);
    }
    return count;
}

int model_patch_apply_fits(json_t *config, const struct model_schema_object *schema,
                           struct error *error)
{
    if (count_named(config, schema) > MODEL_NAMED_ITEMS_MAX)
        return error_set(
            error, ERROR_LIMIT,
            "the object has more than %d variables, ports, mounts and other named items",
            MODEL_NAMED_ITEMS_MAX);
    return 0;
}
