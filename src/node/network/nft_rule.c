/* Builds nf_tables rules. Each function adds one expression, or the few that a match needs. */
#include <endian.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <string.h>

#include <linux/netfilter/nf_conntrack_tuple_common.h>
#include <linux/netfilter/nf_nat.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/xt_NFQUEUE.h>
#include <linux/rtnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include "base/assert.h"
#include "src/node/network/nft_internal.h"

#define REG_COUNT 16u
/* Scratch register for matches that load and compare a value themselves. */
#define REG_SCRATCH 15u
/* The offset of the 32-bit word in a TCP header whose second byte holds the flags. */
#define TCP_FLAGS_WORD_AT 12

static uint32_t register_number(uint32_t reg)
{
    ASSERT(reg < REG_COUNT);
    return NFT_REG32_00 + reg;
}

void nft_rule_begin(struct nft *nft, const char *chain)
{
    nft_begin(nft, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
    nft_put_text(nft->message, NFTA_RULE_TABLE, nft->table);
    nft_put_text(nft->message, NFTA_RULE_CHAIN, chain);
    nft->expressions = nft_nest(nft->message, NFTA_RULE_EXPRESSIONS);
}

void nft_rule_end(struct nft *nft)
{
    nft_unnest(nft->message, nft->expressions);
    nft->expressions = NULL;
    nft_end(nft);
}

struct expression {
    void *element, *data;
};

static struct expression begin(struct nft *nft, const char *name)
{
    struct expression expression;
    ASSERT(nft->expressions != NULL);
    expression.element = nft_nest(nft->message, NFTA_LIST_ELEM);
    nft_put_text(nft->message, NFTA_EXPR_NAME, name);
    expression.data = nft_nest(nft->message, NFTA_EXPR_DATA);
    return expression;
}

static void end(struct nft *nft, struct expression expression)
{
    nft_unnest(nft->message, expression.data);
    nft_unnest(nft->message, expression.element);
}

/* ---- Loading registers */

static void load_payload(struct nft *nft, uint32_t base, uint32_t offset_bytes, uint32_t size_bytes,
                         uint32_t reg)
{
    struct expression expression = begin(nft, "payload");
    nft_put_u32(nft->message, NFTA_PAYLOAD_DREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_PAYLOAD_BASE, base);
    nft_put_u32(nft->message, NFTA_PAYLOAD_OFFSET, offset_bytes);
    nft_put_u32(nft->message, NFTA_PAYLOAD_LEN, size_bytes);
    end(nft, expression);
}

static void load_meta(struct nft *nft, uint32_t key, uint32_t reg)
{
    struct expression expression = begin(nft, "meta");
    nft_put_u32(nft->message, NFTA_META_KEY, key);
    nft_put_u32(nft->message, NFTA_META_DREG, register_number(reg));
    end(nft, expression);
}

void nft_load_address(struct nft *nft, enum nft_end of, uint32_t reg)
{
    load_payload(nft, NFT_PAYLOAD_NETWORK_HEADER,
                 of == NFT_SOURCE ? offsetof(struct iphdr, saddr) : offsetof(struct iphdr, daddr),
                 4, reg);
}

void nft_load_port(struct nft *nft, enum nft_end of, uint32_t reg)
{
    load_payload(nft, NFT_PAYLOAD_TRANSPORT_HEADER, of == NFT_SOURCE ? 0 : 2, 2, reg);
}

void nft_load_protocol(struct nft *nft, uint32_t reg)
{
    load_meta(nft, NFT_META_L4PROTO, reg);
}

void nft_load_link(struct nft *nft, enum nft_end of, uint32_t reg)
{
    load_meta(nft, of == NFT_SOURCE ? NFT_META_IIF : NFT_META_OIF, reg);
}

static void load_original(struct nft *nft, uint32_t key, uint32_t reg)
{
    struct expression expression = begin(nft, "ct");
    nft_put_u32(nft->message, NFTA_CT_KEY, key);
    nft_put_u32(nft->message, NFTA_CT_DREG, register_number(reg));
    ASSERT(nla_put_u8(nft->message, NFTA_CT_DIRECTION, IP_CT_DIR_ORIGINAL) == 0);
    end(nft, expression);
}

void nft_load_original_address(struct nft *nft, uint32_t reg)
{
    load_original(nft, NFT_CT_DST_IP, reg);
}

void nft_load_original_port(struct nft *nft, uint32_t reg)
{
    load_original(nft, NFT_CT_PROTO_DST, reg);
}

void nft_load_value(struct nft *nft, const void *value, size_t size_bytes, uint32_t reg)
{
    struct expression expression = begin(nft, "immediate");
    nft_put_u32(nft->message, NFTA_IMMEDIATE_DREG, register_number(reg));
    nft_put_data(nft->message, NFTA_IMMEDIATE_DATA, value, size_bytes);
    end(nft, expression);
}

void nft_load_random(struct nft *nft, uint32_t count, uint32_t offset, uint32_t reg)
{
    struct expression expression = begin(nft, "numgen");
    nft_put_u32(nft->message, NFTA_NG_DREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_NG_MODULUS, count);
    nft_put_u32(nft->message, NFTA_NG_TYPE, NFT_NG_RANDOM);
    nft_put_u32(nft->message, NFTA_NG_OFFSET, offset);
    end(nft, expression);
}

void nft_hash(struct nft *nft, uint32_t count, uint32_t offset, uint32_t reg)
{
    struct expression expression = begin(nft, "hash");
    nft_put_u32(nft->message, NFTA_HASH_TYPE, NFT_HASH_JENKINS);
    nft_put_u32(nft->message, NFTA_HASH_SREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_HASH_LEN, 4);
    nft_put_u32(nft->message, NFTA_HASH_DREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_HASH_MODULUS, count);
    /* With a fixed seed, every node hashes a client to the same backend. */
    nft_put_u32(nft->message, NFTA_HASH_SEED, 0);
    nft_put_u32(nft->message, NFTA_HASH_OFFSET, offset);
    end(nft, expression);
}

/* ---- Matches */

static void compare(struct nft *nft, uint32_t operation, const void *value, size_t size_bytes)
{
    struct expression expression = begin(nft, "cmp");
    nft_put_u32(nft->message, NFTA_CMP_SREG, register_number(REG_SCRATCH));
    nft_put_u32(nft->message, NFTA_CMP_OP, operation);
    nft_put_data(nft->message, NFTA_CMP_DATA, value, size_bytes);
    end(nft, expression);
}

/* Computes (value & bits) ^ flipped_bits. */
static void bitwise(struct nft *nft, uint32_t reg, uint32_t bits, uint32_t flipped_bits)
{
    struct expression expression = begin(nft, "bitwise");
    nft_put_u32(nft->message, NFTA_BITWISE_SREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_BITWISE_DREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_BITWISE_LEN, sizeof(bits));
    nft_put_data(nft->message, NFTA_BITWISE_MASK, &bits, sizeof(bits));
    nft_put_data(nft->message, NFTA_BITWISE_XOR, &flipped_bits, sizeof(flipped_bits));
    end(nft, expression);
}

static void mask(struct nft *nft, uint32_t bits)
{
    bitwise(nft, REG_SCRATCH, bits, 0);
}

void nft_load_subnet(struct nft *nft, enum nft_end of, uint8_t prefix_bits, uint32_t reg)
{
    ASSERT(prefix_bits >= 1 && prefix_bits <= 32);
    nft_load_address(nft, of, reg);
    if (prefix_bits < 32)
        bitwise(nft, reg, htonl(UINT32_MAX << (32 - prefix_bits)), 0);
}

void nft_match_address(struct nft *nft, enum nft_end of, uint32_t network, uint8_t prefix_bits,
                       bool inside)
{
    uint32_t value = htonl(network);
    nft_load_subnet(nft, of, prefix_bits, REG_SCRATCH);
    compare(nft, inside ? NFT_CMP_EQ : NFT_CMP_NEQ, &value, sizeof(value));
}

void nft_match_addresses(struct nft *nft, enum nft_end of, uint32_t first, uint32_t last)
{
    const uint32_t values[] = {htonl(first), htonl(last)};
    nft_load_address(nft, of, REG_SCRATCH);
    compare(nft, first == last ? NFT_CMP_EQ : NFT_CMP_GTE, &values[0], sizeof(values[0]));
    if (first != last)
        compare(nft, NFT_CMP_LTE, &values[1], sizeof(values[1]));
}

void nft_match_protocol(struct nft *nft, uint8_t protocol)
{
    nft_load_protocol(nft, REG_SCRATCH);
    compare(nft, NFT_CMP_EQ, &protocol, sizeof(protocol));
}

void nft_match_port(struct nft *nft, uint8_t protocol, uint16_t port)
{
    nft_match_ports(nft, protocol, port, port);
}

void nft_match_ports(struct nft *nft, uint8_t protocol, uint16_t first, uint16_t last)
{
    const uint16_t values[] = {htons(first), htons(last)};
    nft_match_protocol(nft, protocol);
    nft_load_port(nft, NFT_DESTINATION, REG_SCRATCH);
    compare(nft, first == last ? NFT_CMP_EQ : NFT_CMP_GTE, &values[0], sizeof(values[0]));
    if (first != last)
        compare(nft, NFT_CMP_LTE, &values[1], sizeof(values[1]));
}

/* Compares the start of a name, or all of it if `is_exact`. The name is in register 0, because its
 * 16 bytes do not fit in the scratch register. */
static void compare_name(struct nft *nft, uint32_t operation, const char *name, bool is_exact)
{
    char padded[16] = ""; /* Pad with zeros, because an exact match compares all 16 bytes. */
    ASSERT(strlen(name) < sizeof(padded));
    memcpy(padded, name, strlen(name));
    struct expression expression = begin(nft, "cmp");
    nft_put_u32(nft->message, NFTA_CMP_SREG, register_number(0));
    nft_put_u32(nft->message, NFTA_CMP_OP, operation);
    nft_put_data(nft->message, NFTA_CMP_DATA, padded, is_exact ? sizeof(padded) : strlen(name));
    end(nft, expression);
}

static void match_name(struct nft *nft, uint32_t key, const char *name, bool is_exact)
{
    load_meta(nft, key, 0);
    compare_name(nft, NFT_CMP_EQ, name, is_exact);
}

void nft_match_input(struct nft *nft, const char *name_prefix)
{
    match_name(nft, NFT_META_IIFNAME, name_prefix, false);
}

void nft_match_other_input(struct nft *nft, const char *name)
{
    load_meta(nft, NFT_META_IIFNAME, 0);
    compare_name(nft, NFT_CMP_NEQ, name, true);
}

void nft_match_input_kind(struct nft *nft, const char *kind)
{
    match_name(nft, NFT_META_IIFKIND, kind, true);
}

void nft_match_output_prefix(struct nft *nft, const char *name_prefix)
{
    match_name(nft, NFT_META_OIFNAME, name_prefix, false);
}

void nft_match_output(struct nft *nft, const char *name)
{
    match_name(nft, NFT_META_OIFNAME, name, true);
}

void nft_match_bypass(struct nft *nft, const char *name)
{
    nft_match_other_input(nft, name);
    struct expression expression = begin(nft, "fib");
    nft_put_u32(nft->message, NFTA_FIB_FLAGS, NFTA_FIB_F_SADDR);
    nft_put_u32(nft->message, NFTA_FIB_RESULT, NFT_FIB_RESULT_OIFNAME);
    nft_put_u32(nft->message, NFTA_FIB_DREG, register_number(0));
    end(nft, expression);
    compare_name(nft, NFT_CMP_EQ, name, true);
}

void nft_match_reverse_path(struct nft *nft)
{
    struct expression expression = begin(nft, "fib");
    nft_put_u32(nft->message, NFTA_FIB_FLAGS, NFTA_FIB_F_SADDR | NFTA_FIB_F_IIF);
    nft_put_u32(nft->message, NFTA_FIB_RESULT, NFT_FIB_RESULT_OIF);
    nft_put_u32(nft->message, NFTA_FIB_DREG, register_number(REG_SCRATCH));
    end(nft, expression);
    compare(nft, NFT_CMP_NEQ, &(uint32_t){0}, sizeof(uint32_t));
}

void nft_match_local(struct nft *nft, enum nft_end of)
{
    const uint32_t local = RTN_LOCAL;
    struct expression expression = begin(nft, "fib");
    nft_put_u32(nft->message, NFTA_FIB_FLAGS,
                of == NFT_SOURCE ? NFTA_FIB_F_SADDR : NFTA_FIB_F_DADDR);
    nft_put_u32(nft->message, NFTA_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
    nft_put_u32(nft->message, NFTA_FIB_DREG, register_number(REG_SCRATCH));
    end(nft, expression);
    compare(nft, NFT_CMP_EQ, &local, sizeof(local));
}

static void load_connection(struct nft *nft, uint32_t key)
{
    struct expression expression = begin(nft, "ct");
    nft_put_u32(nft->message, NFTA_CT_KEY, key);
    nft_put_u32(nft->message, NFTA_CT_DREG, register_number(REG_SCRATCH));
    end(nft, expression);
}

static void match_connection(struct nft *nft, uint32_t key, uint32_t bits)
{
    const uint32_t none = 0;
    load_connection(nft, key);
    mask(nft, bits);
    compare(nft, NFT_CMP_NEQ, &none, sizeof(none));
}

void nft_match_state(struct nft *nft, uint32_t bits)
{
    match_connection(nft, NFT_CT_STATE, bits);
}

void nft_match_status(struct nft *nft, uint32_t bits)
{
    match_connection(nft, NFT_CT_STATUS, bits);
}

void nft_match_mark(struct nft *nft, uint32_t bits)
{
    match_connection(nft, NFT_CT_MARK, bits);
}

void nft_match_set(struct nft *nft, const char *set, uint32_t reg, bool inside)
{
    struct expression expression = begin(nft, "lookup");
    nft_put_text(nft->message, NFTA_LOOKUP_SET, set);
    nft_put_u32(nft->message, NFTA_LOOKUP_SREG, register_number(reg));
    if (!inside)
        nft_put_u32(nft->message, NFTA_LOOKUP_FLAGS, NFT_LOOKUP_F_INV);
    end(nft, expression);
}

void nft_lookup(struct nft *nft, const char *map, uint32_t reg, uint32_t data_reg)
{
    struct expression expression = begin(nft, "lookup");
    nft_put_text(nft->message, NFTA_LOOKUP_SET, map);
    nft_put_u32(nft->message, NFTA_LOOKUP_SREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_LOOKUP_DREG, register_number(data_reg));
    end(nft, expression);
}

void nft_lookup_verdict(struct nft *nft, const char *map, uint32_t reg)
{
    struct expression expression = begin(nft, "lookup");
    nft_put_text(nft->message, NFTA_LOOKUP_SET, map);
    nft_put_u32(nft->message, NFTA_LOOKUP_SREG, register_number(reg));
    nft_put_u32(nft->message, NFTA_LOOKUP_DREG, NFT_REG_VERDICT);
    end(nft, expression);
}

/* ---- Actions */

void nft_update(struct nft *nft, const char *set, uint32_t reg, uint32_t timeout_s)
{
    struct expression expression = begin(nft, "dynset");
    nft_put_text(nft->message, NFTA_DYNSET_SET_NAME, set);
    nft_put_u32(nft->message, NFTA_DYNSET_OP, NFT_DYNSET_OP_UPDATE);
    nft_put_u32(nft->message, NFTA_DYNSET_SREG_KEY, register_number(reg));
    ASSERT(nla_put_u64(nft->message, NFTA_DYNSET_TIMEOUT, htobe64(timeout_s * UINT64_C(1000))) ==
           0);
    end(nft, expression);
}

void nft_count(struct nft *nft, const char *counter)
{
    struct expression expression = begin(nft, "objref");
    nft_put_u32(nft->message, NFTA_OBJREF_IMM_TYPE, NFT_OBJECT_COUNTER);
    nft_put_text(nft->message, NFTA_OBJREF_IMM_NAME, counter);
    end(nft, expression);
}

void nft_translate_destination(struct nft *nft, uint32_t address_reg, uint32_t port_reg)
{
    struct expression expression = begin(nft, "nat");
    nft_put_u32(nft->message, NFTA_NAT_TYPE, NFT_NAT_DNAT);
    nft_put_u32(nft->message, NFTA_NAT_FAMILY, NFPROTO_IPV4);
    nft_put_u32(nft->message, NFTA_NAT_REG_ADDR_MIN, register_number(address_reg));
    nft_put_u32(nft->message, NFTA_NAT_REG_PROTO_MIN, register_number(port_reg));
    end(nft, expression);
}

static void translate_address(struct nft *nft, uint32_t type, uint32_t address_reg)
{
    struct expression expression = begin(nft, "nat");
    nft_put_u32(nft->message, NFTA_NAT_TYPE, type);
    nft_put_u32(nft->message, NFTA_NAT_FAMILY, NFPROTO_IPV4);
    nft_put_u32(nft->message, NFTA_NAT_REG_ADDR_MIN, register_number(address_reg));
    end(nft, expression);
}

void nft_translate_destination_address(struct nft *nft, uint32_t address_reg)
{
    translate_address(nft, NFT_NAT_DNAT, address_reg);
}

void nft_translate_source(struct nft *nft, uint32_t address_reg)
{
    translate_address(nft, NFT_NAT_SNAT, address_reg);
}

/* Uses fully random ports. Otherwise two pods that send from the same port at once, as DNS clients
 * do, could get the same mapping and lose a packet. */
void nft_masquerade(struct nft *nft, uint32_t first_port_reg, uint32_t last_port_reg)
{
    struct expression expression = begin(nft, "masq");
    nft_put_u32(nft->message, NFTA_MASQ_FLAGS,
                NF_NAT_RANGE_PROTO_RANDOM_FULLY | NF_NAT_RANGE_PROTO_SPECIFIED);
    nft_put_u32(nft->message, NFTA_MASQ_REG_PROTO_MIN, register_number(first_port_reg));
    nft_put_u32(nft->message, NFTA_MASQ_REG_PROTO_MAX, register_number(last_port_reg));
    end(nft, expression);
}

void nft_match_syn(struct nft *nft)
{
    const uint32_t none = 0;
    nft_match_protocol(nft, IPPROTO_TCP);
    load_payload(nft, NFT_PAYLOAD_TRANSPORT_HEADER, TCP_FLAGS_WORD_AT, 4, REG_SCRATCH);
    mask(nft, htonl(TH_SYN << 16));
    compare(nft, NFT_CMP_NEQ, &none, sizeof(none));
}

void nft_clamp_mss(struct nft *nft)
{
    struct expression expression = begin(nft, "rt");
    nft_put_u32(nft->message, NFTA_RT_KEY, NFT_RT_TCPMSS);
    nft_put_u32(nft->message, NFTA_RT_DREG, register_number(REG_SCRATCH));
    end(nft, expression);
    expression = begin(nft, "byteorder");
    nft_put_u32(nft->message, NFTA_BYTEORDER_SREG, register_number(REG_SCRATCH));
    nft_put_u32(nft->message, NFTA_BYTEORDER_DREG, register_number(REG_SCRATCH));
    nft_put_u32(nft->message, NFTA_BYTEORDER_OP, NFT_BYTEORDER_HTON);
    nft_put_u32(nft->message, NFTA_BYTEORDER_LEN, sizeof(uint16_t));
    nft_put_u32(nft->message, NFTA_BYTEORDER_SIZE, sizeof(uint16_t));
    end(nft, expression);
    expression = begin(nft, "exthdr");
    ASSERT(nla_put_u8(nft->message, NFTA_EXTHDR_TYPE, TCPOPT_MAXSEG) == 0);
    nft_put_u32(nft->message, NFTA_EXTHDR_OP, NFT_EXTHDR_OP_TCPOPT);
    nft_put_u32(nft->message, NFTA_EXTHDR_OFFSET, 2); /* After the option's kind and length. */
    nft_put_u32(nft->message, NFTA_EXTHDR_LEN, sizeof(uint16_t));
    nft_put_u32(nft->message, NFTA_EXTHDR_SREG, register_number(REG_SCRATCH));
    end(nft, expression);
}

void nft_write_address(struct nft *nft, enum nft_end which, uint32_t ip)
{
    nft_load_value(nft, &(uint32_t){htobe32(ip)}, sizeof(ip), REG_SCRATCH);
    struct expression expression = begin(nft, "payload");
    nft_put_u32(nft->message, NFTA_PAYLOAD_SREG, register_number(REG_SCRATCH));
    nft_put_u32(nft->message, NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
    nft_put_u32(nft->message, NFTA_PAYLOAD_OFFSET,
                which == NFT_SOURCE ? offsetof(struct iphdr, saddr)
                                    : offsetof(struct iphdr, daddr));
    nft_put_u32(nft->message, NFTA_PAYLOAD_LEN, sizeof(ip));
    nft_put_u32(nft->message, NFTA_PAYLOAD_CSUM_TYPE, NFT_PAYLOAD_CSUM_INET);
    nft_put_u32(nft->message, NFTA_PAYLOAD_CSUM_OFFSET, offsetof(struct iphdr, check));
    nft_put_u32(nft->message, NFTA_PAYLOAD_CSUM_FLAGS, NFT_PAYLOAD_L4CSUM_PSEUDOHDR);
    end(nft, expression);
}

void nft_reject(struct nft *nft, bool tcp)
{
    const uint8_t port_unreachable = 3; /* ICMP code from RFC 792. */
    struct expression expression = begin(nft, "reject");
    nft_put_u32(nft->message, NFTA_REJECT_TYPE, tcp ? NFT_REJECT_TCP_RST : NFT_REJECT_ICMP_UNREACH);
    if (!tcp)
        ASSERT(nla_put_u8(nft->message, NFTA_REJECT_ICMP_CODE, port_unreachable) == 0);
    end(nft, expression);
}

void nft_queue(struct nft *nft, uint16_t number, bool uses_xtables)
{
    const struct xt_NFQ_info target = {.queuenum = number};
    struct expression expression = begin(nft, uses_xtables ? "target" : "queue");
    if (uses_xtables) {
        nft_put_text(nft->message, NFTA_TARGET_NAME, "NFQUEUE");
        nft_put_u32(nft->message, NFTA_TARGET_REV, 0);
        ASSERT(nla_put(nft->message, NFTA_TARGET_INFO, sizeof(target), &target) == 0);
    } else {
        ASSERT(nla_put_u16(nft->message, NFTA_QUEUE_NUM, htons(number)) == 0);
    }
    end(nft, expression);
}

void nft_mark_connection(struct nft *nft, uint32_t bits)
{
    load_connection(nft, NFT_CT_MARK);
    bitwise(nft, REG_SCRATCH, ~bits, bits);
    struct expression expression = begin(nft, "ct");
    nft_put_u32(nft->message, NFTA_CT_KEY, NFT_CT_MARK);
    nft_put_u32(nft->message, NFTA_CT_SREG, register_number(REG_SCRATCH));
    end(nft, expression);
}

void nft_verdict(struct nft *nft, int verdict, const char *chain)
{
    struct expression expression = begin(nft, "immediate");
    nft_put_u32(nft->message, NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
    nft_put_verdict(nft->message, NFTA_IMMEDIATE_DATA, verdict, chain);
    end(nft, expression);
}
