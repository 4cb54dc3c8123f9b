/*
 * A workload as the brain sees it: how many, what it takes, where it may go, how it changes.
 * Decoded from the canonical bytes that spec/canonical.h makes, so every field has its default and
 * its meaning checked; bytes that are not such a document are refused with ERROR_CORRUPT, never
 * trusted. Holds no JSON; one block of memory, freed by _fini.
 */
#ifndef SHOAL_SPEC_WORKLOAD_H
#define SHOAL_SPEC_WORKLOAD_H

#include "base/buf.h"
#include "base/error.h"
#include "spec/kind.h"
#include "spec/types.h"

/* What an object with pods may say about their places. */
#define SPEC_ANNOTATION_PLACEMENT "shoal.dev/placement" /* spread, pack */
#define SPEC_ANNOTATION_REBALANCE "shoal.dev/rebalance" /* always, never */

/* More is taken for a slip of the keyboard. */
#define SPEC_REPLICAS_MAX 100000

/* maxSurge and maxUnavailable: a count, or a percentage of the replicas. */
struct spec_share {
    uint32_t amount;
    bool percent;
};

struct spec_strategy {
    bool recreate;      /* false: RollingUpdate */
    bool on_delete;     /* of a DaemonSet or StatefulSet: users delete the old pods */
    uint32_t partition; /* of a StatefulSet: slots before it keep the template that they ran */
    struct spec_share surge;
    struct spec_share unavailable;
};

/* The count that a share of `total` comes to, rounded up or down. */
uint64_t spec_share_resolve(struct spec_share share, uint32_t total, bool up);

/* Absolute counts as Kubernetes rounds them: surge up, unavailable down, and 1 unavailable when
 * both come to 0 so that a rollout can move. Recreate: surge 0, unavailable = replicas. */
void spec_strategy_resolve(const struct spec_strategy *strategy, uint32_t replicas,
                           uint32_t *ret_surge, uint32_t *ret_unavailable);

/* What a node's label must be, as nodeAffinity says it. */
enum spec_node_operator {
    SPEC_NODE_IN = 0,
    SPEC_NODE_NOT_IN, /* or there is no such label */
    SPEC_NODE_EXISTS,
    SPEC_NODE_DOES_NOT_EXIST,
    SPEC_NODE_GREATER, /* as whole numbers */
    SPEC_NODE_LESS,
};

struct spec_node_requirement {
    const char *key;
    enum spec_node_operator operator;
    const char *const *values;
    size_t values_count;
    int64_t number; /* GREATER, LESS: than that */
};

/* All of them must hold; without any, no node does. */
struct spec_node_term {
    const struct spec_node_requirement *requirements;
    size_t requirements_count;
};

/* A node that fits is worth `weight` more. */
struct spec_node_preference {
    struct spec_node_term term;
    uint32_t weight; /* 1 to 100 */
};

/* What podAffinity, podAntiAffinity and topologySpreadConstraints say. Nodes with the same value of
 * a label, such as the zone, are one domain. */
enum spec_pod_rule_kind {
    SPEC_RULE_NEAR,   /* some pod that it counts is in the same domain */
    SPEC_RULE_APART,  /* none is */
    SPEC_RULE_SPREAD, /* no domain has many more of them than another */
};
struct spec_pod_rule {
    enum spec_pod_rule_kind kind;
    bool required;
    uint32_t weight; /* of a preference, 1 to 100 */
    const char *topology_key;
    /* Which pods it counts. */
    bool counts_none;     /* it has no labelSelector */
    bool same_template;   /* only those of the same version of the same workload */
    bool other_templates; /* all but those */
    struct spec_selector selector;
    /* In which namespaces; in the pod's own when neither is given. */
    const char *const *namespaces;
    size_t namespaces_count;
    bool selects_namespaces;
    struct spec_selector namespace_selector;
    /* Of SPREAD: */
    uint32_t skew_max;
    uint32_t domains_min; /* with fewer, one without any pods is imagined */
    bool all_nodes;       /* also those that nodeSelector and nodeAffinity exclude make domains */
    bool heeds_taints;    /* those with taints that are not tolerated make none */
};

/* What a failed pod of a Job counts for, and which pods the rule is about. The first that fits
 * decides. */
