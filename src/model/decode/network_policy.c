#include "model/decode/network_policy.h"

#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "src/model/decode/derive.h"

/* Splits a CIDR such as "10.1.0.0/16" into address and prefix length. */
static bool parse(const char *text, struct address *ret_address, unsigned long *ret_bits)
{
    char address[ADDRESS_TEXT_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    size_t address_bytes = strcspn(text, "/");
    const char *digits = text + address_bytes + (text[address_bytes] == '/');
    size_t digits_count = strspn(digits, "0123456789");
    if (address_bytes >= sizeof(address) || text[0] == '[' || digits_count == 0 ||
        digits_count > 3 || digits[digits_count] != '\0' || (digits_count > 1 && digits[0] == '0'))
        return false;
    memcpy(address, text, address_bytes);
    address[address_bytes] = '\0';
    *ret_bits = strtoul(digits, NULL, 10);
    return address_parse(address, 0, ret_address, &ignored) == 0 && ret_address->port == 0;
}

bool model_subnet_parse(const char *text, struct model_subnet *ret_subnet)
{
    struct address address;
    unsigned long bits;
    if (!parse(text, &address, &bits) || !address_is_ipv4(&address) || bits > 32)
        return false;
    uint32_t ip = 0;
    for (size_t i = 12; i < 16; i++)
        ip = ip << 8 | address.ip[i];
    uint32_t mask = bits == 0 ? 0 : UINT32_MAX << (32 - bits);
    *ret_subnet = (struct model_subnet){ip & mask, (uint8_t)bits};
    return true;
}

bool model_subnet_is_ipv6(const char *text)
{
    struct address address;
    unsigned long bits;
    return parse(text, &address, &bits) && !address_is_ipv4(&address) && bits <= 128;
}

/* Returns false for an IPv6 block, which matches no pod. */
static bool decode_block(struct derivation *decoder, const struct kube_ip_block *block,
                         struct model_policy_peer *peer)
{
    const char *cidr = block->cidr;
    const size_t except_count = block->except.count;
    if (!model_subnet_parse(cidr, &peer->block)) {
        if (!model_subnet_is_ipv6(cidr))
            derive_fail(decoder, "cidr");
        return false;
    }
    struct model_subnet *parts =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_subnet, except_count + 1);
    for (size_t i = 0; i < except_count; i++)
        if (!model_subnet_parse(block->except.items[i], &parts[i]))
            derive_fail(decoder, "except");
    peer->is_block = true;
    peer->except = parts;
    peer->except_count = except_count;
    return true;
}

static bool decode_peer(struct derivation *decoder, const struct kube_network_policy_peer *item,
                        struct model_policy_peer *peer)
{
    *peer = (struct model_policy_peer){.is_block = false};
    if (item->ip_block->is_set)
        return decode_block(decoder, item->ip_block, peer);
    peer->pods = KUBE_COPY(&decoder->arena, item->pod_selector);
    peer->selects_namespaces = item->namespace_selector->is_set;
    peer->namespaces = KUBE_COPY(&decoder->arena, item->namespace_selector);
    return true;
}

static struct model_policy_port decode_port(struct derivation *decoder,
                                            const struct kube_network_policy_port *item)
{
    struct model_policy_port port = {.protocol = derive_protocol(item->protocol),
                                     .name = derive_text(decoder, item->port.text),
                                     .last = UINT16_MAX};
    if (!item->has_port || port.name[0] != '\0')
        return port;
    port.first = (uint16_t)item->port.number;
    port.last = item->has_end_port ? (uint16_t)item->end_port : port.first;
    if (item->port.number < 1 || item->port.number > port.last)
        derive_fail(decoder, "port");
    return port;
}

static void add_policy_rule(struct derivation *decoder, struct kube_network_policy_peer_list peers,
                            struct kube_network_policy_port_list ports,
                            struct model_policy_side *side)
{
    struct model_policy_rule *rule = &side->rules[side->rules_count++];
    rule->all_peers = peers.count == 0;
    rule->peers = MODEL_ARENA_ARRAY(&decoder->arena, struct model_policy_peer, peers.count);
    rule->ports = MODEL_ARENA_ARRAY(&decoder->arena, struct model_policy_port, ports.count);
    KUBE_FOREACH (peer, peers)
        rule->peers_count += decode_peer(decoder, peer, &rule->peers[rule->peers_count]);
    KUBE_FOREACH (port, ports)
        rule->ports[rule->ports_count++] = decode_port(decoder, port);
}

int model_network_policy_decode(struct bytes canonical, struct model_network_policy *ret_policy,
                                struct error *error)
{
    KUBE_LOCAL(network_policy, root, canonical);
    const struct kube_network_policy_spec *spec = root->spec;
    struct derivation decoder = {
        .invalid_field = spec->is_set && root->metadata->is_set ? root->invalid_field : "spec"};
    struct model_network_policy policy = {
        .pods = KUBE_COPY(&decoder.arena, spec->pod_selector),
    };
    struct model_policy_side *in = &policy.sides[MODEL_POLICY_INGRESS],
                             *out = &policy.sides[MODEL_POLICY_EGRESS];
    in->rules = MODEL_ARENA_ARRAY(&decoder.arena, struct model_policy_rule, spec->ingress.count);
    out->rules = MODEL_ARENA_ARRAY(&decoder.arena, struct model_policy_rule, spec->egress.count);
    KUBE_FOREACH (rule, spec->ingress)
        add_policy_rule(&decoder, rule->from, rule->ports, in);
    KUBE_FOREACH (rule, spec->egress)
        add_policy_rule(&decoder, rule->to, rule->ports, out);
    KUBE_FOREACH (type, spec->policy_types)
        (type == KUBE_POLICY_TYPE_EGRESS ? out : in)->enabled = true;
    if (derive_end(&decoder, &policy.memory, error) < 0)
        return -1;
    *ret_policy = policy;
    return 0;
}

void model_network_policy_fini(struct model_network_policy *policy)
{
    model_arena_free(policy->memory);
    *policy = (struct model_network_policy){.memory = NULL};
}
