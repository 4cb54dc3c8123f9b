/* Sends the changed Services to the kernel in batches, and reports port conflicts. It also tells
 * the core when the kernel and the proxy have caught up, because a terminating pod waits for
 * that. */
#include "src/agent/network/services.h"

#include <string.h>

#include "api/api.h"
#include "api/api_service.h"
#include "base/arena.h"
#include "base/backoff.h"
#include "base/integer.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "network/holding.h"
#include "pool/pool.h"
#include "service/service.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/floating.h"
#include "src/agent/network/frontends.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/scale_to_zero_activity.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"

/* Retry interval after a failure, or while a port has another owner. */
#define RETRY_MS 30000
/* Delay before the first retry after a port was released, so that its previous owner has time to
 * close it. */
#define RETRY_SOON_MS 250
/* Each slice of a refresh is this much longer than the last, so that the refresh ends even if
 * changes keep arriving. */
#define SLICE_GROWTH_STEPS 100

struct service_feed {
    struct agent *agent;
    uv_timer_t timer, retry_timer;
    uint64_t retry_ms;            /* Doubles up to RETRY_MS. */
    struct trail_subject suspect; /* The object to blame if the worker crashes. */
    size_t slices_count;          /* Of the unfinished refresh. */
    bool working, stopped;
    bool changed;          /* Set if anything changed since the last batch. */
    bool members_changed;  /* Set if the members changed since the last batch. */
    uint64_t revision;     /* 1 + the table revision of the last batch; 0 forces a full update. */
    uint64_t api_revision; /* Revision of the API Service in the last batch. */
    uint64_t node_hash; /* Hash of the frontends of the Ingresses and the API in the last batch. */
    json_t *conflicts;  /* For each "namespace/name" that lacks a port, [why, subjects]. */
    json_t *namespaces; /* Keys. The next batch has all of their Services. */
    bool has_failed;    /* Since the last retry. */
    bool has_api;       /* A batch has had the API Service. */
    bool was_installed; /* A batch has reached the kernel. */
    /* The `core_routing_sequence` of the last batch, the kernel, the ingress proxy and the last
     * EVENT_ROUTED. */
    struct {
        uint64_t batch, kernel, proxy, reported;
    } routing;
    /* Inputs and results of the worker, which has exclusive use of them while `working`: */
    struct frontends batch;
    uint16_t hold_queue;
    bool settle;
    bool settled;
    struct error error, hold_error;
};

/* ---- In the worker */

static void install(void *context)
{
    struct service_feed *feed = context;
    struct podnet *podnet = feed->agent->podnet;
    podnet_set_hold_queue(podnet, feed->hold_queue);
    if (feed->batch.begin)
        podnet_begin_frontends(podnet);
    if (podnet_set_frontends(podnet, feed->batch.owners, feed->batch.owners_count, &feed->error) ==
            0 &&
        feed->settle)
        (void)podnet_sync_frontends(podnet, &feed->error);
    (void)podnet_check_holding(podnet, &feed->hold_error);
}

static void work(void *context)
{
    struct service_feed *feed = context;
    crashes_run(&feed->suspect, install, feed);
}

/* ---- On the event loop */

static void wake(struct service_feed *feed);

/* A tenant can cause a conflict, so only a failure rewrites the whole table. */
static void on_retry(uv_timer_t *timer)
{
    struct service_feed *feed = timer->data;
    JSON_OBJECT_FOREACH (name, conflict, feed->conflicts) {
        MEM_AUTO char *namespace_name = mem_strndup(name, strcspn(name, "/"));
        json_object_set_new(feed->namespaces, namespace_name, json_true());
    }
    if (feed->has_failed)
        feed->revision = 0;
    feed->has_failed = feed->settled = false;
    feed->changed = true;
    wake(feed);
}

/* Returns true if a backend, such as a pod with hostNetwork, has the same port on this node. */
static bool is_served_directly(const struct service_feed *feed,
                               const struct podnet_frontend *frontend)
{
    for (size_t i = 0; i < frontend->backends_count; i++)
        if (frontend->backends[i].ip == load_be32(feed->agent->local_address.ip + 12) &&
            frontend->backends[i].port == frontend->port)
            return true;
    return false;
}

