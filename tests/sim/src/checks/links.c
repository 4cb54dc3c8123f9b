/* Invariant 308: whatever the links of one node do, writes on the other nodes succeed within 5 s
 * once the links have stopped changing. If the node stays alive, it can also take a lease. A search
 * for a path takes some round trips, so these times grow like those of the core (docs/adr/0323). */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "tests/sim/src/cluster/firewall.h"
#include "tests/sim/src/workloads/http_client.h"

#define LINK_WRITE_MS_MAX  5000
#define LINK_WRITES_COUNT  6
#define LINK_CHANGE_MS_MAX 3000
/* By then, a node that cannot be used has been declared dead. */
#define LINK_VERDICT_MS 25000
#define LINK_TICK_MS    50
#define LINK_LAN_RTT_MS 100

struct link_check {
    struct sim *sim;
    struct prng prng;
    struct sim_firewall firewall;
    unsigned names_count;
};

static uint64_t at_distance(const struct sim *sim, uint64_t ms)
{
    return max_u64(ms, ms * 2 * sim->options.distance_ms / LINK_LAN_RTT_MS);
}

/* The same fault affects all links, one link, or all but one. Or each link has its own. */
static void change_links(struct link_check *check)
{
    struct sim *sim = check->sim;
    const uint64_t shape = prng_below(&check->prng, 5);
    const uint64_t chosen = prng_below(&check->prng, sim->options.nodes);
    unsigned blocked = (unsigned)prng_between(&check->prng, 1, BLOCK_ALL);
    if (prng_below(&check->prng, 4) == 0)
        blocked |= BLOCK_TCP_IN | BLOCK_TCP_OUT;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const bool is_exempt = (shape == 0 && i != chosen) || (shape == 1 && i == chosen);
        if (shape == 2)
            blocked = (unsigned)(prng_next(&check->prng) & BLOCK_ALL) |
                      (blocked & (BLOCK_TCP_IN | BLOCK_TCP_OUT));
        check->firewall.links[i] = (struct firewall_link){.blocked = is_exempt ? 0 : blocked};
        sim_trace(sim, "firewall of m%u blocks %#x for m%u", check->firewall.node,
                  check->firewall.links[i].blocked, i);
    }
}

static void expect_created(struct sim *sim, struct sim_http *http, uint64_t deadline_ms,
                           const char *what)
{
    while (sim_http_is_busy(http) && sim->now_ms < deadline_ms)
        if (!sim_run_until(sim, sim->now_ms + LINK_TICK_MS))
            break;
    if (http->response.status != 201 && !sim->result->broken)
        sim_break(sim,
                  "invariant 308: with faulty links at m%u, %s has status %d at its deadline: %s",
                  sim->firewall->node, what, http->response.status, buf_text(&http->response.body));
    sim_http_reset(http);
}

/* Every other object is too large for a datagram. */
static void write_on_healthy_nodes(struct link_check *check)
{
    struct sim *sim = check->sim;
    struct sim_http clients[LINK_WRITES_COUNT] = {0};
    const uint64_t deadline_ms = sim->now_ms + at_distance(sim, LINK_WRITE_MS_MAX);
    for (size_t i = 0; i < LINK_WRITES_COUNT; i++) {
        const uint64_t offset = prng_between(&check->prng, 1, sim->options.nodes - 1);
        struct sim_node *node = &sim->nodes[(check->firewall.node + offset) % sim->options.nodes];
        buf_auto_t body = BUF_INIT;
        buf_printf(&body,
                   "{apiVersion: v1, kind: ConfigMap, metadata: {name: link%u}, data: {a: x%0*d}}",
                   ++check->names_count, i % 2 == 0 ? 1 : 5000, 0);
        sim_trace(sim, "user creates link%u at m%u", check->names_count, node->index);
        sim_http_send(sim, &clients[i], node,
                      &(struct sim_http_request){.method = "POST",
                                                 .target = "/api/v1/namespaces/default/configmaps",
                                                 .content_type = SIM_YAML,
                                                 .body = buf_text(&body)});
    }
    for (size_t i = 0; i < LINK_WRITES_COUNT; i++)
        expect_created(sim, &clients[i], deadline_ms, "a write on another node");
}

static bool is_alive_everywhere(const struct sim *sim, const struct sim_node *node)
{
    struct core_member member;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (!core_member(sim->nodes[i].core, node->node_id, &member) ||
            member.status != CORE_MEMBER_ALIVE)
            return false;
    return true;
}

/* A Lease object is a register, like the lease of a pod, and is due within a known time. */
static void lease_on_faulty_node(struct link_check *check)
{
    struct sim *sim = check->sim;
    struct sim_node *node = &sim->nodes[check->firewall.node];
    struct sim_http client = {0};
    char body[160];
    if (!is_alive_everywhere(sim, node))
        return;
    TEXT_FORMAT(body,
                "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: link%u}, "
                "spec: {holderIdentity: a}}",
                ++check->names_count);
    sim_http_send(sim, &client, node,
                  &(struct sim_http_request){
                      .method = "POST",
                      .target = "/apis/coordination.k8s.io/v1/namespaces/default/leases",
                      .content_type = SIM_YAML,
                      .body = body});
    expect_created(sim, &client, sim->now_ms + at_distance(sim, LINK_WRITE_MS_MAX),
                   "its own lease");
}

static void run_link_round(struct link_check *check)
{
    struct sim *sim = check->sim;
    check->firewall.node = (uint32_t)prng_below(&check->prng, sim->options.nodes);
    sim->firewall = &check->firewall;
    for (uint64_t i = prng_below(&check->prng, 3); i > 0; i--) {
        change_links(check);
        (void)sim_run_until(sim, sim->now_ms + prng_below(&check->prng, LINK_CHANGE_MS_MAX));
    }
    change_links(check);
    const uint64_t verdict_ms = sim->now_ms + at_distance(sim, LINK_VERDICT_MS);
    write_on_healthy_nodes(check);
    if (sim_run_until(sim, sim->now_ms + prng_below(&check->prng, LINK_VERDICT_MS / 2)))
        write_on_healthy_nodes(check);
    if (sim_run_until(sim, verdict_ms))
        lease_on_faulty_node(check);
    sim->firewall = NULL;
}

void check_links(struct sim *sim, uint64_t rounds_count)
{
    struct link_check check = {.sim = sim};
    prng_seed(&check.prng, hash64_pair(sim->options.seed, 308));
    check.firewall.links = MEM_NEW_ARRAY(struct firewall_link, sim->options.nodes);
    for (uint64_t i = 0;
         i < rounds_count && !sim->result->broken && sim_await_quiet(sim, "before links fail"); i++)
        run_link_round(&check);
    mem_free(check.firewall.links);
    if (!sim->result->broken)
        (void)sim_await_quiet(sim, "after links have failed");
}
