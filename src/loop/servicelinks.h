/* Variables by which programs find the Services of their namespace without DNS, as Kubernetes gives
 * them (enableServiceLinks): those that are there when the pod starts. */
#ifndef SHOAL_LOOP_SERVICELINKS_H
#define SHOAL_LOOP_SERVICELINKS_H

#include "agent_internal.h"
#include "podspec.h"

/* Adds them before the containers' own, which count. Of very many Services only the first by name
 * have any: at most RUNTIME_LINKS_MAX variables. */
void servicelinks_add(const struct agent *agent, struct podspec *podspec);

#endif
