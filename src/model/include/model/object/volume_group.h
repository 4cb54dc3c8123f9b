/* The annotations of a PVC that influence where its volume is created (docs/adr/0223). */
#ifndef SHOAL_MODEL_OBJECT_VOLUME_GROUP_H
#define SHOAL_MODEL_OBJECT_VOLUME_GROUP_H

/* The PVCs of the namespace that belong on one node, including this one, separated by commas. */
#define MODEL_ANNOTATION_VOLUME_GROUP "shoal.dev/volume-group"
#define MODEL_VOLUME_GROUP_NAMES_MAX  64

/* The name of the node that gets the volume, if that node is up when a pod first needs it. */
#define MODEL_ANNOTATION_SELECTED_NODE "volume.kubernetes.io/selected-node"

#endif
