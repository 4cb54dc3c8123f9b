/* Schema of core/v1 value references and of ConfigMap, Secret, downward API and projected
 * volumes. */
#include "schema.h"

#define FILES_ARE_ROOTS "the files are owned by root; use the file mode to grant access"

#define FIELD_OBJECT_NAME                                                                          \
    {                                                                                              \
        .name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN,                 \
        .required = true                                                                           \
    }
#define FIELD_OPTIONAL                                                                             \
    {                                                                                              \
        .name = "optional", .type = SPEC_TYPE_BOOL                                                 \
    }
#define FIELD_MODE(name_, fallback_)                                                               \
    {                                                                                              \
        .name = (name_), .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0, .max = 0777,          \
        .fallback = (fallback_)                                                                    \
    }
#define FIELD_USER(name_)                                                                          \
    {                                                                                              \
        .name = (name_), .support = SPEC_REFUSED, .reason = FILES_ARE_ROOTS                        \
    }

/* --- values --- */

static const struct spec_schema_field field_ref[] = {
    {.name = "apiVersion", .type = SPEC_TYPE_STRING, .fallback = "v1"},
    {.name = "fieldPath", .type = SPEC_TYPE_STRING, .required = true},
};

const struct spec_schema_object spec_schema_field_ref = {"ObjectFieldSelector", field_ref,
                                                         SPEC_COUNT(field_ref), NULL};

