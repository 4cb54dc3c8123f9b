/* The parts of a workload that the core needs: replicas, resources, placement rules and update
 * strategy. It is decoded from canonical bytes (model/validation/canonical.h), so all fields are
 * validated and defaulted. Other input fails with ERROR_CORRUPT. The result is one allocation
 * without JSON, freed by _fini. */
#ifndef SHOAL_MODEL_DECODE_WORKLOAD_H
#define SHOAL_MODEL_DECODE_WORKLOAD_H

#include "base/buf.h"
#include "base/error.h"
#include "model/kind.h"
#include "model/pod/turns.h"
#include "model/types.h"

/* Workload annotations that control placement. */
#define MODEL_ANNOTATION_PLACEMENT "shoal.dev/placement" /* Values: "spread" or "pack". */
#define MODEL_ANNOTATION_REBALANCE "shoal.dev/rebalance" /* Values: "always" or "never". */

/* Maximum replicas of a workload. A larger count is rejected as a likely typo. */
#define MODEL_REPLICAS_MAX 100000

/* maxSurge and maxUnavailable: a count, or a percentage of the replicas. */
struct model_int_or_percent {
    uint32_t amount;
    bool percent;
};

struct model_strategy {
    bool recreate;  /* True for the Recreate strategy, false for RollingUpdate. */
    bool on_delete; /* DaemonSet or StatefulSet: a pod is updated only when a user deletes it. */
    uint32_t partition; /* StatefulSet: pods with a lower ordinal keep their current template. */
    struct model_int_or_percent surge;
    struct model_int_or_percent unavailable;
};

/* Converts a count or a percentage of `total` to a count, rounding up or down. */
uint64_t model_int_or_percent_resolve(struct model_int_or_percent share, uint32_t total, bool up);

/* Resolves the strategy to counts as Kubernetes does. Surge rounds up and unavailable rounds down.
 * If both are 0, unavailable becomes 1 so that a rollout can progress. Recreate has no surge and
 * allows all replicas to be unavailable. */
void model_strategy_resolve(const struct model_strategy *strategy, uint32_t replicas,
                            uint32_t *ret_surge, uint32_t *ret_unavailable);

/* A podAffinity, podAntiAffinity or topologySpreadConstraints rule. A topology domain is the set of
 * nodes with the same value of a label, such as the zone. */
enum model_pod_rule_kind {
    MODEL_RULE_AFFINITY,      /* A matching pod must be in the same domain. */
    MODEL_RULE_ANTI_AFFINITY, /* No matching pod may be in the same domain. */
    MODEL_RULE_SPREAD,        /* Matching pods must be spread evenly across domains. */
};
struct model_pod_rule {
    enum model_pod_rule_kind kind;
    bool required;
    uint32_t weight; /* 1 to 100. Used only if `required` is false. */
    const char *topology_key;
    /* The following fields select the pods that the rule matches. */
    const struct kube_label_selector *selector; /* If it is unset, no pod matches. */
    /* matchLabelKeys and mismatchLabelKeys; see `model_rule_selects`. */
    struct model_strings match_keys, mismatch_keys;
    /* The namespaces to search. If neither this list nor `namespace_selector` is set, only the
     * pod's namespace is searched. */
    struct model_strings namespaces;
    const struct kube_label_selector *namespace_selector;
    /* The remaining fields apply only to spread rules. */
    uint32_t skew_max;
    /* minDomains. If there are fewer domains, the smallest domain counts as having 0 pods. */
    uint32_t domains_min;
    bool all_nodes;     /* Include nodes that nodeSelector or nodeAffinity excludes. */
    bool honors_taints; /* Exclude nodes whose taints are not tolerated. */
};

/* The settings of a Job, whose pods run to completion. */
struct model_job {
    uint32_t parallelism;
    uint32_t completions; /* Unused if `any_completes` is set. */
    bool any_completes;   /* The Job is a work queue: it completes as soon as one pod succeeds. */
    bool indexed;
    bool gang;        /* All pods start together or not at all. */
    bool has_results; /* Keep the termination message of each completion index (grid.h). */
    bool suspended;
    bool is_external; /* managedBy names another controller, so the Job has no slots. */
    uint32_t retries, retries_per_index, failed_indexes_max; /* UINT32_MAX if unlimited. */
    bool has_deadline;
    uint32_t deadline_seconds;
    int64_t ttl_seconds; /* ttlSecondsAfterFinished, or -1 to keep the Job. */
    struct kube_pod_failure_policy_rule_list failure_rules;
    struct kube_success_policy_rule_list success_rules;
};

