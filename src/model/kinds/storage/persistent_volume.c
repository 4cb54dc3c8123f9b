/* core/v1 PersistentVolume: the storage behind a PVC. Shoal provisions one when the first pod of an
 * unbound PVC starts. Users create one for an existing directory, and CSI drivers for their
 * volumes. */
#include <string.h>

#include "kinds/common.h"
#include "model/object/volume.h"
#include "volumes/source.h"

static const struct model_schema_field local[] = {
    {.name = "path", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_PATH, .required = true},
    {.name = "fsType",
     .type = MODEL_TYPE_STRING,
     MODEL_REJECT(
         "block devices are not mounted; mount the device on the node and use its directory")},
};
static const struct model_schema_object schema_local = {"LocalVolumeSource", local,
                                                        MODEL_COUNT(local), NULL};

#define NO_NETWORK "in-tree network storage is limited to nfs; use the storage's CSI driver"

static const struct model_schema_field secret_reference[] = {
    {.name = "name", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN, .required = true},
    {.name = "namespace",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_NAME,
     .required = true},
};
static const struct model_schema_object schema_secret_reference = {
    "SecretReference", secret_reference, MODEL_COUNT(secret_reference), NULL};

static void check_driver(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    if (!model_driver_is_external(field_text(object, "driver")) && json_object_size(object) > 2)
        model_check_warn(checker, path,
                         "ignored, except for driver and volumeHandle: the volume is a directory");
}

static const struct model_schema_field driver[] = {
    MODEL_FIELD_DRIVER("driver"),
    {.name = "volumeHandle", .type = MODEL_TYPE_STRING, .required = true},
    {.name = "readOnly", .type = MODEL_TYPE_BOOL},
    {.name = "fsType", .type = MODEL_TYPE_STRING},
    {.name = "volumeAttributes", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_MAP},
    {.name = "controllerPublishSecretRef", MODEL_OBJECT(schema_secret_reference)},
    {.name = "nodeStageSecretRef", MODEL_OBJECT(schema_secret_reference)},
    {.name = "nodePublishSecretRef", MODEL_OBJECT(schema_secret_reference)},
    {.name = "controllerExpandSecretRef", MODEL_OBJECT(schema_secret_reference)},
    {.name = "nodeExpandSecretRef", MODEL_OBJECT(schema_secret_reference)},
};
static const struct model_schema_object schema_driver = {"CSIPersistentVolumeSource", driver,
                                                         MODEL_COUNT(driver), check_driver};

static const struct model_schema_field affinity[] = {
    {.name = "required", MODEL_OBJECT(model_schema_node_selector)},
};
static const struct model_schema_object schema_affinity = {"VolumeNodeAffinity", affinity,
                                                           MODEL_COUNT(affinity), NULL};

static const char *const sources[] = {"local", "hostPath", "nfs", "csi"};

static void check_spec(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    bool is_local = json_object_get(object, "local") != NULL;
    const struct model_volume_type *remote = model_volume_remote_type_of(object);
    const json_t *options = json_object_get(object, "mountOptions");
    size_t sources_count = 0;
    for (size_t i = 0; i < MODEL_COUNT(sources); i++)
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

#define SOURCE_REJECTED(name_) {.name = (name_), .support = MODEL_REJECTED, .reason = NO_NETWORK}

static const char *const policies[] = {"Retain", "Delete", "Recycle", NULL};

static const struct model_schema_field model_fields[] = {
    {.name = "capacity", .type = MODEL_TYPE_QUANTITY, .shape = MODEL_SHAPE_MAP},
    SOURCE_REJECTED("gcePersistentDisk"),
    SOURCE_REJECTED("awsElasticBlockStore"),
    {.name = "hostPath", MODEL_OBJECT(model_schema_host_path)},
    SOURCE_REJECTED("glusterfs"),
    {.name = "nfs", MODEL_OBJECT(model_schema_nfs)},
    SOURCE_REJECTED("rbd"),
    SOURCE_REJECTED("iscsi"),
    SOURCE_REJECTED("cinder"),
    SOURCE_REJECTED("cephfs"),
    SOURCE_REJECTED("fc"),
    SOURCE_REJECTED("flocker"),
    SOURCE_REJECTED("flexVolume"),
    SOURCE_REJECTED("azureFile"),
    SOURCE_REJECTED("vsphereVolume"),
    SOURCE_REJECTED("quobyte"),
    SOURCE_REJECTED("azureDisk"),
    SOURCE_REJECTED("photonPersistentDisk"),
    SOURCE_REJECTED("portworxVolume"),
    SOURCE_REJECTED("scaleIO"),
    {.name = "local", MODEL_OBJECT(schema_local)},
    SOURCE_REJECTED("storageos"),
    {.name = "csi", MODEL_OBJECT(schema_driver)},
    {.name = "accessModes",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .values = model_access_modes,
     .items_max = 4,
     .if_invalid = MODEL_CAUSES(MODEL_AT("accessModes", NOT_SUPPORTED, NULL))},
    {.name = "claimRef", MODEL_OBJECT(model_schema_object_reference)},
    {.name = "persistentVolumeReclaimPolicy", MODEL_ONE_OF(policies), .default_value = "Retain"},
    {.name = "storageClassName", .type = MODEL_TYPE_STRING},
    {.name = "mountOptions", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_LIST, .items_max = 32},
    {.name = "volumeMode", MODEL_ONE_OF(model_volume_modes), .default_value = "Filesystem"},
    {.name = "nodeAffinity", MODEL_OBJECT(schema_affinity)},
    {.name = "volumeAttributesClassName", .type = MODEL_TYPE_STRING},
};
static const struct model_schema_object schema_spec = {"PersistentVolumeSpec", model_fields,
                                                       MODEL_COUNT(model_fields), check_spec};

static const struct model_schema_field fields[] = {
    MODEL_FIELDS_BEGIN,
    MODEL_FIELD_SPEC(schema_spec),
    MODEL_FIELD_STATUS,
};
static const struct model_schema_object schema = {"PersistentVolume", fields, MODEL_COUNT(fields),
                                                  NULL};

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    const json_t *old = json_object_get(before, "spec"), *new = json_object_get(after, "spec");
    bool is_same = true;
    for (size_t i = 0; i < MODEL_COUNT(sources); i++) {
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
    .schema = &schema,
    .check_update = check_update,
    MODEL_LIST(columns),
};
