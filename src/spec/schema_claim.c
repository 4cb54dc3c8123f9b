/* Schema of core/v1 PersistentVolumeClaimSpec, for PVCs and PVC templates. */
#include <string.h>

#include "check.h"
#include "json.h"
#include "schema.h"
#include "spec/quantity.h"

/* Charts used this annotation before Kubernetes 1.6 added storageClassName. */
#define ANNOTATION_CLASS "volume.beta.kubernetes.io/storage-class"

static bool has_other_mode(const json_t *modes, const char *mode)
{
    for (size_t i = 0; i < json_array_size(modes); i++) {
        const char *name = json_string_value(json_array_get(modes, i));
        if (name != NULL && strcmp(name, mode) != 0)
            return true;
    }
    return false;
}

/* Validates accessModes and volumeMode of a PVC or PersistentVolume. */
void spec_check_volume_modes(struct spec_checker *checker, const json_t *object,
                             const struct spec_path *path)
{
    const json_t *modes = json_object_get(object, "accessModes");
    const struct spec_path *list = SPEC_PATH_KEY(path, "accessModes");
    if (json_array_size(modes) == 0 && spec_check_clean(checker))
        spec_check_report(checker, list, SPEC_REASON_REQUIRED,
                          "is required, for example [ReadWriteOnce]");
    for (size_t i = 0; i < json_array_size(modes); i++) {
        const char *name = json_string_value(json_array_get(modes, i));
        if (name == NULL || strcmp(name, "ReadWriteOncePod") != 0)
            continue;
        if (has_other_mode(modes, name))
            spec_check_report(checker, list, SPEC_REASON_FORBIDDEN,
                              "may not use ReadWriteOncePod with other access modes");
        else if (json_object_get(object, "nfs") != NULL)
            spec_check_report(
                checker, SPEC_PATH_INDEX(list, i), SPEC_REASON_NOT_SUPPORTED,
                "ReadWriteOncePod cannot be enforced for nfs, which every node can mount");
        break;
    }
    const char *mode = spec_json_text(object, "volumeMode");
    if (mode != NULL && strcmp(mode, "Block") == 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "volumeMode"), SPEC_REASON_NOT_SUPPORTED,
                          "must be Filesystem: raw block volumes are not supported");
}

void spec_check_storage(struct spec_checker *checker, const json_t *map,
                        const struct spec_path *path)
{
    const char *text = spec_json_text(map, "storage");
    uint64_t bytes = 0;
    if (!spec_check_clean(checker))
        return;
    if (text == NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, "storage"), SPEC_REASON_REQUIRED,
                          "is required, for example 10Gi");
    else if (spec_quantity_parse_whole(text, &bytes) != SPEC_QUANTITY_OK || bytes == 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "storage"), SPEC_REASON_INVALID,
                          "must be greater than zero, for example 10Gi");
}

static const struct spec_schema_field resources[] = {
    {.name = "limits",
     .type = SPEC_TYPE_QUANTITY,
     .shape = SPEC_SHAPE_MAP,
     .support = SPEC_IGNORED,
     .reason = "the request determines the size of a volume"},
    {.name = "requests", .type = SPEC_TYPE_QUANTITY, .shape = SPEC_SHAPE_MAP},
};
static const struct spec_schema_object schema_resources = {"VolumeResourceRequirements", resources,
                                                           SPEC_COUNT(resources), NULL};

const char *const spec_volume_modes[] = {"Filesystem", "Block", NULL};
const char *const spec_access_modes[] = {"ReadWriteOnce", "ReadOnlyMany", "ReadWriteMany",
                                         "ReadWriteOncePod", NULL};

/* ---- data sources */

#define SNAPSHOTS_ARE_CLAIMS                                                                       \
    "must be PersistentVolumeClaim: snapshots are ordinary claims, created with "                  \
    "`shoal volume snapshot CLAIM`"

static void check_source(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *kind = spec_json_text(object, "kind");
    if (kind != NULL && strcmp(kind, "PersistentVolumeClaim") != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "kind"), SPEC_REASON_NOT_SUPPORTED,
                          SNAPSHOTS_ARE_CLAIMS);
}

