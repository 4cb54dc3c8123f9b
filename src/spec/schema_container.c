/* Schema of core/v1 Container and its nested types. */
#include "base/podrules.h"
#include "schema.h"

/* Leaves capacity for other lists within MODEL_NAMED_ITEMS_MAX. */
#define VARIABLES_MAX 3000
#define ID_MAX        2147483647 /* The Kubernetes limit for user and group IDs. */

static const char *const protocols[] = {"TCP", "UDP", "SCTP", NULL};
const char *const spec_pull_policies[] = {"Always", "IfNotPresent", "Never", NULL};
static const char *const message_policies[] = {"File", "FallbackToLogsOnError", NULL};
static const char *const container_restarts[] = {"Always", NULL};
static const char *const seccomp_types[] = {"RuntimeDefault", "Localhost", "Unconfined", NULL};

/* --- ports, environment --- */

static const struct spec_schema_field container_port[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_PORT_NAME},
    {.name = "hostPort", .type = SPEC_TYPE_INT, .min = 0, .max = 65535},
    {.name = "containerPort", .type = SPEC_TYPE_INT, .min = 1, .max = 65535, .required = true},
    {.name = "protocol", .type = SPEC_TYPE_STRING, .values = protocols, .fallback = "TCP"},
    {.name = "hostIP", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IP},
};

static const struct spec_schema_object schema_container_port = {"ContainerPort", container_port,
                                                                SPEC_COUNT(container_port), NULL};

