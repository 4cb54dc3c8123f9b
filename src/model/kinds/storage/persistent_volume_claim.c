/* core/v1 PersistentVolumeClaim: storage that outlives the pods which use it. */
#include "base/array.h"
#include "model/object/volume.h"
#include "model/units/quantity.h"
#include "src/model/kinds/common.h"

static uint64_t size_of(const json_t *claim)
{
    uint64_t bytes = 0;
    (void)model_quantity_parse_whole(field_text(claim, "spec.resources.requests.storage"), &bytes);
    return bytes;
}

/* Allows a PVC's storage request to grow, and rejects other changes to its spec, as Kubernetes
 * does. */
static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char *const fixed[] = {"accessModes",  "selector",   "storageClassName",
                                        "volumeMode",   "volumeName", "dataSource",
                                        "dataSourceRef"};
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec");
    for (size_t i = 0; i < ARRAY_LENGTH(fixed); i++) {
        const json_t *was = json_object_get(json_object_get(before, "spec"), fixed[i]);
        const json_t *is = json_object_get(json_object_get(after, "spec"), fixed[i]);
        if (was != is && !json_equal(was, is))
            model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                               "%s is immutable; create a new claim and copy the data", fixed[i]);
    }
    if (size_of(after) < size_of(before))
        model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                           "the storage request cannot be decreased");
}

static void fill_status(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, field_at(object, "metadata.deletionTimestamp") != NULL
                                     ? "Terminating"
                                     : field_text(object, "status.phase"));
}

static void fill_modes(const json_t *object, struct model_cell *cell)
{
    model_cell_access_modes(field_at(object, "status.accessModes"), cell);
}

static const struct model_column columns[] = {
    {"Status", "string", false, fill_status, NULL},
    {"Volume", "string/blank", false, NULL, "spec.volumeName"},
    {"Capacity", "string/blank", false, NULL, "status.capacity.storage"},
    {"Access Modes", "string/blank", false, fill_modes, NULL},
    {"StorageClass", "string/blank", false, NULL, "spec.storageClassName"},
    {"VolumeAttributesClass", "string", false, model_cell_attributes_class, NULL},
    MODEL_COLUMN_AGE,
    {"VolumeMode", "string", true, NULL, "spec.volumeMode"},
};

const struct model_kind_info model_kind_persistentvolumeclaim = {
    .kind = MODEL_KIND_PERSISTENTVOLUMECLAIM,
    MODEL_CORE_V1,
    .name = "PersistentVolumeClaim",
    .plural = "persistentvolumeclaims",
    .singular = "persistentvolumeclaim",
    .short_name = "pvc",
    .namespaced = true,
    .writable = true,
    .affects_placement = true,
    .owns_volume_data = true,
    .schema = &model_schema_persistent_volume_claim,
    .check_update = check_update,
    MODEL_LIST(columns),
};