static void note_port_conflicts(struct service_feed *feed, const struct podnet_owner *owner,
                                const char *name)
{
    buf_auto_t text = BUF_INIT, subjects = BUF_INIT;
    for (size_t i = 0; i < owner->frontends_count; i++) {
        const struct podnet_frontend *frontend = &owner->frontends[i];
        /* A process on 127.0.0.1 leaves the port's other addresses to the Service. */
        if (frontend->rejected == NULL || frontend->ip == INADDR_LOOPBACK ||
            is_served_directly(feed, frontend))
            continue;
        buf_printf(&text, ", %s port %u of Service %s", frontend->rejected, frontend->port, name);
        buf_printf(&subjects, "%s:%u,", name, frontend->port);
    }
    (void)(text.size_bytes > 0
               ? json_object_set_new(feed->conflicts, name,
                                     json_pack("[s, s]", buf_text(&text), buf_text(&subjects)))
               : json_object_del(feed->conflicts, name));
}

/* Reports the Services whose ports are in use, and schedules a retry. The conflicts are kept
 * between batches, because a batch may have only the Services that changed. */
static void report_port_conflicts(struct service_feed *feed)
{
    buf_auto_t text = BUF_INIT, subjects = BUF_INIT;
    const char *name;
    json_t *conflict;
    if (feed->batch.begin)
        json_object_clear(feed->conflicts);
    for (size_t i = 0; i < feed->batch.owners_count; i++)
        note_port_conflicts(feed, &feed->batch.owners[i], feed->batch.names[i]);
    json_object_foreach(feed->conflicts, name, conflict)
    {
        buf_append_text(&text, json_text(json_array_get(conflict, 0)) +
                                   (text.size_bytes == 0 ? strlen(", ") : 0));
        buf_append_text(&subjects, json_text(json_array_get(conflict, 1)));
    }
    agent_problem_about(feed->agent, "ServicePortInUse", PROBLEM_WARNING, buf_text(&subjects),
                        buf_text(&text));
    if (text.size_bytes == 0 ||
        (feed->retry_ms == RETRY_MS && uv_is_active((uv_handle_t *)&feed->retry_timer)))
        return;
    uv_timer_start(&feed->retry_timer, on_retry, feed->retry_ms, 0);
    feed->retry_ms = backoff_next_ms(feed->retry_ms, RETRY_SOON_MS, RETRY_MS);
}

static void report_routed(struct service_feed *feed)
{
    const uint64_t sequence =
        min_u64(feed->routing.kernel, feed->agent->serves_http ? feed->routing.proxy : UINT64_MAX);
    if (sequence <= feed->routing.reported)
        return;
    feed->routing.reported = sequence;
    agent_step(feed->agent, &(struct event){.kind = EVENT_ROUTED, .sequence = sequence});
}

static void finish_batch(struct service_feed *feed)
{
    feed->routing.kernel = feed->routing.batch;
    report_routed(feed);
}

static void on_worked(void *context)
{
    struct service_feed *feed = context;
    const struct error *error = &feed->error;
    feed->working = false;
    if (feed->stopped)
        return;
    bool failed = error->code != ERROR_NONE;
    agent_failure(feed->agent, "ServicesUnavailable", "Services do not work on this node", error);
    agent_failure(feed->agent, "ConnectionsNotHeld",
                  "connections from this node cannot wake workloads", &feed->hold_error);
    feed->settled = feed->settle && !failed;
    feed->has_failed |= failed;
    if (failed)
        uv_timer_start(&feed->retry_timer, on_retry, RETRY_MS, 0);
    else
        report_port_conflicts(feed);
    if (feed->settled && !feed->was_installed)
        floating_changed(feed->agent);
    feed->was_installed = feed->was_installed || feed->settled;
    if (feed->settle) /* Also after a failure, because no pod waits as long as RETRY_MS. */
        finish_batch(feed);
    if (feed->changed)
        wake(feed);
}

/* A pod that uses its own node reads its own writes, and its connections do not hang when another
 * node fails. */