enum spec_failure_action {
    SPEC_FAILURE_COUNT, /* as without a rule */
    SPEC_FAILURE_IGNORE,
    SPEC_FAILURE_END_INDEX,
    SPEC_FAILURE_END_JOB,
};
struct spec_failure_rule {
    enum spec_failure_action action;
    bool on_disruption;    /* about pods that the cluster ended; else by exit code: */
    const char *container; /* "": any */
    bool others;           /* all codes but these, and but 0 */
    const int32_t *codes;
    size_t codes_count;
};

/* Of pods that run to their end (Job). */
struct spec_run {
    uint32_t parallelism;
    uint32_t completions; /* meaningless with any_completes */
    bool any_completes;   /* the pods divide the work among themselves: one success ends it */
    bool indexed;
    bool gang;        /* its pods start together, or none does */
    bool has_results; /* what the pod of each index wrote in the end is remembered (grid.h) */
    bool suspended;
    uint32_t retries, retries_per_index, failed_indexes_max; /* UINT32_MAX: no limit */
    uint32_t deadline_seconds;                               /* 0: none */
    int64_t ttl_seconds;                                     /* -1: it stays */
    const struct spec_failure_rule *rules;
    size_t rules_count;
};

/* A PersistentVolumeClaim that each pod uses; in the order of their names. */
struct spec_claim_use {
    const char *name;
    /* Each slot has its own, made from a template of that name: "data" is "data-db-0" of the first
     * pod of "db". */
    bool of_slot;
};

struct spec_workload {
    enum spec_kind kind; /* one that makes pods */
    const char *namespace_name;
    const char *name;
    struct spec_pairs labels; /* of the object itself */
    uint32_t replicas;        /* a Pod: 1 */
    uint32_t first_ordinal;   /* of a StatefulSet */
    bool in_order;            /* of a StatefulSet: pods start and stop one after the other */
    bool paused;
    bool ends; /* it was deleted, and waits for the end of its pods (spec/deletion.h) */
    struct spec_strategy strategy;
    uint32_t min_ready_seconds;
    uint32_t progress_deadline_seconds;
    uint32_t revision_history_limit;
    struct spec_selector selector; /* empty for a Pod */
    struct spec_run run;

    /* The pods it makes (for a Pod, itself). */
    /* hash64 of what is run: a Deployment's template (labels, annotations, spec), a Pod's spec. */
    uint64_t template_hash;
    struct spec_pairs template_labels;
    struct spec_requests requests; /* of one pod */
    const struct spec_host_port *host_ports;
    size_t host_ports_count;
    struct spec_pairs node_selector;
    const struct spec_node_term *node_terms; /* one of them must hold; NULL: any node will do */
    size_t node_terms_count;
    const struct spec_node_preference *node_preferences;
    size_t node_preferences_count;
    const struct spec_pod_rule *pod_rules;
    size_t pod_rules_count;
    const struct spec_toleration *tolerations;
    size_t tolerations_count;
    const char *node_name;      /* "" : any node */
    const char *priority_class; /* "" : the default */
    const struct spec_claim_use *claims;
    size_t claims_count;
    bool has_data; /* in volumes: emptyDir, hostPath and the like */
    bool packs;    /* the pods fill machines one after another */
    bool stays;    /* no pod moves only to balance loads */
    bool host_network;
    bool own_users; /* hostUsers: false */
    spec_privileges_t privileges;
    uint32_t grace_seconds;
    enum spec_restart_policy restart_policy;

    void *memory; /* owns everything above */
};

/* A whole number of at most 18 digits, as labels that are compared have it; false: it is none. */
bool spec_number_parse(const char *text, size_t size_bytes, int64_t *ret_number);

/* The labels of that canonical object, of any kind; they live until spec_labels_free. */
struct spec_pairs spec_labels_decode(struct bytes canonical, void **ret_memory);
void spec_labels_free(void *memory);
/* Whether they are what the selector wants. */
bool spec_selector_matches_object(const struct spec_selector *selector, struct bytes canonical);

/* `canonical` is one canonical object of a kind that makes pods. */
int spec_workload_decode(struct bytes canonical, struct spec_workload *ret_workload,
                         struct error *error);
/* The key of the claim that the slot's pod uses. False: its name is too long. */
bool spec_claim_of_slot(const struct spec_workload *workload, const struct spec_claim_use *use,
                        uint32_t ordinal, struct spec_key *ret_key);
void spec_workload_fini(struct spec_workload *workload); /* zeroed structs are fine */

#endif
