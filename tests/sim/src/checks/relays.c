/* Invariant 322: two nodes without a direct path agree on a relay, avoid each other's endpoints,
 * and report the fault. They keep the relay across a restart, outlive it, and return to the direct
 * path. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "shoal/paths.h"
#include "shoal/problems.h"
#include "tests/sim/src/cluster/firewall.h"
#include "tests/sim/src/cluster/nat.h"
#include "tests/sim/src/workloads/http_client.h"

#define RELAY_SETTLE_MS 25000
#define RELAY_RETURN_MS 10000
#define RELAY_WRITE_MS  5000
#define RELAY_TICK_MS   50
/* By then, no pod moves back to a relay that has returned. */
#define RELAY_QUIET_MS 120000

struct relay_check {
    struct sim *sim;
    struct prng prng;
    struct sim_firewall firewall;
    struct sim_node *ends[2];
    bool is_natural; /* Both ends are behind NAT, so there is no fault to report or to repair. */
    unsigned names_count;
};

static struct core_link link_at(const struct relay_check *check, size_t end)
{
    return core_link(check->ends[end]->core, check->ends[!end]->node_id);
}

static void fail_at(const struct relay_check *check, size_t end, const char *what)
{
    if (!check->sim->result->broken)
        sim_break(check->sim, "invariant 322: on its link to m%u, m%u %s", check->ends[!end]->index,
                  check->ends[end]->index, what);
}

static void run_without_deaths(const struct relay_check *check, uint64_t for_ms)
{
    struct sim *sim = check->sim;
    struct core_member member;
    for (uint64_t ms = 0; ms < for_ms && sim_run_until(sim, sim->now_ms + RELAY_TICK_MS);
         ms += RELAY_TICK_MS)
        for (size_t end = 0; end < 2; end++)
            if (core_member(check->ends[end]->core, check->ends[!end]->node_id, &member) &&
                member.status == CORE_MEMBER_DEAD)
                fail_at(check, end, "has declared its peer dead");
}

static void expect_endpoints(const struct relay_check *check, size_t end, bool is_relayed)
{
    const struct service *service =
        services_find(node_services(check->ends[end]), "default", "app0");
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        if (service->endpoints[i].node == check->ends[!end]->node_id &&
            service->endpoints[i].ready &&
            service_endpoint_is_used(&service->endpoints[i]) == is_relayed)
            fail_at(check, end, is_relayed ? "uses an endpoint" : "still avoids an endpoint");
    if (service == NULL)
        fail_at(check, end, "has no Service to check");
}

static void expect_link(const struct relay_check *check, bool is_relayed)
{
    for (size_t end = 0; end < 2; end++) {
        const struct core_problem warning = core_problem(check->ends[end]->core, "LinkDegraded");
        if (link_at(check, end).path != (is_relayed ? CORE_PATH_RELAY : CORE_PATH_DATAGRAM))
            fail_at(check, end,
                    is_relayed ? "has no relay" : "has not returned to the direct path");
        if (link_at(check, end).relay != link_at(check, !end).relay)
            fail_at(check, end, "has another relay than its peer");
        if ((strstr(warning.message, " port ") != NULL) != (is_relayed && !check->is_natural))
            fail_at(check, end, warning.message[0] != '\0' ? warning.message : "does not warn");
        expect_endpoints(check, end, is_relayed);
    }
}

/* The first object is too large for a datagram. */
static void expect_writes_at_ends(struct relay_check *check)
{
    struct sim_http clients[2] = {0};
    for (size_t end = 0; end < 2; end++) {
        buf_auto_t body = BUF_INIT;
        buf_printf(&body,
                   "{apiVersion: v1, kind: ConfigMap, metadata: {name: relay%u}, data: {a: x%0*d}}",
                   ++check->names_count, end == 0 ? 5000 : 1, 0);
        sim_http_send(check->sim, &clients[end], check->ends[end],
                      &(struct sim_http_request){.method = "POST",
                                                 .target = "/api/v1/namespaces/default/configmaps",
                                                 .content_type = SIM_YAML,
                                                 .body = buf_text(&body)});
    }
    run_without_deaths(check, RELAY_WRITE_MS);
    for (size_t end = 0; end < 2; end++) {
        if (clients[end].response.status != 201)
            fail_at(check, end, "cannot write within 5 s");
        sim_http_reset(&clients[end]);
    }
}

