/* Schema of core/v1 Container and its nested types. */
#include "base/pod_rules.h"
#include "decode/decoder.h"
#include "tables.h"

/* Maximum `env` entries per container. Lower than MODEL_NAMED_ITEMS_MAX, so that other lists still
 * fit. */
#define VARIABLES_MAX 3000

const char *const model_pull_policies[] = {"Always", "IfNotPresent", "Never", NULL};
static const char *const message_policies[] = {"File", "FallbackToLogsOnError", NULL};
static const char *const container_restarts[] = {"Always", NULL};
static const char *const profile_types[] = {"RuntimeDefault", "Localhost", "Unconfined", NULL};

/* --- ports, environment --- */

static const struct model_schema_field container_port[] = {
    {.name = "name", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_PORT_NAME},
    {.name = "hostPort", .type = MODEL_TYPE_INT, .max = 65535},
    {.name = "containerPort",
     .type = MODEL_TYPE_INT,
     .min = 1,
     .max = 65535,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED))},
    {.name = "protocol", MODEL_ONE_OF(model_protocol_names), .default_value = "TCP"},
    {.name = "hostIP", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_IP},
};

static const struct model_schema_object schema_container_port = {"ContainerPort", container_port,
                                                                 MODEL_COUNT(container_port), NULL};

static const struct model_schema_field env_from[] = {
    {.name = "prefix", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_ENV_NAME},
    {.name = "configMapRef", MODEL_OBJECT(model_schema_config_ref)},
    {.name = "secretRef", MODEL_OBJECT(model_schema_secret_ref)},
};

static const struct model_schema_object schema_env_from = {
    "EnvFromSource", env_from, MODEL_COUNT(env_from), model_check_env_from};

static const struct model_schema_field env_source[] = {
    {.name = "fieldRef", MODEL_OBJECT(model_schema_field_ref)},
    {.name = "resourceFieldRef", MODEL_OBJECT(model_schema_amount_ref)},
    {.name = "configMapKeyRef", MODEL_OBJECT(model_schema_config_key_ref)},
    {.name = "secretKeyRef", MODEL_OBJECT(model_schema_secret_key_ref)},
    {.name = "fileKeyRef", MODEL_REJECT("environment variables cannot be read from files")},
};

static const struct model_schema_object schema_env_source = {
    "EnvVarSource", env_source, MODEL_COUNT(env_source), model_check_env_source};

static const struct model_schema_field env[] = {
    {.name = "name", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_ENV_NAME, .required = true},
    {.name = "value", .type = MODEL_TYPE_STRING, .bytes_max = POD_ARGUMENT_BYTES_MAX},
    {.name = "valueFrom", MODEL_OBJECT(schema_env_source)},
};

static const struct model_schema_object schema_env = {"EnvVar", env, MODEL_COUNT(env),
                                                      model_check_env};

/* --- resources, mounts --- */

static const struct model_schema_field resources[] = {
    {.name = "limits",
     .type = MODEL_TYPE_QUANTITY,
     .shape = MODEL_SHAPE_MAP,
     .key_format = MODEL_FORMAT_RESOURCE,
     .keep_zero = true},
    {.name = "requests",
     .type = MODEL_TYPE_QUANTITY,
     .shape = MODEL_SHAPE_MAP,
     .key_format = MODEL_FORMAT_RESOURCE,
     .keep_zero = true},
    {.name = "claims",
     .shape = MODEL_SHAPE_LIST,
     .support = MODEL_REJECTED,
     .merge_key = "name",
     .reason = "request devices under limits instead of using resource claims"},
};

const struct model_schema_object model_schema_resources = {
    "ResourceRequirements", resources, MODEL_COUNT(resources), model_check_resources};

static const char *const resized_resources[] = {"cpu", "memory", NULL};
static const char *const resize_restarts[] = {"NotRequired", "RestartContainer", NULL};

