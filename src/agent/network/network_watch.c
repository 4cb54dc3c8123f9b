#include "src/agent/network/network_watch.h"

#include <string.h>

#include "agent/docker_rules.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "pool/pool.h"
#include "runtime/runtime.h"
#include "src/agent/addresses/peer_nodes.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/floating.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/node_address.h"
#include "src/agent/network/peer_paths.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/self_test.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/step.h"
#include "transport/net.h"

/* Delay that batches related kernel notifications. */
#define GATHER_MS 20
/* Maximum backoff between network repairs, if something keeps undoing them. */
#define PAUSE_MS_MAX     5000
#define BACKOFF_RESET_MS 10000
/* How long to wait after the host loses its address. The address often comes back, as after a DHCP
 * renewal. */
#define MOVED_MS 300

/* Delay between a network change and checking that pods can reach other nodes, so that pods can
 * send traffic first. Later checks back off exponentially. Nodes without pods skip the checks. */
#define CHECK_MS     10000
#define CHECK_MS_MAX 320000

/* `poll` is active exactly when neither `timer` nor `work` is. */
struct network_watch {
    struct agent *agent;
    uv_poll_t poll;
    uv_timer_t timer, moved_timer, check_timer;
    bool working, stopped;
    bool unsettled; /* `podnet_sync` has not succeeded yet. */
    bool nodes_changed, paths_changed, check_due;
    uint64_t pause_ms, check_pause_ms;
    const char *problem; /* The last reported connectivity problem, or NULL. */
    boot_ms_t repaired_boot_ms;
    /* Inputs and results of the worker: */
    bool set_nodes, check;
    const char *found_problem;
    struct podnet_node *nodes;
    size_t nodes_count, nodes_capacity;
    bool move; /* Another node has this node's pod subnet. */
    struct subnet move_to;
    struct path_peer *choices;
    size_t choices_count;
    struct podnet_paths *paths; /* NULL unless the probe endpoints exist. */
    size_t paths_count;
    int netns_fds[PATH_KINDS];
    struct podnet_changes changes;
    struct error error;
};

/* ---- In the worker */

/* Runs `podnet_sync` after configuring the peer nodes. Without them, new connections through this
 * node to a remote pod would get no response. */
static int settle(struct network_watch *watch)
{
    struct podnet *podnet = watch->agent->podnet;
    /* Ignore errors here; the caller sets the nodes again. */
    struct error ignored = ERROR_INIT;
    (void)podnet_set_nodes(podnet, watch->nodes, watch->nodes_count, &ignored);
    if (podnet_sync(podnet, &watch->error) == 0)
        return 0;
    if (watch->error.code != ERROR_UNSUPPORTED)
        return -1;
    /* Not fatal; the connectivity check reports that support is missing. */
    watch->error = ERROR_INIT;
    return 0;
}

static void configure_network(struct network_watch *watch)
{
    struct podnet *podnet = watch->agent->podnet;
    struct error *error = &watch->error;
    if ((watch->unsettled && settle(watch) < 0) ||
        (watch->move &&
         podnet_move(podnet, &watch->move_to.network, watch->move_to.prefix_bits, error) < 0) ||
        (watch->set_nodes &&
         podnet_set_nodes(podnet, watch->nodes, watch->nodes_count, error) < 0)) {
        /* A lasting failure must not hide the loss of the NetworkPolicy table. */
        (void)podnet_reconcile(podnet, &watch->changes, &ERROR_INIT);
    } else if (podnet_reconcile(podnet, &watch->changes, error) == 0 && watch->check) {
        watch->found_problem = podnet_problem(podnet);
    }
    if (watch->unsettled || watch->changes.docker_started)
        docker_rules_add(watch->agent->options->data_dir);
}

/* Configures the network, and then updates the paths to the peers. Each step runs even if the one
 * before it has failed, because a failure with one peer must not stop the probes of the others. */
static void work(void *context)
{
    struct network_watch *watch = context;
    struct podnet *podnet = watch->agent->podnet;
    struct error later = ERROR_INIT;
    configure_network(watch);
    (void)podnet_choose_paths(podnet, watch->choices, watch->choices_count, &later);
    if (podnet_add_endpoints(podnet, watch->netns_fds, &later) == 0)
        watch->paths = podnet_list_paths(podnet, &watch->paths_count);
    if (watch->error.code == ERROR_NONE)
        watch->error = later;
}

/* ---- Address changes */

