/*
 * A domain name in wire form (RFC 1035 3.1): labels with their lengths, the root's zero at the end,
 * all letters lower case, so that equal names have equal bytes.
 *
 * Invariant: size_bytes >= 1; each label has 1 to 63 bytes; data[size_bytes - 1] is the root.
 */
#ifndef SHOAL_DNS_NAME_H
#define SHOAL_DNS_NAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DNS_NAME_BYTES_MAX      255
#define DNS_LABEL_BYTES_MAX     63
#define DNS_NAME_TEXT_BYTES_MAX 256

struct dns_name {
    uint8_t size_bytes;
    uint8_t data[DNS_NAME_BYTES_MAX];
};

/* "web.default.svc.cluster.local", with or without a dot at the end. False: too long, an empty
 * label, or a byte that is not printable. */
bool dns_name_parse(const char *text, struct dns_name *ret_name);
/* Without the dot at the end; "." for the root. NULL: a label holds what a host name never does (a
 * dot, a backslash, a byte that is not printable). */
const char *dns_name_format(const struct dns_name *name, char text[static DNS_NAME_TEXT_BYTES_MAX]);
bool dns_name_equal(const struct dns_name *a, const struct dns_name *b);
size_t dns_name_labels_count(const struct dns_name *name);
/* The name without its first `count` labels; at most all. */
void dns_name_parent(const struct dns_name *name, size_t count, struct dns_name *ret_name);
/* True for the name itself, too. */
bool dns_name_is_below(const struct dns_name *name, const struct dns_name *ancestor);
/* The first `count` labels of `name` in front of `suffix`. False: that is too long. */
bool dns_name_join(const struct dns_name *name, size_t count, const struct dns_name *suffix,
                   struct dns_name *ret_name);
/* Returns true if the first label is an IPv4 address with dashes, "10-1-0-3". */
bool dns_name_dashed_address(const struct dns_name *name, uint8_t ret_address[static 4]);

#endif
