/* Repairs the pod network and detects changes of the host's address. It is idle until the kernel
 * reports a change. Blocking operations run in a worker, one at a time. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "edge.h"
#include "policies.h"
#include "problems.h"

/* Related notifications arrive within this time. */
#define GATHER_MS 20
/* Repairs back off exponentially if something keeps undoing them. */
#define PAUSE_MS_MAX 5000
#define CALM_MS      10000
/* Delay before reacting to a lost address. One that is being replaced or renewed by DHCP often
 * returns. */
#define MOVED_MS 300

/* After a change, connectivity from pods to other nodes is checked once pods have had time to send
 * traffic, then with exponential backoff. It is not checked without pods. */
#define LOOK_MS     10000
#define LOOK_MS_MAX 320000

/* The descriptor is polled if and only if neither `timer` nor `work` is active. */
struct network {
    struct agent *agent;
    uv_poll_t poll;
    uv_timer_t timer, moved_timer, look_timer;
    uv_work_t work;
    bool working, stopped;
    bool unsettled; /* `podnet_settle` has not succeeded yet. */
    bool nodes_changed, look_due;
    uint32_t pause_ms, look_pause_ms;
    const char *trouble; /* The last reported connectivity problem, or NULL. */
    boot_ms_t repaired_boot_ms;
    /* Inputs and results of the worker: */
    bool tell_nodes, look;
    const char *found_trouble;
    struct podnet_node *nodes;
    size_t nodes_count, nodes_capacity;
    bool move; /* Another node has this node's pod subnet. */
    struct subnet move_to;
    struct podnet_news news;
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
    if (podnet_settle(podnet, &network->error) == 0)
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
    if (network->tell_nodes &&
        podnet_set_nodes(podnet, network->nodes, network->nodes_count, error) < 0)
        return;
    if (podnet_attend(podnet, &network->news, error) == 0 && network->look)
        network->found_trouble = podnet_trouble(podnet);
}

/* ---- address changes */

static void on_moved(uv_timer_t *timer)
{
    struct agent *agent = ((struct network *)timer->data)->agent;
    struct address old = agent->advertise;
    struct address new;
    char text[ADDRESS_TEXT_BYTES_MAX];
    if (!machine_moved(agent, &new))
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

static void on_news(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    wake(poll->data);
}

static void on_look(uv_timer_t *timer)
{
    struct network *network = timer->data;
    network->look_due = true;
    wake(network);
}

static void tell_trouble(struct agent *agent, const char *trouble)
{
    struct event event = {.kind = EVENT_CUT_OFF};
    if (trouble != NULL)
        event.payload = (struct bytes){(const uint8_t *)trouble, strlen(trouble)};
    agent_log(agent, "pods %s%s", trouble != NULL ? "cannot reach other nodes: " : "",
              trouble != NULL ? trouble : "can reach other nodes again");
    agent_step(agent, &event);
}

static void tell_overlap(struct agent *agent, const char *overlap)
{
    agent_log(agent, "%s",
              overlap[0] != '\0' ? overlap : "no route overlaps the cluster's subnets anymore");
    agent_step(agent, &(struct event){.kind = EVENT_OVERLAP,
                                      .payload = {(const uint8_t *)overlap, strlen(overlap)}});
}

static void take_look(struct network *network)
{
    struct agent *agent = network->agent;
    if (!network->look) { /* Something changed, so restart the backoff. */
        network->look_pause_ms = LOOK_MS;
    } else {
        if (network->found_trouble != network->trouble)
            tell_trouble(agent, network->found_trouble);
        network->trouble = network->found_trouble;
        if (network->look_pause_ms < LOOK_MS_MAX)
            network->look_pause_ms *= 2;
    }
    if (runtime_pods_count(agent->runtime) > 0)
        (void)uv_timer_start(&network->look_timer, on_look, network->look_pause_ms, 0);
}

static void rest(struct network *network)
{
    if (network->nodes_changed || network->look_due || network->unsettled)
        wake(network);
    else
        ASSERT(uv_poll_start(&network->poll, UV_READABLE, on_news) == 0);
}

static void slow_down(struct network *network)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    bool again = now_boot_ms - network->repaired_boot_ms < CALM_MS;
    network->pause_ms = again ? 2 * network->pause_ms : GATHER_MS;
    if (network->pause_ms > PAUSE_MS_MAX)
        network->pause_ms = PAUSE_MS_MAX;
    network->repaired_boot_ms = now_boot_ms;
}

