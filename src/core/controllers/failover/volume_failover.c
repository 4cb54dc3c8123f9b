/* Takes over a group of volumes whose node is down or unhealthy, by promoting this node's replicas
 * (proto/volumes.md 3). A group consists of the volumes that pods mount together.
 *
 * THE ALGORITHM
 *
 * This is primary-backup replication with a lease. As in Vertical Paxos (Lamport, Malkhi and Zhou
 * 2009), consensus only decides which node is the primary, and the data does not pass through it.
 * That decision, the volume's binding, is kept in a register: a value that a majority of the voters
 * changes by compare-and-set. The VolumeBinding object is its gossiped copy.
 *
 * The volume's node holds a lease in that register, and stops its pods before the lease ends
 * (volume_fencing.c). Each node with a replica runs these steps by itself:
 *
 * 1. Choose. Once the volume's node is down, the node with the newest replicas on which the pods
 *    can run considers itself the successor.
 * 2. Prepare. It verifies its replicas, and reads the registers until they show that the leases
 *    have expired. Unless an administrator asked for the failover, it also gives the old node its
 *    time to return, and checks that the loss of writes is acceptable (volume_data_loss.c).
 * 3. Take. For each volume in key order, a compare-and-set binds the PVC to this node, with a
 *    higher epoch and the flag `promoting`. Nodes may disagree in step 1, and the register then
 *    decides between them.
 * 4. Promote. The replica becomes the volume, and a second write clears the flag. Only then may
 *    pods start.
 *
 * INVARIANTS
 *
 * - A volume is taken only if no pod can be using it: its lease has expired, it is still
 *   `promoting`, or an administrator has confirmed that its node is off. The voters check the
 *   lease's age again in the write that takes it.
 * - No pod uses a volume that is `promoting`. If the successor fails during step 4, another node
 *   can therefore take over without waiting for a lease.
 * - Only a verified replica is taken over, and every takeover raises the epoch.
 *
 * DEPARTURES FROM THE USUAL SCHEME
 *
 * - Replication is asynchronous, so a failover can lose acknowledged writes. An automatic one is
 *   withheld if the replica is too old, and each one reports what it may have lost.
 * - No master chooses the successor. All nodes apply the same rule to replicated state.
 * - Each volume has its own register, so a group does not fail over atomically. A node that has
 *   taken one volume commits to taking the rest, and the old node lets their leases expire. */
#include "base/assert.h"
#include "model/object/volume_copy.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* A node prepares a failover, by checking its replicas, once the volume's node has been down for
 * this long. It takes the volume only after the lease has expired, which by default takes a minute
 * (`failover_ms` in volumes/replication/group.c). */
#define DOWN_MS 3000
#define POLL_MS 500
/* Exceeds the sum of the 32-bit epochs of any group. */
#define EPOCH_ABOVE_ALL ((uint64_t)GROUP_VOLUMES_MAX << 32)
/* How old the response that shows an expired lease may be when the volume is taken. */
#define RESPONSE_AGE_MS_MAX 2000
/* How long the rest of a group is taken over after its first volume, even if its node returns. The
 * length of the lease is added. */
#define COMMITTED_MS 45000

/* ---- Choosing the node */

/* Summarizes the node's replicas of the group's volumes as if they were one copy, so that nodes can
 * be compared. The copy is as old as the oldest replica, and complete only if all are. Returns
 * false if the node lacks a replica of any volume that is not already bound to it. */
static bool describe_replicas(const struct control_view *view, const struct volume_group *group,
                              uint64_t node, struct model_copy *ret_copy)
{
    *ret_copy = (struct model_copy){.is_complete = true, .position = UINT64_MAX};
    for (size_t i = 0; i < group->count; i++) {
        const struct group_volume *volume = &group->volumes[i];
        struct model_replica replica;
        struct model_replication plan;
        if (volume->binding.node == node) {
            /* A group must end up on one node, so a node that already has one of its volumes
             * outranks those that have only replicas. */
            ret_copy->epoch += EPOCH_ABOVE_ALL;
            continue;
        }
        if (!group_replica(view->store, volume, node, &replica) || replica.instant_wall_ms == 0)
            return false;
        group_read_plan(view->store, volume->key, volume->binding.claim_uid, &plan);
        ret_copy->epoch += replica.epoch;
        ret_copy->is_complete = ret_copy->is_complete && plan.node == volume->binding.node &&
                                plan.idle_id != 0 && plan.idle_id == replica.idle_id;
        if (replica.instant_wall_ms < ret_copy->position)
            ret_copy->position = replica.instant_wall_ms;
    }
    return ret_copy->position != UINT64_MAX;
}

