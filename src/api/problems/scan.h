/* The state and helpers of a scan, which searches the cluster or a namespace for problems. */
#ifndef SHOAL_API_PROBLEMS_SCAN_H
#define SHOAL_API_PROBLEMS_SCAN_H

#include "base/status/cause.h"
#include "src/api/problems/hints.h"
#include "src/api/problems/problems.h"

/* Hold times. A pod that fails for a minute has used its first restarts, and five minutes cover the
 * ordinary delays of replication, certificates and image pulls. */
#define HOLD_NODE_S  15
#define HOLD_SHORT_S 60
#define HOLD_LONG_S  300

struct problem_scan {
    struct api *api;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    struct access_user user; /* Zeroed if the scan is for nobody in particular. */
    struct problem_list list;
    size_t stage;
    bool has_advanced, is_paused; /* In the current call. */
    /* Where the stage continues. */
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t after_node;
    struct store_assignment_cursor assignment;
    size_t nodes_count;
    bool is_minority; /* This node reaches fewer than half of them. */
    /* The node that went down last, among those that are still down; 0 if there is none. */
    uint64_t down_node;
    wall_ms_t down_wall_ms;
    /* For each namespace, the key of the first problem of a workload. */
    json_t *workload_problems;
    /* The namespaces in which the outage has left a workload without any Ready pod, and the
     * positions of the problems that may be those of its clients. */
    json_t *disrupted_namespaces, *client_problems;
    /* What the versions of one workload need, by their hashes (missing_dependencies.c). */
    json_t *needs;
    uint8_t needs_workload_uid[16];
};

/* Initialize it without designators, so that the compiler rejects a type without a hint. */
struct problem_type {
    const char *reason;
    enum problem_severity severity;
    uint32_t hold_s;
    enum hint hint;
};

/* Tells a command that waits for a workload whether a finding may still resolve. */
enum outlook {
    OUTLOOK_FAILING,     /* Something has failed. It is retried, and the cause may go away. */
    OUTLOOK_PROGRESSING, /* Nothing has failed, or a new attempt is under way. */
    OUTLOOK_FINAL,       /* The workload has given up. */
};

/* One observation. Those with the same object and reason form one problem. Strings are copied, and
 * may be NULL if they do not apply. */
struct finding {
    const struct problem_type *type;
    const struct model_kind_info *kind;
    const char *namespace_name, *name;
    const char *pod;   /* The pod of that object in which the problem shows. */
    const char *node;  /* Of that pod. */
    const char *label; /* Names the subject in a report, such as "pod/web-0 on m1". */
    const char *message;
    const char *brief; /* The gist of `message`, for the progress of `shoal up`. May be NULL. */
    enum hint hint;    /* Replaces that of the type, unless it is HINT_NONE. */
    const char *container, *other; /* See `struct hint_names`. */
    /* The message reveals something about an object of this second kind. */
    const struct model_kind_info *other_kind;
    uint64_t down_node; /* The problem follows from the failure of this node. */
    const char *cause;  /* Or from the problem with this key. */
    const char *hides;
    bool quotes_tenant; /* The message may contain any text that a tenant or a container chose. */
    bool is_routine, is_muted, is_public, is_credential;
    enum outlook outlook; /* A routine finding is always progressing. */
    uint64_t progress;
    uint32_t occurrence; /* If nonzero, part of the key, so that each gets its own alert. */
    /* If `kind` is set, the object is a run of this schedule. Unless the finding is routine, it is
     * then part of the schedule's problem, which outlasts the run. */
    struct {
        const struct model_kind_info *kind;
        const char *reason;
        char name[MODEL_NAME_CHARS_MAX + 1];
    } schedule;
};

/* ---- merging_and_limits.c */
void scan_add(struct problem_scan *scan, const struct finding *finding);
/* Returns the object's problem, valid until the next `scan_add`, or NULL. */
const struct problem *scan_find(const struct problem_scan *scan, const struct finding *finding);
/* Returns true if the list already says that it omits problems of the namespace. */
bool scan_is_truncated(const struct problem_scan *scan, const char *namespace_name);
/* Makes the failure of a node the problem's cause. */
void scan_attribute(struct problem_scan *scan, struct problem *problem, uint64_t down_node);
/* Appends the start of the keys of the object's problems. */
void finding_key_prefix(const struct finding *finding, struct buf *key);
void problem_list_init(struct problem_list *list);
void problem_list_fini(struct problem_list *list);

