/* Removed nodes (proto/gossip.md 5.5). A removal is a replicated object under CORE_REMOVAL_PREFIX,
 * named after the node's ID. It stands in for the departure that a dead node cannot announce: while
 * it exists, the node counts as having left unless it responds. A node that finds its own removal
 * is evidently running, so it deletes the object, which readmits it everywhere. */
#include <inttypes.h>
#include <stdio.h>

#include "core_internal.h"
#include "writes/deletion_scope.h"

const char *core_removal_key(uint64_t node, char ret_key[static CORE_REMOVAL_KEY_BYTES])
{
    (void)snprintf(ret_key, CORE_REMOVAL_KEY_BYTES, CORE_REMOVAL_PREFIX "%016" PRIx64, node);
    return ret_key;
}

bool removals_lists(const struct core *core, uint64_t node)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    return store_object(core->store, core_removal_key(node, key)) != NULL;
}

void removals_object_changed(struct core *core, const char *key)
{
    uint8_t member_key[8];
    const uint64_t node = node_of_key(key, CORE_REMOVAL_PREFIX);
    if (node == 0)
        return;
    core->removals_revision = 0;
    if (!removals_lists(core, node) && !core_is_banned(core, node))
        member_readmit(core->members, core->now, node, &core->member_output);
    /* A member that had already left keeps its status, but is no longer listed. */
    effects_notify(core->effects, EFFECT_TABLE_MEMBER, EFFECT_CHANGED, node_key(node, member_key),
                   (struct bytes){.data = NULL});
    swim_flush(core);
}

static bool expel_unless_live(void *context, const struct store_object *object)
{
    struct core *core = context;
    const uint64_t node = node_of_key(object->key, CORE_REMOVAL_PREFIX);
    if (node != 0 && !member_is_live(core->members, node))
        member_expel(core->members, core->now, node, MEMBER_CHANGE_REMOVED, &core->member_output);
    return true;
}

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
                                "and is rejoining; to retire it, run `shoal leave`");
    record_changed(core, &change);
    return true;
}

void removals_settle(struct core *core)
{
    if (core->removals_revision == member_revision(core->members))
        return;
    store_each_object(core->store, CORE_REMOVAL_PREFIX, expel_unless_live, core);
    swim_flush(core);
    /* Concurrent removals have different UIDs, and each needs its own deletion. */
    while (core->leave.step != LEAVE_ANNOUNCING && removals_lists(core, core->node))
        if (!rejoin(core))
            return;
    core->removals_revision = member_revision(core->members);
}
