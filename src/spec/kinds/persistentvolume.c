/* core/v1 PersistentVolume: the storage behind a PVC. Shoal provisions one when the first pod of an
 * unbound PVC starts. Users write others for existing directories. */
#include <string.h>

#include "common.h"
#include "spec/volume.h"

/* ---- schema */

static const struct spec_schema_field local[] = {
    {.name = "path", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_PATH, .required = true},
    {.name = "fsType",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .reason = "block devices are not mounted; mount the device on the node and use its directory"},
};
static const struct spec_schema_object schema_local = {"LocalVolumeSource", local,
                                                       SPEC_COUNT(local), NULL};

#define NO_NETWORK                                                                                 \
    "nfs is the only network storage; omit the PersistentVolume to provision its claim on "        \
    "a node's disk"

static void check_driver(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *driver = spec_json_text(object, "driver");
    if (driver != NULL && strcmp(driver, SPEC_VOLUME_DRIVER) != 0)
        spec_check_report(checker, path, SPEC_REASON_NOT_SUPPORTED, NO_NETWORK);
}

#define DRIVER_IGNORED(name_)                                                                      \
    {                                                                                              \
        .name = (name_), .support = SPEC_IGNORED, .reason = "a local directory does not use it"    \
    }
static const struct spec_schema_field driver[] = {
    {.name = "driver", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "volumeHandle", .type = SPEC_TYPE_STRING, .required = true},
    DRIVER_IGNORED("readOnly"),
    DRIVER_IGNORED("fsType"),
    DRIVER_IGNORED("volumeAttributes"),
    DRIVER_IGNORED("controllerPublishSecretRef"),
    DRIVER_IGNORED("nodeStageSecretRef"),
    DRIVER_IGNORED("nodePublishSecretRef"),
    DRIVER_IGNORED("controllerExpandSecretRef"),
    DRIVER_IGNORED("nodeExpandSecretRef"),
};
static const struct spec_schema_object schema_driver = {"CSIPersistentVolumeSource", driver,
                                                        SPEC_COUNT(driver), check_driver};

static const struct spec_schema_field affinity[] = {
    {.name = "required", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_node_selector},
};
static const struct spec_schema_object schema_affinity = {"VolumeNodeAffinity", affinity,
                                                          SPEC_COUNT(affinity), NULL};

static void check_spec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    bool is_local = json_object_get(object, "local") != NULL;
    bool is_nfs = json_object_get(object, "nfs") != NULL;
    const json_t *options = json_object_get(object, "mountOptions");
    int sources = is_local + (json_object_get(object, "hostPath") != NULL) +
                  (json_object_get(object, "csi") != NULL) + is_nfs;
    spec_check_volume_modes(checker, object, path);
    spec_check_storage(checker, json_object_get(object, "capacity"),
                       SPEC_PATH_KEY(path, "capacity"));
    if (!spec_check_clean(checker))
        return;
    if (sources != 1)
        spec_check_report(checker, path, SPEC_REASON_REQUIRED,
                          "must have exactly one source: hostPath, local or nfs");
    else if (is_local && json_object_get(object, "nodeAffinity") == NULL)
        spec_check_report(
            checker, SPEC_PATH_KEY(path, "nodeAffinity"), SPEC_REASON_REQUIRED,
            "is required for a local volume, to select the node that has the directory");
    if (is_nfs)
        spec_check_nfs_options(checker, options, SPEC_PATH_KEY(path, "mountOptions"));
    else if (options != NULL)
        spec_check_warn(checker, SPEC_PATH_KEY(path, "mountOptions"),
                        "ignored: mount options do not apply to a local directory");
}

#define SOURCE_REFUSED(name_)                                                                      \
    {                                                                                              \
        .name = (name_), .support = SPEC_REFUSED, .reason = NO_NETWORK                             \
    }

static const char *const policies[] = {"Retain", "Delete", "Recycle", NULL};

