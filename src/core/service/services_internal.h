/* Types and functions shared by the files of this module. */
#ifndef SHOAL_SERVICE_SERVICES_INTERNAL_H
#define SHOAL_SERVICE_SERVICES_INTERNAL_H

#include "base/arena.h"
#include "base/time.h"
#include "model/decode/address_pool.h"
#include "model/decode/endpoints.h"
#include "model/decode/network_policy.h"
#include "model/kind.h"
#include "service/floating.h"
#include "service/port_requests.h"
#include "service/refresh.h"
#include "src/core/service/ingress_table.h"
#include "src/core/service/pod_index.h"
#include "src/core/service/sorted.h"

/* Maximum removed Services remembered for `services_each_changed`. */
#define SERVICES_REMOVED_MAX 1024
/* If the pending changes exceed a full scan by this many, a full scan replaces them. */
#define SERVICES_DIRTY_MAX 4096

/* Cost budget for the Services of one namespace, enough for 5,000 small Services or 50,000
 * endpoints. A unit is about one kernel element, or 100 ns on the event loop. */
#define SERVICES_NAMESPACE_BUDGET 500000
/* Decoding this many bytes of JSON counts as one `services_refresh` step. */
#define SERVICES_STEP_BYTES 512

struct entry {
    struct service value; /* The public view. Must come first. */
    struct model_service spec;
    char *namespace_name, *name; /* Owned. */
    wall_ms_t created_wall_ms;
    json_t *requests; /* See service/port_requests.h. May be NULL. */
    /* Hash of the selector's first label, for quickly ruling out pods that do not match. */
    uint64_t filter;
    uint64_t body_hash;
    /* `demand` is the budget that the Service needs (at least 1). `reading_cost` is the cost of
     * computing its endpoints. */
    size_t demand, reading_cost;
    struct arena endpoints;
    struct service_endpoint *endpoints_list; /* `value.endpoints`, if there are any. */
    uint16_t *ports;                         /* Storage for `node_ports` and `balancer_ports`. */
    struct entry *older, *newer;             /* A list ordered by revision. */
    bool stale;                              /* The endpoints must be recomputed. */
};

/* The labels, ports and names that the pods of one workload version share. */
struct pod_template {
    uint64_t template_hash;
    uint64_t serial; /* Differs each time that a template is read. */
    /* The template was read from one pod's object, and applies only to that pod. */
    bool is_of_one_pod;
    uint8_t pod_uid[16];
    struct model_pod_template spec;
    uint64_t *filters; /* The hash of each label. */
    bool used;
    /* The template or Pod object is no longer stored. No Service selects its pods, but policies
     * still apply. */
    bool is_deleted;
};

struct workload {
    uint8_t uid[16];
    char *namespace_name;           /* Owned. */
    struct pod_template *templates; /* The templates that its pods run. */
    size_t templates_count, templates_capacity;
    /* A Bloom filter of the templates' labels; see `services_may_select`. */
    uint64_t label_bits;
    struct pod_groups groups; /* Maintained only while the cluster has NetworkPolicies. */
    size_t ready_count;       /* Its Ready pods, when it was last read. */
    bool changed;             /* The templates must be reloaded. */
};

/* A user-written Endpoints or EndpointSlice object. */
struct manual {
    char *key, *namespace_name; /* Owned. */
    uint64_t body_hash;
    bool is_endpoints; /* An Endpoints object, which is ignored if the Service has a selector. */
    struct model_endpoints spec;
};

struct policy {
    char *key; /* Owned. */
    uint64_t body_hash;
    /* The policy does not decode, so `spec` is empty and its namespace is isolated. */
    bool unreadable;
    struct model_network_policy spec;
};

/* A cluster IP or host port, and the Service that has it. */
struct held_value {
    uint64_t key; /* The address, or `services_port_key`. */
    const struct service *service;
};

static inline uint64_t services_port_key(enum model_protocol protocol, uint32_t port)
{
    return ((uint64_t)protocol + 1) << 32 | port;
}

struct dirty_workload {
    uint8_t uid[16];
};

/* Invariants: `entries` is sorted by namespace and name, and `manual` by namespace and key.
 * `workloads`, `policies` and `dirty` are sorted by key, without duplicates. The list from `oldest`
 * to `newest` has all current and recently removed entries, by revision. */
struct services {
    struct entry **entries;
    size_t entries_count, entries_capacity;
    struct entry *oldest, *newest;
    size_t removed_count;
    struct held_value *held; /* Sorted. */
    size_t held_count, held_capacity;
    bool has_address_conflict, has_port_conflict; /* Some request was denied. */
    /* The latest revision, and the revision up to which removed Services are no longer
     * remembered. */
    uint64_t revision, forgotten_revision;
    struct workload **workloads;
    size_t workloads_count, workloads_capacity;
    uint64_t templates_read_count;
    struct pod_namespace *namespaces; /* Those of `workloads`, sorted by name. */
    size_t namespaces_count, namespaces_capacity;
    struct manual *manual;
    size_t manual_count, manual_capacity;
    struct policy *policies;
    size_t policies_count, policies_capacity;
    uint64_t policies_revision;
    uint64_t policies_node; /* The node that `tenants` is for; 0 before the first compilation. */
    struct policy_tenant *tenants; /* Sorted by name. */
    size_t tenants_count, tenants_capacity;
    struct model_address_pool *pools;
    size_t pools_count, pools_capacity;
    struct floating_address *floating; /* Sorted. Outdated while `addresses_stale` is set. */
    size_t floating_count, floating_capacity;
    /* For each kind that is read key by key, the two objects with the latest versions. They may be
     * gone. An `hlc` of UINT64_MAX means that the second is unknown. */
    struct newest_object {
        uint8_t uid[16];
        uint64_t hlc;
    } newest_objects[MODEL_KINDS_COUNT][2];
    size_t work_bytes; /* Bytes decoded or copied, and not yet counted as steps. */
    /* Changes that the next refresh must process. */
    bool all;
    char **keys;
    size_t keys_count, keys_capacity;
    struct dirty_workload *dirty;
    size_t dirty_count, dirty_capacity;
    size_t scanned_count;    /* The keys and workloads that the last full scan queued. */
    uint64_t dirty_delay_ms; /* How long the most urgent workload in `dirty` may wait. */
    char **stale;            /* The namespaces with stale or removed entries, sorted. */
    size_t stale_count, stale_capacity;
    bool addresses_stale; /* Addresses and ports must be reassigned. */
    bool ingresses_stale, pools_stale;
    bool references_stale; /* `gateways_resolve` must run. */
    struct ingress_table ingresses;
    uint16_t ingress_ports[2];
    struct service_agent_ports agent_ports;
    struct number_range range;
    wall_ms_t ingress_wall_ms; /* Creation time of the oldest served Ingress; 0 if there is none. */
};

