/* Exec, attach and port forwarding for pods. */
#ifndef SHOAL_AGENT_PODS_POD_EXEC_H
#define SHOAL_AGENT_PODS_POD_EXEC_H

#include "api/host/exec.h"

extern const struct api_host_exec host_exec;
extern const struct api_host_dial host_dial;

#endif
