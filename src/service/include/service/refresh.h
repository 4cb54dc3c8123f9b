/*
 * How the table of Services follows the store. Changes are marked as they come, cheaply; what they
 * come to is computed when somebody asks, so a peer without readers pays nothing.
 */
#ifndef SHOAL_SERVICE_REFRESH_H
#define SHOAL_SERVICE_REFRESH_H

#include "base/arena.h"
#include "service/policy.h"
#include "service/request.h"
#include "service/service.h"
#include "store/store.h"

struct services *services_new(void);
void services_free(struct services *services); /* NULL is fine */

/* The object of this key changed; nothing happens for other kinds. */
void services_object_changed(struct services *services, const char *key);
/* The same for an object with pods: their labels may be others. */
void services_workload_changed(struct services *services, const uint8_t uid[static 16]);
/* Claims of this workload, or whether they count. */
void services_claims_changed(struct services *services, const uint8_t workload_uid[static 16]);
/* The same for all workloads that the node has claims of. O(its claims). */
void services_holder_changed(struct services *services, const struct store *store, uint64_t node);

struct services_source {
    const struct store *store;
    /* The version of its workload that the claim's pod runs, as canonical JSON; empty: not known.
     */
    struct bytes (*claim_body)(void *context, const struct wire_claim *claim);
    void *context;
    uint16_t ingress_ports[2]; /* of the machines; 0: none */
    struct service_agent_ports agent_ports;
};
/* Something is marked that readers may see. */
bool services_stale(const struct services *services);
/* Looks at no more than `steps_max` objects and workloads. True: nothing is marked any more. */
bool services_refresh(struct services *services, const struct services_source *source,
                      size_t steps_max);

/* What NetworkPolicies come to for the pods of the node. After services_refresh is through; the
 * result lies in `arena`. O(pods of the cluster), plus a fixed budget of work. A policy whose body
 * does not decode isolates its namespace. */
struct policy_result services_fences(const struct services *services,
                                     const struct services_source *source, uint64_t node,
                                     struct arena *arena);

/* Returns NULL if the request may connect to `to`, or else the reason. The address of a Service is
 * replaced by that of an endpoint, which the caller must connect to directly. Call it after
 * services_refresh is through. O(pods + the size of the two namespaces' policies). */
const char *services_route_request(const struct services *services, const struct store *store,
                                   const struct tenant_request *request, struct address *to);

/* Returns true if a Service selects the claim's pod, so that others may be sending requests to it.
 * Also true while changes that would tell have not been worked off. */
bool services_may_lead_to(const struct services *services, const struct wire_claim *claim);

/* Asserts the invariants. O(n^2). */
void services_validate(const struct services *services);

#endif
