/* Chooses a new cluster's Service range. The range is stored in the last bytes of the cluster ID,
 * so every token, data directory and backup has it (docs/adr/0155). */
#ifndef SHOAL_AGENT_ADDRESSES_SERVICE_RANGE_H
#define SHOAL_AGENT_ADDRESSES_SERVICE_RANGE_H

#include "model/decode/service_range.h"
#include "seal/cluster.h"

struct agent;

/* Writes --service-cidr, or else a range that the host does not use, into a new cluster ID. Fails
 * if the options conflict with each other or with the host's networks. */
int service_range_choose(const struct agent *agent,
                         uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES], struct error *error);
struct number_range service_range_of(const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES]);
/* Fails if --service-cidr or --pod-cidr conflicts with the cluster's range. */
int service_range_check(const struct agent *agent, struct number_range range, struct error *error);

#endif
