/* Caches upstream answers for their TTL (RFC 1035 7.4, RFC 2308 5), up to a few minutes. The cache
 * is bounded and evicts the least recently used answer. Lookups take constant time. */
#ifndef SHOAL_DNS_CACHE_H
#define SHOAL_DNS_CACHE_H

#include "base/time.h"
#include "dns/message.h"

#define DNS_CACHE_ANSWERS_MAX 4096
#define DNS_CACHE_BYTES_MAX   ((size_t)8 << 20)

struct dns_cache;

struct dns_cache *dns_cache_new(uint64_t seed);
void dns_cache_free(struct dns_cache *cache); /* Accepts NULL. */

/* Appends the cached answer with its TTLs reduced by its age. Returns false if there is no
 * unexpired answer. */
bool dns_cache_get(struct dns_cache *cache, const struct dns_name *name, uint16_t type,
                   boot_ms_t now_boot_ms, struct buf *out);
/* Stores the answer if it is cacheable. Failures and truncated answers are not. */
void dns_cache_put(struct dns_cache *cache, const struct dns_name *name, uint16_t type,
                   boot_ms_t now_boot_ms, struct bytes answer);

#endif
