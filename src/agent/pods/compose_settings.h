/* Applies the settings of a pod that come from a Compose file (model/pod/compose_settings.h). */
#ifndef SHOAL_AGENT_COMPOSE_SETTINGS_H
#define SHOAL_AGENT_COMPOSE_SETTINGS_H

#include "src/agent/podspec/podspec.h"

/* What the cluster knows about the pod. */
struct compose_task {
    const char *data_dir; /* Of the agent. */
    uint8_t workload_uid[16];
    uint32_t slot; /* From 1, as in Swarm. 0 for a workload with one pod on each node. */
};

/* Call both after `podspec_translate`. Fails if the pod cannot have one of its settings. */
int compose_settings_apply(struct podspec *podspec, const struct compose_task *task,
                           struct error *error);
/* Gets the warning about VOLUMEs without a mount, or "". */
void compose_settings_warn(const struct podspec *podspec, char *ret_warning, size_t size_bytes);

#endif
