/* Assigns pods to this node, holds their leases, and drains and stops them. */
#ifndef SHOAL_CONTROLLERS_PODS_LIFECYCLE_H
#define SHOAL_CONTROLLERS_PODS_LIFECYCLE_H

#include "model/object/volume_policy.h"
#include "src/core/controllers/control_internal.h"

/* The limits on the length of a pod's lease. Within them, the lease is as long as other nodes would
 * wait for the pod if its node fell silent (docs/adr/0307). */
#define LEASE_MS_MIN (MODEL_LEASE_S_MIN * 1000)
#define LEASE_MS_MAX (MODEL_LEASE_S_MAX * 1000)
/* The clocks of the holder and of the voters may each drift by 1% (proto/registers.md 5.2). The
 * holder relies on a lease for the first of these times, and others wait for the second. */
#define LEASE_HELD_MS(length_ms)    ((length_ms) - (length_ms) / 100 - 2)
#define LEASE_EXPIRED_MS(length_ms) ((length_ms) + (length_ms) / 100 + 2)
/* How often a lease is extended in the voters' memory, or else renewed on their disks. */
#define LEASE_EXTEND_MS 1000
#define LEASE_RENEW_MS  3000
/* A pod is asked to stop this long before its lease expires. */
#define LEASE_STOP_MS 6000

/* The attempt of a gang that the slot's pod has left, and whether a failure ended it. They are
 * published as `ended_attempt` and `ended_by_failure`. */
struct rank_end {
    uint32_t attempt;
    bool is_failure;
};

/* Options for assigning a slot to this node. */
struct assign_options {
    uint32_t rank; /* This node's position in the slot's preference list. */
    /* Announce the assignment and wait INTENT_ROUND_MS for competing nodes before starting. */
    bool round;
    /* The pod must have room in the queue's plan, and is declined if anything else prevents it. */
    bool is_queued;
    bool is_offered; /* The pod was offered by a peer, which is waiting for a response. */
    bool preempts;   /* The pod does not fit until pods of lower priority have stopped. */
    struct rank_end ended;
    const uint64_t *notify_first; /* Nodes that are notified before all others. */
    size_t notify_first_count;
};

/* ---- node_admission.c */
/* Returns why the state of this node keeps it from accepting the pod, or NULL. */
const char *assign_obstacle(const struct reconcile_context *ctx, const struct model_workload *spec,
                            uint32_t ordinal);
/* Admits a new pod of the template to this node; nothing else creates assignments. It checks the
 * pod as webhooks mutated it: eligibility, anti-affinity, volumes and resources. The pod starts
 * when it is due and its assignment is durable. Returns false, after declining if requested, if a
 * check fails or the disk is stuck. */
bool pod_assign(const struct reconcile_context *ctx, struct control_workload *workload,
                uint32_t ordinal, uint64_t template_hash, const struct assign_options *options);
/* A nominated pod has released its resources while its files were downloaded
 * (gpus/download_first.h). This reserves those of `spec` again. Returns false if they are not free.
 * The caller must then stop the pod, which has no reservation. */
bool pod_reserve_again(const struct reconcile_context *ctx, const struct control_pod *pod,
                       const struct model_workload *spec);
/* Reserves the slot for the next attempt of its gang, if this node may still run it. Call this in
 * the step that frees the resources of a rank of `attempt`. */
void pod_keep_rank(const struct reconcile_context *ctx, struct control_workload *workload,
                   uint32_t ordinal, uint32_t attempt, struct rank_end ended);

/* ---- delay_stop_for_endpoints.c */
/* Stops a terminating local pod once its clients have moved elsewhere. */
void pod_drain(const struct reconcile_context *ctx, struct control_pod *pod,
               struct wire_assignment *assignment);
/* Stops the workload's pods whose drain time has expired. */
void workload_end_drains(const struct reconcile_context *ctx, struct control_workload *workload);

/* ---- leases/renewal_and_expiry.c: leases that keep two pods of one name from running at once */
/* `pod_disrupt` stops a pod that is still wanted but was deleted, evicted or preempted. Its
 * assignment gets this reason, which a Job's podFailurePolicy can match. */
#define REASON_DISRUPTED "Disrupted"

/* Returns the length that the pod's leases should have now. */
uint32_t lease_length_ms(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Returns true if the pod's leases allow it to start or keep running. */
bool lease_allows(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Returns how long the pod may run before it must be stopped, unless its lease is renewed;
 * UINT64_MAX if it has no lease. */
uint64_t lease_spare_ms(const struct reconcile_context *ctx, const struct control_pod *pod);
/* Has the shim kill a started pod shortly before the first of its leases expires, including those
 * of its volumes. Does nothing if that time is unchanged or unknown. */
void lease_limit_pod(const struct reconcile_context *ctx, struct control_pod *pod);
/* Stops the pod gracefully before the shim would kill it for a lease that ends at this time. */
void lease_stop_pod(const struct reconcile_context *ctx, struct control_pod *pod,
                    boot_ms_t until_boot_ms, const char *reason);
/* Restores the lease of a pod that was running when the agent started. Until the next renewal, only
 * the shim knows when the lease expires. */
void lease_adopt(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct wire_assignment *assignment);
/* Recalls the leases of a pod that ended while no agent ran, so that they are resumed or released.
 * `pod` is NULL if it will not start again. */
void lease_recall(const struct reconcile_context *ctx, struct control_workload *workload,
                  struct control_pod *pod, const struct wire_assignment *assignment);
/* Detaches the leases of a pod that is no longer running. */
void lease_detach(struct control *control, struct control_pod *pod);
/* Acquires and renews leases for the workload's local pods, and stops pods whose leases are about
 * to expire. */
void leases_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);
/* Releases the leases of pods that are gone. O(leases) for each. */
void leases_release_orphaned(const struct reconcile_context *ctx);
void leases_free(struct control *control);

/* ---- stop.c */
/* Releases the slot and resources of a pod that has been removed. `status` is the runtime's last
 * report, or NULL. */
void pod_gone(const struct reconcile_context *ctx, struct control_pod *pod,
              const struct wire_assignment *status);
void pod_stop(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason);
void pod_disrupt(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason);
/* Like `pod_disrupt`, but an unfinished pod also gets a DisruptionTarget condition with the reason
 * `cause` (pods/phase.h). */
void pod_evict(const struct reconcile_context *ctx, struct control_pod *pod, const char *cause,
               const char *reason);
/* Returns the limit on the pod's grace period, and on its wait for open requests. */
uint64_t pod_stop_ms_max(const struct reconcile_context *ctx, const struct control_pod *pod,
                         const struct wire_assignment *assignment);
/* Like `pod_evict`, but also deletes a standalone Pod, as Kubernetes does. A run-once Pod fails
 * instead. */
void pod_expel(const struct reconcile_context *ctx, struct control_pod *pod, const char *cause,
               const char *reason);
/* Releases the resources of a pod that succeeded or failed permanently, unless it keeps them. */
void pod_finish(const struct reconcile_context *ctx, struct control_pod *pod,
                const struct wire_assignment *assignment);
/* Releases the resources that a finished pod has kept, if any. */
void pod_release_kept(const struct reconcile_context *ctx, const struct control_pod *pod);
void pods_free(struct control *control);

#endif
