/* The private state of network/: the pod network, Services, NetworkPolicies and floating
 * addresses. */
#ifndef SHOAL_AGENT_NETWORK_INTERNAL_H
#define SHOAL_AGENT_NETWORK_INTERNAL_H

#include <jansson.h>

#include "src/agent/addresses/subnet.h"

/* Objects and workloads to process per event loop iteration. This takes about 1 ms. */
#define SERVICES_STEPS_PER_ITERATION 500

struct network {
    struct subnet pod_subnet;
    /* These are NULL until opened, and stay NULL in safe mode. */
    struct network_watch *watch;
    struct peer_paths *paths;
    struct self_test *self_test;
    struct service_feed *services;
    struct on_demand *on_demand; /* Exists together with `services`. */
    struct policy_feed *policies;
    struct floating *floating;
    struct port_watch *ports;
    json_t *metadata_namespaces; /* As keys. See metadata_access.h. */
    struct address lost_address; /* The previous local address, which the host no longer has. */
    bool is_address_settled;     /* A peer has confirmed or changed the local address. */
};

#endif
