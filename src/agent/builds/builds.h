/* Runs image builds in the pods that clients create for them (docs/adr/0094). */
#ifndef SHOAL_AGENT_BUILDS_BUILDS_H
#define SHOAL_AGENT_BUILDS_BUILDS_H

#include "api/host/exec.h"

struct agent;

void builds_init(struct agent *agent);
/* Kills the builders. Call it before jobs_close(). */
void builds_close(struct agent *agent);
void builds_free(struct agent *agent);

/* Stops builds whose pod is gone, and deletes abandoned build pods and expired cache mounts. Call
 * it every few seconds. */
void builds_sweep(struct agent *agent);

extern const struct api_host_exec host_builds;

#endif
