/* Reads and deletes the pods that exist only in the controllers: waiting pods, and mirrors that are
 * not stored yet. */
#include <string.h>

#include "controllers/pod_objects.h"
#include "core_internal.h"
#include "shoal/pod_objects.h"

bool core_pod_mirror(struct core *core, const struct wire_assignment *assignment,
                     struct buf *ret_body)
{
    if (core->config.safe_mode)
        return false;
    struct control_view view = control_view_of(core);
    return control_pod_mirror(core->control, &view, assignment, ret_body);
}

void core_each_waiting_pod_after(const struct core *core,
                                 const struct core_assignment_cursor *place,
                                 core_assignment_visit visit, void *context)
{
    struct store_assignment_cursor after = {.ordinal = place->ordinal};
    memcpy(after.workload_uid, place->workload_uid, sizeof(after.workload_uid));
    control_each_waiting_pod(core->control, core->store, &after, visit, context);
}

bool core_find_waiting_pod(const struct core *core, const char *key,
                           struct wire_assignment *ret_assignment)
{
    return control_find_waiting_pod(core->control, core->store, key, ret_assignment);
}

bool pods_delete_waiting(struct core *core, const struct core_request *request)
{
    const struct bytes nothing = {.data = NULL};
    struct wire_assignment waiting;
    if (!core_find_waiting_pod(core, request->key, &waiting))
        return false;
    struct control_view view = control_view_of(core);
    if (request->precondition_uid != NULL &&
        memcmp(request->precondition_uid, waiting.pod_uid, sizeof(waiting.pod_uid)) != 0)
        effects_reply(core->effects, request->id, ERROR_CONFLICT, nothing, "%s",
                      "the pod with that name has a different UID");
    else if (!request->dry_run && !control_delete_waiting_pod(core->control, &view, request->key,
                                                              &waiting, &core->control_output))
        effects_reply(
            core->effects, request->id, ERROR_UNAVAILABLE, nothing, "%s",
            "the deletion of the pending pod cannot be recorded; scale its workload down");
    else
        effects_reply(core->effects, request->id, ERROR_NONE, nothing, "%s", "");
    return true;
}
