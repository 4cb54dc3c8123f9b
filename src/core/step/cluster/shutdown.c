/* Prepares this node for the shutdown of its host. It cordons the node, stops its pods, hands over
 * its volumes, and finally moves its vote. Each step has a timeout, because the host will not wait
 * forever. */
#include "shoal/shutdown.h"

#include "controllers/csi.h"
#include "controllers/lease_stops.h"
#include "controllers/volume_replicas.h"
#include "shoal/volume_replicas.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/majority.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/registers/voters.h"

/* Time that a pod may need beyond its grace period: to drain, to be killed and to be removed. */
#define SHUTDOWN_EXTRA_MS (CONTROL_DRAIN_MS_MAX + 30000)
/* Time for the last refresh of the replicas. A volume whose replicas are not complete by then does
 * not fail over automatically. */
#define SHUTDOWN_HANDOVER_MS 60000
/* Time for a successor to catch up and take the vote. */
#define SHUTDOWN_VOTE_MS 60000

/* Tells the peers not to wait for this node to fill the slots that it releases. The cordon also
 * moves its floating addresses and its vote, and fails its load balancer health check. */
static void cordon_self(struct core *core)
{
    struct member_view self;
    if (!member_find(core->members, core->node, &self) || self.record->unschedulable)
        return;
    struct wire_member record = *self.record;
    record.unschedulable = true;
    swim_update_self(core, &record);
    core->candidates_stale = true;
    records_schedule_node(core, core->node);
}

void shutdown_begin(struct core *core)
{
    if (core->shutdown.step == SHUTDOWN_NONE)
        core->shutdown.step = SHUTDOWN_REQUESTED;
    core->leaving = true;
}

bool core_shutdown_is_done(const struct core *core)
{
    return core->shutdown.step == SHUTDOWN_DONE;
}

static void hand_over(struct core *core, const struct control_view *view)
{
    const char *claim_key = control_volume_awaiting_replica(core->control, view);
    const bool is_released = core_volumes_release(core) == CORE_RELEASE_DONE &&
                             !control_has_pin(core->control) &&
                             !control_is_releasing(core->control);
    if ((claim_key != NULL || !is_released) && strong_sees_majority(core) &&
        core->now.boot_ms < core->shutdown.until_boot_ms)
        return;
    core->shutdown.step = SHUTDOWN_MOVING_VOTE;
    core->shutdown.until_boot_ms = core->now.boot_ms + SHUTDOWN_VOTE_MS;
    if (claim_key != NULL)
        effects_warn(core->effects, "shutting down: a replica of %s is not complete", claim_key);
}

/* Hands this node's vote to another node, and finishes the shutdown when that is done, impossible
 * or overdue. From this step on, any other node is preferred as a voter, even a cordoned one. The
 * step comes last because all nodes may be shutting down together, and the vote should then stay
 * with the node that stops last. */
static void move_vote(struct core *core)
{
    if (core->now.boot_ms < core->leave.check_boot_ms)
        return;
    const bool votes = register_roster_has(registers_roster(core->registers), core->node);
    const bool is_pending = !strong_hand_over(core) && (votes ? voters_can_replace(core, core->node)
                                                              : !majority_is_lost(core));
    if (is_pending && core->now.boot_ms < core->shutdown.until_boot_ms)
        return;
    core->shutdown.step = SHUTDOWN_DONE;
    if (voters_depend_on(core, core->node))
        effects_warn(core->effects, "shutting down: no node has taken this node's vote, so the "
                                    "others have no majority until it returns; give --temporary to "
                                    "nodes that come and go");
}

void shutdown_tick(struct core *core)
{
    struct shutdown *shutdown = &core->shutdown;
    if (shutdown->step == SHUTDOWN_NONE || shutdown->step == SHUTDOWN_DONE || !core->adoption_done)
        return;
    cordon_self(core);
    struct control_view view = control_view_of(core);
    const struct control_stopping stopping =
        control_stop_unfinished(core->control, &view, &core->control_output);
    if (shutdown->step == SHUTDOWN_REQUESTED) {
        shutdown->step = SHUTDOWN_STOPPING;
        shutdown->until_boot_ms = core->now.boot_ms + stopping.grace_ms_max + SHUTDOWN_EXTRA_MS;
        control_volume_event(core->control, &view,
                             &(struct volume_event){.kind = VOLUME_AGENT_STOPPING});
        effects_trace(core->effects, "shutting down: stopping %zu pods", stopping.pods_count);
    }
    if (shutdown->step == SHUTDOWN_STOPPING) {
        if (stopping.pods_count > 0 && core->now.boot_ms < shutdown->until_boot_ms)
            return;
        shutdown->step = SHUTDOWN_HANDING_OVER;
        shutdown->until_boot_ms = core->now.boot_ms + SHUTDOWN_HANDOVER_MS;
        if (stopping.pods_count > 0)
            effects_warn(core->effects, "shutting down: %zu pods did not stop",
                         stopping.pods_count);
    }
    if (shutdown->step == SHUTDOWN_HANDING_OVER)
        hand_over(core, &view);
    if (shutdown->step == SHUTDOWN_MOVING_VOTE)
        move_vote(core);
}

boot_ms_t shutdown_deadline(const struct core *core)
{
    const struct shutdown *shutdown = &core->shutdown;
    if (shutdown->step == SHUTDOWN_MOVING_VOTE)
        return core->leave.check_boot_ms;
    return shutdown->step == SHUTDOWN_STOPPING || shutdown->step == SHUTDOWN_HANDING_OVER
               ? shutdown->until_boot_ms
               : BOOT_MS_NEVER;
}
