/* The state of the API server. Each subdirectory declares its functions in its own headers. */
#ifndef SHOAL_API_INTERNAL_H
#define SHOAL_API_INTERNAL_H

#include <jansson.h>
#include <sys/queue.h>

#include "api/api.h"
#include "api/audit.h"
#include "base/hooks.h"
#include "model/kind.h"
#include "model/object/owner.h"
#include "src/api/auth/roles.h"
#include "src/api/changes/keyset.h"

TAILQ_HEAD(watches, watch);
TAILQ_HEAD(works, work);

/* The time that one activity has used in an event loop iteration. See request/time_slices.c. */
struct budget {
    uint64_t iteration, spent_us;
    uint64_t checked_us; /* When the activity started, or was last charged. */
};

/* All issued credentials, indexed by token hash. */
struct credentials {
    struct token_owner *users; /* See auth/authenticate.c. */
    size_t count, capacity;
    struct keyset ids; /* Of all credentials, even expired ones. See auth/token_creators.h. */
    bool known;        /* False if the table must be reloaded on the next lookup. */
    /* Increases with each change after which the requests in progress must be checked again. */
    uint64_t generation;
    uint64_t rechecked_generation; /* As of the last pass over all open requests. */
    uint64_t changes_count;    /* Counts changes of credentials, accounts, roles and bindings. */
    bool is_rechecking;        /* Open requests are being checked after a change. */
    boot_ms_t recheck_boot_ms; /* The earliest time for the next such pass. */
};

struct api {
    struct api_host host;
    struct api_audit audit; /* Its policy is NULL if requests are not audited. */
    const struct route_tables *routes;
    LIST_HEAD(, api_connection) connections;
    size_t connections_count;
    LIST_HEAD(, api_request) requests;
    TAILQ_HEAD(, api_request) ready; /* Requests that the server has to look at. */
    bool is_flushing;                /* The server is taking requests from `ready`. */
    bool flushes_next;               /* The server does so before it returns to the host. */
    struct watches watches;
    size_t watches_count;
    struct budget watches_budget;
    struct budget direct_budget; /* Of the requests that do not wait behind those of tenants. */
    struct events *events;
    struct backend_caches *caches;
    struct calls *calls;
    struct rate_limiter *rates; /* Of the requests of users and tenants. */
    struct recorder *recorder;
    struct history_store *history;
    void *feature_states[FEATURES_MAX]; /* In the order of `features_api` (hooks.h). */
    struct definitions *definitions;
    struct extensions *extensions;
    bool has_new_extension; /* One has become available, and may serve metrics. */
    struct metric_polls *metric_polls;
    struct rescaler *rescaler;
    json_t *local_apiservices; /* See kinds/api_services.c; NULL until needed. */
    LIST_HEAD(, trace) traces;
    size_t traces_count;
    struct webhooks *webhooks;
    LIST_HEAD(, creation) creations; /* See admission/controller_objects.c. */
    json_t *policy_bindings;         /* See `policies_bindings`. NULL until it is needed. */
    uint64_t policies_fingerprint;
    uint64_t request_seed;   /* Differs between nodes, and counts writes. */
    uint64_t documents_seed; /* Differs between processes. */
    struct credentials credentials;
    struct issuer *issuer; /* See auth/token_issuer.h. NULL until needed. */
    struct oidc *oidc;
    struct change_log *change_log;
    uint8_t change_log_key[32];   /* Encrypts the Secrets in the log. Never leaves this process. */
    struct changes *changes;      /* Changes that are not in the log yet. */
    json_t *node_names;           /* By node ID, to report the deletion of a forgotten node. */
    json_t *node_stamps;          /* By node ID; see server/dependents.c. */
    uint64_t reconciled_position; /* For `core_each_reconciled`. */
    struct wire_arena arena;      /* For temporary decoding. */
    /* Included in revisions to show which agent process issued them; 0 until known. */
    uint64_t peer;
    uint64_t services_revision; /* All Service changes up to this revision are reported. */
    bool services_known;
    struct keyset endpoints;   /* Key hashes of the existing Endpoints and EndpointSlices. */
    uint64_t api_service_hash; /* Of the endpoints of the API's Service, as last reported. */
    TAILQ_HEAD(, paged_list) paged_lists; /* Least recently used first. */
    uint64_t last_paged_list_id;
    struct rendered_cache *rendered; /* See lookup/rendered.h. NULL until needed. */
    struct works work;
    /* The current loop iteration, and when its first task began. */
    uint64_t iteration, iteration_began_us;
    json_t *rights; /* Parsed ClusterRoles (kinds/cluster_roles.c); NULL until needed. */
    struct lost_pods *lost_pods; /* NULL if there are none; see pods/lost_pods.h. */
    /* For auth/trust.h. By namespace: the key of a workload with root access, or "". */
    json_t *root_workloads;
    json_t *referenced; /* A cache of auth/namespace_references.c; NULL until needed. */
    boot_ms_t trust_survey_boot_ms;
    struct rbac_index *rbac;                           /* See auth/rbac_index.h. */
    struct missing_version *early_pods, *deleted_pods; /* See pods/missing_versions.h. */
};

static inline struct instant api_now(const struct api *api)
{
    return api->host.now(api->host.context);
}

#endif