static void add_api(struct service_feed *feed)
{
    const struct service *api =
        api_service_preferring(feed->agent->core, API_SERVICE_THIS_NODE, &feed->batch.arena);
    if (feed->batch.begin || api->revision != feed->api_revision)
        (void)frontends_add_service(&feed->batch, api);
    feed->api_revision = api->revision;
    feed->has_api = true;
}

/* Returns false if the batch changes nothing. `on_demand` is the result of `on_demand_refresh`. */
static bool fill_batch(struct service_feed *feed, const struct services *services,
                       json_t *on_demand)
{
    struct frontends *batch = &feed->batch;
    const uint16_t old_queue = feed->hold_queue;
    const uint64_t old_hash = feed->node_hash;
    const bool reads_members = feed->members_changed || feed->revision == 0 || !feed->settled;
    arena_clear(&batch->arena);
    batch->owners_count = 0;
    feed->members_changed = false;
    feed->hold_queue = on_demand_queue(feed->agent, &feed->hold_error);
    if ((reads_members && frontends_find_nodes(batch)) || feed->hold_queue != old_queue)
        feed->revision = 0;
    feed->node_hash = frontends_add_floating(batch, services);
    const size_t floating_count = batch->owners_count;
    batch->begin = feed->revision != 1 + services_revision(services) &&
                   (feed->revision == 0 || !services_each_changed(services, feed->revision - 1,
                                                                  frontends_add_service, batch));
    if (batch->begin)
        services_each(services, NULL, frontends_add_service, batch);
    json_object_update(feed->namespaces, on_demand);
    if (!batch->begin)
        JSON_OBJECT_FOREACH (name, none, feed->namespaces)
            services_each(services, name, frontends_add_service, batch);
    json_object_clear(feed->namespaces);
    for (const struct service *outdated; (outdated = on_demand_next_outdated(feed->agent)) != NULL;)
        (void)frontends_add_service(batch, outdated);
    if (reads_members || batch->begin)
        add_api(feed);
    frontends_add_dns(batch, services);
    frontends_spare_nodes(batch);
    feed->revision = 1 + services_revision(services);
    return batch->owners_count > floating_count || feed->node_hash != old_hash;
}

/* Refreshes the Service table, over several iterations if needed, then starts the worker. */
static void on_timer(uv_timer_t *timer)
{
    struct service_feed *feed = timer->data;
    struct core *core = feed->agent->core;
    feed->routing.batch = core_routing_sequence(core);
    if (!core_refresh_services(core, SERVICES_STEPS_PER_ITERATION +
                                         feed->slices_count++ * SLICE_GROWTH_STEPS)) {
        uv_timer_start(timer, on_timer, 1, 0); /* With 0, libuv would not poll in between. */
        return;
    }
    feed->slices_count = 0;
    const struct services *services = core_services(core);
    if (feed->changed)
        api_services_changed(feed->agent->api);
    feed->changed = false;
    policies_update(feed->agent);
    floating_changed(feed->agent);
    json_auto_t *on_demand = on_demand_refresh(feed->agent);
    static const char *const sources[] = {"services/", "endpoints/",
                                          "endpointslices.discovery.k8s.io/", NULL};
    core_enter_newest(core, sources, agent_now().wall_ms);
    crashes_capture(&feed->suspect);
    const bool has_changes = fill_batch(feed, services, on_demand);
    core_leave(core);
    if (feed->settled && !has_changes) {
        finish_batch(feed);
        return;
    }
    feed->error = ERROR_INIT;
    /* Keep the frontends that the previous agent process installed until this one has
     * synchronized. */
    feed->settle = !feed->agent->is_catching_up && !core_awaits_lost_objects(core);
    feed->working = true;
    pool_submit(feed->agent->loop, POOL_NETWORK, work, on_worked, feed);
}

static void wake(struct service_feed *feed)
{
    if (!feed->working && !feed->stopped)
        uv_timer_start(&feed->timer, on_timer, 0, 0);
}

void services_changed(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->changed = true;
    wake(agent->network->services);
}

