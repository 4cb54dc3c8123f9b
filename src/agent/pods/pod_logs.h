/* Logs of this node's pods. Implements `struct api_host_logs` on top of the runtime. */
#ifndef SHOAL_AGENT_PODS_POD_LOGS_H
#define SHOAL_AGENT_PODS_POD_LOGS_H

#include "api/host/logs.h"

extern const struct api_host_logs host_logs;

#endif
