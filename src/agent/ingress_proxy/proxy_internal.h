/* State shared by the files that maintain the proxy's table. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_PROXY_INTERNAL_H
#define SHOAL_AGENT_INGRESS_PROXY_PROXY_INTERNAL_H

#include "model/kind.h"
#include "service/service.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/request_counts.h"
#include "src/agent/ingress_proxy/table_cache.h"

/* Prefixes of object names in the table cache. */
#define SERVICE_PREFIX     "s/"
#define INGRESS_PREFIX     "i/"
#define ON_DEMAND_PREFIX   "d/" /* Followed by a namespace and a slash. */
#define CLIENT_PREFIX      "c/"
#define PEERS_OBJECT       "p/"
#define DNS_SERVICE_OBJECT SERVICE_PREFIX MODEL_DNS_SERVICE_NAMESPACE "/" MODEL_DNS_SERVICE_NAME

struct ingress_proxy {
    struct agent *agent;
    struct table_cache *mirror;
    uv_timer_t update_timer, resolver_check;
    uint64_t resolver_hash; /* Hash of the contents last sent. */
    uv_pipe_t *pipe;        /* NULL if not connected. */
    bool served;            /* The shim has confirmed that the proxy is running. */
    bool resending;         /* A full table is being sent. */
    boot_ms_t opened_boot_ms;
    uint64_t seen_revision, seen_ingress_revision;
    bool ingresses_stale, services_stale; /* All Ingress or all Service entries must be rebuilt. */
    /* Namespace marked for rebuilding in this iteration. */
    char marked_namespace[MODEL_NAMESPACE_CHARS_MAX + 1];
    uint16_t ports[2];   /* Open Ingress ports. */
    bool is_withheld[2]; /* Only tenants need the port, and it has another owner. */
    struct request_counts *counts;
    uv_timer_t urgent_timer;
    uint64_t urgent_after_us;              /* The end of the pause between early reports. */
    char problem[ERROR_MESSAGE_BYTES_MAX]; /* The problem last logged. */
};

static inline uint64_t now_us(void)
{
    struct instant now = agent_now();
    return now.boot_ms * 1000 + now.sub_us;
}

/* table_cache_invalidation.c */
void marks_on_demand_name(const char *namespace_name, struct buf *name);
bool marks_add_service(void *context, const struct service *service);
void marks_add_on_demand(struct ingress_proxy *ingress_proxy, const char *namespace_name);
/* Ignores the keys of objects that have no routes. */
void marks_add_ingress(struct ingress_proxy *ingress_proxy, const char *text);
/* Marks one namespace's Ingresses for rebuilding, so that a changed Secret does not rebuild all
 * Ingresses. */
void marks_add_namespace(struct ingress_proxy *ingress_proxy, const char *namespace_name);
/* Marks changed objects for rebuilding. Returns false if more changes remain. */
bool marks_add_changes(struct ingress_proxy *ingress_proxy);

/* table_cache_build.c */
uint32_t object_entries_dns_ip(const struct agent *agent);
/* Appends the entries of `object`, which is a name in the table cache. */
void object_entries_put(struct ingress_proxy *ingress_proxy, const char *object,
                        struct buf *frames);

/* canary_abort_and_wakeup.c */
/* Returns true if the canary is stopped now. */
bool reports_check_canary(void *user, const char *ingress, uint64_t requests_count,
                          uint64_t failed_count);
void reports_schedule_urgent(struct ingress_proxy *ingress_proxy);
void reports_record_limits(struct ingress_proxy *ingress_proxy);

#endif
