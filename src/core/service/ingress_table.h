/* A summary of the stored Ingresses and objects of the Gateway API, with the fields that decide
 * ownership and budgets (service/ingress.h). */
#ifndef SHOAL_SERVICE_INGRESS_TABLE_H
#define SHOAL_SERVICE_INGRESS_TABLE_H

#include <jansson.h>

#include "base/arena.h"
#include "base/minmax.h"
#include "base/time.h"
#include "service/ingress.h"
#include "src/core/service/gateway_record.h"
#include "store/objects.h"

/* With more changed Ingresses than this, or more hosts in one, the whole table is settled again. */
#define INGRESS_CHANGES_MAX 16

struct ingress_usage {
    size_t routes_count, certificates_count, size_bytes;
};

struct ingress_record {
    struct arena arena; /* Holds the strings and `hosts`. */
    const char *key, *namespace_name, *class_name, *unenforced;
    uint64_t version_hlc, version_node;
    wall_ms_t created_wall_ms;
    struct model_ingress_host *hosts;
    size_t hosts_count;
    uint64_t *places; /* The `ingress_place_of` each route. A canary has none. */
    size_t places_count;
    const char *model; /* "" if it gets all requests. */
    bool restricts_access;
    json_t *dates; /* See host_claim_dates.c. May be NULL. */
    struct ingress_usage usage;
    size_t body_bytes;
    bool is_valid; /* It is an Ingress, and could be decoded. */
    bool is_by_tenant;
    struct gateway_record *gateway; /* NULL unless it is an object of the Gateway API. */

    /* Set by `ingress_table_settle`. */
    bool is_served, is_admitted;
    struct ingress_usage wanted; /* By it and the older ones of its namespace, admitted or not. */
    uint64_t problems_hash, revision;
};

/* A namespace's claim to a host. The oldest wins, but any other precedes a guest's. */
struct host_owner {
    struct model_ingress_host host;
    const char *namespace_name;
    wall_ms_t since_wall_ms;
    /* Like `since_wall_ms`, but ignoring GatewayClasses. It decides between claims that started
     * together, and is what the namespace's other claims inherit. */
    wall_ms_t origin_wall_ms;
    bool is_guest;     /* The claim of a route that names another namespace's Gateway. */
    bool spans_labels; /* For a winner: its namespace has the wildcard through the Gateway API. */
    const struct ingress_record *record;
};

/* Invariant: `records` is sorted by key. `owners` has all claims, by host with the winner first,
 * and is empty while records are being read. */
struct ingress_table {
    struct ingress_record **records;
    size_t records_count, records_capacity;
    bool is_settled; /* Only the Ingresses in `changed` differ from the store. */
    char *changed[INGRESS_CHANGES_MAX];
    size_t changed_count;
    struct host_owner *owners;
    size_t owners_count, owners_capacity;
    size_t gateway_records_count;
    wall_ms_t class_wall_ms; /* Of the oldest GatewayClass that names Shoal, or UINT64_MAX. */
    struct grant *grants;    /* Sorted. */
    size_t grants_count, grants_capacity;
    uint16_t ports[2];       /* For HTTP and HTTPS on this node; 0 for none. */
    uint64_t addresses_hash; /* Of the Gateways that have stored a floating address. */
    uint64_t revision;
};

/* ---- port_requests.c */
bool ingress_is_by_tenant(struct bytes body);
json_t *ingress_read_dates(struct bytes body);
/* A route does not count, because only its Gateway makes it use the nodes' ports. */
bool ingress_record_needs_ports(const struct ingress_record *record);

/* ---- ingress_table.c */
void ingress_table_fini(struct ingress_table *table);
struct ingress_record *ingress_record_new(const struct store_object *object);
/* Returns the record that a write would produce. `stored` is NULL for a new object. */
struct ingress_record *ingress_record_draft(const struct ingress_record *stored, const char *key,
                                            struct bytes body);
