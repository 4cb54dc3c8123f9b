/* Clones PVCs (spec.dataSource). The node with the source data copies it immediately, and binds the
 * new PVC to itself when the copy is complete. Until then the PVC is Pending and its pods wait. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_CLONE_H
#define SHOAL_AGENT_VOLUMES_VOLUME_CLONE_H

#include "base/buf.h"

struct agent;

/* Handles a write to an object, and schedules a check if it may affect a clone. */
void volume_clone_changed(struct agent *agent, struct bytes key);
/* Starts a clone that is due; any others follow it. Call it periodically. */
void volume_clone_reconcile(struct agent *agent);

#endif
