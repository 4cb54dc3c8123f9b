/* core/v1: Volume. */
#include "check.h"
#include "json.h"
#include "names.h"
#include "schema.h"

static const char *const host_path_types[] = {
    "DirectoryOrCreate", "Directory", "FileOrCreate", "File", "Socket", "CharDevice",
    "BlockDevice",       NULL};

static const struct spec_schema_field empty_dir[] = {
    {.name = "medium", .number = 1, .type = SPEC_TYPE_STRING},
    {.name = "sizeLimit", .number = 2, .type = SPEC_TYPE_QUANTITY},
    {.name = "mode",
     .number = 3,
     .type = SPEC_TYPE_INT,
     .support = SPEC_REFUSED,
     .reason = "an empty directory has mode 0777, as usual"},
};

static const struct spec_schema_object schema_empty_dir = {
    "EmptyDirVolumeSource", empty_dir, SPEC_COUNT(empty_dir), spec_check_empty_dir};

static const struct spec_schema_field host_path[] = {
    {.name = "path",
     .number = 1,
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_PATH,
     .required = true},
    {.name = "type", .number = 2, .type = SPEC_TYPE_STRING, .values = host_path_types},
};

const struct spec_schema_object spec_schema_host_path = {"HostPathVolumeSource", host_path,
                                                         SPEC_COUNT(host_path), NULL};

static const struct spec_schema_field claim[] = {
    {.name = "claimName",
     .number = 1,
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_SUBDOMAIN,
     .required = true},
    {.name = "readOnly", .number = 2, .type = SPEC_TYPE_BOOL},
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
                              "not offered: an ephemeral volume begins empty; mount a claim that "
                              "has this, or copy in an init container");
}

static const struct spec_schema_field claim_template[] = {
    {.name = "metadata",
     .number = 1,
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_template_meta},
    {.name = "spec",
     .number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_claim_spec,
     .required = true},
};
static const struct spec_schema_object schema_claim_template = {
    "PersistentVolumeClaimTemplate", claim_template, SPEC_COUNT(claim_template),
    check_claim_template};

/* It lives as long as the pod, as an emptyDir does: so it is one, of the size that is asked for. */
static const struct spec_schema_field ephemeral[] = {
    {.name = "volumeClaimTemplate",
     .number = 1,
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_claim_template,
     .required = true},
};
static const struct spec_schema_object schema_ephemeral = {"EphemeralVolumeSource", ephemeral,
                                                           SPEC_COUNT(ephemeral), NULL};

/* The same default as for a container's image. */
static void check_image(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *reference = spec_json_text(object, "reference");
    (void)checker, (void)path;
    if (reference != NULL && json_object_get(object, "pullPolicy") == NULL)
        spec_json_put(object, "pullPolicy",
                      json_string(spec_image_moves(reference) ? "Always" : "IfNotPresent"));
}

static const struct spec_schema_field image[] = {
    {.name = "reference",
     .number = 1,
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_IMAGE,
     .required = true},
    {.name = "pullPolicy", .number = 2, .type = SPEC_TYPE_STRING, .values = spec_pull_policies},
};
static const struct spec_schema_object schema_image = {"ImageVolumeSource", image,
                                                       SPEC_COUNT(image), check_image};

/* A kind of storage that is not offered. */
#define REFUSED_SOURCE(name_, number_, reason_)                                                    \
    {                                                                                              \
        .name = (name_), .number = (number_), .inline_number = 2, .support = SPEC_REFUSED,         \
        .reason = (reason_)                                                                        \
    }
#define NO_NETWORK_STORAGE "of network storage, only nfs is mounted"

#define FILES(name_, number_, object_)                                                             \
    {                                                                                              \
        .name = (name_), .number = (number_), .inline_number = 2, .type = SPEC_TYPE_OBJECT,        \
        .object = (object_), .keep_zero = true                                                     \
    }

static const struct spec_schema_field volume[] = {
    {.name = "name",
     .number = 1,
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_LABEL_NAME,
     .required = true},
    {.name = "hostPath",
     .number = 1,
     .inline_number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_host_path},
    {.name = "emptyDir",
     .number = 2,
     .inline_number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_empty_dir,
     .keep_zero = true},
    REFUSED_SOURCE("gcePersistentDisk", 3, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("awsElasticBlockStore", 4, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("gitRepo", 5, "Kubernetes has withdrawn it; clone in an init container"),
    FILES("secret", 6, &spec_schema_secret_volume),
    {.name = "nfs",
     .number = 7,
     .inline_number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &spec_schema_nfs},
    REFUSED_SOURCE("iscsi", 8, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("glusterfs", 9, NO_NETWORK_STORAGE),
    {.name = "persistentVolumeClaim",
     .number = 10,
     .inline_number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_claim},
    REFUSED_SOURCE("rbd", 11, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("flexVolume", 12, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("cinder", 13, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("cephfs", 14, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("flocker", 15, NO_NETWORK_STORAGE),
    FILES("downwardAPI", 16, &spec_schema_downward_volume),
    REFUSED_SOURCE("fc", 17, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("azureFile", 18, NO_NETWORK_STORAGE),
    FILES("configMap", 19, &spec_schema_config_volume),
    REFUSED_SOURCE("vsphereVolume", 20, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("quobyte", 21, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("azureDisk", 22, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("photonPersistentDisk", 23, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("portworxVolume", 24, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("scaleIO", 25, NO_NETWORK_STORAGE),
    FILES("projected", 26, &spec_schema_projected_volume),
    REFUSED_SOURCE("storageos", 27, NO_NETWORK_STORAGE),
    REFUSED_SOURCE("csi", 28, NO_NETWORK_STORAGE),
    {.name = "ephemeral",
     .number = 29,
     .inline_number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_ephemeral},
    {.name = "image",
     .number = 30,
     .inline_number = 2,
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_image},
};

const struct spec_schema_object spec_schema_volume = {"Volume", volume, SPEC_COUNT(volume),
                                                      spec_check_volume};