static const struct spec_schema_field amount_ref[] = {
    {.name = "containerName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "resource", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "divisor", .type = SPEC_TYPE_QUANTITY, .milli = true},
};

const struct spec_schema_object spec_schema_amount_ref = {
    "ResourceFieldSelector", amount_ref, SPEC_COUNT(amount_ref), spec_check_amount_ref};

static const struct spec_schema_field key_ref[] = {
    FIELD_OBJECT_NAME,
    {.name = "key", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_CONFIG_KEY, .required = true},
    FIELD_OPTIONAL,
};

const struct spec_schema_object spec_schema_config_key_ref = {"ConfigMapKeySelector", key_ref,
                                                              SPEC_COUNT(key_ref), NULL};
const struct spec_schema_object spec_schema_secret_key_ref = {"SecretKeySelector", key_ref,
                                                              SPEC_COUNT(key_ref), NULL};

static const struct spec_schema_field all_ref[] = {FIELD_OBJECT_NAME, FIELD_OPTIONAL};

const struct spec_schema_object spec_schema_config_ref = {"ConfigMapEnvSource", all_ref,
                                                          SPEC_COUNT(all_ref), NULL};
const struct spec_schema_object spec_schema_secret_ref = {"SecretEnvSource", all_ref,
                                                          SPEC_COUNT(all_ref), NULL};

/* --- files --- */

static const struct spec_schema_field key_to_path[] = {
    {.name = "key", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_CONFIG_KEY, .required = true},
    {.name = "path", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_FILE_PATH, .required = true},
    FIELD_MODE("mode", NULL),
    FIELD_USER("user"),
};

static const struct spec_schema_object schema_key_to_path = {"KeyToPath", key_to_path,
                                                             SPEC_COUNT(key_to_path), NULL};

static const struct spec_schema_field fact_to_path[] = {
    {.name = "path", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_FILE_PATH, .required = true},
    {.name = "fieldRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_field_ref},
    {.name = "resourceFieldRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_amount_ref},
    FIELD_MODE("mode", NULL),
    FIELD_USER("user"),
};

static const struct spec_schema_object schema_fact_to_path = {
    "DownwardAPIVolumeFile", fact_to_path, SPEC_COUNT(fact_to_path), spec_check_fact_file};

#define FIELD_ITEMS(object_)                                                                       \
    {                                                                                              \
        .name = "items", .type = SPEC_TYPE_OBJECT, .shape = SPEC_SHAPE_LIST, .object = (object_),  \
        .items_max = 1000                                                                          \
    }

static const struct spec_schema_field config_map[] = {
    FIELD_OBJECT_NAME, FIELD_ITEMS(&schema_key_to_path), FIELD_MODE("defaultMode", "420"),
    FIELD_OPTIONAL,    FIELD_USER("defaultUser"),
};

const struct spec_schema_object spec_schema_config_volume = {"ConfigMapVolumeSource", config_map,
                                                             SPEC_COUNT(config_map), NULL};

static const struct spec_schema_field secret[] = {
    {.name = "secretName",
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_SUBDOMAIN,
     .required = true},
    FIELD_ITEMS(&schema_key_to_path),
    FIELD_MODE("defaultMode", "420"),
    FIELD_OPTIONAL,
    FIELD_USER("defaultUser"),
};

const struct spec_schema_object spec_schema_secret_volume = {"SecretVolumeSource", secret,
                                                             SPEC_COUNT(secret), NULL};

static const struct spec_schema_field downward[] = {
    FIELD_ITEMS(&schema_fact_to_path),
    FIELD_MODE("defaultMode", "420"),
    FIELD_USER("defaultUser"),
};

const struct spec_schema_object spec_schema_downward_volume = {"DownwardAPIVolumeSource", downward,
                                                               SPEC_COUNT(downward), NULL};

/* --- projected volumes --- */

static const struct spec_schema_field projected_object[] = {
    FIELD_OBJECT_NAME,
    FIELD_ITEMS(&schema_key_to_path),
    FIELD_OPTIONAL,
};

static const struct spec_schema_object schema_secret_projection = {
    "SecretProjection", projected_object, SPEC_COUNT(projected_object), NULL};
static const struct spec_schema_object schema_config_projection = {
    "ConfigMapProjection", projected_object, SPEC_COUNT(projected_object), NULL};

static const struct spec_schema_field projected_downward[] = {FIELD_ITEMS(&schema_fact_to_path)};

static const struct spec_schema_object schema_downward_projection = {
    "DownwardAPIProjection", projected_downward, SPEC_COUNT(projected_downward), NULL};

/* As in Kubernetes, the lifetime is at least 600 s and less than 2^32 s. */
static const struct spec_schema_field projected_token[] = {
    {.name = "audience", .type = SPEC_TYPE_STRING},
    {.name = "expirationSeconds",
     .type = SPEC_TYPE_INT,
     .min = 600,
     .max = 4294967295,
     .fallback = "3600"},
    {.name = "path", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_FILE_PATH, .required = true},
    FIELD_USER("user"),
};

static const struct spec_schema_object schema_token_projection = {
    "ServiceAccountTokenProjection", projected_token, SPEC_COUNT(projected_token), NULL};

static const struct spec_schema_field projection[] = {
    {.name = "secret", .type = SPEC_TYPE_OBJECT, .object = &schema_secret_projection},
    {.name = "downwardAPI",
     .type = SPEC_TYPE_OBJECT,
     .object = &schema_downward_projection,
     .keep_zero = true},
    {.name = "configMap", .type = SPEC_TYPE_OBJECT, .object = &schema_config_projection},
    {.name = "serviceAccountToken", .type = SPEC_TYPE_OBJECT, .object = &schema_token_projection},
    {.name = "clusterTrustBundle",
     .support = SPEC_REFUSED,
     .reason = "store the certificates in a ConfigMap instead of a trust bundle"},
    {.name = "podCertificate",
     .support = SPEC_REFUSED,
     .reason = "pod certificates are not issued; store a certificate in a Secret"},
};

static const struct spec_schema_object schema_projection = {
    "VolumeProjection", projection, SPEC_COUNT(projection), spec_check_projection};

static const struct spec_schema_field projected[] = {
    {.name = "sources",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_projection,
     .items_max = 100},
    FIELD_MODE("defaultMode", "420"),
    FIELD_USER("defaultUser"),
};

const struct spec_schema_object spec_schema_projected_volume = {"ProjectedVolumeSource", projected,
                                                                SPEC_COUNT(projected), NULL};
