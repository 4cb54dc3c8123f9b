/* Logs of this node's pods. Implements `struct api_host_logs` on top of the runtime. */
#ifndef SHOAL_AGENT_PODS_POD_LOGS_H
#define SHOAL_AGENT_PODS_POD_LOGS_H

#include "api/host/logs.h"

struct agent;
struct podspec;

extern const struct api_host_logs host_logs;

/* Records in a translated podspec what its logs belong to. */
void pod_logs_set_origin(struct agent *agent, const uint8_t uid[static 16],
                         struct podspec *podspec);

#endif
