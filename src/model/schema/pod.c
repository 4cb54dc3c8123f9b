/* Schema of core/v1 PodSpec. */
#include "base/pod_rules.h"
#include "decode/decoder.h"
#include "tables.h"
#include "validation/checker.h"

#define SECONDS_MAX 2147483647

#define SCHEDULING_GATES_MAX 32

static const struct model_schema_field scheduling_gate[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_QUALIFIED,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AT("", INVALID, NULL)),
     .if_invalid = MODEL_CAUSES(MODEL_AT("", INVALID, NULL))},
};
static const struct model_schema_object schema_scheduling_gate = {
    "PodSchedulingGate", scheduling_gate, MODEL_COUNT(scheduling_gate), NULL};

static const char *const toleration_operators[] = {"Equal", "Exists", NULL};
static const char *const taint_effects[] = {"NoSchedule", "PreferNoSchedule", "NoExecute", NULL};

static const struct model_schema_field toleration[] = {
    {.name = "key", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_QUALIFIED},
    {.name = "operator", MODEL_ONE_OF(toleration_operators)},
    {.name = "value",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_VALUE,
     .if_invalid = MODEL_CAUSES(MODEL_AT("operator", INVALID, NULL))},
    {.name = "effect", MODEL_ONE_OF(taint_effects), .is_checked_further = true},
    {.name = "tolerationSeconds",
     .type = MODEL_TYPE_INT,
     .keep_zero = true,
     .min = INT64_MIN,
     .max = INT64_MAX},
};

static const struct model_schema_field host_alias[] = {
    {.name = "ip",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_IP,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID))},
    {.name = "hostnames",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .items_max = 256},
};

static const struct model_schema_field local_reference[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .required = true,
     .if_missing = MODEL_TOLERATED,
     .if_invalid = MODEL_TOLERATED},
};

const struct model_schema_object model_schema_local_reference = {
    "LocalObjectReference", local_reference, MODEL_COUNT(local_reference), NULL};

static const struct model_schema_object schema_host_alias = {"HostAlias", host_alias,
                                                             MODEL_COUNT(host_alias), NULL};

static const struct model_schema_field readiness_gate[] = {
    {.name = "conditionType",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_QUALIFIED,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(INVALID))},
};

static const struct model_schema_object schema_readiness_gate = {"PodReadinessGate", readiness_gate,
                                                                 MODEL_COUNT(readiness_gate), NULL};

const struct model_schema_object model_schema_toleration = {
    "Toleration", toleration, MODEL_COUNT(toleration), model_check_toleration};

static const struct model_schema_field sysctl[] = {
    {.name = "name", .type = MODEL_TYPE_STRING, .required = true},
    {.name = "value", .type = MODEL_TYPE_STRING, .keep_zero = true, .default_value = ""},
};

static const struct model_schema_object schema_sysctl = {"Sysctl", sysctl, MODEL_COUNT(sysctl),
                                                         model_check_sysctl};

/* Both fsGroupChangePolicy values behave the same, because a volume's group is set when the volume
 * is created. */
static const char *const group_policies[] = {"Always", "OnRootMismatch", NULL};
static const char *const supplemental_policies[] = {"Merge", "Strict", NULL};

static const struct model_schema_field pod_security[] = {
    {.name = "seLinuxOptions", MODEL_IGNORE("SELinux labels are not set")},
    {.name = "runAsUser", .type = MODEL_TYPE_INT, .keep_zero = true, .max = MODEL_ID_MAX},
    {.name = "runAsNonRoot", .type = MODEL_TYPE_BOOL, .keep_explicit = true},
    {.name = "supplementalGroups",
     .type = MODEL_TYPE_INT,
     .shape = MODEL_SHAPE_LIST,
     .max = MODEL_ID_MAX,
     .items_max = POD_GROUPS_MAX},
    {.name = "fsGroup", .type = MODEL_TYPE_INT, .keep_zero = true, .max = MODEL_ID_MAX},
    {.name = "runAsGroup", .type = MODEL_TYPE_INT, .keep_zero = true, .max = MODEL_ID_MAX},
    {.name = "sysctls", MODEL_OBJECT_LIST(schema_sysctl), .items_max = POD_SYSCTLS_MAX},
    {.name = "windowsOptions", MODEL_REJECT("only Linux containers can run")},
    {.name = "fsGroupChangePolicy", MODEL_ONE_OF(group_policies)},
    {.name = "seccompProfile", MODEL_OBJECT(model_schema_seccomp_profile)},
    {.name = "appArmorProfile", MODEL_OBJECT(model_schema_app_armor_profile)},
    {.name = "supplementalGroupsPolicy", MODEL_ONE_OF(supplemental_policies)},
    {.name = "seLinuxChangePolicy",
     .type = MODEL_TYPE_STRING,
     MODEL_IGNORE("SELinux labels are not set")},
};

