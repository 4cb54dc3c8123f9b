/* Applies the settings of a pod that depend on its image (model/pod/compose_settings.h). */
#ifndef SHOAL_AGENT_COMPOSE_SETTINGS_H
#define SHOAL_AGENT_COMPOSE_SETTINGS_H

#include "podspec/podspec.h"

/* Call both after `podspec_translate`. */
void compose_settings_apply(struct podspec *podspec);
/* Gets the warning about VOLUMEs without a mount, or "". */
void compose_settings_warn(const struct podspec *podspec, char *ret_warning, size_t size_bytes);

#endif
