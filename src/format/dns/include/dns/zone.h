/* The records for which this server is authoritative, by name. Individual names may be changed at
 * any time. Lookups take constant time.
 *
 * A name's records are one byte string: type (2), size (2) and data for each, with big-endian
 * numbers. Names in the data are in wire format, lowercase and uncompressed. */
#ifndef SHOAL_DNS_ZONE_H
#define SHOAL_DNS_ZONE_H

#include <stdint.h>

#include "base/buf.h"
#include "dns/message.h"

/* Maximum size of one name's records; enough for a headless Service with 5,000 pods. */
#define DNS_RECORDS_BYTES_MAX ((size_t)48 << 10)

struct dns_zone;

/* `seed` prevents users from choosing names whose hashes collide. */
struct dns_zone *dns_zone_new(uint64_t seed);
void dns_zone_free(struct dns_zone *zone); /* Accepts NULL. */

/* Replaces the name's records, or removes the name if they are empty. Returns false and changes
 * nothing if `records` are malformed or too large. */
bool dns_zone_set(struct dns_zone *zone, const struct dns_name *name, struct bytes records);
/* Returns true if the name or a descendant exists. The records may be empty, and are valid until
 * the next change. */
bool dns_zone_find(const struct dns_zone *zone, const struct dns_name *name,
                   struct bytes *ret_records);

/* Appends a record in the format above. */
void dns_record_put(struct buf *records, enum dns_type type, struct bytes data);
/* Removes the next record from `records`, which must be valid. Returns false at the end. */
bool dns_record_take(struct bytes *records, uint16_t *ret_type, struct bytes *ret_data);

#endif
