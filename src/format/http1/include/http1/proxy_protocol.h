/* Parses the header with which a load balancer names the client of a connection: versions 1 and 2
 * of HAProxy's "The PROXY protocol". Accepts arbitrary input and allocates nothing. */
#ifndef SHOAL_HTTP1_PROXY_PROTOCOL_H
#define SHOAL_HTTP1_PROXY_PROTOCOL_H

#include "base/address.h"
#include "http1/head.h"

/* Maximum size of a header with its extensions, which are skipped. This is nginx's limit. */
#define PROXY_HEADER_BYTES_MAX 4096

struct proxy_header {
    size_t size_bytes;
    /* False for the load balancer's own connections, such as health checks, and for protocols other
     * than TCP. */
    bool has_addresses;
    struct address source, destination;
};

/* Parses the header at the start of `input`. The result is HTTP1_MORE only if the input is shorter
 * than PROXY_HEADER_BYTES_MAX. */
enum http1_verdict proxy_header_read(struct bytes input, struct proxy_header *ret_header);

#endif
