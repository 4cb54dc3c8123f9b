/* Builds the status of a run-once Pod, which is recorded so that it outlives the pod's node. */
#include "base/bytes.h"
#include "control_internal.h"
#include "model/encoding/json_field.h"
#include "status/permits.h"

/* Returns "" for bytes that are not UTF-8. */
static json_t *text_json(struct bytes text)
{
    json_t *json =
        text.size_bytes > 0 ? json_stringn((const char *)text.data, text.size_bytes) : NULL;
    return json != NULL ? json : json_string("");
}

static json_t *status_new(const struct control_view *view, uint64_t node, const char *phase,
                          struct bytes reason, struct bytes message)
{
    struct buf name = BUF_INIT;
    why_name_node(view, node, &name);
    json_t *status = json_pack("{s:s, s:o, s:[{s:s, s:s}]}", "phase", phase, "nodeName",
                               text_json(bytes_of_string(buf_text(&name))), "conditions", "type",
                               "Ready", "status", "False");
    if (reason.size_bytes > 0)
        (void)json_object_set_new(status, "reason", text_json(reason));
    if (message.size_bytes > 0)
        (void)json_object_set_new(status, "message", text_json(message));
    buf_fini(&name);
    return status;
}

json_t *once_status_failed(const struct control_view *view, uint64_t node, const char *reason,
                           const char *message)
{
    return status_new(view, node, "Failed", bytes_of_string(reason), bytes_of_string(message));
}

static void add_container(json_t *status, const struct wire_container_status *container)
{
    const char *list = container->init ? "initContainerStatuses" : "containerStatuses";
    json_t *terminated =
        json_pack("{s:I, s:o, s:o}", "exitCode", (json_int_t)container->exit_code, "reason",
                  text_json(container->reason), "message", text_json(container->message));
    field_set_time(terminated, "startedAt", container->started_wall_ms);
    field_set_time(terminated, "finishedAt", container->finished_wall_ms);
    if (json_object_get(status, list) == NULL)
        (void)json_object_set_new(status, list, json_array());
    (void)json_array_append_new(
        json_object_get(status, list),
        json_pack("{s:o, s:b, s:I, s:o, s:o, s:{s:o}}", "name", text_json(container->name), "ready",
                  0, "restartCount", (json_int_t)container->restarts, "image",
                  text_json(container->image_id), "imageID", text_json(container->image_id),
                  "state", "terminated", terminated));
}

json_t *once_status_of_assignment(const struct control_view *view,
                                  const struct wire_assignment *assignment)
{
    json_t *status =
        status_new(view, assignment->node,
                   assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ? "Succeeded" : "Failed",
                   assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING ? bytes_of_string("Evicted")
                                                                       : assignment->reason,
                   assignment->message);
    field_set_time(status, "startTime", assignment->created_wall_ms);
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].state == WIRE_CONTAINER_STATE_TERMINATED &&
            assignment->containers[i].ephemeral.size_bytes == 0)
            add_container(status, &assignment->containers[i]);
    return status;
}

void once_fail_lost(struct wire_assignment *assignment)
{
    assignment->state = WIRE_ASSIGNMENT_STATE_FAILED;
    assignment->reason = bytes_of_string("ContainerStatusUnknown");
    assignment->message = bytes_of_string("the node restarted, and the pod may already have run");
    assignment->ready = false;
    assignment->ready_wall_ms = 0;
    assignment->ip = (struct bytes){.data = NULL};
    assignment->containers_count = 0;
}

bool once_is_abandoned(const struct control_view *view, const struct permit *permit)
{
    return view->may_heal && node_find(view, permit->holder).presence == CONTROL_NODE_FORGOTTEN;
}

/* Returns a status for a run-once Pod that has none recorded, when the node that holds its permit
 * is absent. */
static json_t *status_of_absent(const struct control_view *view,
                                const struct control_workload *workload,
                                const struct permit *permit)
{
    enum control_presence presence = node_find(view, permit->holder).presence;
    if (once_is_abandoned(view, permit))
        return once_status_failed(view, permit->holder, STORE_REASON_NODE_LOST,
                                  "the node is no longer in the cluster");
    if (presence == CONTROL_NODE_PRESENT || !permit->is_used)
        return NULL;
    struct buf message = BUF_INIT;
    unreachable_describe(view, workload, permit->holder, &message);
    json_t *status =
        status_new(view, permit->holder, "Unknown", bytes_of_string(STORE_REASON_NODE_LOST),
                   bytes_of_string(buf_text(&message)));
    buf_fini(&message);
    return status;
}

void once_status(const struct control_view *view, const struct control_workload *workload,
                 json_t *status)
{
    struct permit permit = permit_read(view->store, workload);
    json_t *verdict = verdict_read(view->store, workload, 0);
    json_t *known =
        json_incref(verdict != NULL ? json_object_get(verdict, "status") : permit.status);
    if (known == NULL && !permit.is_deleted)
        known = status_of_absent(view, workload, &permit);
    (void)json_object_update(status, known);
    json_decref(known);
    json_decref(verdict);
    permit_fini(&permit);
}
