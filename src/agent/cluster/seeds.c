#include "src/agent/cluster/seeds.h"

#include "src/agent/agent_internal.h"
#include "src/agent/cluster/cluster_internal.h"
#include "src/agent/cluster/peer_file.h"
#include "src/agent/state/step.h"
#include "transport/net.h"
#include "transport/resolve.h"

/* Seed host names are resolved again at this interval, because addresses change. */
#define SEEDS_RESOLVE_MS 30000
/* Minimum interval between log messages about a seed that cannot be resolved. */
#define SEEDS_LOG_MS 600000

static void on_resolved(void *context, const struct address *addresses, size_t addresses_count,
                        const struct error *error)
{
    struct agent *agent = context;
    agent->cluster->resolving_count--;
    if (error != NULL && agent->cluster->log_resolve_errors)
        agent_warn("--join: %s", error->message);
    for (size_t i = 0; i < addresses_count && agent->seeds_count < CORE_SEEDS_MAX; i++)
        agent->seeds[agent->seeds_count++] = addresses[i];
    if (agent->cluster->resolving_count > 0 || agent->closing)
        return;
    if (agent->core == NULL)
        uv_stop(agent->loop);
    else if (agent->seeds_count > 0)
        agent_step(agent, &(struct event){.kind = EVENT_SEEDS,
                                          .seeds = agent->seeds,
                                          .seeds_count = agent->seeds_count});
}

void seeds_resolve(struct agent *agent)
{
    if (agent->cluster->resolving_count > 0)
        return;
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    agent->cluster->log_resolve_errors =
        agent->cluster->resolve_logged_boot_ms == 0 ||
        now_boot_ms >= agent->cluster->resolve_logged_boot_ms + SEEDS_LOG_MS;
    if (agent->cluster->log_resolve_errors)
        agent->cluster->resolve_logged_boot_ms = now_boot_ms;
    agent->seeds_count = 0;
    agent->cluster->resolving_count = agent->options->join_count;
    for (size_t i = 0; i < agent->options->join_count; i++)
        (void)net_resolve(agent->loop, agent->options->join[i], NET_PORT_DEFAULT, on_resolved,
                          agent);
}

static void on_resolve_timer(uv_timer_t *timer)
{
    seeds_resolve(timer->data);
}

void seeds_load(struct agent *agent)
{
    seeds_resolve(agent);
    peer_file_load(agent);
    if (agent->cluster->resolving_count > 0)
        uv_run(agent->loop, UV_RUN_DEFAULT);
}

void seeds_watch(struct agent *agent)
{
    if (agent->options->join_count > 0)
        uv_timer_start(&agent->cluster->resolve_timer, on_resolve_timer, SEEDS_RESOLVE_MS,
                       SEEDS_RESOLVE_MS);
}
