/* Shared by the files that resolve a query. */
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

/* networks.c: returns true if a Service of the namespace has networks. An empty name means any. */
bool dns_namespace_has_networks(struct dns_networks *networks, struct bytes namespace_name);
/* These read the entries for a client that has a member name. */
bool dns_client_is_restricted(const struct dns_client *client);
bool dns_service_has_networks(const struct dns_client *client, struct bytes service);
bool dns_service_is_hidden(const struct dns_client *client, struct bytes service);
/* Lists the Services with that name in the first of the client's networks that has any. */
size_t dns_find_services(const struct dns_client *client, struct bytes name,
                         struct bytes ret_services[static DNS_NAME_SERVICES_MAX]);

/* network_aliases.c: returns true if the name belongs to a Service that the client must not see. */
bool dns_name_is_hidden(const struct dns_domains *domains, const struct dns_client *client,
                        const struct dns_name *name);
/* Returns true if the client's networks have the name, which is plain or has the domain of its
 * namespace. Appends the A records, and gets the name in the zone of the first Service. */
bool dns_find_network_name(const struct dns_zone *zone, const struct dns_domains *domains,
                           const struct dns_client *client, const struct dns_name *name,
                           struct dns_name *ret_first, struct buf *addresses);

#endif
