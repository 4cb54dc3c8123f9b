/* Converts objects from removed API versions, following the Kubernetes "Deprecated API Migration
 * Guide" and pkg/apis. If an old version differed only in its defaults, the current defaults
 * apply. */
#include "src/model/kinds/removed_versions.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/model/encoding/json/json.h"

static void rename_member(json_t *object, const char *before, const char *after)
{
    json_t *value = json_object_get(object, before);
    if (value == NULL || json_object_get(object, after) != NULL)
        return;
    json_object_set(object, after, value);
    json_object_del(object, before);
}

/* ---- Apps: the selector defaulted to the template's labels */

static void update_selector(json_t *object)
{
    json_t *spec = json_object_get(object, "spec");
    json_t *labels = field_at(spec, "template.metadata.labels");
    /* Drop templateGeneration, a counter that the server managed. */
    json_object_del(spec, "templateGeneration");
    if (json_is_object(spec) && json_object_get(spec, "selector") == NULL && labels != NULL)
        model_json_put(
            spec, "selector",
            model_json_require(json_pack("{s:o}", "matchLabels", json_deep_copy(labels))));
}

/* ---- Ingress: { serviceName, servicePort } became { service: { name, port } } */

/* Converts one backend. Must be idempotent, because YAML aliases can share a backend. */
static void update_backend(json_t *backend)
{
    json_t *name = json_object_get(backend, "serviceName");
    json_t *port = json_object_get(backend, "servicePort");
    if (name == NULL && port == NULL)
        return;
    json_t *service = model_json_require(json_object());
    if (name != NULL)
        model_json_put(service, "name", json_incref(name));
    if (port != NULL)
        model_json_put(service, "port",
                       model_json_require(
                           json_pack("{s:O}", json_is_integer(port) ? "number" : "name", port)));
    json_object_del(backend, "serviceName");
    json_object_del(backend, "servicePort");
    model_json_put(backend, "service", service);
}

static void update_ingress(json_t *object)
{
    json_t *spec = json_object_get(object, "spec");
    json_t *rules = json_object_get(spec, "rules");
    rename_member(spec, "backend", "defaultBackend");
    update_backend(json_object_get(spec, "defaultBackend"));
    JSON_ARRAY_FOREACH (rule, rules) {
        JSON_ARRAY_FOREACH (path, field_at(rule, "http.paths")) {
            update_backend(json_object_get(path, "backend"));
            if (json_is_object(path) && json_object_get(path, "pathType") == NULL)
                model_json_put(path, "pathType", json_string("ImplementationSpecific"));
        }
    }
}

/* ---- HorizontalPodAutoscaler: v2beta1 had no separate target object */

static void update_metrics(json_t *object)
{
    static const char *const targets[][3] = {
        {"targetAverageUtilization", "averageUtilization", "Utilization"},
        {"targetAverageValue", "averageValue", "AverageValue"},
    };
    JSON_ARRAY_FOREACH (metric, field_at(object, "spec.metrics")) {
        json_t *resource = json_object_get(metric, "resource");
        for (size_t j = 0; j < ARRAY_LENGTH(targets); j++) {
            json_t *value = json_object_get(resource, targets[j][0]);
            if (value == NULL)
                continue;
            model_json_put(resource, "target",
                           model_json_require(json_pack("{s:s, s:O}", "type", targets[j][2],
                                                        targets[j][1], value)));
            json_object_del(resource, targets[j][0]);
        }
    }
}

static const struct {
    const char *kind, *api_version;
    /* Converts the fields, or NULL if they are the same in the current version. */
    void (*update)(json_t *object);
} versions[] = {
    {"Deployment", "extensions/v1beta1", update_selector},
    {"Deployment", "apps/v1beta1", update_selector},
    {"Deployment", "apps/v1beta2", NULL},
    {"DaemonSet", "extensions/v1beta1", update_selector},
    {"DaemonSet", "apps/v1beta2", NULL},
    {"ReplicaSet", "extensions/v1beta1", update_selector},
    {"ReplicaSet", "apps/v1beta2", NULL},
    {"StatefulSet", "apps/v1beta1", update_selector},
    {"StatefulSet", "apps/v1beta2", NULL},
    {"Ingress", "extensions/v1beta1", update_ingress},
    {"Ingress", "networking.k8s.io/v1beta1", update_ingress},
    {"IngressClass", "networking.k8s.io/v1beta1", NULL},
    {"CronJob", "batch/v1beta1", NULL},
    {"HorizontalPodAutoscaler", "autoscaling/v2beta1", update_metrics},
    {"HorizontalPodAutoscaler", "autoscaling/v2beta2", NULL},
    {"PodDisruptionBudget", "policy/v1beta1", NULL},
    {"Role", "rbac.authorization.k8s.io/v1beta1", NULL},
    {"RoleBinding", "rbac.authorization.k8s.io/v1beta1", NULL},
    {"ClusterRole", "rbac.authorization.k8s.io/v1beta1", NULL},
    {"ClusterRoleBinding", "rbac.authorization.k8s.io/v1beta1", NULL},
    {"PriorityClass", "scheduling.k8s.io/v1beta1", NULL},
    {"StorageClass", "storage.k8s.io/v1beta1", NULL},
};

#define VERSIONS_COUNT ARRAY_LENGTH(versions)

/* Returns the index in `versions`, or VERSIONS_COUNT. */
static size_t find(const char *api_version, const char *kind)
{
    size_t i = 0;
    while (i < VERSIONS_COUNT && (!string_equal(versions[i].kind, kind) ||
                                  !string_equal(versions[i].api_version, api_version)))
        i++;
    return i;
}

const struct model_kind_info *model_removed_version_find(const char *api_version, const char *kind)
{
    return find(api_version, kind) < VERSIONS_COUNT ? model_kind_find(kind) : NULL;
}

bool model_removed_version_convert(json_t *object, const struct model_kind_info *info)
{
    const char *api_version = model_json_text(object, "apiVersion");
    size_t i = api_version != NULL ? find(api_version, info->name) : VERSIONS_COUNT;
    if (i == VERSIONS_COUNT)
        return false;
    if (versions[i].update != NULL)
        versions[i].update(object);
    model_json_put(object, "apiVersion", json_string(info->api_version));
    return true;
}
