/* Applies changes of a stored Pod object to the pod on this node that it describes. The object is a
 * standalone Pod, or the stored form of a workload's pod. */
#ifndef SHOAL_AGENT_PODS_POD_OBJECT_H
#define SHOAL_AGENT_PODS_POD_OBJECT_H

#include "podspec.h"

struct agent;

/* Gives the podspec the UID and the current labels, annotations and deadline of the pod's object.
 * Does nothing if there is no such object. */
void pod_object_read(struct agent *agent, const struct podspec_place *place,
                     struct podspec *podspec);
/* Returns the spec of a pod that runs here, after pod_object_read(). Returns NULL if the pod is
 * terminating or its template is no longer stored. */
struct podspec *pod_object_describe(struct agent *agent, const struct runtime_pod *running);
/* Like `pod_object_describe`. `name` has the form "namespace/name". */
struct podspec *pod_object_describe_uid(struct agent *agent, const uint8_t uid[static 16],
                                        const char *name);
/* Updates the downward API files and the deadline of the pod that the object describes, if the pod
 * is on this node. */
void pod_object_changed(struct agent *agent, const char *key);
/* Does the same for all pods, after the agent has adopted them. O(Pod objects). */
void pod_object_apply_all(struct agent *agent);

#endif
