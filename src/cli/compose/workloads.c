/* Finds the pods in the manifests of all kinds of workloads. */
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"

bool compose_is_workload(const struct model_kind_info *kind)
{
    return kind->pod_keys != NULL;
}

json_t *compose_pod_template(const json_t *workload)
{
    const json_t *job = field_at(workload, "spec.jobTemplate");
    return field_at(job != NULL ? job : workload, "spec.template");
}

json_t *compose_pod_spec(const json_t *workload)
{
    json_t *pod = json_object_get(compose_pod_template(workload), "spec");
    return pod != NULL ? pod : json_object_get(workload, "spec");
}
