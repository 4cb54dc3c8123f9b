/* Sets up the node's pod network and connects it to the runtime. */
#ifndef SHOAL_AGENT_NETWORK_POD_NETWORK_H
#define SHOAL_AGENT_NETWORK_POD_NETWORK_H

#include "network/podnet.h"
#include "runtime/runtime.h"
#include "src/agent/addresses/subnet.h"

/* Derives the name of the gateway device and the nftables table from the data directory, so that
 * several agents can share a host. */
void network_name(const char *data_dir, char name[static PODNET_NAME_BYTES_MAX]);

void network_init(struct agent *agent);
int network_open(struct agent *agent, struct error *error);
/* Returns the network callbacks for the runtime. */
struct runtime_network network_of_runtime(struct agent *agent);
const struct subnet *network_pod_subnet(const struct agent *agent);
/* Call it before pods_close(). */
void network_close(struct agent *agent);
void network_free(struct agent *agent);

#endif
