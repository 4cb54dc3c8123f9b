/* Schema of core/v1 value references and of ConfigMap, Secret, downward API and projected
 * volumes. */
#include "tables.h"

#define ITEMS_MAX 1000

#define REASON_ROOT_OWNED "the files are owned by root; use the file mode to grant access"

/* Kubernetes checks the format of a name in a variable, but not in a volume. */
#define FIELD_VOLUME_OBJECT(name_)                                                                 \
    {.name = (name_),                                                                              \
     .type = MODEL_TYPE_STRING,                                                                    \
     .format = MODEL_FORMAT_SUBDOMAIN,                                                             \
     .required = true,                                                                             \
     .if_invalid = MODEL_TOLERATED}
#define FIELD_OPTIONAL {.name = "optional", .type = MODEL_TYPE_BOOL, .keep_explicit = true}
#define FIELD_MODE(name_, default_value_)                                                          \
    {.name = (name_),                                                                              \
     .type = MODEL_TYPE_INT,                                                                       \
     .keep_zero = true,                                                                            \
     .max = 0777,                                                                                  \
     .default_value = (default_value_)}
#define FIELD_USER(name_) {.name = (name_), .support = MODEL_REJECTED, .reason = REASON_ROOT_OWNED}

/* --- values --- */

static const struct model_schema_field field_ref[] = {
    {.name = "apiVersion", .type = MODEL_TYPE_STRING, .default_value = "v1"},
    {.name = "fieldPath", .type = MODEL_TYPE_STRING, .required = true},
};

const struct model_schema_object model_schema_field_ref = {"ObjectFieldSelector", field_ref,
                                                           MODEL_COUNT(field_ref), NULL};

static const struct model_schema_field amount_ref[] = {
    {.name = "containerName", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_LABEL_NAME},
    {.name = "resource", .type = MODEL_TYPE_STRING, .required = true},
    {.name = "divisor", .type = MODEL_TYPE_QUANTITY, .milli = true},
};

const struct model_schema_object model_schema_amount_ref = {
    "ResourceFieldSelector", amount_ref, MODEL_COUNT(amount_ref), model_check_amount_ref};

static const struct model_schema_field key_ref[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "key", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_CONFIG_KEY, .required = true},
    FIELD_OPTIONAL,
};

const struct model_schema_object model_schema_config_key_ref = {"ConfigMapKeySelector", key_ref,
                                                                MODEL_COUNT(key_ref), NULL};
const struct model_schema_object model_schema_secret_key_ref = {"SecretKeySelector", key_ref,
                                                                MODEL_COUNT(key_ref), NULL};

static const struct model_schema_field all_ref[] = {
    {.name = "name", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN, .required = true},
    FIELD_OPTIONAL,
};

const struct model_schema_object model_schema_config_ref = {"ConfigMapEnvSource", all_ref,
                                                            MODEL_COUNT(all_ref), NULL};
const struct model_schema_object model_schema_secret_ref = {"SecretEnvSource", all_ref,
                                                            MODEL_COUNT(all_ref), NULL};

/* --- files --- */

static const struct model_schema_field key_to_path[] = {
    {.name = "key",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_CONFIG_KEY,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "path", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_FILE_PATH, .required = true},
    FIELD_MODE("mode", NULL),
    FIELD_USER("user"),
};

static const struct model_schema_object schema_key_to_path = {"KeyToPath", key_to_path,
                                                              MODEL_COUNT(key_to_path), NULL};

static const struct model_schema_field downward_api_file[] = {
    {.name = "path", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_FILE_PATH, .required = true},
    {.name = "fieldRef", MODEL_OBJECT(model_schema_field_ref)},
    {.name = "resourceFieldRef", MODEL_OBJECT(model_schema_amount_ref)},
    FIELD_MODE("mode", NULL),
    FIELD_USER("user"),
};

static const struct model_schema_object schema_downward_api_file = {
    "DownwardAPIVolumeFile", downward_api_file, MODEL_COUNT(downward_api_file),
    model_check_downward_api_file};

#define FIELD_DOWNWARD_ITEMS                                                                       \
    {.name = "items",                                                                              \
     .type = MODEL_TYPE_OBJECT,                                                                    \
     .shape = MODEL_SHAPE_LIST,                                                                    \
     .object = &schema_downward_api_file,                                                          \
     .items_max = ITEMS_MAX,                                                                       \
     .is_flattened = true}
