/* What a node waits for before its agent exits, so that no automatic failover loses a write while
 * it is gone (docs/adr/0187). volume_fencing.c changes the leases, and the replicas' nodes refresh
 * them.
 */
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/replication/replication.h"

void handover_begin(struct control *control)
{
    control->replication->is_stopping = true;
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume))
        tracked_schedule(control, volume, 0);
}

/* Returns true if an earlier run of the agent may have taken a lease on a volume that this run has
 * not reconciled yet. The stored binding may not show that lease. But a lease is taken only after
 * the VolumeReplication is on disk, so it is enough to check whether that object enables automatic
 * failover. */
static bool may_be_leased_here(const struct control *control, const struct store *store,
                               const struct group_volume *claim)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_replication plan;
    struct model_binding binding;
    const uint8_t *uid = claim->binding.claim_uid;
    const struct store_object *object =
        model_binding_key(claim->key, uid, key) ? store_object(store, key) : NULL;
    if (!MODEL_BINDING_OF(object, &binding) || binding.node != control->config.node)
        return false;
    group_read_plan(store, claim->key, uid, &plan);
    return binding.leased || plan.fails_over;
}

bool control_volumes_are_released(const struct control *control, const struct store *store,
                                  boot_ms_t now_boot_ms)
{
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume))
        if (volume->tracked_boot_ms == 0 ? may_be_leased_here(control, store, &volume->claim)
                                         : !fencing_is_released(volume, now_boot_ms))
            return false;
    return true;
}

/* Returns true if the agent should delay its exit until a replica on a live node has the volume's
 * last writes. A replica whose refresh is failing may never catch up, so it is waited for only
 * while no other replica is complete. */
static bool awaits_replica(const struct control_view *view, const struct tracked_volume *volume)
{
    bool has_complete = false, has_failing = false;
    for (size_t i = 0; i < volume->plan.nodes_count; i++) {
        struct model_replica replica;
        if (member_of(view, volume->plan.nodes[i]) == NULL ||
            !group_replica(view->store, &volume->claim, volume->plan.nodes[i], &replica) ||
            replica.instant_wall_ms == 0)
            continue;
        if (volume->idle_id != 0 && replica.idle_id == volume->idle_id)
            has_complete = true;
        else if (replica.error[0] != '\0')
            has_failing = true;
        else
            return true;
    }
    return has_failing && !has_complete;
}

const char *control_volume_awaiting_replica(const struct control *control,
                                            const struct control_view *view)
{
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume))
        if (volume->claim_state == CLAIM_BOUND && tenure_is_confirmed(volume) &&
            !fencing_has_pods(control, volume) && awaits_replica(view, volume))
            return volume->claim.key;
    return NULL;
}