/* ---- scan.c */
/* Returns false, and pauses the scan, if the next item must wait for another iteration. */
bool scan_may_continue(struct problem_scan *scan);
wall_ms_t scan_now_wall_ms(const struct problem_scan *scan);
/* Returns the node that is down if the object has not been written since that node failed, and
 * otherwise 0. A lack of capacity for such an object is attributed to the failure. */
uint64_t scan_outage_after(const struct problem_scan *scan, const struct store_object *object);
/* Returns true if a run that failed at this time is assumed to have lost a pod in the outage. */
bool scan_is_near_outage(const struct problem_scan *scan, wall_ms_t failed_wall_ms);

/* ---- down_nodes_and_majority.c */
extern const struct problem_type problem_node_down;
bool node_is_down(struct api *api, uint64_t node);
void diagnose_membership(struct problem_scan *scan);
void diagnose_nodes(struct problem_scan *scan);
void diagnose_quarantines(struct problem_scan *scan);

/* ---- expiring_credentials_and_keys.c */
void diagnose_credentials(struct problem_scan *scan);
void diagnose_rotation(struct problem_scan *scan);
void diagnose_provider(struct problem_scan *scan);

/* ---- expiring_ca_and_tokens.c */
void diagnose_authority(struct problem_scan *scan);
void diagnose_secret(struct problem_scan *scan, const struct store_object *object,
                     struct finding base);

/* ---- pod_hints.c */
/* The cause of a pod's problem, as far as it decides what to do. */
struct pod_cause {
    enum hint hint;        /* Never HINT_NONE. */
    const char *container; /* Belongs to the pod. May be "". */
    char other[MODEL_NAME_CHARS_MAX + 1];
};
/* The message that explains why a pod is not healthy. `text` points into the assignment. */
struct pod_message {
    struct bytes text;
    enum cause cause;
};
struct pod_message pod_message_find(const struct wire_assignment *assignment);
/* Finds the cause for a presented pod that is on a node and is not healthy. */
void pod_cause_find(const json_t *pod, enum cause cause, wall_ms_t now_wall_ms,
                    struct pod_cause *ret_cause);
/* Finds the cause for a pod that is on no node, from `core_pending_cause` and its text. */
void pod_cause_of_vacancy(enum cause cause, const char *reason, struct pod_cause *ret_cause);

/* ---- missing_dependencies.c */
/* Reports the objects that a running pod needs, and that are gone or replaced. `base` describes its
 * workload. */
void diagnose_needs(struct problem_scan *scan, const struct wire_assignment *assignment,
                    struct finding base);

/* ---- repeated_failures.c */
/* Reports the repeated crashes of the pod's workload, which `base` describes. Returns the key of
 * that problem if it explains why the pod is not Ready, or NULL. The key belongs to the scan. */
const char *diagnose_crashes(struct problem_scan *scan, const struct wire_assignment *assignment,
                             struct finding base);
/* Reports a Ready pod with a container that has not yet shown that its restart has helped. */
void diagnose_recovery(struct problem_scan *scan, const struct wire_assignment *assignment,
                       struct finding base);
/* Sets `finding->schedule` if the finding's object is a Job that a CronJob or Pipeline tracks. */
void schedule_find(struct problem_scan *scan, struct finding *finding);
void diagnose_schedule(struct problem_scan *scan, const struct store_object *object,
                       struct finding base);

/* Each of the following gets a stored object, and a finding with its kind, namespace and name. */

/* ---- workloads.c */
void diagnose_assignments(struct problem_scan *scan);
void diagnose_pod(struct problem_scan *scan, const struct store_object *object,
                  struct finding base);
void diagnose_workload(struct problem_scan *scan, const struct store_object *object,
                       struct finding base);
/* Attributes failing pods to the node that is down while another workload of their namespace, such
 * as their database, is unavailable because of it. Call it after `diagnose_workload`. */
void attribute_clients(struct problem_scan *scan);

/* ---- autoscaling.c */
void diagnose_autoscaler(struct problem_scan *scan, const struct store_object *object,
                         struct finding base);

/* ---- pvc_replicas_and_restores.c */
void diagnose_pvc(struct problem_scan *scan, const struct store_object *object,
                  struct finding base);

/* ---- missing_driver_stuck_attachment.c */
void diagnose_attachment(struct problem_scan *scan, const struct store_object *object,
                         struct finding base);
/* Takes the presented PVC. */
void diagnose_driver(struct problem_scan *scan, const json_t *pvc, struct finding base);

/* ---- ingresses_and_services.c */
void diagnose_ingress(struct problem_scan *scan, const struct store_object *object,
                      struct finding base);
void diagnose_service(struct problem_scan *scan, const struct store_object *object,
                      struct finding base);

#endif