#define FIELD_KEY_ITEMS                                                                            \
    {.name = "items",                                                                              \
     .type = MODEL_TYPE_OBJECT,                                                                    \
     .shape = MODEL_SHAPE_LIST,                                                                    \
     .object = &schema_key_to_path,                                                                \
     .items_max = ITEMS_MAX}

static const struct model_schema_field config_map[] = {
    FIELD_VOLUME_OBJECT("name"), FIELD_KEY_ITEMS, FIELD_MODE("defaultMode", "420"), FIELD_OPTIONAL,
    FIELD_USER("defaultUser"),
};

const struct model_schema_object model_schema_config_volume = {"ConfigMapVolumeSource", config_map,
                                                               MODEL_COUNT(config_map), NULL};

static const struct model_schema_field secret[] = {
    FIELD_VOLUME_OBJECT("secretName"), FIELD_KEY_ITEMS,
    FIELD_MODE("defaultMode", "420"),  FIELD_OPTIONAL,
    FIELD_USER("defaultUser"),
};

const struct model_schema_object model_schema_secret_volume = {"SecretVolumeSource", secret,
                                                               MODEL_COUNT(secret), NULL};

static const struct model_schema_field downward[] = {
    FIELD_DOWNWARD_ITEMS,
    FIELD_MODE("defaultMode", "420"),
    FIELD_USER("defaultUser"),
};

const struct model_schema_object model_schema_downward_volume = {
    "DownwardAPIVolumeSource", downward, MODEL_COUNT(downward), NULL};

/* --- projected volumes --- */

static const struct model_schema_field projected_object[] = {
    FIELD_VOLUME_OBJECT("name"),
    FIELD_KEY_ITEMS,
    FIELD_OPTIONAL,
};

static const struct model_schema_object schema_secret_projection = {
    "SecretProjection", projected_object, MODEL_COUNT(projected_object), NULL};
static const struct model_schema_object schema_config_projection = {
    "ConfigMapProjection", projected_object, MODEL_COUNT(projected_object), NULL};

static const struct model_schema_field projected_downward[] = {FIELD_DOWNWARD_ITEMS};

static const struct model_schema_object schema_downward_projection = {
    "DownwardAPIProjection", projected_downward, MODEL_COUNT(projected_downward), NULL};

/* As in Kubernetes, the lifetime is at least 600 s and less than 2^32 s. */
static const struct model_schema_field projected_token[] = {
    {.name = "audience", .type = MODEL_TYPE_STRING},
    {.name = "expirationSeconds",
     .type = MODEL_TYPE_INT,
     .min = 600,
     .max = 4294967295,
     .default_value = "3600"},
    {.name = "path",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_FILE_PATH,
     .required = true,
     .if_missing =
         MODEL_CAUSES(MODEL_AT("../../../path", REQUIRED, "is required in a serviceAccountToken"))},
    FIELD_USER("user"),
};

static const struct model_schema_object schema_token_projection = {
    "ServiceAccountTokenProjection", projected_token, MODEL_COUNT(projected_token), NULL};

static const struct model_schema_field projection[] = {
    {.name = "secret", MODEL_OBJECT(schema_secret_projection)},
    {.name = "downwardAPI", MODEL_OBJECT(schema_downward_projection), .keep_zero = true},
    {.name = "configMap", MODEL_OBJECT(schema_config_projection)},
    {.name = "serviceAccountToken", MODEL_OBJECT(schema_token_projection)},
    {.name = "clusterTrustBundle",
     MODEL_REJECT("store the certificates in a ConfigMap instead of a trust bundle")},
    {.name = "podCertificate",
     MODEL_REJECT("pod certificates are not issued; store a certificate in a Secret")},
};

static const struct model_schema_object schema_projection = {
    "VolumeProjection", projection, MODEL_COUNT(projection), model_check_projection};

static const struct model_schema_field projected[] = {
    {.name = "sources", MODEL_OBJECT_LIST(schema_projection), .items_max = 100},
    FIELD_MODE("defaultMode", "420"),
    FIELD_USER("defaultUser"),
};

const struct model_schema_object model_schema_projected_volume = {
    "ProjectedVolumeSource", projected, MODEL_COUNT(projected), NULL};
