/* The Deployment controller: identical replicas with rolling updates. */
#include "workload/controller.h"

static uint32_t slots(const struct model_workload *spec)
{
    return spec->replicas;
}

static void status(const struct workload_view *workload, json_t *status)
{
    const struct pod_counts *pods = &workload->pods;
    uint32_t replicas = workload->spec->replicas, surge, unavailable;
    model_strategy_resolve(&workload->spec->strategy, replicas, &surge, &unavailable);
    bool enough = pods->available + unavailable >= replicas;
    bool complete = rollout_complete(workload);
    json_t *counts = json_pack(
        "{s:I, s:I, s:I, s:I, s:I}", "observedGeneration", (json_int_t)workload->generation,
        "replicas", (json_int_t)pods->active, "updatedReplicas", (json_int_t)pods->updated,
        "readyReplicas", (json_int_t)pods->ready, "availableReplicas", (json_int_t)pods->available);
    (void)json_object_update(status, counts);
    json_decref(counts);
    if (replicas > pods->available)
        (void)json_object_set_new(status, "unavailableReplicas",
                                  json_integer((json_int_t)(replicas - pods->available)));
    status_condition(status, "Available", enough,
                     enough ? "MinimumReplicasAvailable" : "MinimumReplicasUnavailable",
                     enough ? "Deployment has minimum availability."
                            : "Deployment does not have minimum availability.");
    status_condition(
        status, "Progressing", true, complete ? "NewReplicaSetAvailable" : "ReplicaSetUpdated",
        complete ? "all pods run the current template" : "pods are being started or replaced");
}

const struct controller controller_deployment = {
    .kind = MODEL_KIND_DEPLOYMENT,
    .slots = slots,
    .decide = rolling_decide,
    .name_pod = name_from_template,
    .status = status,
};
