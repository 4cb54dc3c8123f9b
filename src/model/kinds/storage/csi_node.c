/* storage.k8s.io/v1 CSINode: the CSI drivers that have registered on the node of the same name. */
#include "base/json_foreach.h"
#include "src/model/kinds/common.h"

void model_check_csi_node_spec(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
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
    .schema = &model_schema_csi_node,
    MODEL_LIST(columns),
};
