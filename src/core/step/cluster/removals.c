/* Removed nodes (proto/gossip.md 5.5). A removal is a replicated object under CORE_REMOVAL_PREFIX,
 * named after the node's ID. It replaces the announcement of a departure, which a dead node cannot
 * make: while it exists, the node counts as having left unless it responds. A node that finds its
 * own removal is evidently running, so it deletes the object, which readmits it everywhere. */

#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/records/deletion_scope.h"
#include "src/core/step/records/records.h"

/* Deletes this node's own removal. Returns false if that has to be retried. */
static bool rejoin(struct core *core)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    struct store_request request = {.verb = STORE_DELETE, .key = core_removal_key(core->node, key)};
    struct store_change change;
    struct error error = ERROR_INIT;
    if (core->bootstrap.pending || core->clock.unverified)
        return false;
    deletion_scope_set(core, NULL, &request);
    if (store_write(core->store, core->now, &request, &change, &error) < 0)
        return false;
    effects_warn(core->effects, "this node was removed from the cluster while it was unreachable, "
                                "and is rejoining; to retire it, run `shoal node leave`");
    record_changed(core, &change);
    return true;
}

void removals_settle(struct core *core)
{
    if (core->removals_revision == member_revision(core->members))
        return;
    STORE_OBJECTS_FOREACH (object, core->store, CORE_REMOVAL_PREFIX) {
        const uint64_t node = node_of_key(object->key, CORE_REMOVAL_PREFIX);
        if (node != 0 && !member_is_live(core->members, node))
            member_expel(core->members, core->now, node, MEMBER_CHANGE_REMOVED,
                         &core->member_output);
    }
    swim_flush(core);
    /* Concurrent removals have different UIDs, and each needs its own deletion. */
    while (core->leave.step != LEAVE_ANNOUNCING && removals_lists(core, core->node))
        if (!rejoin(core))
            return;
    core->removals_revision = member_revision(core->members);
}
