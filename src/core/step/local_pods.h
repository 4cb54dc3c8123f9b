/* Passes the runtime's reports to the controllers, and recovers this node's pods at startup
 * (proto/placement.md 7). */
#ifndef SHOAL_STEP_LOCAL_PODS_H
#define SHOAL_STEP_LOCAL_PODS_H

#include "src/core/step/core_internal.h"

/* The steps of a startup, in order. */
int local_pods_restore(struct core *core, struct bytes payload, struct error *error);
void local_pods_index(struct core *core);
void local_pods_adopt(struct core *core, const struct event *event);
void local_pods_resume(struct core *core);

void local_pods_report(struct core *core, const struct event *event);
void local_pods_fini(struct core *core);

#endif