static const struct model_schema_field resize_policy[] = {
    {.name = "resourceName",
     MODEL_ONE_OF(resized_resources),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AT("../", REQUIRED, NULL)),
     .if_invalid = MODEL_CAUSES(MODEL_AT("../", NOT_SUPPORTED, NULL))},
    {.name = "restartPolicy",
     MODEL_ONE_OF(resize_restarts),
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AT("../", REQUIRED, NULL)),
     .if_invalid = MODEL_CAUSES(MODEL_AT("../", NOT_SUPPORTED, NULL))},
};

static const struct model_schema_object schema_resize_policy = {
    "ContainerResizePolicy", resize_policy, MODEL_COUNT(resize_policy), NULL};

/* "None" is treated as "HostToContainer": containers always see new host mounts below a hostPath
 * volume. */
static const char *const mount_propagations[] = {"None", "HostToContainer", "Bidirectional", NULL};
static const char *const read_only_modes[] = {"Disabled", "IfPossible", "Enabled", NULL};

static const struct model_schema_field volume_mount[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_NAME,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED), MODEL_AS(NOT_FOUND)),
     .if_invalid = MODEL_CAUSES(MODEL_AS(NOT_FOUND))},
    {.name = "readOnly", .type = MODEL_TYPE_BOOL},
    {.name = "mountPath",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_MOUNT_PATH,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "subPath", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_FILE_PATH},
    {.name = "mountPropagation", MODEL_ONE_OF(mount_propagations)},
    {.name = "subPathExpr", .type = MODEL_TYPE_STRING},
    {.name = "recursiveReadOnly",
     MODEL_ONE_OF(read_only_modes),
     .if_invalid = MODEL_CAUSES(MODEL_AT("../recursiveReadOnly", NOT_SUPPORTED, NULL))},
    {.name = "bindMountOptions",
     .shape = MODEL_SHAPE_LIST,
     MODEL_REJECT("mount options are fixed")},
};

static const struct model_schema_object schema_volume_mount = {
    "VolumeMount", volume_mount, MODEL_COUNT(volume_mount), model_check_volume_mount};

/* --- security --- */

static const struct model_schema_field capabilities[] = {
    {.name = "add",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_CAPABILITY,
     .items_max = POD_CAPS_MAX,
     .if_invalid = MODEL_TOLERATED},
    {.name = "drop",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_CAPABILITY,
     .items_max = POD_CAPS_MAX,
     .if_invalid = MODEL_TOLERATED},
};

static const struct model_schema_object schema_capabilities = {"Capabilities", capabilities,
                                                               MODEL_COUNT(capabilities), NULL};

static const struct model_schema_field seccomp_profile[] = {
    {.name = "type", MODEL_ONE_OF(profile_types), .required = true},
    {.name = "localhostProfile", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_FILE_PATH},
};

const struct model_schema_object model_schema_seccomp_profile = {
    "SeccompProfile", seccomp_profile, MODEL_COUNT(seccomp_profile), model_check_seccomp};

static const struct model_schema_field app_armor_profile[] = {
    {.name = "type", MODEL_ONE_OF(profile_types), .required = true},
    {.name = "localhostProfile", .type = MODEL_TYPE_STRING, .bytes_max = POD_APP_ARMOR_BYTES_MAX},
};

const struct model_schema_object model_schema_app_armor_profile = {
    "AppArmorProfile", app_armor_profile, MODEL_COUNT(app_armor_profile), model_check_app_armor};

static const struct model_schema_field security_context[] = {
    {.name = "capabilities", MODEL_OBJECT(schema_capabilities), .keep_explicit = true},
    {.name = "privileged", .type = MODEL_TYPE_BOOL, .keep_explicit = true},
    {.name = "seLinuxOptions", MODEL_IGNORE("SELinux labels are not set")},
    {.name = "runAsUser", .type = MODEL_TYPE_INT, .keep_zero = true, .max = MODEL_ID_MAX},
    {.name = "runAsNonRoot", .type = MODEL_TYPE_BOOL, .keep_zero = true},
    {.name = "readOnlyRootFilesystem", .type = MODEL_TYPE_BOOL, .keep_explicit = true},
    {.name = "allowPrivilegeEscalation", .type = MODEL_TYPE_BOOL, .keep_zero = true},
    {.name = "runAsGroup", .type = MODEL_TYPE_INT, .keep_zero = true, .max = MODEL_ID_MAX},
    {.name = "procMount",
     .type = MODEL_TYPE_STRING,
     .support = MODEL_REJECTED,
     .default_value = "Default",
     .reason = "/proc is always masked",
     .keep_explicit = true},
    {.name = "windowsOptions", MODEL_REJECT("only Linux containers can run")},
    {.name = "seccompProfile", MODEL_OBJECT(model_schema_seccomp_profile)},
    {.name = "appArmorProfile", MODEL_OBJECT(model_schema_app_armor_profile)},
};

