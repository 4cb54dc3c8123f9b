/* Finds the host's firewalls, and the commands that let Shoal's traffic through them. Shoal cannot
 * do that with its own rules, because no nftables table can override another table's drop. */
#ifndef SHOAL_NETWORK_FIREWALL_ADVICE_H
#define SHOAL_NETWORK_FIREWALL_ADVICE_H

#include "base/buf.h"

/* Flags for the traffic to allow. */
enum firewall_traffic {
    FIREWALL_FORWARDED = 1 << 0, /* From and to pods, and through Services. */
    FIREWALL_TO_NODE = 1 << 1,   /* From pods to the node's DNS server and its Services. */
    FIREWALL_TUNNELS = 1 << 2,   /* The UDP ports of VXLAN and WireGuard. */
};

#define FIREWALL_CHAINS_MAX 16
#define FIREWALL_NAME_BYTES 64

/* Another program's chain that can drop IPv4 packets. */
struct firewall_chain {
    const char *family; /* "ip" or "inet", or NULL for legacy iptables. */
    char table[FIREWALL_NAME_BYTES], name[FIREWALL_NAME_BYTES];
    bool is_forward; /* Otherwise it has the input hook. */
};
struct firewall_survey {
    struct firewall_chain chains[FIREWALL_CHAINS_MAX]; /* Any further ones are ignored. */
    size_t chains_count;
    bool has_ufw, has_docker;
};

/* Reads the rules of the calling thread's network namespace. Finds nothing if that fails. Can take
 * milliseconds. */
void firewall_survey_read(struct firewall_survey *ret_survey);
/* Appends one line of shell commands, or nothing if no firewall can affect `traffic`. */
void firewall_advise(const struct firewall_survey *survey, unsigned traffic, struct buf *commands);

#endif