static void check_pod_security(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    (void)path;
    model_check_drop_default(checker, object, "supplementalGroupsPolicy", "Merge");
}

static const struct model_schema_object schema_pod_security = {
    "PodSecurityContext", pod_security, MODEL_COUNT(pod_security), check_pod_security};

#define REASON_PRIORITY_CLASS "it is taken from the PriorityClass in priorityClassName"
#define REASON_SHORT_HOSTNAME                                                                      \
    "containers always get the short hostname; `hostname -f` shows the FQDN"

static const char *const dns_policies[] = {"ClusterFirst", "ClusterFirstWithHostNet", "Default",
                                           "None", NULL};

static const struct model_schema_field dns_option[] = {
    {.name = "name",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_VALUE,
     .required = true,
     .if_invalid = MODEL_TOLERATED,
     .if_missing = MODEL_CAUSES(MODEL_AT("", REQUIRED, "must have a name"))},
    {.name = "value",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_LABEL_VALUE,
     .keep_explicit = true,
     .if_invalid = MODEL_TOLERATED},
};

static const struct model_schema_object schema_dns_option = {"PodDNSConfigOption", dns_option,
                                                             MODEL_COUNT(dns_option), NULL};

/* resolv.conf(5) allows 3 servers, and Kubernetes allows 32 search domains. */
static const struct model_schema_field dns_config[] = {
    {.name = "nameservers",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_IP,
     .items_max = 3},
    {.name = "searches",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_DNS_NAME,
     .items_max = 32},
    {.name = "options", MODEL_OBJECT_LIST(schema_dns_option), .items_max = 32},
};

static const struct model_schema_object schema_dns_config = {"PodDNSConfig", dns_config,
                                                             MODEL_COUNT(dns_config), NULL};

