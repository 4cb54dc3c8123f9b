/* How a feature extends the API server (src/features/README.md). */
#ifndef SHOAL_API_HOOKS_H
#define SHOAL_API_HOOKS_H

#include "base/hooks.h"
#include "src/api/request/routes.h"

struct ingress_faults;
struct problem_scan;

struct api_hooks {
    struct route_tables tables;
    /* Returns true if the request is for one of these routes, and that needs a majority. */
    bool (*needs_majority)(const struct api_request *request);
    /* Indexed by kind. Used for the kinds that have no entry in strategies/strategies.c. */
    const struct strategy *const *strategies;

    /* `create` returns the state that `api_feature_state` finds. */
    void *(*create)(struct api *api);
    void (*destroy)(void *state);
    /* Called for each EFFECT_NOTIFY. */
    void (*changed)(struct api *api, const struct effect *effect);

    /* Add to what clients see. None of them may take long. */
    void (*diagnose)(struct problem_scan *scan);
    void (*put_metrics)(const struct api_host *host, struct buf *out);
    void (*describe_cluster)(struct api *api, json_t *gossip_status);
    void (*describe_pvc)(struct api *api, const struct store_object *pvc, json_t *status);
    /* `ingress` is "namespace/name". */
    void (*check_ingress)(struct api *api, const char *ingress, struct ingress_faults *faults);
};

extern const struct api_hooks *const features_api[];

static inline void *api_feature_state(const struct api *api, const struct api_hooks *feature)
{
    return api->feature_states[HOOKS_INDEX(features_api, feature)];
}

#endif
