/* core/v1 PersistentVolume: the storage behind a PVC. Shoal provisions one when the first pod of an
 * unbound PVC starts. Users create one for an existing directory, and CSI drivers for their
 * volumes. */
#include <string.h>

#include "base/array.h"
#include "model/object/volume.h"
#include "src/model/kinds/common.h"
#include "src/model/volumes/source.h"

void model_check_csi_persistent_volume_source(struct model_checker *checker, json_t *object,
                                              const struct model_path *path)
{
    if (!model_driver_is_external(field_text(object, "driver")) && json_object_size(object) > 2)
        model_check_warn(checker, path,
                         "ignored, except for driver and volumeHandle: the volume is a directory");
}

static const char *const sources[] = {"local", "hostPath", "nfs", "csi"};

void model_check_persistent_volume_spec(struct model_checker *checker, json_t *object,
                                        const struct model_path *path)
{
    bool is_local = json_object_get(object, "local") != NULL;
    const struct model_volume_type *remote = model_volume_remote_type_of(object);
    const json_t *options = json_object_get(object, "mountOptions");
    size_t sources_count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(sources); i++)
        sources_count += json_object_get(object, sources[i]) != NULL;
    model_check_volume_modes(checker, object, path);
    model_check_storage(
        checker, json_object_get(object, "capacity"), MODEL_PATH_KEY(path, "capacity"),
        MODEL_CAUSES(MODEL_AT("capacity", REQUIRED, NULL),
                     MODEL_AT("capacity", NOT_SUPPORTED, "must have the resource storage")),
        MODEL_CAUSES(MODEL_AT("capacity[storage]", INVALID, NULL)));
    model_check_ratcheted_format(checker, object, "storageClassName", MODEL_FORMAT_SUBDOMAIN, path);
    model_check_ratcheted_format(checker, object, "volumeAttributesClassName",
                                 MODEL_FORMAT_SUBDOMAIN, path);
    if (json_object_get(object, "volumeAttributesClassName") != NULL &&
        json_object_get(object, "csi") == NULL)
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "csi"), MODEL_REASON_REQUIRED,
                              "is required for a volume with a volumeAttributesClassName");
    if (sources_count != 1)
        model_check_report(checker, path, MODEL_REASON_REQUIRED,
                           "must have exactly one source: csi, hostPath, local or nfs");
    else if (is_local && json_object_get(object, "nodeAffinity") == NULL)
        model_check_report(
            checker, MODEL_PATH_KEY(path, "nodeAffinity"), MODEL_REASON_REQUIRED,
            "is required for a local volume, to select the node that has the directory");
    if (remote != NULL)
        model_check_mount_options(checker, remote, options, MODEL_PATH_KEY(path, "mountOptions"));
    else if (options != NULL && !model_driver_is_external(field_text(object, "csi.driver")))
        model_check_warn(checker, MODEL_PATH_KEY(path, "mountOptions"),
                         "ignored: mount options do not apply to a local directory");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    const json_t *old = json_object_get(before, "spec"), *new = json_object_get(after, "spec");
    bool is_same = true;
    for (size_t i = 0; i < ARRAY_LENGTH(sources); i++) {
        const json_t *was = json_object_get(old, sources[i]),
                     *is = json_object_get(new, sources[i]);
        is_same = is_same && (was == is || json_equal(was, is));
    }
    if (!is_same)
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec.persistentvolumesource"),
                           MODEL_REASON_FORBIDDEN,
                           "field is immutable; delete the PersistentVolume and create it again");
}

static void fill_modes(const json_t *object, struct model_cell *cell)
{
    model_cell_access_modes(field_at(object, "spec.accessModes"), cell);
}

static void fill_claim(const json_t *object, struct model_cell *cell)
{
    const char *name = field_text(object, "spec.claimRef.name");
    if (name[0] != '\0')
        buf_printf(&cell->text, "%s/%s", field_text(object, "spec.claimRef.namespace"), name);
}

static const struct model_column columns[] = {
    {"Capacity", "string", false, NULL, "spec.capacity.storage"},
    {"Access Modes", "string", false, fill_modes, NULL},
    {"Reclaim Policy", "string", false, NULL, "spec.persistentVolumeReclaimPolicy"},
    {"Status", "string", false, NULL, "status.phase"},
    {"Claim", "string/blank", false, fill_claim, NULL},
    {"StorageClass", "string/blank", false, NULL, "spec.storageClassName"},
    {"VolumeAttributesClass", "string", false, model_cell_attributes_class, NULL},
    {"Reason", "string/blank", false, NULL, "status.reason"},
    MODEL_COLUMN_AGE,
    {"VolumeMode", "string", true, NULL, "spec.volumeMode"},
};

const struct model_kind_info model_kind_persistentvolume = {
    .kind = MODEL_KIND_PERSISTENTVOLUME,
    MODEL_CORE_V1,
    .name = "PersistentVolume",
    .plural = "persistentvolumes",
    .singular = "persistentvolume",
    .short_name = "pv",
    .writable = true,
    .affects_placement = true,
    .schema = &model_schema_persistent_volume,
    .check_update = check_update,
    MODEL_LIST(columns),
};
