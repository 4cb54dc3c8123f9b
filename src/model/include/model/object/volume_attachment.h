/* How external volumes are attached to nodes (docs/adr/0235). */
#ifndef SHOAL_MODEL_OBJECT_VOLUME_ATTACHMENT_H
#define SHOAL_MODEL_OBJECT_VOLUME_ATTACHMENT_H

#include "model/object/volume.h"

/* A SHA-256 digest in hexadecimal. */
#define MODEL_VOLUME_ID_BYTES 65

/* The PersistentVolume's claimRef.uid, once the PVC with that UID is known to be deleted. */
#define MODEL_ANNOTATION_RELEASED "shoal.dev/released"

/* On a PersistentVolume, "ID/NAME" of a node that may have it mounted, and that no attacher can cut
 * off (docs/adr/0243). */
#define MODEL_ANNOTATION_PINNED_NODE "shoal.dev/pinned-to"

/* The ID of the node that a VolumeAttachment is for. Shoal leaves those without it alone. */
#define MODEL_ANNOTATION_ATTACHED_NODE "shoal.dev/node-id"
/* The driver that should provision a PVC. Older provisioners read only the second name. */
#define MODEL_ANNOTATION_PROVISIONER      "volume.kubernetes.io/storage-provisioner"
#define MODEL_ANNOTATION_PROVISIONER_BETA "volume.beta.kubernetes.io/storage-provisioner"

/* Returns true for a PersistentVolume of a CSI driver. */
bool model_volume_is_external(const struct kube_persistent_volume *volume);
/* Returns true if the access modes of a PersistentVolume allow only one node at a time. */
bool model_volume_is_exclusive(const struct kube_persistent_volume *volume);
/* Returns true if it has MODEL_ANNOTATION_RELEASED for its current claimRef. */
bool model_volume_is_released(const struct kube_persistent_volume *volume);
/* Returns the ID in MODEL_ANNOTATION_PINNED_NODE of a PersistentVolume, or 0. */
uint64_t model_volume_pinned_node(const struct kube_persistent_volume *volume,
                                  char ret_name[static MODEL_NAME_CHARS_MAX + 1]);
/* Returns true if two sources have the same driver and handle. */
bool model_volume_sources_match(const struct kube_csi_persistent_volume_source *a,
                                const struct kube_csi_persistent_volume_source *b);
/* Identifies the storage behind an external PersistentVolume. Several may name the same. */
void model_volume_id(const struct kube_persistent_volume *volume,
                     char ret_id[static MODEL_VOLUME_ID_BYTES]);
/* Builds the key of the volume's VolumeAttachment for a node, which has the same name as in
 * Kubernetes. Returns `text`. */
const char *model_attachment_key(const struct kube_persistent_volume *volume, const char *node_name,
                                 char text[static MODEL_KEY_TEXT_BYTES_MAX]);

#endif
