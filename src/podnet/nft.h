/*
 * nf_tables over raw netlink: one table of IPv4 rules, changed atomically.
 *
 * Messages are gathered in a struct nft and sent as one batch by nft_commit: all of them count, or
 * none. Rules are fixed; what changes while pods and services come and go are the elements of sets
 * and maps, of which one costs a few microseconds whatever the size. Sets are declared with the
 * type numbers of the `nft` program (nftables, src/datatype.c), so that `nft list ruleset` reads
 * well. Kernel interface: linux/netfilter/nf_tables.h. The size of one message is asserted, so a
 * rule must have a fixed number of expressions: a list from an object belongs in a set. A batch
 * that is too large, or that the kernel rejects, is an error of nft_commit.
 *
 *     nft_init(&nft, "shoal0");
 *     nft_table(&nft);
 *     nft_chain(&nft, &(struct nft_chain){.name = "forward", .type = "filter", ...});
 *     nft_rule_begin(&nft, "forward");
 *     nft_match_address(&nft, NFT_SOURCE, subnet, 24, true);
 *     nft_verdict(&nft, NF_DROP, NULL);
 *     nft_rule_end(&nft);
 *     nft_commit(&nft, socket, &error);
 *     nft_fini(&nft);
 */
#ifndef SHOAL_PODNET_NFT_H
#define SHOAL_PODNET_NFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <netinet/in.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>

#include "base/buf.h"
#include "base/error.h"

struct nl_msg;
struct nl_sock;

#define NFT_KEY_BYTES_MAX 16

/* Types of keys and data, and how `nft` writes several of them after each other. */
#define NFT_TYPE_ADDRESS       7u  /* ipv4_addr */
#define NFT_TYPE_PROTOCOL      12u /* inet_proto */
#define NFT_TYPE_PORT          13u /* inet_service */
#define NFT_TYPE_MARK          19u /* mark: a number */
#define NFT_TYPE_2(a, b)       ((a) << 6 | (b))
#define NFT_TYPE_3(a, b, c)    ((a) << 12 | (b) << 6 | (c))
#define NFT_TYPE_4(a, b, c, d) ((a) << 18 | (b) << 12 | (c) << 6 | (d))

struct nft {
    const char *table;
    struct buf messages;
    struct nl_msg *message; /* under construction */
    void *expressions;      /* of the rule under construction */
    void *elements;         /* of the message under construction, which takes more of them */
    int elements_type;
    char elements_set[32];
    size_t last_offset_bytes; /* of the message added last */
    uint32_t sequence_first, sequence_next;
    uint32_t sets_count;
};

/* Keeps `table`. */
void nft_init(struct nft *nft, const char *table);
void nft_fini(struct nft *nft);
/* Sends what was gathered to a socket connected to NETLINK_NETFILTER, and forgets it. Blocks for
 * the time the kernel needs: microseconds, or milliseconds when modules are loaded.
 * ERROR_UNSUPPORTED: the kernel has no nf_tables, or lacks a part that a rule needs.
 * ERROR_NOT_FOUND, ERROR_EXISTS: of a table, chain, set or element. */
int nft_commit(struct nft *nft, struct nl_sock *socket, struct error *error);

/* ---- objects */

/* Makes it, if it is not there. */
void nft_table(struct nft *nft);
/* With all that is in it. */
void nft_table_delete(struct nft *nft);

struct nft_chain {
    const char *name;
    const char *type; /* "filter", "nat"; NULL: only jumped to, and `hook`, `priority` count not */
    uint32_t hook;    /* NF_INET_FORWARD etc. */
    int32_t priority;
};
/* The policy is to accept. */
void nft_chain(struct nft *nft, const struct nft_chain *chain);

struct nft_set {
    const char *name;
    uint32_t key_type;
    uint32_t key_bytes; /* each part of a key takes a multiple of 4 */
    uint32_t data_type; /* 0: a set, else a map */
    uint32_t data_bytes;
    bool ranges; /* keys are the beginnings and ends of ranges */
};
void nft_set(struct nft *nft, const struct nft_set *set);

