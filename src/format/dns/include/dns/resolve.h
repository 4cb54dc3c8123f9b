/* Resolves a query, either directly from the zone or through an ordered plan of upstream queries.
 *
 * Pods use a search list that starts with their namespace's domain, so for "example.com" they first
 * query "example.com.shop.svc.cluster.local". This server walks the rest of the list itself and
 * answers that first query with a CNAME to the name that exists. A pod therefore sends one query
 * instead of four. */
#ifndef SHOAL_DNS_RESOLVE_H
#define SHOAL_DNS_RESOLVE_H

#include "dns/message.h"
#include "dns/zone.h"

/* TTL of names in the zone. As in Kubernetes, it is short because pods change often. */
#define DNS_TTL_S        5
#define DNS_SEARCHES_MAX 6 /* Maximum search domains (resolv.conf(5)). */

struct dns_domains {
    struct dns_name cluster;  /* "cluster.local". Names below it are never forwarded. */
    struct dns_name services; /* "svc.cluster.local" */
    /* The host's search domains, which come last in a pod's search list. */
    struct dns_name searches[DNS_SEARCHES_MAX];
    size_t searches_count;
};

enum dns_plan_kind {
    DNS_PLAN_RELAY, /* Relay the upstream answer unchanged. */
    DNS_PLAN_ALIAS, /* The name is an alias (ExternalName). */
    DNS_PLAN_SEARCH,
};

/* The names to query upstream. The first one that exists is the answer. */
struct dns_plan {
    enum dns_plan_kind kind;
    struct dns_name names[DNS_SEARCHES_MAX + 1];
    size_t names_count, next; /* `names[next]` is queried next. */
    bool failed;              /* An upstream query failed. */
};

/* Appends the reply to `out` and returns true, or returns false if the caller must follow
 * `ret_plan`. */
bool dns_resolve(const struct dns_zone *zone, const struct dns_domains *domains,
                 const struct dns_query *query, size_t bytes_max, struct buf *out,
                 struct dns_plan *ret_plan);
/* Continues with the upstream answer for `names[next]`, which is empty on failure. Returns true if
 * it appended the reply, or false if the next name must be queried. */
bool dns_resume(const struct dns_domains *domains, const struct dns_query *query,
                struct dns_plan *plan, struct bytes answer, size_t bytes_max, struct buf *out);

/* Appends a reply without records. */
void dns_reply_error(const struct dns_query *query, enum dns_code code, struct buf *out);

#endif
