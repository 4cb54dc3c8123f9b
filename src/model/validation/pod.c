/* Cross-field validation of pods, following the Kubernetes rules. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/defaults.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/huge_pages.h"
#include "model/pod/scheduling.h"
#include "model/pod/status.h"
#include "model/schema/limits.h"
#include "model/units/quantity.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/encoding/json/json.h"
#include "src/model/pod/pvc_templates.h"
#include "src/model/validation/checker.h"

static const char *const container_lists[] = {"initContainers", "containers"};

/* --- tolerations, sysctls --- */

/* The runtime turns the name into a path, with a slash for each dot. */
#define SYSCTL_CHARS     "abcdefghijklmnopqrstuvwxyz0123456789._-"
#define SYSCTL_CHARS_MAX 200

void model_check_toleration(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    const char *operator = model_json_text(object, "operator");
    const char *effect = model_json_text(object, "effect");
    bool exists = operator != NULL && string_equal(operator, "Exists");
    if (operator == NULL && checker->is_minimal)
        model_json_put(object, "operator", json_string("Equal"));
    if (json_object_get(object, "key") == NULL && !exists && model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(path, "operator"), MODEL_REASON_INVALID,
                           "must be Exists when key is empty, which tolerates every taint");
    if (exists && json_object_get(object, "value") != NULL)
        model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("operator", INVALID, NULL)),
                              MODEL_PATH_KEY(path, "value"), MODEL_REASON_INVALID,
                              "must be empty when operator is Exists");
    if (json_object_get(object, "tolerationSeconds") != NULL &&
        model_check_has_no_errors(checker) &&
        (effect == NULL || !string_equal(effect, "NoExecute")))
        model_check_report(checker, MODEL_PATH_KEY(path, "effect"), MODEL_REASON_INVALID,
                           "must be NoExecute when tolerationSeconds is set");
}

/* Allows the sysctls of a pod's network and IPC namespaces, as Docker and the kubelet do. Those
 * that Kubernetes considers unsafe are a privilege (admission/pod_security.c). */
void model_check_sysctl(struct model_checker *checker, json_t *object,
                        const struct model_path *path)
{
    static const char *const namespaced[] = {"net.", "kernel.shm", "kernel.msg", "kernel.sem",
                                             "fs.mqueue."};
    const char *name = model_json_text(object, "name");
    bool is_namespaced = false;
    if (name == NULL)
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(namespaced); i++)
        is_namespaced = is_namespaced || string_has_prefix(name, namespaced[i]);
    if (strlen(name) > SYSCTL_CHARS_MAX || name[strspn(name, SYSCTL_CHARS)] != '\0')
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_INVALID,
                           "must be a name with dots, such as net.core.somaxconn");
    else if (!is_namespaced)
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_INVALID,
                           "not supported: this sysctl applies to the whole node, so set it there");
}

/* --- names within a pod --- */

/* Reports duplicate names. `seen` maps each name to the list that first used it. */
static void check_names(struct model_checker *checker, const json_t *spec, const char *list_name,
                        json_t *seen, const struct model_path *path)
{
    const json_t *list = json_object_get(spec, list_name);
    const struct model_path *at = MODEL_PATH_KEY(path, list_name);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = model_json_text(json_array_get(list, i), "name");
        if (name == NULL)
            continue;
        const json_t *earlier = json_object_get(seen, name);
        if (earlier != NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "name"),
                               MODEL_REASON_DUPLICATE, "name '%s' is already used in %s", name,
                               json_text(earlier));
        else
            model_json_put(seen, name, json_string(list_name));
    }
}

static void check_mount_names(struct model_checker *checker, const json_t *container,
                              const json_t *volumes, const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "volumeMounts");
    const json_t *mounts = json_object_get(container, "volumeMounts");
    const json_t *templates = model_check_raw_field(checker, "volumeClaimTemplates");
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        const char *name = model_json_text(json_array_get(mounts, i), "name");
        if (name != NULL && json_object_get(volumes, name) == NULL &&
            !model_claim_templates_have(templates, name))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "name"),
                               MODEL_REASON_NOT_FOUND, "this pod has no volume named '%s'", name);
    }
}

