/* The table of the hooks that read and present each kind. A kind without an entry is a plain stored
 * object. */
#include "src/api/kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "model/object/annotation.h"
#include "model/object/revision.h"
#include "model/pod/qos.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/custom/custom.h"
#include "src/api/events/events.h"
#include "src/api/floating/floating.h"
#include "src/api/kinds/cluster_roles.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/job_labels.h"
#include "src/api/leases/leases.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/mirrors.h"
#include "src/api/pods/pod_defaults.h"

/* Moves the revision number to its annotation. This also ensures that the annotations map exists,
 * which clients need because they roll back by replacing it. */
static void complete_deployment(json_t *item)
{
    const json_t *revision = json_object_get(json_object_get(item, "status"), "revision");
    if (revision == NULL)
        return;
    model_annotate(item, MODEL_ANNOTATION_REVISION,
                   json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(revision)));
    json_object_del(json_object_get(item, "status"), "revision");
}

/* A Deployment's ReplicaSet stores no spec.replicas, because the Deployment decides it. */
static void complete_replicaset(json_t *item)
{
    if (field_at(item, "spec.replicas") == NULL)
        json_object_set_new(json_object_get(item, "spec"), "replicas",
                            json_integer(field_number(item, "status.wantedReplicas", 0)));
    json_object_del(json_object_get(item, "status"), "wantedReplicas");
}

static json_t *empty_status(const json_t *item)
{
    return json_object();
}

static json_t *pending_pod_status(const json_t *item)
{
    return json_pack("{s:s, s:s}", "phase", "Pending", "qosClass",
                     model_qos_class(json_object_get(item, "spec")));
}

static json_t *pending_volume_status(const json_t *item)
{
    return json_pack("{s:s, s:O}", "phase", "Pending", "lastPhaseTransitionTime",
                     field_at(item, "metadata.creationTimestamp"));
}

/* Only a workload's own revisions have a status, which counts their pods. */
static json_t *controller_revision_status(struct api *api, const struct store_object *object)
{
    return model_is_revision(object->key, object->body) ? workload_status(api, object) : NULL;
}

static json_t *pipelinerun_status(struct api *api, const struct store_object *object)
{
    return progress_status(api, object, MODEL_KIND_PIPELINERUNPROGRESS);
}

/* Each node reads a policy from its own store for every request, so it is always up to date. */
static json_t *policy_status(struct api *api, const struct store_object *object)
{
    return json_pack("{s:I, s:{}}", "observedGeneration", (json_int_t)object->generation,
                     "typeChecking");
}

/* The status until an attacher writes one. */
static json_t *attachment_status(struct api *api, const struct store_object *object)
{
    return json_pack("{s:b}", "attached", 0);
}

