/* The subnet of this node's pods: choosing and keeping it. */
#ifndef SHOAL_LOOP_SUBNET_H
#define SHOAL_LOOP_SUBNET_H

#include <stdbool.h>
#include <stdint.h>

#include "base/address.h"
#include "base/buf.h"

struct agent;

struct subnet {
    struct address network; /* IPv4 */
    uint8_t prefix_bits;    /* 0: none */
};

/* Fails if --pod-cidr is malformed, or overlaps the Service range or a network of the machine. */
int subnet_check_given(const struct agent *agent, struct error *error);
/* As the user gave it, as it was kept on disk, or a new one. */
int subnet_open(const struct agent *agent, struct subnet *ret_subnet, struct error *error);
/* One that no member has. */
void subnet_choose(const struct agent *agent, struct subnet *ret_subnet);
/* For the next start. */
void subnet_keep(const struct agent *agent, const struct subnet *subnet);

/* To and from `pod_subnet` of a member record; false: it has none. */
struct bytes subnet_encode(const struct subnet *subnet, uint8_t storage[static 5]);
bool subnet_decode(struct bytes record, struct subnet *ret_subnet);
bool subnet_overlaps(const struct subnet *a, const struct subnet *b);

#endif
