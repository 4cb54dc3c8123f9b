/* Keeps devices from being idle during downloads (proto/queue.md 4). A pod's images and source
 * volumes, its *files*, can take many minutes to arrive. A new pod with devices therefore neither
 * starts nor displaces another pod until its node has them. If any are missing, the pod is only
 * *nominated*: it keeps its slot on the node for the download, but releases its resources, and must
 * get them again afterward. */
#ifndef SHOAL_CONTROLLERS_GPUS_DOWNLOAD_FIRST_H
#define SHOAL_CONTROLLERS_GPUS_DOWNLOAD_FIRST_H

#include "effect/pod_use.h"
#include "src/core/controllers/state/local_pods.h"

/* The message of a gang's pod that waits for the downloads of the other pods. Its cause is
 * CAUSE_AWAITS_GANG. */
#define GANG_DOWNLOAD_MESSAGE "waiting until all pods of the Job have their images and volumes"

/* Handles the driver's report about a download: that of a pod that has not started, or that of the
 * new template that is to replace a running pod. */
void files_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                  const struct pod_use *use);
/* Nominates an assigned pod whose files are missing. Once they have arrived, it reserves the pod's
 * resources again. If those are no longer available, it stops and frees the pod, and the slot
 * returns to the queue. */
void files_prepare_start(const struct reconcile_context *ctx, struct control_pod *pod);
/* Returns true if the pod has its files and its resources. */
bool files_allow_start(const struct reconcile_context *ctx, const struct control_pod *pod);

#endif
