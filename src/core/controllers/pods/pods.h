/* Starts this node's pods, tracks their readiness, and cleans up those that have failed. */
#ifndef SHOAL_CONTROLLERS_PODS_PODS_H
#define SHOAL_CONTROLLERS_PODS_PODS_H

#include "src/core/controllers/control_internal.h"

/* ---- failed_pod_cleanup.c: failed pods that give up their slots */
/* Removes failed local pods. The last one of each slot stays visible for a while. */
void failed_pods_clean_up(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- jobs/gang_join_and_leave.c: the local pods of a gang */
/* Stops the ranks of attempts that are over. Returns true if that made `view` outdated. */
bool ranks_stop_ended(const struct reconcile_context *ctx, struct control_workload *workload,
                      const struct workload_view *view);
/* Makes a gang's pod that could start now join the next attempt, once it has its volumes. Stops and
 * frees the pod if they are bound to another node. */
void ranks_join_attempt(const struct reconcile_context *ctx, const struct workload_view *view,
                        struct control_pod *pod);
/* Returns true if `view` shows that the pod and all other ranks have joined an attempt, or if the
 * workload is not a gang. */
bool ranks_allow_start(const struct workload_view *view, const struct pod_info *pod);

/* ---- readiness_gates.c */
/* Sets the assignment's readiness from that of the pod's containers and readiness gates. */
void readiness_apply(const struct reconcile_context *ctx, struct control_pod *pod,
                     struct wire_assignment *assignment);
/* Reports a changed key, which may hold the conditions of a local pod's readiness gates. */
void readiness_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);
/* Publishes the readiness of the local pods whose gates have changed. */
void readiness_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- start.c */
struct version;
/* Starts a pod that meets all conditions of pods/start_conditions.h. `stored` is its version. */
void pod_start(const struct reconcile_context *ctx, struct control_pod *pod,
               const struct version *stored);
/* Publishes a local pod's assignment as that of slot 0 and the current version of `workload`, a
 * standalone Pod. The containers keep running. */
void pod_rebind(const struct reconcile_context *ctx, struct control_pod *pod,
                struct control_workload *workload);
/* Copies the runtime's status report into the assignment. */
void pod_apply_status(const struct reconcile_context *ctx, struct control_pod *pod,
                      struct wire_assignment *assignment, const struct wire_assignment *status);

#endif