static const struct spec_schema_field env_from[] = {
    {.name = "prefix", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_ENV_NAME},
    {.name = "configMapRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_config_ref},
    {.name = "secretRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_secret_ref},
};

static const struct spec_schema_object schema_env_from = {
    "EnvFromSource", env_from, SPEC_COUNT(env_from), spec_check_env_from};

static const struct spec_schema_field env_source[] = {
    {.name = "fieldRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_field_ref},
    {.name = "resourceFieldRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_amount_ref},
    {.name = "configMapKeyRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_config_key_ref},
    {.name = "secretKeyRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_secret_key_ref},
    {.name = "fileKeyRef",
     .support = SPEC_REFUSED,
     .reason = "environment variables cannot be read from files"},
};

static const struct spec_schema_object schema_env_source = {
    "EnvVarSource", env_source, SPEC_COUNT(env_source), spec_check_env_source};

static const struct spec_schema_field env[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_ENV_NAME, .required = true},
    {.name = "value", .type = SPEC_TYPE_STRING, .bytes_max = POD_ARGUMENT_BYTES_MAX},
    {.name = "valueFrom", .type = SPEC_TYPE_OBJECT, .object = &schema_env_source},
};

static const struct spec_schema_object schema_env = {"EnvVar", env, SPEC_COUNT(env),
                                                     spec_check_env};

/* --- resources, mounts --- */

static const struct spec_schema_field resources[] = {
    {.name = "limits",
     .type = SPEC_TYPE_QUANTITY,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_RESOURCE,
     .keep_zero = true},
    {.name = "requests",
     .type = SPEC_TYPE_QUANTITY,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_RESOURCE,
     .keep_zero = true},
    {.name = "claims",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .merge_key = "name",
     .reason = "request devices under limits instead of using resource claims"},
};

static const struct spec_schema_object schema_resources = {
    "ResourceRequirements", resources, SPEC_COUNT(resources), spec_check_resources};

/* Mounts that the host adds below a hostPath volume are always visible in containers. */
static const char *const mount_propagations[] = {"None", "HostToContainer", "Bidirectional", NULL};

static const struct spec_schema_field volume_mount[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME, .required = true},
    {.name = "readOnly", .type = SPEC_TYPE_BOOL},
    {.name = "mountPath",
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_MOUNT_PATH,
     .required = true},
    {.name = "subPath", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_FILE_PATH},
    {.name = "mountPropagation", .type = SPEC_TYPE_STRING, .values = mount_propagations},
    {.name = "subPathExpr", .type = SPEC_TYPE_STRING},
    {.name = "recursiveReadOnly",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .fallback = "Disabled",
     .reason = "mounts below a read-only volume keep their own mode"},
    {.name = "bindMountOptions",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = "mount options are fixed"},
};

static const struct spec_schema_object schema_volume_mount = {
    "VolumeMount", volume_mount, SPEC_COUNT(volume_mount), spec_check_volume_mount};

/* --- security --- */

static const struct spec_schema_field capabilities[] = {
    {.name = "add",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_CAPABILITY,
     .items_max = POD_CAPS_MAX},
    {.name = "drop",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_CAPABILITY,
     .items_max = POD_CAPS_MAX},
};

static const struct spec_schema_object schema_capabilities = {"Capabilities", capabilities,
                                                              SPEC_COUNT(capabilities), NULL};

static const struct spec_schema_field seccomp_profile[] = {
    {.name = "type", .type = SPEC_TYPE_STRING, .values = seccomp_types, .required = true},
    {.name = "localhostProfile", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_FILE_PATH},
};

const struct spec_schema_object spec_schema_seccomp_profile = {
    "SeccompProfile", seccomp_profile, SPEC_COUNT(seccomp_profile), spec_check_seccomp};

static const struct spec_schema_field security_context[] = {
    {.name = "capabilities", .type = SPEC_TYPE_OBJECT, .object = &schema_capabilities},
    {.name = "privileged", .type = SPEC_TYPE_BOOL},
    {.name = "seLinuxOptions", .support = SPEC_REFUSED, .reason = "SELinux labels are not set"},
    {.name = "runAsUser", .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0, .max = ID_MAX},
    {.name = "runAsNonRoot", .type = SPEC_TYPE_BOOL, .keep_zero = true},
    {.name = "readOnlyRootFilesystem", .type = SPEC_TYPE_BOOL},
    {.name = "allowPrivilegeEscalation", .type = SPEC_TYPE_BOOL, .keep_zero = true},
    {.name = "runAsGroup", .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0, .max = ID_MAX},
    {.name = "procMount",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .fallback = "Default",
     .reason = "/proc is always masked"},
    {.name = "windowsOptions", .support = SPEC_REFUSED, .reason = "only Linux containers can run"},
    {.name = "seccompProfile", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_seccomp_profile},
    {.name = "appArmorProfile",
     .support = SPEC_REFUSED,
     .harmless = "{\"type\":\"Unconfined\"}",
     .reason = "AppArmor profiles are not loaded"},
};

const struct spec_schema_object spec_schema_security_context = {
    "SecurityContext", security_context, SPEC_COUNT(security_context), spec_check_security};

/* --- the container --- */

static const struct spec_schema_field container[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME, .required = true},
    {.name = "image", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IMAGE, .required = true},
    {.name = "command",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .items_max = POD_ARGUMENTS_MAX,
     .bytes_max = POD_ARGUMENT_BYTES_MAX},
    {.name = "args",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .items_max = POD_ARGUMENTS_MAX,
     .bytes_max = POD_ARGUMENT_BYTES_MAX},
    {.name = "workingDir", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_PATH},
    {.name = "ports",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_container_port,
     .items_max = POD_PORTS_MAX,
     .merge_key = "containerPort",
     .merge_also = "protocol"},
    {.name = "env",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_env,
     .items_max = VARIABLES_MAX,
     .merge_key = "name"},
    {.name = "resources", .type = SPEC_TYPE_OBJECT, .object = &schema_resources},
    {.name = "volumeMounts",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_volume_mount,
     .items_max = POD_MOUNTS_MAX,
     .merge_key = "mountPath"},
    {.name = "livenessProbe", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_liveness_probe},
    {.name = "readinessProbe", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_probe},
    {.name = "lifecycle", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_lifecycle},
    {.name = "terminationMessagePath", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_MOUNT_PATH},
    {.name = "imagePullPolicy", .type = SPEC_TYPE_STRING, .values = spec_pull_policies},
    {.name = "securityContext", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_security_context},
    {.name = "stdin", .type = SPEC_TYPE_BOOL},
    {.name = "stdinOnce", .type = SPEC_TYPE_BOOL},
    {.name = "tty", .type = SPEC_TYPE_BOOL},
    {.name = "envFrom",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_env_from,
     .items_max = 64},
    {.name = "terminationMessagePolicy",
     .type = SPEC_TYPE_STRING,
     /* With either policy, the last log line is used if a failed container wrote no message. */
     .values = message_policies},
    {.name = "volumeDevices",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .merge_key = "devicePath",
     .reason = "volumes cannot be attached as block devices"},
    {.name = "startupProbe", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_liveness_probe},
    {.name = "resizePolicy",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_IGNORED,
     .reason = "changing resources always replaces the pod"},
    {.name = "restartPolicy", .type = SPEC_TYPE_STRING, .values = container_restarts},
    {.name = "restartPolicyRules",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = "the pod's restartPolicy applies to all of its containers"},
};

const struct spec_schema_object spec_schema_container = {
    "Container", container, SPEC_COUNT(container), spec_check_container};
