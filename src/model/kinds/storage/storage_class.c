/* storage.k8s.io/v1 StorageClass: sets how PVCs of this class are bound
 * (model/object/storage_class.h) and their default settings (model/object/volume_policy.h).
 * Unless the provisioner is a CSI driver, data is stored on a node's disk. */
#include "model/object/storage_class.h"
#include "src/model/kinds/common.h"

#define REASON_LOCAL_DISK                                                                          \
    "the provisioner is not a CSI driver, so volumes are directories on a node"

void model_check_storage_class(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    model_check_ratcheted_format(checker, object, "provisioner", MODEL_FORMAT_ANNOTATION, path);
    const json_t *parameters = json_object_get(object, "parameters");
    const struct model_path *at = MODEL_PATH_KEY(path, "parameters");
    const size_t settings_count = model_check_volume_policy(checker, parameters, at);
    if (model_provisioner_is_external(field_text(object, "provisioner"))) {
        if (settings_count > 0)
            model_check_warn(checker, at, "the settings of Shoal do not apply to a CSI driver");
        return;
    }
    if (settings_count < json_object_size(parameters) && checker->unknown == MODEL_UNKNOWN_REJECTED)
        model_check_warn(checker, at, "ignored, except for the settings of Shoal: %s",
                         REASON_LOCAL_DISK);
    if (json_object_get(object, "mountOptions") != NULL)
        model_check_warn(checker, MODEL_PATH_KEY(path, "mountOptions"), "ignored: %s",
                         REASON_LOCAL_DISK);
}

void model_check_topology_selector_term(struct model_checker *checker, json_t *object,
                                        const struct model_path *path)
{
    if (json_object_get(object, "matchLabelExpressions") == NULL)
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "matchLabelExpressions"),
                              MODEL_REASON_REQUIRED, "is required");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char why[] = "delete the class and create it again";
    model_check_fixed(checker, before, after, "parameters", MODEL_REASON_FORBIDDEN, why);
    model_check_fixed(checker, before, after, "provisioner", MODEL_REASON_FORBIDDEN, why);
    model_check_fixed(checker, before, after, "reclaimPolicy", MODEL_REASON_FORBIDDEN, why);
    model_check_fixed(checker, before, after, "volumeBindingMode", MODEL_REASON_INVALID, why);
}

static void fill_expansion(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, field_true(object, "allowVolumeExpansion") ? "true" : "false");
}

static const struct model_column columns[] = {
    {"Provisioner", "string", false, NULL, "provisioner"},
    {"ReclaimPolicy", "string", false, NULL, "reclaimPolicy"},
    {"VolumeBindingMode", "string", false, NULL, "volumeBindingMode"},
    {"AllowVolumeExpansion", "string/boolean", false, fill_expansion, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_storageclass = {
    .kind = MODEL_KIND_STORAGECLASS,
    MODEL_GROUP_VERSION("storage.k8s.io", "v1"),
    .name = "StorageClass",
    .plural = "storageclasses",
    .singular = "storageclass",
    .short_name = "sc",
    .writable = true,
    .apply_priority =
        1, /* Apply a class before its PVCs, which would otherwise get a local disk. */
    .affects_placement = true,
    .schema = &model_schema_storage_class,
    .check_update = check_update,
    MODEL_LIST(columns),
};
