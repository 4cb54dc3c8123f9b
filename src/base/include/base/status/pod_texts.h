/* Parts of the messages about a pod on which other code acts, mostly to choose the hint for a
 * problem (api/problems/pod_hints.c). A status has only a reason and a message, and Kubernetes'
 * reasons are not specific enough. The writer and the reader of a message share these constants,
 * so that rewording it cannot break the reader. Nodes and clients of different versions must agree
 * on them. */
#ifndef SHOAL_BASE_STATUS_POD_TEXTS_H
#define SHOAL_BASE_STATUS_POD_TEXTS_H

/* Why a pod is on no node. The message begins with one of these. */
#define POD_TEXT_NOT_CREATED     "the pod was not created: "
#define POD_TEXT_ADMISSION       "waiting for admission webhooks and policies"
#define POD_TEXT_GATED           "waiting for the pod's schedulingGates to be removed"
#define POD_TEXT_OTHER_SCHEDULER "waiting for the scheduler in schedulerName to bind the pod"
#define POD_TEXT_UNREACHABLE     "waiting for unreachable node"
#define POD_TEXT_PREDECESSOR     "the deleted pod of the same name is still terminating on "
#define POD_TEXT_BACK_OFF        "back-off "
#define POD_TEXT_NO_PV           "no PersistentVolume matches"
#define POD_TEXT_NO_NODE         "0/"
/* This follows POD_TEXT_BACK_OFF. */
#define POD_TEXT_NODES_DIED "nodes died in a row"

/* Why a node cannot run a pod. These follow POD_TEXT_NO_NODE. */
#define POD_TEXT_SHORTAGE "not enough " /* Begins every reason that reports a lack of capacity. */
#define POD_TEXT_CORDONED "the node is cordoned"
#define POD_TEXT_TAINTED  "the node has a taint"
#define POD_TEXT_UNREGISTERED    "is not registered"
#define POD_TEXT_QUOTA_TOO_SMALL "too small for the Job"
#define POD_TEXT_NO_YIELD        "yields only to a higher priority"

/* Messages about a PVC begin with one of these, followed by its name. */
#define POD_TEXT_PVC        "persistentvolumeclaim \""
#define POD_TEXT_CLAIM      "claim \""
#define POD_TEXT_CLAIM_DATA "the data of claim \""
/* What they say about it. */
#define POD_TEXT_DELETING      "is being deleted"
#define POD_TEXT_WAITS_FOR     " waits for "
#define POD_TEXT_WAITS_FOR_CSI POD_TEXT_WAITS_FOR "CSI driver"
#define POD_TEXT_CANNOT_CLONE  "cannot clone"
#define POD_TEXT_NEWER_DATA    "has newer data"
#define POD_TEXT_STARTS_THERE  "the pod starts there when"
#define POD_TEXT_PROMOTED      "is promoted automatically "

/* Why a pod cannot start on its node. */
#define POD_TEXT_NO_MAJORITY "no majority"
#define POD_TEXT_EARLIER_PVC "an earlier PVC of this name"
#define POD_TEXT_HOST_PATH   "hostPath "
#define POD_TEXT_CANNOT_COPY "cannot copy files"
#define POD_TEXT_HTTP_STATUS "HTTP status " /* Of a registry's response. */
#define POD_TEXT_NEEDS_LOGIN "requires a user name"
/* These follow the name of a Secret or ConfigMap. */
#define POD_TEXT_NOT_FOUND "\" not found"
#define POD_TEXT_NO_KEY    "\" has no key"

/* Why a container has terminated. */
#define POD_TEXT_EXEC         "exec " /* Begins the message if execve() has failed. */
#define POD_TEXT_NO_PROGRAM   "no such file"
#define POD_TEXT_POST_START   "postStart hook failed"
#define POD_TEXT_MEMORY_LIMIT "the memory limit was exceeded"
#define POD_TEXT_LOW_MEMORY   "resource: memory" /* Of an eviction. */

/* The parts of a problem such as "not ready: containers with unready status: [web]: CAUSE". */
#define POD_TEXT_NOT_READY    "not ready"
#define POD_TEXT_CONTAINERS   "containers with"
#define POD_TEXT_BEFORE_CAUSE "]: "

#endif
