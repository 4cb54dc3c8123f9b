/* Invariant 86: once nodes agree, every floating address has exactly one holder, which has a link
 * in its subnet and drains only if all such nodes do. Services that got one address on both sides
 * of a partition end up with different ones, unless they can share it. An address moves only if its
 * holder is lost or drains.
 *
 * The check plays the agents' part: it reports links. */
#include "shoal/floating.h"

#include "base/hash.h"
#include "base/text.h"
#include "tests/sim/src/sim_internal.h"

/* The check partitions the cluster twice, so it runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED     4
#define NODES_MAX_CHECKED 64
#define SERVICES_COUNT    6
#define AGREE_MS_MAX      120000
#define POLL_MS           250

/* Every third node is in another subnet than the pool. */
#define POOL_NETWORK  0xac100000u /* 172.16.0.0/24 */
#define OTHER_NETWORK 0xac100100u

/* The first three Services store one address, and the rest another. Only the first two can share.
 */
static const struct {
    const char *namespace_name, *sharing_key;
    unsigned port;
} floating_services[SERVICES_COUNT] = {{"kube-public", "a", 80}, {"kube-public", "a", 81},
                                       {"kube-system", "a", 82}, {"kube-public", "b", 83},
                                       {"kube-public", "b", 83}, {"kube-public", "", 84}};

struct trial {
    struct sim *sim;
    uint32_t isolated, draining; /* Nodes, or SIM_NO_NODE. */
    uint32_t holders[SERVICES_COUNT];
    char reason[SIM_REASON_BYTES];
};

static bool has_link(uint32_t node)
{
    return node % 3 != 2;
}

static void act_as_agent(const struct trial *trial, struct sim_node *node)
{
    struct floating_report report = {.links_count = 1, .draining = node->index == trial->draining};
    report.links[0] = (struct wire_link){
        .ip = (has_link(node->index) ? POOL_NETWORK : OTHER_NETWORK) + 1 + node->index,
        .prefix_bits = 24};
    node_step(trial->sim, node, &(struct event){.kind = EVENT_FLOATING, .floating = &report});
}

static uint32_t floating_ip_of(const struct services *services, uint32_t number)
{
    char name[16];
    TEXT_FORMAT(name, "f%u", number);
    const struct service *service =
        services_find(services, floating_services[number].namespace_name, name);
    return service != NULL ? service->floating_ip : 0;
}

/* Returns false if the node has given one address to Services that cannot share it. */
static bool check_sharing(struct sim *sim, struct sim_node *node)
{
    const struct services *services = core_services(node->core);
    for (uint32_t i = 2; i < SERVICES_COUNT; i++)
        for (uint32_t j = 0; j < i; j++) {
            const uint32_t ip = floating_ip_of(services, i);
            if (ip == 0 || ip != floating_ip_of(services, j))
                continue;
            sim_break(sim, "invariant 86: on m%u, Services f%u and f%u have one address",
                      node->index, j, i);
            return false;
        }
    return true;
}

/* Returns true if the node thinks that it holds the address of Service `number`. */
static bool holds(struct sim_node *node, uint32_t number)
{
    struct arena arena;
    const struct services *services = core_services(node->core);
    const uint32_t ip = floating_ip_of(services, number);
    if (ip == 0)
        return false;
    arena_init(&arena, SIZE_MAX);
    const struct floating_choice choice = floating_choose(core_floating_nodes(node->core, &arena),
                                                          services_floating_at(services, ip));
    arena_fini(&arena);
    return choice.node == node->node_id;
}

/* Returns true if each Service has one proper holder, apart from the isolated node. */
static bool find_holders(struct trial *trial)
{
    struct sim *sim = trial->sim;
    for (uint32_t number = 0; number < SERVICES_COUNT; number++) {
        uint32_t count = 0, holder = 0;
        for (uint32_t i = 0; i < sim->options.nodes; i++) {
            if (i == trial->isolated || !holds(&sim->nodes[i], number))
                continue;
            count++;
            holder = i;
        }
        trial->holders[number] = holder;
        if (count == 1 && has_link(holder) && holder != trial->draining)
            continue;
        TEXT_FORMAT(trial->reason, "Service f%u has %u holders, last m%u", number, count, holder);
        return false;
    }
    return true;
}

