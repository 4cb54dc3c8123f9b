/* Shared by resolve.c and plan.c. */
#ifndef SHOAL_DNS_RESOLVE_INTERNAL_H
#define SHOAL_DNS_RESOLVE_INTERNAL_H

#include "dns/resolve.h"

static inline bool dns_type_matches(uint16_t wanted, uint16_t type)
{
    return type == wanted || wanted == DNS_TYPE_ANY;
}

static inline struct bytes dns_name_bytes(const struct dns_name *name)
{
    return (struct bytes){name->data, name->size_bytes};
}

/* resolve.c: appends a reply that has only the zone's SOA record. */
void dns_reply_empty(const struct dns_domains *domains, const struct dns_query *query,
                     enum dns_code code, size_t bytes_max, struct buf *out);

/* plan.c: sets the first query of a search. The caller has set `wanted`, `is_shortcut`,
 * `any_family` and `code_if_missing`. Returns false if there is nothing to query. */
bool dns_search_begin(const struct dns_search_list *list, struct dns_plan *plan);

#endif