/* Chooses the node to which the group should fail over. Only a node that is up can be chosen. The
 * nodes that the replication plan lists are examined too, even if they are down, so that the result
 * can report a newer replica that the failover would pass over. */
static void choose_replicas(const struct control *control, const struct control_view *view,
                            const struct volume_group *group, uint64_t wanted, bool must_fit,
                            struct failover_choice *ret_choice)
{
    struct model_copy_choice copies = {.passes_over = false};
    struct model_replication plan;
    uint64_t newer_node = 0;
    group_read_plan(view->store, group->volumes[0].key, group->volumes[0].binding.claim_uid, &plan);
    *ret_choice = (struct failover_choice){.node = 0};
    for (size_t i = 0; i < view->members_count + plan.nodes_count; i++) {
        const bool is_up = i < view->members_count;
        struct failover_choice choice = {.node = is_up ? view->members[i].node
                                                       : plan.nodes[i - view->members_count]};
        struct model_copy copy;
        if (!describe_replicas(view, group, choice.node, &copy))
            continue;
        choice.fits = is_up && group_fit(control, view, group, &view->members[i], &choice.reason) !=
                                   FIT_NEVER;
        copy.is_usable = is_up && node_health(view, choice.node).fault == NODE_HEALTHY &&
                         (choice.fits || !must_fit) && (wanted == 0 || choice.node == wanted);
        const enum model_copy_rank rank = model_copy_choose(&copies, copy);
        if (rank == MODEL_COPY_CHOSEN)
            *ret_choice = choice;
        else if (rank == MODEL_COPY_NEWER)
            newer_node = choice.node;
    }
    ret_choice->newer_node = copies.passes_over ? newer_node : 0;
}

void failover_choose(const struct control *control, const struct control_view *view,
                     const struct volume_group *group, uint64_t node,
                     struct failover_choice *ret_choice)
{
    choose_replicas(control, view, group, node, true, ret_choice);
    if (ret_choice->node == 0)
        choose_replicas(control, view, group, node, false, ret_choice);
}

bool failover_has_successor(const struct reconcile_context *ctx, const char *claim_key)
{
    struct volume_group *group = group_find(ctx->control, ctx->view, claim_key);
    struct failover_choice choice = {.fits = false};
    if (group != NULL && group->obstacle[0] == '\0')
        failover_choose(ctx->control, ctx->view, group, 0, &choice);
    for (size_t i = 0; choice.fits && i < group->count; i++) {
        const struct group_volume *member = &group->volumes[i];
        const struct tracked_volume *volume =
            tracked_find(ctx->control, member->key, member->binding.claim_uid);
        choice.fits = volume != NULL && fencing_can_yield(ctx->view, volume);
    }
    group_free(group);
    return choice.fits;
}

/* ---- Deciding to take over */

static bool is_down(const struct control_view *view, uint64_t node)
{
    struct control_node found = node_find(view, node);
    return found.presence == CONTROL_NODE_PRESENT
               ? node_health(view, node).evacuates
               : view->now.boot_ms >= found.since_boot_ms + DOWN_MS;
}

/* Returns true while the volume's node, which is unhealthy but reachable, prepares the failover. It
 * first gets a lease if it has none, and sends its last writes if it can still read them. */
static bool awaits_handover(const struct control_view *view, const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    const struct place_health health = node_health(view, binding->node);
    const bool is_complete =
        volume->replica.idle_id != 0 && volume->replica.idle_id == volume->plan.idle_id;
    /* The volume's node was itself taking over the volume. If it is being evacuated only because it
     * flaps, it can still finish, and its data may be the newest, so leave the volume to it. */
    if (binding->promoting)
        return health.evacuates && health.fault == NODE_HEALTHY;
    return health.evacuates &&
           (!binding->leased || (health.fault < NODE_DISK_STUCK && !is_complete));
}

static bool is_requested(const struct control_view *view, const struct tracked_volume *volume)
{
    return view->now.boot_ms < volume->requested_until_boot_ms;
}

static bool is_committed(const struct control_view *view, const struct tracked_volume *volume)
{
    return view->now.boot_ms < volume->committed_until_boot_ms;
}

