/* Waits for this node's disk. */
#ifndef SHOAL_CONTROLLERS_STATE_DISK_WAIT_H
#define SHOAL_CONTROLLERS_STATE_DISK_WAIT_H

#include "src/core/controllers/control_internal.h"

#define DISK_STUCK_REASON "the disk is full or slow"

void pod_await_disk(struct control *control, struct control_pod *pod, uint64_t sequence);
void pod_forget_disk(struct control *control, struct control_pod *pod);
/* Returns true if disk writes are stalled. Waiting workloads are reconciled when writes resume. */
bool disk_is_stuck(const struct reconcile_context *ctx);

#endif
