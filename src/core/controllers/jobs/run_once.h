/* Run-once work: a Pod with restartPolicy Never, or a slot of a Job that has no retries, is started
 * at most once (docs/adr/0067, docs/adr/0184).
 *
 * Slots are placed as usual, but a pod starts only on the node that holds its slot's permit
 * (run_once_permits.h). The node that created the workload holds it first, and hands it to the node
 * that the slot is assigned to. No majority is needed. A permit is never taken from its holder: if
 * the holder stays unreachable, the slot fails.
 *
 * Invariant: a node persists what it will do with the permit before doing it. */
#ifndef SHOAL_CONTROLLERS_JOBS_RUN_ONCE_H
#define SHOAL_CONTROLLERS_JOBS_RUN_ONCE_H

#include "controllers/control.h"
#include "src/core/controllers/workloads/controller.h"

struct reconcile_context;
struct control_workload;
struct control_pod;
struct permit;

struct once_slot {
    bool is_examined;
    bool is_closed;    /* No new pod may start. */
    bool holds_unused; /* This node holds the permit, and no pod uses it. */
    bool is_returned; /* The local pod that used the permit is gone, and does not count as a run. */
    boot_ms_t promised_boot_ms;
    /* Disk sequence number of the write that promises the permit to another node; 0 if unknown. */
    uint64_t promise_sequence;
};

struct once_state {
    bool has_ended;
    /* The first holder of the permits, as recorded in that of slot 0; 0 if unknown. */
    uint64_t creator;
    /* For a standalone Pod, the holder of its permit, which this node has known since
     * `holder_boot_ms`. */
    uint64_t holder;
    boot_ms_t holder_boot_ms;
    struct once_slot *slots;
    uint32_t slots_count;
    uint32_t next_ordinal; /* The slot at which an interrupted pass resumes. */
};

struct once_pod {
    bool is_permitted; /* This agent marked the permit as used by the pod. */
    bool has_waited;   /* The runtime reported that the pod cannot start yet. */
    bool has_run;      /* One of the pod's containers has started. */
    bool is_suspended; /* The pod stops because its Job was suspended, and may run again. */
};

/* Hands over the workload's permits, records how its pods finished, and fails the slots whose
 * holders stay unreachable. Call after `run_refresh`. */
void once_reconcile(const struct reconcile_context *ctx, struct control_workload *workload);
/* Clears the parts of `actions` that would start a slot's pod a second time. */
void once_restrict_actions(const struct reconcile_context *ctx,
                           const struct control_workload *workload,
                           const struct slot_assignments *slots, struct slot_action *actions);
/* Uses the slot's permit for an assigned pod that needs it, if this node holds it. Schedules the
 * workload for a retry. */
void once_prepare_start(const struct reconcile_context *ctx, struct control_pod *pod);
/* Returns true if the pod needs no permit, or its use of the permit is on disk. */
bool once_allows_start(const struct control_pod *pod);
/* Returns true if the slot waits for its pod on the unreachable `node`. */
bool once_awaits(const struct control_view *view, const struct control_workload *workload,
                 uint32_t ordinal, uint64_t node);
void once_note_status(struct control_pod *pod, const struct wire_assignment *status);
/* Returns the number of permits that this node may hold and no pod uses. O(run-once slots). */
size_t once_permits_held(const struct control *control);

/* ---- run_once_status.c */

/* Marks the assignment of a pod that did not survive this node's restart as failed. */
void once_fail_lost(struct wire_assignment *assignment);
/* Returns true if the node that holds the permit is not in the member list. If that lasts, the Pod
 * counts as failed. */
bool once_is_abandoned(const struct control_view *view, const struct permit *permit);
/* These return a new object with the "phase", "reason", "message" and "nodeName" of a Pod that has
 * ended. The first returns NULL unless the Pod's record (status/pod_record.h) is final. */
json_t *once_status_recorded(const struct control_view *view, const uint8_t uid[static 16]);
json_t *once_status_of_assignment(const struct control_view *view,
                                  const struct wire_assignment *assignment);
json_t *once_status_failed(const struct control_view *view, uint64_t node, const char *reason,
                           const char *message);
/* Adds those fields to `status` if the run-once Pod has ended. */
void once_status(const struct control_view *view, const struct control_workload *workload,
                 json_t *status);

#endif
