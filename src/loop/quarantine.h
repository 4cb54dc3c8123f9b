/* Connects the record of crashes (crashes.h) to the core's quarantine (shoal/quarantine.h). */
#ifndef SHOAL_LOOP_QUARANTINE_H
#define SHOAL_LOOP_QUARANTINE_H

#include "agent_internal.h"
#include "crashes.h"
#include "shoal/quarantine.h"

/* Before EVENT_START: begins to record crashes, and gives the core the culprits of earlier ones.
 * A failure is logged, and the agent runs without that protection. */
void quarantine_open(struct agent *agent);
/* After a commit: forgets the culprits once the core's records of them are on disk. */
void quarantine_committed(struct agent *agent);

/* Enters the trail with the workload of a pod of this node; call brain_leave afterward in any case.
 * Returns false if the workload is quarantined: then do not read the pod's specification. */
bool quarantine_enter_pod(struct agent *agent, const uint8_t pod_uid[static 16]);

#endif
