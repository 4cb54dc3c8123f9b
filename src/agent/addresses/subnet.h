/* Chooses and stores this node's pod subnet. */
#ifndef SHOAL_AGENT_ADDRESSES_SUBNET_H
#define SHOAL_AGENT_ADDRESSES_SUBNET_H

#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/ranges.h"

struct agent;

struct subnet {
    struct address network; /* IPv4 */
    uint8_t prefix_bits;    /* 0 if there is no subnet. */
};

/* Fails if --pod-cidr is malformed or overlaps a network of the host. */
int subnet_check_given(const struct agent *agent, struct error *error);
/* Fails if --pod-cidr overlaps the Service range. */
int subnet_check_range(const struct agent *agent, struct number_range range, struct error *error);
/* Gets the subnet from --pod-cidr or from disk, or chooses a new one. */
int subnet_open(const struct agent *agent, struct subnet *ret_subnet, struct error *error);
/* Chooses a subnet that contains no node, and that neither the host nor the cluster uses. */
void subnet_choose(const struct agent *agent, struct subnet *ret_subnet);
/* Saves the subnet for the next start. */
void subnet_save(const struct agent *agent, const struct subnet *subnet);

/* Convert to and from `pod_subnet` in a member record. Decoding returns false if there is no
 * subnet. */
struct bytes subnet_encode(const struct subnet *subnet, uint8_t storage[static 5]);
bool subnet_decode(struct bytes record, struct subnet *ret_subnet);
/* `range` must be a whole subnet. */
struct subnet subnet_of_range(struct number_range range);
bool subnet_overlaps(const struct subnet *a, const struct subnet *b);

#endif
