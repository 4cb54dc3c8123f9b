/* Kubernetes' IP and CIDR libraries, which follow Go's net/netip. */
#include <stdlib.h>

#include "base/address.h"
#include "base/array.h"
#include "base/ascii.h"
#include "src/model/cel/library.h"

enum class { UNSPECIFIED, LOOPBACK, LINK_MULTICAST, LINK_UNICAST, GLOBAL_UNICAST };

/* Writes an IPv6 address as RFC 5952 does. inet_ntop() would write some with dots. */
static void append_ipv6(const uint8_t *ip, struct buf *out)
{
    size_t gap = 8, gap_length = 1;
    for (size_t i = 0, length = 0; i < 8; i++) {
        length = ip[2 * i] == 0 && ip[2 * i + 1] == 0 ? length + 1 : 0;
        if (length > gap_length) {
            gap = i + 1 - length;
            gap_length = length;
        }
    }
    for (size_t i = 0; i < 8; i++) {
        if (i == gap)
            buf_append_text(out, "::");
        else if (i < gap || i >= gap + gap_length)
            buf_printf(out, "%s%x", i == 0 || i == gap + gap_length ? "" : ":",
                       (unsigned)(ip[2 * i] << 8 | ip[2 * i + 1]));
    }
}

void cel_append_ip(const struct cel_network *network, struct buf *out)
{
    const uint8_t *ip = network->ip;
    if (network->ip_bits == 32)
        buf_printf(out, "%u.%u.%u.%u", ip[0], ip[1], ip[2], ip[3]);
    else
        append_ipv6(ip, out);
}

/* Explains in Go's words why `text` is not an address. IPv6 addresses get no details. */
static const char *ip_problem(struct cel_meter *meter, const char *text)
{
    const char *at = text;
    if (text[strcspn(text, ".:")] != '.')
        return "unable to parse IP";
    for (size_t index = 0;; index++, at++) {
        const size_t length = strspn(at, "0123456789");
        if (length > 1 && at[0] == '0')
            return "IPv4 field has octet with leading zero";
        if (length > 0 && strtoul(at, NULL, 10) > 255)
            return "IPv4 field has value >255";
        at += length;
        if (*at == '\0')
            return "IPv4 address too short";
        if (*at != '.' || length == 0 || at[1] == '\0')
            break;
        if (index == 3)
            return "IPv4 address too long";
    }
    const char *problem =
        *at != '.' ? "unexpected character" : "IPv4 field must have at least one digit";
    return (const char *)cel_printf(meter, CEL_ERROR, "%s (at %s)", problem, cel_quote(meter, at))
        .text.data;
}

static struct cel_value parse_ip(struct cel_meter *meter, const char *text)
{
    const char *colon = strchr(text, ':');
    const bool has_port = *text == '[' || (colon != NULL && colon == strrchr(text, ':'));
    struct address address;
    struct error ignored;
    (void)cel_spend(meter, 32);
    if (colon != NULL && strchr(text, '%') != NULL)
        return cel_printf(meter, CEL_ERROR, "IP address %s with zone value is not allowed",
                          cel_quote(meter, text));
    if (has_port || address_parse(text, 0, &address, &ignored) < 0) {
        const char *quoted = cel_quote(meter, text);
        return cel_printf(meter, CEL_ERROR,
                          "IP Address %s parse error during conversion from string: ParseAddr(%s): "
                          "%s",
                          quoted, quoted, ip_problem(meter, text));
    }
    if (colon != NULL && address_is_ipv4(&address))
        return cel_printf(meter, CEL_ERROR, "IPv4-mapped IPv6 address %s is not allowed",
                          cel_quote(meter, text));
    const uint8_t bits = colon != NULL ? 128 : 32;
    struct cel_value ip = {.kind = CEL_IP, .network = {.ip_bits = bits, .prefix_bits = bits}};
    memcpy(ip.network.ip, address.ip + 16 - bits / 8, bits / 8);
    return ip;
}

