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
    CAUSE_INTERRUPTED = 22, /* A signal ended the wait for a response. The request may succeed. */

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

    /* Why a pod does not start on its node. */
    CAUSE_SECRET_KEY_MISSING = 80,
    CAUSE_CONFIGMAP_KEY_MISSING = 81,
    CAUSE_IMAGE_NOT_FOUND = 82,
    CAUSE_IMAGE_ACCESS = 83,
    CAUSE_CANNOT_MOUNT = 84,  /* A hostPath is unusable, or files cannot be copied to a volume. */
    CAUSE_EARLIER_CLAIM = 85, /* A node has the data of an earlier PVC of the same name. */
    CAUSE_NO_MAJORITY = 86,
    CAUSE_AWAITS_GANG = 87, /* It has its files, but another pod of its gang does not. */

    /* Why a running pod is not replaced yet: its node downloads the files of the new template. */
    CAUSE_UPDATE_DOWNLOADS = 100,
    CAUSE_UPDATE_DOWNLOAD_FAILED = 101,

    /* Why a container has terminated, or its pod was evicted. */
    CAUSE_PROGRAM_MISSING = 120,
    CAUSE_PROGRAM_NOT_EXECUTABLE = 121,
    CAUSE_POST_START_FAILED = 122,
    CAUSE_MEMORY_LIMIT = 123,
    CAUSE_LOW_MEMORY = 124, /* On the node. */
    CAUSE_DISK_USAGE = 125,

    /* Why a container is not ready, or was stopped. A probe is *overdue* once the time in which the
     * container was meant to start has passed. The probe continues, and nothing is restarted. */
    CAUSE_LIVENESS_FAILED = 140,
    CAUSE_STARTUP_FAILED = 141,
    CAUSE_STARTUP_OVERDUE = 142,
    CAUSE_READINESS_FAILED = 143,
    CAUSE_READINESS_OVERDUE = 144,
    CAUSE_PORT_CLOSED = 145, /* The probe waits for the pod to listen on a port. */
    CAUSE_PORT_OVERDUE = 146,

    /* The warnings of a container that is ready. */
    CAUSE_PROBE_WARNING = 160,
    CAUSE_LOGS_THROTTLED = 161,
    CAUSE_FILES_KEPT = 162,
    CAUSE_UNMOUNTED_VOLUME = 163,

    /* Why a pod is on no node, apart from the reasons of single nodes. */
    CAUSE_NOT_ADMITTED = 180,
    CAUSE_GATED = 181, /* It waits for admission, for its gates, or for another scheduler. */
    CAUSE_NODE_UNREACHABLE = 182,
    CAUSE_PREDECESSOR = 183, /* A deleted pod of the same name is still terminating. */
    CAUSE_KILLS_NODES = 184,
    CAUSE_DEVICES_HELD = 185, /* By a pod that yields only to a higher priority. */

    /* What happens next to a pod whose data is on a node that is down. */
    CAUSE_DATA_NEWER = 200,       /* A node has data that the restored cluster does not know of. */
    CAUSE_DATA_AWAITS_NODE = 201, /* There is no replica. */
    CAUSE_DATA_FAILS_OVER = 202,
    CAUSE_DATA_AWAITS_REMOVAL = 203,  /* Removing the node promotes a replica. */
    CAUSE_DATA_AWAITS_FAILOVER = 204, /* Only the user can decide to promote a replica. */
};

/* Returns the name, such as "QuotaExceeded", or NULL for CAUSE_NONE and for an unknown number. */
const char *cause_name(enum cause cause);
/* Returns CAUSE_NONE if `name` is NULL or unknown. */
enum cause cause_parse(const char *name);

#endif
