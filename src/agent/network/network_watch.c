/* Repairs the pod network and detects changes of the host's address. It is idle until the kernel
 * reports a change. Blocking operations run in a worker, one at a time. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "ingress_proxy/ingress_proxy.h"
#include "policies.h"
#include "problems.h"

/* Related notifications arrive within this time. */
#define GATHER_MS 20
/* Repairs back off exponentially if something keeps undoing them. */
#define PAUSE_MS_MAX     5000
#define BACKOFF_RESET_MS 10000
/* Delay before reacting to a lost address. One that is being replaced or renewed by DHCP often
 * returns. */
#define MOVED_MS 300

/* After a change, connectivity from pods to other nodes is checked once pods have had time to send
 * traffic, then with exponential backoff. It is not checked without pods. */
#define CHECK_MS     10000
#define CHECK_MS_MAX 320000

/* The descriptor is polled if and only if neither `timer` nor `work` is active. */
struct network {
    struct agent *agent;
    uv_poll_t poll;
    uv_timer_t timer, moved_timer, check_timer;
    uv_work_t work;
    bool working, stopped;
    bool unsettled; /* `podnet_sync` has not succeeded yet. */
    bool nodes_changed, check_due;
    uint32_t pause_ms, check_pause_ms;
    const char *problem; /* The last reported connectivity problem, or NULL. */
    boot_ms_t repaired_boot_ms;
    /* Inputs and results of the worker: */
    bool set_nodes, check;
    const char *found_problem;
    struct podnet_node *nodes;
    size_t nodes_count, nodes_capacity;
    bool move; /* Another node has this node's pod subnet. */
    struct subnet move_to;
    struct podnet_changes changes;
    struct error error;
};

/* ---- in the worker */

/* Sets the nodes first. Otherwise, new connections through a port of this node to a pod on another
 * node would never get a response. */
static int settle(struct network *network)
{
    struct podnet *podnet = network->agent->podnet;
    struct error ignored = ERROR_INIT; /* `work` sets the nodes again. */
    (void)podnet_set_nodes(podnet, network->nodes, network->nodes_count, &ignored);
    if (podnet_sync(podnet, &network->error) == 0)
        return 0;
    if (network->error.code != ERROR_UNSUPPORTED)
        return -1;
    network->error = ERROR_INIT; /* The connectivity check reports it. */
    return 0;
}

static void work(uv_work_t *request)
{
    struct network *network = request->data;
    struct podnet *podnet = network->agent->podnet;
    struct error *error = &network->error;
    if (network->unsettled && settle(network) < 0)
        return;
    if (network->move &&
        podnet_move(podnet, &network->move_to.network, network->move_to.prefix_bits, error) < 0)
        return;
    if (network->set_nodes &&
        podnet_set_nodes(podnet, network->nodes, network->nodes_count, error) < 0)
        return;
    if (podnet_reconcile(podnet, &network->changes, error) == 0 && network->check)
        network->found_problem = podnet_problem(podnet);
}

/* ---- address changes */

static void on_moved(uv_timer_t *timer)
{
    struct agent *agent = ((struct network *)timer->data)->agent;
    struct address old = agent->advertise;
    struct address new;
    char text[ADDRESS_TEXT_BYTES_MAX];
    if (!host_address_changed(agent, &new))
        return;
    agent->lost_address = old;
    agent->advertise = new;
    agent_log(agent, "the host's address has changed; advertising %s", address_format(&new, text));
    runtime_set_host_address(agent->runtime, &new);
    net_leave_address(agent->net, &old);
    agent_step(agent, &(struct event){.kind = EVENT_MOVED, .address = new});
}

/* ---- on the event loop */

static void wake(struct network *network);

static void on_notification(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    wake(poll->data);
}

static void on_check(uv_timer_t *timer)
{
    struct network *network = timer->data;
    network->check_due = true;
    wake(network);
}

