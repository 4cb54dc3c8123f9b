/* The plan of a workload: which templates run in which slots (proto/placement.md 5).
 *
 * A template and its slots correspond to one ReplicaSet of a Deployment, and the number of those
 * slots to its `replicas`. The workload's coordinator writes the plan (rollouts/planner.c). Every
 * node reads it (rollouts/plan_slots.c), and starts and stops its own pods to match. It is stored
 * as the workload's JobProgress object, a kind that serves all workloads
 * (state/progress_records.h). */
#ifndef SHOAL_CONTROLLERS_ROLLOUTS_PLAN_H
#define SHOAL_CONTROLLERS_ROLLOUTS_PLAN_H

#include <jansson.h>
#include <stdint.h>

#include "model/kube/shoal.h"

/* Each template takes one bit in the entries of `replica_plan.slots`. Kubernetes keeps 10 old
 * ReplicaSets by default. */
#define PLAN_TEMPLATES_MAX 16
/* The only entry in the plan of a ReplicaSet, whose pods may have any template. */
#define PLAN_ANY_TEMPLATE 0

struct replica_plan {
    uint64_t step;    /* One more than that of the plan that it follows; 0 if none was recorded. */
    uint64_t version; /* The HLC of the workload or ScaleDecision that it was made for. */
    /* The replica count that it was made for, and that count plus maxSurge. Kubernetes keeps them
     * in the annotations `desired-replicas` and `max-replicas`. */
    uint32_t replicas, pods_max;
    /* The last template whose rollout finished, which is a StatefulSet's `currentRevision`, and the
     * HLC of the workload at that time. */
    uint64_t stable_template, stable_generation;
    uint64_t templates[PLAN_TEMPLATES_MAX]; /* Oldest first. Some may have no slots. */
    uint32_t templates_count;
    uint32_t slots_count;
    uint16_t *slots; /* Owned. For each ordinal, a bit for each of its templates: at most two. */
};

void plan_fini(struct replica_plan *plan);
/* The type of a local plan that is freed when it goes out of scope. */
#define plan_auto_t __attribute__((cleanup(plan_fini))) struct replica_plan
struct replica_plan plan_copy(const struct replica_plan *plan);
/* Returns true if the plans differ at most in `step`, `version` and `stable_generation`. */
bool plan_equal(const struct replica_plan *a, const struct replica_plan *b);

/* In these functions, `index` is that of a template in `templates`. */

/* Returns the index of the template, or `templates_count` if the plan lacks it. */
uint32_t plan_find(const struct replica_plan *plan, uint64_t template_hash);
/* Returns the index of the template, and adds it if necessary. If the plan is full, that drops the
 * oldest template among those with the fewest slots, and changes the other indexes. */
uint32_t plan_ensure(struct replica_plan *plan, uint64_t template_hash);
bool plan_has(const struct replica_plan *plan, uint32_t index, uint32_t ordinal);
/* Gives the slot to the template, or takes it away. */
void plan_set(struct replica_plan *plan, uint32_t index, uint32_t ordinal, bool has);
/* Returns the number of the template's slots. O(slots). */
uint32_t plan_count(const struct replica_plan *plan, uint32_t index);
/* Returns the number of the slot's templates. */
uint32_t plan_slot_size(const struct replica_plan *plan, uint32_t ordinal);
/* Returns the number of slots that have a template. O(slots). */
uint32_t plan_slots_used(const struct replica_plan *plan);
/* Gives the lowest free slots to the template, until it has `count`. */
void plan_fill(struct replica_plan *plan, uint32_t index, uint32_t count);

/* Returns the fields of the plan's record, as a new reference. */
json_t *plan_encode(const struct replica_plan *plan);
/* Ignores whatever exceeds the limits of a plan. Free the result with `plan_fini`. */
struct replica_plan plan_decode(const struct kube_replica_plan *record);

#endif
