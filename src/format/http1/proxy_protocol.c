/* Parses the PROXY protocol header that a load balancer sends before the first request. */
#include "http1/proxy_protocol.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/big_endian.h"
#include "base/text.h"

#define V1_SIGNATURE "PROXY "
#define V1_BYTES_MAX 107
#define V2_SIGNATURE "\r\n\r\n\0\r\nQUIT\n"
/* The signature, the version and command, the family and protocol, and the size of the rest. */
#define V2_FIXED_BYTES 16

enum { V2_LOCAL = 0x20, V2_PROXY = 0x21, V2_TCP_IPV4 = 0x11, V2_TCP_IPV6 = 0x21 };

static const struct address ipv4_prefix = {.ip = {[10] = 0xff, [11] = 0xff}};

/* ---- Version 1: "PROXY TCP4 192.0.2.1 192.0.2.2 56324 443\r\n" */

static bool parse_address(int family, const char *ip, const char *port, struct address *ret_address)
{
    char *end;
    unsigned long number = strtoul(port, &end, 10);
    *ret_address = ipv4_prefix;
    ret_address->port = (uint16_t)number;
    return is_digit(port[0]) && *end == '\0' && number <= UINT16_MAX &&
           inet_pton(family, ip, ret_address->ip + (family == AF_INET ? 12 : 0)) == 1;
}

/* Parses the text between the signature and the line end. */
static bool parse_line(char *line, struct proxy_header *header)
{
    const char *protocol = strsep(&line, " "), *words[4];
    if (string_equal(protocol, "UNKNOWN"))
        return true;
    for (size_t i = 0; i < 4; i++)
        words[i] = strsep(&line, " ");
    int family = string_equal(protocol, "TCP4") ? AF_INET : AF_INET6;
    header->has_addresses = true;
    return (family == AF_INET || string_equal(protocol, "TCP6")) && words[3] != NULL &&
           line == NULL && parse_address(family, words[0], words[2], &header->source) &&
           parse_address(family, words[1], words[3], &header->destination);
}

static enum http1_verdict read_v1(struct bytes input, struct proxy_header *header)
{
    char line[V1_BYTES_MAX] = "";
    size_t searched_bytes = input.size_bytes < V1_BYTES_MAX ? input.size_bytes : V1_BYTES_MAX;
    const uint8_t *end = memchr(input.data, '\n', searched_bytes);
    if (end == NULL)
        return searched_bytes < V1_BYTES_MAX ? HTTP1_MORE : HTTP1_REJECTED;
    header->size_bytes = (size_t)(end - input.data) + 1;
    if (end[-1] != '\r' || memchr(input.data, '\0', header->size_bytes) != NULL)
        return HTTP1_REJECTED;
    memcpy(line, input.data, header->size_bytes - 2);
    return parse_line(line + strlen(V1_SIGNATURE), header) ? HTTP1_COMPLETE : HTTP1_REJECTED;
}

/* ---- Version 2 */

static enum http1_verdict read_v2(struct bytes input, struct proxy_header *header)
{
    if (input.size_bytes < V2_FIXED_BYTES)
        return HTTP1_MORE;
    uint8_t command = input.data[12], protocol = input.data[13];
    header->size_bytes = V2_FIXED_BYTES + load_be(input.data + 14, 2);
    header->has_addresses =
        command == V2_PROXY && (protocol == V2_TCP_IPV4 || protocol == V2_TCP_IPV6);
    size_t ip_bytes = protocol == V2_TCP_IPV4 ? 4 : 16;
    if ((command != V2_LOCAL && command != V2_PROXY) ||
        header->size_bytes > PROXY_HEADER_BYTES_MAX ||
        (header->has_addresses && header->size_bytes < V2_FIXED_BYTES + 2 * (ip_bytes + 2)))
        return HTTP1_REJECTED;
    if (input.size_bytes < header->size_bytes)
        return HTTP1_MORE;
    struct address *const addresses[] = {&header->source, &header->destination};
    const uint8_t *ips = input.data + V2_FIXED_BYTES;
    for (size_t i = 0; i < 2 && header->has_addresses; i++) {
        *addresses[i] = ipv4_prefix;
        memcpy(addresses[i]->ip + 16 - ip_bytes, ips + i * ip_bytes, ip_bytes);
        addresses[i]->port = (uint16_t)load_be(ips + 2 * (ip_bytes + i), 2);
    }
    return HTTP1_COMPLETE;
}

/* Returns true if the input agrees with the signature as far as both go. */
static bool may_start_with(struct bytes input, const char *signature, size_t size_bytes)
{
    return memcmp(input.data, signature,
                  input.size_bytes < size_bytes ? input.size_bytes : size_bytes) == 0;
}

enum http1_verdict proxy_header_read(struct bytes input, struct proxy_header *ret_header)
{
    *ret_header = (struct proxy_header){.has_addresses = false};
    if (input.size_bytes == 0)
        return HTTP1_MORE;
    if (may_start_with(input, V1_SIGNATURE, sizeof(V1_SIGNATURE) - 1))
        return read_v1(input, ret_header);
    if (may_start_with(input, V2_SIGNATURE, sizeof(V2_SIGNATURE) - 1))
        return read_v2(input, ret_header);
    return HTTP1_REJECTED;
}