/* Maximum PVCs per pod, about twice what cloud providers attach to a node. Limited because
 * placement compares each unbound PVC with every PersistentVolume. */
#define CLAIMS_MAX 64

static void check_claims(struct model_checker *checker, const json_t *spec,
                         const struct model_path *path)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (volume, json_object_get(spec, "volumes"))
        count += json_object_get(volume, "persistentVolumeClaim") != NULL;
    if (count > CLAIMS_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "volumes"), MODEL_REASON_TOO_MANY,
                           "a pod may have at most %d PersistentVolumeClaims, not %zu", CLAIMS_MAX,
                           count);
}

/* Maximum JSON values in a pod's affinity and spread rules, which are costly because they are
 * matched against every workload. A typical rule has about ten values. */
#define RULE_VALUES_MAX 1024

static void check_rules(struct model_checker *checker, const json_t *spec,
                        const struct model_path *path)
{
    static const char *const places[] = {"affinity.podAffinity", "affinity.podAntiAffinity",
                                         "topologySpreadConstraints"};
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++) {
        if (model_measure(field_at(spec, places[i]), 0, RULE_VALUES_MAX, &count, &ERROR_INIT) == 0)
            continue;
        model_check_report(checker, path, MODEL_REASON_TOO_MANY,
                           "pod affinity, anti-affinity and topology spread have more than %d "
                           "values in total; select the pods by a common label",
                           RULE_VALUES_MAX);
        return;
    }
}

/* --- host ports --- */

/* Maximum host ports per pod. Limited because a node compares each port with every host port of its
 * other pods. */
#define HOST_PORTS_MAX POD_PORTS_MAX

static void check_host_port(struct model_checker *checker, const json_t *port, bool host_network,
                            json_t *taken, const struct model_path *path)
{
    const json_t *host_port = json_object_get(port, "hostPort");
    const json_t *container_port = json_object_get(port, "containerPort");
    const struct model_path *at = MODEL_PATH_KEY(path, "hostPort");
    if (host_port == NULL)
        return;
    if (host_network && container_port != NULL && !json_equal(host_port, container_port)) {
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "must be %" JSON_INTEGER_FORMAT
                           " to match containerPort when hostNetwork is true",
                           json_integer_value(container_port));
        return;
    }
    const char *protocol = model_json_text(port, "protocol");
    const char *ip = model_json_text(port, "hostIP");
    if (!host_network && ip != NULL && strchr(ip, ':') != NULL && !string_equal(ip, "::"))
        model_check_report(checker, MODEL_PATH_KEY(path, "hostIP"), MODEL_REASON_INVALID,
                           "must be an IPv4 address; omit it to listen on all addresses");
    struct buf key;
    buf_init(&key, 1024);
    buf_printf(&key, "%" JSON_INTEGER_FORMAT "/%s/%s", json_integer_value(host_port),
               string_or_empty(protocol), string_or_empty(ip));
    if (json_object_get(taken, buf_text(&key)) != NULL)
        model_check_report(checker, at, MODEL_REASON_DUPLICATE,
                           "host port %" JSON_INTEGER_FORMAT " is already used by this pod",
                           json_integer_value(host_port));
    else
        model_json_put(taken, buf_text(&key), json_true());
    buf_fini(&key);
}

static void check_host_ports(struct model_checker *checker, const json_t *spec,
                             const struct model_path *path)
{
    bool host_network = json_is_true(json_object_get(spec, "hostNetwork"));
    json_auto_t *taken = model_json_require(json_object());
    const json_t *containers = json_object_get(spec, "containers");
    const struct model_path *list = MODEL_PATH_KEY(path, "containers");
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *ports = json_object_get(json_array_get(containers, i), "ports");
        const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "ports");
        for (size_t j = 0; j < json_array_size(ports); j++)
            check_host_port(checker, json_array_get(ports, j), host_network, taken,
                            MODEL_PATH_INDEX(at, j));
    }
    size_t count = json_object_size(taken);
    if (host_network) { /* With hostNetwork, every container port is a host port. */
        count = 0;
        JSON_ARRAY_FOREACH (container, containers)
            count += json_array_size(json_object_get(container, "ports"));
    }
    if (count > HOST_PORTS_MAX)
        model_check_report(checker, list, MODEL_REASON_TOO_MANY,
                           "a pod may have at most %d host ports, not %zu", HOST_PORTS_MAX, count);
}

