/* Keeps a Job with devices out of the queue until the ConfigMaps and Secrets that its pods require
 * exist. Its pods would otherwise displace models, and then hold devices while they cannot
 * start. */
#ifndef SHOAL_CONTROLLERS_QUEUE_MISSING_CONFIGS_H
#define SHOAL_CONTROLLERS_QUEUE_MISSING_CONFIGS_H

#include "placement/reason.h"
#include "src/core/controllers/state/workloads.h"

/* Returns true, with a reason, if the workload's pods wait for such an object. */
bool configs_are_missing(const struct store *store, const struct control_workload *workload,
                         const struct model_workload *spec, struct place_reason *ret_reason);
/* Schedules the Jobs that may wait for the object at `key`. O(Jobs of its namespace). */
void configs_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);

#endif
