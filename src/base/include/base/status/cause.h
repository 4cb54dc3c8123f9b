/* Causes: what a message means, for code that must act on it (docs/adr/0304).
 *
 * An error code or a Kubernetes reason is often too coarse. "Forbidden" does not tell a client
 * whether another manifest would be accepted, and "ErrImagePull" does not tell a wrong name from a
 * wrong password. The writer of such a message therefore puts a cause next to it. Readers decide by
 * the cause, and only show the message, so any message can be reworded.
 *
 * Nodes exchange and store the numbers, and clients get the names, so neither may change or be
 * reused. A cause is input: it may be absent because its writer runs 0.4.0, or be unknown because
 * its writer is newer. Add one only together with its reader. */
#ifndef SHOAL_BASE_STATUS_CAUSE_H
#define SHOAL_BASE_STATUS_CAUSE_H

#include <stdint.h>

/* The header of an API response that has the name of its cause. */
#define CAUSE_HEADER "Shoal-Cause"

enum cause : uint16_t {
    CAUSE_NONE = 0,
    CAUSE_OTHER = 1, /* There is a cause, but no reader needs to know which. */

    /* Why a request has failed, or has a doubtful response. */
    CAUSE_NODE_BEHIND = 10, /* The node that responds may lack recent writes. */
    CAUSE_VERSION_REQUIRED = 11,
    CAUSE_NEEDS_USER_NAMESPACE = 12,
    CAUSE_NEEDS_RESTRICTED_POD = 13, /* The namespace enforces that Pod Security Standard. */
    CAUSE_QUOTA_EXCEEDED = 14,       /* Or the pod omits a resource that a quota limits. */
    CAUSE_QUOTA_OF_LEFTOVERS = 15,   /* A quota on what a finished Job still holds is used up. */
    CAUSE_QUOTA_TOO_SMALL = 16,      /* A Job needs more than a whole quota. */
    CAUSE_UPLOADS_BUSY = 17,
    CAUSE_IMAGE_TOO_LARGE = 18,
    CAUSE_VOLUME_NEEDS_POD = 19, /* No node stores the volume, so only a pod can read it. */
    CAUSE_NOT_RUNNING = 20,      /* A session cannot start, because its container has exited. */
    CAUSE_CONNECTION_REFUSED = 21,

    /* Why a node cannot run a pod. Preemption can remove the first three. */
    CAUSE_SHORTAGE = 40,
    CAUSE_HOST_PORT = 41,
    CAUSE_ANTI_AFFINITY = 42,
    CAUSE_CONSTRAINTS = 43, /* Any other of the pod's rules about nodes and neighbors. */
    CAUSE_CORDONED = 44,
    CAUSE_TAINTED = 45,
    CAUSE_DRIVER_UNREGISTERED = 46,
    CAUSE_SECRET_MISSING = 47,
    CAUSE_CONFIGMAP_MISSING = 48,

    /* Why a pod's PVCs keep it from starting. */
    CAUSE_CLAIM_MISSING = 60,
    CAUSE_CLAIM_DELETING = 61,
    CAUSE_CLAIM_UNMATCHED = 62,    /* No PersistentVolume suits it. */
    CAUSE_CLAIM_PROVISIONING = 63, /* By a CSI driver. */
    CAUSE_CLAIM_BUSY = 64,         /* It is being moved, cloned, restored or adopted. */
};

/* Returns the name, such as "QuotaExceeded", or NULL for CAUSE_NONE and for an unknown number. */
const char *cause_name(enum cause cause);
/* Returns CAUSE_NONE if `name` is NULL or unknown. */
enum cause cause_parse(const char *name);

#endif
