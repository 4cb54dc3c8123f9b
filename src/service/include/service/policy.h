/*
 * Who may talk to the pods of one machine, and to whom they may: what the cluster's NetworkPolicies
 * come to, as addresses and ports. The same on every peer that holds the same objects and claims.
 * Pure.
 *
 * Only what begins a connection counts; answers are always let through. The machines themselves
 * (probes, Ingress) may always talk to pods, and pods to the machine that they are on (DNS).
 */
#ifndef SHOAL_SERVICE_POLICY_H
#define SHOAL_SERVICE_POLICY_H

#include "service/service.h"
#include "spec/network_policy.h"

struct policy_ports {
    enum spec_protocol protocol;
    uint16_t first, last;
};

/* These may be talked with at these ports. */
struct policy_grant {
    const uint32_t *ips; /* of pods, host order */
    size_t ips_count;
    const struct spec_subnet *block; /* in place of `ips`; NULL, and no `ips`: everybody */
    const struct spec_subnet *except;
    size_t except_count;
    const struct policy_ports *ports; /* none: all, and every protocol */
    size_t ports_count;
};

/* Pods to which (SPEC_POLICY_INGRESS), or from which, only that goes which is granted. */
struct policy_fence {
    enum spec_policy_direction direction;
    const uint32_t *ips;
    size_t ips_count;
    const struct policy_grant *grants;
    size_t grants_count;
};

struct policy_result {
    const struct policy_fence *fences;
    size_t fences_count;
    /* All pods of the machine with an address. */
    const uint32_t *ips;
    size_t ips_count;
};

/* Rises when it may come to something else. 0: there never was a policy. */
uint64_t services_policies_revision(const struct services *services);

#endif
