/* The controller for user-created ReplicaSets and ReplicationControllers. A template change affects
 * only pods that are created later. */
#include "src/core/controllers/workloads/controller.h"

static uint32_t slots(const struct model_workload *spec)
{
    return spec->replicas;
}

static void status(const struct workload_view *workload, json_t *status)
{
    const struct pod_counts *pods = &workload->pods;
    json_auto_t *counts = json_pack(
        "{s:I, s:I, s:I, s:I, s:I}", "observedGeneration", (json_int_t)workload->generation,
        "replicas", (json_int_t)pods->active, "fullyLabeledReplicas", (json_int_t)pods->active,
        "readyReplicas", (json_int_t)pods->ready, "availableReplicas", (json_int_t)pods->available);
    json_object_update(status, counts);
}

const struct controller controller_replicaset = {
    .kind = MODEL_KIND_REPLICASET,
    .has_no_rollouts = true,
    .chooses_slots = true,
    .slots = slots,
    .name_pod = name_from_workload,
    .status = status,
};
const struct controller controller_replicationcontroller = {
    .kind = MODEL_KIND_REPLICATIONCONTROLLER,
    .has_no_rollouts = true,
    .chooses_slots = true,
    .slots = slots,
    .name_pod = name_from_workload,
    .status = status,
};
