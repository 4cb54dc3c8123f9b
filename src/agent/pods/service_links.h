/* Environment variables for the Services in a pod's namespace, as in Kubernetes
 * (enableServiceLinks). They cover the Services that exist when the pod starts. */
#ifndef SHOAL_AGENT_PODS_SERVICE_LINKS_H
#define SHOAL_AGENT_PODS_SERVICE_LINKS_H

#include "src/agent/podspec/podspec.h"

struct agent;

/* Adds the Service environment variables to each container. The container's own variables take
 * precedence. Adds at most RUNTIME_SERVICE_LINKS_MAX, in order of Service name. */
void service_links_add(const struct agent *agent, struct podspec *podspec);

#endif