/* Chooses two nodes behind NAT, or breaks the link of two others in one or both directions. */
static void separate_ends(struct relay_check *check)
{
    struct sim *sim = check->sim;
    check->is_natural = sim->options.nat_count >= 2 && prng_below(&check->prng, 2) == 0;
    const uint32_t public_count = sim->options.nodes - sim->options.nat_count;
    const uint32_t count = check->is_natural ? sim->options.nat_count : public_count;
    struct sim_node *nodes = sim->nodes + (check->is_natural ? public_count : 0);
    const uint64_t first = prng_below(&check->prng, count);
    check->ends[0] = &nodes[first];
    check->ends[1] = &nodes[(first + prng_between(&check->prng, 1, count - 1)) % count];
    const unsigned blocked =
        prng_below(&check->prng, 2) == 0 ? BLOCK_ALL : BLOCK_ALL & ~BLOCK_UDP_OUT;
    memset(check->firewall.links, 0, sim->options.nodes * sizeof(check->firewall.links[0]));
    check->firewall.node = check->ends[0]->index;
    check->firewall.links[check->ends[1]->index].blocked = blocked;
    sim->firewall = &check->firewall;
    sim_trace(sim, "firewall of m%u blocks %#x for m%u", check->firewall.node, blocked,
              check->ends[1]->index);
}

/* When a router changes its address, the relay cannot reach that end until its next round. Another
 * relay may then respond first, and replaces it (proto/gossip.md 2.2 and 2.5). */
static bool has_new_address(const struct relay_check *check)
{
    return nat_address_age_ms(check->sim, check->ends[0]->index) < RELAY_RETURN_MS ||
           nat_address_age_ms(check->sim, check->ends[1]->index) < RELAY_RETURN_MS;
}

/* The routes of pods follow the relay, so a restart must not change it at any moment. */
static void restart_end(struct relay_check *check)
{
    struct sim *sim = check->sim;
    struct sim_node *node = check->ends[prng_below(&check->prng, 2)];
    uint64_t relay = link_at(check, 0).relay;
    if (prng_below(&check->prng, 2) == 0)
        node_step(sim, node, &(struct event){.kind = EVENT_EXIT});
    node_kill_agent(sim, node);
    (void)sim_run_until(sim, sim->now_ms + prng_below(&check->prng, RELAY_RETURN_MS));
    node_boot(sim, node);
    for (uint64_t ms = 0; ms < RELAY_SETTLE_MS && !sim->result->broken; ms += RELAY_TICK_MS) {
        const bool may_change = has_new_address(check);
        relay = may_change ? link_at(check, 0).relay : relay;
        for (size_t end = 0; end < 2; end++)
            if (link_at(check, end).path < CORE_PATH_RELAY || link_at(check, end).relay == 0)
                fail_at(check, end, "has lost its relay in a restart");
            else if (link_at(check, end).relay != relay && !may_change)
                fail_at(check, end, "has not kept its relay across a restart");
        (void)sim_run_until(sim, sim->now_ms + RELAY_TICK_MS);
    }
    expect_link(check, true);
}

static void outlive_relay(struct relay_check *check)
{
    struct sim *sim = check->sim;
    struct sim_node *relay = sim->nodes;
    while (relay->node_id != link_at(check, 0).relay)
        relay++;
    node_power_off(sim, relay);
    expect_writes_at_ends(check);
    run_without_deaths(check, RELAY_RETURN_MS);
    expect_link(check, true);
    if (link_at(check, 0).relay == relay->node_id)
        fail_at(check, 0, "keeps a relay that has died");
    relay->powered = true;
    node_boot(sim, relay);
}

static void run_relay_round(struct relay_check *check)
{
    struct sim *sim = check->sim;
    const uint64_t started_count = sim->result->pods_started;
    separate_ends(check);
    expect_writes_at_ends(check);
    run_without_deaths(check, RELAY_SETTLE_MS - RELAY_WRITE_MS);
    expect_link(check, true);
    if (sim->result->pods_started != started_count)
        fail_at(check, 0, "has caused a pod to be replaced");
    if (!sim->result->broken)
        restart_end(check);
    if (!sim->result->broken)
        outlive_relay(check);
    sim->firewall = NULL;
    run_without_deaths(check, RELAY_RETURN_MS);
    expect_link(check, check->is_natural);
}

void check_relays(struct sim *sim, uint64_t rounds_count)
{
    struct relay_check check = {.sim = sim};
    if (sim->options.nodes < sim->options.nat_count + 4)
        sim_break(sim, "'relays' needs four nodes that are not behind NAT");
    prng_seed(&check.prng, hash64_pair(sim->options.seed, 322));
    check.firewall.links = MEM_NEW_ARRAY(struct firewall_link, sim->options.nodes);
    for (uint64_t i = 0; i < rounds_count && !sim->result->broken; i++) {
        run_relay_round(&check);
        if (!sim->result->broken && sim_await_quiet(sim, "after a relay has died"))
            (void)sim_run_until(sim, sim->now_ms + RELAY_QUIET_MS);
    }
    mem_free(check.firewall.links);
}
