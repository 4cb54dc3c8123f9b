/* Invariant 36: a wrong clock has no lasting effect. Clocks are set wrong by years on one node, an
 * isolated node, or all nodes. Every acknowledged write must reach all nodes. If peers can correct
 * a node's time, the node must be reported and must not use its own clock for versions. After the
 * clocks are fixed, creation times must be correct, the later of two concurrent writes must win,
 * and the CronJob must run (workloads/jobs.c). In every seed, the time that each node uses must lie
 * within the range of the system clocks after the faults. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "tests/sim/src/sim_internal.h"

/* The check runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED 2
#define DAY_MS        (INT64_C(24) * 3600 * 1000)
#define YEAR_MS       (365 * DAY_MS)
/* How long a clock stays wrong. This is long enough for a node to start using a clock that no peer
 * confirms. */
#define WRONG_MS 20000
/* The tolerance for comparing times, since simulated clocks drift. */
#define NEAR_MS 60000
/* How far a node's time may be outside the range of the system clocks. Nodes ignore differences of
 * 500 ms, and their samples are inexact. */
#define OUTSIDE_MS_MAX 1000

/* Clock offsets to test. The last two set the year to 1970 and 2090. */
static const int64_t errors_ms[] = {
    YEAR_MS, -YEAR_MS, 10 * YEAR_MS, 2 * DAY_MS, -(int64_t)SIM_EPOCH_WALL_MS, 65 * YEAR_MS};

static const char *key_of(const char *name, char key[static 64])
{
    snprintf(key, 64, "configmaps/default/clock-%s", name);
    return key;
}

static void put(struct sim *sim, struct sim_node *node, const char *name, const char *body)
{
    char key[64];
    request_send(sim, node,
                 (struct core_request){.verb = CORE_APPLY,
                                       .key = key_of(name, key),
                                       .body = {(const uint8_t *)body, strlen(body)}});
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

/* Checks that every node has the object with this body. Returns the last node's copy. */
static struct store_object expect_everywhere(struct sim *sim, const char *name, const char *body)
{
    const struct store_object *object = NULL;
    char key[64];
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++)
        if ((object = core_get(sim->nodes[i].core, key_of(name, key))) == NULL ||
            object->body.size_bytes != strlen(body) ||
            memcmp(object->body.data, body, strlen(body)) != 0)
            sim_break(sim, "invariant 36: m%u lacks the last write of %s", i, key);
    return object != NULL ? *object : (struct store_object){.key = NULL};
}

static void expect_reported(struct sim *sim, const struct sim_node *node, bool expected)
{
    static const char reason[] = "ClockSkew";
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        const struct core_member_details member =
            core_member_details(sim->nodes[i].core, node->node_id);
        bool reported = false;
        for (size_t k = 0; k < member.problems_count; k++)
            reported |= member.problems[k].reason.size_bytes == strlen(reason) &&
                        memcmp(member.problems[k].reason.data, reason, strlen(reason)) == 0;
        if (reported != expected)
            sim_break(sim, "invariant 36: m%u sees the clock of m%u as %s", i, node->index,
                      reported ? "wrong" : "right");
    }
}

static void set_clock(struct sim *sim, struct sim_node *node, int64_t error_ms)
{
    node->clock_skew_ms = error_ms;
    sim_trace(sim, "m%u's clock is %lld days off", node->index, (long long)(error_ms / DAY_MS));
}

static void one_is_wrong(struct sim *sim, struct sim_node *node, struct prng *prng)
{
    uint64_t before_hlc = core_hlc(node->core);
    set_clock(sim, node, errors_ms[prng_below(prng, ARRAY_LENGTH(errors_ms))]);
    if (prng_below(prng, 2) == 0) {
        sim_trace(sim, "m%u starts with that clock", node->index);
        node_kill_agent(sim, node);
        node_boot(sim, node);
    }
    put(sim, node, "during", "{}");
    pass(sim, WRONG_MS);
    struct store_object object = expect_everywhere(sim, "during", "{}");
    if (!sim->result->broken && is_now(sim, before_hlc >> 16) &&
        !is_now(sim, object.version.hlc >> 16))
        sim_break(sim, "invariant 36: m%u stamped a version from its wrong clock", node->index);
    expect_reported(sim, node, true);
}

