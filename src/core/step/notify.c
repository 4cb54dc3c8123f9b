/* Notifies readers of changes to objects, pods and nodes. */

#include "base/bytes.h"
#include "core_internal.h"

/* Watchers get the last body of a deleted object only if it is at most this large. */
#define LAST_BODY_BYTES_MAX ((size_t)64 << 10)

struct bytes node_key(uint64_t node, uint8_t key[static 8])
{
    for (int i = 0; i < 8; i++)
        key[i] = (uint8_t)(node >> (56 - 8 * i));
    return (struct bytes){.data = key, .size_bytes = 8};
}

static void notify_object(struct core *core, const struct store_change *change)
{
    struct buf last = BUF_INIT;
    enum effect_change kind = change->object == NULL   ? EFFECT_VANISHED
                              : change->before == NULL ? EFFECT_APPEARED
                                                       : EFFECT_CHANGED;
    if (kind == EFFECT_VANISHED && change->before != NULL &&
        change->before->body.size_bytes <= LAST_BODY_BYTES_MAX && !core->config.safe_mode &&
        !store_is_quarantined(core->store, &change->before->version))
        object_encode(change->before, &last);
    effects_notify(core->effects, EFFECT_TABLE_OBJECT, kind, bytes_of_string(change->key),
                   (struct bytes){last.data, last.size_bytes});
    buf_fini(&last);
}

static void notify_assignment(struct core *core, const struct wire_assignment *assignment,
                              enum effect_change change)
{
    struct buf encoded = BUF_INIT;
    wire_assignment_encode(assignment, &encoded);
    effects_notify(core->effects, EFFECT_TABLE_ASSIGNMENT, change,
                   (struct bytes){assignment->pod_uid, sizeof(assignment->pod_uid)},
                   (struct bytes){encoded.data, encoded.size_bytes});
    buf_fini(&encoded);
}

void notify_change(struct core *core, const struct store_change *change)
{
    uint8_t key[8];
    if (change->type == WIRE_MESSAGE_OBJECT)
        notify_object(core, change);
    else if (change->type == WIRE_MESSAGE_ASSIGNMENT && change->assignment != NULL)
        notify_assignment(core, change->assignment,
                          change->assignment->state == WIRE_ASSIGNMENT_STATE_RELEASED
                              ? EFFECT_VANISHED
                          : change->verdict == STORE_NEW ? EFFECT_APPEARED
                                                         : EFFECT_CHANGED);
    else if (change->type == WIRE_MESSAGE_NODE_STATUS && change->node_status != NULL)
        effects_notify(core->effects, EFFECT_TABLE_ASSIGNMENT, EFFECT_CHANGED,
                       node_key(change->node_status->node, key), (struct bytes){.data = NULL});
}

void notify_await_assignment(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                             bool awaited)
{
    struct core *core = context;
    if (!store_await_assignment(core->store, node, pod_uid, awaited))
        return;
    const struct wire_assignment *assignment = store_assignment(core->store, node, pod_uid);
    services_assignments_changed(core->services, assignment->slot.workload_uid);
    notify_assignment(core, assignment, awaited ? EFFECT_CHANGED : EFFECT_VANISHED);
}

struct holder {
    struct core *core;
    uint64_t generation_max;
    bool gone;
};

static bool notify_visibility(void *context, const struct wire_assignment *assignment)
{
    const struct holder *holder = context;
    struct core *core = holder->core;
    bool finished = assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                    assignment->state == WIRE_ASSIGNMENT_STATE_FAILED;
    bool hidden = !finished && store_assignment_is_stale(core->store, assignment->node,
                                                         assignment->node_generation);
    if (!holder->gone &&
        store_assignment_is_awaited(core->store, assignment->node, assignment->pod_uid))
        notify_assignment(core, assignment, EFFECT_CHANGED);
    else if (assignment->node_generation <= holder->generation_max && (holder->gone || !finished))
        notify_assignment(core, assignment,
                          holder->gone || hidden ? EFFECT_VANISHED : EFFECT_APPEARED);
    return true;
}

void notify_assignments_of(struct core *core, uint64_t node, uint64_t generation_max, bool gone)
{
    struct holder holder = {.core = core, .generation_max = generation_max, .gone = gone};
    store_each_assignment_of_node(core->store, node, notify_visibility, &holder);
}
