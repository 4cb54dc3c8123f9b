/* Decodes a workload, and collects its slots' pods and outcomes for its controller. */
#ifndef SHOAL_CONTROLLERS_WORKLOADS_WORKLOAD_H
#define SHOAL_CONTROLLERS_WORKLOADS_WORKLOAD_H

#include "src/core/controllers/control_internal.h"

/* ---- assignments.c */
/* Builds a view of the workload's assignments. `spec` must outlive the view. O(assignments of the
 * workload). */
void workload_view_init(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload, const struct model_workload *spec,
                        struct workload_view *ret_view);
void workload_view_fini(struct workload_view *view);
/* Returns the index in `view->slots` for an ordinal, or in a per-node workload for a node. That is
 * `slots_count` if there is no such slot. O(log n). */
uint32_t view_index_of_slot(const struct workload_view *view, uint64_t slot);
/* Returns true if the pod, whose workload has this spec, must leave `node`. */
bool pod_must_leave_node(const struct control_view *view, const struct control_workload *workload,
                         const struct model_workload *spec, uint64_t node,
                         const uint8_t pod_uid[static 16]);

/* ---- exited_replicas.c */
/* Returns how a pod of this template and state has ended its slot, if it has. */
enum slot_exit exit_of_pod(const struct model_workload *spec, uint64_t template_hash,
                           enum wire_assignment_state state);
/* Returns what the slot's verdict records for this metadata.generation. O(log objects). */
enum slot_exit exit_recorded(const struct store *store, const struct control_workload *workload,
                             uint32_t ordinal, uint64_t generation);
/* Sets `exit` in the view's slots, and counts them. */
void exits_show(const struct store *store, const struct control_workload *workload,
                struct workload_view *view);

/* ---- failover/node_death_backoff.c */
/* Returns how many nodes in a row died soon after starting a pod of the current template. */
uint32_t deaths_known(const struct control_workload *workload, boot_ms_t now_boot_ms);
/* Returns the time until which no replacement pod of the current template is started. */
boot_ms_t deaths_pause_end(const struct control_workload *workload, boot_ms_t now_boot_ms);
/* Checks whether a slot became vacant because its node died. O(assignments of the workload). */
void deaths_note(const struct reconcile_context *ctx, struct control_workload *workload);
/* Records that a pod assigned to this node did not survive the node's restart. Returns true if the
 * workload is paused. */
bool deaths_note_own(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct wire_assignment *assignment);

/* ---- jobs/job_pod_results.c */
/* Updates the outcomes of a run-to-completion workload from its assignments and progress object.
 * Does nothing for other workloads. Call after `workload_refresh`. O(assignments of the
 * workload). */
void run_refresh(const struct control_view *view, struct control_workload *workload);
void run_show(const struct control_workload *workload, struct workload_view *view);
void run_free(struct control_workload *workload);
/* Returns a zeroed outcome for other workloads. */
struct slot_outcome run_outcome(const struct control_workload *workload, uint32_t ordinal);
/* Returns true if the workload's result is recorded. */
bool run_is_finished(const struct control_workload *workload);
/* Returns true if the pod has failed in a way that podFailurePolicy ignores. It may be NULL. */
bool run_ignores_failure(const struct control_workload *workload,
                         const struct wire_assignment *assignment);
/* Counts a disruption for a run-once slot whose pod is gone, unless the slot has failed already. */
void run_note_lost(struct control_workload *workload, uint32_t ordinal, struct instant now);
/* Returns true if the slot of a run-to-completion workload will get no more pods. */
bool run_has_ended(const struct control_workload *workload, uint32_t ordinal);
/* Returns true if the workload is a gang that has attempts, has not finished, and has begun no
 * attempt after this one. */
bool run_is_latest_attempt(const struct control_workload *workload, uint32_t attempt);

/* ---- templates/slot_templates.c */
/* Returns true if a new template normally leaves the Pending pods alone (docs/adr/0301). */
bool workload_spares_pending(const struct control_workload *workload);
/* Sets the `pending_template` and `stable_template` of the slots. `view` must have a plan. */
void slots_show_templates(const struct reconcile_context *ctx,
                          const struct control_workload *workload, struct workload_view *view);
/* Updates the history of each slot from its pods. `view` must have a plan. O(slots). */
void slots_note_history(struct control_workload *workload, const struct workload_view *view,
                        const struct slot_action *actions);

/* ---- specs.c */
/* The number of settled workloads whose decoded specs (about 500 bytes each) stay cached. Unsettled
 * workloads always keep theirs, because decoding costs more than reconciling. */
#define SPECS_IDLE_MAX 256

struct control_workload *workload_ensure(struct control *control, const uint8_t uid[static 16],
                                         const char *key);
void workload_free(struct control *control, struct control_workload *workload);
/* Loads the newest version of the workload's object. If the spec is valid, it stays decoded until
 * `workload_release_spec`. */
void workload_refresh(const struct reconcile_context *ctx, struct control_workload *workload);
/* Schedules the workload, and has it decoded again although its object is unchanged. Its replica
 * count or its priority may come from another object. */
void workload_decode_again(struct control *control, struct control_workload *workload,
                           boot_ms_t boot_ms);
/* Reports that an autoscaler's decision for the workload with this key has changed. */
void workloads_rescaled(struct control *control, const char *key, boot_ms_t boot_ms);
/* Call this once the PVCs of a pod are bound. It needs a lease unless one pins it to its node. */
void workload_recheck_lease(const struct control_view *view, struct control_workload *workload,
                            const struct model_workload *spec, uint32_t ordinal);
/* Releases the spec loaded by `workload_refresh`. A settled workload's spec stays cached until
 * SPECS_IDLE_MAX other workloads have been reconciled. */
void workload_release_spec(struct control *control, struct control_workload *workload);
/* Asserts that the workloads in `control.idle` are settled, have a spec, and do not exceed
 * SPECS_IDLE_MAX. */
void workloads_validate(const struct control *control);

#endif
