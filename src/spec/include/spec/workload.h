/* The parts of a workload that the core needs: replicas, resources, placement rules and update
 * strategy. It is decoded from canonical bytes (spec/canonical.h), so all fields are validated and
 * defaulted. Other input fails with ERROR_CORRUPT. The result is one allocation without JSON, freed
 * by _fini. */
#ifndef SHOAL_SPEC_WORKLOAD_H
#define SHOAL_SPEC_WORKLOAD_H

#include "base/buf.h"
#include "base/error.h"
#include "spec/kind.h"
#include "spec/types.h"

/* Workload annotations that control placement. */
#define SPEC_ANNOTATION_PLACEMENT "shoal.dev/placement" /* spread, pack */
#define SPEC_ANNOTATION_REBALANCE "shoal.dev/rebalance" /* always, never */

/* A larger count is assumed to be a typo. */
#define SPEC_REPLICAS_MAX 100000

/* maxSurge and maxUnavailable: a count, or a percentage of the replicas. */
struct spec_share {
    uint32_t amount;
    bool percent;
};

struct spec_strategy {
    bool recreate;      /* False for RollingUpdate. */
    bool on_delete;     /* DaemonSet or StatefulSet: users delete the old pods. */
    uint32_t partition; /* StatefulSet: lower slots keep their current template. */
    struct spec_share surge;
    struct spec_share unavailable;
};

/* Converts a count or a percentage of `total` to a count, rounding up or down. */
uint64_t spec_share_resolve(struct spec_share share, uint32_t total, bool up);

/* Resolves the strategy to counts as Kubernetes does. Surge rounds up and unavailable rounds down.
 * If both are 0, unavailable becomes 1 so that a rollout can progress. Recreate has no surge and
 * allows all replicas to be unavailable. */
void spec_strategy_resolve(const struct spec_strategy *strategy, uint32_t replicas,
                           uint32_t *ret_surge, uint32_t *ret_unavailable);

/* The operators of nodeAffinity. */
enum spec_node_operator {
    SPEC_NODE_IN = 0,
    SPEC_NODE_NOT_IN, /* Also matches if the label is missing. */
    SPEC_NODE_EXISTS,
    SPEC_NODE_DOES_NOT_EXIST,
    SPEC_NODE_GREATER, /* Compares integers. */
    SPEC_NODE_LESS,
};

struct spec_node_requirement {
    const char *key;
    enum spec_node_operator operator;
    const char *const *values;
    size_t values_count;
    int64_t number; /* The operand of GREATER and LESS. */
};

/* All requirements must match. An empty term matches no node. */
struct spec_node_term {
    const struct spec_node_requirement *requirements;
    size_t requirements_count;
};

/* Adds `weight` to the score of matching nodes. */
struct spec_node_preference {
    struct spec_node_term term;
    uint32_t weight; /* 1 to 100 */
};

/* A podAffinity, podAntiAffinity or topologySpreadConstraints rule. A topology domain is the set of
 * nodes with the same value of a label, such as the zone. */
enum spec_pod_rule_kind {
    SPEC_RULE_NEAR,   /* A matching pod must be in the same domain. */
    SPEC_RULE_APART,  /* No matching pod may be in the same domain. */
    SPEC_RULE_SPREAD, /* Matching pods must be spread evenly across domains. */
};
struct spec_pod_rule {
    enum spec_pod_rule_kind kind;
    bool required;
    uint32_t weight; /* 1 to 100, for preferences. */
    const char *topology_key;
    /* The pods that the rule matches. */
    bool counts_none;     /* There is no labelSelector. */
    bool same_template;   /* Only pods of the same workload revision. */
    bool other_templates; /* Only pods of other revisions or workloads. */
    struct spec_selector selector;
    /* The namespaces to search. If neither a list nor a selector is set, the pod's own. */
    const char *const *namespaces;
    size_t namespaces_count;
    bool selects_namespaces;
    struct spec_selector namespace_selector;
    /* For spread rules: */
    uint32_t skew_max;
    uint32_t domains_min; /* With fewer domains, the global minimum is taken as 0. */
    bool all_nodes;       /* Include nodes that nodeSelector or nodeAffinity excludes. */
    bool heeds_taints;    /* Exclude nodes whose taints are not tolerated. */
};

