/* Runs the controllers that keep state of their own. */
#ifndef SHOAL_STEP_CLUSTER_CONTROLLERS_H
#define SHOAL_STEP_CLUSTER_CONTROLLERS_H

#include "src/core/step/core_internal.h"

void cluster_controllers_init(struct core *core);
void cluster_controllers_fini(struct core *core);
/* Runs the controllers that are due. */
void cluster_controllers_run(struct core *core);
boot_ms_t cluster_controllers_deadline(const struct core *core);

#endif