/* Waits until the holders are proper and, if `before` is set, the same as there unless they are
 * isolated or draining. */
static bool await_holders(struct trial *trial, const struct trial *before, const char *when)
{
    struct sim *sim = trial->sim;
    const uint64_t give_up_ms = sim->now_ms + AGREE_MS_MAX;
    while (sim->now_ms < give_up_ms && sim_run_until(sim, sim->now_ms + POLL_MS)) {
        for (uint32_t i = 0; i < sim->options.nodes; i++) {
            act_as_agent(trial, &sim->nodes[i]);
            if (!check_sharing(sim, &sim->nodes[i]))
                return false;
        }
        bool done = find_holders(trial);
        for (uint32_t number = 0; done && before != NULL && number < SERVICES_COUNT; number++) {
            const uint32_t old = before->holders[number];
            done =
                trial->holders[number] == old || old == trial->isolated || old == trial->draining;
            TEXT_FORMAT(trial->reason, "Service f%u has left m%u", number, old);
        }
        if (done)
            return true;
    }
    if (!sim->result->broken)
        sim_break(sim, "invariant 86: %s: %s", when, trial->reason);
    return false;
}

static void create_services(struct sim *sim)
{
    char key[64], manifest[512];
    request_to_core(sim, &sim->nodes[0],
                    &(struct user_write){
                        .verb = CORE_APPLY,
                        .key = "addresspools.shoal.dev//lan",
                        .manifest =
                            "{apiVersion: shoal.dev/v1, kind: AddressPool, metadata: {name: lan}, "
                            "spec: {addresses: [172.16.0.200-172.16.0.205]}}"});
    for (uint32_t number = 0; number < SERVICES_COUNT; number++) {
        TEXT_FORMAT(key, "services/%s/f%u", floating_services[number].namespace_name, number);
        TEXT_FORMAT(
            manifest,
            "{apiVersion: v1, kind: Service, metadata: {name: f%u, namespace: "
            "%s, annotations: {shoal.dev/floating-address: 172.16.0.%u, "
            "metallb.io/allow-shared-ip: '%s'}}, spec: {type: LoadBalancer, ports: [{port: %u}]}}",
            number, floating_services[number].namespace_name, 200 + number / 3,
            floating_services[number].sharing_key, floating_services[number].port);
        request_to_core(sim, &sim->nodes[number % sim->options.nodes],
                        &(struct user_write){.verb = CORE_APPLY, .key = key, .manifest = manifest});
    }
}

static bool all_run(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core == NULL)
            return false;
    return true;
}

void check_floating(struct sim *sim)
{
    struct trial trial = {.sim = sim, .isolated = SIM_NO_NODE, .draining = SIM_NO_NODE};
    if (hash64_pair(sim->options.seed, 86) % SEEDS_CHECKED != 0 || sim->options.nodes < 2 ||
        sim->options.nodes > NODES_MAX_CHECKED ||
        !sim_await_quiet(sim, "before floating addresses are created") || !all_run(sim))
        return;
    sim->side[1] = 1;
    create_services(sim);
    (void)sim_run_until(sim, sim->now_ms + POLL_MS);
    fault_heal(sim);
    if (!await_holders(&trial, NULL, "after concurrent allocations") ||
        !sim_await_quiet(sim, "after floating addresses were created") ||
        !await_holders(&trial, NULL, "in a quiet cluster"))
        return;
    const struct trial quiet = trial;
    trial.draining = quiet.holders[0];
    if (!await_holders(&trial, &quiet, "while a holder drains"))
        return;
    trial.draining = SIM_NO_NODE;
    trial.isolated = quiet.holders[0];
    sim->side[trial.isolated] = 1;
    if (!await_holders(&trial, &quiet, "while a holder is isolated"))
        return;
    trial.isolated = SIM_NO_NODE;
    fault_heal(sim);
    if (await_holders(&trial, &quiet, "after a partition"))
        (void)sim_await_quiet(sim, "after floating addresses moved");
}
