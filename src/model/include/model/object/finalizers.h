/* Finalizers, as in Kubernetes. A deleted object is marked with metadata.deletionTimestamp and kept
 * until metadata.finalizers is empty. All bodies are canonical. */
#ifndef SHOAL_MODEL_OBJECT_FINALIZERS_H
#define SHOAL_MODEL_OBJECT_FINALIZERS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

/* A controller removes this finalizer once all dependents are gone. */
#define MODEL_FINALIZER_FOREGROUND "foregroundDeletion"

/* A controller removes this finalizer once a workload's pods have become standalone Pods. */
#define MODEL_FINALIZER_ORPHAN "orphan"

/* A controller removes this finalizer from a CustomResourceDefinition once its objects are gone. */
#define MODEL_FINALIZER_CUSTOM_OBJECTS "customresourcecleanup.apiextensions.k8s.io"

/* A controller removes this finalizer from a PersistentVolumeClaim once no pod uses it. */
#define MODEL_FINALIZER_PVC_PROTECTION "kubernetes.io/pvc-protection"

/* This finalizer is removed from the PersistentVolume of a CSI driver once its PVC is gone. */
#define MODEL_FINALIZER_PV_PROTECTION "kubernetes.io/pv-protection"

struct model_deletion {
    bool marked; /* Has a deletionTimestamp. */
    bool has_finalizers;
    bool foreground; /* Has MODEL_FINALIZER_FOREGROUND. */
    bool orphans;    /* Has MODEL_FINALIZER_ORPHAN. */
    bool protects;   /* Has MODEL_FINALIZER_PVC_PROTECTION. */
};

struct model_deletion model_deletion_of_metadata(const json_t *metadata);
/* Returns the deletion state. Cheap for objects without finalizers. */
struct model_deletion model_deletion_of(struct bytes body);
/* Appends the object with a deletionTimestamp. `foreground` also adds the foreground finalizer. */
void model_deletion_mark(struct bytes body, bool foreground, wall_ms_t now_wall_ms,
                         struct buf *ret_body);
/* Updates a terminating object: appends `after` to `ret_body`, but keeps the deletionTimestamp of
 * `before`. Fails with ERROR_DENIED if the update adds a finalizer. */
int model_deletion_keep(struct bytes before, struct bytes after, struct buf *ret_body,
                        struct error *error);
/* Appends the object with a deletionTimestamp and `finalizer`. */
void model_deletion_mark_with(struct bytes body, const char *finalizer, wall_ms_t now_wall_ms,
                              struct buf *ret_body);
/* Appends the object without `finalizer`. */
void model_deletion_release(struct bytes body, const char *finalizer, struct buf *ret_body);

#endif
