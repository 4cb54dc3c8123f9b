/* Resolves a query, either directly from the zone or through a plan of upstream queries.
 *
 * A pod's search list has only the cluster's three domains. This server applies the host's search
 * list, by the rules of glibc, when it sees the pod work through its own (docs/adr/0096):
 *
 *   example.com.shop.svc.cluster.local  The first attempt for a name with a dot, and
 *   nas.svc.cluster.local               the second attempt for a name without one. The search ends
 *                                       at the first name with any address, so that A and AAAA
 *                                       queries agree on the name.
 *   nas.cluster.local                   The last attempt, for any type of record.
 *
 * The reply is a CNAME to the name that exists. For "example.com", a pod therefore sends one query
 * instead of four. */
#ifndef SHOAL_DNS_RESOLVE_H
#define SHOAL_DNS_RESOLVE_H

#include "dns/message.h"
#include "dns/networks.h"
#include "dns/zone.h"

/* TTL of names in the zone. As in Kubernetes, it is short because pods change often. */
#define DNS_TTL_S        5
#define DNS_SEARCHES_MAX 32 /* Maximum search domains, as in Kubernetes. */
/* If the zone has this label below "my-db.NAMESPACE.svc...", that Service is also "my.db". A name
 * with the dots would create "db" as an empty non-terminal, at which musl ends its search. */
#define DNS_DOTTED_LABEL "_dotted"

struct dns_search_list {
    struct dns_name domains[DNS_SEARCHES_MAX];
    size_t domains_count;
    unsigned ndots; /* A name with at least this many dots is first tried without a domain. */
};

struct dns_domains {
    struct dns_name cluster;  /* "cluster.local". Names below it are never forwarded. */
    struct dns_name services; /* "svc.cluster.local" */
    struct dns_search_list host;
};

/* What is known about the sender of a query. */
struct dns_client {
    /* The first domain of its search list, such as "shop.svc.cluster.local". NULL if it has
     * additional search domains, which a reply to its first attempt would skip. */
    const struct dns_name *own_domain;
    struct bytes namespace_name; /* Empty if it is unknown. */
    /* Its member name in `networks`. If that is empty, it sees the zone and no network. */
    struct bytes member;
    struct dns_networks *networks;
};

enum dns_plan_kind {
    DNS_PLAN_RELAY, /* Relay the upstream answer unchanged. */
    DNS_PLAN_ALIAS, /* The name is an alias (ExternalName). */
    DNS_PLAN_SEARCH,
};

struct dns_plan {
    enum dns_plan_kind kind;
    struct dns_name name; /* The next upstream query is for this name and type. */
    uint16_t type;
    /* The state of a search, which is private to this module. */
    struct dns_search {
        struct dns_name wanted; /* The name that the program looks up. */
        size_t next_domain;
        bool is_bare;                /* `name` is `wanted`, without a search domain. */
        bool bare_first;             /* `wanted` is tried before the search domains. */
        bool is_shortcut;            /* The reply may stand for `wanted` itself. */
        bool any_family;             /* An address of the other family also ends the search. */
        bool saw_failure, saw_empty; /* SERVFAIL, and a name without records of the type. */
        enum dns_code code_if_missing;
    } search;
};

/* Returns true if the name may mean something else to a member of networks than to other clients:
 * it is in the domain of a namespace that has networks, or has one label while any namespace does.
 */
bool dns_name_depends_on_networks(struct dns_networks *networks, const struct dns_domains *domains,
                                  const struct dns_name *name);

/* Appends the reply to `out` and returns true, or returns false if the caller must follow
 * `ret_plan`. */
bool dns_resolve(const struct dns_zone *zone, const struct dns_domains *domains,
                 const struct dns_client *client, const struct dns_query *query, size_t bytes_max,
                 struct buf *out, struct dns_plan *ret_plan);
/* Continues with the upstream answer to the plan's query, which is empty if none arrived. Returns
 * true if it appended the reply, or false if the plan has another query. */
bool dns_resume(const struct dns_domains *domains, const struct dns_query *query,
                struct dns_plan *plan, struct bytes answer, size_t bytes_max, struct buf *out);

/* Appends a reply without records. */
void dns_reply_error(const struct dns_query *query, enum dns_code code, struct buf *out);

#endif
