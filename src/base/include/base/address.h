/* An IP address and port. The struct has no padding, so it can be compared with memcmp. */
#ifndef SHOAL_BASE_ADDRESS_H
#define SHOAL_BASE_ADDRESS_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

#define ADDRESS_TEXT_BYTES_MAX 56 /* "[ipv6]:port" and a NUL. */

struct address {
    uint8_t ip[16]; /* Network byte order; IPv4 is ::ffff:a.b.c.d (RFC 4291 2.5.5.2). */
    uint16_t port;  /* Host byte order; 0 if there is none. */
};

/* Returns true if the IP is not "::", whatever the port. */
bool address_is_set(const struct address *address);
bool address_is_ipv4(const struct address *address);
bool address_equal(const struct address *a, const struct address *b);
/* Formats an address as "10.0.0.1:7946" or "[fd00::1]:7946". Returns `text`. */
const char *address_format(const struct address *address, char text[static ADDRESS_TEXT_BYTES_MAX]);
/* Formats an IP without a port, such as "10.0.0.1" or "fd00::1". Returns `text`. */
const char *address_format_ip(const uint8_t ip[static 16],
                              char text[static ADDRESS_TEXT_BYTES_MAX]);
/* Parses "1.2.3.4", "1.2.3.4:5", "fd00::1" or "[fd00::1]:5", using `port_default` if there is no
 * port. Anything else, including a hostname, fails with ERROR_INVALID. */
int address_parse(const char *text, uint16_t port_default, struct address *ret_address,
                  struct error *error);

#endif
