/* A minimal nf_tables client over raw netlink, for one IPv4 table at a time.
 *
 * A `struct nft` collects messages, and nft_commit() applies them as one atomic batch. Rules are
 * static. Only set and map elements change as pods and Services come and go, at a few microseconds
 * each regardless of set size. Sets use the type numbers of the `nft` program (nftables,
 * src/datatype.c), so that `nft list ruleset` can print them. The kernel interface is
 * linux/netfilter/nf_tables.h.
 *
 * Message size is asserted, so a rule must have a fixed number of expressions. Put user-supplied
 * lists in sets. nft_commit() fails if the batch is too large or the kernel rejects it.
 *
 *   nft_init(&nft, "shoal0");
 *   nft_table(&nft);
 *   nft_chain(&nft, &(struct nft_chain){.name = "forward", .type = "filter", ...});
 *   nft_rule_begin(&nft, "forward");
 *   nft_match_address(&nft, NFT_SOURCE, subnet, 24, true);
 *   nft_verdict(&nft, NF_DROP, NULL);
 *   nft_rule_end(&nft);
 *   nft_commit(&nft, socket, &error);
 *   nft_fini(&nft); */
#ifndef SHOAL_NETWORK_NFT_H
#define SHOAL_NETWORK_NFT_H

#include <stddef.h>
#include <stdint.h>

#include <netinet/in.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>

#include "base/buf.h"
#include "base/error.h"

struct nl_msg;
struct nl_sock;

#define NFT_KEY_BYTES_MAX    20
#define NFT_CHAIN_NAME_BYTES 24 /* For `jump` in `struct nft_element`, including the NUL. */

/* Key and data types, and the encoding that `nft` uses for concatenations. */
#define NFT_TYPE_ADDRESS       7u  /* ipv4_addr */
#define NFT_TYPE_PROTOCOL      12u /* inet_proto */
#define NFT_TYPE_PORT          13u /* inet_service */
#define NFT_TYPE_MARK          19u /* nft's "mark" type, used here for plain numbers. */
#define NFT_TYPE_LINK          20u /* iface_index */
#define NFT_TYPE_2(a, b)       ((a) << 6 | (b))
#define NFT_TYPE_3(a, b, c)    ((a) << 12 | (b) << 6 | (c))
#define NFT_TYPE_4(a, b, c, d) ((a) << 18 | (b) << 12 | (c) << 6 | (d))

struct nft {
    const char *table;
    struct buf messages;
    struct nl_msg *message; /* The message being built. */
    void *expressions;      /* The expression list of the open rule. */
    void *elements;         /* The element list of the open message. */
    int elements_type;
    char elements_set[32];
    size_t last_offset_bytes; /* Offset of the last message. */
    uint32_t sequence_first, sequence_next;
    uint32_t sets_count;
};

/* `table` must outlive `nft`. */
void nft_init(struct nft *nft, const char *table);
void nft_fini(struct nft *nft);
/* Sends the batch to a NETLINK_NETFILTER socket and clears it. Takes microseconds, or milliseconds
 * if the kernel loads modules. Fails with ERROR_UNSUPPORTED (missing kernel support), or with
 * ERROR_NOT_FOUND or ERROR_EXISTS for a table, chain, set or element. */
int nft_commit(struct nft *nft, struct nl_sock *socket, struct error *error);

/* ---- Objects */

/* Creates the table unless it exists. */
void nft_table(struct nft *nft);
/* Deletes the table and its contents, if it exists. */
void nft_table_delete(struct nft *nft);

struct nft_chain {
    const char *name;
    const char *type; /* "filter" or "nat", or NULL for a regular chain without a hook. */
    uint32_t hook;    /* Such as NF_INET_FORWARD. */
    int32_t priority;
};
/* Creates a chain whose policy is accept. */
void nft_chain(struct nft *nft, const struct nft_chain *chain);
/* Deletes all rules of a chain. */
void nft_chain_clear(struct nft *nft, const char *chain);
/* Deletes a chain with its rules. Nothing may jump to it. */
void nft_chain_delete(struct nft *nft, const char *chain);

