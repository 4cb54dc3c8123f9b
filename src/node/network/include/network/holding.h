/* Holds connections to frontends that have no backend yet, and finds the connections that are open
 * (docs/adr/0203). The kernel keeps the first packet of a held connection in a netfilter queue. A
 * released packet passes the rules again, including those of NetworkPolicies. Addresses and ports
 * are in host byte order. */
#ifndef SHOAL_NETWORK_HOLDING_H
#define SHOAL_NETWORK_HOLDING_H

#include "network/podnet.h"

/* The kernel drops further packets, and all packets while no process has the queue open. Their
 * senders retransmit them. */
#define HOLD_QUEUE_PACKETS_MAX 8192

struct hold_queue;

struct held_packet {
    uint32_t id;
    uint32_t source_ip, destination_ip;
    uint16_t source_port, destination_port;
    bool is_from_host;
};

/* Binds a free queue in the calling thread's network namespace. Fails with ERROR_UNSUPPORTED. */
int hold_queue_open(struct hold_queue **ret_queue, struct error *error);
/* Drops the packets that are still held. Accepts NULL. */
void hold_queue_close(struct hold_queue *queue);
/* Returns a descriptor that is readable while `hold_queue_receive` has work. */
int hold_queue_fd(const struct hold_queue *queue);
uint16_t hold_queue_number(const struct hold_queue *queue);
/* Reads one message without blocking. Returns true if it was a packet, which the caller must
 * release or drop. */
bool hold_queue_receive(struct hold_queue *queue, struct held_packet *ret_packet);
/* A released packet comes back with a new ID if its frontend is still held. The kernel may have
 * dropped the packet already, as it does when a base chain is deleted. */
void hold_queue_release(struct hold_queue *queue, uint32_t id);
void hold_queue_drop(struct hold_queue *queue, uint32_t id);

/* Sets the queue for `held` frontends, from the next full update on. Without one (0), they refuse
 * connections. */
void podnet_set_hold_queue(struct podnet *podnet, uint16_t number);
/* Fails with ERROR_UNSUPPORTED if the kernel rejected the rule for that queue. */
int podnet_check_holding(struct podnet *podnet, struct error *error);

struct active_destination {
    uint32_t ip;
    uint16_t port;
};
typedef bool destination_filter(void *context, struct active_destination destination);
/* Lists the wanted original destinations of the translated TCP connections that are open or have
 * closed in the last few seconds, sorted by port and without duplicates. A connection that has
 * carried no packet for an hour is assumed to have lost its client. Blocks while the kernel walks
 * its table. The caller frees the array, also after a failure. Fails if connection tracking is
 * unavailable, or the list is incomplete (ERROR_LIMIT). */
int podnet_active_destinations(destination_filter *is_wanted, void *context,
                               struct active_destination **ret_items, size_t *ret_count,
                               struct error *error);

#endif
