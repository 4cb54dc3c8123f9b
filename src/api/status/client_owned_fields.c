/* Which kinds have a status subresource, and which of its fields clients own. Nothing in Shoal
 * routes traffic or grants access by a stored status, and fields that other programs trust, such as
 * a pod's IP address, are always computed. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/job.h"
#include "src/api/custom/custom.h"
#include "src/api/status/status.h"

static const char *const only_conditions[] = {NULL};
static const char *const balancer[] = {"loadBalancer", NULL};
static const char *const explanation[] = {"message", "reason", NULL};
static const char *const pod_fields[] = {"message", "reason", "nominatedNodeName", NULL};
static const char *const budget_fields[] = {"disruptedPods", NULL};

static bool is_load_balancer(const json_t *service)
{
    return string_equal(field_text(service, "spec.type"), "LoadBalancer");
}

static bool check_service(struct api_request *request, const struct resource_path *path,
                          const json_t *service, json_t *status)
{
    const json_t *addresses = field_at(status, "loadBalancer.ingress");
    if (json_array_size(addresses) > 0 && !is_load_balancer(service)) {
        respond_failure(request, 422, "Invalid", NULL,
                        "status.loadBalancer.ingress: requires spec.type LoadBalancer");
        return false;
    }
    if (json_equal(addresses, field_at(service, "status.loadBalancer.ingress")))
        return true;
    JSON_ARRAY_FOREACH (address, addresses) {
        if (field_text(address, "ip")[0] != '\0' && field_text(address, "ipMode")[0] == '\0')
            json_object_set_new(address, "ipMode", json_string("VIP"));
    }
    return true;
}

/* Hides the addresses of a Service whose type has changed since they were written. */
static void show_service(const json_t *stored, json_t *service)
{
    if (!is_load_balancer(service))
        json_object_set_new(json_object_get(service, "status"), "loadBalancer", json_object());
}

/* In Kubernetes, the kubelet stops a pod that a client marks as failed, and a controller that keeps
 * its pods running then deletes and replaces it. */
static bool fails_replaceable_pod(const json_t *pod, const json_t *status)
{
    const char *policy = field_text(pod, "spec.restartPolicy");
    bool is_controlled = false;
    JSON_ARRAY_FOREACH (owner, field_at(pod, "metadata.ownerReferences"))
        is_controlled = is_controlled || field_true(owner, "controller");
    return is_controlled && (policy[0] == '\0' || string_equal(policy, "Always")) &&
           string_equal(field_text(status, "phase"), "Failed") &&
           !string_equal(field_text(pod, "status.phase"), "Failed");
}

static bool is_external_job(const json_t *job)
{
    return model_job_is_external(json_object_get(job, "spec"));
}

static const struct status_rules external_job = {.all = true, .check = external_job_check};

static bool is_external_claim(const json_t *pvc)
{
    return field_at(pvc, "status.shoal.driver") != NULL;
}

/* The computed capacity is the volume's. It must stop following that with the resizer's first
 * write, because the volume grows before its file system does. */
static void keep_capacity(const json_t *shown, const json_t *stored, const json_t *written,
                          json_t *kept)
{
    if (json_object_get(written, "capacity") != NULL)
        json_object_set(kept, "capacity", json_object_get(written, "capacity"));
}

static const char *const resizer_fields[] = {
    "capacity", "allocatedResources", "allocatedResourceStatuses", "modifyVolumeStatus", NULL};
static const struct status_rules external_claim = {.fields = resizer_fields, .keep = keep_capacity};

static const struct status_rules rules[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_POD] = {.fields = pod_fields,
                        .has_addresses = true,
                        .deletes = fails_replaceable_pod},
    [MODEL_KIND_NODE] = {.fields = only_conditions,
                         .has_addresses = true,
                         .check = capacity_check,
                         .keep = capacity_keep,
                         .show = capacity_show},
    [MODEL_KIND_NAMESPACE] = {.fields = only_conditions},
    [MODEL_KIND_SERVICE] = {.fields = balancer, .check = check_service, .show = show_service},
    [MODEL_KIND_INGRESS] = {.fields = balancer},
    [MODEL_KIND_DEPLOYMENT] = {.fields = only_conditions, .keeps_labels = true},
    [MODEL_KIND_STATEFULSET] = {.fields = only_conditions},
    [MODEL_KIND_DAEMONSET] = {.fields = only_conditions},
    [MODEL_KIND_REPLICASET] = {.fields = only_conditions},
    [MODEL_KIND_REPLICATIONCONTROLLER] = {.fields = only_conditions},
    [MODEL_KIND_HORIZONTALPODAUTOSCALER] = {.fields = only_conditions},
    [MODEL_KIND_JOB] = {.fields = only_conditions,
                        .is_external = is_external_job,
                        .external = &external_job},
    [MODEL_KIND_CRONJOB] = {.fields = only_conditions},
    [MODEL_KIND_RESOURCEQUOTA] = {.fields = only_conditions},
    [MODEL_KIND_PODDISRUPTIONBUDGET] = {.fields = budget_fields},
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = {.fields = only_conditions,
                                          .is_external = is_external_claim,
                                          .external = &external_claim},
    [MODEL_KIND_VOLUMEATTACHMENT] = {.all = true},
    [MODEL_KIND_CERTIFICATESIGNINGREQUEST] = {.all = true},
    [MODEL_KIND_APISERVICE] = {.fields = only_conditions},
    [MODEL_KIND_CUSTOMRESOURCEDEFINITION] = {.fields = only_conditions,
                                             .check = definition_complete_status,
                                             .keep = definition_keep_status},
    [MODEL_KIND_VALIDATINGADMISSIONPOLICY] = {.fields = only_conditions},
    [MODEL_KIND_CUSTOM] = {.all = true},
    [MODEL_KIND_PERSISTENTVOLUME] = {.fields = explanation},
};

const struct status_rules *status_rules(const struct model_kind_info *kind, const json_t *object)
{
    const struct status_rules *own = &rules[kind->kind];
    return own->external != NULL && own->is_external(object) ? own->external : own;
}

bool status_is_writable(const struct model_kind_info *kind)
{
    if (kind->is_custom)
        return kind->custom != NULL && kind->custom->has_status;
    return rules[kind->kind].fields != NULL || rules[kind->kind].all;
}

bool status_may_be_stored(const struct model_kind_info *kind)
{
    return kind->is_custom || status_is_writable(kind);
}
