#include "spec/network_policy.h"

#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "decode.h"
#include "json.h"
#include "spec/stored.h"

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

bool spec_subnet_parse(const char *text, struct spec_subnet *ret_subnet)
{
    struct address address;
    unsigned long bits;
    if (!parse(text, &address, &bits) || !address_is_ipv4(&address) || bits > 32)
        return false;
    uint32_t ip = 0;
    for (size_t i = 12; i < 16; i++)
        ip = ip << 8 | address.ip[i];
    uint32_t mask = bits == 0 ? 0 : UINT32_MAX << (32 - bits);
    *ret_subnet = (struct spec_subnet){ip & mask, (uint8_t)bits};
    return true;
}

bool spec_subnet_is_ipv6(const char *text)
{
    struct address address;
    unsigned long bits;
    return parse(text, &address, &bits) && !address_is_ipv4(&address) && bits <= 128;
}

/* ---- decoding */

/* Returns false for an IPv6 block, which matches no pod. */
static bool decode_block(struct spec_decoder *decoder, const json_t *block,
                         struct spec_policy_peer *peer)
{
    const char *cidr = spec_decode_text(decoder, block, "cidr");
    size_t except_count;
    const char *const *except = spec_decode_texts(decoder, block, "except", &except_count);
    if (!spec_subnet_parse(cidr, &peer->block)) {
        if (!spec_subnet_is_ipv6(cidr))
            spec_decode_fail(decoder, "cidr");
        return false;
    }
    struct spec_subnet *parts =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_subnet, except_count + 1);
    for (size_t i = 0; i < except_count; i++)
        if (!spec_subnet_parse(except[i], &parts[i]))
            spec_decode_fail(decoder, "except");
    peer->is_block = true;
    peer->except = parts;
    peer->except_count = except_count;
    return true;
}

static bool decode_peer(struct spec_decoder *decoder, const json_t *item,
                        struct spec_policy_peer *peer)
{
    const json_t *block = spec_decode_object(decoder, item, "ipBlock");
    *peer = (struct spec_policy_peer){.is_block = false};
    if (block != NULL)
        return decode_block(decoder, block, peer);
    peer->pods = spec_decode_selector(decoder, item, "podSelector");
    peer->selects_namespaces = json_object_get(item, "namespaceSelector") != NULL;
    peer->namespaces = spec_decode_selector(decoder, item, "namespaceSelector");
    return true;
}

static struct spec_policy_port decode_port(struct spec_decoder *decoder, const json_t *item)
{
    struct spec_policy_port port = {
        .protocol = (enum spec_protocol)spec_decode_choice(decoder, item, "protocol",
                                                           spec_protocol_names, SPEC_PROTOCOL_TCP),
        .name = "",
        .last = UINT16_MAX};
    const json_t *number = json_object_get(item, "port");
    if (json_is_string(number)) {
        port.name = spec_decode_text(decoder, item, "port");
    } else if (number != NULL) {
        port.first = (uint16_t)spec_decode_integer(decoder, item, "port", 0, 1, UINT16_MAX);
        port.last = (uint16_t)spec_decode_integer(decoder, item, "endPort", port.first, port.first,
                                                  UINT16_MAX);
    }
    return port;
}

static void decode_rule(struct spec_decoder *decoder, const json_t *item, const char *peers_key,
                        struct spec_policy_rule *rule)
{
    const json_t *peers = spec_decode_list(decoder, item, peers_key);
    const json_t *ports = spec_decode_list(decoder, item, "ports");
    size_t peers_count = json_array_size(peers), ports_count = json_array_size(ports);
    struct spec_policy_peer *peer_items =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_policy_peer, peers_count + 1);
    struct spec_policy_port *port_items =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_policy_port, ports_count + 1);
    *rule = (struct spec_policy_rule){.everybody = peers_count == 0,
                                      .peers = peer_items,
                                      .ports = port_items,
                                      .ports_count = ports_count};
    for (size_t i = 0; i < peers_count; i++)
        rule->peers_count += decode_peer(decoder, spec_decode_item(decoder, peers, i),
                                         &peer_items[rule->peers_count]);
    for (size_t i = 0; i < ports_count; i++)
        port_items[i] = decode_port(decoder, spec_decode_item(decoder, ports, i));
}

static void decode_side(struct spec_decoder *decoder, const json_t *spec, const char *key,
                        const char *peers_key, struct spec_policy_side *side)
{
    const json_t *rules = spec_decode_list(decoder, spec, key);
    size_t count = json_array_size(rules);
    struct spec_policy_rule *items =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_policy_rule, count + 1);
    for (size_t i = 0; i < count; i++)
        decode_rule(decoder, spec_decode_item(decoder, rules, i), peers_key, &items[i]);
    side->rules = items;
    side->rules_count = count;
}

int spec_network_policy_decode(struct bytes canonical, struct spec_network_policy *ret_policy,
                               struct error *error)
{
    struct spec_decoder decoder = {.wrong = ""};
    spec_json_prepare();
    json_t *root = spec_stored_parse(canonical.data, canonical.size_bytes);
    const json_t *spec = spec_decode_object(&decoder, root, "spec");
    const json_t *meta = spec_decode_object(&decoder, root, "metadata");
    size_t types_count;
    const char *const *types = spec_decode_texts(&decoder, spec, "policyTypes", &types_count);
    struct spec_network_policy policy = {
        .namespace_name = spec_decode_text(&decoder, meta, "namespace"),
        .name = spec_decode_text(&decoder, meta, "name"),
        .pods = spec_decode_selector(&decoder, spec, "podSelector"),
    };
    decode_side(&decoder, spec, "ingress", "from", &policy.sides[SPEC_POLICY_INGRESS]);
    decode_side(&decoder, spec, "egress", "to", &policy.sides[SPEC_POLICY_EGRESS]);
    for (size_t i = 0; i < types_count; i++)
        policy.sides[strcmp(types[i], "Egress") == 0].concerned = true;
    if (spec == NULL || meta == NULL)
        spec_decode_fail(&decoder, "spec");
    json_decref(root);
    if (spec_decode_end(&decoder, error) != 0)
        return -1;
    policy.memory = decoder.arena.chunks;
    *ret_policy = policy;
    return 0;
}

void spec_network_policy_fini(struct spec_network_policy *policy)
{
    spec_arena_free(policy->memory);
    *policy = (struct spec_network_policy){.memory = NULL};
}
