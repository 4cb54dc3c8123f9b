/* Kubernetes' Deployment algorithm: how many replicas each template gets. */
#ifndef SHOAL_CONTROLLERS_ROLLOUTS_ROLLING_UPDATE_H
#define SHOAL_CONTROLLERS_ROLLOUTS_ROLLING_UPDATE_H

#include "src/core/controllers/rollouts/plan.h"

/* A template of a Deployment. */
struct replica_set {
    uint32_t replicas;
    uint32_t available; /* How many of those have an available pod. */
    bool may_grow;      /* See `template_may_grow`. */
};

struct deployment {
    uint32_t replicas, max_surge, max_unavailable;
    bool paused, recreate;
    /* The `replicas` and `pods_max` of the plan that the sets come from. */
    uint32_t previous_replicas, previous_pods_max;
    struct replica_set sets[PLAN_TEMPLATES_MAX]; /* Oldest first. */
    uint32_t sets_count;
    uint32_t current; /* The set of the current template. */
    /* The set of the stable template, or else `current`. If a paused Deployment has no pods, this
     * is the set that is scaled up. */
    uint32_t stable;
};

/* Advances the `replicas` of the sets as far as the available pods allow. */
void deployment_sync(struct deployment *deployment);

#endif
