/* Applies the NetworkPolicies to one TCP connection that the kernel has not checked. */
#ifndef SHOAL_SERVICE_POLICY_CHECK_H
#define SHOAL_SERVICE_POLICY_CHECK_H

#include "src/core/service/services_internal.h"

/* One end of the connection. */
struct party {
    const struct pod_namespace *space; /* NULL if it is not a pod. */
    const struct model_pairs *labels;
    const struct pod_group *group; /* Has the named ports; may be NULL. */
    uint32_t ip;                   /* 0 if it has none. */
};

struct connection {
    struct party client, server;
    uint16_t port;
};

/* Returns the pod with this address, or else a party that is not a pod. O(pods). */
struct party party_at(const struct services *services, uint32_t ip);
/* Applies the client's policies for egress, or the server's for ingress. That party must be a
 * pod. */
bool policies_allow(const struct services *services, const struct connection *connection,
                    enum model_policy_direction direction);

#endif
