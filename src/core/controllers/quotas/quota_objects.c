#include "src/core/controllers/quotas/quota_objects.h"

#include "base/array.h"
#include "base/text.h"
#include "src/core/controllers/state/workloads.h"

bool quota_skips(const struct control *control, const struct store_object *object)
{
    const struct control_workload *workload = workload_find(control, object->uid);
    return workload != NULL && workload->is_finished && string_equal(workload->key, object->key);
}

void quota_each_object(const struct control *control, const struct store *store,
                       const struct model_kind_info *info, const char *namespace_name,
                       void (*visit)(void *context, const struct store_object *object),
                       void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(info, namespace_name, prefix);
    const bool may_skip = control->finished_count > 0 && model_kind_is_workload(info) &&
                          (info->runs_to_completion || info->standalone);
    /* While changes are queued, a new object may not be in the table of workloads yet, so scan the
     * store instead. */
    if (!may_skip || control->changes_count > 0) {
        /* The bodies of Secrets and ConfigMaps need no verification, because those objects are only
         * counted. */
        STORE_OBJECTS_FOREACH (object, store, prefix, .is_unverified = info->holds_data)
            if (!may_skip || !quota_skips(control, object))
                visit(context, object);
    } else {
        UNFINISHED_FOREACH (workload, control, prefix) {
            const struct store_object *object = store_object(store, workload->key);
            if (object != NULL && ARRAY_EQUAL(object->uid, workload->uid))
                visit(context, object);
        }
    }
}
