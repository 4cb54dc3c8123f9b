/* Pruning and defaulting of custom objects. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/schema/limits.h"
#include "src/model/custom/structural.h"

static const char *const resource_fields[] = {"apiVersion", "kind", "metadata", NULL};

/* ---- Pruning */

static void drop_unknown(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    if (checker != NULL)
        model_check_report(checker, path, MODEL_REASON_UNKNOWN_FIELD, "unknown field");
    json_object_del(object, path->key);
}

static void prune_metadata(struct model_checker *checker, json_t *metadata,
                           const struct model_path *path)
{
    const char *name = NULL;
    json_t *value = NULL;
    void *next = NULL;
    json_object_foreach_safe(metadata, next, name, value)
    {
        if (model_schema_find(&model_schema_object_meta, name) == NULL)
            drop_unknown(checker, metadata, MODEL_PATH_KEY(path, name));
        else if (json_is_null(value))
            json_object_del(metadata, name);
    }
}

/* The items of a list that preserves unknown fields preserve them too. */
static void prune(struct model_checker *checker, const json_t *schema, bool is_resource,
                  bool preserves, json_t *value, const struct model_path *path)
{
    const char *name = NULL;
    json_t *member = NULL;
    void *next = NULL;
    const bool is_embedded = !is_resource && schema_has(schema, X_EMBEDDED);
    preserves = preserves || schema_has(schema, X_PRESERVE);
    for (size_t i = 0; i < json_array_size(value); i++)
        prune(checker, json_object_get(schema, "items"), false, preserves, json_array_get(value, i),
              MODEL_PATH_INDEX(path, i));
    json_object_foreach_safe(value, next, name, member)
    {
        const struct model_path *at = MODEL_PATH_KEY(path, name);
        const json_t *member_schema = schema_member(schema, name);
        if (is_embedded && string_equal(name, "metadata"))
            prune_metadata(checker, member, at);
        else if ((is_resource || is_embedded) && string_in_list(name, resource_fields))
            continue;
        else if (member_schema == NULL && json_object_get(schema, "additionalProperties") == NULL &&
                 !preserves)
            drop_unknown(checker, value, at);
        else if ((json_is_object(member) || json_is_array(member)) &&
                 (member_schema != NULL || !preserves))
            prune(checker, member_schema, false, false, member, at);
    }
}

void structural_prune(struct model_checker *checker, const json_t *schema, bool is_resource,
                      json_t *value, const struct model_path *path)
{
    prune(checker, schema, is_resource, false, value, path);
}

/* ---- Defaulting */

/* A small object with a long list could otherwise expand without bounds. */
struct allowance {
    int64_t values_left, bytes_left, steps_left;
};

static bool is_spent(const struct allowance *allowance)
{
    return allowance->values_left < 0 || allowance->bytes_left < 0 || allowance->steps_left < 0;
}

static void charge(struct allowance *allowance, json_t *value)
{
    allowance->values_left--;
    allowance->bytes_left -= (int64_t)json_string_length(value);
    JSON_ARRAY_FOREACH (item, value)
        charge(allowance, item);
    JSON_OBJECT_FOREACH (name, member, value) {
        allowance->bytes_left -= (int64_t)strlen(name);
        charge(allowance, member);
    }
}

/* Returns a copy of the default if `value` is missing or a forbidden null, and otherwise NULL. */
static json_t *default_for(const json_t *schema, const json_t *value, struct allowance *allowance)
{
    if (is_spent(allowance) ||
        (value != NULL && (!json_is_null(value) || schema_has(schema, "nullable"))))
        return NULL;
    json_t *given = json_object_get(schema, "default");
    if (given != NULL)
        charge(allowance, given);
    return model_json_copy(given);
}

static void add_defaults(const json_t *schema, json_t *value, struct allowance *allowance);

static void default_members(const json_t *schema, json_t *object, struct allowance *allowance)
{
    const char *name = NULL;
    json_t *member = NULL;
    void *next = NULL;
    json_object_foreach(json_object_get(schema, "properties"), name, member)
    {
        allowance->steps_left -= 16 + (int64_t)strlen(name) / 8;
        if (json_object_get(member, "default") != NULL && json_object_get(object, name) == NULL)
            json_object_set_new(object, name, default_for(member, NULL, allowance));
    }
    json_object_foreach_safe(object, next, name, member)
    {
        const json_t *member_schema = schema_member(schema, name);
        json_t *replacement = default_for(member_schema, member, allowance);
        if (replacement != NULL)
            model_json_put(object, name, member = replacement);
        if (member_schema != NULL && json_is_null(member) && !schema_has(member_schema, "nullable"))
            json_object_del(object, name);
        else
            add_defaults(member_schema, member, allowance);
    }
}

static void add_defaults(const json_t *schema, json_t *value, struct allowance *allowance)
{
    if (schema == NULL || is_spent(allowance))
        return;
    if (json_is_object(value))
        default_members(schema, value, allowance);
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *items = json_object_get(schema, "items");
        json_array_set_new(value, i, default_for(items, json_array_get(value, i), allowance));
        add_defaults(items, json_array_get(value, i), allowance);
    }
}

bool structural_default(const json_t *schema, json_t *value)
{
    struct allowance allowance = {.values_left = MODEL_OBJECT_VALUES_MAX,
                                  .bytes_left = MODEL_OBJECT_BYTES_MAX,
                                  .steps_left = STRUCTURAL_STEPS_MAX};
    add_defaults(schema, value, &allowance);
    return !is_spent(&allowance);
}
