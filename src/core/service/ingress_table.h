/* A summary of the stored Ingresses, with the fields that decide ownership and budgets
 * (service/ingress.h). */
#ifndef SHOAL_SERVICE_INGRESS_TABLE_H
#define SHOAL_SERVICE_INGRESS_TABLE_H

#include "base/arena.h"
#include "base/time.h"
#include "service/ingress.h"
#include "store/store.h"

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
    struct ingress_usage usage;
    bool is_valid; /* The Ingress could be decoded. */

    /* Set by `ingress_table_settle`. */
    bool is_served, is_admitted;
    uint64_t problems_hash, revision;
};

struct host_owner {
    const struct model_ingress_host *host;
    const struct ingress_record *record;
};

/* Invariant: `records` is sorted by key. `owners` is sorted by host, has each host once, and is
 * empty while records are being read. */
struct ingress_table {
    struct ingress_record **records;
    size_t records_count;
    struct host_owner *owners;
    size_t owners_count;
    /* The highest usage of any namespace, counting Ingresses that were not admitted. */
    struct ingress_usage largest;
    uint64_t revision;
};

/* ---- ingress_table.c */
void ingress_table_fini(struct ingress_table *table);
/* Decodes changed Ingresses and subtracts the work from the budget `*steps`. Returns true once all
 * are decoded and `ingress_table_settle` has run. */
bool ingress_table_refresh(struct ingress_table *table, const struct store *store, size_t *steps);
const struct ingress_record *ingress_table_find(const struct ingress_table *table, const char *key);
struct ingress_usage ingress_usage_of(const struct model_ingress *ingress, size_t size_bytes);

/* ---- ingress_owners.c */
/* Decides host ownership and admission. O(hosts log hosts). */
void ingress_table_settle(struct ingress_table *table);

#endif
