/* Schema of core/v1 PodSpec. */
#include "base/podrules.h"
#include "schema.h"

#define ID_MAX      2147483647
#define SECONDS_MAX 2147483647

static const char *const restart_policies[] = {"Always", "OnFailure", "Never", NULL};
static const char *const toleration_operators[] = {"Equal", "Exists", NULL};
static const char *const taint_effects[] = {"NoSchedule", "PreferNoSchedule", "NoExecute", NULL};

static const struct spec_schema_field toleration[] = {
    {.name = "key", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_QUALIFIED},
    {.name = "operator",
     .type = SPEC_TYPE_STRING,
     .values = toleration_operators,
     .fallback = "Equal"},
    {.name = "value", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE},
    {.name = "effect", .type = SPEC_TYPE_STRING, .values = taint_effects},
    {.name = "tolerationSeconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = INT64_MIN,
     .max = INT64_MAX},
};

static const struct spec_schema_field host_alias[] = {
    {.name = "ip", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IP, .required = true},
    {.name = "hostnames",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_SUBDOMAIN,
     .items_max = 256},
};

static const struct spec_schema_field local_reference[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN, .required = true},
};

const struct spec_schema_object spec_schema_local_reference = {
    "LocalObjectReference", local_reference, SPEC_COUNT(local_reference), NULL};

static const struct spec_schema_object schema_host_alias = {"HostAlias", host_alias,
                                                            SPEC_COUNT(host_alias), NULL};

static const struct spec_schema_object schema_toleration = {
    "Toleration", toleration, SPEC_COUNT(toleration), spec_check_toleration};

static const struct spec_schema_field sysctl[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "value", .type = SPEC_TYPE_STRING, .required = true},
};

static const struct spec_schema_object schema_sysctl = {"Sysctl", sysctl, SPEC_COUNT(sysctl),
                                                        spec_check_sysctl};

/* Volumes get the group when they are created, which satisfies both policies. */
static const char *const group_policies[] = {"Always", "OnRootMismatch", NULL};

static const struct spec_schema_field pod_security[] = {
    {.name = "seLinuxOptions", .support = SPEC_REFUSED, .reason = "SELinux labels are not set"},
    {.name = "runAsUser", .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0, .max = ID_MAX},
    {.name = "runAsNonRoot", .type = SPEC_TYPE_BOOL},
    {.name = "supplementalGroups",
     .type = SPEC_TYPE_INT,
     .shape = SPEC_SHAPE_LIST,
     .min = 0,
     .max = ID_MAX,
     .items_max = POD_GROUPS_MAX},
    {.name = "fsGroup", .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0, .max = ID_MAX},
    {.name = "runAsGroup", .type = SPEC_TYPE_INT, .keep_zero = true, .min = 0, .max = ID_MAX},
    {.name = "sysctls",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_sysctl,
     .items_max = POD_SYSCTLS_MAX},
    {.name = "windowsOptions", .support = SPEC_REFUSED, .reason = "only Linux containers can run"},
    {.name = "fsGroupChangePolicy", .type = SPEC_TYPE_STRING, .values = group_policies},
    {.name = "seccompProfile", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_seccomp_profile},
    {.name = "appArmorProfile",
     .support = SPEC_REFUSED,
     .harmless = "{\"type\":\"Unconfined\"}",
     .reason = "AppArmor profiles are not loaded"},
    {.name = "supplementalGroupsPolicy",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .fallback = "Merge",
     .reason = "the image's groups are always kept"},
    {.name = "seLinuxChangePolicy",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .reason = "SELinux labels are not set"},
};

static const struct spec_schema_object schema_pod_security = {"PodSecurityContext", pod_security,
                                                              SPEC_COUNT(pod_security), NULL};

#define BY_CLASS     "it is taken from the PriorityClass in priorityClassName"
#define OWN_HOSTNAME "containers always get the short hostname; `hostname -f` shows the FQDN"

static const char *const dns_policies[] = {"ClusterFirst", "ClusterFirstWithHostNet", "Default",
                                           "None", NULL};

static const struct spec_schema_field dns_option[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE, .required = true},
    {.name = "value", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_VALUE},
};

static const struct spec_schema_object schema_dns_option = {"PodDNSConfigOption", dns_option,
                                                            SPEC_COUNT(dns_option), NULL};

/* resolv.conf(5) allows 3 servers, and Kubernetes allows 32 search domains. */
static const struct spec_schema_field dns_config[] = {
    {.name = "nameservers",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_IP,
     .items_max = 3},
    {.name = "searches",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .format = SPEC_FORMAT_SUBDOMAIN,
     .items_max = 32},
    {.name = "options",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_dns_option,
     .items_max = 32},
};

static const struct spec_schema_object schema_dns_config = {"PodDNSConfig", dns_config,
                                                            SPEC_COUNT(dns_config), NULL};

