/* The functions with which the agent handles a runtime that may be stuck (docs/adr/0265). */
#ifndef SHOAL_RUNTIME_HEALTH_H
#define SHOAL_RUNTIME_HEALTH_H

#include <stdint.h>

struct runtime;

/* Pings the shim. Returns 0 if no pod needs it, or else a number that changes when it responds. */
uint64_t runtime_shim_progress(struct runtime *runtime);
/* Kills a stopping pod whose grace period is over, without the worker, the shim or the disk.
 * Returns true if none of its programs can run again, although a system call may still be blocked.
 * That takes at least two calls. */
bool runtime_cut_off_pod(struct runtime *runtime, const char *id);

#endif
