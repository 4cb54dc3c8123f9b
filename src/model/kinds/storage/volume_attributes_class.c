/* storage.k8s.io/v1 VolumeAttributesClass: settings of a CSI volume that can change after it is
 * provisioned. Only the driver's sidecars read it. */
#include "src/model/kinds/common.h"

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char why[] = "create another class, and name it in the PVC";
    model_check_fixed(checker, before, after, "driverName", MODEL_REASON_FORBIDDEN, why);
    model_check_fixed(checker, before, after, "parameters", MODEL_REASON_FORBIDDEN, why);
}

static const struct model_column columns[] = {
    {"DriverName", "string", false, NULL, "driverName"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_volumeattributesclass = {
    .kind = MODEL_KIND_VOLUMEATTRIBUTESCLASS,
    MODEL_GROUP_VERSION("storage.k8s.io", "v1"),
    .name = "VolumeAttributesClass",
    .plural = "volumeattributesclasses",
    .singular = "volumeattributesclass",
    .short_name = "vac",
    .writable = true,
    .check_update = check_update,
    .schema = &model_schema_volume_attributes_class,
    MODEL_LIST(columns),
};
