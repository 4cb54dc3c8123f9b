/* Terminating namespaces. The garbage collector deletes their workloads, and their other contents
 * once the pods have stopped. This controller then removes the finalizer that keeps the
 * Namespace. */
#ifndef SHOAL_CONTROLLERS_DELETION_NAMESPACES_H
#define SHOAL_CONTROLLERS_DELETION_NAMESPACES_H

#include "src/core/controllers/reconcile/object_controller.h"

extern const struct object_controller object_controller_namespaces;

/* Returns true if the object must be deleted because its Namespace is deleted or terminating. */
bool namespaces_has_lost(const struct object_view *view);

enum namespace_pods {
    NAMESPACE_PODS_NONE,
    /* Pods run on because a finalizer keeps their workload. Its controller may be waiting for the
     * deletion of another object, so only NetworkPolicies wait for these pods. */
    NAMESPACE_PODS_KEPT,
    NAMESPACE_PODS_STOPPING,
};

/* Caches the last search for pods during one run of the work queue, because it costs
 * O(workloads in the cluster). */
struct namespace_survey {
    char name[MODEL_NAME_CHARS_MAX + 1];
    enum namespace_pods pods;
};

/* Returns true if the object must not be garbage collected yet, because pods remain in its
 * terminating namespace. After a forced deletion of the Namespace, only NetworkPolicies wait.
 * `*ret_retry_boot_ms` is BOOT_MS_NEVER if this controller will queue the object again. */
bool namespaces_defer_deletion(const struct object_view *view, boot_ms_t *ret_retry_boot_ms);

#endif
