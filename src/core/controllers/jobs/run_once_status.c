/* How a run-once Pod ended, as its permit or verdict records it. */
#include "base/bytes.h"
#include "base/status/cause.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/jobs/run_once_permits.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pod_record.h"

/* A Pod is shown as failed if the holder of its permit is not a known member, but only after this
 * long. The permit can arrive before that node's member record, for example if the node has joined
 * on the other side of a partition. */
#define UNKNOWN_HOLDER_MS 60000

/* Returns "" for bytes that are not UTF-8. */
static json_t *text_json(struct bytes text)
{
    json_t *json =
        text.size_bytes > 0 ? json_stringn((const char *)text.data, text.size_bytes) : NULL;
    return json != NULL ? json : json_string("");
}

json_t *once_status_of_assignment(const struct control_view *view,
                                  const struct wire_assignment *assignment)
{
    buf_auto_t name = BUF_INIT;
    const struct bytes reason =
        phase_is_final(assignment->phase) ? assignment->reason : bytes_of_string("Evicted");
    why_name_node(view, assignment->node, &name);
    return json_pack("{s:s, s:o, s:o, s:o}", "phase",
                     assignment->phase == WIRE_POD_PHASE_SUCCEEDED ? "Succeeded" : "Failed",
                     "nodeName", text_json(bytes_of_buf(&name)), "reason", text_json(reason),
                     "message", text_json(assignment->message));
}

json_t *once_status_failed(const struct control_view *view, uint64_t node, const char *reason,
                           const char *message)
{
    return once_status_of_assignment(
        view, &(struct wire_assignment){.node = node,
                                        .phase = WIRE_POD_PHASE_FAILED,
                                        .reason = bytes_of_string(reason),
                                        .message = bytes_of_string(message)});
}

json_t *once_status_recorded(const struct control_view *view, const uint8_t uid[static 16])
{
    pod_record_auto_t record = pod_record_read(view->store, uid);
    return phase_is_final(record.state.phase) ? once_status_of_assignment(view, &record.state)
                                              : NULL;
}

void once_fail_lost(struct wire_assignment *assignment)
{
    assignment->state = WIRE_ASSIGNMENT_STATE_FAILED;
    assignment->reason = bytes_of_string("ContainerStatusUnknown");
    assignment_set_message(assignment, CAUSE_NONE,
                           bytes_of_string("the node restarted, and the pod may already have run"));
    assignment->ready = false;
    assignment->ready_wall_ms = 0;
    assignment->ip = (struct bytes){.data = NULL};
    assignment->containers_count = 0;
}

bool once_is_abandoned(const struct control_view *view, const struct permit *permit)
{
    return view->may_heal && node_find(view, permit->holder).presence == CONTROL_NODE_FORGOTTEN;
}

void once_status(const struct control_view *view, const struct control_workload *workload,
                 json_t *status)
{
    permit_auto_t permit = permit_read(view->store, workload, 0);
    const struct kube_permit *verdict = verdict_read(view->store, workload, 0);
    json_auto_t *known =
        verdict->is_set ? slice_parse(verdict->status) : json_incref(permit.status);
    if (known == NULL)
        known = once_status_recorded(view, workload->uid);
    const bool is_overdue = workload->once.holder == permit.holder &&
                            view->now.boot_ms >= workload->once.holder_boot_ms + UNKNOWN_HOLDER_MS;
    if (known == NULL && !permit.is_deleted && is_overdue && once_is_abandoned(view, &permit))
        known = once_status_failed(view, permit.holder, STORE_REASON_NODE_LOST,
                                   "the node is no longer in the cluster");
    json_object_update(status, known);
}
