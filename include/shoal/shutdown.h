/* Stops this node's pods in order before its host shuts down. The node cordons
 * itself and accepts no more pods. Each unfinished pod leaves its Services, and then stops with its
 * hooks and its grace period. Unlike a node that leaves, it stays a member. The
 * cordon is not stored, so the next agent starts without it.
 *
 * EVENT_SHUTDOWN begins the shutdown, once the running pods have been adopted. It is idempotent and
 * cannot be canceled. */
#ifndef SHOAL_SHUTDOWN_H
#define SHOAL_SHUTDOWN_H

#include "shoal/core.h"

/* Returns true once the pods have stopped, their volumes' replicas are complete, and the node's
 * vote has moved if another node can take it. All waits are bounded. */
bool core_shutdown_is_done(const struct core *core);

#endif