/* Isolates a node and sets its clock months ahead, so that it writes versions with future
 * timestamps. */
static void one_is_wrong_alone(struct sim *sim, struct sim_node *node)
{
    sim->side[node->index] = 1;
    set_clock(sim, node, 100 * DAY_MS);
    pass(sim, WRONG_MS);
    put(sim, node, "during", "{}");
    pass(sim, 1000);
    fault_heal(sim);
}

static void all_are_wrong(struct sim *sim, struct sim_node *node, struct prng *prng)
{
    int64_t error_ms = (int64_t)prng_between(prng, 1, 60) * YEAR_MS;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        set_clock(sim, &sim->nodes[i], error_ms);
        pass(sim, prng_below(prng, 1000));
    }
    pass(sim, WRONG_MS);
    put(sim, node, "during", "{}");
    pass(sim, 1000);
}

/* Writes on both sides of a partition. The later write must win, although `first` writes more
 * often. */
static void write_concurrently(struct sim *sim, struct sim_node *first, struct sim_node *last)
{
    /* Write once to resynchronize the version clocks. A node that received a future version late is
     * behind by the delivery delay. */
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

/* Checks that no node still uses the time of a clock that was corrected when the faults ended. */
static void expect_times_in_range(struct sim *sim)
{
    wall_ms_t earliest_ms = UINT64_MAX, latest_ms = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        wall_ms_t system_ms = node_now(sim, &sim->nodes[i]).wall_ms;
        earliest_ms = system_ms < earliest_ms ? system_ms : earliest_ms;
        latest_ms = system_ms > latest_ms ? system_ms : latest_ms;
    }
    for (uint32_t i = 0; i < sim->options.nodes && !sim->result->broken; i++) {
        struct core_clocks clocks;
        if (sim->nodes[i].core == NULL)
            continue;
        core_clocks(sim->nodes[i].core, &clocks);
        wall_ms_t used_ms = node_now(sim, &sim->nodes[i]).boot_ms + (uint64_t)clocks.base_ms;
        if (used_ms + OUTSIDE_MS_MAX < earliest_ms || used_ms > latest_ms + OUTSIDE_MS_MAX)
            sim_break(sim, "invariant 36: m%u uses a time that is %s all system clocks", i,
                      used_ms < earliest_ms ? "behind" : "ahead of");
    }
}

void check_clocks(struct sim *sim)
{
    struct prng prng;
    expect_times_in_range(sim);
    prng_seed(&prng, hash64_pair(sim->options.seed, 36));
    uint32_t nodes = sim->options.nodes, index = (uint32_t)prng_below(&prng, nodes);
    struct sim_node *node = &sim->nodes[index];
    uint64_t kind = nodes > 1 ? prng_below(&prng, 4) : 0;
    if (prng_below(&prng, SEEDS_CHECKED) != 0 || sim_has_fault(sim, SIM_FAULT_DRIFT) ||
        !sim_await_quiet(sim, "before clocks are wrong"))
        return;
    if (kind == 0)
        all_are_wrong(sim, node, &prng);
    else if (kind == 1)
        one_is_wrong_alone(sim, node);
    else
        one_is_wrong(sim, node, &prng);
    for (uint32_t i = 0; i < nodes; i++)
        set_clock(sim, &sim->nodes[i], 0);
    pass(sim, WRONG_MS);
    (void)expect_everywhere(sim, "during", "{}");
    expect_reported(sim, node, false);
    write_concurrently(sim, node, &sim->nodes[(index + 1) % nodes]);
    if (!sim_await_quiet(sim, "after clocks were wrong"))
        return;
    struct store_object object = expect_everywhere(sim, "after", "{\"a\":4}");
    if (!sim->result->broken && !is_now(sim, object.created_wall_ms))
        sim_break(sim, "invariant 36: a new object has the creation time of a wrong clock");
}
