/* The `--gangs` mode. Invariant 199: a gang is one unit for its whole life. */
#ifndef SHOAL_SIM_WORKLOADS_GANGS_H
#define SHOAL_SIM_WORKLOADS_GANGS_H

#include "tests/sim/src/sim_internal.h"

#define GANGS_MAX       8
#define GANG_KEY_PREFIX "jobs.batch/default/g"

struct sim_gang {
    char key[32];
    uint32_t size;
    uint64_t work_ms;       /* How long a group must last to succeed. */
    bool fails_at_end;      /* In the next group that does, one rank fails after the others exit. */
    uint64_t group;         /* The last process group that formed, or 0. */
    uint32_t crashes_count; /* The groups that a rank's own failure has ended. */
    uint32_t victims_count; /* The pods that it has preempted since its last group formed. */
};

struct sim_gangs {
    struct prng prng;
    struct sim_gang all[GANGS_MAX];
    uint32_t count;
    uint64_t groups_count;
    bool is_calm; /* Only one thing goes wrong at a time, and the nodes agree on it. */
};

/* Visits the ranks of `gang` whose processes run. */
#define RANKS_FOREACH(sim, gang_, node, pod)                                                       \
    for (struct sim_node *node = (sim)->nodes; node < (sim)->nodes + (sim)->options.nodes; node++) \
        for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))    \
            if (pod->rank.gang == (gang_) && !pod->rank.exits)

/* ---- gangs.c */
void gangs_run(struct sim *sim);

/* ---- gang_ranks.c. The first two do nothing in other modes. */
void ranks_started(struct sim *sim, const struct sim_node *node, struct sim_pod *pod,
                   const struct wire_assignment *assignment);
/* Call for each EFFECT_POD_STOP. Returns how long the pod, which may be NULL, takes to exit. */
uint64_t ranks_stopped(struct sim *sim, struct sim_pod *pod, const struct effect *effect);
/* Makes a rank of a group fail. */
void ranks_crash(struct sim *sim, const struct sim_node *node, struct sim_pod *pod);
/* Forms the gang's groups, and ends those that have done their work. */
void ranks_tick(struct sim *sim, struct sim_gang *gang);

#endif