/* --- the pod --- */

static const json_t *effective(const json_t *own, const json_t *pod, const char *key)
{
    const json_t *value = json_object_get(own, key);
    return value != NULL ? value : json_object_get(pod, key);
}

static void check_user(struct model_checker *checker, const json_t *container,
                       const json_t *pod_security, const struct model_path *path)
{
    const json_t *own = json_object_get(container, "securityContext");
    const json_t *user = effective(own, pod_security, "runAsUser");
    if (json_is_integer(user) && json_integer_value(user) == 0 &&
        json_is_true(effective(own, pod_security, "runAsNonRoot")))
        model_check_dubious(checker, MODEL_PATH_KEY(path, "securityContext"), MODEL_REASON_INVALID,
                            "runAsUser cannot be 0 when runAsNonRoot is true");
}

static void check_init_container(struct model_checker *checker, const json_t *container,
                                 const struct model_path *path)
{
    static const char *const probes[] = {"startupProbe", "readinessProbe", "livenessProbe",
                                         "lifecycle"};
    const json_t *ports = json_object_get(container, "ports");
    for (size_t i = 0; i < ARRAY_LENGTH(probes) && !model_container_is_sidecar(container); i++)
        if (json_object_get(container, probes[i]) != NULL)
            model_check_report(
                checker, MODEL_PATH_KEY(path, probes[i]), MODEL_REASON_FORBIDDEN,
                "is not allowed in init containers unless their restartPolicy is Always");
    for (size_t i = 0; i < json_array_size(ports); i++)
        if (json_object_get(json_array_get(ports, i), "hostPort") != NULL)
            model_check_report(
                checker,
                MODEL_PATH_KEY(MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "ports"), i), "hostPort"),
                MODEL_REASON_NOT_SUPPORTED,
                "not supported: only main containers can have host ports");
}

static void check_main_container(struct model_checker *checker, const json_t *container,
                                 const struct model_path *path)
{
    if (json_object_get(container, "restartPolicy") != NULL)
        model_check_report(
            checker, MODEL_PATH_KEY(path, "restartPolicy"), MODEL_REASON_FORBIDDEN,
            "is allowed only in init containers; main containers use the pod's restartPolicy");
}

static void check_dns(struct model_checker *checker, const json_t *object,
                      const struct model_path *path)
{
    const json_t *config = json_object_get(object, "dnsConfig");
    const struct model_path *at = MODEL_PATH_KEY(path, "dnsConfig");
    const char *policy = model_json_text(object, "dnsPolicy");
    if (policy != NULL && string_equal(policy, "None") &&
        json_array_size(json_object_get(config, "nameservers")) == 0)
        model_check_report(checker, config != NULL ? MODEL_PATH_KEY(at, "nameservers") : at,
                           MODEL_REASON_REQUIRED, "must list nameservers when dnsPolicy is None");
}

/* As in Kubernetes, a negative grace period means one second. */
static void check_grace_period(struct model_checker *checker, json_t *object,
                               const struct model_path *path)
{
    static const char name[] = "terminationGracePeriodSeconds";
    if (json_integer_value(json_object_get(object, name)) >= 0)
        return;
    model_check_dubious(checker, MODEL_PATH_KEY(path, name), MODEL_REASON_INVALID,
                        "must not be negative");
    model_json_put(object, name, json_integer(1));
}

/* Copies the deprecated serviceAccount to serviceAccountName unless that is set. */
static void default_service_account(json_t *object)
{
    json_t *deprecated = json_object_get(object, "serviceAccount");
    if (deprecated != NULL && json_object_get(object, "serviceAccountName") == NULL)
        model_json_put(object, "serviceAccountName", json_incref(deprecated));
}

/* If the pod shares a Linux namespace with the host, rejects the settings that would then affect
 * the host. */
