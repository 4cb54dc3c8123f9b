/* Address conflict detection (RFC 5227) for one floating address: decides when this node probes,
 * adds, announces and removes it. Performs no I/O.
 *
 * A node adds an address only if nobody responds to its probes, or if the response comes from a
 * peer, which gives the address up when it sees the announcement. So nodes on one link do not share
 * an address for long, even if they disagree about who is alive. The RFC's delays add up to several
 * seconds, which a failover cannot afford; those used here assume a LAN (docs/adr/0086). */
#ifndef SHOAL_NETWORK_ADDRESS_CONFLICT_DETECTION_H
#define SHOAL_NETWORK_ADDRESS_CONFLICT_DETECTION_H

#include "base/time.h"
#include "network/floating_addresses.h"

/* The lifetime of an address in the kernel. It bounds the outage after an agent hangs, and should
 * outlast the restart of one that crashed. */
#define ACD_LIFETIME_S 2
/* The lifetime that a stopping agent leaves for the next one. */
#define ACD_RESTART_LIFETIME_S 10

enum acd_goal {
    ACD_RELEASE,   /* No node should hold the address. */
    ACD_HAND_OVER, /* Another node should. This one serves until that node announces it. */
    ACD_HOLD,
};

/* Flags, to be performed in this order. */
enum acd_action {
    ACD_ADD = 1 << 0, /* Add or renew the address, for ACD_LIFETIME_S. */
    ACD_REMOVE = 1 << 1,
    ACD_PROBE = 1 << 2,
    ACD_ANNOUNCE = 1 << 3,
};

/* All zero for an address that this node neither holds nor wants. */
struct acd {
    enum acd_goal goal;
    bool is_held;
    uint32_t sent_count; /* Probes since the last response or, if held, packets since then. */
    boot_ms_t send_boot_ms, renewed_boot_ms;
    boot_ms_t hand_over_boot_ms; /* When a handover times out. */
    boot_ms_t contested_boot_ms; /* Since when another host has responded; 0 if none does. */
    uint8_t other_mac[PODNET_MAC_BYTES];
};

/* Starts with an address that a previous agent left in the kernel. */
void acd_adopt(struct acd *acd, boot_ms_t now_boot_ms);
/* Sets the goal and returns the actions that are due. Call it again at `acd_deadline`. */
unsigned int acd_tick(struct acd *acd, enum acd_goal goal, boot_ms_t now_boot_ms);
boot_ms_t acd_deadline(const struct acd *acd);
/* Handles a packet from another host that uses the address, and returns the actions. `random`
 * keeps two nodes that collided from retrying at the same time. */
unsigned int acd_receive(struct acd *acd, const struct arp_sighting *sighting, bool is_from_peer,
                         uint32_t random, boot_ms_t now_boot_ms);
/* Returns true if `other_mac` has kept this node from the address for longer than a node whose
 * agent has stopped could. */
bool acd_is_in_conflict(const struct acd *acd, boot_ms_t now_boot_ms);

#endif
