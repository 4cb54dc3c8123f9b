/* The event loop. */
#include "base/minmax.h"
#include "tests/sim/src/causes/backoff.h"
#include "tests/sim/src/causes/disturbances.h"
#include "tests/sim/src/cluster/api_host.h"
#include "tests/sim/src/cluster/connections.h"
#include "tests/sim/src/sim_internal.h"

/* Time allowed to converge after the last fault (invariants 10 and 18). It is enough for these
 * delays in a row: the return to a majority, an unconfirmed suspicion, the startup delay, declined
 * assignments (15 s) and the probing of dead nodes. */
#define SETTLE_MS_MAX 120000
/* Time for a pod to become Ready after its backoff. */
#define START_MS_MAX 10000

bool sim_run_until(struct sim *sim, uint64_t until_ms)
{
    struct sim_event event;
    sim_api_flush(sim);
    while (!sim->result->broken && sim_next(sim, until_ms, &event)) {
        disturbances_sample(sim);
        if (event.kind == SIM_FAULT)
            faults_next(sim);
        else if (event.kind == SIM_FLAP)
            fault_flap(sim);
        else if (event.kind == SIM_LIE)
            liar_lie(sim);
        else if (event.kind == SIM_UPDATE)
            users_update(sim, (size_t)event.number);
        else if (event.kind == SIM_CHECK)
            check_reasons(sim);
        else if (event.kind == SIM_WRITE && !sim->quiet && sim->options.run_once)
            once_write(sim);
        else if (event.kind == SIM_WRITE && !sim->quiet)
            users_write(sim);
        else if (event.kind == SIM_LEASE)
            leases_act(sim, event.number);
        else if (event.kind == SIM_WATCHERS)
            watchers_tick(sim);
        else if (event.kind == SIM_PHASES)
            phases_tick(sim);
        else if (event.kind == SIM_USER_CONNECTION)
            sim_connection_deliver(sim, &event);
        else if (event.kind != SIM_WRITE)
            node_deliver(sim, &sim->nodes[event.to], &event);
        if (sim->after_event != NULL)
            sim->after_event(sim);
        sim_api_flush(sim);
    }
    if (!sim->result->broken)
        sim->now_ms = until_ms;
    return !sim->result->broken;
}

bool sim_await_quiet(struct sim *sim, const char *when)
{
    char reason[SIM_REASON_BYTES] = "";
    const uint64_t begin_ms = sim->now_ms;
    while (requests_await(sim) && sim_run_until(sim, sim->now_ms + 1000)) {
        if (check_quiet(sim, reason)) {
            if (sim->when_quiet != NULL)
                sim->when_quiet(sim, when);
            return !sim->result->broken;
        }
        const uint64_t wait_ms_max =
            max_u64(SETTLE_MS_MAX, backoff_delay_ms(sim, NULL, begin_ms) + START_MS_MAX);
        if (sim->now_ms > begin_ms + wait_ms_max)
            sim_break(sim, "invariants 10 and 18: not converged %u s %s: %s",
                      (unsigned)(wait_ms_max / 1000), when, reason);
    }
    return false;
}
