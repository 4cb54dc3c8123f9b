/* Connects `node/csi` to the cluster: publishes this node's drivers in its CSINode and its labels,
 * and tells the core which volumes are mounted. */
#ifndef SHOAL_AGENT_CSI_NODE_AND_UNMOUNTS_H
#define SHOAL_AGENT_CSI_NODE_AND_UNMOUNTS_H

struct agent;

/* Call it once the running pods have been adopted. Drivers can register only if
 * `owns_kubelet_dir`. */
void csi_node_open(struct agent *agent, bool owns_kubelet_dir);
/* Volumes stay mounted. Does nothing unless it is open. */
void csi_node_close(struct agent *agent);

#endif
