/* Why a node that gossips is not Ready (docs/adr/0265). */
#ifndef SHOAL_MODEL_NODE_HEALTH_H
#define SHOAL_MODEL_NODE_HEALTH_H

#include "base/bytes.h"

/* Only the node's core sets this taint. Its value is the fault's reason. */
#define MODEL_TAINT_NOT_READY "node.kubernetes.io/not-ready"

/* How long I/O errors, or a lack of progress, last before the agent reports them. */
#define NODE_FAILING_MS 4000
#define NODE_STUCK_MS   44000

/* A node with several faults has the last one. */
enum node_fault {
    NODE_HEALTHY,
    NODE_RUNTIME_STUCK,
    NODE_STATE_DISK_FAILED, /* Or stuck. With this or a later fault, the node cannot vote. */
    NODE_DISK_STUCK,        /* With this or a later fault, its volumes take no writes. */
    NODE_DISK_FAILED,
    NODE_FAULTS_COUNT,
};

/* Returns the reason of the problem with which the agent reports the fault. */
static inline const char *node_fault_reason(enum node_fault fault)
{
    static const char *const reasons[NODE_FAULTS_COUNT] = {"", "RuntimeStuck", "StateDiskFailed",
                                                           "DiskStuck", "DiskFailed"};
    return reasons[fault];
}

static inline enum node_fault node_fault_of(struct bytes reason)
{
    enum node_fault fault = NODE_FAULTS_COUNT - 1;
    while (fault != NODE_HEALTHY && !bytes_equal_string(reason, node_fault_reason(fault)))
        fault--;
    return fault;
}

#endif
