/* The `--blips` mode: short disturbances do no harm, and real deaths heal in time (docs/adr/0306).
 * Its times are those that users are promised, and do not come from the core. */
#ifndef SHOAL_SIM_BLIPS_H
#define SHOAL_SIM_BLIPS_H

#include "tests/sim/src/sim_internal.h"

/* Every pod outlasts a short blip, and an old pod outlasts a long one. */
#define BLIP_SHORT_MS 45000
#define BLIP_LONG_MS  240000
#define BLIP_OLD_MS   300000

#define BLIP_SLOTS_MAX 64
/* The longest failover delay of a volume. */
#define BLIP_DELAY_S_MAX 120

enum blip_role {
    BLIP_WEB,      /* A Deployment that fits anywhere. */
    BLIP_MODEL,    /* A Deployment of high priority whose pod needs most of a node. */
    BLIP_DATABASE, /* A Deployment with two replicated volumes. */
    BLIP_SET,      /* A StatefulSet without volumes. */
    BLIP_DATA_SET, /* A StatefulSet with a replicated volume. */
    BLIP_JOB,      /* This and the following are Jobs that never finish. */
    BLIP_GANG,
    BLIP_TRAINING, /* It fills the nodes that the model leaves. */
    BLIP_ROLES_COUNT,
};

struct blip_app {
    enum blip_role role;
    const char *key, *name;
    uint32_t replicas;     /* 0 if the run does not have this workload. */
    uint32_t toleration_s; /* 0 for the default. */
    uint32_t version;
    bool has_volume, fails_over;
    uint32_t failover_delay_s; /* 0 for the default. */
    /* The last pod of each slot. A pod that starts again after a reboot keeps its age. */
    struct {
        uint8_t uid[16];
        uint64_t first_start_ms;
    } pods[BLIP_SLOTS_MAX];
};

/* A node's recent absences. */
struct blip_history {
    uint32_t count;
    uint64_t first_ms;       /* When the first began. */
    uint64_t absent_ms;      /* Their total length. */
    uint64_t present_ms;     /* The time since the last. */
    uint64_t endpoints_hash; /* Before the last restarts of agents. */
};

struct sim_blips {
    struct blip_history *histories; /* One for each node. */
    uint64_t restarted_ms;          /* When agents last restarted during a wait. */
    bool restarts_agents;           /* They do so every few seconds while a dead node is awaited. */
    bool spares_permanent;          /* Only temporary nodes fail. */
    struct prng prng;
    struct blip_app apps[BLIP_ROLES_COUNT];
    uint64_t changed_ms; /* When a pod of `apps` last started or stopped. */
    uint64_t blip_ms;    /* The length of the last disturbance. */
    bool is_cut;         /* The links fail steadily, and the cluster was settled before. */
    bool has_flapped;    /* Nodes may have refuted accusations in the last 90 s. */
    bool is_chaotic;     /* Faults overlap, so a competitor may die while a pod stops for it. */
};

#define BLIP_APPS_FOREACH(sim, app)                                                                \
    for (struct blip_app *app = (sim)->blips->apps; app < (sim)->blips->apps + BLIP_ROLES_COUNT;   \
         app++)
#define BLIP_PODS_FOREACH(sim, node, pod)                                                          \
    for (struct sim_node *node = (sim)->nodes; node < (sim)->nodes + (sim)->options.nodes; node++) \
        for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))

/* ---- blips_history.c */
void blips_note_absences(struct sim *sim, uint64_t elapsed_ms);
/* Returns true if the node has been absent so often that it may give up its pods. */
bool blips_may_flap(const struct sim *sim, const struct sim_node *node);

/* ---- blips_absences.c */
/* Restarts some agents if that is due, and checks what the last restarts did. */
void blips_restart_agents(struct sim *sim);
void blips_play_flapping(struct sim *sim);
void blips_play_temporary(struct sim *sim);

/* ---- blips_apps.c */
uint32_t blips_draw(struct sim *sim, uint32_t low, uint32_t high);
/* Runs the cluster and its volumes. Returns false on a violation. */
bool blips_pass(struct sim *sim, uint64_t duration_ms);
void blips_create(struct sim *sim);
void blips_apply_all(struct sim *sim);
/* Changes a workload or its volume, or deletes a pod. */
void blips_edit(struct sim *sim);

/* ---- blips_checks.c */
void blips_check_start(struct sim *sim, const struct sim_node *node, struct sim_pod *pod);
void blips_note_assignment(struct sim *sim, struct sim_node *node, struct bytes key);
void blips_check_stop(struct sim *sim, const struct sim_node *node, struct sim_pod *pod,
                      const char *reason);
/* Marks the pods that must outlast a disturbance that begins now. UINT64_MAX marks none. */
void blips_protect(struct sim *sim, uint64_t blip_ms);
void blips_check_endpoints(struct sim *sim);
/* Waits until each workload has just its current pods, and none has changed for `calm_ms`. */
bool blips_settle(struct sim *sim, uint64_t calm_ms);
/* Waits for the pods of `app`, or for all pods if it is NULL. */
void blips_expect_ready(struct sim *sim, const struct blip_app *app, uint64_t within_ms,
                        const char *after);
/* Powers the node off, and checks when its pods are replaced. */
void blips_check_death(struct sim *sim, struct sim_node *victim);

/* ---- blips_run.c */
void blips_run(struct sim *sim);

#endif