struct nft_element {
    const void *key;
    size_t key_bytes;
    const void *data; /* of a map */
    size_t data_bytes;
    bool range_end; /* the first key behind a range */
};
void nft_element_add(struct nft *nft, const char *set, const struct nft_element *element);
/* ERROR_NOT_FOUND when it is not there. */
void nft_element_delete(struct nft *nft, const char *set, const struct nft_element *element);
/* Removes all elements. */
void nft_set_clear(struct nft *nft, const char *set);

/* Counts packets; nft_count refers to it. */
void nft_counter(struct nft *nft, const char *name);
/* On a socket without unread answers. ERROR_NOT_FOUND: there is no such counter or table. */
int nft_read_counter(struct nl_sock *socket, const char *table, const char *name,
                     uint64_t *ret_packets_count, struct error *error);

/* ---- rules: expressions are evaluated in the order in which they are added; one that does not
 * match ends the rule */

void nft_rule_begin(struct nft *nft, const char *chain);
void nft_rule_end(struct nft *nft);

enum nft_end { NFT_SOURCE, NFT_DESTINATION };

/* Registers are numbered by 4 bytes, 0 to 15. */
void nft_load_address(struct nft *nft, enum nft_end end, uint32_t reg);
void nft_load_port(struct nft *nft, enum nft_end end, uint32_t reg); /* of TCP, UDP, SCTP */
void nft_load_protocol(struct nft *nft, uint32_t reg);
/* What the connection's first packet had before it was translated. */
void nft_load_original_address(struct nft *nft, uint32_t reg);
void nft_load_original_port(struct nft *nft, uint32_t reg);
void nft_load_value(struct nft *nft, const void *value, size_t size_bytes, uint32_t reg);

/* A number from `offset` to `offset + count - 1`: at random, or always the same for a source
 * address. `count` is at least 2 for the second. */
void nft_load_random(struct nft *nft, uint32_t count, uint32_t offset, uint32_t reg);
void nft_load_source_hash(struct nft *nft, uint32_t count, uint32_t offset, uint32_t reg);

/* The address is in the subnet, or is not. Host order. */
void nft_match_address(struct nft *nft, enum nft_end end, uint32_t network, uint8_t prefix_bits,
                       bool inside);
/* The address is in the range, which includes both ends. Host order. */
void nft_match_addresses(struct nft *nft, enum nft_end end, uint32_t first, uint32_t last);
/* The destination is this port of IPPROTO_TCP, _UDP or _SCTP. */
void nft_match_port(struct nft *nft, uint8_t protocol, uint16_t port);
void nft_match_ports(struct nft *nft, uint8_t protocol, uint16_t first, uint16_t last);
void nft_match_protocol(struct nft *nft, uint8_t protocol);
/* The interface that the packet came in by has a name that begins so. */
void nft_match_input(struct nft *nft, const char *name_prefix);
/* The interface that it leaves by has exactly this name. */
void nft_match_output(struct nft *nft, const char *name);
/* The destination is an address of this machine. */
void nft_match_local_destination(struct nft *nft);
/* Any of these bits is set: of the connection's state (NF_CT_STATE_BIT), or status (IPS_...). */
void nft_match_state(struct nft *nft, uint32_t bits);
void nft_match_status(struct nft *nft, uint32_t bits);
/* What stands in the registers from `reg` on is a key of the set, or is not. */
void nft_match_set(struct nft *nft, const char *set, uint32_t reg, bool inside);
/* The same of a map, whose data go to the registers from `data_reg` on. */
void nft_look_up(struct nft *nft, const char *map, uint32_t reg, uint32_t data_reg);

/* Counts the packets that come so far in the rule. */
void nft_count(struct nft *nft, const char *counter);

/* Changes the destination to the address, and port, in the registers. */
void nft_translate_destination(struct nft *nft, uint32_t address_reg, uint32_t port_reg);
void nft_translate_source(struct nft *nft, uint32_t address_reg);
/* Changes the source to the address of the interface that the packet leaves by, and a port of that
 * range (two bytes each, in network order). */
void nft_masquerade(struct nft *nft, uint32_t first_port_reg, uint32_t last_port_reg);
/* Answers that nobody listens there: to TCP by a reset, else by ICMP. In chains of filters. */
void nft_refuse(struct nft *nft, bool tcp);
/* NF_ACCEPT, NF_DROP, NFT_RETURN, or NFT_JUMP to `chain`. */
void nft_verdict(struct nft *nft, int verdict, const char *chain);

#endif
