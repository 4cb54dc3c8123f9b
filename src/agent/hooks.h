/* How a feature extends the agent (src/features/README.md). The hooks run on the event loop, unless
 * a comment says otherwise. */
#ifndef SHOAL_AGENT_HOOKS_H
#define SHOAL_AGENT_HOOKS_H

#include "base/hooks.h"
#include "src/agent/agent_internal.h"

struct model_ingress;
struct model_pod;
struct pod_status;
struct podspec;
struct pulls_wait;

struct agent_hooks {
    /* ---- Lifecycle, in this order */

    /* Returns the state that `agent_feature_state` finds. Cannot fail. */
    void *(*create)(struct agent *agent);
    /* Gives the feature's routes a function of the agent. Plain data is simpler to keep in the API
     * part's state (`api_feature_state`), once `agent->api` is not NULL. */
    void (*extend_api)(struct api_host *host);
    /* Called before the container runtime starts. Not called in safe mode. */
    int (*open)(struct agent *agent, struct error *error);
    /* The pods of the previous agent have been adopted. */
    void (*adopted)(struct agent *agent);
    /* Shutdown begins. Other subsystems still work. */
    void (*cancel)(struct agent *agent);
    /* The container runtime has closed. May run the event loop to wait for jobs. */
    void (*close)(struct agent *agent);
    void (*destroy)(void *state);

    /* ---- Work */

    /* `execute` gets each EFFECT_FEATURE of `core`. It may step the core. */
    const struct core_hooks *core;
    void (*execute)(struct agent *agent, const struct effect *effect);
    /* Must not step the core. */
    void (*object_changed)(struct agent *agent, const char *key);
    /* Called every few seconds, to remove what is no longer needed. */
    void (*sweep)(struct agent *agent);
    /* Appends entries to the table of the ingress proxy (ingress/feed.h). */
    void (*put_ingress)(struct agent *agent, const struct model_ingress *ingress,
                        struct buf *frames);
    /* Runs in the confined builder process (builder/builder.h), which has no agent. */
    int (*build)(const json_t *setup, const struct error *why_root, struct error *error);

    /* ---- The life of a pod, in this order */

    /* Returns true if the pod may start. Otherwise fetches what it lacks, or fills in `wait`. */
    bool (*pod_is_ready)(struct agent *agent, struct agent_pod *pod, const struct model_pod *spec,
                         struct pulls_wait *wait);
    /* May add volumes to a pod that is about to start, and pin images for them. A start that
     * fails calls it again. */
    int (*pod_prepare)(struct agent *agent, const struct agent_pod *pod, struct podspec *podspec,
                       struct error *error);
    /* May change the status before the core gets it. */
    void (*pod_adjust_status)(struct agent *agent, struct agent_pod *pod, struct pod_status *report,
                              struct core_pod *status);
    /* See `runtime_config.keep_volumes`. May run on any thread. */
    void (*pod_keep_volumes)(void *agent, const char *pod_id, const char *directory);
    void (*pod_forget)(struct agent *agent, const uint8_t pod_uid[static 16]);
};

extern const struct agent_hooks *const features_agent[];

static inline void *agent_feature_state(const struct agent *agent,
                                        const struct agent_hooks *feature)
{
    return agent->feature_states[HOOKS_INDEX(features_agent, feature)];
}

#endif
