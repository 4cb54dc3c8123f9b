/* Devices are assigned last (proto/queue.md 4). A new pod with devices neither starts nor displaces
 * another one until the node has its images and sources. If any are missing, the pod is only
 * *nominated*: it stays on the node for the download, but holds no resources. */
#ifndef SHOAL_CONTROLLERS_GPUS_DOWNLOAD_FIRST_H
#define SHOAL_CONTROLLERS_GPUS_DOWNLOAD_FIRST_H

#include "effect/pod_use.h"
#include "src/core/controllers/state/local_pods.h"

/* Part of the protocol, because the nodes of a gang compare it. */
#define GANG_DOWNLOAD_MESSAGE "waiting until all pods of the Job have their images and volumes"

/* Takes a report about the files of a pod that has not started, or about those of its update. */
void files_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                  const struct pod_use *use);
/* Returns true if the pod has its files and its resources. Otherwise it may free the pod, which
 * returns to the queue if the resources are no longer free. */
bool files_allow_start(const struct reconcile_context *ctx, struct control_pod *pod);

#endif
