/* Applies changes of a stored Pod object to the pod on this node that it describes. The object is a
 * standalone Pod, or the stored form of a workload's pod. */
#ifndef SHOAL_AGENT_PODS_POD_OBJECT_CHANGES_H
#define SHOAL_AGENT_PODS_POD_OBJECT_CHANGES_H

#include "src/agent/podspec/podspec.h"

struct agent;

/* Updates the downward API files and the deadline of the pod that the object describes, if the pod
 * is on this node. */
void pod_object_changed(struct agent *agent, const char *key);
/* Does the same for all pods, after the agent has adopted them. O(Pod objects). */
void pod_object_apply_all(struct agent *agent);

#endif
