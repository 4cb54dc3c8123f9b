/* Runs the controllers that keep state of their own (controllers/README.md, "The contract"). */
#include "src/core/step/cluster_controllers.h"
#include "acme/controller.h"
#include "alerts/controller.h"
#include "base/array.h"
#include "gateway/controller.h"
#include "shoal/alerts.h"
#include "shoal/certificates.h"
#include "shoal/coordinator.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"

void cluster_controllers_init(struct core *core)
{
    core->reallocate_boot_ms = BOOT_MS_NEVER;
    core->alerts = alerts_new(core->node, core->config.self.name, core->config.cluster_id);
    core->certificates = acme_new(core->node, core->config.self.name, core->config.acme);
    core->gateways = gateways_new(core->node, core->config.acme);
}

void cluster_controllers_fini(struct core *core)
{
    alerts_free(core->alerts);
    acme_free(core->certificates);
    gateways_free(core->gateways);
}

boot_ms_t cluster_controllers_deadline(const struct core *core)
{
    const boot_ms_t deadlines[] = {alerts_deadline(core->alerts), acme_deadline(core->certificates),
                                   gateways_deadline(core->gateways), core->reallocate_boot_ms};
    boot_ms_t first_boot_ms = BOOT_MS_NEVER;
    for (size_t i = 0; i < ARRAY_LENGTH(deadlines) && !core->config.safe_mode; i++)
        first_boot_ms = deadlines[i] < first_boot_ms ? deadlines[i] : first_boot_ms;
    return first_boot_ms;
}

static uint64_t find_coordinator(void *context, const char *key)
{
    return core_coordinator(context, key);
}

static const struct services *refreshed_services(void *context, size_t steps_max)
{
    struct core *core = context;
    return core_refresh_services(core, steps_max) ? core->services : NULL;
}

void cluster_controllers_run(struct core *core)
{
    const boot_ms_t now_boot_ms = core->now.boot_ms;
    if (cluster_controllers_deadline(core) > now_boot_ms)
        return;
    struct control_view view = control_view_of(core);
    view.coordinator = find_coordinator;
    view.services = refreshed_services;
    if (acme_deadline(core->certificates) <= now_boot_ms)
        acme_run(core->certificates, &view, &core->control_output);
    if (alerts_deadline(core->alerts) <= now_boot_ms)
        alerts_run(core->alerts, &view, &core->control_output,
                   core_alerts_sender(core) == core->node && core_has_synchronized(core));
    if (gateways_deadline(core->gateways) <= now_boot_ms)
        gateways_run(core->gateways, &view, &core->control_output);
    if (core->reallocate_boot_ms <= now_boot_ms)
        floating_reallocate(core);
}

void core_each_certificate(const struct core *core, const char *ingress,
                           acme_certificate_visit *visit, void *context)
{
    acme_each_certificate(core->certificates, ingress, visit, context);
}

void core_each_challenge(const struct core *core, const char *namespace_name, const char *ingress,
                         const char *secret, acme_challenge_visit *visit, void *context)
{
    acme_each_challenge(core->store, core->services, namespace_name, ingress, secret, visit,
                        context);
}
