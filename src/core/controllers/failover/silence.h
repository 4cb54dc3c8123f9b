/* What the silence of a node permits (docs/adr/0306).
 *
 * The failure detector cannot tell a dead node from one that will be back in ten seconds. Each
 * response to its verdict therefore waits according to what it costs if the node is alive. */
#ifndef SHOAL_CONTROLLERS_FAILOVER_SILENCE_H
#define SHOAL_CONTROLLERS_FAILOVER_SILENCE_H

#include "controllers/control.h"
#include "model/decode/workload.h"

/* The shortest default wait outlasts the reboot of a switch. The longest is that of Kubernetes. */
#define SILENCE_SHORT_MS 60000
#define SILENCE_LONG_MS  300000

#define TOLERATION_FOREVER UINT32_MAX
#define TOLERATION_UNSET   (UINT32_MAX - 1)

enum silence_action {
    SILENCE_START_SPARE, /* Start another replica in free capacity. A mistake costs nothing. */
    SILENCE_PREEMPT,     /* Stop other pods for that replica. */
    SILENCE_FAIL_OVER,   /* Promote the replica of a volume, which loses the latest writes. */
    SILENCE_RESTART,     /* Discard a pod's work: that of a Job, a gang or a StatefulSet. */
    SILENCE_FAIL,        /* Fail a pod that runs only once. */
};

struct silence_cost {
    enum silence_action action;
    uint32_t toleration_s; /* The wait that the user has chosen, or TOLERATION_UNSET. */
    uint64_t age_ms;       /* For SILENCE_RESTART, the pod's age when its node fell silent. */
};

/* Returns how long the pods of `spec` tolerate an unreachable node, or TOLERATION_UNSET. */
uint32_t silence_toleration_s(const struct model_workload *spec);
/* Returns how long a node must be silent before the action is taken; UINT64_MAX for never. */
uint64_t silence_wait_ms(struct silence_cost cost);
/* Describes the nodes that this node has not heard from since that time as one silent node. */
struct control_node silence_of_others(const struct control_view *view, boot_ms_t since_boot_ms);
/* Returns when this node may take the action against a pod or volume of the silent `node`: 0 if
 * there is evidence that the node is gone, and BOOT_MS_NEVER if time alone will not permit it. The
 * result may change with the membership. It never shortens a lease. */
boot_ms_t silence_deadline(const struct control_view *view, const struct control_node *node,
                           struct silence_cost cost);

#endif
