/* Decides when a scan checks the GPUs with nvidia-smi (docs/adr/0321). Each check wakes every GPU,
 * so there is none without a reason: a pod has a GPU or is about to get one, or a GPU may have been
 * repaired. */
#ifndef SHOAL_AGENT_PODSPEC_GPU_CHECKS_H
#define SHOAL_AGENT_PODSPEC_GPU_CHECKS_H

#include "device/device.h"

struct agent;
struct devices;

/* Sets the function that starts a scan, unless one is running. */
void gpu_checks_open(struct agent *agent, void (*start_scan)(struct agent *agent));
/* Returns the depth of a scan that starts now. */
enum device_scan_depth gpu_checks_depth(const struct agent *agent);
bool gpu_checks_are_awaited(const struct agent *agent);
/* Records a scan that has checked the GPUs. Returns true if pods may have waited for it. */
bool gpu_checks_note(struct devices *devices, const struct device_table *table);
/* Returns true if a pod cannot get GPUs before another check, which it then requests. */
bool gpu_checks_must_wait(struct agent *agent);

/* Returns the GPUs that an active pod has, as in `wire_assignment`; for NULL, that all pods have.
 */
uint32_t gpus_held_by(const struct agent *agent, const char *pod_id);

#endif
