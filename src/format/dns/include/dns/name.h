/* A domain name in wire format (RFC 1035 3.1): length-prefixed labels followed by the root's zero
 * byte. It is lowercase, so that equal names have equal bytes.
 *
 * Invariants: size_bytes >= 1; each label has 1 to 63 bytes; data[size_bytes - 1] is the root. */
#ifndef SHOAL_DNS_NAME_H
#define SHOAL_DNS_NAME_H

#include <stddef.h>
#include <stdint.h>

#define DNS_NAME_BYTES_MAX      255
#define DNS_LABEL_BYTES_MAX     63
#define DNS_NAME_TEXT_BYTES_MAX 256

struct dns_name {
    uint8_t size_bytes;
    uint8_t data[DNS_NAME_BYTES_MAX];
};

/* Parses a name such as "web.default.svc.cluster.local", with an optional trailing dot. Returns
 * false if it is too long or has an empty label or an unprintable byte. */
bool dns_name_parse(const char *text, struct dns_name *ret_name);
bool dns_name_equal(const struct dns_name *a, const struct dns_name *b);
size_t dns_name_labels_count(const struct dns_name *name);
/* Removes the first `count` labels, or all if there are fewer. */
void dns_name_parent(const struct dns_name *name, size_t count, struct dns_name *ret_name);
/* Returns true if `name` equals `ancestor` or is a subdomain of it. */
bool dns_name_is_below(const struct dns_name *name, const struct dns_name *ancestor);
/* Prepends the first `count` labels of `name` to `suffix`. Returns false if the result is too
 * long. */
bool dns_name_join(const struct dns_name *name, size_t count, const struct dns_name *suffix,
                   struct dns_name *ret_name);
/* Returns true if the first label is an IPv4 address with dashes, "10-1-0-3". */
bool dns_name_dashed_address(const struct dns_name *name, uint8_t ret_address[static 4]);

#endif