/* Returns true if the group should fail over to this node automatically. */
static bool is_chosen_for(const struct reconcile_context *ctx, const struct volume_group *group)
{
    uint64_t self = ctx->control->config.node;
    struct failover_choice choice;
    for (size_t i = 0; i < group->count; i++) {
        const struct model_binding *binding = &group->volumes[i].binding;
        if (binding->node != self && !is_down(ctx->view, binding->node))
            return false;
        if (control_volume_has_newer_orphan(ctx->view, group->volumes[i].key, NULL))
            return false;
    }
    if (!group->fails_over || !group->is_in_use || group->obstacle[0] != '\0')
        return false;
    failover_choose(ctx->control, ctx->view, group, 0, &choice);
    return choice.node == self && choice.fits;
}

/* ---- Taking over */

/* Checks the replica and the lease. Returns what is still missing, or NULL. */
static const char *prepare_takeover(const struct reconcile_context *ctx,
                                    struct tracked_volume *volume)
{
    const struct control_view *view = ctx->view;
    const struct local_replica *replica = &volume->replica;
    /* The administrator has confirmed that one particular node is off. A move may have completed
     * since then, so the confirmation counts only if the volume is still on that node. */
    bool is_off = volume->off_node == volume->claim.binding.node && !volume->claim.binding.leased;
    bool is_fenced = fencing_has_expired(volume) || (is_off && knows_register(volume));
    if (!replica->exists || replica->is_damaged)
        return "the replica is missing or damaged";
    if (!replica->is_verified)
        replica_start_task(ctx, volume, REPLICA_VERIFY);
    if (!is_fenced && view->now.boot_ms >= volume->request.sent_boot_ms + POLL_MS)
        binding_request_read(ctx, volume);
    if (!replica->is_verified)
        return "the replica is being checked";
    if (replica->instant_wall_ms < volume->promised_wall_ms)
        return "the replica is older than it was shown to be";
    if (volume->lacks_majority)
        return "no majority of the voters is reachable (see shoal lease list)";
    if (!is_fenced)
        return volume->claim.binding.leased ? "the lease of the volume's node has not expired"
               : is_off ? "the binding is being read"
                        : "the volume has no lease, and its node may be running";
    return NULL;
}

/* Returns true once the volume's node has had its time to return. An expired lease makes a failover
 * safe, but does not show that the node is gone: it also expires while the voters are
 * unreachable. */
static bool has_waited_for_node(const struct control_view *view,
                                const struct model_binding *binding)
{
    return view->now.boot_ms >= volumes_wait_end(view, binding);
}

static void write_takeover(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    struct model_binding binding = volume->claim.binding;
    ASSERT(volume->replica.is_verified && knows_register(volume));
    ASSERT(fencing_has_expired(volume) || (volume->off_node == binding.node && !binding.leased));
    volume->attempt = failover_measure(ctx, volume, binding.revision + 1);
    binding_set_node(ctx->view, &binding, ctx->control->config.node);
    binding.moved_from = binding.moved_digest = 0;
    binding.epoch = ++binding.revision;
    binding.promoting = true;
    binding_request_write(ctx, volume, &binding);
}

/* Takes the volume, but first reads the register again if the last response is old. Extending a
 * lease does not change the register's sequence, so the compare-and-set would miss a period in
 * which the node held the lease again. The reported loss would then be too small. */
static void take_if_current(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const int64_t responded_boot_ms = volume->written_boot_ms + (int64_t)volume->age_ms;
    if (volume->claim.binding.leased &&
        (int64_t)ctx->view->now.boot_ms > responded_boot_ms + RESPONSE_AGE_MS_MAX)
        binding_request_read(ctx, volume);
    else
        write_takeover(ctx, volume);
}

/* Takes the first volume that is not on this node yet, once all of them are ready. */
static void take_group(const struct reconcile_context *ctx, const struct volume_group *group,
                       bool is_automatic)
{
    struct tracked_volume *first = NULL;
    bool is_ready = true, lacks_lease = false;
    for (size_t i = 0; i < group->count; i++) {
        const struct group_volume *member = &group->volumes[i];
        struct tracked_volume *volume =
            tracked_find(ctx->control, member->key, member->binding.claim_uid);
        if (member->binding.node == ctx->control->config.node)
            continue;
        /* Wait if the register has shown a change that the decision did not take into account. */
        if (volume == NULL || volume->claim.binding.revision != member->binding.revision)
            return;
        first = first != NULL ? first : volume;
        if (is_automatic && !member->binding.leased) {
            lacks_lease = true;
            continue;
        }
        volume->waits_for = prepare_takeover(ctx, volume);
        is_ready = is_ready && volume->waits_for == NULL &&
                   (!is_automatic || has_waited_for_node(ctx->view, &volume->claim.binding));
    }
    if (is_ready && first != NULL && !(is_automatic && failover_withhold(ctx, group)) &&
        !lacks_lease)
        take_if_current(ctx, first);
}

