/* Converts the runtime's pod status into the core's. */
#ifndef SHOAL_AGENT_PODSPEC_POD_STATUS_H
#define SHOAL_AGENT_PODSPEC_POD_STATUS_H

#include "image/reference.h"
#include "runtime/pod.h"
#include "shoal/core.h"

struct agent;
struct agent_pod;

struct pod_status {
    struct wire_container_status containers[WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX];
    char image_ids[WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX][IMAGE_DIGEST_BYTES_MAX];
    /* Each container's waiting message and last termination message. */
    char messages[WIRE_ASSIGNMENT_CONTAINERS_COUNT_MAX][2 * RUNTIME_MESSAGE_BYTES_MAX];
    char devices[WIRE_CONTAINER_STATUS_DEVICES_BYTES_MAX]; /* The device names of all containers. */
    size_t devices_bytes;
    /* For a pipeline step: `message` adds the output digest to a container's message, and `problem`
     * says why saving the output failed. */
    char message[WIRE_CONTAINER_STATUS_MESSAGE_BYTES_MAX +
                 WIRE_CONTAINER_STATUS_MESSAGE_REST_BYTES_MAX + 1];
    char problem[ERROR_MESSAGE_BYTES_MAX];
};
/* Prepends a line to the message of the first container of a pod that has succeeded. */
void pod_status_prepend_message(struct pod_status *report, const struct core_pod *pod,
                                const char *line);
/* Returns true if this waiting reason means that the pod cannot start on this node. */
bool pod_status_is_rejection(const char *reason);
/* Returns true if the cluster can do without this status, which every node would have to receive
 * and process (ADR 0137). It cannot if the status replaces a reason for waiting, or if
 * NetworkPolicies need the pod's IP before its first packet. */
bool pod_status_can_skip(const struct runtime_status *status, const struct agent_pod *pod,
                         bool has_policies);
/* Converts a runtime status for the core. `ret_pod` points into `status` and `report`. */
void pod_status_from_runtime(struct agent *agent, const struct runtime_status *status,
                             struct pod_status *report, struct core_pod *ret_pod);

#endif