static struct cel_value parse_cidr(struct cel_meter *meter, char *text)
{
    char *slash = strrchr(text, '/'), *end = NULL;
    const char *problem = "no '/'";
    if (slash != NULL) {
        *slash = '\0';
        struct cel_value cidr = parse_ip(meter, text);
        const unsigned long bits = strtoul(slash + 1, &end, 10);
        *slash = '/';
        if (cidr.kind == CEL_ERROR) {
            problem = "unable to parse IP";
        } else if (!is_digit(slash[1]) || *end != '\0' || (slash[1] == '0' && slash[2] != '\0')) {
            problem = "bad bits after slash";
        } else if (bits > cidr.network.ip_bits) {
            problem = "prefix length out of range";
        } else {
            cidr.kind = CEL_CIDR;
            cidr.network.prefix_bits = (uint8_t)bits;
            return cidr;
        }
    }
    return cel_printf(
        meter, CEL_ERROR,
        "network address parse error during conversion from string: network address parse error "
        "during conversion from string: netip.ParsePrefix(%s): %s",
        cel_quote(meter, text), problem);
}

/* Parses an argument, if it is a string, into the kind that the variant names. */
static struct cel_value network_of(const struct cel_call *call, size_t index)
{
    if (call->arguments[index].kind != CEL_STRING)
        return call->arguments[index];
    char *text = cel_c_string(call->meter, call->arguments[index].text);
    return call->variant == CEL_IP ? parse_ip(call->meter, text) : parse_cidr(call->meter, text);
}

static struct cel_value parse(const struct cel_call *call)
{
    return network_of(call, 0);
}

static struct cel_value is_valid(const struct cel_call *call)
{
    return CEL_BOOL_OF(network_of(call, 0).kind != CEL_ERROR);
}

static struct cel_value is_canonical(const struct cel_call *call)
{
    const struct cel_value ip = network_of(call, 0);
    buf_auto_t text = BUF_INIT;
    if (ip.kind == CEL_ERROR || !cel_spend(call->meter, CEL_IP_STEPS))
        return ip;
    cel_append_ip(&ip.network, &text);
    const bool is_same = bytes_equal(bytes_of_buf(&text), call->arguments[0].text);
    return CEL_BOOL_OF(is_same);
}

static struct cel_value is_of_class(const struct cel_call *call)
{
    static const uint8_t zeros[16], loopback[16] = {[15] = 1};
    const uint8_t *ip = call->arguments[0].network.ip;
    const bool is_ipv4 = call->arguments[0].network.ip_bits == 32;
    const bool is_multicast = is_ipv4 ? ip[0] >> 4 == 0xe : ip[0] == 0xff;
    const bool is_broadcast = is_ipv4 && (ip[0] & ip[1] & ip[2] & ip[3]) == 0xff;
    bool classes[GLOBAL_UNICAST + 1] = {
        [UNSPECIFIED] = ARRAY_EQUAL(zeros, ip),
        [LOOPBACK] = is_ipv4 ? ip[0] == 127 : ARRAY_EQUAL(loopback, ip),
        [LINK_MULTICAST] =
            is_ipv4 ? ip[0] == 224 && ip[1] == 0 && ip[2] == 0 : is_multicast && (ip[1] & 0xf) == 2,
        [LINK_UNICAST] = is_ipv4 ? ip[0] == 169 && ip[1] == 254 : ip[0] == 0xfe && ip[1] >> 6 == 2,
    };
    classes[GLOBAL_UNICAST] = !is_multicast && !is_broadcast && !classes[UNSPECIFIED] &&
                              !classes[LOOPBACK] && !classes[LINK_UNICAST];
    return CEL_BOOL_OF(classes[call->variant]);
}