#define SOURCE_FIELDS                                                                              \
    {.name = "apiGroup",                                                                           \
     .type = SPEC_TYPE_STRING,                                                                     \
     .support = SPEC_REFUSED,                                                                      \
     .reason = "only PersistentVolumeClaims can be cloned, and they have no API group"},           \
        {.name = "kind", .type = SPEC_TYPE_STRING, .required = true},                              \
    {                                                                                              \
        .name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN,                 \
        .required = true                                                                           \
    }
static const struct spec_schema_field source[] = {SOURCE_FIELDS};
static const struct spec_schema_object schema_source = {"TypedLocalObjectReference", source,
                                                        SPEC_COUNT(source), check_source};
static const struct spec_schema_field source_ref[] = {
    SOURCE_FIELDS,
    {.name = "namespace",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .reason = "a claim can be cloned only within its namespace"},
};
static const struct spec_schema_object schema_source_ref = {"TypedObjectReference", source_ref,
                                                            SPEC_COUNT(source_ref), check_source};

/* Checks that dataSource and dataSourceRef agree. Kubernetes defaults each from the other. */
static void check_sources(struct spec_checker *checker, const json_t *object,
                          const struct spec_path *path)
{
    const json_t *one = json_object_get(object, "dataSource");
    const json_t *other = json_object_get(object, "dataSourceRef");
    const char *volume = spec_json_text(object, "volumeName");
    if (one != NULL && other != NULL &&
        !json_equal(json_object_get(one, "name"), json_object_get(other, "name")))
        spec_check_report(checker, SPEC_PATH_KEY(path, "dataSourceRef"), SPEC_REASON_INVALID,
                          "must name the same claim as dataSource; set only one of them");
    /* Clients send back the provisioned name (`model_binding_volume_name`). */
    if ((one != NULL || other != NULL) && volume != NULL && strncmp(volume, "pvc-", 4) != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "volumeName"), SPEC_REASON_INVALID,
                          "cannot be set together with dataSource: a clone gets a new volume");
}

/* ---- the PVC spec */

static void check_spec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const json_t *requests = json_object_get(json_object_get(object, "resources"), "requests");
    spec_check_volume_modes(checker, object, path);
    spec_check_storage(checker, requests,
                       SPEC_PATH_KEY(SPEC_PATH_KEY(path, "resources"), "requests"));
    check_sources(checker, object, path);
}

void spec_check_claim(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const json_t *annotations = json_object_get(json_object_get(object, "metadata"), "annotations");
    json_t *spec = json_object_get(object, "spec"), *name = NULL;
    (void)checker, (void)path;
    name = json_object_get(annotations, ANNOTATION_CLASS);
    if (name != NULL && spec != NULL && json_object_get(spec, "storageClassName") == NULL)
        spec_json_put(spec, "storageClassName", json_incref(name));
}

static const struct spec_schema_field claim_spec[] = {
    {.name = "accessModes",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .values = spec_access_modes,
     .items_max = 4},
    {.name = "resources", .type = SPEC_TYPE_OBJECT, .object = &schema_resources},
    {.name = "volumeName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN},
    {.name = "selector", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_label_selector},
    {.name = "storageClassName", .type = SPEC_TYPE_STRING, .keep_zero = true},
    {.name = "volumeMode",
     .type = SPEC_TYPE_STRING,
     .values = spec_volume_modes,
     .fallback = "Filesystem"},
    {.name = "dataSource", .type = SPEC_TYPE_OBJECT, .object = &schema_source},
    {.name = "dataSourceRef", .type = SPEC_TYPE_OBJECT, .object = &schema_source_ref},
    {.name = "volumeAttributesClassName",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .reason = "local disks have no volume attributes"},
};

const struct spec_schema_object spec_schema_claim_spec = {"PersistentVolumeClaimSpec", claim_spec,
                                                          SPEC_COUNT(claim_spec), check_spec};