struct nft_set {
    const char *name;
    uint32_t key_type;
    uint32_t key_bytes; /* Each part of a key is padded to 4 bytes. */
    uint32_t data_type; /* 0 for a set, nonzero for a map, NFT_DATA_VERDICT for a map of jumps. */
    uint32_t data_bytes;
    bool ranges;          /* An interval set, whose keys are range boundaries. */
    uint32_t dynamic_max; /* If nonzero, nft_update() adds up to this many elements. */
};
void nft_set(struct nft *nft, const struct nft_set *set);
/* No rule may use the set. */
void nft_set_delete(struct nft *nft, const char *set);

struct nft_element {
    const void *key;
    size_t key_bytes;
    const void *data; /* Maps only. */
    size_t data_bytes;
    const char *jump; /* The target chain, in a map of jumps. */
    bool range_end;   /* The key is the exclusive end of a range. */
};
void nft_element_add(struct nft *nft, const char *set, const struct nft_element *element);
/* Deletes an element. The commit fails with ERROR_NOT_FOUND if it does not exist. */
void nft_element_delete(struct nft *nft, const char *set, const struct nft_element *element);
/* Removes all elements. */
void nft_set_clear(struct nft *nft, const char *set);

/* Creates a named packet counter for nft_count(). */
void nft_counter(struct nft *nft, const char *name);
/* Reads a counter. `socket` must have no unread replies. Fails with ERROR_NOT_FOUND if the counter
 * or table does not exist. */
int nft_read_counter(struct nl_sock *socket, const char *table, const char *name,
                     uint64_t *ret_packets_count, struct error *error);

/* ---- Rules. Expressions are evaluated in order until one does not match. */

void nft_rule_begin(struct nft *nft, const char *chain);
void nft_rule_end(struct nft *nft);

enum nft_end { NFT_SOURCE, NFT_DESTINATION };

/* Load a packet field into `reg`, one of the 4-byte registers 0 to 15. */
void nft_load_address(struct nft *nft, enum nft_end end, uint32_t reg);
/* Clears the bits after the prefix, which has 1 to 32. */
void nft_load_subnet(struct nft *nft, enum nft_end end, uint8_t prefix_bits, uint32_t reg);
/* Works for TCP, UDP and SCTP. */
void nft_load_port(struct nft *nft, enum nft_end end, uint32_t reg);
void nft_load_protocol(struct nft *nft, uint32_t reg);
/* Loads the index of the input (NFT_SOURCE) or output interface, in host byte order. */
void nft_load_link(struct nft *nft, enum nft_end end, uint32_t reg);
/* Load the connection's destination before NAT. */
void nft_load_original_address(struct nft *nft, uint32_t reg);
void nft_load_original_port(struct nft *nft, uint32_t reg);
void nft_load_value(struct nft *nft, const void *value, size_t size_bytes, uint32_t reg);

/* Load a number in [offset, offset + count), at random or from a hash of the value in `reg`.
 * Hashing requires a `count` of at least 2. */
void nft_load_random(struct nft *nft, uint32_t count, uint32_t offset, uint32_t reg);
void nft_hash(struct nft *nft, uint32_t count, uint32_t offset, uint32_t reg);

/* Matches an address inside or outside a subnet, given in host byte order. */
void nft_match_address(struct nft *nft, enum nft_end end, uint32_t network, uint8_t prefix_bits,
                       bool inside);
