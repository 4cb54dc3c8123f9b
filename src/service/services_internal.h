/* What the files of this module share. */
#ifndef SHOAL_SERVICE_INTERNAL_H
#define SHOAL_SERVICE_INTERNAL_H

#include "base/arena.h"
#include "base/time.h"
#include "ingress_table.h"
#include "service/refresh.h"
#include "spec/endpoints.h"
#include "spec/kind.h"
#include "spec/network_policy.h"

/* Removed Services that are remembered for those who ask what changed. */
#define SERVICES_REMOVED_MAX 1024
/* More marks than these, and everything is looked at anew instead. */
#define SERVICES_MARKS_MAX 4096

/* What the Services of one namespace may cost together. A unit is about one element in the kernel,
 * or 100 ns on the event loop. It is enough for 5,000 small Services or 50,000 endpoints. */
#define SERVICES_NAMESPACE_BUDGET 500000
/* The bytes of JSON that are decoded in the time of one step of services_refresh(). */
#define SERVICES_STEP_BYTES 512

struct entry {
    struct service value; /* what readers see */
    struct spec_service spec;
    char *namespace_name, *name; /* owned */
    wall_ms_t created_wall_ms;
    uint64_t filter; /* hash of the selector's first pair: most labels are ruled out by it */
    uint64_t body_hash;
    /* Of the namespace's budget: what it needs (at least 1), and what finding that out takes. */
    size_t demand, reading_cost;
    struct arena endpoints;
    uint16_t *ports;             /* what node_ports and balancer_ports point to */
    struct entry *older, *newer; /* by revision */
    bool stale;                  /* its endpoints have to be computed */
};

/* One version of a workload: its pods look alike from outside. */
struct face {
    uint64_t template_hash;
    struct spec_pod_face spec;
    uint64_t *filters; /* hash of each label */
    bool used;         /* scratch */
    /* The workload is deleted, and these pods are ending: no Service has them any more, but
     * policies hold to the end. */
    bool over;
};

struct workload {
    uint8_t uid[16];
    char *namespace_name; /* owned */
    struct face *faces;   /* of the pods that it has */
    size_t faces_count, faces_capacity;
    bool changed; /* the faces have to be read anew */
};

/* An object in which a user wrote addresses. */
struct written {
    char *key, *namespace_name; /* owned */
    uint64_t body_hash;
    bool whole; /* Endpoints: the pods of a selector take its place */
    struct spec_endpoints spec;
};

struct policy {
    char *key; /* owned */
    uint64_t body_hash;
    bool unreadable; /* it does not decode: `spec` is empty, and its namespace is isolated */
    struct spec_network_policy spec;
};

struct workload_mark {
    uint8_t uid[16];
};

/*
 * Invariant: `entries` is sorted by namespace and name, `written` by namespace and key,
 * `workloads`, `policies` and the marks by their keys, without duplicates. All entries, and the
 * last removed ones, are in the list `oldest` to `newest`, by revision.
 */
struct services {
    struct entry **entries;
    size_t entries_count, entries_capacity;
    struct entry *oldest, *newest;
    size_t removed_count;
    uint64_t revision, forgotten_revision; /* up to the second, removals are no longer known */
    struct workload *workloads;
    size_t workloads_count, workloads_capacity;
    struct written *written;
    size_t written_count, written_capacity;
    struct policy *policies;
    size_t policies_count, policies_capacity;
    uint64_t policies_revision;
    size_t work_bytes; /* decoded or copied, and not yet counted as steps */
    /* Marked: */
    bool all;
    bool policies_stale; /* what they come to may be something else */
    char **keys;
    size_t keys_count, keys_capacity;
    struct workload_mark *marks;
    size_t marks_count, marks_capacity;
    size_t stale_count;   /* entries */
    bool addresses_stale; /* which Service has which address and port */
    bool ingresses_stale;
    struct ingress_table ingresses;
    uint16_t ingress_ports[2];
    struct service_agent_ports agent_ports;
    wall_ms_t ingress_wall_ms; /* when the oldest Ingress that is served was made; 0: none is */
};

/* ---- table.c */
/* Where it is, or belongs. */
size_t services_place(const struct services *services, const char *namespace_name, const char *name,
                      bool *ret_found);
/* Gives the entry the next revision. */
void services_touch(struct services *services, struct entry *entry);
void services_remove(struct services *services, size_t index);
void services_mark_entry(struct services *services, struct entry *entry);
/* Takes `spec`. */
struct entry *services_put(struct services *services, struct spec_service *spec,
                           const uint8_t uid[static 16], wall_ms_t created_wall_ms);

/* ---- addresses.c */
/* Where two Services want one address or port, the older one has it. */
void services_settle_addresses(struct services *services);
/* Returns true if the agents use this port of the machines. */
bool services_agents_keep(const struct services *services, enum spec_protocol protocol,
                          uint32_t port);

/* ---- ingresses.c */
/* Returns how many of the steps are left. */
size_t services_read_ingresses(struct services *services, const struct store *store, size_t steps);
/* The Ingresses have that port, and had it before the Service came. */
bool services_ingresses_keep(const struct services *services, const struct entry *entry,
                             enum spec_protocol protocol, uint32_t port);

/* ---- workloads.c */
uint64_t services_filter(const struct spec_pair *pair);
/* It selects pods of that version: all, or single ones by their own labels. */
bool services_face_selected(const struct entry *entry, const struct face *face);
bool services_pod_selected(const struct entry *entry, const struct face *face,
                           const struct wire_claim *claim);
/* NULL: none of its pods is known. */
struct workload *services_workload(const struct services *services, const uint8_t uid[static 16],
                                   size_t *ret_place);
const struct face *services_face(const struct workload *workload, uint64_t template_hash);
/* Reads which versions its pods run; marks the Services that select, or selected, one of them. */
void services_read_workload(struct services *services, const struct services_source *source,
                            const uint8_t uid[static 16]);

/* ---- written.c */
/* The object of this key is `body` now; empty: it is removed. Marks the Services concerned. */
void services_read_written(struct services *services, const struct spec_key *key, const char *text,
                           struct bytes body);
void services_free_written(struct written *written);
/* What users wrote for this Service. O(such objects in its namespace). */
void services_each_written(const struct services *services, const struct entry *entry,
                           void (*visit)(void *context, const struct written *written),
                           void *context);

/* ---- policies.c */
/* The object of this key is `body` now; empty: it is removed. */
void services_read_policy(struct services *services, const char *key, struct bytes body);
void services_free_policies(struct services *services);
/* Returns the policies of a namespace, sorted by name. O(log n). */
const struct policy *services_policies_of(const struct services *services,
                                          const char *namespace_name, size_t *ret_count);
/* Returns the first of `policies` that is unreadable, or NULL. */
const struct policy *services_unreadable_policy(const struct policy *policies, size_t count);
const char *services_policy_name(const struct policy *policy);

/* ---- endpoints.c */
/* Of a pod that can be talked to, host order; 0: it cannot, or has none. */
uint32_t services_ip_of(const struct wire_claim *claim);
/* Sets the entry's endpoints and costs. It gets no endpoints if it needs more than `allowance`. */
void services_read_endpoints(struct services *services, const struct services_source *source,
                             struct entry *entry, size_t allowance);

#endif
