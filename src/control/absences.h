/*
 * Pods that wait for an unreachable node (docs/adr/0067).
 *
 * The claims of a dead node are normally void, and their slots are filled within seconds. A pod
 * that tolerates node.kubernetes.io/unreachable or not-ready, and a run-once Pod, is awaited
 * instead: its claim keeps the slot and is shown as not ready. Each node decides this for itself,
 * by its own clock.
 */
#ifndef SHOAL_CONTROL_ABSENCES_H
#define SHOAL_CONTROL_ABSENCES_H

#include "control/control.h"

struct scene;
struct control_workload;

#define PATIENCE_FOREVER UINT32_MAX

/* Sets the workload's patience from its spec, which must be decoded. */
void absences_note_spec(struct control *control, struct control_workload *workload);
/* Starts and ends the waits of the workload's slots, and stops our pods that were deleted while
 * this node was unreachable. O(claims of the workload), or O(1) if no workload has a patience. */
void absences_tend(const struct scene *scene, struct control_workload *workload);
/* Returns when the workload stops waiting for the node; BOOT_MS_NEVER if it does not. */
boot_ms_t absences_end(const struct control_workload *workload, const struct control_node *node);
/* Returns true if a user deleted the slot's pod while its node was unreachable. */
bool absences_was_deleted(const struct store *store, const struct control_workload *workload,
                          uint32_t ordinal, const uint8_t pod_uid[static 16]);
struct control_node absences_find_node(const struct control_view *view, uint64_t node);
/* Appends what a pod on that unreachable node waits for. */
void absences_describe(const struct control_view *view, const struct control_workload *workload,
                       uint64_t node, struct buf *text);

#endif