/* ---- peers */

/* Allows VXLAN only within a zone, because it can be read and forged in transit. */
static bool may_tunnel(const struct agent *agent, const struct brain_member *member)
{
    const char *zone = agent->options->zone != NULL ? agent->options->zone : "";
    struct bytes other = member->record->zone;
    return other.size_bytes == strlen(zone) && memcmp(other.data, zone, other.size_bytes) == 0;
}

static bool visit_node(void *context, const struct brain_member *member)
{
    struct network *network = context;
    const struct agent *agent = network->agent;
    struct subnet subnet;
    if (member->self || member->banned || member->status == BRAIN_MEMBER_LEFT)
        return true;
    MEM_GROW(network->nodes, network->nodes_count, network->nodes_capacity);
    struct podnet_node *node = &network->nodes[network->nodes_count++];
    *node = (struct podnet_node){.may_tunnel = may_tunnel(agent, member)};
    node->encrypts = member->record->encrypts;
    if (member->record->tunnel_key.size_bytes == sizeof(node->key))
        memcpy(node->key, member->record->tunnel_key.data, sizeof(node->key));
    memcpy(node->machine.ip, member->record->address.ip, sizeof(node->machine.ip));
    node->machine.port = member->record->address.port;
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
    brain_each_member(network->agent->brain, visit_node, network);
    if (network->move)
        subnet_choose(network->agent, &network->move_to);
}

static void take_move(struct network *network)
{
    struct agent *agent = network->agent;
    uint8_t encoded[5];
    struct error error = ERROR_INIT;
    network->move = false;
    agent->pod_subnet = network->move_to;
    subnet_keep(agent, &agent->pod_subnet);
    agent_log(agent, "another node uses this node's pod subnet; switching to a new subnet");
    edge_serve_here(agent);
    if (net_shut_out(agent->net, &agent->pod_subnet.network, agent->pod_subnet.prefix_bits,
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
    if (!failed && network->news.repaired && !network->unsettled)
        agent_log(network->agent, "repaired the pod network after an external change");
    agent_failure(network->agent, "PodNetworkFailure", "cannot configure the pod network", error);
    if (failed || network->news.repaired)
        slow_down(network);
    network->unsettled = network->unsettled && failed;
    if (network->news.overlap_changed)
        tell_overlap(network->agent, network->news.overlap);
    if (network->news.fences_lost)
        policies_again(network->agent);
    if (network->news.machine_moved)
        (void)uv_timer_start(&network->moved_timer, on_moved, MOVED_MS, 0);
    if (!failed && network->move)
        take_move(network);
    if (!failed)
        take_look(network);
    rest(network);
}

static void on_timer(uv_timer_t *timer)
{
    struct network *network = timer->data;
    network->tell_nodes = network->nodes_changed;
    network->look = network->look_due;
    network->nodes_changed = network->look_due = false;
    if (network->tell_nodes)
        gather_nodes(network);
    network->news = (struct podnet_news){.repaired = false};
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

void network_settle(struct agent *agent)
{
    struct network *network = MEM_NEW(struct network);
    uv_timer_t *const timers[] = {&network->timer, &network->moved_timer, &network->look_timer};
    *network = (struct network){.agent = agent,
                                .unsettled = true,
                                .nodes_changed = true,
                                .look_due = true,
                                .pause_ms = GATHER_MS,
                                .look_pause_ms = LOOK_MS};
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
    uv_close((uv_handle_t *)&network->look_timer, NULL);
}

void network_free(struct agent *agent)
{
    if (agent->network != NULL)
        mem_free(agent->network->nodes);
    mem_free(agent->network);
    podnet_close(agent->podnet);
}
