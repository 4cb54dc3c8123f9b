/* The merge step of server-side apply. Maps and lists are merged according to the schema, and other
 * values are replaced. */
#include <stdint.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "model/patch/patch.h"
#include "model/schema/limits.h"
#include "src/model/encoding/json/json.h"
#include "src/model/patch/fields.h"
#include "src/model/patch/list_index.h"

static json_t *merge_value(json_t *live, json_t *config, const struct model_schema_field *field);

/* For each item of `config`, finds its position in `live`, or SIZE_MAX. A duplicate counts as a new
 * item, so that validation sees it. Free the result with `mem_free`. */
static size_t *match_items(const json_t *live, const json_t *config, struct list_index *listed,
                           const struct model_schema_field *field)
{
    size_t *matches = MEM_NEW_ARRAY(size_t, json_array_size(config) + 1);
    struct list_index index;
    list_index_init(&index, live, field, LIST_KEYS_ALL);
    for (size_t i = 0; i < json_array_size(config); i++) {
        const json_t *item = json_array_get(config, i);
        matches[i] = list_index_find(listed, item) == i ? list_index_find(&index, item) : SIZE_MAX;
    }
    list_index_fini(&index);
    return matches;
}

/* Puts the items of `config` in its order. As in Kubernetes, the other items of `live` come as
 * early as possible without passing an item that both lists have. */
static json_t *merge_items(const json_t *live, const json_t *config,
                           const struct model_schema_field *field)
{
    const struct model_schema_field single = fields_item(field);
    size_t count = json_array_size(config), shared = 0, passed = 0;
    json_t *merged = model_json_require(json_array());
    struct list_index listed;
    list_index_init(&listed, config, field, LIST_KEYS_ALL);
    MEM_AUTO size_t *matches = match_items(live, config, &listed, field);
    for (size_t i = 0; i <= count; i++) {
        while (shared < count && (shared < i || matches[shared] == SIZE_MAX))
            shared++;
        size_t stop = shared < count ? matches[shared] : SIZE_MAX;
        for (; passed < json_array_size(live) && passed != stop; passed++)
            if (list_index_find(&listed, json_array_get(live, passed)) == SIZE_MAX)
                model_json_push(merged, json_incref(json_array_get(live, passed)));
        if (i < count)
            model_json_push(merged, merge_value(json_array_get(live, matches[i]),
                                                json_array_get(config, i), &single));
    }
    list_index_fini(&listed);
    return merged;
}

static void merge_members(json_t *object, json_t *config, const struct model_schema_field *field)
{
    JSON_OBJECT_FOREACH (key, value, config) {
        json_t *merged =
            merge_value(json_object_get(object, key), value, fields_member(field, key));
        model_json_put(object, key, merged);
    }
}

/* Returns the merged value as a new reference. It may be `live`, changed in place. */
static json_t *merge_value(json_t *live, json_t *config, const struct model_schema_field *field)
{
    enum fields_kind kind = fields_kind_of(field, config);
    if (kind == FIELDS_LIST && json_is_array(live))
        return merge_items(live, config, field);
    if (kind != FIELDS_MAP || !json_is_object(live))
        return model_json_require(model_json_copy(config));
    merge_members(live, config, field);
    return json_incref(live);
}

void model_patch_apply(json_t *document, json_t *config, const struct model_schema_object *schema)
{
    const struct model_schema_field root = fields_root(schema);
    model_json_prepare();
    merge_members(document, config, &root);
}

static size_t count_named(json_t *object, const struct model_schema_object *schema)
{
    size_t count = 0;
    JSON_OBJECT_FOREACH (key, value, object) {
        const struct model_schema_field *field = model_schema_find(schema, key);
        if (field != NULL && field->merge_key != NULL)
            count += json_array_size(value);
        if (field == NULL || field->object == NULL)
            continue;
        count += count_named(value, field->object);
        JSON_ARRAY_FOREACH (item, value)
            count += count_named(item, field->object);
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