/* A PersistentVolumeClaim that each pod uses. Lists of these are sorted by name. */
struct model_claim_use {
    const char *name;
    /* Each pod has its own PVC, created from the template `name`. For example, "data" becomes
     * "data-db-0" for the first pod of "db". */
    bool per_slot;
};

struct model_workload {
    enum model_kind kind; /* A kind that has pods. */
    const char *namespace_name;
    const char *name;
    struct model_pairs labels; /* The workload's own labels. */
    uint32_t replicas;         /* Always 1 for a Pod. */
    uint32_t first_ordinal;    /* Ordinal of a StatefulSet's first pod. */
    bool in_order;             /* StatefulSet: pods start and stop one at a time. */
    bool paused;
    bool terminating; /* Deleted and waiting for its pods to stop (model/object/finalizers.h). */
    struct model_strategy strategy;
    uint32_t min_ready_seconds;
    uint32_t progress_deadline_seconds;
    uint32_t revision_history_limit;
    const struct kube_label_selector *selector; /* Set only for kinds with rollouts. */
    struct model_job run;

    /* The remaining fields describe the workload's pods. */
    /* `hash64` of the pod template (labels, annotations and spec), or of a Pod's spec. */
    uint64_t template_hash;
    struct model_pairs template_labels;
    bool is_mutated;                /* The template is one complete pod (model/pod/admitted.h). */
    bool has_manual_selector;       /* The pods of this Job get no label with its UID. */
    struct model_requests requests; /* Resource requests of one pod. */
    const struct model_host_port *host_ports;
    size_t host_ports_count;
    struct model_pairs node_selector;
    /* At least one term must match. An empty list allows any node. */
    struct kube_node_selector_term_list node_terms;
    struct kube_preferred_scheduling_term_list node_preferences;
    const struct model_pod_rule *pod_rules;
    size_t pod_rules_count;
    struct kube_toleration_list tolerations;
    const char *node_name;      /* Name of the required node, or "" for any. */
    const char *priority_class; /* "" for the default class. */
    const struct model_claim_use *claims;
    size_t claims_count;
    const char *const *sources; /* The descriptions of its source volumes. */
    size_t sources_count;
    uint64_t files_hash; /* Of the namespace, and of the images and sources that the pods need. */
    /* For pods with extended resources: the ConfigMaps and Secrets that they cannot start without,
     * such as "secrets/hub". */
    struct model_strings configs;
    struct model_turns turns;
    bool persists_data; /* Has PVCs, or can write to another volume that may outlive the pod. */
    bool has_data;      /* Has volumes with data, such as emptyDir or hostPath. */
    bool packs;         /* Fill one node before using the next. */
    bool no_rebalance;  /* Never move pods only to balance load. */
    /* A Deployment's settings of model/pod/compose_settings.h. A limit implies `may_complete`, and
     * `never_restarts` is a limit of 0. */
    bool may_complete, has_restart_limit, never_restarts, makes_room;
    bool best_effort; /* The pods have the QoS class BestEffort. */
    bool host_network;
    bool user_namespace; /* hostUsers: false */
    model_privileges_t privileges;
    uint32_t grace_seconds;
    enum model_restart_policy restart_policy;

    struct model_arena arena; /* Owns everything above. */
};

/* Parses a label value as an integer of at most 18 digits. Returns false if it is not one. */
bool model_number_parse(const char *text, size_t size_bytes, int64_t *ret_number);

/* Returns a stored object as a workload, or NULL if it is missing or cannot be decoded. Each
 * version is decoded on first use and then shared, so the caller must not free the result. It is
 * valid for as long as `object->body`, but not beyond the start of the next `core_step`. */
#define MODEL_WORKLOAD_OF(object)                                                                  \
    ({                                                                                             \
        __auto_type workload_object_ = (object);                                                   \
        workload_object_ == NULL                                                                   \
            ? NULL                                                                                 \
            : model_workload_shared(workload_object_->body, workload_object_->memo);               \
    })
const struct model_workload *model_workload_shared(struct bytes canonical, struct memo *memo);
/* Decodes a copy that the caller owns. `canonical` must be a canonical object of a kind that has
 * pods. */
int model_workload_decode(struct bytes canonical, struct model_workload *ret_workload,
                          struct error *error);
/* Builds the key of the PVC that a slot's pod uses. Returns false if the name is too long. */
bool model_claim_of_slot(const struct model_workload *workload, const struct model_claim_use *use,
                         uint32_t ordinal, struct model_key *ret_key);
void model_workload_fini(struct model_workload *workload); /* Accepts a zeroed struct. */

/* Returns true if the workload creates a PVC for each slot. */
bool model_has_claim_templates(const struct model_workload *spec);

#endif
