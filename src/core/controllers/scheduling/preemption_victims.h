/* Chooses the pods of one node that a preemptor would displace. preemption.c has the overview.
 *
 * `place_choose_victims` knows only priorities. All other rules reach it as changes to the priority
 * of a possible victim: INT32_MAX exempts a pod, and INT32_MIN makes it the first to go. */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_PREEMPTION_VICTIMS_H
#define SHOAL_CONTROLLERS_SCHEDULING_PREEMPTION_VICTIMS_H

#include "placement/preemption.h"
#include "src/core/controllers/gpus/yielding.h"
#include "src/core/controllers/scheduling/disruption_budgets.h"
#include "src/core/controllers/scheduling/scheduling.h"

/* The pod that needs room. */
struct preemptor {
    const struct reconcile_context *ctx;
    const struct control_workload *workload;
    const struct model_workload *spec;
    const uint8_t *pod_uid; /* NULL until it has an assignment. */
    struct place_need need;
    struct affinity affinity;
    struct budgets budgets;
    struct place_occupant *occupants; /* The pods on the node that was examined last. */
    size_t count, capacity;
    /* The part of that node's capacity that the occupants do not use. */
    uint64_t unused[PLACE_AMOUNTS_MAX];
    /* The result of the search may change without any event that wakes the workload, so it must be
     * repeated. For example, a pod's template is not known yet, a decline will expire, or a
     * terminating pod may be replaced by one of the same size, which leaves its node's status
     * unchanged. */
    bool is_provisional;
    struct yield_taker taker;
    /* The pod replaces one on a silent node, which may still return. Until that wait is over, it
     * may displace only pods that lose nothing by it, such as idle models. */
    bool takes_only_idle;
    /* Pods that yield no later than this count as victims. It is YIELD_NOW, except when asking what
     * a pod could do once the current turns are over. */
    enum yield_time patience;
    /* Of the pods that hold devices and do not yield now, the one that will yield first. */
    struct yield_obstacle obstacle;
};

/* Prepares a search for victims. `pod_uid` is NULL if the pod has no assignment yet. */
struct preemptor preemptor_of(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              const struct model_workload *spec, uint32_t ordinal,
                              const uint8_t *pod_uid);
void preemptor_fini(struct preemptor *preemptor);
#define preemptor_auto_t __attribute__((cleanup(preemptor_fini))) struct preemptor
bool is_preemptor(const struct preemptor *preemptor, const uint8_t pod_uid[static 16]);

enum obstacle { OBSTACLE_NONE, OBSTACLE_ON_NODE, OBSTACLE_ELSEWHERE };

/* Checks the inter-pod rules for a node. If only pods on that node violate a required
 * podAntiAffinity, it marks them as conflicting, so that they must become victims, and returns
 * OBSTACLE_ON_NODE. It returns OBSTACLE_ELSEWHERE if another rule excludes the node, or a
 * conflicting pod is on another node of the same domain. As in Kubernetes, no pod is preempted to
 * make room on a different node. */
enum obstacle mark_obstacles(struct preemptor *preemptor, const struct control_member *node);
/* Marks the victims among the node's pods. Returns false if preemption would not help. */
bool preemptor_choose_victims(struct preemptor *preemptor, const struct control_member *member,
                              struct place_cost *ret_cost);
/* Returns true if the node is under pressure, or reserved for a higher priority. */
bool is_off_limits(const struct preemptor *preemptor, uint64_t node);

#endif
