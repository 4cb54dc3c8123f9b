/* The `--edits` mode: users edit workloads and nodes during the faults, and leave rollouts stuck.
 */
#ifndef SHOAL_SIM_EDITS_H
#define SHOAL_SIM_EDITS_H

#include <string.h>

#include "tests/sim/src/sim_internal.h"

#define EDITED_COUNT       4
#define EDIT_TEMPLATES_MAX 64

/* Visits the pods that run on the simulated hosts. `break` only skips the rest of a node. */
#define EDITED_PODS_FOREACH(sim, workload, node, pod)                                              \
    for (struct sim_node *node = (sim)->nodes; node < (sim)->nodes + (sim)->options.nodes; node++) \
        for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))    \
            if (memcmp(pod->slot.workload_uid, (workload)->uid, 16) == 0)

enum edited_kind { EDITED_DEPLOYMENT, EDITED_STATEFULSET, EDITED_DAEMONSET };

/* What a user chose for a template. Its index is in the label `version`. */
struct template_choice {
    const char *placement, *tolerations; /* YAML. */
    uint32_t cpu_milli;
    bool is_broken;
};

/* What has become of a template since the last rollout that every node saw finish. */
struct template_history {
    json_t *template;        /* That of a pod that became Ready, or NULL. Owned. */
    uint64_t served_slots;   /* A bit for each slot in which one did. */
    uint64_t replica_counts; /* A bit for each count that was written with it. */
};

struct edited {
    enum edited_kind kind;
    const char *name, *key;
    uint8_t uid[16];
    /* The user's manifest. Writes can be lost, so the checks read the stored object instead. */
    struct template_choice templates[EDIT_TEMPLATES_MAX];
    uint32_t templates_count, version, previous_version;
    uint32_t replicas, strategy, partition, writes_count;
    bool paused, is_ordered;
    bool was_empty; /* The last manifest had no replicas. */
    /* The manifest when the last rollout had finished. */
    uint32_t finished_version, finished_replicas, finished_strategy;
    uint32_t next_version; /* One more than the first other version since; or 0. */
    bool is_plain; /* It has since had no other template, count or strategy; see invariant 60. */
    struct template_history histories[EDIT_TEMPLATES_MAX];
};

/* A node's metadata, which outlives its agent. */
struct edited_node {
    struct wire_label labels[3];
    struct wire_taint taint;
    bool has_disk_label, is_tainted, is_cordoned;
};

struct sim_edits {
    struct prng prng;
    struct edited workloads[EDITED_COUNT];
    struct edited_node *nodes;
    struct buf log;
};

/* ---- edits_run.c */
void edits_run(struct sim *sim);

/* ---- edits_users.c */
/* Chooses the first manifests, and the metadata of the nodes. */
void edits_choose(struct sim *sim);
/* Sets the labels, taints and cordon in a node's record. Does nothing in other modes. */
void edits_configure(const struct sim *sim, const struct sim_node *node,
                     struct wire_member *record);
/* Applies the user's manifest through a random node. */
void edits_apply(struct sim *sim, struct edited *workload);
/* Changes a random workload, pod or node. May advance the time. */
void edits_act(struct sim *sim);
/* Removes all taints and cordons, and gives each manifest a template that works. */
void edits_repair(struct sim *sim);

/* ---- edits_checks.c */
uint32_t edits_version_of(const json_t *template);
/* Call when a pod becomes Ready. Does nothing in other modes. */
void edits_pod_ready(struct sim *sim, const struct sim_pod *pod);
/* Forgets the earlier templates if every node knows that the last rollout has finished. */
void edits_forget_replaced(struct sim *sim, struct edited *workload);
/* Returns true if invariants 60 to 62 hold, and otherwise sets `reason`. All agents must run. */
bool edits_hold(struct sim *sim, const struct edited *workload, char *reason);
/* Sets `reason` if the node's view violates invariant 63. */
void edits_check_labels(struct sim *sim, struct sim_node *observer, char *reason);

/* ---- edits_report.c */
void edits_log(struct sim *sim, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds the log, the nodes and the pods of each slot to the result of a failed run. */
void edits_report(struct sim *sim);

#endif
