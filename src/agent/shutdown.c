/* Handles the signals that stop the agent. Normally the pods keep running, and the peers are asked
 * to wait for the next agent. Before the host shuts down, the pods are stopped first. */
#include "src/agent/shutdown.h"

#include <signal.h>

#include "base/assert.h"
#include "base/memory.h"
#include "shoal/shutdown.h"
#include "shoal/volume_replicas.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/drain.h"
#include "src/agent/state/step.h"
#include "transport/net.h"

#define SHUTDOWN_CHECK_MS 50
/* Time for gossip to tell the peers that the last pod or lease is gone, and for the shim to lift
 * the deadlines of pods. */
#define SHUTDOWN_GOSSIP_MS 300

struct shutdown {
    uv_signal_t sigterm, sigint, signal;
    uv_timer_t timer;
    boot_ms_t release_until_boot_ms; /* 0 until `shutdown_stop_agent` is called. */
};

static void on_shutdown_announced(uv_timer_t *timer)
{
    agent_stop(timer->data);
}

/* Datagrams are sent during the step. A record that is too large for one delays the exit, because
 * its connections have yet to open. */
static void exit_leaving_pods(struct agent *agent)
{
    if (agent->core == NULL || agent->closing) {
        agent_stop(agent);
        return;
    }
    const uint32_t connections_count = net_stats(agent->net)->connections_count;
    agent_step(agent, &(struct event){.kind = EVENT_EXIT});
    if (net_stats(agent->net)->connections_count > connections_count)
        uv_timer_start(&agent->shutdown->timer, on_shutdown_announced, SHUTDOWN_GOSSIP_MS, 0);
    else
        agent_stop(agent);
}

static void on_release_announced(uv_timer_t *timer)
{
    exit_leaving_pods(timer->data);
}

static void warn_of_leases(void)
{
    agent_log_at(AGENT_WARNING, "cannot reach the voters to give up the leases of volumes: their "
                                "pods will be stopped, and they may fail over");
}

static void on_release_check(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    const enum core_release release = core_volumes_release(agent->core);
    if (release == CORE_RELEASE_PENDING &&
        agent_now().boot_ms < agent->shutdown->release_until_boot_ms)
        return;
    if (release != CORE_RELEASE_DONE)
        warn_of_leases();
    uv_timer_start(timer, on_release_announced, SHUTDOWN_GOSSIP_MS, 0);
}

/* Stops the agent and leaves its pods running. First gives up the leases of their volumes, so that
 * those do not fail over. A second call does not wait for that. Then asks the peers to wait for the
 * next agent. */
static void shutdown_stop_agent(struct agent *agent)
{
    if (agent->runtime == NULL || agent->closing || agent->shutdown->release_until_boot_ms != 0) {
        exit_leaving_pods(agent);
        return;
    }
    const bool holds_leases = core_volumes_release(agent->core) != CORE_RELEASE_DONE;
    agent->shutdown->release_until_boot_ms = agent_now().boot_ms + CORE_RELEASE_MS_MAX;
    /* This also keeps the node from taking a lease while its exit is delayed. */
    agent_step(agent,
               &(struct event){.kind = EVENT_VOLUME,
                               .volume = &(struct volume_event){.kind = VOLUME_AGENT_STOPPING}});
    if (holds_leases)
        uv_timer_start(&agent->shutdown->timer, on_release_check, 0, SHUTDOWN_CHECK_MS);
    else
        exit_leaving_pods(agent);
}

static void on_shutdown_drained(void *user)
{
    struct agent *agent = user;
    if (!agent->closing)
        uv_timer_start(&agent->shutdown->timer, on_shutdown_announced, SHUTDOWN_GOSSIP_MS, 0);
}

/* The Ingress ports close last, because pods may use them while they stop. */
static void on_shutdown_check(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (!core_shutdown_is_done(agent->core))
        return;
    uv_timer_stop(timer);
    if (core_volumes_release(agent->core) != CORE_RELEASE_DONE)
        warn_of_leases();
    agent_log("shutting down: stopping the agent");
    if (!ingress_drain_await(agent, on_shutdown_drained, agent))
        on_shutdown_drained(agent);
}

static void on_shutdown_signal(uv_signal_t *signal, int number)
{
    struct agent *agent = signal->data;
    if (agent->runtime == NULL) { /* The agent is still joining, or is in safe mode. */
        agent_stop(agent);
        return;
    }
    if (agent->closing || core_shutdown_is_done(agent->core))
        return;
    agent_step(agent, &(struct event){.kind = EVENT_SHUTDOWN});
    uv_timer_start(&agent->shutdown->timer, on_shutdown_check, 0, SHUTDOWN_CHECK_MS);
}

static void on_stop_signal(uv_signal_t *signal, int number)
{
    struct agent *agent = signal->data;
    agent_log("%s: stopping the agent; its pods keep running and the next agent will adopt them",
              number == SIGTERM ? "SIGTERM" : "SIGINT");
    shutdown_stop_agent(agent);
}

static void handle_signal(struct agent *agent, uv_signal_t *signal, uv_signal_cb handler,
                          int number)
{
    ASSERT(uv_signal_init(agent->loop, signal) == 0);
    signal->data = agent;
    uv_signal_start(signal, handler, number);
}

void shutdown_init(struct agent *agent)
{
    struct shutdown *state = agent->shutdown = MEM_NEW(struct shutdown);
    agent_timer_init(agent, &state->timer);
    handle_signal(agent, &state->sigterm, on_stop_signal, SIGTERM);
    handle_signal(agent, &state->sigint, on_stop_signal, SIGINT);
    handle_signal(agent, &state->signal, on_shutdown_signal, AGENT_SHUTDOWN_SIGNAL);
}
