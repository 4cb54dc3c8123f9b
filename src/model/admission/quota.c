/* Computes the ResourceQuota usage of an object. Follows "Resource Quotas" in the Kubernetes
 * documentation and pkg/quota/v1/evaluator/core. */
#include "model/admission/quota.h"
#include "model/object/storage_class.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/job.h"
#include "model/pod/huge_pages.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/decode/template_tree.h"
#include "src/model/schema/tables.h"

#define CLASS_INFIX ".storageclass.storage.k8s.io/"

/* ---- Resource names */

/* Splits "requests.cpu": sets `*ret_list` to "requests" and returns "cpu". A bare "cpu" is a
 * request. Returns NULL if `resource` is not a container resource. */
static const char *container_resource(const char *resource, const char **ret_list)
{
    static const char *const plain[] = {"cpu", "memory", "ephemeral-storage"};
    bool limit = string_has_prefix(resource, "limits.");
    bool request = string_has_prefix(resource, "requests.");
    const char *name = resource + (limit ? 7 : request ? 9 : 0);
    *ret_list = limit ? "limits" : "requests";
    for (size_t i = 0; i < ARRAY_LENGTH(plain); i++)
        if (string_equal(name, plain[i]))
            return name;
    if (!limit && model_huge_page_bytes(name) != 0)
        return name;
    return request && strchr(name, '/') != NULL && strstr(name, CLASS_INFIX) == NULL ? name : NULL;
}

static const char *const counted[] = {
    "pods",           "services",        "services.loadbalancers", "services.nodeports",
    "secrets",        "configmaps",      "persistentvolumeclaims", "replicationcontrollers",
    "resourcequotas", "requests.storage"};

const char *model_quota_definition(const char *resource)
{
    const char *dot = strchr(resource, '.');
    return string_has_prefix(resource, "count/") && dot != NULL && model_group_is_custom(dot + 1)
               ? resource + 6
               : NULL;
}

bool model_quota_counts(const char *resource)
{
    const char *list = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(counted); i++)
        if (string_equal(resource, counted[i]))
            return true;
    if (string_has_prefix(resource, "count/"))
        return model_kind_find(resource + 6) != NULL || model_quota_definition(resource) != NULL;
    const char *class = strstr(resource, CLASS_INFIX);
    if (class != NULL)
        return string_equal(class + strlen(CLASS_INFIX), "requests.storage") ||
               string_equal(class + strlen(CLASS_INFIX), "persistentvolumeclaims");
    return container_resource(resource, &list) != NULL;
}

/* ---- Scopes */

/* Returns true if no container sets a CPU or memory request or limit. */
static bool is_best_effort(const json_t *pod_spec)
{
    static const char *const lists[] = {"requests", "limits"}, *const resources[] = {"cpu",
                                                                                     "memory"};
    const char *unset = NULL;
    for (size_t i = 0; i < 4; i++)
        if (model_pod_amount(pod_spec, lists[i / 2], resources[i % 2], &unset) > 0)
            return false;
    return true;
}

static bool scope_holds(enum kube_quota_scope scope,
                        const struct kube_scoped_resource_selector_requirement *expression,
                        const json_t *pod_spec, const char *class)
{
    if (scope == KUBE_QUOTA_SCOPE_TERMINATING)
        return json_object_get(pod_spec, "activeDeadlineSeconds") != NULL;
    if (scope == KUBE_QUOTA_SCOPE_NOT_TERMINATING)
        return json_object_get(pod_spec, "activeDeadlineSeconds") == NULL;
    if (scope == KUBE_QUOTA_SCOPE_BEST_EFFORT)
        return is_best_effort(pod_spec);
    if (scope == KUBE_QUOTA_SCOPE_NOT_BEST_EFFORT)
        return !is_best_effort(pod_spec);
    /* The remaining scope is PriorityClass. */
    if (expression->operator == KUBE_OPERATOR_IN)
        return model_strings_contain(&expression->values, class);
    if (expression->operator == KUBE_OPERATOR_NOT_IN)
        return !model_strings_contain(&expression->values, class);
    return (class[0] != '\0') == (expression->operator != KUBE_OPERATOR_DOES_NOT_EXIST);
}