static void report_problem(struct agent *agent, const char *problem)
{
    struct event event = {.kind = EVENT_NETWORK_PROBLEM};
    if (problem != NULL)
        event.payload = (struct bytes){(const uint8_t *)problem, strlen(problem)};
    agent_log(agent, "pods %s%s", problem != NULL ? "cannot reach other nodes: " : "",
              problem != NULL ? problem : "can reach other nodes again");
    agent_step(agent, &event);
}

static void report_overlap(struct agent *agent, const char *overlap)
{
    agent_log(agent, "%s",
              overlap[0] != '\0' ? overlap : "no route overlaps the cluster's subnets anymore");
    agent_step(agent, &(struct event){.kind = EVENT_OVERLAP,
                                      .payload = {(const uint8_t *)overlap, strlen(overlap)}});
}

static void finish_check(struct network *network)
{
    struct agent *agent = network->agent;
    if (!network->check) { /* Something changed, so restart the backoff. */
        network->check_pause_ms = CHECK_MS;
    } else {
        if (network->found_problem != network->problem)
            report_problem(agent, network->found_problem);
        network->problem = network->found_problem;
        if (network->check_pause_ms < CHECK_MS_MAX)
            network->check_pause_ms *= 2;
    }
    if (runtime_pods_count(agent->runtime) > 0)
        (void)uv_timer_start(&network->check_timer, on_check, network->check_pause_ms, 0);
}

static void wait_for_change(struct network *network)
{
    if (network->nodes_changed || network->check_due || network->unsettled)
        wake(network);
    else
        ASSERT(uv_poll_start(&network->poll, UV_READABLE, on_notification) == 0);
}

static void back_off(struct network *network)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    bool again = now_boot_ms - network->repaired_boot_ms < BACKOFF_RESET_MS;
    network->pause_ms = again ? 2 * network->pause_ms : GATHER_MS;
    if (network->pause_ms > PAUSE_MS_MAX)
        network->pause_ms = PAUSE_MS_MAX;
    network->repaired_boot_ms = now_boot_ms;
}

/* ---- peers */

/* Allows VXLAN only within a zone, because it can be read and forged in transit. */
static bool may_tunnel(const struct agent *agent, const struct core_member *member)
{
    const char *zone = agent->options->zone != NULL ? agent->options->zone : "";
    struct bytes other = member->record->zone;
    return other.size_bytes == strlen(zone) && memcmp(other.data, zone, other.size_bytes) == 0;
}

static bool visit_node(void *context, const struct core_member *member)
{
    struct network *network = context;
    const struct agent *agent = network->agent;
    struct subnet subnet;
    if (member->self || member->banned || member->status == CORE_MEMBER_LEFT)
        return true;
    MEM_GROW(network->nodes, network->nodes_count, network->nodes_capacity);
    struct podnet_node *node = &network->nodes[network->nodes_count++];
    *node = (struct podnet_node){.may_tunnel = may_tunnel(agent, member)};
    node->encrypts = member->record->wireguard_only;
    if (member->record->tunnel_key.size_bytes == sizeof(node->key))
        memcpy(node->key, member->record->tunnel_key.data, sizeof(node->key));
    memcpy(node->node.ip, member->record->address.ip, sizeof(node->node.ip));
    node->node.port = member->record->address.port;
    if (!subnet_decode(member->record->pod_subnet, &subnet))
        return true;
    node->subnet = subnet.network;
    node->prefix_bits = subnet.prefix_bits;
    /* The node with the larger ID changes its subnet. */
    if (subnet_overlaps(&subnet, &agent->pod_subnet) && member->node < agent->identity.id)
        network->move = agent->options->pod_cidr == NULL;
    return true;
}

static void gather_nodes(struct network *network)
{
    network->nodes_count = 0;
    network->move = false;
    core_each_member(network->agent->core, visit_node, network);
    if (network->move)
        subnet_choose(network->agent, &network->move_to);
}

