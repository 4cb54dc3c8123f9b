/* Applies the settings of a pod that come from a Compose file (model/pod/compose_settings.h). */
#ifndef SHOAL_AGENT_COMPOSE_SETTINGS_H
#define SHOAL_AGENT_COMPOSE_SETTINGS_H

#include "podspec/podspec.h"

/* What the cluster knows about the pod. */
struct compose_task {
    bool can_complete; /* Every node understands a Deployment's pod that has succeeded. */
};

/* Call both after `podspec_translate`. */
void compose_settings_apply(struct podspec *podspec, const struct compose_task *task);
/* Gets the warning about VOLUMEs without a mount, or "". */
void compose_settings_warn(const struct podspec *podspec, char *ret_warning, size_t size_bytes);

#endif