static const struct spec_schema_field spec_fields[] = {
    {.name = "capacity", .type = SPEC_TYPE_QUANTITY, .shape = SPEC_SHAPE_MAP},
    SOURCE_REFUSED("gcePersistentDisk"),
    SOURCE_REFUSED("awsElasticBlockStore"),
    {.name = "hostPath", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_host_path},
    SOURCE_REFUSED("glusterfs"),
    {.name = "nfs", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_nfs},
    SOURCE_REFUSED("rbd"),
    SOURCE_REFUSED("iscsi"),
    SOURCE_REFUSED("cinder"),
    SOURCE_REFUSED("cephfs"),
    SOURCE_REFUSED("fc"),
    SOURCE_REFUSED("flocker"),
    SOURCE_REFUSED("flexVolume"),
    SOURCE_REFUSED("azureFile"),
    SOURCE_REFUSED("vsphereVolume"),
    SOURCE_REFUSED("quobyte"),
    SOURCE_REFUSED("azureDisk"),
    SOURCE_REFUSED("photonPersistentDisk"),
    SOURCE_REFUSED("portworxVolume"),
    SOURCE_REFUSED("scaleIO"),
    {.name = "local", .type = SPEC_TYPE_OBJECT, .object = &schema_local},
    SOURCE_REFUSED("storageos"),
    {.name = "csi", .type = SPEC_TYPE_OBJECT, .object = &schema_driver},
    {.name = "accessModes",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .values = spec_access_modes,
     .items_max = 4},
    {.name = "claimRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_object_reference},
    {.name = "persistentVolumeReclaimPolicy",
     .type = SPEC_TYPE_STRING,
     .values = policies,
     .fallback = "Retain"},
    {.name = "storageClassName", .type = SPEC_TYPE_STRING},
    {.name = "mountOptions", .type = SPEC_TYPE_STRING, .shape = SPEC_SHAPE_LIST, .items_max = 32},
    {.name = "volumeMode",
     .type = SPEC_TYPE_STRING,
     .values = spec_volume_modes,
     .fallback = "Filesystem"},
    {.name = "nodeAffinity", .type = SPEC_TYPE_OBJECT, .object = &schema_affinity},
    {.name = "volumeAttributesClassName",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .reason = "local disks have no volume attributes"},
};
static const struct spec_schema_object schema_spec = {"PersistentVolumeSpec", spec_fields,
                                                      SPEC_COUNT(spec_fields), check_spec};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .required = true},
    SPEC_FIELD_STATUS,
};
static const struct spec_schema_object schema = {"PersistentVolume", fields, SPEC_COUNT(fields),
                                                 NULL};

/* ---- columns */

static void fill_modes(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    spec_cell_access_modes(field_at(object, "spec.accessModes"), cell);
}

static void fill_claim(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const char *name = field_text(object, "spec.claimRef.name");
    (void)now_wall_ms;
    if (name[0] != '\0')
        buf_printf(&cell->text, "%s/%s", field_text(object, "spec.claimRef.namespace"), name);
}

static const struct spec_column columns[] = {
    {"Capacity", "string", false, NULL, "spec.capacity.storage"},
    {"Access Modes", "string", false, fill_modes, NULL},
    {"Reclaim Policy", "string", false, NULL, "spec.persistentVolumeReclaimPolicy"},
    {"Status", "string", false, NULL, "status.phase"},
    {"Claim", "string", false, fill_claim, NULL},
    {"StorageClass", "string", false, NULL, "spec.storageClassName"},
    {"Reason", "string", false, NULL, "status.reason"},
    SPEC_COLUMN_AGE,
    {"VolumeMode", "string", true, NULL, "spec.volumeMode"},
};

const struct spec_kind_info spec_kind_persistentvolume = {
    .kind = SPEC_KIND_PERSISTENTVOLUME,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "PersistentVolume",
    .plural = "persistentvolumes",
    .singular = "persistentvolume",
    .short_name = "pv",
    .writable = true,
    .places_pods = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
