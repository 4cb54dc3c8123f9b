/*
 * networking.k8s.io/v1 NetworkPolicy: who may talk to the pods that it selects, and to whom they
 * may. A pod that no policy selects for a direction may talk to everybody in it; of those that
 * several select, what one allows is allowed. Pure.
 */
#ifndef SHOAL_SPEC_NETWORK_POLICY_H
#define SHOAL_SPEC_NETWORK_POLICY_H

#include "base/buf.h"
#include "base/error.h"
#include "spec/workload.h"

/* An IPv4 network, host order. */
struct spec_subnet {
    uint32_t network;
    uint8_t prefix_bits;
};
/* "10.1.0.0/16"; host bits are dropped. False: it is none of IPv4. */
bool spec_subnet_parse(const char *text, struct spec_subnet *ret_subnet);
/* "2001:db8::/32": no pod has an address in it. */
bool spec_subnet_is_ipv6(const char *text);

/* Pods, or addresses. */
struct spec_policy_peer {
    bool is_block;
    struct spec_subnet block;
    const struct spec_subnet *except; /* not these parts of it */
    size_t except_count;
    struct spec_selector pods;
    bool selects_namespaces; /* false: pods of the policy's own namespace */
    struct spec_selector namespaces;
};

struct spec_policy_port {
    enum spec_protocol protocol;
    const char *name;     /* of the port in the pod that is talked to; "" : by number */
    uint16_t first, last; /* 0 to 65535: all */
};

struct spec_policy_rule {
    bool everybody; /* no peers are named; an IPv6 block alone leaves nobody */
    const struct spec_policy_peer *peers;
    size_t peers_count;
    const struct spec_policy_port *ports; /* none: all ports of all protocols */
    size_t ports_count;
};

enum spec_policy_direction { SPEC_POLICY_INGRESS, SPEC_POLICY_EGRESS, SPEC_POLICY_DIRECTIONS };

struct spec_network_policy {
    const char *namespace_name;
    const char *name;
    struct spec_selector pods;
    struct spec_policy_side {
        bool concerned; /* policyTypes has it */
        const struct spec_policy_rule *rules;
        size_t rules_count;
    } sides[SPEC_POLICY_DIRECTIONS];
    void *memory;
};

/* `canonical` is one canonical NetworkPolicy. */
int spec_network_policy_decode(struct bytes canonical, struct spec_network_policy *ret_policy,
                               struct error *error);
void spec_network_policy_fini(struct spec_network_policy *policy); /* zeroed structs are fine */

#endif
