/* What a StorageClass says about binding and growing volumes (docs/adr/0193). Its parameters are in
 * volume_policy.h. */
#ifndef SHOAL_MODEL_OBJECT_STORAGE_CLASS_H
#define SHOAL_MODEL_OBJECT_STORAGE_CLASS_H

#include <jansson.h>

#include "model/kube/kubernetes.h"

/* The class that exists without being stored. Clients see its name in every PVC and provisioned
 * PersistentVolume that stores no class. */
#define MODEL_CLASS_BUILTIN "shoal-disk"

#define MODEL_ANNOTATION_DEFAULT_CLASS "storageclass.kubernetes.io/is-default-class"
/* Predecessor of storageClassName (before Kubernetes 1.6), still found in Helm charts. */
#define MODEL_ANNOTATION_CLASS "volume.beta.kubernetes.io/storage-class"

struct model_class {
    bool is_immediate; /* Its PVCs are bound without waiting for a pod. */
    bool provisions;   /* False if it only groups the PersistentVolumes that users create. */
    bool allows_expansion;
    bool is_external; /* A CSI driver provisions its volumes. */
};
/* Returns true for the name of a CSI driver other than Shoal's. Such a name is a domain, whereas
 * those of in-tree and other provisioners have a slash (docs/adr/0234). */
bool model_provisioner_is_external(const char *provisioner);
struct model_class model_class_decode(const struct kube_storage_class *class);
bool model_class_is_default(const struct kube_storage_class *class);
/* Returns true if the PVC leaves the choice of its class to the cluster. */
bool model_claim_lacks_class(const json_t *claim);

#endif
