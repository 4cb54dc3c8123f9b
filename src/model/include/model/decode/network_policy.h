/* Decodes a NetworkPolicy (networking.k8s.io/v1). If no policy selects a pod for a direction, all
 * traffic in that direction is allowed. Otherwise, traffic is allowed if any selecting policy
 * allows it. */
#ifndef SHOAL_MODEL_DECODE_NETWORK_POLICY_H
#define SHOAL_MODEL_DECODE_NETWORK_POLICY_H

#include "base/buf.h"
#include "base/error.h"
#include "model/types.h"

/* An IPv4 network in host byte order. */
struct model_subnet {
    uint32_t network;
    uint8_t prefix_bits;
};
/* Parses a CIDR such as "10.1.0.0/16" and clears its host bits. Returns false if it is not IPv4. */
bool model_subnet_parse(const char *text, struct model_subnet *ret_subnet);
/* Returns true for an IPv6 CIDR such as "2001:db8::/32", which can match no pod. */
bool model_subnet_is_ipv6(const char *text);

/* A pod selector or an IP block. */
struct model_policy_peer {
    bool is_block;
    struct model_subnet block;
    const struct model_subnet *except; /* Excluded parts of `block`. */
    size_t except_count;
    const struct kube_label_selector *pods;
    bool selects_namespaces; /* If false, only pods in the policy's own namespace match. */
    const struct kube_label_selector *namespaces;
};

struct model_policy_port {
    enum model_protocol protocol;
    const char *name;     /* Named port of the destination pod; "" if numeric. */
    uint16_t first, last; /* The range from 0 to 65535 means all ports. */
};

struct model_policy_rule {
    /* The rule lists no peers, and so matches all. A rule with only IPv6 blocks also has no
     * `peers`, but this is false. */
    bool all_peers;
    struct model_policy_peer *peers;
    size_t peers_count;
    struct model_policy_port *ports; /* Empty means all ports and protocols. */
    size_t ports_count;
};

enum model_policy_direction { MODEL_POLICY_INGRESS, MODEL_POLICY_EGRESS, MODEL_POLICY_DIRECTIONS };

struct model_network_policy {
    const struct kube_label_selector *pods;
    struct model_policy_side {
        bool enabled; /* The direction is listed in policyTypes. */
        struct model_policy_rule *rules;
        size_t rules_count;
    } sides[MODEL_POLICY_DIRECTIONS];
    void *memory;
};

/* `canonical` is one canonical NetworkPolicy. */
int model_network_policy_decode(struct bytes canonical, struct model_network_policy *ret_policy,
                                struct error *error);
void model_network_policy_fini(struct model_network_policy *policy); /* Accepts a zeroed struct. */

#endif