static bool scopes_hold(const struct kube_resource_quota *quota, const json_t *pod_spec,
                        const char *class)
{
    KUBE_FOREACH (scope, quota->spec->scopes)
        if (!scope_holds(scope, &kube_scoped_resource_selector_requirement_unset, pod_spec, class))
            return false;
    KUBE_FOREACH (expression, quota->spec->scope_selector->match_expressions) {
        if (!scope_holds(expression->scope_name, expression, pod_spec, class))
            return false;
    }
    return true;
}

/* A pod that names a missing class is in the scopes of two classes: the default, whose priority it
 * has now, and the named one, which it gets without another check once that exists. */
static bool in_scope(const struct kube_resource_quota *quota, const json_t *pod_spec,
                     const char *default_class)
{
    const char *named = field_text(pod_spec, "priorityClassName");
    return (default_class != NULL && scopes_hold(quota, pod_spec, default_class)) ||
           ((default_class == NULL || named[0] != '\0') && scopes_hold(quota, pod_spec, named));
}

/* ---- Usage */

const json_t *model_quota_pod_spec(const struct model_kind_info *info, json_t *object)
{
    return json_object_get(model_pod_template(info, object), "spec");
}

const char *model_quota_named_class(const struct model_quota_object *object)
{
    return field_text(model_quota_pod_spec(object->info, object->json), "priorityClassName");
}

uint32_t model_quota_pods(const struct model_kind_info *info, const json_t *object,
                          uint32_t nodes_count)
{
    const json_t *owner = object; /* The object that holds the template. */
    if (info->pod_keys == NULL)
        return 0;
    if (info->pod_keys[0] == NULL)
        return 1;
    for (const char *const *key = info->pod_keys; key[1] != NULL; key++)
        owner = json_object_get(owner, *key);
    int64_t replicas = field_number(owner, "replicas", -1);
    int64_t parallelism = field_number(owner, "parallelism", info->has_indirect_pods ? 1 : -1);
    int64_t completions = field_number(owner, "completions", parallelism);
    if (replicas >= 0)
        return (uint32_t)replicas;
    if (parallelism >= 0)
        return (uint32_t)(completions < parallelism ? completions : parallelism);
    return nodes_count;
}

json_t *model_quota_jobs(const struct model_kind_info *info, json_t *object)
{
    if (object == NULL || field_true(object, "spec.suspend"))
        return json_array();
    if (info->jobs != NULL)
        return info->jobs(object);
    return json_pack("[O?]",
                     info->has_indirect_pods ? field_at(object, "spec.jobTemplate") : object);
}

struct model_quota_object model_quota_first_pods(json_t *job)
{
    return (struct model_quota_object){.info = &model_kind_pod,
                                       .json = field_at(job, "spec.template"),
                                       .pods_count = model_job_pods_to_start(job)};
}

static uint64_t service_usage(const json_t *service, const char *resource)
{
    if (!string_has_prefix(resource, "services."))
        return 0;
    const char *type = field_text(service, "spec.type");
    bool balanced = string_equal(type, "LoadBalancer");
    if (string_equal(resource, "services.loadbalancers"))
        return balanced ? 1000 : 0;
    return balanced || string_equal(type, "NodePort")
               ? 1000 * json_array_size(field_at(service, "spec.ports"))
               : 0;
}

static uint64_t pvc_usage(const json_t *claim, const char *resource)
{
    const char *class = strstr(resource, CLASS_INFIX);
    const char *name = model_claim_lacks_class(claim) ? MODEL_CLASS_BUILTIN
                                                      : field_text(claim, "spec.storageClassName");
    if (class == NULL && !string_equal(resource, "requests.storage"))
        return 0;
    if (class != NULL &&
        (strlen(name) != (size_t)(class - resource) || strncmp(name, resource, strlen(name)) != 0))
        return 0;
    const char *what = class != NULL ? class + strlen(CLASS_INFIX) : resource;
    return string_equal(what, "requests.storage")
               ? model_quota_milli(field_at(claim, "spec.resources.requests.storage"))
               : 1000;
}

/* Per-kind functions that return an object's usage of `resource` in thousandths. NULL for kinds
 * without special resources. */
static uint64_t (*const usages[MODEL_KINDS_COUNT])(const json_t *object, const char *resource) = {
    [MODEL_KIND_SERVICE] = service_usage,
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = pvc_usage,
};

bool model_quota_reads(const struct model_kind_info *info)
{
    return info->pod_keys != NULL || usages[info->kind] != NULL;
}

/* Returns true if `resource`, such as "count/jobs.batch" or "services", counts objects of this
 * kind. */
