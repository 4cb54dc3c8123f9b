/* Runs the controllers that keep state of their own (controllers/README.md, "The contract"). */
#include "alerts/controller.h"
#include "core_internal.h"
#include "shoal/alerts.h"

void cluster_controllers_init(struct core *core)
{
    core->alerts = alerts_new(core->node, core->config.self.name, core->config.cluster_id);
}

void cluster_controllers_fini(struct core *core)
{
    alerts_free(core->alerts);
}

boot_ms_t cluster_controllers_deadline(const struct core *core)
{
    return core->config.safe_mode ? BOOT_MS_NEVER : alerts_deadline(core->alerts);
}

void cluster_controllers_run(struct core *core)
{
    const boot_ms_t now_boot_ms = core->now.boot_ms;
    if (cluster_controllers_deadline(core) > now_boot_ms)
        return;
    const struct control_view view = control_view_of(core);
    const struct control_output output = control_output_of(core);
    if (alerts_deadline(core->alerts) <= now_boot_ms)
        alerts_run(core->alerts, &view, &output,
                   core_alerts_sender(core) == core->node && core_has_synchronized(core));
}
