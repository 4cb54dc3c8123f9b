/* Hints say what to do about a problem (docs/adr/0169). Each one is a template in hint_texts.c, so
 * that a test can run every command that any hint names. */
#ifndef SHOAL_API_PROBLEMS_HINTS_H
#define SHOAL_API_PROBLEMS_HINTS_H

#include "base/buf.h"
#include "model/kind.h"

/* Alerts keep this much of a hint, and must not cut off a command. */
#define HINT_BYTES_MAX 512

/* clang-format off */
enum hint {
    HINT_NONE,
    /* The cluster */
    HINT_NODE_DOWN, HINT_NODE_SUSPECT, HINT_NODE_CUT_OFF, HINT_NODE_BLOCKS, HINT_NODE_FORMER,
    HINT_DISK_PRESSURE, HINT_SAFE_MODE,
    HINT_NETWORK_UNAVAILABLE, HINT_ROUTE_OVERLAP, HINT_UNKNOWN_CONDITION, HINT_FAILOVER_PAUSED,
    HINT_NO_VOTERS,
    HINT_INCOMPLETE, HINT_QUARANTINED, HINT_QUARANTINED_OTHER, HINT_BLOCKED, HINT_RECEIVER_FAILING,
    HINT_TRUNCATED, HINT_CREDENTIAL_EXPIRING, HINT_TOKEN_EXPIRING,
    HINT_AUTHORITY_EXPIRING, HINT_TOKEN_SECRET_EXPIRING,
    HINT_ROTATION_UNFINISHED, HINT_PROVIDER_UNREACHABLE, HINT_BACKUPS_OFF,
    /* Pods that are on a node */
    HINT_POD_UNKNOWN, HINT_POD_STARTING, HINT_POD_NODE_DOWN, HINT_POD_WAITS, HINT_POD_FAILED,
    HINT_POD_INTERRUPTED, HINT_POD_DEADLINE, HINT_POD_QUOTA, HINT_POD_MAJORITY, HINT_POD_SANDBOX,
    HINT_EXITS, HINT_EXITED, HINT_COMPLETES, HINT_CANNOT_START, HINT_HOOK, HINT_READINESS,
    HINT_PORT_CLOSED,
    HINT_LIVENESS, HINT_STARTUP, HINT_MEMORY_LIMIT, HINT_MEMORY_REQUEST, HINT_STORAGE,
    HINT_IMAGE_NAME, HINT_IMAGE_ACCESS, HINT_IMAGE_PULL, HINT_IMAGE_ABSENT, HINT_SOURCE,
    HINT_SPEC, HINT_SECRET_MISSING, HINT_SECRET_KEY_MISSING, HINT_CONFIGMAP_MISSING,
    HINT_CONFIGMAP_KEY_MISSING, HINT_CONFIG_REPLACED, HINT_CONFIG_REPLACED_ONCE,
    /* Pods that are on no node, and workloads */
    HINT_DEVICES_HELD,
    HINT_WHY, HINT_RESOURCES, HINT_CONSTRAINTS, HINT_TAINTS, HINT_CORDONED, HINT_NOT_ADMITTED,
    HINT_GATED, HINT_KILLS_NODES, HINT_CLAIM_MISSING, HINT_CLAIM_UNMATCHED, HINT_CLAIM_BUSY,
    HINT_CLAIM_FAILS_OVER,
    HINT_CLAIM_DELETING, HINT_CLAIM_NODE_DOWN, HINT_CLAIM_HAS_REPLICA, HINT_CLAIM_ACCEPT_LOSS,
    HINT_ROLLOUT_FAILED, HINT_UPDATE_DATA, HINT_JOB_FAILED, HINT_JOB_DEADLINE, HINT_JOB_QUOTA,
    /* Autoscalers */
    HINT_AUTOSCALER_TARGET, HINT_AUTOSCALER_REQUEST, HINT_AUTOSCALER_METRIC,
    /* Problems with a memory */
    HINT_REPEATED_CRASHES, HINT_REPEATED_OOM, HINT_CRONJOB_FAILED, HINT_PIPELINE_FAILED,
    HINT_RUN_OVERDUE,
    /* Volumes */
    HINT_REPLICA_FAILING, HINT_REPLICA_PENDING, HINT_REPLICA_NODE_DOWN, HINT_REPLICA_NO_NODE,
    HINT_NOT_REPLICATED, HINT_SINGLE_NODE, HINT_FAILOVER_WITHHELD, HINT_FAILED_OVER,
    HINT_NEWER_VOLUME, HINT_VOLUME_GONE, HINT_VOLUME_DELETING, HINT_RESTORING, HINT_ADOPTING,
    HINT_CSI_DRIVER, HINT_CSI_PROVISIONING, HINT_CSI_ATTACHMENT,
    /* Services and Ingresses */
    HINT_NO_ENDPOINTS, HINT_TARGET_PORT, HINT_PORT_TAKEN, HINT_FLOATING_ADDRESS, HINT_OVER_BUDGET,
    HINT_INGRESS_SETTING, HINT_INGRESS_PORT_TAKEN, HINT_INGRESS_BACKEND, HINT_INGRESS_NO_PODS,
    HINT_INGRESS_HOST_TAKEN, HINT_INGRESS_NOT_ENFORCED, HINT_INGRESS_USERS, HINT_INGRESS_KEYS,
    HINT_CANARY_STOPPED, HINT_CANARY_WAITING, HINT_CERTIFICATE_INVALID, HINT_CERTIFICATE_FAILED,
    HINT_CERTIFICATE_EXPIRING,
    HINT_FIRST_CONDITION, /* The hints for the conditions of nodes follow. */
};
/* clang-format on */

/* The names that a template can refer to. They are untrusted, and may be NULL. */
struct hint_names {
    const struct model_kind_info *kind;
    const char *namespace_name, *name; /* Of the object that has the problem. */
    const char *pod, *container;
    const char *other;   /* A second object, whose kind depends on the hint. */
    const char *project; /* The Compose project to which the object belongs, if any. */
};

/* ---- hints.c */
/* Appends 1 to HINT_BYTES_MAX bytes. Every command in them is safe to paste into a shell: the hint
 * ends before the first sentence that does not fit, or whose names are missing or need quoting. */
void hint_render(enum hint hint, const struct hint_names *names, struct buf *text);

/* ---- hint_texts.c */
/* Returns the template, or NULL if `hint` is HINT_NONE or beyond the last hint. */
const char *hint_template(enum hint hint);

/* ---- hint_compose.c */
/* Returns the template for an object of a Compose project, or NULL if the usual one will do. */
const char *hint_compose_template(enum hint hint);

/* ---- hint_conditions.c */
/* Returns the hint for a condition that a node reports, or HINT_NONE if there is none. */
enum hint hint_of_condition(const char *reason);
/* Like `hint_template`, for the hints from HINT_FIRST_CONDITION on. */
const char *hint_condition_template(enum hint hint);

#endif