const struct model_schema_object model_schema_security_context = {
    "SecurityContext", security_context, MODEL_COUNT(security_context), model_check_security};

/* --- the container --- */

static const struct model_schema_field container[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_NAME,
     .required = true},
    {.name = "image",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_IMAGE,
     .required = true,
     .if_invalid = MODEL_TOLERATED},
    {.name = "command",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .items_max = POD_ARGUMENTS_MAX,
     .bytes_max = POD_ARGUMENT_BYTES_MAX},
    {.name = "args",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .items_max = POD_ARGUMENTS_MAX,
     .bytes_max = POD_ARGUMENT_BYTES_MAX},
    {.name = "workingDir",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_PATH,
     .if_invalid = MODEL_TOLERATED},
    {.name = "ports",
     MODEL_OBJECT_LIST(schema_container_port),
     .items_max = POD_PORTS_MAX,
     .merge_key = "containerPort",
     .merge_also = (const char *const[]){"protocol", NULL}},
    {.name = "env", MODEL_OBJECT_LIST(schema_env), .items_max = VARIABLES_MAX, .merge_key = "name"},
    {.name = "resources", MODEL_OBJECT(model_schema_resources)},
    {.name = "volumeMounts",
     MODEL_OBJECT_LIST(schema_volume_mount),
     .items_max = POD_MOUNTS_MAX,
     .merge_key = "mountPath"},
    {.name = "livenessProbe", MODEL_OBJECT(model_schema_liveness_probe)},
    {.name = "readinessProbe", MODEL_OBJECT(model_schema_probe)},
    {.name = "lifecycle", MODEL_OBJECT(model_schema_lifecycle), .keep_explicit = true},
    {.name = "terminationMessagePath",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_MOUNT_PATH,
     .if_invalid = MODEL_TOLERATED},
    {.name = "imagePullPolicy", MODEL_ONE_OF(model_pull_policies)},
    {.name = "securityContext", MODEL_OBJECT(model_schema_security_context), .keep_explicit = true},
    {.name = "stdin", .type = MODEL_TYPE_BOOL},
    {.name = "stdinOnce", .type = MODEL_TYPE_BOOL},
    {.name = "tty", .type = MODEL_TYPE_BOOL},
    {.name = "envFrom", MODEL_OBJECT_LIST(schema_env_from), .items_max = 64},
    {.name = "terminationMessagePolicy",
     .type = MODEL_TYPE_STRING,
     /* Both policies behave alike: if a failed container wrote no termination message, its last log
      * line is used. */
     .values = message_policies},
    {.name = "volumeDevices",
     .shape = MODEL_SHAPE_LIST,
     .support = MODEL_REJECTED,
     .merge_key = "devicePath",
     .reason = "volumes cannot be attached as block devices"},
    {.name = "startupProbe", MODEL_OBJECT(model_schema_liveness_probe)},
    {.name = "resizePolicy", MODEL_OBJECT_LIST(schema_resize_policy), .items_max = 2},
    {.name = "restartPolicy", MODEL_ONE_OF(container_restarts), .if_invalid = MODEL_TOLERATED},
    {.name = "restartPolicyRules",
     .shape = MODEL_SHAPE_LIST,
     MODEL_REJECT("the pod's restartPolicy applies to all of its containers")},
};

const struct model_schema_object model_schema_container = {
    "Container", container, MODEL_COUNT(container), model_check_container};