void services_autoscaling_changed(struct agent *agent, const char *namespace_name)
{
    if (agent->network->services == NULL)
        return;
    on_demand_changed(agent, namespace_name);
    services_changed(agent);
}

void services_namespace_changed(struct agent *agent, const char *name)
{
    if (agent->network->services == NULL)
        return;
    json_object_set_new(agent->network->services->namespaces, name, json_true());
    services_changed(agent);
}

void services_grants_changed(struct agent *agent)
{
    struct service_feed *feed = agent->network->services;
    if (feed == NULL || json_object_size(feed->batch.grantees) == 0)
        return;
    json_object_update(feed->namespaces, feed->batch.grantees);
    json_object_clear(feed->batch.grantees);
    services_changed(agent);
}

void services_member_changed(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->members_changed = true;
    wake(agent->network->services);
}

void services_proxy_updated(struct agent *agent, uint64_t routing_sequence)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->routing.proxy = routing_sequence;
    report_routed(agent->network->services);
}

bool services_are_installed(const struct agent *agent)
{
    return agent->network->services != NULL && agent->network->services->was_installed;
}

uint32_t services_dns_ip(const struct agent *agent)
{
    const struct service_feed *feed = agent->network->services;
    const uint32_t ip = model_dns_service_ip(agent->service_range);
    return services_are_installed(agent) && feed->batch.dns_ip != 0 &&
                   !frontends_is_node(&feed->batch, ip)
               ? ip
               : 0;
}

void services_reinstall(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->revision = 0;
    services_changed(agent);
}

void services_try_again(struct agent *agent)
{
    struct service_feed *feed = agent->network->services;
    if (feed == NULL || feed->stopped)
        return;
    feed->retry_ms = RETRY_SOON_MS;
    if (uv_is_active((uv_handle_t *)&feed->retry_timer))
        uv_timer_start(&feed->retry_timer, on_retry, RETRY_SOON_MS, 0);
}

void services_open(struct agent *agent)
{
    struct service_feed *feed = MEM_NEW(struct service_feed);
    feed->agent = feed->batch.agent = agent;
    feed->batch.is_host_address = floating_is_host_address;
    feed->conflicts = json_object();
    feed->namespaces = json_object();
    feed->batch.grantees = json_object();
    feed->retry_ms = RETRY_MS;
    arena_init(&feed->batch.arena, SIZE_MAX);
    loop_timer_init(agent, &feed->timer, feed);
    loop_timer_init(agent, &feed->retry_timer, feed);
    agent->network->services = feed;
    on_demand_open(agent, services_changed);
    services_changed(agent);
}

void services_close(struct agent *agent)
{
    if (agent->network->services == NULL)
        return;
    agent->network->services->stopped = true;
    on_demand_close(agent);
    uv_close((uv_handle_t *)&agent->network->services->timer, NULL);
    uv_close((uv_handle_t *)&agent->network->services->retry_timer, NULL);
}

/* Sends the pods to the API of the other nodes, until the next agent has synchronized. */
static void hand_over_api(struct service_feed *feed)
{
    struct core *core = feed->agent->core;
    struct error error = ERROR_INIT;
    const struct service *api =
        api_service_preferring(core, API_SERVICE_OTHER_NODES, &feed->batch.arena);
    feed->batch.owners_count = 0;
    (void)frontends_add_service(&feed->batch, api);
    frontends_spare_nodes(&feed->batch);
    if (podnet_set_frontends(feed->agent->podnet, feed->batch.owners, feed->batch.owners_count,
                             &error) < 0)
        agent_warn("pods cannot reach the API until the agent starts again: %s", error.message);
}

void services_release(struct agent *agent)
{
    struct service_feed *feed = agent->network->services;
    if (feed == NULL)
        return;
    if (feed->has_api)
        hand_over_api(feed);
    on_demand_free(agent);
    arena_fini(&feed->batch.arena);
    mem_free(feed->batch.owners);
    mem_free(feed->batch.names);
    json_decref(feed->conflicts);
    json_decref(feed->namespaces);
    json_decref(feed->batch.grantees);
    mem_free(feed->batch.spared.ips);
    mem_free(feed);
    agent->network->services = NULL;
}
