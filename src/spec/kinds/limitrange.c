/* core/v1 LimitRange: bounds and defaults for the resources of containers and pods in a namespace
 * (spec/limitrange.h). */
#include <string.h>

#include "../amounts.h"
#include "base/jsontext.h"
#include "common.h"

static const char *const types[] = {"Container", "Pod", "PersistentVolumeClaim", NULL};

/* Follows SetDefaults_LimitRangeItem in Kubernetes: default falls back to max, and defaultRequest
 * to default and then min. */
static void settle_defaults(json_t *item)
{
    static const char *const steps[][2] = {
        {"max", "default"}, {"default", "defaultRequest"}, {"min", "defaultRequest"}};
    for (size_t i = 0; i < SPEC_COUNT(steps); i++) {
        const char *name = NULL;
        json_t *amount = NULL;
        json_t *to = json_object_get(item, steps[i][1]);
        json_object_foreach(json_object_get(item, steps[i][0]), name, amount)
        {
            if (to == NULL) {
                to = spec_json_made(json_object());
                spec_json_put(item, steps[i][1], to);
            }
            if (json_object_get(to, name) == NULL)
                spec_json_put(to, name, json_incref(amount));
        }
    }
}

/* Checks that no amount in `low` exceeds the same amount in `high`. */
static void check_order(struct spec_checker *checker, const json_t *item,
                        const struct spec_path *path, const char *low, const char *high)
{
    const char *name = NULL;
    json_t *amount = NULL;
    json_object_foreach(json_object_get(item, low), name, amount)
    {
        const json_t *other = json_object_get(json_object_get(item, high), name);
        if (other != NULL && spec_amount_milli(amount) > spec_amount_milli(other))
            spec_check_report(checker, SPEC_PATH_MAP_KEY(SPEC_PATH_KEY(path, low), name),
                              SPEC_REASON_INVALID, "%s exceeds %s, which is %s", json_text(amount),
                              high, json_text(other));
    }
}

static void check_item(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    static const char *const orders[][2] = {{"min", "defaultRequest"},
                                            {"min", "default"},
                                            {"defaultRequest", "default"},
                                            {"defaultRequest", "max"},
                                            {"default", "max"}};
    static const char *const defaults[] = {"default", "defaultRequest"};
    const char *type = spec_json_text(object, "type");
    if (type == NULL)
        return;
    bool container = strcmp(type, "Container") == 0;
    for (size_t i = 0; i < SPEC_COUNT(defaults) && !container; i++)
        if (json_object_get(object, defaults[i]) != NULL)
            spec_check_report(checker, SPEC_PATH_KEY(path, defaults[i]), SPEC_REASON_FORBIDDEN,
                              "is allowed only when type is Container");
    check_order(checker, object, path, "min", "max");
    if (!spec_check_clean(checker))
        return;
    if (container)
        settle_defaults(object);
    for (size_t i = 0; i < SPEC_COUNT(orders); i++)
        check_order(checker, object, path, orders[i][0], orders[i][1]);
}

#define AMOUNTS(name_)                                                                             \
    {                                                                                              \
        .name = (name_), .type = SPEC_TYPE_QUANTITY, .shape = SPEC_SHAPE_MAP,                      \
        .key_format = SPEC_FORMAT_AMOUNT, .keep_zero = true                                        \
    }

static const struct spec_schema_field item_fields[] = {
    {.name = "type", .type = SPEC_TYPE_STRING, .values = types, .required = true},
    AMOUNTS("max"),
    AMOUNTS("min"),
    AMOUNTS("default"),
    AMOUNTS("defaultRequest"),
    {.name = "maxLimitRequestRatio",
     .type = SPEC_TYPE_QUANTITY,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_AMOUNT,
     .milli = true},
};
static const struct spec_schema_object schema_item = {"LimitRangeItem", item_fields,
                                                      SPEC_COUNT(item_fields), check_item};

static const struct spec_schema_field spec_fields[] = {
    {.name = "limits",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_item,
     .items_max = 10, /* Each is checked for every container. */
     .required = true},
};
static const struct spec_schema_object schema_spec = {"LimitRangeSpec", spec_fields,
                                                      SPEC_COUNT(spec_fields), NULL};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .required = true},
};
static const struct spec_schema_object schema = {"LimitRange", fields, SPEC_COUNT(fields), NULL};

static const struct spec_column columns[] = {SPEC_COLUMN_AGE};

const struct spec_kind_info spec_kind_limitrange = {
    .kind = SPEC_KIND_LIMITRANGE,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "LimitRange",
    .plural = "limitranges",
    .singular = "limitrange",
    .short_name = "limits",
    .namespaced = true,
    .writable = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
