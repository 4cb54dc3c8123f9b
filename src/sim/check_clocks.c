/* Invariant 36: a wrong clock has no lasting effect. Clocks are set wrong by years on one node, an
 * isolated node, or all nodes. Every acknowledged write must reach all nodes. A node whose peers
 * can correct it must be reported and must not use its clock for versions. Once clocks are correct,
 * so are creation times, the later of two concurrent writes wins, and the CronJob runs (jobs.c). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "sim_internal.h"

/* Runs for one seed in this many. */
#define SEEDS_JUDGED 2
#define DAY_MS       (INT64_C(24) * 3600 * 1000)
#define YEAR_MS      (365 * DAY_MS)
/* Longer than a node waits before it uses an unconfirmed clock. */
#define WRONG_MS 20000
/* The tolerance for comparing times, since simulated clocks drift. */
#define NEAR_MS 60000

/* The last two are 1970 and 2090. */
static const int64_t errors_ms[] = {
    YEAR_MS, -YEAR_MS, 10 * YEAR_MS, 2 * DAY_MS, -(int64_t)SIM_EPOCH_WALL_MS, 65 * YEAR_MS};

static const char *key_of(const char *name, char key[static 64])
{
    (void)snprintf(key, 64, "configmaps/default/clock-%s", name);
    return key;
}

static void put(struct sim *sim, struct sim_machine *machine, const char *name, const char *body)
{
    char key[64];
    const struct event event = {.kind = EVENT_REQUEST,
                                .request = {.id = ++sim->requests,
                                            .verb = BRAIN_APPLY,
                                            .key = key_of(name, key),
                                            .body = {(const uint8_t *)body, strlen(body)}}};
    machine_step(sim, machine, &event);
}

static bool is_now(const struct sim *sim, wall_ms_t wall_ms)
{
    return llabs((int64_t)(wall_ms - SIM_EPOCH_WALL_MS - sim->now_ms)) <
           NEAR_MS + (int64_t)sim->now_ms / 10;
}

static void pass(struct sim *sim, uint64_t duration_ms)
{
    (void)sim_run_until(sim, sim->now_ms + duration_ms);
}

/* Returns the object as the last node has it. */
static struct brain_object expect_everywhere(struct sim *sim, const char *name, const char *body)
{
    struct brain_object object = {.key = NULL};
    char key[64];
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++)
        if (!brain_object(sim->machines[i].brain, key_of(name, key), &object) ||
            object.body.size_bytes != strlen(body) ||
            memcmp(object.body.data, body, strlen(body)) != 0)
            sim_break(sim, "invariant 36: m%u lacks the last write of %s", i, key);
    return object;
}

static void expect_reported(struct sim *sim, const struct sim_machine *machine, bool expected)
{
    static const char reason[] = "ClockSkew";
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        struct brain_member member = {.problems_count = 0};
        bool reported = false;
        (void)brain_member(sim->machines[i].brain, machine->node, &member);
        for (size_t k = 0; k < member.problems_count; k++)
            reported |= member.problems[k].reason.size_bytes == strlen(reason) &&
                        memcmp(member.problems[k].reason.data, reason, strlen(reason)) == 0;
        if (reported != expected)
            sim_break(sim, "invariant 36: m%u sees the clock of m%u as %s", i, machine->index,
                      reported ? "wrong" : "right");
    }
}

static void set_clock(struct sim *sim, struct sim_machine *machine, int64_t error_ms)
{
    machine->clock_skew_ms = error_ms;
    sim_trace(sim, "m%u's clock is %lld days off", machine->index, (long long)(error_ms / DAY_MS));
}

static void one_is_wrong(struct sim *sim, struct sim_machine *machine, struct prng *prng)
{
    uint64_t before_hlc = brain_hlc(machine->brain);
    set_clock(sim, machine, errors_ms[prng_below(prng, sizeof(errors_ms) / sizeof(errors_ms[0]))]);
    if (prng_below(prng, 2) == 0) {
        sim_trace(sim, "m%u starts with that clock", machine->index);
        machine_kill_agent(sim, machine);
        machine_boot(sim, machine);
    }
    put(sim, machine, "during", "{}");
    pass(sim, WRONG_MS);
    struct brain_object object = expect_everywhere(sim, "during", "{}");
    if (!sim->result->broken && is_now(sim, before_hlc >> 16) &&
        !is_now(sim, object.version.hlc >> 16))
        sim_break(sim, "invariant 36: m%u stamped a version from its wrong clock", machine->index);
    expect_reported(sim, machine, true);
}

/* An isolated node trusts a jump of months, which leaves versions in the future. */
static void one_is_wrong_alone(struct sim *sim, struct sim_machine *machine)
{
    sim->side[machine->index] = 1;
    set_clock(sim, machine, 100 * DAY_MS);
    pass(sim, WRONG_MS);
    put(sim, machine, "during", "{}");
    pass(sim, 1000);
    fault_heal(sim);
}

static void all_are_wrong(struct sim *sim, struct sim_machine *machine, struct prng *prng)
{
    int64_t error_ms = (int64_t)prng_between(prng, 1, 60) * YEAR_MS;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        set_clock(sim, &sim->machines[i], error_ms);
        pass(sim, prng_below(prng, 1000));
    }
    pass(sim, WRONG_MS);
    put(sim, machine, "during", "{}");
    pass(sim, 1000);
}

/* The first side writes more often, which would win if versions only counted writes. */
static void write_concurrently(struct sim *sim, struct sim_machine *first, struct sim_machine *last)
{
    /* A node that received a future version late lags by that delay until the next write. */
    put(sim, first, "before", "{}");
    pass(sim, 5000);
    sim->side[first->index] = first != last;
    put(sim, first, "after", "{\"a\":1}");
    put(sim, first, "after", "{\"a\":2}");
    put(sim, first, "after", "{\"a\":3}");
    pass(sim, 3000);
    put(sim, last, "after", "{\"a\":4}");
    fault_heal(sim);
}

void check_clocks(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 36));
    uint32_t nodes = sim->options.nodes, index = (uint32_t)prng_below(&prng, nodes);
    struct sim_machine *machine = &sim->machines[index];
    uint64_t kind = nodes > 1 ? prng_below(&prng, 4) : 0;
    if (prng_below(&prng, SEEDS_JUDGED) != 0 || sim_has_fault(sim, SIM_FAULT_DRIFT) ||
        !sim_await_quiet(sim, "before clocks are wrong"))
        return;
    if (kind == 0)
        all_are_wrong(sim, machine, &prng);
    else if (kind == 1)
        one_is_wrong_alone(sim, machine);
    else
        one_is_wrong(sim, machine, &prng);
    for (uint32_t i = 0; i < nodes; i++)
        set_clock(sim, &sim->machines[i], 0);
    pass(sim, WRONG_MS);
    (void)expect_everywhere(sim, "during", "{}");
    expect_reported(sim, machine, false);
    write_concurrently(sim, machine, &sim->machines[(index + 1) % nodes]);
    if (!sim_await_quiet(sim, "after clocks were wrong"))
        return;
    struct brain_object object = expect_everywhere(sim, "after", "{\"a\":4}");
    if (!sim->result->broken && !is_now(sim, object.created_wall_ms))
        sim_break(sim, "invariant 36: a new object has the creation time of a wrong clock");
}
