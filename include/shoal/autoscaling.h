/* Custom and external metrics (proto/placement.md 8). The node that coordinates an autoscaler reads
 * them from an adapter every 15 s, and passes each result to its core in an EVENT_METRIC. The
 * event's `metric` is an object with these members:
 *
 *   autoscaler  The autoscaler's key.
 *   metric      The entry of its spec.metrics that was read.
 *   values      The adapter's items, each as [name of the described object or "", quantity].
 *   problem     Instead of `values`, why there are none.
 *
 * The core validates the values. */
#ifndef SHOAL_AUTOSCALING_H
#define SHOAL_AUTOSCALING_H

#include "shoal/core.h"

/* Returns true if this node decides for the autoscaler with this key. O(members). */
bool core_coordinates_autoscaler(struct core *core, const char *key);

#endif