/* Matches an inclusive address range, given in host byte order. */
void nft_match_addresses(struct nft *nft, enum nft_end end, uint32_t first, uint32_t last);
/* Matches a TCP, UDP or SCTP destination port. */
void nft_match_port(struct nft *nft, uint8_t protocol, uint16_t port);
void nft_match_ports(struct nft *nft, uint8_t protocol, uint16_t first, uint16_t last);
void nft_match_protocol(struct nft *nft, uint8_t protocol);
/* Matches TCP segments with the SYN flag. */
void nft_match_syn(struct nft *nft);
/* Matches a prefix of the input interface name. */
void nft_match_input(struct nft *nft, const char *name_prefix);
/* Matches every input interface except the one with this exact name. */
void nft_match_other_input(struct nft *nft, const char *name);
/* Matches the type of the input interface, such as "bridge". */
void nft_match_input_kind(struct nft *nft, const char *kind);
/* Matches a prefix of the output interface name. */
void nft_match_output_prefix(struct nft *nft, const char *name_prefix);
/* Matches the exact output interface name. */
void nft_match_output(struct nft *nft, const char *name);
/* Matches packets from addresses that the host routes to the interface `name`, unless they arrived
 * on it. */
void nft_match_bypass(struct nft *nft, const char *name);
/* Matches packets that arrived on the interface that leads to their source (RFC 3704 2.2). */
void nft_match_reverse_path(struct nft *nft);
/* Matches addresses that are local to the host. */
void nft_match_local(struct nft *nft, enum nft_end end);
/* Match any of `bits` in the conntrack state (NF_CT_STATE_BIT), status (IPS_*) or mark. */
void nft_match_state(struct nft *nft, uint32_t bits);
void nft_match_status(struct nft *nft, uint32_t bits);
void nft_match_mark(struct nft *nft, uint32_t bits);
/* Matches if the key that starts at `reg` is in the set. If `inside` is false, the match is
 * inverted. */
void nft_match_set(struct nft *nft, const char *set, uint32_t reg, bool inside);
/* Looks up the key at `reg` in a map and loads its value at `data_reg`. */
void nft_lookup(struct nft *nft, const char *map, uint32_t reg, uint32_t data_reg);
/* Looks up the key at `reg` in a map of jumps, and takes the jump. */
void nft_lookup_verdict(struct nft *nft, const char *map, uint32_t reg);
/* Adds the key at `reg` to a dynamic set, or restarts its timeout. Does not match if the set is
 * full. */
void nft_update(struct nft *nft, const char *set, uint32_t reg, uint32_t timeout_s);

/* Lowers the maximum segment size of a TCP SYN to what the routes to both ends carry. */
void nft_clamp_mss(struct nft *nft);

/* Overwrites an address of this packet only, without NAT. `ip` is in host byte order. */
void nft_write_address(struct nft *nft, enum nft_end which, uint32_t ip);

/* Counts the packets that reach this point in the rule. */
void nft_count(struct nft *nft, const char *counter);

/* Applies DNAT to the address and port in the registers. */
void nft_translate_destination(struct nft *nft, uint32_t address_reg, uint32_t port_reg);
void nft_translate_destination_address(struct nft *nft, uint32_t address_reg); /* Keeps the port. */
void nft_translate_source(struct nft *nft, uint32_t address_reg);
/* Masquerades with a source port in the given range (2 bytes each, in network byte order). */
void nft_masquerade(struct nft *nft, uint32_t first_port_reg, uint32_t last_port_reg);
/* Rejects the packet with a TCP reset or an ICMP error. Valid only in filter chains. */
void nft_reject(struct nft *nft, bool tcp);
/* `verdict` is NF_ACCEPT, NF_DROP, NFT_RETURN, or NFT_JUMP to `chain`. */
void nft_verdict(struct nft *nft, int verdict, const char *chain);
/* Passes the packet to a netfilter queue. Some kernels have only the target of iptables for that
 * (xt_NFQUEUE, through nft_compat). */
void nft_queue(struct nft *nft, uint16_t number, bool uses_xtables);
/* Sets `bits` in the conntrack mark, and keeps its other bits. */
void nft_mark_connection(struct nft *nft, uint32_t bits);

#endif