static void on_moved(uv_timer_t *timer)
{
    struct agent *agent = ((struct network_watch *)timer->data)->agent;
    node_address_host_changed(agent);
    agent_due(agent, WORK_API_ADDRESSES);
}

/* ---- On the event loop */

static void wake(struct network_watch *watch);

static void on_notification(uv_poll_t *poll, int status, int events)
{
    wake(poll->data);
}

static void on_check(uv_timer_t *timer)
{
    struct network_watch *watch = timer->data;
    watch->check_due = true;
    wake(watch);
}

static void report_problem(struct agent *agent, const char *problem)
{
    struct event event = {.kind = EVENT_NETWORK_PROBLEM};
    if (problem != NULL)
        event.payload = bytes_of_string(problem);
    agent_log_at(problem != NULL ? AGENT_WARNING : AGENT_INFO, "pods %s%s",
                 problem != NULL ? "cannot reach other nodes: " : "",
                 problem != NULL ? problem : "can reach other nodes again");
    agent_step(agent, &event);
}

static void report_overlap(struct agent *agent, const char *overlap)
{
    agent_log_at(overlap[0] != '\0' ? AGENT_WARNING : AGENT_INFO, "%s",
                 overlap[0] != '\0' ? overlap : "no route overlaps the cluster's subnets anymore");
    agent_step(agent, &(struct event){.kind = EVENT_OVERLAP,
                                      .payload = {(const uint8_t *)overlap, strlen(overlap)}});
}

static void finish_check(struct network_watch *watch)
{
    struct agent *agent = watch->agent;
    if (!watch->check) { /* Something changed, so restart the backoff. */
        watch->check_pause_ms = CHECK_MS;
    } else {
        if (watch->found_problem != watch->problem)
            report_problem(agent, watch->found_problem);
        watch->problem = watch->found_problem;
        watch->check_pause_ms = backoff_next_ms(watch->check_pause_ms, CHECK_MS, CHECK_MS_MAX);
    }
    if (runtime_pods_count(agent->runtime) > 0)
        uv_timer_start(&watch->check_timer, on_check, watch->check_pause_ms, 0);
}

static void wait_for_change(struct network_watch *watch)
{
    if (watch->nodes_changed || watch->paths_changed || watch->check_due || watch->unsettled)
        wake(watch);
    else
        ASSERT(uv_poll_start(&watch->poll, UV_READABLE, on_notification) == 0);
}

static bool was_just_repaired(const struct network_watch *watch)
{
    return agent_now().boot_ms - watch->repaired_boot_ms < BACKOFF_RESET_MS;
}

static void back_off(struct network_watch *watch)
{
    watch->pause_ms =
        backoff_next_ms(was_just_repaired(watch) ? watch->pause_ms : 0, GATHER_MS, PAUSE_MS_MAX);
    watch->repaired_boot_ms = agent_now().boot_ms;
}

/* ---- Peers */

static void gather_nodes(struct network_watch *watch)
{
    const struct agent *agent = watch->agent;
    watch->nodes_count = 0;
    watch->move = false;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct subnet subnet;
        if (member->self || member->banned || member->status == CORE_MEMBER_LEFT)
            continue;
        MEM_GROW(watch->nodes, watch->nodes_count, watch->nodes_capacity);
        watch->nodes[watch->nodes_count++] = peer_node_of(agent->core, member->record);
        /* The node with the larger ID changes its subnet. */
        if (subnet_decode(member->record->pod_subnet, &subnet) &&
            subnet_overlaps(&subnet, &agent->network->pod_subnet) &&
            member->node < agent->identity.id)
            watch->move = agent->options->pod_cidr == NULL;
    }
    if (watch->move)
        subnet_choose(agent, &watch->move_to);
}

static void finish_subnet_change(struct network_watch *watch)
{
    struct agent *agent = watch->agent;
    uint8_t encoded[5];
    struct error error = ERROR_INIT;
    watch->move = false;
    agent->network->pod_subnet = watch->move_to;
    subnet_save(agent, &agent->network->pod_subnet);
    agent_warn("another node uses this node's pod subnet; switching to a new subnet");
    agent_due(agent, WORK_DNS_ADDRESS);
    if (net_block_subnet(agent->net, &agent->network->pod_subnet.network,
                         agent->network->pod_subnet.prefix_bits, &error) < 0)
        agent_warn("%s", error.message);
    agent_step(agent,
               &(struct event){.kind = EVENT_POD_SUBNET,
                               .payload = subnet_encode(&agent->network->pod_subnet, encoded)});
}

/* ---- Scheduling the worker */