void ingress_record_free(struct ingress_record *record);
/* Returns the floating address that a Gateway has stored; 0 for none or for another object. */
uint32_t ingress_record_ip(const struct ingress_record *record);
/* Returns a hash that is equal for routes that match the same requests. */
uint64_t ingress_place_of(const struct model_ingress_route *route);
/* Returns true if the record, which may be NULL, names the host. */
bool ingress_record_has_host(const struct ingress_record *record, const char *host);
/* Returns the time of the record's claim to a host. If it has counted only since `start_wall_ms`,
 * that is the result. */
wall_ms_t ingress_record_since(const struct ingress_record *record, const char *host,
                               wall_ms_t start_wall_ms);
/* Decodes changed objects and subtracts the work from the budget `*steps`. Returns true once all
 * are decoded. */
bool ingress_table_refresh(struct ingress_table *table, const struct store *store, size_t *steps);
/* Notes the change of one Ingress, or with NULL, of anything else that the table depends on. */
void ingress_table_mark(struct ingress_table *table, const char *key);
/* Returns the index of the first record whose key is not less. */
size_t ingress_table_index(const struct ingress_table *table, const char *key);
/* Reads one Ingress again and charges `*steps`. Returns its previous record or NULL. The caller
 * frees that, unless it is still in the table. */
struct ingress_record *ingress_table_replace(struct ingress_table *table, const struct store *store,
                                             const char *key, size_t *steps);
struct ingress_record *ingress_table_find(const struct ingress_table *table, const char *key);
struct ingress_usage ingress_usage_of(const struct model_ingress *ingress, size_t size_bytes);
void ingress_table_add_claim(struct ingress_table *table, struct host_owner claim);

/* ---- ingress_host_claim_order.c */
/* Adds the claims of the Ingresses, and decides host ownership and admission. Call it once after
 * each refresh. O(hosts log hosts). */
void ingress_table_settle(struct ingress_table *table);
/* The same after `ingress_table_replace`. One of the records may be NULL. Returns false if other
 * records are affected, and the whole table must be refreshed. */
bool ingress_table_settle_one(struct ingress_table *table, const struct ingress_record *before,
                              struct ingress_record *after);

/* ---- ingress_host_owners.c */
int ingress_compare_ages(const struct ingress_record *a, const struct ingress_record *b);
/* Returns the host's winning claim, or NULL. */
const struct host_owner *ingress_table_owner(const struct ingress_table *table, const char *host);
/* Returns the index of the host's first claim, or its insertion point. */
size_t ingress_table_host_index(const struct ingress_table *table, const char *host);
/* Decides admission in one namespace, or with NULL, in all. Returns true if it has changed for a
 * record. */
bool ingress_table_admit(struct ingress_table *table, const char *namespace_name);
/* Returns the highest usage of any namespace, counting Ingresses that were not admitted. O(n). */
struct ingress_usage ingress_table_largest(const struct ingress_table *table);
/* Gives the record a new revision if its problems have changed. */
void ingress_table_review(struct ingress_table *table, struct ingress_record *record);
/* Returns true if a claim of this age, which is not a guest's, loses the very same host. */
bool ingress_table_claim_loses(const struct ingress_table *table, const char *host,
                               wall_ms_t since_wall_ms);
/* Returns the owner of `host` or else of its wildcard, or NULL. Ignores a default backend. */
const struct host_owner *ingress_table_receiver(const struct ingress_table *table,
                                                const char *host);
/* Returns true if another namespace's wildcard covers the host. */
bool ingress_table_is_covered(const struct ingress_table *table, const char *host,
                              const char *namespace_name);
/* Returns true if the record has won such a host. */
bool ingress_table_is_enclave(const struct ingress_table *table,
                              const struct ingress_record *record, const char *host);
/* These check a write, and append the reason if they return false. */
bool ingress_table_host_is_free(const struct ingress_table *table, const char *host,
                                const char *namespace_name, struct buf *reason);
bool ingress_table_has_room(const struct ingress_table *table, const struct ingress_record *stored,
                            const char *namespace_name, struct ingress_usage usage,
                            struct buf *reason);

#endif
