/* storage.k8s.io/v1 CSINode: the CSI drivers that have registered on the node of the same name. */
#include "base/json_foreach.h"
#include "kinds/common.h"

static const struct model_schema_field resources[] = {
    {.name = "count", .type = MODEL_TYPE_INT, .keep_zero = true, .max = INT32_MAX},
};
static const struct model_schema_object schema_resources = {"VolumeNodeResources", resources,
                                                            MODEL_COUNT(resources), NULL};

static const struct model_schema_field driver[] = {
    MODEL_FIELD_DRIVER("name"),
    {.name = "nodeID", .type = MODEL_TYPE_STRING, .required = true, .bytes_max = 256},
    {.name = "topologyKeys",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_QUALIFIED,
     .items_max = 16,
     .if_invalid = MODEL_CAUSES(MODEL_AT("", INVALID, NULL))},
    {.name = "allocatable", MODEL_OBJECT(schema_resources)},
};
static const struct model_schema_object schema_driver = {"CSINodeDriver", driver,
                                                         MODEL_COUNT(driver), NULL};

static void check_spec(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const json_t *drivers = json_object_get(object, "drivers");
    const struct model_path *list = MODEL_PATH_KEY(path, "drivers");
    for (size_t i = 0; i < json_array_size(drivers); i++) {
        const json_t *entry = json_array_get(drivers, i);
        if (field_find(drivers, "name", field_text(entry, "name")) != entry)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "name"),
                               MODEL_REASON_DUPLICATE, "is listed more than once");
    }
}

static const struct model_schema_field model_fields[] = {
    {.name = "drivers", MODEL_OBJECT_LIST(schema_driver), .items_max = 64, .merge_key = "name"},
};
static const struct model_schema_object schema_spec = {"CSINodeSpec", model_fields,
                                                       MODEL_COUNT(model_fields), check_spec};

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    MODEL_FIELD_OPTIONAL_SPEC(schema_spec),
};
static const struct model_schema_object schema = {"CSINode", fields, MODEL_COUNT(fields), NULL};

/* An attacher looks up the node's ID when it detaches a volume. */
static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    JSON_ARRAY_FOREACH (old, field_at(before, "spec.drivers")) {
        const json_t *new =
            field_find(field_at(after, "spec.drivers"), "name", field_text(old, "name"));
        if (new != NULL && !json_equal(old, new))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec.drivers"),
                               MODEL_REASON_INVALID,
                               "field is immutable; remove the driver's entry and add it again");
    }
}

static void fill_drivers(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_array_size(field_at(object, "spec.drivers")));
}

static const struct model_column columns[] = {
    {"Drivers", "integer", false, fill_drivers, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_csinode = {
    .kind = MODEL_KIND_CSINODE,
    MODEL_GROUP_VERSION("storage.k8s.io", "v1"),
    .name = "CSINode",
    .plural = "csinodes",
    .singular = "csinode",
    .writable = true,
    .affects_placement = true,
    .check_update = check_update,
    .schema = &schema,
    MODEL_LIST(columns),
};
