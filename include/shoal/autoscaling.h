/* Custom and external metrics (proto/placement.md 8). The node that coordinates an autoscaler reads
 * them from an adapter every 15 s, and passes each result to its core in an EVENT_METRIC. The
 * event's `metric` is an object with these members:
 *
 *   autoscaler  The autoscaler's key.
 *   metric      The entry of its spec.metrics that was read.
 *   values      The adapter's items, each as [name of the described object or "", quantity].
 *   problem     Instead of `values`, why there are none.
 *
 * The core validates the values. */
#ifndef SHOAL_AUTOSCALING_H
#define SHOAL_AUTOSCALING_H

#include "effect/pod_use.h"
#include "service/scale_from_zero.h"
#include "shoal/core.h"

/* Returns true if this node decides for the autoscaler with this key. O(members). */
bool core_coordinates_autoscaler(struct core *core, const char *key);

/* Visits the keys of the namespace's Services and Ingresses whose requests wake the workload
 * `target_key` from zero replicas, some of them repeatedly. The proxy holds such requests. It
 * reports them at once, in an EVENT_USAGE whose rates have `is_early` set and belong to one
 * namespace. Then visits, as both keys, each Deployment with devices and the strategy Recreate. The
 * requests of its Services wait too. O(autoscalers and Deployments of the namespace). */
void core_each_on_demand(const struct core *core, const char *namespace_name,
                         void (*visit)(void *context, const char *key, const char *target_key),
                         void *context);
/* Returns why the model `target_key` has failed, or NULL. Its requests fail with that text, instead
 * of waiting, until `ret_until_wall_ms`. The text is valid until the next step. */
const char *core_model_backoff(const struct core *core, const char *target_key,
                               wall_ms_t *ret_until_wall_ms);

/* Visits the Services whose connections wake a workload, some of them repeatedly. A NULL
 * `namespace_name` selects all. Report their connections like requests of `counted_uid`. Here and
 * below, `services` is the result of `core_services`. */
void core_each_on_demand_service(const struct core *core, const struct services *services,
                                 const char *namespace_name, on_demand_service_visit visit,
                                 void *context);
/* Returns false if NetworkPolicies would keep the client from the pods that it is about to wake.
 * O(pods) if the cluster has policies. */
bool core_may_wake(const struct core *core, const struct services *services,
                   const struct waking_connection *connection);

/* Visits each pair of a local pod and a `Pods` metric of its autoscaler. `identifier` is
 * valid during the call. Report the values in the `metrics` of an EVENT_USAGE,
 * with `hash`. O(autoscalers + pairs). */
typedef void (*core_scrape_visit)(void *context, const uint8_t pod_uid[static 16],
                                  const struct kube_metric_identifier *identifier, uint64_t hash);
void core_each_scrape(const struct core *core, core_scrape_visit visit, void *context);

/* Visits the local pods for which the core needs an EVENT_POD_USE every POD_USE_INTERVAL_MS.
 * `visit` must not step the core. O(local pods). */
void core_each_watched_pod(const struct core *core, pod_watch_visit visit, void *context);

#endif
