/* Finds the real client behind a load balancer or another proxy, as ingress-nginx does with
 * use-proxy-protocol and use-forwarded-headers (docs/adr/0096). */
#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "http1/proxy_protocol.h"
#include "src/ingress/http/http_internal.h"

#define HTTPS_PORT 443

/* Parses the address and returns true if it is in one of the ranges. */
static bool is_in(struct access_ranges ranges, const char *address, struct address *ret_address)
{
    struct error ignored = ERROR_INIT;
    return ranges.count > 0 && address_parse(address, 0, ret_address, &ignored) == 0 &&
           access_ranges_contain(ranges, ret_address->ip);
}

bool forwarding_expects_header(const struct http *http, const char *address)
{
    struct address peer;
    return is_in(http->balancers.ranges, address, &peer);
}

void forwarding_take_header(struct downstream *client)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct proxy_header header;
    struct buf input = client->input;
    enum http1_verdict verdict = proxy_header_read(bytes_of_buf(&input), &header);
    if (verdict == HTTP1_REJECTED)
        downstream_free(client);
    if (verdict != HTTP1_COMPLETE)
        return;
    SSL *ssl =
        client->secure ? certificates_session(client->http->certificates, client->stream) : NULL;
    if (header.has_addresses) {
        TEXT_FORMAT(client->address, "%.45s", address_format_ip(header.source.ip, text));
        ARRAY_COPY(client->charge->address.ip, header.source.ip);
        charge_move(client->charge, client->charge->account, client->charge->address);
        /* Plain HTTP for port 443 comes from a load balancer that terminates TLS. */
        client->secure = client->secure || header.destination.port == HTTPS_PORT;
        client->port = header.destination.port;
    }
    client->state = CLIENT_HEAD;
    buf_init(&client->input, CLIENT_INPUT_BYTES_MAX);
    stream_restart(
        client->stream, ssl,
        (struct bytes){input.data + header.size_bytes, input.size_bytes - header.size_bytes});
    buf_fini(&input);
}

void forwarding_describe(const struct downstream *client, const struct http1_head *head,
                         char space[static ADDRESS_TEXT_BYTES_MAX], struct http1_client *ret_from)
{
    const struct access_ranges trusted = client->http->trusted.ranges;
    struct address peer;
    *ret_from = (struct http1_client){.address = client->address,
                                      .secure = client->secure,
                                      .host = head->host,
                                      .port = client->port};
    if (!is_in(trusted, client->address, &peer))
        return;
    access_find_client(head, trusted, peer.ip);
    ret_from->address = address_format_ip(peer.ip, space);
    http1_trust_forwarded(head, ret_from);
}

struct charge_address forwarding_charged_address(const struct downstream *client,
                                                 const struct http1_client *from)
{
    struct charge_address charged = client->charge->address;
    struct address address;
    struct error ignored = ERROR_INIT;
    if (from->is_proxied && address_parse(from->address, 0, &address, &ignored) == 0)
        ARRAY_COPY(charged.ip, address.ip);
    return charged;
}
