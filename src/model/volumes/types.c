/* The schema of core/v1 Volume, and the volume types (model/pod/volume_type.h). Each type has a
 * schema, a decoder, and a row in each of the two tables at the end. */
#include <string.h>

#include "decode/container.h"
#include "decode/value_sources.h"
#include "encoding/json/json.h"
#include "model/encoding/json_field.h"
#include "model/pod/huge_pages.h"
#include "source.h"
#include "validation/checker.h"
#include "validation/formats.h"

/* ---- emptyDir */

static void check_empty_dir(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    const char *medium = model_json_text(object, "medium");
    if (medium != NULL && strcmp(medium, "Memory") != 0 && !model_is_huge_medium(medium))
        model_check_dubious(checker, MODEL_PATH_KEY(path, "medium"), MODEL_REASON_NOT_SUPPORTED,
                            "unsupported value '%.*s': must be Memory, HugePages, HugePages-SIZE, "
                            "or empty for the node's disk",
                            MODEL_SHOWN_CHARS_MAX, medium);
}

static const struct model_schema_field empty_dir[] = {
    {.name = "medium", .type = MODEL_TYPE_STRING},
    {.name = "sizeLimit", .type = MODEL_TYPE_QUANTITY},
    {.name = "mode",
     .type = MODEL_TYPE_INT,
     .support = MODEL_REJECTED,
     .reason = "an emptyDir always has mode 0777"},
};

static const struct model_schema_object schema_empty_dir = {
    "EmptyDirVolumeSource", empty_dir, MODEL_COUNT(empty_dir), check_empty_dir};

static void decode_empty_dir(struct model_decoder *decoder, const json_t *source,
                             struct model_volume *volume)
{
    const char *medium = model_decode_text(decoder, source, "medium");
    volume->memory = strcmp(medium, "Memory") == 0;
    volume->has_huge_pages = model_is_huge_medium(medium);
    volume->has_unknown_medium = medium[0] != '\0' && !volume->memory && !volume->has_huge_pages;
    volume->size_limit_bytes = model_decode_whole(decoder, source, "sizeLimit");
}

/* ---- hostPath */

/* In the order of `enum model_host_path_type`. The first stands for a missing field. */
static const char *const host_path_types[] = {
    "",           "DirectoryOrCreate", "Directory", "FileOrCreate", "File", "Socket",
    "CharDevice", "BlockDevice",       NULL};

static const struct model_schema_field host_path[] = {
    {.name = "path", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_PATH, .required = true},
    {.name = "type", .type = MODEL_TYPE_STRING, .values = host_path_types + 1},
};

const struct model_schema_object model_schema_host_path = {"HostPathVolumeSource", host_path,
                                                           MODEL_COUNT(host_path), NULL};

/* A PersistentVolume's path must be absolute, because the runtime is not its only consumer. */
static const struct model_schema_field pod_host_path[] = {
    {.name = "path",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_PATH,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "type", .type = MODEL_TYPE_STRING, .values = host_path_types + 1},
};

static void check_host_path(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    buf_auto_t rooted = BUF_INIT;
    buf_printf(&rooted, "/%s/", model_json_text(object, "path"));
    if (strstr(buf_text(&rooted), "/../") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "path"), MODEL_REASON_INVALID,
                           "must not contain '..'");
}

static const struct model_schema_object schema_host_path = {
    "HostPathVolumeSource", pod_host_path, MODEL_COUNT(pod_host_path), check_host_path};

static void decode_host_path(struct model_decoder *decoder, const json_t *source,
                             struct model_volume *volume)
{
    volume->host_path = model_decode_text(decoder, source, "path");
    volume->host_path_type =
        (enum model_host_path_type)model_decode_choice(decoder, source, "type", host_path_types, 0);
}

/* ---- persistentVolumeClaim */

static const struct model_schema_field claim[] = {
    {.name = "claimName",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "readOnly", .type = MODEL_TYPE_BOOL},
};

static const struct model_schema_object schema_claim = {"PersistentVolumeClaimVolumeSource", claim,
                                                        MODEL_COUNT(claim), NULL};

