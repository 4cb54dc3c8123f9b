/* Banned nodes (proto/keys.md 5). Each ban is a replicated object under CORE_BAN_PREFIX, named
 * after the node's ID. Messages from a banned node are dropped, updates about it are ignored, and
 * its records are discarded. The ban list is derived solely from these objects. */
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/memory.h"
#include "core_internal.h"
#include "model/object/owner.h"

static int compare_nodes(const void *a, const void *b)
{
    uint64_t left, right;
    memcpy(&left, a, sizeof(left));
    memcpy(&right, b, sizeof(right));
    return left < right ? -1 : left > right;
}

bool core_is_banned(const struct core *core, uint64_t node)
{
    const struct bans *bans = &core->bans;
    size_t low = 0, high = bans->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bans->nodes[middle] == node)
            return true;
        if (bans->nodes[middle] < node)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

uint64_t node_of_key(const char *key, const char *prefix)
{
    uint64_t node = 0;
    if (!string_has_prefix(key, prefix))
        return 0;
    const char *id = key + strlen(prefix);
    return model_node_id_parse(id, 16, &node) == 16 && id[16] == '\0' ? node : 0;
}

uint64_t core_ban_node(const char *key)
{
    return node_of_key(key, CORE_BAN_PREFIX);
}

static bool collect(void *context, const struct store_object *object)
{
    struct bans *bans = context;
    uint64_t node = core_ban_node(object->key);
    if (node == 0)
        return true;
    if (bans->count == BANS_MAX) {
        bans->overflowed = true;
        return false;
    }
    MEM_GROW(bans->nodes, bans->count, bans->capacity);
    bans->nodes[bans->count++] = node;
    return true;
}

/* Stops all local pods if this node is banned, because other nodes take over its slots. */
static void check_self(struct core *core)
{
    bool banned = core_is_banned(core, core->node);
    if (banned == core->is_banned)
        return;
    core->is_banned = banned;
    core->members_changed = true;
    if (!banned) {
        effects_trace(core->effects, "this node is no longer banned");
        return;
    }
    effects_warn(core->effects, "this node has been banned from the cluster and is stopping its "
                                "pods; run `shoal node unban` on another node to readmit it");
    struct control_view view = control_view_of(core);
    struct control_output output = control_output_of(core);
    control_stop_all(core->control, &view, &output);
}

/* Discards the records that a banned node published earlier. A node that joins or restarts after
 * the ban rejects them, so its digest could never match that of a peer that kept them. */
static void discard_records(struct core *core, uint64_t node)
{
    if (node == core->node)
        return;
    /* Reconcile again: pods may be waiting for a dead node that is now banned. */
    records_mark_node(core, node);
    notify_assignments_of(core, node, UINT64_MAX, true);
    (void)store_drop_node(core->store, node);
}

void bans_apply(struct core *core)
{
    struct bans before = core->bans;
    core->bans = (struct bans){.count = 0};
    store_each_object(core->store, CORE_BAN_PREFIX, collect, &core->bans);
    if (core->bans.count > 0)
        qsort(core->bans.nodes, core->bans.count, sizeof(uint64_t), compare_nodes);
    if (core->bans.overflowed && !before.overflowed)
        effects_warn(core->effects, "more than %d nodes are banned: further bans are ignored",
                     BANS_MAX);
    for (size_t i = 0; i < core->bans.count; i++)
        member_expel(core->members, core->now, core->bans.nodes[i], MEMBER_CHANGE_BANNED,
                     &core->member_output);
    core->members_changed = core->candidates_stale = true;
    for (size_t i = 0; i < before.count; i++)
        if (!core_is_banned(core, before.nodes[i]))
            member_readmit(core->members, core->now, before.nodes[i], &core->member_output);
    mem_free(before.nodes);
    swim_flush(core);
    for (size_t i = 0; i < core->bans.count; i++)
        discard_records(core, core->bans.nodes[i]);
    check_self(core);
}

/* For a record that a node publishes about itself, returns that node. Returns 0 for other
 * messages. */
static uint64_t subject_of(const struct wire_message *message)
{
    switch (message->type) {
    case WIRE_MESSAGE_MEMBER:
        return message->as.member.node;
    case WIRE_MESSAGE_ASSIGNMENT:
        return message->as.assignment.node;
    case WIRE_MESSAGE_DECLINE:
        return message->as.decline.node;
    case WIRE_MESSAGE_NODE_STATUS:
        return message->as.node_status.node;
    default:
        return 0;
    }
}

bool bans_should_drop(struct core *core, const struct wire_message *message)
{
    uint64_t subject = core->bans.count > 0 ? subject_of(message) : 0;
    if (subject == 0 || subject == core->node || !core_is_banned(core, subject))
        return false;
    core->stats.banned_rejected++;
    return true;
}
