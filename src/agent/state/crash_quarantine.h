/* Connects the record of crashes (crashes.h) to the core's quarantine (shoal/quarantine.h). */
#ifndef SHOAL_AGENT_STATE_CRASH_QUARANTINE_H
#define SHOAL_AGENT_STATE_CRASH_QUARANTINE_H

#include "shoal/quarantine.h"

struct agent;

/* Starts recording crashes, and passes the objects blamed for earlier crashes to the core. Call it
 * before EVENT_START. On failure, logs the error and continues without recording. */
void quarantine_open(struct agent *agent);
/* Clears the crash file's blamed objects once their quarantine records are on disk. Call it after a
 * commit. */
void quarantine_committed(struct agent *agent);

/* Records the pod's workload in the crash trail, so that a crash is blamed on it. Always call
 * `core_leave` afterward. Returns false if the workload is quarantined; the pod's spec must then
 * not be read. */
bool quarantine_enter_pod(struct agent *agent, const uint8_t pod_uid[static 16]);

#endif