static const struct api_kind kinds[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_POD] = {.each = pods_each,
                        .find = pods_find,
                        .unstored = pods_unstored,
                        .initial_status = pending_pod_status,
                        .enrich = pod_enrich,
                        .warn = unscheduled_warn},
    [MODEL_KIND_NODE] = {.each = nodes_each, .find = nodes_find, .has_own_writes = true},
    [MODEL_KIND_DEPLOYMENT] = {.status = workload_status,
                               .enrich = scaled_enrich,
                               .complete = complete_deployment,
                               .no_surge_setting = "spec.strategy.type to Recreate"},
    [MODEL_KIND_STATEFULSET] = {.status = workload_status, .enrich = scaled_enrich},
    [MODEL_KIND_DAEMONSET] = {.status = workload_status, .no_surge_setting = "maxSurge to 0"},
    [MODEL_KIND_HORIZONTALPODAUTOSCALER] = {.status = autoscaler_status,
                                            .initial_status = empty_status},
    [MODEL_KIND_REPLICASET] = {.status = workload_status,
                               .enrich = scaled_enrich,
                               .complete = complete_replicaset},
    [MODEL_KIND_REPLICATIONCONTROLLER] = {.status = workload_status, .enrich = scaled_enrich},
    [MODEL_KIND_CONTROLLERREVISION] = {.status = controller_revision_status},
    [MODEL_KIND_EVENT] = {.each = events_each, .find = events_find},
    [MODEL_KIND_LEASE] = {.each = leases_each, .find = leases_find},
    [MODEL_KIND_INGRESS] = {.status = ingress_status,
                            .diagnose = ingress_diagnose,
                            .ports_taken = ingress_describe_ports_taken},
    [MODEL_KIND_JOB] = {.status = workload_status, .enrich = job_enrich},
    [MODEL_KIND_CRONJOB] = {.status = cronjob_status},
    [MODEL_KIND_PIPELINE] = {.status = cronjob_status},
    [MODEL_KIND_PIPELINERUN] = {.status = pipelinerun_status},
    [MODEL_KIND_NAMESPACE] = {.each = namespaces_each,
                              .find = namespaces_find,
                              .status = namespace_status,
                              .enrich = namespace_enrich,
                              .is_permanent = namespace_is_builtin,
                              .restricts_namespace = true},
    [MODEL_KIND_SERVICEACCOUNT] = {.implicit = &implicit_default_account},
    [MODEL_KIND_CONFIGMAP] = {.implicit = &implicit_root_ca,
                              .enrich = root_ca_enrich,
                              .enriches_only_implicit = true},
    [MODEL_KIND_CLUSTERROLE] = {.each = clusterroles_each,
                                .find = clusterroles_find,
                                .is_builtin = clusterroles_is_builtin,
                                .enrich = clusterroles_enrich},
    [MODEL_KIND_ROLE] = {.implicit = &implicit_extension_reader},
    [MODEL_KIND_PRIORITYCLASS] = {.each = priorityclasses_each,
                                  .find = priorityclasses_find,
                                  .is_builtin = priorityclasses_is_builtin},
    [MODEL_KIND_ADDRESSPOOL] = {.status = addresspool_status},
    [MODEL_KIND_APISERVICE] = {.each = apiservices_each,
                               .find = apiservices_find,
                               .is_builtin = apiservices_is_builtin,
                               .status = apiservice_status,
                               .initial_status = empty_status,
                               .needs_version = true},
    [MODEL_KIND_CUSTOMRESOURCEDEFINITION] = {.status = definition_status,
                                             .initial_status = definition_initial_status,
                                             .needs_version = true},
    [MODEL_KIND_CUSTOM] = {.needs_version = true},
    [MODEL_KIND_VALIDATINGADMISSIONPOLICY] = {.status = policy_status,
                                              .initial_status = empty_status,
                                              .needs_version = true},
    [MODEL_KIND_VALIDATINGADMISSIONPOLICYBINDING] = {.needs_version = true},
    [MODEL_KIND_PODDISRUPTIONBUDGET] = {.status = budget_status, .initial_status = empty_status},
    [MODEL_KIND_RESOURCEQUOTA] = {.status = quota_status,
                                  .initial_status = empty_status,
                                  .restricts_namespace = true},
    [MODEL_KIND_LIMITRANGE] = {.restricts_namespace = true},
    [MODEL_KIND_SERVICE] = {.status = service_status,
                            .diagnose = service_diagnose,
                            .enrich = service_enrich,
                            .implicit = &implicit_api_service,
                            .ports_taken = service_describe_ports_taken},
    [MODEL_KIND_PERSISTENTVOLUMECLAIM] = {.status = pvc_status, .enrich = pvc_enrich},
    [MODEL_KIND_PERSISTENTVOLUME] = {.status = volume_status,
                                     .initial_status = pending_volume_status,
                                     .enrich = volume_enrich},
    [MODEL_KIND_STORAGECLASS] = {.implicit = &implicit_storage_class},
    [MODEL_KIND_CSIDRIVER] = {.needs_version = true},
    [MODEL_KIND_CSINODE] = {.needs_version = true},
    [MODEL_KIND_CSISTORAGECAPACITY] = {.needs_version = true},
    [MODEL_KIND_VOLUMEATTACHMENT] = {.status = attachment_status, .needs_version = true},
    [MODEL_KIND_ENDPOINTS] = {.each = endpoints_each,
                              .find = endpoints_find,
                              .follows_services = true,
                              .deprecation = "v1 Endpoints is deprecated in v1.33+; use "
                                             "discovery.k8s.io/v1 EndpointSlice"},
    [MODEL_KIND_ENDPOINTSLICE] = {.each = endpointslices_each,
                                  .find = endpointslices_find,
                                  .follows_services = true},
};

const struct api_kind *api_kind(const struct model_kind_info *info)
{
    return &kinds[info->kind];
}