static bool names_kind(const char *resource, const struct model_kind_info *info)
{
    if (string_has_prefix(resource, "count/"))
        return model_kind_find(resource + 6) == info;
    return string_equal(resource, info->plural);
}

static uint64_t times(uint64_t milli, uint32_t count)
{
    return count > 0 && milli > UINT64_MAX / count ? UINT64_MAX : milli * count;
}

/* Returns a pod's total request or limit. As in Kubernetes, overhead does not create a limit. */
static uint64_t with_overhead(const json_t *pod_spec, const char *list, const char *resource)
{
    const char *unset = NULL;
    uint64_t amount = model_pod_amount(pod_spec, list, resource, &unset);
    uint64_t overhead =
        model_quota_milli(json_object_get(json_object_get(pod_spec, "overhead"), resource));
    if (amount == 0 && string_equal(list, "limits"))
        return 0;
    return amount > UINT64_MAX - overhead ? UINT64_MAX : amount + overhead;
}

uint64_t model_quota_amount(const struct kube_resource_quota *quota, const char *resource,
                            const struct model_quota_object *object)
{
    const char *list = NULL;
    const char *amount = container_resource(resource, &list);
    bool pods = STRING_IS_ONE_OF(resource, "pods", "count/pods");
    if (amount == NULL && !pods) {
        if (names_kind(resource, object->info))
            return 1000;
        return usages[object->info->kind] != NULL
                   ? usages[object->info->kind](object->json, resource)
                   : 0;
    }
    const json_t *pod_spec = model_quota_pod_spec(object->info, object->json);
    if (object->pods_count == 0 || !in_scope(quota, pod_spec, object->default_class) ||
        (object->is_only_object && !string_equal(resource, "count/pods")))
        return 0;
    return times(pods ? 1000 : with_overhead(pod_spec, list, amount), object->pods_count);
}

/* Returns the resources that a pod mentions, as the keys of a new object. */
static json_t *mentioned_resources(const json_t *pod_spec)
{
    static const char *const lists[] = {"initContainers", "containers"};
    json_t *names = json_object();
    json_object_update(names, json_object_get(pod_spec, "overhead"));
    json_object_update(names, field_at(pod_spec, "resources.requests"));
    json_object_update(names, field_at(pod_spec, "resources.limits"));
    for (size_t l = 0; l < ARRAY_LENGTH(lists); l++) {
        JSON_ARRAY_FOREACH (container, json_object_get(pod_spec, lists[l])) {
            const json_t *resources = json_object_get(container, "resources");
            json_object_update(names, json_object_get(resources, "requests"));
            json_object_update(names, json_object_get(resources, "limits"));
        }
    }
    return names;
}

void model_quota_add(const struct kube_resource_quota *quota,
                     const struct model_quota_object *object, uint64_t count, json_t *used)
{
    /* A quota can have hundreds of resources, and a pod hundreds of containers. */
    json_auto_t *mentioned = mentioned_resources(
        object->pods_count > 0 ? model_quota_pod_spec(object->info, object->json) : NULL);
    KUBE_FOREACH (hard, quota->spec->hard) {
        const char *resource = hard.key;
        const char *list = NULL, *amount = container_resource(resource, &list);
        const json_t *counted_so_far = json_object_get(used, resource);
        if (amount != NULL && counted_so_far != NULL && json_object_get(mentioned, amount) == NULL)
            continue;
        uint64_t before = (uint64_t)json_integer_value(counted_so_far);
        uint64_t more = model_quota_amount(quota, resource, object);
        uint64_t sum = more > (INT64_MAX - before) / count ? INT64_MAX : before + more * count;
        json_object_set_new(used, resource, json_integer((json_int_t)sum));
    }
}

const char *model_quota_unset_container(const struct kube_resource_quota *quota,
                                        const char *resource,
                                        const struct model_quota_object *object)
{
    const char *list = NULL, *unset = NULL;
    const char *amount = container_resource(resource, &list);
    const json_t *pod_spec = model_quota_pod_spec(object->info, object->json);
    /* As in Kubernetes, containers need not specify device resources. */
    if (amount == NULL || strchr(amount, '/') != NULL || object->pods_count == 0 ||
        !in_scope(quota, pod_spec, object->default_class))
        return NULL;
    (void)model_pod_amount(pod_spec, list, amount, &unset);
    return unset;
}
