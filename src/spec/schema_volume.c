/* Schema of core/v1 Volume. */
#include "check.h"
#include "json.h"
#include "names.h"
#include "schema.h"

static const char *const host_path_types[] = {
    "DirectoryOrCreate", "Directory", "FileOrCreate", "File", "Socket", "CharDevice",
    "BlockDevice",       NULL};

static const struct spec_schema_field empty_dir[] = {
    {.name = "medium", .type = SPEC_TYPE_STRING},
    {.name = "sizeLimit", .type = SPEC_TYPE_QUANTITY},
    {.name = "mode",
     .type = SPEC_TYPE_INT,
     .support = SPEC_REFUSED,
     .reason = "an emptyDir always has mode 0777"},
};

static const struct spec_schema_object schema_empty_dir = {
    "EmptyDirVolumeSource", empty_dir, SPEC_COUNT(empty_dir), spec_check_empty_dir};

static const struct spec_schema_field host_path[] = {
    {.name = "path", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_PATH, .required = true},
    {.name = "type", .type = SPEC_TYPE_STRING, .values = host_path_types},
};

const struct spec_schema_object spec_schema_host_path = {"HostPathVolumeSource", host_path,
                                                         SPEC_COUNT(host_path), NULL};

static const struct spec_schema_field claim[] = {
    {.name = "claimName",
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_SUBDOMAIN,
     .required = true},
    {.name = "readOnly", .type = SPEC_TYPE_BOOL},
};

static const struct spec_schema_object schema_claim = {"PersistentVolumeClaimVolumeSource", claim,
                                                       SPEC_COUNT(claim), NULL};

static void check_claim_template(struct spec_checker *checker, json_t *object,
                                 const struct spec_path *path)
{
    static const char *const sources[] = {"dataSource", "dataSourceRef"};
    const json_t *spec = json_object_get(object, "spec");
    for (size_t i = 0; i < SPEC_COUNT(sources); i++)
        if (json_object_get(spec, sources[i]) != NULL)
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_KEY(path, "spec"), sources[i]),
                              SPEC_REASON_NOT_SUPPORTED,
                              "not supported: an ephemeral volume starts empty; mount a cloned "
                              "claim, or copy the data in an init container");
}

static const struct spec_schema_field claim_template[] = {
    {.name = "metadata", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_template_meta},
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_claim_spec, .required = true},
};
static const struct spec_schema_object schema_claim_template = {
    "PersistentVolumeClaimTemplate", claim_template, SPEC_COUNT(claim_template),
    check_claim_template};

/* An ephemeral volume has the pod's lifetime, so it is implemented as an emptyDir of the requested
 * size. */
static const struct spec_schema_field ephemeral[] = {
    {.name = "volumeClaimTemplate",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_claim_template,
     .required = true},
};
static const struct spec_schema_object schema_ephemeral = {"EphemeralVolumeSource", ephemeral,
                                                           SPEC_COUNT(ephemeral), NULL};

/* Defaults pullPolicy in the same way as for a container's image. */
static void check_image(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *reference = spec_json_text(object, "reference");
    (void)checker, (void)path;
    if (reference != NULL && json_object_get(object, "pullPolicy") == NULL)
        spec_json_put(object, "pullPolicy",
                      json_string(spec_image_moves(reference) ? "Always" : "IfNotPresent"));
}

static const struct spec_schema_field image[] = {
    {.name = "reference", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IMAGE, .required = true},
    {.name = "pullPolicy", .type = SPEC_TYPE_STRING, .values = spec_pull_policies},
};
static const struct spec_schema_object schema_image = {"ImageVolumeSource", image,
                                                       SPEC_COUNT(image), check_image};

/* An unsupported volume source. */
#define REFUSED_SOURCE(name_, reason_)                                                             \
    {                                                                                              \
        .name = (name_), .support = SPEC_REFUSED, .reason = (reason_)                              \
    }
#define NO_NETWORK_STORAGE "nfs is the only network storage"

#define FILES(name_, object_)                                                                      \
    {                                                                                              \
        .name = (name_), .type = SPEC_TYPE_OBJECT, .object = (object_), .keep_zero = true          \
    }

static const struct spec_schema_field volume[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME, .required = true},
    {.name = "hostPath", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_host_path},
    {.name = "emptyDir", .type = SPEC_TYPE_OBJECT, .object = &schema_empty_dir, .keep_zero = true},
    REFUSED_SOURCE("gcePersistentDisk", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("awsElasticBlockStore", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("gitRepo",
                   "it was removed from Kubernetes; clone the repository in an init container"),
    FILES("secret", &spec_schema_secret_volume),
    {.name = "nfs", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_nfs},
    REFUSED_SOURCE("iscsi", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("glusterfs", NO_NETWORK_STORAGE),
    {.name = "persistentVolumeClaim", .type = SPEC_TYPE_OBJECT, .object = &schema_claim},
    REFUSED_SOURCE("rbd", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("flexVolume", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("cinder", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("cephfs", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("flocker", NO_NETWORK_STORAGE),
    FILES("downwardAPI", &spec_schema_downward_volume),
    REFUSED_SOURCE("fc", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("azureFile", NO_NETWORK_STORAGE),
    FILES("configMap", &spec_schema_config_volume),
    REFUSED_SOURCE("vsphereVolume", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("quobyte", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("azureDisk", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("photonPersistentDisk", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("portworxVolume", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("scaleIO", NO_NETWORK_STORAGE),
    FILES("projected", &spec_schema_projected_volume),
    REFUSED_SOURCE("storageos", NO_NETWORK_STORAGE),
    REFUSED_SOURCE("csi", NO_NETWORK_STORAGE),
    {.name = "ephemeral", .type = SPEC_TYPE_OBJECT, .object = &schema_ephemeral},
    {.name = "image", .type = SPEC_TYPE_OBJECT, .object = &schema_image},
};

const struct spec_schema_object spec_schema_volume = {"Volume", volume, SPEC_COUNT(volume),
                                                      spec_check_volume};
