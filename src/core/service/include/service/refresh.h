/* Keeps the Service table in sync with the store. Changes are marked cheaply as they arrive and
 * processed on demand, so a node without readers does no work. */
#ifndef SHOAL_SERVICE_REFRESH_H
#define SHOAL_SERVICE_REFRESH_H

#include "base/arena.h"
#include "service/policy.h"
#include "service/service.h"
#include "service/tenant_request.h"
#include "store/kept_ports.h"
#include "store/store.h"

/* `range` is the Service range. */
struct services *services_new(struct number_range range);
void services_free(struct services *services); /* Accepts NULL. */

/* Marks an object as changed. Ignores irrelevant kinds. */
void services_object_changed(struct services *services, const char *key);
/* Marks a workload as changed, because its pod labels may differ. */
void services_workload_changed(struct services *services, const uint8_t uid[static 16]);
/* Marks a workload's assignments, or their validity, as changed. */
void services_assignments_changed(struct services *services, const uint8_t workload_uid[static 16]);
/* The same, for a pod that was not Ready before. A refresh is linear in the workload's pods, so it
 * may wait SERVICES_BATCH_MS if at least SERVICES_BATCH_PODS_MIN of them are Ready (docs/adr/0138).
 */
void services_pod_starts(struct services *services, const uint8_t workload_uid[static 16]);
#define SERVICES_BATCH_MS       1000
#define SERVICES_BATCH_PODS_MIN 16
/* Marks all workloads that have assignments on `node`. O(assignments of the node). */
void services_node_changed(struct services *services, const struct store *store, uint64_t node);

struct services_source {
    const struct store *store;
    /* Returns the workload version that the pod runs, as canonical JSON; empty if unknown. */
    struct bytes (*assignment_body)(void *context, const struct wire_assignment *assignment);
    /* Returns true if this node has no direct path to the pods of `node`. May be NULL. */
    bool (*is_avoided)(void *context, uint64_t node);
    void *context;
    uint16_t ingress_ports[2]; /* Host ports; 0 for none. */
    struct service_agent_ports agent_ports;
};
/* Returns false if a refresh would only bring pods and endpoints up to date. */
bool services_have_changed_objects(const struct services *services);
/* Returns how long the marked changes may wait for a refresh, or UINT64_MAX if there are none. */
uint64_t services_delay_ms(const struct services *services);
/* Processes at most `steps_max` objects and workloads. Returns true if no changes remain. */
bool services_refresh(struct services *services, const struct services_source *source,
                      size_t steps_max);

/* Returns the last written object of a kind, or NULL. `prefix` must be that of Services, Endpoints,
 * EndpointSlices or NetworkPolicies. O(log n), except after the last two were deleted. */
const struct store_object *services_newest_object(struct services *services,
                                                  const struct store *store, const char *prefix);

/* Compiles the NetworkPolicies for the pods of `node`. Call after `services_refresh` has completed.
 * The result is valid as long as `arena`, and until the next call. A policy that does not decode
 * isolates its namespace. Compiles only what a change has affected, and copies the other grants. */
struct policy_result services_compile_policies(struct services *services, uint64_t node,
                                               struct arena *arena);

/* Returns NULL if the request may connect to `to`, or else the reason. A Service address is
 * replaced by that of an endpoint, which the caller must connect to directly. Call after
 * `services_refresh` has completed. O(pods + the size of the two namespaces' policies). */
const char *services_route_request(const struct services *services, const struct store *store,
                                   const struct tenant_request *request, struct address *to);

/* Like `services_ingress_allows`, for an object of the Gateway API. Call after
 * `services_refresh` has completed. */
bool services_gateway_allows(const struct services *services, const struct store *store,
                             const char *key, struct bytes body, struct buf *reason);

/* Returns true if a Service selects the pod, so that it may be receiving requests. Also returns
 * true while relevant changes are unprocessed. */
bool services_may_route_to(const struct services *services,
                           const struct wire_assignment *assignment);

/* Asserts the invariants. O(n^2). */
void services_validate(const struct services *services);

/* Lists the ports that a Service releases on the nodes, and none for another object. */
store_list_ports service_list_ports;

#endif
