/* Serves the queries about the pods of workloads that need the controllers' state. */
#include "controllers/pod_objects.h"
#include "shoal/pod_objects.h"
#include "src/core/step/controllers.h"
#include "src/core/step/records/records.h"

bool core_pod_mirror(struct core *core, const struct wire_assignment *assignment,
                     struct buf *ret_body)
{
    if (core->config.safe_mode)
        return false;
    struct control_view view = control_view_of(core);
    return control_pod_mirror(core->control, &view, assignment, ret_body);
}

bool core_pod_is_pending(const struct core *core, const uint8_t uid[static 16])
{
    return control_pod_is_pending(core->control, uid);
}

bool core_workload_key(const struct core *core, const uint8_t uid[static 16],
                       struct model_key *ret_key)
{
    const struct store_object *object = store_object_by_uid(core->store, uid);
    return is_workload(object) && model_key_parse(object->key, ret_key);
}