static void decode_claim(struct model_decoder *decoder, const json_t *source,
                         struct model_volume *volume)
{
    volume->claim = model_decode_text(decoder, source, "claimName");
    volume->read_only = model_decode_boolean(decoder, source, "readOnly", false);
}

/* ---- ephemeral */

static void check_claim_template(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    static const char *const sources[] = {"dataSource", "dataSourceRef"};
    const json_t *spec = json_object_get(object, "spec");
    for (size_t i = 0; i < MODEL_COUNT(sources); i++)
        if (json_object_get(spec, sources[i]) != NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), sources[i]),
                               MODEL_REASON_NOT_SUPPORTED,
                               "not supported: an ephemeral volume starts empty; mount a cloned "
                               "claim, or copy the data in an init container");
}

static const struct model_schema_field claim_template[] = {
    {.name = "metadata", .type = MODEL_TYPE_OBJECT, .object = &model_schema_template_meta},
    {.name = "spec",
     .type = MODEL_TYPE_OBJECT,
     .object = &model_schema_claim_spec,
     .required = true},
};
static const struct model_schema_object schema_claim_template = {
    "PersistentVolumeClaimTemplate", claim_template, MODEL_COUNT(claim_template),
    check_claim_template};

/* An ephemeral volume has the pod's lifetime, so it is implemented as an emptyDir of the requested
 * size. */
static const struct model_schema_field ephemeral[] = {
    {.name = "volumeClaimTemplate",
     .type = MODEL_TYPE_OBJECT,
     .object = &schema_claim_template,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED))},
};
static const struct model_schema_object schema_ephemeral = {"EphemeralVolumeSource", ephemeral,
                                                            MODEL_COUNT(ephemeral), NULL};

static void decode_ephemeral(struct model_decoder *decoder, const json_t *source,
                             struct model_volume *volume)
{
    const json_t *requests = field_at(source, "volumeClaimTemplate.spec.resources.requests");
    volume->size_limit_bytes = model_decode_whole(decoder, requests, "storage");
}

/* ---- nfs */

static const struct model_schema_field nfs[] = {
    {.name = "server", .type = MODEL_TYPE_STRING, .required = true},
    {.name = "path",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_PATH,
     .required = true,
     .if_missing =
         MODEL_CAUSES(MODEL_AS(REQUIRED), MODEL_AT("path", INVALID, "must be an absolute path"))},
    {.name = "readOnly", .type = MODEL_TYPE_BOOL},
};
const struct model_schema_object model_schema_nfs = {"NFSVolumeSource", nfs, MODEL_COUNT(nfs),
                                                     model_check_volume_server};

static void decode_nfs(struct model_decoder *decoder, const json_t *source,
                       struct model_volume *volume)
{
    volume->server = model_decode_text(decoder, source, "server");
    volume->path = model_decode_text(decoder, source, "path");
    volume->read_only = model_decode_boolean(decoder, source, "readOnly", false);
}

/* ---- image */

/* Defaults pullPolicy in the same way as for a container's image. */
static void check_image(struct model_checker *checker, json_t *object,
                        const struct model_path *path)
{
    const char *reference = model_json_text(object, "reference");
    (void)checker, (void)path;
    if (reference != NULL && json_object_get(object, "pullPolicy") == NULL)
        model_json_put(
            object, "pullPolicy",
            json_string(model_image_has_mutable_tag(reference) ? "Always" : "IfNotPresent"));
}

static const struct model_schema_field image[] = {
    {.name = "reference",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_IMAGE,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "pullPolicy", .type = MODEL_TYPE_STRING, .values = model_pull_policies},
};
static const struct model_schema_object schema_image = {"ImageVolumeSource", image,
                                                        MODEL_COUNT(image), check_image};

static void decode_image(struct model_decoder *decoder, const json_t *source,
                         struct model_volume *volume)
{
    volume->image = model_decode_text(decoder, source, "reference");
    volume->pull_policy = model_decode_pull_policy(decoder, source, "pullPolicy");
    volume->read_only = true;
}

/* ---- The tables */