static void check_namespaces(struct model_checker *checker, const json_t *spec,
                             const struct model_path *path)
{
    const json_t *list = json_object_get(json_object_get(spec, "securityContext"), "sysctls");
    const struct model_path *at =
        MODEL_PATH_KEY(MODEL_PATH_KEY(path, "securityContext"), "sysctls");
    if (json_is_true(json_object_get(spec, "hostPID")) &&
        json_is_true(json_object_get(spec, "shareProcessNamespace")))
        model_check_report(checker, MODEL_PATH_KEY(path, "shareProcessNamespace"),
                           MODEL_REASON_INVALID, "cannot be true when hostPID is true");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = model_json_text(json_array_get(list, i), "name");
        const char *host =
            name != NULL && string_has_prefix(name, "net.") ? "hostNetwork" : "hostIPC";
        if (json_is_true(json_object_get(spec, host)))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "name"),
                               MODEL_REASON_INVALID, "would affect the host, because %s is true",
                               host);
    }
}

static void check_scheduling(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    const char *scheduler = model_json_text(object, "schedulerName");
    json_auto_t *gates = model_json_require(json_object());
    /* The default is not stored, so that naming it does not change the template hash. */
    if (scheduler != NULL && string_equal(scheduler, MODEL_SCHEDULER_DEFAULT))
        json_object_del(object, "schedulerName");
    check_names(checker, object, "schedulingGates", gates, path);
    if (json_object_get(object, "schedulingGates") != NULL &&
        json_object_get(object, "nodeName") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "nodeName"), MODEL_REASON_FORBIDDEN,
                           "cannot be set while the pod has schedulingGates");
}

static void check_huge_volumes(struct model_checker *checker, const json_t *spec,
                               const struct model_path *path)
{
    bool has_any = false;
    JSON_ARRAY_FOREACH (volume, json_object_get(spec, "volumes"))
        has_any |= model_is_huge_medium(field_text(volume, "emptyDir.medium"));
    KUBE_LOCAL_TREE(pod_spec, typed, has_any ? spec : NULL);
    for (size_t i = 0; i < typed->volumes.count; i++) {
        const char *medium = typed->volumes.items[i]->empty_dir->medium;
        if (model_is_huge_medium(medium) && model_huge_page_bytes_of_medium(typed, medium) == 0)
            model_check_dubious(
                checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "volumes"), i), MODEL_REASON_INVALID,
                "the medium %.*s must match exactly one size of huge pages that the pod requests",
                MODEL_SHOWN_CHARS_MAX, medium);
    }
}

/* The memory is that of the pod's only GPU. */
static void check_gpu_memory(struct model_checker *checker, const json_t *spec,
                             const struct model_path *path)
{
    size_t gpus_count = 0, shared_count = 0;
    bool is_valid = true;
    for (size_t l = 0; l < ARRAY_LENGTH(container_lists); l++)
        JSON_ARRAY_FOREACH (container, json_object_get(spec, container_lists[l])) {
            const json_t *limits = field_at(container, "resources.limits");
            const char *gpus = model_json_text(limits, MODEL_GPU),
                       *memory = model_json_text(limits, MODEL_GPU_MEMORY);
            uint64_t bytes = 0;
            gpus_count += gpus != NULL && !string_equal(gpus, "0");
            if (memory == NULL)
                continue;
            shared_count++;
            (void)model_quantity_parse_whole(memory, &bytes);
            is_valid = is_valid && bytes >= MODEL_GPU_MEMORY_UNIT_BYTES && gpus != NULL &&
                       string_equal(gpus, "1");
        }
    if (shared_count > 0 && (!is_valid || gpus_count > 1))
        model_check_report(
            checker, MODEL_PATH_KEY(path, "containers"), MODEL_REASON_INVALID,
            MODEL_GPU_MEMORY
            " must be a size such as 8Gi, in the only container that has a GPU, beside " MODEL_GPU
            ": 1");
}

