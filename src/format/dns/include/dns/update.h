/* Dynamic updates (RFC 2136) that are signed with a shared secret (TSIG, RFC 8945). Accepts
 * arbitrary responses. */
#ifndef SHOAL_DNS_UPDATE_H
#define SHOAL_DNS_UPDATE_H

#include "base/error.h"
#include "dns/message.h"

#define DNS_MAC_BYTES_MAX 64

struct dns_tsig_key {
    struct dns_name name;
    bool is_sha512; /* The algorithm is HMAC-SHA512 instead of HMAC-SHA256. */
    struct bytes secret;
};

/* Appends an update that adds the TXT record with the string `value`, of at most 255 bytes, or
 * deletes it. Other records of that name stay. Repeating either has no effect. */
void dns_update_write_txt(uint16_t id, const struct dns_name *zone, const struct dns_name *name,
                          const char *value, bool adds, struct buf *out);
/* Reads the zone from the response to an SOA query for `name`. Fails if the server is not
 * authoritative for the name, or if the name is an alias, which cannot have other records. */
int dns_update_read_zone(struct bytes response, const struct dns_name *name,
                         struct dns_name *ret_zone, struct error *error);

/* Signs the message that fills `message`, and writes the MAC that the response must cover. */
void dns_tsig_sign(const struct dns_tsig_key *key, uint64_t now_wall_s, struct buf *message,
                   uint8_t ret_mac[static DNS_MAC_BYTES_MAX]);
/* Fails unless the server has signed `response` for this request, and reports success or that the
 * name does not exist. */
int dns_tsig_check(const struct dns_tsig_key *key,
                   const uint8_t request_mac[static DNS_MAC_BYTES_MAX], struct bytes response,
                   struct error *error);

#endif