const struct model_volume_type model_volume_types[] = {
    {"hostPath", MODEL_VOLUME_HOST_PATH, .decode = decode_host_path},
    {"ephemeral", MODEL_VOLUME_EMPTY_DIR, .decode = decode_ephemeral, .can_be_seeded = true},
    {"emptyDir", MODEL_VOLUME_EMPTY_DIR, .decode = decode_empty_dir, .can_be_seeded = true},
    {"configMap", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"secret", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"downwardAPI", MODEL_VOLUME_FILES, .decode = model_decode_files, .is_reproducible = true},
    {"projected", MODEL_VOLUME_FILES, .decode = model_decode_projected, .is_reproducible = true},
    {"persistentVolumeClaim", MODEL_VOLUME_CLAIM, .decode = decode_claim, .can_be_seeded = true},
    {"nfs", MODEL_VOLUME_REMOTE, .decode = decode_nfs, .is_reproducible = true, .title = "NFS",
     .option_problem = model_nfs_option_problem},
    {"image", MODEL_VOLUME_IMAGE, .decode = decode_image, .is_reproducible = true},
    {"csi", MODEL_VOLUME_SOURCE, model_csi_is_source, model_decode_source, .is_reproducible = true},
    {"csi", MODEL_VOLUME_CSI, model_csi_is_external, .decode = model_decode_csi},
    {.name = NULL},
};

/* An unsupported volume source. */
#define REJECTED_SOURCE(name_, reason_)                                                            \
    {.name = (name_), .support = MODEL_REJECTED, .reason = (reason_)}
#define NO_NETWORK_STORAGE "in-tree network storage is limited to nfs; use the storage's CSI driver"

/* A source that may be an empty object. */
#define SOURCE_OR_EMPTY(name_, object_)                                                            \
    {.name = (name_), .type = MODEL_TYPE_OBJECT, .object = (object_), .keep_zero = true}

static const struct model_schema_field volume[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_NAME,
     .required = true,
     .is_checked_further = true},
    {.name = "hostPath", .type = MODEL_TYPE_OBJECT, .object = &schema_host_path},
    SOURCE_OR_EMPTY("emptyDir", &schema_empty_dir),
    REJECTED_SOURCE("gcePersistentDisk", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("awsElasticBlockStore", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("gitRepo",
                    "it was removed from Kubernetes; clone the repository in an init container"),
    SOURCE_OR_EMPTY("secret", &model_schema_secret_volume),
    {.name = "nfs", .type = MODEL_TYPE_OBJECT, .object = &model_schema_nfs},
    REJECTED_SOURCE("iscsi", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("glusterfs", NO_NETWORK_STORAGE),
    {.name = "persistentVolumeClaim", .type = MODEL_TYPE_OBJECT, .object = &schema_claim},
    REJECTED_SOURCE("rbd", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("flexVolume", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("cinder", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("cephfs", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("flocker", NO_NETWORK_STORAGE),
    SOURCE_OR_EMPTY("downwardAPI", &model_schema_downward_volume),
    REJECTED_SOURCE("fc", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("azureFile", NO_NETWORK_STORAGE),
    SOURCE_OR_EMPTY("configMap", &model_schema_config_volume),
    REJECTED_SOURCE("vsphereVolume", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("quobyte", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("azureDisk", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("photonPersistentDisk", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("portworxVolume", NO_NETWORK_STORAGE),
    REJECTED_SOURCE("scaleIO", NO_NETWORK_STORAGE),
    SOURCE_OR_EMPTY("projected", &model_schema_projected_volume),
    REJECTED_SOURCE("storageos", NO_NETWORK_STORAGE),
    {.name = "csi", .type = MODEL_TYPE_OBJECT, .object = &model_schema_csi},
    {.name = "ephemeral", .type = MODEL_TYPE_OBJECT, .object = &schema_ephemeral},
    {.name = "image", .type = MODEL_TYPE_OBJECT, .object = &schema_image},
};

const struct model_schema_object model_schema_volume = {"Volume", volume, MODEL_COUNT(volume),
                                                        model_check_volume};
