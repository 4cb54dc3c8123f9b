/* Floating addresses on this host: the kernel's addresses, and ARP (RFC 826).
 * network/address_conflict_detection.h decides when to use these functions. Addresses are IPv4, in
 * host byte order.
 *
 * Unlike the rest of the module, the functions that take a `struct podnet` do not wait for its
 * lock. Only one thread may call them, except for `podnet_read_host`. `podnet_capture_flows` is
 * like the rest of the module. */
#ifndef SHOAL_NETWORK_FLOATING_ADDRESSES_H
#define SHOAL_NETWORK_FLOATING_ADDRESSES_H

#include "network/podnet.h"

#define PODNET_MAC_BYTES 6

/* An IPv4 address of the host. */
struct podnet_address {
    uint32_t ip;
    uint8_t prefix_bits; /* 32 if the interface has no carrier or does not use ARP. */
    int index;           /* The interface. */
    uint8_t mac[PODNET_MAC_BYTES];
    uint32_t router;  /* The interface's default gateway; 0 if it has none. */
    bool is_floating; /* Added by `podnet_hold_address`, possibly in an earlier process. */
};

struct podnet_host {
    struct podnet_address *addresses;
    size_t addresses_count;
    uint8_t (*macs)[PODNET_MAC_BYTES]; /* Of all interfaces. */
    size_t macs_count;
};

/* Lists the host's addresses. Takes milliseconds with hundreds of pods or thousands of routes. */
int podnet_read_host(const struct podnet *podnet, struct podnet_host *ret_host,
                     struct error *error);
void podnet_host_fini(struct podnet_host *host); /* Accepts a zeroed struct. */

/* Adds `ip` to the interface, or renews it. The kernel removes it after `lifetime_s`, so it does
 * not outlive an agent that is killed or hangs. */
int podnet_hold_address(struct podnet *podnet, int index, uint32_t ip, uint32_t lifetime_s,
                        struct error *error);
/* Call after the host has gained an address. Makes the UDP flows that it has already seen for that
 * address reach their frontend or host port. Walks the kernel's connection table. */
void podnet_capture_flows(struct podnet *podnet);
/* Succeeds if the address or the interface is gone. */
int podnet_drop_address(struct podnet *podnet, int index, uint32_t ip, struct error *error);

/* Returns true if a name from getifaddrs(3) is the label of a floating address. */
bool podnet_is_floating_label(const char *name);
/* Returns `ip`, unless it is a floating address on this host. For one of those, returns the host's
 * own address in the same subnet, or 0 if it has none. */
uint32_t podnet_own_address(uint32_t ip);

/* Returns a non-blocking socket for ARP, or -1. It receives nothing until `arp_listen`. */
int arp_open(struct error *error);
/* Selects the interfaces to receive from, at most ARP_LINKS_MAX. The kernel filters out the rest,
 * so that pods cannot flood the socket. */
#define ARP_LINKS_MAX 16
int arp_listen(int fd, const int *indexes, size_t indexes_count, struct error *error);

/* Broadcast a probe or an announcement (RFC 5227 2.1.1 and 2.3) on the interface of `link`. */
int arp_probe(int fd, const struct podnet_address *link, uint32_t ip, struct error *error);
int arp_announce(int fd, const struct podnet_address *link, uint32_t ip, struct error *error);

/* Evidence that a host uses an address. */
struct arp_sighting {
    uint32_t ip; /* 0 if the packet is no such evidence. */
    int index;
    uint8_t mac[PODNET_MAC_BYTES];
    bool is_announcement;
};
/* Reads one packet. Returns false if there is none. */
bool arp_receive(int fd, struct arp_sighting *ret_sighting);

#endif