void model_check_pod_spec(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    json_auto_t *volumes = model_json_require(json_object()),
                *containers = model_json_require(json_object());
    const json_t *security = json_object_get(object, "securityContext");
    check_scheduling(checker, object, path);
    check_names(checker, object, "volumes", volumes, path);
    for (size_t l = 0; l < ARRAY_LENGTH(container_lists); l++) {
        const json_t *list = json_object_get(object, container_lists[l]);
        const struct model_path *at = MODEL_PATH_KEY(path, container_lists[l]);
        check_names(checker, object, container_lists[l], containers, path);
        for (size_t i = 0; i < json_array_size(list); i++) {
            const json_t *container = json_array_get(list, i);
            const struct model_path *item = MODEL_PATH_INDEX(at, i);
            check_mount_names(checker, container, volumes, item);
            check_user(checker, container, security, item);
            if (l == 0)
                check_init_container(checker, container, item);
            else
                check_main_container(checker, container, item);
        }
    }
    size_t total = json_array_size(json_object_get(object, "containers")) +
                   json_array_size(json_object_get(object, "initContainers"));
    if (total > POD_CONTAINERS_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "containers"), MODEL_REASON_TOO_MANY,
                           "a pod may have at most %d containers, including init containers",
                           POD_CONTAINERS_MAX);
    check_claims(checker, object, path);
    model_check_pod_resources(checker, object, path);
    check_huge_volumes(checker, object, path);
    check_gpu_memory(checker, object, path);
    check_rules(checker, object, path);
    check_host_ports(checker, object, path);
    check_namespaces(checker, object, path);
    model_check_user_namespace(checker, object, path);
    model_check_amount_owners(checker, object, containers, path);
    check_dns(checker, object, path);
    check_grace_period(checker, object, path);
    default_service_account(object);
}

/* --- rules and defaults for Pods, but not for templates --- */

static void check_image(struct model_checker *checker, const json_t *container,
                        const struct model_path *path)
{
    const char *image = field_text(container, "image");
    if (image[0] == ' ' || image[strlen(image) - 1] == ' ')
        model_check_report(checker, MODEL_PATH_KEY(path, "image"), MODEL_REASON_INVALID,
                           "must not begin or end with a space");
}

static void request_limits(json_t *container)
{
    json_t *resources = json_object_get(container, "resources");
    json_t *limits = json_object_get(resources, "limits");
    if (json_object_size(limits) == 0)
        return;
    json_t *requests = model_json_ensure(resources, "requests", json_object);
    JSON_OBJECT_FOREACH (name, limit, limits)
        if (json_object_get(requests, name) == NULL)
            model_json_put(requests, name, json_incref(limit));
}

static void open_host_ports(json_t *container)
{
    JSON_ARRAY_FOREACH (port, json_object_get(container, "ports")) {
        json_t *number = json_object_get(port, "containerPort");
        if (number != NULL && json_object_get(port, "hostPort") == NULL)
            model_json_put(port, "hostPort", json_incref(number));
    }
}

/* A pod with limits requests what its containers do, or else the limit. */
static void default_pod_requests(json_t *spec)
{
    static const char *const names[] = {"cpu", "memory"};
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    uint64_t milli = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        if (json_object_get(field_at(spec, "resources.requests"), names[i]) == NULL &&
            model_pod_level_amount(spec, "requests", names[i], &milli))
            model_json_put(
                model_json_ensure(json_object_get(spec, "resources"), "requests", json_object),
                names[i], json_string(model_quota_format(names[i], milli, text)));
    }
}

void model_pod_set_defaults(json_t *spec)
{
    for (size_t l = 0; l < ARRAY_LENGTH(container_lists); l++) {
        JSON_ARRAY_FOREACH (item, json_object_get(spec, container_lists[l])) {
            request_limits(item);
            if (json_is_true(json_object_get(spec, "hostNetwork")))
                open_host_ports(item);
        }
    }
    default_pod_requests(spec);
}

void model_check_pod(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    json_t *spec = json_object_get(object, "spec");
    for (size_t l = 0; l < ARRAY_LENGTH(container_lists); l++) {
        json_t *list = json_object_get(spec, container_lists[l]);
        const struct model_path *at =
            MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), container_lists[l]);
        for (size_t i = 0; i < json_array_size(list); i++)
            check_image(checker, json_array_get(list, i), MODEL_PATH_INDEX(at, i));
    }
    model_pod_set_defaults(spec);
    model_check_seed_volumes(checker, object, path);
    model_check_app_armor_annotations(checker, object, path);
}
