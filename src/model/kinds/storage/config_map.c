/* core/v1 ConfigMap: strings and binary data that pods use as environment variables and files. */
#include "base/array.h"
#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "src/model/kinds/common.h"

/* Checks the data size, and that no key is in both data and binaryData: keys become file names. */
void model_check_config_map(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    buf_auto_t binary = BUF_INIT;
    size_t size_bytes = 0;
    JSON_OBJECT_FOREACH (key, value, json_object_get(object, "data"))
        size_bytes += json_string_length(value);
    JSON_OBJECT_FOREACH (key, value, json_object_get(object, "binaryData")) {
        buf_clear(&binary);
        base64_decode(json_text(value), &binary);
        size_bytes += binary.size_bytes;
        if (json_object_get(json_object_get(object, "data"), key) != NULL)
            model_check_report(checker, MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, "data"), key),
                               MODEL_REASON_INVALID, "duplicates a key in binaryData");
    }
    model_check_data_size(checker, size_bytes, path);
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char *const fixed[] = {"data", "binaryData", "immutable"};
    model_check_immutable(checker, before, after, fixed, ARRAY_LENGTH(fixed), "ConfigMap");
}

static void fill_data(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu",
               json_object_size(json_object_get(object, "data")) +
                   json_object_size(json_object_get(object, "binaryData")));
}

static const struct model_column columns[] = {
    {"Data", "string/integer", false, fill_data, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_configmap = {
    .kind = MODEL_KIND_CONFIGMAP,
    MODEL_CORE_V1,
    .name = "ConfigMap",
    .plural = "configmaps",
    .singular = "configmap",
    .short_name = "cm",
    .namespaced = true,
    .keeps_replaced = model_keeps_small,
    .writable = true,
    .holds_data = true,
    .schema = &model_schema_config_map,
    .check_update = check_update,
    MODEL_LIST(columns),
};
