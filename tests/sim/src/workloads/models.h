/* What the run of the `--models` mode shares with its checks. */
#ifndef SHOAL_SIM_WORKLOADS_MODELS_H
#define SHOAL_SIM_WORKLOADS_MODELS_H

#include "tests/sim/src/sim_internal.h"

#define MODELS_GPU      "example.com/gpu"
#define MODELS_FETCH_MS 8000
#define MODELS_NODES    3
/* The longest request, and the time to leave the endpoints and to stop. */
#define MODELS_DRAIN_MS 8000

/* The workloads are named "w0", "w1" and so on. Those from WORK_ONCE on are Jobs. */
enum {
    WORK_URGENT = 8, /* The last model, and the only one of a higher priority. */
    MODELS_COUNT,
    WORK_PINNED = MODELS_COUNT,
    WORK_ONCE,
    WORK_TRAINING, /* These have a lower priority than the models. */
    WORK_FRAGILE,  /* It has no retries. */
    WORK_MISTYPED, /* Its image does not exist. */
    WORKS_COUNT
};

/* The requests for one model at one node. */
struct model_route {
    uint64_t waits_ms; /* When the oldest one that has no pod arrived; or 0. */
    uint64_t open_until_ms, repeat_ms;
};

struct models {
    struct sim *sim;
    struct prng prng;
    struct model_route (*routes)[MODELS_COUNT];
    uint32_t percents[MODELS_COUNT];                /* The chance of a request in each tick. */
    uint64_t fetched_ms[MODELS_NODES][WORKS_COUNT]; /* When a download ends; 0 before it begins. */
    uint64_t unplaced_ms[MODELS_COUNT]; /* Since when it has had requests and no node; or 0. */
    uint32_t training_starts_count;
    uint64_t ticks_count;
    bool is_calm;     /* No more faults are injected. */
    bool is_exact;    /* There are no faults, and only requests start the models now. */
    bool is_updating; /* No model competes with the one that is updated. */
};

uint32_t models_gpus_of_work(const struct sim *sim, int work);
uint32_t models_gpus_of_node(const struct sim *sim, const struct sim_node *node);
int models_work_of(const struct sim_pod *pod);
int models_work_of_assignment(const struct wire_assignment *pod);
uint64_t models_load_ms(const struct sim *sim, int work);
/* Returns the longest that a pod may keep a higher priority waiting, counted from its start. */
uint64_t models_turn_ms(const struct models *models, int work);

void models_check_pods(struct models *models, struct sim_node *node);
void models_check_waits(struct models *models);

#endif
