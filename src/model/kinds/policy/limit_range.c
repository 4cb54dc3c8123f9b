/* core/v1 LimitRange: bounds and defaults for the resources of containers and pods in a namespace
 * (model/admission/limit_range.h). */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/kinds/common.h"

/* Follows SetDefaults_LimitRangeItem in Kubernetes: `default` falls back to `max`, and
 * `defaultRequest` falls back to `default`, then to `min`. */
static void apply_defaults(json_t *item)
{
    static const char *const steps[][2] = {
        {"max", "default"}, {"default", "defaultRequest"}, {"min", "defaultRequest"}};
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        json_t *to = json_object_get(item, steps[i][1]);
        JSON_OBJECT_FOREACH (name, amount, json_object_get(item, steps[i][0])) {
            if (to == NULL) {
                to = model_json_require(json_object());
                model_json_put(item, steps[i][1], to);
            }
            if (json_object_get(to, name) == NULL)
                model_json_put(to, name, json_incref(amount));
        }
    }
}

/* Checks the amounts in the field `name` against those in `bound`, which is a minimum if it is
 * "min" and a maximum otherwise. */
static void check_bound(struct model_checker *checker, const json_t *item,
                        const struct model_path *path, const char *name, const char *bound)
{
    const bool is_min = string_equal(bound, "min");
    JSON_OBJECT_FOREACH (resource, amount, json_object_get(item, name)) {
        const json_t *other = json_object_get(json_object_get(item, bound), resource);
        if (other != NULL &&
            model_quota_milli(is_min ? other : amount) > model_quota_milli(is_min ? amount : other))
            model_check_report(checker, MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, name), resource),
                               MODEL_REASON_INVALID, "%s %s %s, which is %s", json_text(amount),
                               is_min ? "is less than" : "exceeds", bound, json_text(other));
    }
}

void model_check_limit_range_item(struct model_checker *checker, json_t *object,
                                  const struct model_path *path)
{
    static const char *const bounds[][2] = {{"defaultRequest", "min"},
                                            {"default", "min"},
                                            {"defaultRequest", "default"},
                                            {"defaultRequest", "max"},
                                            {"default", "max"}};
    static const char *const defaults[] = {"default", "defaultRequest"};
    bool container = string_equal(field_text(object, "type"), "Container");
    for (size_t i = 0; i < ARRAY_LENGTH(defaults) && !container; i++)
        if (json_object_get(object, defaults[i]) != NULL)
            model_check_report(checker, MODEL_PATH_KEY(path, defaults[i]), MODEL_REASON_FORBIDDEN,
                               "is allowed only when type is Container");
    check_bound(checker, object, path, "min", "max");
    /* Errors in defaults that its author did not write would confuse the reader of a manifest. */
    if (!container || (model_check_is_manifest(checker) && !model_check_has_no_errors(checker)))
        return;
    apply_defaults(object);
    for (size_t i = 0; i < ARRAY_LENGTH(bounds); i++)
        check_bound(checker, object, path, bounds[i][0], bounds[i][1]);
}

void model_check_limit_range_spec(struct model_checker *checker, json_t *object,
                                  const struct model_path *path)
{
    const json_t *items = json_object_get(object, "limits");
    const struct model_path *list = MODEL_PATH_KEY(path, "limits");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        if (field_find(items, "type", field_text(item, "type")) != item)
            model_check_ratcheted(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "type"),
                                  MODEL_REASON_DUPLICATE, "is already used by another item");
    }
}

static const struct model_column columns[] = {
    {"Created At", "date", false, NULL, "metadata.creationTimestamp"},
};

const struct model_kind_info model_kind_limitrange = {
    .kind = MODEL_KIND_LIMITRANGE,
    MODEL_CORE_V1,
    .name = "LimitRange",
    .plural = "limitranges",
    .singular = "limitrange",
    .short_name = "limits",
    .namespaced = true,
    .writable = true,
    .schema = &model_schema_limit_range,
    MODEL_LIST(columns),
};
