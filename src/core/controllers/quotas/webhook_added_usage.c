/* ResourceQuotas count a workload's replicas by its template (model/admission/quota.h). This file
 * counts what webhooks add to each pod. */
#include "model/admission/quota.h"

#include "base/json_foreach.h"
#include "base/memory.h"
#include "controllers/priority.h"
#include "model/encoding/json_slice.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

json_int_t quota_amount_of(const json_t *amounts, const char *resource)
{
    return json_integer_value(json_object_get(amounts, resource));
}

json_t *quota_usage_of(const struct store *store, const struct kube_resource_quota *quota,
                       struct bytes workload)
{
    json_t *amounts = json_object();
    struct model_quota_object pod = {.info = &model_kind_pod,
                                     .json = slice_parse(model_admitted_template(workload)),
                                     .pods_count = 1};
    if (pod.json != NULL) {
        control_resolve_class(store, &pod);
        model_quota_add(quota, &pod, 1, amounts);
    }
    json_decref(pod.json);
    return amounts;
}

json_int_t quota_excess_of(const json_t *amounts, const json_t *base, const char *resource)
{
    const json_int_t excess = quota_amount_of(amounts, resource) - quota_amount_of(base, resource);
    return excess > 0 ? excess : 0;
}

void quota_add_excess(json_t *amounts, const json_t *base, json_t *used)
{
    JSON_OBJECT_FOREACH (resource, amount, amounts) {
        const json_int_t before = quota_amount_of(used, resource),
                         excess = quota_excess_of(amounts, base, resource);
        json_object_set_new(
            used, resource,
            json_integer(excess > INT64_MAX - before ? INT64_MAX : before + excess));
    }
}

/* Returns true if `name` is the newest record of a slot that counts. */
static bool is_counted(const struct control_workload *workload, const struct record_name *name)
{
    return records_is_newest(name) && name->template_hash == workload->template_hash &&
           (workload->controller->per_node || (workload_has_slot(workload, name->slot) &&
                                               !run_has_ended(workload, (uint32_t)name->slot)));
}

void admission_add_usage(const struct control *control, const struct store *store,
                         const uint8_t workload_uid[static 16],
                         const struct kube_resource_quota *quota, json_t *used)
{
    const struct control_workload *workload = workload_find(control, workload_uid);
    const struct store_object *object = workload != NULL ? workload_object(store, workload) : NULL;
    if (object == NULL || workload->admission == NULL)
        return;
    MEM_AUTO struct record_name *names = records_list(store, workload);
    json_auto_t *base = quota_usage_of(store, quota, object->body), *amounts = NULL;
    /* The mutation for which `amounts` was computed. Most records have the same one. */
    uint64_t mutation = 0;
    for (const struct record_name *name = names; name->id != 0; name++) {
        struct admission_record record;
        if (!is_counted(workload, name) || !records_find(store, workload, *name, &record) ||
            record.mutation == 0)
            continue;
        if (record.mutation != mutation) {
            json_decref(amounts);
            amounts = quota_usage_of(store, quota, record.workload);
            mutation = record.mutation;
        }
        quota_add_excess(amounts, base, used);
    }
}
