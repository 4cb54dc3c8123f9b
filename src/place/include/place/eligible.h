/* Whether a node may run a workload's pods at all: what does not depend on how full it is. */
#ifndef SHOAL_PLACE_ELIGIBLE_H
#define SHOAL_PLACE_ELIGIBLE_H

#include <stdbool.h>
#include <stddef.h>

#include "place/ledger.h"
#include "spec/workload.h"
#include "wire/wire.h"

/* The taint of a node that leaves for good. No pod tolerates it, whatever its tolerations say: what
 * stays would only be stopped a little later. */
#define PLACE_TAINT_LEAVING "shoal.dev/leaving"

enum place_verdict {
    PLACE_ELIGIBLE,
    PLACE_OTHER_NODE_NAMED, /* spec.nodeName is another node */
    PLACE_CORDONED,         /* and node.kubernetes.io/unschedulable is not tolerated */
    PLACE_SELECTOR,         /* nodeSelector does not match its labels */
    PLACE_AFFINITY,         /* nor does nodeAffinity */
    PLACE_TAINT,            /* a NoSchedule or NoExecute taint is not tolerated */
    PLACE_TOO_SMALL,        /* would not fit even when empty */
};

/* Labels a node has without being told: kubernetes.io/hostname, kubernetes.io/os,
 * kubernetes.io/arch and topology.kubernetes.io/zone are expected in the record (the agent puts
 * them there). */
enum place_verdict place_eligible(const struct spec_workload *workload,
                                  const struct wire_member *member);

/* The same, and why in words for `describe`: "it is cordoned", "not enough memory: the pod asks for
 * 100Gi, the node has 7.7Gi". */
enum place_verdict place_explain(const struct spec_workload *workload,
                                 const struct wire_member *member,
                                 char reason[static PLACE_REASON_BYTES]);

/* The node wants pods to go: it has a NoExecute taint. Cheap. */
bool place_repels(const struct wire_member *member);
/* And this workload's do not tolerate it. */
bool place_evicts(const struct spec_workload *workload, const struct wire_member *member);

/* Its labels are as nodeSelector and the required nodeAffinity want them. */
bool place_is_chosen(const struct spec_workload *workload, const struct wire_member *member);
/* It is cordoned, or has a NoSchedule or NoExecute taint, and the pod does not tolerate that. */
bool place_is_tainted(const struct spec_workload *workload, const struct wire_member *member);
/* The sum of the weights of the preferred nodeAffinity that the node fits. */
int64_t place_node_points(const struct spec_workload *workload, const struct wire_member *member);

/* True when a PreferNoSchedule taint is not tolerated: such nodes come last in a chain. */
bool place_avoided(const struct spec_workload *workload, const struct wire_member *member);

#endif
