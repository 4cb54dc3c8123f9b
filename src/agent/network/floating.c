/* Reports the node's links to the core, and turns the core's choice of holders into goals for
 * floating_holder.c. */
#include "src/agent/network/floating.h"

#include <string.h>

#include "api/floating.h"
#include "base/hash.h"
#include "base/memory.h"
#include "pool/pool.h"
#include "shoal/coordinator.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/floating_holder.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/services.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"

/* Delay that batches changes. */
#define GATHER_MS 10
/* Time for a new agent's ingress proxy and routes to come up, once its Services are installed. */
#define WARM_UP_MS 2000
/* Delay before a failed listing is retried. */
#define RETRY_MS 1000

struct floating {
    struct agent *agent;
    struct floating_holder *holder;
    struct arena arena; /* Of the last `reconcile`, whose nodes the holder still uses. */
    uv_timer_t timer;
    bool stopped;
    bool draining, reported_draining;
    bool is_active;          /* There were pools at the last check, or no check has run. */
    boot_ms_t ready_boot_ms; /* When this node may start to take addresses; 0 if not known yet. */
    /* Hashes of what the API last showed: all choices, and the addresses of the Ingresses. */
    uint64_t choices_hash, ingress_hash;
    struct podnet_host host;
    bool host_is_stale;
    /* The worker has exclusive use of `listed` and `error` while `listing` is set. */
    bool listing;
    struct podnet_host listed;
    struct error error;
};

static void on_timer(uv_timer_t *timer);

static void schedule(struct floating *floating, uint64_t delay_ms)
{
    if (!floating->stopped && (!uv_is_active((uv_handle_t *)&floating->timer) ||
                               uv_timer_get_due_in(&floating->timer) > delay_ms))
        uv_timer_start(&floating->timer, on_timer, delay_ms, 0);
}

/* ---- The host's addresses */

static void list_host(void *context)
{
    struct floating *floating = context;
    floating->error = ERROR_INIT;
    (void)podnet_read_host(floating->agent->podnet, &floating->listed, &floating->error);
}

static uint64_t hash_own_addresses(const struct podnet_host *host)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < host->addresses_count; i++)
        hash += host->addresses[i].is_floating ? 0 : hash64_pair(host->addresses[i].ip, 0);
    return hash;
}

/* Makes the worker's result current. Returns false if it has failed. */
static bool take_listing(struct floating *floating)
{
    agent_failure(floating->agent, "HostAddressesUnknown", "cannot hold floating addresses",
                  &floating->error);
    if (floating->error.code != ERROR_NONE)
        return false;
    if (hash_own_addresses(&floating->host) != hash_own_addresses(&floating->listed))
        services_reinstall(floating->agent);
    podnet_host_fini(&floating->host);
    floating->host = floating->listed;
    floating->listed = (struct podnet_host){.addresses = NULL};
    return true;
}

static void on_listed(void *context);

static void refresh_host(struct floating *floating)
{
    if (!floating->host_is_stale || !floating->is_active || floating->listing || floating->stopped)
        return;
    floating->host_is_stale = false;
    floating->listing = true;
    pool_submit(floating->agent->loop, POOL_NETWORK, list_host, on_listed, floating);
}

static void on_listed(void *context)
{
    struct floating *floating = context;
    floating->listing = false;
    if (floating->stopped)
        return;
    bool failed = !take_listing(floating);
    floating->host_is_stale = floating->host_is_stale || failed;
    schedule(floating, failed ? RETRY_MS : 0);
}

/* Selects the host's addresses whose subnets overlap a pool. */
static size_t select_links(const struct floating *floating, const struct services *services,
                           struct podnet_address ret_links[static ARP_LINKS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < floating->host.addresses_count && count < ARP_LINKS_MAX; i++) {
        const struct podnet_address *address = &floating->host.addresses[i];
        if (!address->is_floating &&
            services_pools_overlap(services, ranges_of_subnet(address->ip, address->prefix_bits)))
            ret_links[count++] = *address;
    }
    return count;
}

/* ---- Reporting */

static_assert(ARP_LINKS_MAX <= WIRE_NODE_STATUS_LINKS_COUNT_MAX, "all links can be reported");

static void report(struct floating *floating, const struct podnet_address *links, size_t count)
{
    struct floating_report report = {.links_count = count, .draining = floating->draining};
    for (size_t i = 0; i < count; i++) {
        report.links[i] = (struct wire_link){
            .ip = links[i].ip, .prefix_bits = links[i].prefix_bits, .router = links[i].router};
        memcpy(report.links[i].mac, links[i].mac, sizeof(report.links[i].mac));
    }
    floating->reported_draining = floating->draining;
    holder_report_conflicts(floating->holder, &report);
    agent_step(floating->agent, &(struct event){.kind = EVENT_FLOATING, .floating = &report});
}

/* Returns true if this node is the one to report the problem. A Service without endpoints is not a
 * problem of the cluster. */
static bool reports(const struct agent *agent, const struct floating_choice *choice)
{
    if (choice->problem == FLOATING_IN_USE)
        return choice->node == agent->identity.id;
    return (choice->problem == FLOATING_RESERVED || choice->problem == FLOATING_NO_LINK) &&
           core_coordinator(agent->core, "addresspools") == agent->identity.id;
}

/* ---- Choosing */

