/* Runs the controllers that keep state of their own (controllers/README.md, "The contract"). */
#include "src/core/step/cluster_controllers.h"
#include "base/minmax.h"
#include "gateway/controller.h"
#include "shoal/coordinator.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"

void cluster_controllers_init(struct core *core)
{
    core->reallocate_boot_ms = BOOT_MS_NEVER;
    HOOKS_FOREACH (table, features_core, create)
        core->feature_states[table - features_core] = (*table)->create(&core->config);
    HOOKS_FOREACH (table, features_core, object_controllers)
        control_add_controllers(core->control, (*table)->object_controllers);
    core->gateways = gateways_new(core->node, core->config.secrets);
}

void cluster_controllers_fini(struct core *core)
{
    HOOKS_FOREACH (table, features_core, destroy)
        (*table)->destroy(core->feature_states[table - features_core]);
    gateways_free(core->gateways);
}

boot_ms_t cluster_controllers_deadline(const struct core *core)
{
    boot_ms_t first_boot_ms = min_u64(gateways_deadline(core->gateways), core->reallocate_boot_ms);
    HOOKS_FOREACH (table, features_core, deadline)
        first_boot_ms =
            min_u64(first_boot_ms, (*table)->deadline(core->feature_states[table - features_core]));
    return core->config.safe_mode ? BOOT_MS_NEVER : first_boot_ms;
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
    HOOKS_FOREACH (table, features_core, run) {
        void *state = core->feature_states[table - features_core];
        if ((*table)->deadline(state) <= now_boot_ms)
            (*table)->run(state, core, &view, &core->control_output);
    }
    if (gateways_deadline(core->gateways) <= now_boot_ms)
        gateways_run(core->gateways, &view, &core->control_output);
    if (core->reallocate_boot_ms <= now_boot_ms)
        floating_reallocate(core);
}

void *core_feature_state(const struct core *core, const struct core_hooks *feature)
{
    return core->feature_states[HOOKS_INDEX(features_core, feature)];
}