/* ---- table.c */
void services_free_workload(struct workload *workload);
/* Returns the Service's index or insertion point. */
size_t services_index_of(const struct services *services, const char *namespace_name,
                         const char *name, bool *ret_found);
/* Returns the Service that has the key of a `struct held_value`, or NULL. */
const struct service *services_holder(const struct services *services, uint64_t key,
                                      size_t *ret_place);
void services_touch(struct services *services, struct entry *entry);
void services_remove(struct services *services, size_t index);
void services_mark_entry(struct services *services, struct entry *entry);
/* Adds or replaces a Service. Takes ownership of `spec`. */
struct entry *services_put(struct services *services, struct model_service *spec,
                           const uint8_t uid[static 16], wall_ms_t created_wall_ms);

/* ---- address_conflicts.c */
/* Assigns addresses and ports. If two Services request the same one, the older gets it. */
void services_settle_addresses(struct services *services);
/* Call these before a Service is replaced or removed, and after it is added or replaced. They set
 * `addresses_stale` if that can affect another Service. */
void services_release_addresses(struct services *services, struct entry *entry);
void services_request_addresses(struct services *services, struct entry *entry);
/* Returns true if the agents use this host port. */
bool services_agents_use_port(const struct services *services, enum model_protocol protocol,
                              uint32_t port);

/* ---- address_pools.c */
/* Reloads all AddressPools, which are few and small. */
void services_read_pools(struct services *services, const struct store *store);
/* Decides which Services get the floating address that they have stored. */
void services_settle_floating(struct services *services);
void services_free_pools(struct services *services);

/* ---- ingress_port_reservation.c */
/* Refreshes the Ingress table. Returns the remaining steps. */
size_t services_read_ingresses(struct services *services, const struct store *store, size_t steps);
/* Returns true if an Ingress that is older than a request at `wall_ms` uses this port. */
bool services_ingresses_use_port(const struct services *services, wall_ms_t wall_ms,
                                 enum model_protocol protocol, uint32_t port);

/* ---- port_requests.c */
json_t *services_read_requests(struct bytes body);

/* ---- pod_templates.c */
uint64_t services_filter(const struct model_pair *pair);
static inline uint64_t services_filter_bits(uint64_t filter)
{
    return UINT64_C(1) << (filter & 63) | UINT64_C(1) << (filter >> 58);
}
/* Returns false for most workloads that the Service does not select, without reading labels. */
static inline bool services_may_select(const struct entry *entry, const struct workload *workload)
{
    return (services_filter_bits(entry->filter) & ~workload->label_bits) == 0;
}
/* Returns true if the Service selects all or some pods of this template. */
bool services_template_selected(const struct entry *entry, const struct pod_template *pod_template);
bool services_pod_selected(const struct entry *entry, const struct pod_template *pod_template,
                           const struct wire_assignment *assignment);
/* Returns NULL if none of the workload's pods is known. */
struct workload *services_workload(const struct services *services, const uint8_t uid[static 16],
                                   size_t *ret_place);
/* Reloads the templates of the workload's pods, and marks the Services that select or used to
 * select them. */
void services_read_workload(struct services *services, const struct services_source *source,
                            const uint8_t uid[static 16]);

/* ---- manual_endpoints.c */
/* Updates an Endpoints or EndpointSlice object and marks the affected Services. An empty `body`
 * removes it. */
void services_read_manual(struct services *services, const struct model_key *key, const char *text,
                          struct bytes body);
void services_free_manual(struct manual *manual);
/* Returns the object's index or insertion point. */
size_t services_manual_index(const struct services *services, const char *namespace_name,
                             const char *key);

/* ---- policy_cache.c */
/* Updates a NetworkPolicy. An empty `body` removes it. Returns true if it has changed. */
bool services_read_policy(struct services *services, const char *key, struct bytes body);
void services_free_policies(struct services *services);
/* Returns the policies of a namespace, sorted by name. O(log n). */
const struct policy *services_policies_of(const struct services *services,
                                          const char *namespace_name, size_t *ret_count);
/* Returns the first of `policies` that is unreadable, or NULL. */
const struct policy *services_unreadable_policy(const struct policy *policies, size_t count);
const char *services_policy_name(const struct policy *policy);

/* ---- endpoints.c */
/* Sets the entry's endpoints and costs. An entry that costs more than `allowance` gets no
 * endpoints. */
void services_read_endpoints(struct services *services, const struct services_source *source,
                             struct entry *entry, size_t allowance);

#endif
