/* Answers which nodes have room for a pod (proto/queue.md 2). A node has *room* if the pod fits
 * beside what the queue's plan sets aside for earlier pods, so a node with free capacity may still
 * have none. The functions that consult the plan first bring it up to date. */
#ifndef SHOAL_CONTROLLERS_QUEUE_CAPACITY_H
#define SHOAL_CONTROLLERS_QUEUE_CAPACITY_H

#include "base/status/cause.h"
#include "placement/reason.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

struct preferences;

/* Brings the queue's plan up to date, and returns the work that this took; see RUN_BYTES_MAX. */
size_t room_plan(const struct control *control, const struct control_view *view);
/* Tells the allocator which GPUs of this node the other workloads in the queue need. Call it before
 * admitting a pod of `spec`. */
void room_spare_gpus(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct model_workload *spec);
/* Returns true if the pod skips the queue, as a replica with a nodeName does. Kubernetes does not
 * schedule such a pod either, and the kubelet fails it if the node is full. A standalone Pod or a
 * Job would lose an attempt that way, so those wait in the queue, as do the pods of DaemonSets and
 * tenants. */
bool room_is_ignored(const struct control_view *view, const struct control_workload *workload,
                     const struct model_workload *spec);
/* Records which pods on dead nodes have been replaced. Their assignments stay for as long as the
 * dead node is known. Without this record, a tenant could delete the replacement at any time, and
 * its next pod would again count as lost and go first in the queue. */
void room_note_replacements(const struct store *store, struct control_workload *workload);
/* Returns true if the slot's last pod was lost with its node, has not been replaced yet, and had
 * the requests of `spec`. It compares requests instead of templates, because a rollout may have
 * changed the template of the vacant slot. */
bool room_replaces_lost_pod(const struct store *store, const struct control_workload *workload,
                            const struct model_workload *spec, uint32_t ordinal);
/* These describe a workload and one missing pod of it to the queue, except for the nodes and the
 * quotas. */
struct place_workload room_workload(const struct control_view *view,
                                    const struct control_workload *workload,
                                    const struct model_workload *spec);
struct place_demand room_demand(const struct control_view *view,
                                const struct control_workload *workload,
                                const struct model_workload *spec, uint32_t ordinal);

struct pod_size room_size(const struct model_workload *spec);

struct place_room room_on_node(const struct control *control, const struct control_view *view,
                               const struct control_workload *workload,
                               const struct model_workload *spec, uint32_t ordinal, uint64_t node);
/* Returns true if the node has room for a pod of `spec` that comes after the whole queue. */
bool room_is_spare(const struct reconcile_context *ctx, const struct model_workload *spec,
                   uint64_t node);
/* Returns true if at least `count` nodes of the list have room for the pod. */
bool room_is_on_nodes(const struct reconcile_context *ctx, const struct control_workload *workload,
                      const struct model_workload *spec, uint32_t ordinal,
                      const struct preferences *list, size_t count);
/* Removes the nodes without room from an unsorted list. For the others, it records what the queue
 * reports, which the sort then uses. */
void room_filter(const struct reconcile_context *ctx, const struct control_workload *workload,
                 const struct model_workload *spec, uint32_t ordinal, struct preferences *list);
/* Returns true if this node has room for the pod, which need not be in the queue yet. */
bool room_is_here(const struct reconcile_context *ctx, const struct control_workload *workload,
                  const struct model_workload *spec, uint32_t ordinal);
/* Returns false if resizing a tenant's local pod by `growth` would take capacity that the plan has
 * set aside for earlier pods. The growth is queued as if it were a new pod of the workload. */
bool room_allows_growth(const struct reconcile_context *ctx,
                        const struct control_workload *workload, const struct model_workload *spec,
                        const struct model_requests *growth);
/* Returns false if a tenant's pod would take free capacity of the node that the plan gives to, or
 * reserves for, earlier pods of other namespaces. For `taken`, see `place_taken_from_free`. */
bool room_allows_preemption(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct model_workload *spec, uint32_t ordinal, uint64_t node,
                            const struct model_requests *taken);
/* Removes a pod that this node has assigned from the queue. */
void room_take(struct control_workload *workload, uint32_t ordinal, uint64_t template_hash);
/* Returns the workload for which the node's status reserves it, or NULL. It needs no plan. */
const struct control_workload *room_holder(const struct control *control,
                                           const struct control_view *view, uint64_t node);
/* Returns true, with a reason, if the member has no room for the pod. */
bool room_explain(const struct control *control, const struct control_view *view,
                  const struct control_workload *workload, const struct model_workload *spec,
                  uint32_t ordinal, const struct control_member *member,
                  struct place_reason *ret_reason);
/* Returns true if the workload is waiting for a particular pod to give up its devices. */
bool room_has_obstacle(const struct control *control, const struct control_workload *workload);
/* Appends a clause that says what the workload is waiting for, if `room_has_obstacle` is true.
 * Returns its cause, if it has one. */
enum cause room_describe_obstacle(const struct control *control,
                                  const struct control_workload *workload, struct buf *text);

#endif