static void hand_over_paths(struct network_watch *watch)
{
    struct agent *agent = watch->agent;
    if (watch->paths != NULL && agent->network->paths == NULL &&
        peer_paths_open(agent, watch->netns_fds, &watch->error) == 0)
        self_test_open(agent);
    if (watch->paths != NULL && agent->network->paths != NULL)
        peer_paths_update(agent, watch->paths, watch->paths_count);
    else
        mem_free(watch->paths);
    watch->paths = NULL;
}

static void on_worked(void *context)
{
    struct network_watch *watch = context;
    const struct error *error = &watch->error;
    watch->working = false;
    if (watch->stopped)
        return;
    hand_over_paths(watch);
    bool failed = error->code != ERROR_NONE;
    if (!failed && watch->changes.repaired && !watch->unsettled)
        agent_warn("repaired the pod network after an external change");
    agent_failure(watch->agent, "PodNetworkFailure", "cannot configure the pod network", error);
    if (failed || watch->changes.repaired)
        back_off(watch);
    watch->unsettled = watch->unsettled && failed;
    if (watch->changes.overlap_changed)
        report_overlap(watch->agent, watch->changes.overlap);
    if (watch->changes.policies_lost)
        policies_reinstall(watch->agent);
    if (watch->changes.host_changed)
        uv_timer_start(&watch->moved_timer, on_moved, MOVED_MS, 0);
    if (!failed && watch->move)
        finish_subnet_change(watch);
    if (!failed)
        finish_check(watch);
    if (watch->changes.host_touched || watch->check) /* It lists all links and routes. */
        floating_host_changed(watch->agent);
    wait_for_change(watch);
}

static void on_timer(uv_timer_t *timer)
{
    struct network_watch *watch = timer->data;
    watch->set_nodes = watch->nodes_changed;
    watch->check = watch->check_due;
    watch->nodes_changed = watch->paths_changed = watch->check_due = false;
    mem_free(watch->choices);
    watch->choices = peer_paths_choices(watch->agent, &watch->choices_count);
    if (watch->set_nodes) {
        node_address_members_changed(watch->agent);
        gather_nodes(watch);
    }
    watch->changes = (struct podnet_changes){.repaired = false};
    watch->error = ERROR_INIT;
    watch->working = true;
    pool_submit(watch->agent->loop, POOL_NETWORK, work, on_worked, watch);
}

static void wake(struct network_watch *watch)
{
    if (watch->working || watch->stopped || uv_is_active((uv_handle_t *)&watch->timer))
        return;
    uv_poll_stop(&watch->poll);
    uv_timer_start(&watch->timer, on_timer, was_just_repaired(watch) ? watch->pause_ms : GATHER_MS,
                   0);
}

void network_start_reconciling(struct agent *agent)
{
    struct network_watch *watch = MEM_NEW(struct network_watch);
    *watch = (struct network_watch){.agent = agent,
                                    .unsettled = true,
                                    .nodes_changed = true,
                                    .check_due = true,
                                    .pause_ms = GATHER_MS,
                                    .check_pause_ms = CHECK_MS};
    loop_timer_init(agent, &watch->timer, watch);
    loop_timer_init(agent, &watch->moved_timer, watch);
    loop_timer_init(agent, &watch->check_timer, watch);
    ASSERT(uv_poll_init(agent->loop, &watch->poll, podnet_watch_fd(agent->podnet)) == 0);
    watch->poll.data = watch;
    agent->network->watch = watch;
    on_timer(&watch->timer);
}

void network_member_changed(struct agent *agent)
{
    if (agent->network->watch == NULL)
        return;
    agent->network->watch->nodes_changed = true;
    wake(agent->network->watch);
}

void network_paths_changed(struct agent *agent)
{
    agent->network->watch->paths_changed = true;
    wake(agent->network->watch);
}

void network_watch_close(struct agent *agent)
{
    struct network_watch *watch = agent->network->watch;
    if (watch == NULL)
        return;
    watch->stopped = true;
    uv_close((uv_handle_t *)&watch->poll, NULL);
    uv_close((uv_handle_t *)&watch->timer, NULL);
    uv_close((uv_handle_t *)&watch->moved_timer, NULL);
    uv_close((uv_handle_t *)&watch->check_timer, NULL);
}

void network_watch_free(struct agent *agent)
{
    struct network_watch *watch = agent->network->watch;
    if (watch == NULL)
        return;
    mem_free(watch->nodes);
    mem_free(watch->choices);
    mem_free(watch->paths);
    mem_free(watch);
}
