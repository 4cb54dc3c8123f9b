/* The controllers for the volumes of CSI drivers (docs/adr/0234 and 0235). The drivers' sidecars do
 * the work. These controllers tell them what to do, through the objects that Kubernetes uses. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_CSI_CSI_H
#define SHOAL_CONTROLLERS_VOLUMES_CSI_CSI_H

#include "effect/replica_task.h"
#include "placement/reason.h"
#include "src/core/controllers/control_internal.h"

/* How long a volume stays attached to an unreachable node if no other node needs it. The time is
 * that of Kubernetes. It is long because pods that share the volume may still be running there. */
#define ABANDONED_MS 360000
/* How often the node that a VolumeAttachment or a pin names is checked. */
#define CSI_SURVEY_MS 10000

/* ---- pvc_provisioning.c: the PVCs of local pods */
/* Lists the external PVCs of a pod that has yet to start. Stops the pod and returns false if a
 * driver cannot use that many volumes on this node. */
bool external_claims_admit(const struct reconcile_context *ctx, struct control_pod *pod,
                           const struct model_workload *spec);
/* Lists the external PVCs of a pod that was running when the agent started. */
void external_claims_adopt(const struct reconcile_context *ctx, struct control_pod *pod,
                           const struct model_workload *spec);
/* Has the pod's bound volumes attached. Returns NULL once they are, and otherwise the reason, which
 * is empty if the wait is likely to be short. */
const struct place_reason *external_claims_attach(const struct reconcile_context *ctx,
                                                  struct control_pod *pod);
/* Asks the driver of the PVC's class for a volume: for the node of `pod`, or anywhere if that is
 * NULL. Returns false if the driver has rejected that node. */
bool external_claims_provision(const struct reconcile_context *ctx, const struct store_object *pvc,
                               struct control_pod *pod);
/* Handles VOLUME_MOUNTS_LISTED. */
void attachments_take_mounts(struct control *control, const struct control_view *view,
                             const struct volume_event *event);

/* ---- pv_release_and_expansion.c: PersistentVolumes */
/* Records in the status of the volume's PVC that this node has finished its expansion. */
void external_volumes_finish_expansion(const struct reconcile_context *ctx,
                                       const struct attachment *attachment);

/* ---- local_attachment_loop.c */
void attachments_run(const struct reconcile_context *ctx);

/* ---- attach_and_detach_steps.c */
/* Takes the next step to attach the volume for its pods, or to detach one that has none. Returns
 * true once that is done, and otherwise sets `obstacle`. */
bool attaching_advance(const struct reconcile_context *ctx, struct attachment *attachment,
                       bool has_pods);

/* ---- detach_from_lost_nodes.c: VolumeAttachments */
/* Returns true if deleting the VolumeAttachment makes its attacher revoke the node's access. */
bool attachment_object_is_fenced(const struct store_object *object);
/* Deletes the VolumeAttachment, but only once the attacher has responded to it. An earlier deletion
 * could overtake the attacher's finalizer, and leave the volume attached. Returns false if it has
 * to wait. */
bool attachment_object_delete(const struct reconcile_context *ctx,
                              const struct store_object *object, const char *driver);
/* Returns a VolumeAttachment of the PersistentVolume, other than `kept_key`, or NULL. With
 * `is_any`, those of all PersistentVolumes with the same driver and handle count. O(all
 * VolumeAttachments). */
const struct store_object *attachment_object_find(const struct store *store,
                                                  const struct kube_persistent_volume *volume,
                                                  bool is_any, const char *kept_key);

/* ---- attachment_pins.c: the copy of a pin in the PersistentVolume */
/* Returns another node to which the volume is pinned, and that has not been removed, or 0. */
uint64_t attachment_pin_find_other(const struct reconcile_context *ctx,
                                   const struct attachment *attachment,
                                   char ret_name[static MODEL_NAME_CHARS_MAX + 1]);
/* Pins the volume to `node`, unless another has it. Returns true once that is stored. */
bool attachment_pin_set(const struct reconcile_context *ctx, struct attachment *attachment,
                        uint64_t node);
/* Removes this node's pin. Returns true once there is none. */
bool attachment_pin_clear(const struct reconcile_context *ctx, struct attachment *attachment);

/* ---- attachment_lease.c: the register of an exclusive volume */
/* Returns true if this node has the lease for long enough to start a pod. */
bool attachment_lease_is_held(const struct reconcile_context *ctx,
                              const struct attachment *attachment);
/* Returns true if another node's lease has expired, but its mount may still write. That lasts until
 * it releases the register, or an administrator removes it. */
bool attachment_lease_awaits_unmount(const struct reconcile_context *ctx,
                                     const struct attachment *attachment);
/* Reads the register unless it is known, and keeps the lease if this node has it. If `takes` is
 * set, also takes a lease that is free or has expired. */
void attachment_lease_keep(const struct reconcile_context *ctx, struct attachment *attachment,
                           bool takes);
/* Replaces the known value. Does nothing if there is none, or a request is outstanding. */
void attachment_lease_write(const struct reconcile_context *ctx, struct attachment *attachment,
                            const struct attachment_record *record);
/* Returns false if the response is for another register. */
bool attachment_lease_take_response(struct control *control,
                                    const struct control_register_response *response,
                                    boot_ms_t now_boot_ms);

#endif