/* Passes the core's choice for each address to the holder, and reports the first problem. */
static void choose(struct floating *floating, const struct floating_nodes *nodes)
{
    struct agent *agent = floating->agent;
    buf_auto_t problem = BUF_INIT;
    size_t count = 0;
    uint64_t hash = 0, ingress_hash = 0;
    const struct floating_address *addresses =
        services_floating(core_services(agent->core), &count);
    holder_begin_goals(floating->holder, nodes);
    for (size_t i = 0; i < count; i++) {
        const struct floating_address *address = &addresses[i];
        const struct floating_choice choice = floating_choose(nodes, address);
        holder_set_goal(floating->holder, address->ip,
                        choice.node == agent->identity.id ? ACD_HOLD
                        : choice.node != 0                ? ACD_HAND_OVER
                                                          : ACD_RELEASE);
        if (problem.size_bytes == 0 && reports(agent, &choice))
            (void)floating_explain(address->ip, &choice, &problem);
        if (address->ingress)
            ingress_hash = hash64_pair(ingress_hash, address->ip);
        hash = hash64_pair(hash64_pair(hash, choice.node),
                           (uint64_t)address->ip << 8 | (uint64_t)choice.problem << 2 |
                               (uint64_t)address->api << 1 | address->ingress);
    }
    agent_problem(agent, "FloatingAddressUnavailable", PROBLEM_ERROR, buf_text(&problem));
    if (hash == floating->choices_hash)
        return;
    api_floating_changed(agent->api, ingress_hash != floating->ingress_hash);
    floating->choices_hash = hash;
    floating->ingress_hash = ingress_hash;
    agent_due(agent, WORK_API_PORT);
}

/* Returns true once this node can serve. Until then, it keeps the addresses that it has adopted,
 * and takes no others. */
static bool is_ready(struct floating *floating)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (floating->ready_boot_ms == 0 && services_are_installed(floating->agent))
        floating->ready_boot_ms = now_boot_ms + WARM_UP_MS;
    if (floating->ready_boot_ms > now_boot_ms)
        schedule(floating, floating->ready_boot_ms - now_boot_ms);
    return floating->ready_boot_ms != 0 && floating->ready_boot_ms <= now_boot_ms;
}

static void reconcile(struct floating *floating)
{
    struct core *core = floating->agent->core;
    struct podnet_address links[ARP_LINKS_MAX];
    const bool was_active = floating->is_active;
    if (!is_ready(floating))
        return;
    floating->is_active = services_have_pools(core_services(core));
    if (!floating->is_active && !was_active)
        return;
    refresh_host(floating);
    size_t count = select_links(floating, core_services(core), links);
    report(floating, links, holder_set_links(floating->holder, links, count) ? count : 0);
    arena_clear(&floating->arena);
    choose(floating, core_floating_nodes(core, &floating->arena));
    holder_run(floating->holder);
}

static void on_timer(uv_timer_t *timer)
{
    struct floating *floating = timer->data;
    if (core_refresh_services(floating->agent->core, SERVICES_STEPS_PER_ITERATION))
        reconcile(floating);
    else
        schedule(floating, 1);
}

/* ---- The interface */

void floating_changed(struct agent *agent)
{
    if (agent->network->floating != NULL)
        schedule(agent->network->floating, GATHER_MS);
}

void floating_host_changed(struct agent *agent)
{
    if (agent->network->floating == NULL)
        return;
    agent->network->floating->host_is_stale = true;
    refresh_host(agent->network->floating);
}

void floating_set_draining(struct agent *agent, bool draining)
{
    struct floating *floating = agent->network->floating;
    if (floating == NULL)
        return;
    floating->draining = draining;
    floating->is_active = true; /* Forces a report. */
    schedule(floating, 0);
}

bool floating_is_handing_over(const struct agent *agent)
{
    const struct floating *floating = agent->network->floating;
    if (floating == NULL)
        return false;
    return holder_has_goal(floating->holder, ACD_HAND_OVER) ||
           (floating->draining != floating->reported_draining &&
            holder_has_goal(floating->holder, ACD_HOLD));
}

bool floating_is_host_address(const struct agent *agent, uint32_t ip)
{
    const struct floating *floating = agent->network->floating;
    for (size_t i = 0; floating != NULL && i < floating->host.addresses_count; i++)
        if (floating->host.addresses[i].ip == ip && !floating->host.addresses[i].is_floating)
            return true;
    return false;
}

void floating_open(struct agent *agent)
{
    struct floating *floating = MEM_NEW(struct floating);
    *floating = (struct floating){.agent = agent, .is_active = true};
    arena_init(&floating->arena, SIZE_MAX);
    loop_timer_init(agent, &floating->timer, floating);
    agent->network->floating = floating;
    list_host(floating);
    floating->host_is_stale = !take_listing(floating);
    floating->holder = holder_new(agent, &floating->host);
}

/* Returns true if the address serves clients while no agent runs. */
static bool outlives_agent(void *context, uint32_t ip)
{
    struct agent *agent = context;
    const struct floating_address *address = services_floating_at(core_services(agent->core), ip);
    if (agent->has_left || agent->displaced || core_is_banned(agent->core, agent->identity.id))
        return false;
    return address != NULL &&
           (address->service != NULL || (floating_is_for_proxy(address) && agent->serves_http));
}

void floating_close(struct agent *agent)
{
    struct floating *floating = agent->network->floating;
    if (floating == NULL)
        return;
    floating->stopped = true;
    uv_close((uv_handle_t *)&floating->timer, NULL);
    holder_close(floating->holder, outlives_agent, agent);
}

void floating_free(struct agent *agent)
{
    struct floating *floating = agent->network->floating;
    if (floating == NULL)
        return;
    holder_free(floating->holder);
    arena_fini(&floating->arena);
    podnet_host_fini(&floating->host);
    podnet_host_fini(&floating->listed);
    mem_free(floating);
}
