#include "shoal/shutdown.h"

#include "core_internal.h"

/* Time that a pod may need beyond its grace period: to drain, to be killed and to be removed. */
#define SHUTDOWN_EXTRA_MS (CONTROL_DRAIN_MS_MAX + 30000)

/* Tells the peers not to wait for this node to fill the slots that it releases. The cordon also
 * moves its floating addresses and fails its load balancer health check. */
static void cordon_self(struct core *core)
{
    struct member_view self;
    if (!member_find(core->members, core->node, &self) || self.record->unschedulable)
        return;
    struct wire_member record = *self.record;
    record.unschedulable = true;
    swim_update_self(core, &record);
    core->candidates_stale = true;
    records_mark_node(core, core->node);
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
        effects_trace(core->effects, "shutting down: stopping %zu pods", stopping.pods_count);
    }
    if (stopping.pods_count > 0 && core->now.boot_ms < shutdown->until_boot_ms)
        return;
    shutdown->step = SHUTDOWN_DONE;
    if (stopping.pods_count > 0)
        effects_warn(core->effects, "shutting down: %zu pods did not stop", stopping.pods_count);
}

boot_ms_t shutdown_deadline(const struct core *core)
{
    return core->shutdown.step == SHUTDOWN_STOPPING ? core->shutdown.until_boot_ms : BOOT_MS_NEVER;
}