/* A Job's podFailurePolicy. The first matching rule decides the action for a failed pod. */
enum spec_failure_action {
    SPEC_FAILURE_COUNT, /* The default. */
    SPEC_FAILURE_IGNORE,
    SPEC_FAILURE_END_INDEX,
    SPEC_FAILURE_END_JOB,
};
struct spec_failure_rule {
    enum spec_failure_action action;
    bool on_disruption;    /* Matches disrupted pods instead of exit codes. */
    const char *container; /* "" for any container. */
    bool others;           /* Matches every nonzero code that is not listed. */
    const int32_t *codes;
    size_t codes_count;
};

/* The settings of a Job, whose pods run to completion. */
struct spec_run {
    uint32_t parallelism;
    uint32_t completions; /* Unused if `any_completes` is set. */
    bool any_completes;   /* A work queue: the first success completes the Job. */
    bool indexed;
    bool gang;        /* All pods start together or not at all. */
    bool has_results; /* Keep each index's termination message (grid.h). */
    bool suspended;
    uint32_t retries, retries_per_index, failed_indexes_max; /* UINT32_MAX if unlimited. */
    uint32_t deadline_seconds;                               /* 0 if there is none. */
    int64_t ttl_seconds;                                     /* -1 to keep the Job. */
    const struct spec_failure_rule *rules;
    size_t rules_count;
};

/* A PersistentVolumeClaim that each pod uses. Lists of these are sorted by name. */
struct spec_claim_use {
    const char *name;
    /* Each slot has its own PVC from the template `name`. For example, "data" becomes "data-db-0"
     * for the first pod of "db". */
    bool of_slot;
};

struct spec_workload {
    enum spec_kind kind; /* A kind that has pods. */
    const char *namespace_name;
    const char *name;
    struct spec_pairs labels; /* The workload's own labels. */
    uint32_t replicas;        /* 1 for a Pod. */
    uint32_t first_ordinal;   /* StatefulSet only. */
    bool in_order;            /* StatefulSet: pods start and stop one at a time. */
    bool paused;
    bool ends; /* Deleted and waiting for its pods to stop (spec/deletion.h). */
    struct spec_strategy strategy;
    uint32_t min_ready_seconds;
    uint32_t progress_deadline_seconds;
    uint32_t revision_history_limit;
    struct spec_selector selector; /* Empty for a Pod. */
    struct spec_run run;

    /* The remaining fields describe the workload's pods. */
    /* `hash64` of the pod template (labels, annotations and spec), or of a Pod's spec. */
    uint64_t template_hash;
    struct spec_pairs template_labels;
    struct spec_requests requests; /* Per pod. */
    const struct spec_host_port *host_ports;
    size_t host_ports_count;
    struct spec_pairs node_selector;
    const struct spec_node_term *node_terms; /* One term must match; NULL allows any node. */
    size_t node_terms_count;
    const struct spec_node_preference *node_preferences;
    size_t node_preferences_count;
    const struct spec_pod_rule *pod_rules;
    size_t pod_rules_count;
    const struct spec_toleration *tolerations;
    size_t tolerations_count;
    const char *node_name;      /* "" for any node. */
    const char *priority_class; /* "" for the default class. */
    const struct spec_claim_use *claims;
    size_t claims_count;
    bool has_data; /* Has volumes with data, such as emptyDir or hostPath. */
    bool packs;    /* Fill one node before using the next. */
    bool stays;    /* Never move pods only to balance load. */
    bool host_network;
    bool own_users; /* hostUsers: false */
    spec_privileges_t privileges;
    uint32_t grace_seconds;
    enum spec_restart_policy restart_policy;

    void *memory; /* Owns everything above. */
};

/* Parses a label value as an integer of at most 18 digits. Returns false if it is not one. */
bool spec_number_parse(const char *text, size_t size_bytes, int64_t *ret_number);

/* Decodes the labels of any canonical object. They are valid until `model_labels_free`. */
struct spec_pairs spec_labels_decode(struct bytes canonical, void **ret_memory);
void spec_labels_free(void *memory);
/* Returns true if the canonical object's labels match the selector. */
bool spec_selector_matches_object(const struct spec_selector *selector, struct bytes canonical);

/* `canonical` must be a canonical object of a kind that has pods. */
int spec_workload_decode(struct bytes canonical, struct spec_workload *ret_workload,
                         struct error *error);
/* Builds the key of the PVC that a slot's pod uses. Returns false if the name is too long. */
bool spec_claim_of_slot(const struct spec_workload *workload, const struct spec_claim_use *use,
                        uint32_t ordinal, struct spec_key *ret_key);
void spec_workload_fini(struct spec_workload *workload); /* Accepts a zeroed struct. */

#endif