static void finish_subnet_change(struct network *network)
{
    struct agent *agent = network->agent;
    uint8_t encoded[5];
    struct error error = ERROR_INIT;
    network->move = false;
    agent->pod_subnet = network->move_to;
    subnet_save(agent, &agent->pod_subnet);
    agent_log(agent, "another node uses this node's pod subnet; switching to a new subnet");
    ingress_proxy_update_listeners(agent);
    if (net_block_subnet(agent->net, &agent->pod_subnet.network, agent->pod_subnet.prefix_bits,
                         &error) < 0)
        agent_log(agent, "%s", error.message);
    agent_step(agent, &(struct event){.kind = EVENT_POD_SUBNET,
                                      .payload = subnet_encode(&agent->pod_subnet, encoded)});
}

/* ---- scheduling the worker */

static void on_worked(uv_work_t *request, int status)
{
    struct network *network = request->data;
    const struct error *error = &network->error;
    (void)status;
    network->working = false;
    if (network->stopped)
        return;
    bool failed = error->code != ERROR_NONE;
    if (!failed && network->changes.repaired && !network->unsettled)
        agent_log(network->agent, "repaired the pod network after an external change");
    agent_failure(network->agent, "PodNetworkFailure", "cannot configure the pod network", error);
    if (failed || network->changes.repaired)
        back_off(network);
    network->unsettled = network->unsettled && failed;
    if (network->changes.overlap_changed)
        report_overlap(network->agent, network->changes.overlap);
    if (network->changes.policies_lost)
        policies_reinstall(network->agent);
    if (network->changes.host_changed)
        (void)uv_timer_start(&network->moved_timer, on_moved, MOVED_MS, 0);
    if (!failed && network->move)
        finish_subnet_change(network);
    if (!failed)
        finish_check(network);
    wait_for_change(network);
}

static void on_timer(uv_timer_t *timer)
{
    struct network *network = timer->data;
    network->set_nodes = network->nodes_changed;
    network->check = network->check_due;
    network->nodes_changed = network->check_due = false;
    if (network->set_nodes)
        gather_nodes(network);
    network->changes = (struct podnet_changes){.repaired = false};
    network->error = ERROR_INIT;
    network->working = true;
    ASSERT(uv_queue_work(network->agent->loop, &network->work, work, on_worked) == 0);
}

static void wake(struct network *network)
{
    if (network->working || network->stopped || uv_is_active((uv_handle_t *)&network->timer))
        return;
    (void)uv_poll_stop(&network->poll);
    (void)uv_timer_start(&network->timer, on_timer, network->pause_ms, 0);
}

void network_start_reconciling(struct agent *agent)
{
    struct network *network = MEM_NEW(struct network);
    uv_timer_t *const timers[] = {&network->timer, &network->moved_timer, &network->check_timer};
    *network = (struct network){.agent = agent,
                                .unsettled = true,
                                .nodes_changed = true,
                                .check_due = true,
                                .pause_ms = GATHER_MS,
                                .check_pause_ms = CHECK_MS};
    for (size_t i = 0; i < sizeof(timers) / sizeof(timers[0]); i++) {
        ASSERT(uv_timer_init(agent->loop, timers[i]) == 0);
        timers[i]->data = network;
    }
    ASSERT(uv_poll_init(agent->loop, &network->poll, podnet_watch_fd(agent->podnet)) == 0);
    network->poll.data = network;
    network->work.data = network;
    agent->network = network;
    on_timer(&network->timer);
}

void network_member_changed(struct agent *agent)
{
    if (agent->network == NULL)
        return;
    agent->network->nodes_changed = true;
    wake(agent->network);
}

void network_stop(struct agent *agent)
{
    struct network *network = agent->network;
    if (network == NULL)
        return;
    network->stopped = true;
    uv_close((uv_handle_t *)&network->poll, NULL);
    uv_close((uv_handle_t *)&network->timer, NULL);
    uv_close((uv_handle_t *)&network->moved_timer, NULL);
    uv_close((uv_handle_t *)&network->check_timer, NULL);
}

void network_free(struct agent *agent)
{
    if (agent->network != NULL)
        mem_free(agent->network->nodes);
    mem_free(agent->network);
    podnet_close(agent->podnet);
}