static const struct model_schema_field pod_spec[] = {
    {.name = "volumes",
     MODEL_OBJECT_LIST(model_schema_volume),
     .items_max = POD_VOLUMES_MAX,
     .merge_key = "name",
     .retain_keys = true},
    {.name = "containers",
     MODEL_OBJECT_LIST(model_schema_container),
     .items_max = POD_CONTAINERS_MAX,
     .merge_key = "name",
     .required = true},
    {.name = "restartPolicy", MODEL_ONE_OF(model_restart_names), .default_value = "Always"},
    {.name = "terminationGracePeriodSeconds",
     .type = MODEL_TYPE_INT,
     .keep_zero = true,
     .default_value = "30"},
    {.name = "activeDeadlineSeconds", .type = MODEL_TYPE_INT, .min = 1, .max = SECONDS_MAX},
    {.name = "dnsPolicy", MODEL_ONE_OF(dns_policies)}, /* Defaults to ClusterFirst. */
    {.name = "nodeSelector",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_MAP,
     .key_format = MODEL_FORMAT_QUALIFIED,
     .format = MODEL_FORMAT_LABEL_VALUE,
     .atomic = true},
    {.name = "serviceAccountName", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN},
    {.name = "serviceAccount", /* Deprecated alias of serviceAccountName. */
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN},
    {.name = "nodeName", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN},
    {.name = "hostNetwork", .type = MODEL_TYPE_BOOL},
    {.name = "hostPID", .type = MODEL_TYPE_BOOL},
    {.name = "hostIPC", .type = MODEL_TYPE_BOOL},
    {.name = "securityContext", MODEL_OBJECT(schema_pod_security)},
    {.name = "imagePullSecrets",
     MODEL_OBJECT_LIST(model_schema_local_reference),
     .items_max = POD_PULL_SECRETS_MAX,
     .merge_key = "name"},
    {.name = "hostname", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_LABEL_NAME},
    {.name = "subdomain", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_LABEL_NAME},
    {.name = "affinity", MODEL_OBJECT(model_schema_affinity), .keep_explicit = true},
    {.name = "schedulerName",
     .type = MODEL_TYPE_STRING,
     .format = MODEL_FORMAT_SUBDOMAIN,
     .if_invalid = MODEL_TOLERATED},
    {.name = "initContainers",
     MODEL_OBJECT_LIST(model_schema_container),
     .items_max = POD_CONTAINERS_MAX,
     .merge_key = "name"},
    {.name = "automountServiceAccountToken", .type = MODEL_TYPE_BOOL, .keep_zero = true},
    {.name = "tolerations", MODEL_OBJECT_LIST(model_schema_toleration), .items_max = 256},
    {.name = "hostAliases",
     MODEL_OBJECT_LIST(schema_host_alias),
     .items_max = 256,
     .merge_key = "ip"},
    {.name = "priorityClassName", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN},
    {.name = "priority",
     .type = MODEL_TYPE_INT,
     .support = MODEL_IGNORED,
     .default_value = "0",
     .reason = REASON_PRIORITY_CLASS},
    {.name = "dnsConfig", MODEL_OBJECT(schema_dns_config)},
    {.name = "shareProcessNamespace", .type = MODEL_TYPE_BOOL, .keep_explicit = true},
    {.name = "readinessGates", MODEL_OBJECT_LIST(schema_readiness_gate), .items_max = 32},
    {.name = "runtimeClassName", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN},
    {.name = "enableServiceLinks", .type = MODEL_TYPE_BOOL, .keep_zero = true},
    {.name = "preemptionPolicy",
     .type = MODEL_TYPE_STRING,
     .support = MODEL_IGNORED,
     .default_value = "PreemptLowerPriority",
     .reason = REASON_PRIORITY_CLASS},
    {.name = "overhead",
     .type = MODEL_TYPE_QUANTITY,
     .shape = MODEL_SHAPE_MAP,
     .key_format = MODEL_FORMAT_RESOURCE},
    {.name = "topologySpreadConstraints",
     MODEL_OBJECT_LIST(model_schema_spread),
     .items_max = 32,
     .merge_key = "topologyKey",
     .merge_also = (const char *const[]){"whenUnsatisfiable", NULL}},
    {.name = "ephemeralContainers",
     .shape = MODEL_SHAPE_LIST,
     .support = MODEL_REJECTED,
     .merge_key = "name",
     .reason = "add them to a running pod with `shoal debug` or `kubectl debug`"},
    {.name = "setHostnameAsFQDN",
     .type = MODEL_TYPE_BOOL,
     MODEL_REJECT(REASON_SHORT_HOSTNAME),
     .keep_explicit = true},
    {.name = "os",
     .support = MODEL_REJECTED,
     .harmless = "{\"name\":\"linux\"}",
     .reason = "only Linux containers can run",
     .keep_explicit = true},
    {.name = "hostUsers", .type = MODEL_TYPE_BOOL, .keep_zero = true},
    {.name = "schedulingGates",
     MODEL_OBJECT_LIST(schema_scheduling_gate),
     .items_max = SCHEDULING_GATES_MAX,
     .merge_key = "name"},
    {.name = "resourceClaims",
     .shape = MODEL_SHAPE_LIST,
     .support = MODEL_REJECTED,
     .merge_key = "name",
     .reason = "request devices in a container's limits instead of using resource claims"},
    {.name = "resources", MODEL_OBJECT(model_schema_resources)},
    {.name = "hostnameOverride", .type = MODEL_TYPE_STRING, MODEL_REJECT(REASON_SHORT_HOSTNAME)},
    {.name = "schedulingGroup", MODEL_REJECT("pods are placed individually")},
    {.name = "evictionResponders",
     .shape = MODEL_SHAPE_LIST,
     MODEL_REJECT("evictions do not wait for responders")},
};

const struct model_schema_object model_schema_pod_spec = {
    "PodSpec", pod_spec, MODEL_COUNT(pod_spec), model_check_pod_spec};

static void check_template(struct model_checker *checker, json_t *object,
                           const struct model_path *path)
{
    model_check_seed_volumes(checker, object, path);
    model_check_app_armor_annotations(checker, object, path);
}

/* A workload's pod template. */
static const struct model_schema_field pod_template[] = {
    {.name = "metadata", MODEL_OBJECT(model_schema_template_meta)},
    {.name = "spec", MODEL_OBJECT(model_schema_pod_spec), .required = true},
};

const struct model_schema_object model_schema_pod_template = {
    "PodTemplateSpec", pod_template, MODEL_COUNT(pod_template), check_template};
