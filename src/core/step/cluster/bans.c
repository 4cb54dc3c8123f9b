/* Banned nodes (proto/keys.md 5). Each ban is a replicated object under CORE_BAN_PREFIX, named
 * after the node's ID. Messages from a banned node are dropped, updates about it are ignored, and
 * its records are discarded. The ban list is derived solely from these objects. */

#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "model/kube/shoal.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/members.h"
#include "src/core/step/records/records.h"

static void warn_of_own_ban(struct core *core)
{
    char key[sizeof(CORE_BAN_PREFIX) + 16];
    TEXT_FORMAT(key, CORE_BAN_PREFIX "%016" PRIx64, core->node);
    const struct store_object *ban = store_object(core->store, key);
    const char *reason = KUBE_OF(ban, ban)->reason;
    if (ban != NULL && ban_is_notice(ban) && reason[0] != '\0')
        effects_warn(core->effects, "this node is stopping its pods: %.511s", reason);
    else
        effects_warn(core->effects,
                     "this node has been banned from the cluster and is stopping its "
                     "pods; run `shoal node unban` on another node to readmit it");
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
    warn_of_own_ban(core);
    struct control_view view = control_view_of(core);
    (void)control_stop_all(core->control, &view, &core->control_output);
}

/* Discards the records that a banned node published earlier. A node that joins or restarts after
 * the ban rejects them, so its digest could never match that of a peer that kept them. */
static void discard_records(struct core *core, uint64_t node)
{
    if (node == core->node)
        return;
    /* Reconcile again: pods may be waiting for a dead node that is now banned. */
    records_schedule_node(core, node);
    notify_assignments_of(core, node, UINT64_MAX);
    (void)store_drop_node(core->store, node);
}

void bans_settle(struct core *core)
{
    if (!core->bans.is_due)
        return;
    core->bans.is_due = false;
    for (size_t i = 0; i < core->bans.count; i++)
        member_expel(core->members, core->now, core->bans.nodes[i], MEMBER_CHANGE_BANNED,
                     &core->member_output);
    core->members_changed = true;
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
