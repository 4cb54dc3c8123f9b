/* Names that exist only for the members of a network, as on a Docker host (docs/adr/0328).
 *
 * The table is a set of entries, each of which belongs to one namespace and one Service. A name
 * leads to Services, whose addresses are in the zone. No string may be empty or contain a space. */
#ifndef SHOAL_DNS_NETWORKS_H
#define SHOAL_DNS_NETWORKS_H

#include "base/buf.h"

/* These limit the work for one query. Further networks of a member, and further Services with one
 * name in one network, are ignored. */
#define DNS_MEMBER_NETWORKS_MAX 64
#define DNS_NAME_SERVICES_MAX   32

struct dns_networks;

struct dns_networks *dns_networks_new(void);
void dns_networks_free(struct dns_networks *networks); /* Accepts NULL. */
/* Adds or removes an entry. O(log n). */
void dns_networks_set(struct dns_networks *networks, struct bytes entry, bool is_present);

/* The Service on whose behalf an entry exists. */
struct dns_origin {
    const char *namespace_name, *service;
};

/* Each of these appends one entry. */

/* The clients with this member name are in the network. If several of their networks have a name,
 * the one with the lowest `rank`, from 0 to 9, is used. */
void dns_entry_member(struct buf *entry, struct dns_origin origin, const char *member,
                      unsigned rank, const char *network);
/* The clients with this member name see the whole zone, and prefer it to their networks. */
void dns_entry_unrestricted(struct buf *entry, struct dns_origin origin, const char *member);
/* In the network, this lowercase name leads to the Service. */
void dns_entry_name(struct buf *entry, struct dns_origin origin, const char *network,
                    const char *name);
/* Once a Service has such an entry, a member of its namespace sees its names in the zone only if it
 * is in the network of one of them. */
void dns_entry_visible(struct buf *entry, struct dns_origin origin, const char *network);

#endif