/* ---- Promoting */

/* Commits this node to taking over the rest of the group, even if the old node returns. The volumes
 * are mounted together, so they must end up on one node. */
static void commit_group(const struct reconcile_context *ctx, const struct tracked_volume *taken)
{
    struct volume_group *group = group_find(ctx->control, ctx->view, taken->claim.key);
    for (size_t i = 0; group != NULL && i < group->count; i++) {
        const struct group_volume *member = &group->volumes[i];
        struct tracked_volume *volume =
            tracked_find(ctx->control, member->key, member->binding.claim_uid);
        if (volume == NULL || member->binding.node == ctx->control->config.node)
            continue;
        volume->committed_until_boot_ms =
            ctx->view->now.boot_ms + max_u64(group->failover_ms, volume->claim.binding.lease_ms) +
            COMMITTED_MS;
        tracked_schedule(ctx->control, volume, 0);
    }
    group_free(group);
}

static void promote(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    struct model_binding binding = volume->claim.binding;
    const struct local_replica *replica = &volume->replica;
    /* The register has decided for this node. */
    ASSERT(binding.node == ctx->control->config.node && binding.promoting);
    volume->waits_for = "the replica is being promoted";
    volume->requested_until_boot_ms = volume->committed_until_boot_ms = 0;
    failover_announce(ctx, volume);
    if (replica->promoted_epoch != binding.epoch) {
        if (replica->task.verb != REPLICA_PROMOTE || replica->task.epoch != binding.epoch) {
            effects_trace(ctx->output->effects, "%s: failing over to this node, epoch %u",
                          volume->claim.key, binding.epoch);
            commit_group(ctx, volume);
        }
        replica_start_task(ctx, volume, REPLICA_PROMOTE);
    } else if (knows_register(volume)) {
        binding_publish_node(ctx, volume->claim.key, &binding);
        binding.promoting = false;
        binding.revision++;
        volume->survey_boot_ms = 0;
        binding_request_write(ctx, volume, &binding);
    } else if (ctx->view->now.boot_ms >= volume->request.sent_boot_ms + POLL_MS) {
        binding_request_read(ctx, volume);
    }
}

static enum failover_phase advance_failover(const struct reconcile_context *ctx,
                                            struct tracked_volume *volume)
{
    const struct control_view *view = ctx->view;
    const struct model_binding *binding = &volume->claim.binding;
    bool is_here = binding->node == ctx->control->config.node;
    bool is_wanted = is_requested(view, volume) || is_committed(view, volume);
    /* A manual failover stores what the administrator has confirmed: that the old node is off, and
     * the time of the replica's data. A later failover must not rely on either, so both are
     * forgotten when the request lapses. */
    if (!is_wanted) {
        volume->off_node = 0;
        volume->promised_wall_ms = 0;
    }
    if (is_wanted || is_here)
        volume->withheld[0] = '\0';
    if (volume->claim_state == CLAIM_BOUND && is_here && binding->promoting) {
        promote(ctx, volume);
        return FAILOVER_PROMOTING;
    }
    if (volume->claim_state != CLAIM_BOUND || is_here || !volume->replica.exists ||
        !view->may_heal || view->leaving || member_of(view, ctx->control->config.node) == NULL)
        return FAILOVER_NONE;
    const bool is_automatic = binding->leased || volume->plan.fails_over;
    /* Without a majority, this node may be the one that is disconnected, so it does not prepare an
     * automatic failover. */
    if (!is_wanted && (!is_automatic || !is_down(view, binding->node) || view->lacks_majority ||
                       awaits_handover(view, volume)))
        return FAILOVER_NONE;
    struct volume_group *group = group_find(ctx->control, view, volume->claim.key);
    bool takes = group != NULL && (is_wanted || is_chosen_for(ctx, group));
    if (takes) {
        take_group(ctx, group, !is_wanted);
        tracked_schedule(ctx->control, volume, view->now.boot_ms + POLL_MS);
    }
    group_free(group);
    return takes ? FAILOVER_PREPARING : FAILOVER_NONE;
}

bool failover_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const enum failover_phase previous = volume->failover;
    volume->failover = advance_failover(ctx, volume);
    if (previous != FAILOVER_NONE && volume->failover == FAILOVER_NONE &&
        volume->claim.binding.node != ctx->control->config.node) {
        volume->withheld[0] = '\0';
        /* The volume's node has probably returned and renewed its lease. Forget the register's
         * value, or the next attempt would measure the replica's age against the old lease. */
        volume->sequence = 0;
    }
    return volume->failover != FAILOVER_NONE;
}