static const struct spec_schema_field pod_spec[] = {
    {.name = "volumes",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_volume,
     .items_max = POD_VOLUMES_MAX,
     .merge_key = "name",
     .retain_keys = true},
    {.name = "containers",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_container,
     .items_max = POD_CONTAINERS_MAX,
     .merge_key = "name",
     .required = true},
    {.name = "restartPolicy",
     .type = SPEC_TYPE_STRING,
     .values = restart_policies,
     .fallback = "Always"},
    {.name = "terminationGracePeriodSeconds",
     .type = SPEC_TYPE_INT,
     .keep_zero = true,
     .min = 0,
     .max = SECONDS_MAX,
     .fallback = "30"},
    {.name = "activeDeadlineSeconds", .type = SPEC_TYPE_INT, .min = 1, .max = SECONDS_MAX},
    {.name = "dnsPolicy",
     .type = SPEC_TYPE_STRING,
     .values = dns_policies}, /* Defaults to ClusterFirst. */
    {.name = "nodeSelector",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_QUALIFIED,
     .format = SPEC_FORMAT_LABEL_VALUE,
     .atomic = true},
    {.name = "serviceAccountName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN},
    {.name = "serviceAccount", /* Deprecated alias. */
     .type = SPEC_TYPE_STRING,
     .format = SPEC_FORMAT_SUBDOMAIN},
    {.name = "nodeName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN},
    {.name = "hostNetwork", .type = SPEC_TYPE_BOOL},
    {.name = "hostPID", .type = SPEC_TYPE_BOOL},
    {.name = "hostIPC", .type = SPEC_TYPE_BOOL},
    {.name = "securityContext", .type = SPEC_TYPE_OBJECT, .object = &schema_pod_security},
    {.name = "imagePullSecrets",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_local_reference,
     .items_max = POD_PULL_SECRETS_MAX,
     .merge_key = "name"},
    {.name = "hostname", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "subdomain", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "affinity", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_affinity},
    {.name = "schedulerName",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .fallback = "default-scheduler",
     .reason = "nodes place pods themselves, so there are no other schedulers"},
    {.name = "initContainers",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_container,
     .items_max = POD_CONTAINERS_MAX,
     .merge_key = "name"},
    {.name = "automountServiceAccountToken", .type = SPEC_TYPE_BOOL, .keep_zero = true},
    {.name = "tolerations",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_toleration,
     .items_max = 256},
    {.name = "hostAliases",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_host_alias,
     .items_max = 256,
     .merge_key = "ip"},
    {.name = "priorityClassName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN},
    {.name = "priority",
     .type = SPEC_TYPE_INT,
     .support = SPEC_IGNORED,
     .fallback = "0",
     .reason = BY_CLASS},
    {.name = "dnsConfig", .type = SPEC_TYPE_OBJECT, .object = &schema_dns_config},
    {.name = "shareProcessNamespace", .type = SPEC_TYPE_BOOL},
    {.name = "readinessGates",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = "a pod is ready when all of its containers are ready"},
    {.name = "runtimeClassName",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .reason = "all containers use the same runtime"},
    {.name = "enableServiceLinks", .type = SPEC_TYPE_BOOL, .keep_zero = true},
    {.name = "preemptionPolicy",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .fallback = "PreemptLowerPriority",
     .reason = BY_CLASS},
    {.name = "overhead",
     .support = SPEC_REFUSED,
     .reason = "a pod reserves only what its containers request"},
    {.name = "topologySpreadConstraints",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_spread,
     .items_max = 32,
     .merge_key = "topologyKey",
     .merge_also = "whenUnsatisfiable"},
    {.name = "ephemeralContainers",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .merge_key = "name",
     .reason = "add them to a running pod with `shoal debug` or `kubectl debug`"},
    {.name = "setHostnameAsFQDN",
     .type = SPEC_TYPE_BOOL,
     .support = SPEC_REFUSED,
     .reason = OWN_HOSTNAME},
    {.name = "os",
     .support = SPEC_REFUSED,
     .harmless = "{\"name\":\"linux\"}",
     .reason = "only Linux containers can run"},
    {.name = "hostUsers", .type = SPEC_TYPE_BOOL, .keep_zero = true},
    {.name = "schedulingGates",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .merge_key = "name",
     .reason = "scheduling cannot be deferred"},
    {.name = "resourceClaims",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .merge_key = "name",
     .reason = "request devices in a container's limits instead of using resource claims"},
    {.name = "resources", .support = SPEC_REFUSED, .reason = "set resources on each container"},
    {.name = "hostnameOverride",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_REFUSED,
     .reason = OWN_HOSTNAME},
    {.name = "schedulingGroup", .support = SPEC_REFUSED, .reason = "pods are placed individually"},
    {.name = "evictionResponders",
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = "evictions do not wait for responders"},
};

const struct spec_schema_object spec_schema_pod_spec = {"PodSpec", pod_spec, SPEC_COUNT(pod_spec),
                                                        spec_check_pod_spec};

/* A workload's pod template. */
static const struct spec_schema_field pod_template[] = {
    {.name = "metadata", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_template_meta},
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_pod_spec, .required = true},
};

const struct spec_schema_object spec_schema_pod_template = {"PodTemplateSpec", pod_template,
                                                            SPEC_COUNT(pod_template), NULL};