static struct cel_network mask(struct cel_network network, uint8_t prefix_bits)
{
    for (size_t bit = prefix_bits; bit < network.ip_bits; bit++)
        network.ip[bit / 8] &= (uint8_t)~(0x80 >> bit % 8);
    network.prefix_bits = prefix_bits;
    return network;
}

static struct cel_value contains(const struct cel_call *call)
{
    const uint8_t bits = call->arguments[0].network.prefix_bits;
    const struct cel_value other = network_of(call, 1);
    const size_t size_bytes = (bits + 7u) / 8;
    cel_charge(call->meter, cel_scan_cost(2 * size_bytes));
    if (call->variant == CEL_CIDR)
        cel_charge(call->meter, cel_scan_cost(size_bytes) + 1);
    if (call->arguments[1].kind == CEL_STRING)
        cel_charge(call->meter, cel_scan_cost(cel_size(&call->arguments[1])));
    if (other.kind == CEL_ERROR && call->variant == CEL_IP) /* Kubernetes loses the reason. */
        return cel_error(CEL_NO_OVERLOAD);
    if (other.kind == CEL_ERROR || !cel_spend(call->meter, 32))
        return other;
    const struct cel_network a = mask(call->arguments[0].network, bits),
                             b = mask(other.network, bits);
    return CEL_BOOL_OF(other.network.prefix_bits >= bits && memcmp(&a, &b, sizeof(a)) == 0);
}

static struct cel_value masked(const struct cel_call *call)
{
    const struct cel_network *network = &call->arguments[0].network;
    return (struct cel_value){.kind = CEL_CIDR, .network = mask(*network, network->prefix_bits)};
}

static struct cel_value ip_of(const struct cel_call *call)
{
    const struct cel_network *network = &call->arguments[0].network;
    return (struct cel_value){.kind = CEL_IP, .network = mask(*network, network->ip_bits)};
}

static struct cel_value family(const struct cel_call *call)
{
    return CEL_INT_OF(call->arguments[0].network.ip_bits == 32 ? 4 : 6);
}

static struct cel_value prefix_length(const struct cel_call *call)
{
    return CEL_INT_OF(call->arguments[0].network.prefix_bits);
}

static const struct cel_overload overloads[] = {
    {"ip", "string -> ip", parse, CEL_COST_SCAN, CEL_IP},
    {"isIP", "string -> bool", is_valid, CEL_COST_SCAN, CEL_IP},
    {"ip.isCanonical", "string -> bool", is_canonical, CEL_COST_SCAN_TWICE, CEL_IP},
    {"family", ".ip -> int", family},
    {"isUnspecified", ".ip -> bool", is_of_class, .variant = UNSPECIFIED},
    {"isLoopback", ".ip -> bool", is_of_class, .variant = LOOPBACK},
    {"isLinkLocalMulticast", ".ip -> bool", is_of_class, .variant = LINK_MULTICAST},
    {"isLinkLocalUnicast", ".ip -> bool", is_of_class, .variant = LINK_UNICAST},
    {"isGlobalUnicast", ".ip -> bool", is_of_class, .variant = GLOBAL_UNICAST},
    {"cidr", "string -> cidr", parse, CEL_COST_SCAN, CEL_CIDR},
    {"isCIDR", "string -> bool", is_valid, CEL_COST_SCAN, CEL_CIDR},
    {"containsIP", ".cidr E -> bool", contains, CEL_COST_OWN, CEL_IP,
     CEL_KIND(STRING) | CEL_KIND(IP)},
    {"containsCIDR", ".cidr E -> bool", contains, CEL_COST_OWN, CEL_CIDR,
     CEL_KIND(STRING) | CEL_KIND(CIDR)},
    {"masked", ".cidr -> cidr", masked},
    {"ip", ".cidr -> ip", ip_of},
    {"prefixLength", ".cidr -> int", prefix_length},
};
const struct cel_library cel_networks = {overloads, ARRAY_LENGTH(overloads)};
