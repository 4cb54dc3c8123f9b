/* The manifest of a volume: whose data it is. It is stored as JSON in the file `about` beside the
 * data, so it survives the loss of the node's state. */
#ifndef SHOAL_VOLUME_MANIFEST_H
#define SHOAL_VOLUME_MANIFEST_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

#define VOLUME_CLAIM_BYTES_MAX 384
/* The number of times that a node can lose its state between a backup and its restoration. */
#define VOLUME_NODES_MAX 8

/* Earlier versions of Shoal wrote only `claim`, `uid` and `retain`. What is missing is zero. */
struct volume_manifest {
    char claim[VOLUME_CLAIM_BYTES_MAX]; /* the PVC's key: persistentvolumeclaims/NAMESPACE/NAME */
    char uid[40];                       /* the PVC's UID */
    char size[32];                      /* the PVC's storage request */
    bool retain;                        /* the reclaim policy is Retain */
    uint64_t policy_version;            /* of the PersistentVolume that was seen last */
    /* The identities under which this disk has had the PVC's data, oldest first. */
    uint64_t nodes[VOLUME_NODES_MAX];
    uint64_t inode;        /* of the data directory; a copy of the files has another */
    uint64_t moved_digest; /* of the move that brought the data here */
    /* The PVC has had other data since this copy was in use. Only an operator can bind or delete
     * such a copy. */
    bool stale;
};

/* Anything that is not a manifest yields an empty one. */
void volume_manifest_decode(struct bytes text, struct volume_manifest *ret_manifest);
void volume_manifest_read(const char *data_dir, const char *name,
                          struct volume_manifest *ret_manifest);
/* Replaces the manifest of an existing volume, atomically and durably. */
int volume_manifest_write(const char *data_dir, const char *name,
                          const struct volume_manifest *manifest, struct error *error);
bool volume_manifest_equal(const struct volume_manifest *a, const struct volume_manifest *b);
bool volume_manifest_has_node(const struct volume_manifest *manifest, uint64_t node);
/* Drops the oldest node if the list is full. */
void volume_manifest_add_node(struct volume_manifest *manifest, uint64_t node);

#endif
