/* Runs a scenario. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "tests/sim/src/scenario/absences.h"
#include "tests/sim/src/scenario/apps.h"
#include "tests/sim/src/scenario/extras.h"
#include "tests/sim/src/scenario/joins.h"
#include "tests/sim/src/scenario/script.h"
#include "tests/sim/src/scenario/stats.h"
#include "tests/sim/src/scenario/turnover.h"

#define POLL_MS 10
/* Comparing the state of all nodes takes quadratic time, so large clusters do it less often. */
#define SLOW_POLL_MS        1000
#define SLOW_POLL_NODES_MIN 100
/* How often small clusters are checked for false evictions. */
#define EVICTIONS_PERIOD_MS 250

struct player {
    struct sim *sim;
    struct script *script;
    struct script_statement *statement;
    bool *chosen;   /* For each node, whether it is in the current set. */
    uint32_t *list; /* Indexes of the nodes in the current set. */
    uint32_t list_count;
    bool *drawn;                          /* For each node, whether the last random set had it. */
    uint64_t acted_ms;                    /* Time of the last action; `await` measures from here. */
    uint64_t left[SCRIPT_STATEMENTS_MAX]; /* Remaining iterations of each `repeat`. */
};

static bool runs(const struct sim_node *node)
{
    return node->core != NULL && !node->stalled;
}

/* ---- Sets */

static void draw_set(struct player *player, uint32_t count)
{
    struct sim *sim = player->sim;
    uint32_t tries = sim->options.nodes * 64;
    memset(player->drawn, 0, sim->options.nodes * sizeof(bool));
    count -= extras_mark_nodes(sim, player->drawn, count);
    while (count > 0 && tries-- > 0) {
        uint32_t number = (uint32_t)prng_below(&sim->fault_prng, sim->options.nodes);
        if (player->drawn[number] || !runs(&sim->nodes[number]))
            continue;
        player->drawn[number] = true;
        count--;
    }
}

/* Stores the set's nodes in `player->chosen` and `player->list`. */
static void choose(struct player *player, const struct script_set *set)
{
    for (uint32_t i = 0; i < player->sim->options.nodes; i++)
        player->chosen[i] = set->all;
    if (set->random_count > 0)
        draw_set(player, set->random_count);
    if (set->random_count > 0 || set->same)
        memcpy(player->chosen, player->drawn, player->sim->options.nodes * sizeof(bool));
    for (uint32_t i = 0; i < set->ranges_count; i++)
        for (uint32_t j = set->ranges[i].first; j <= set->ranges[i].last; j++)
            player->chosen[j] = true;
    player->list_count = 0;
    for (uint32_t i = 0; i < player->sim->options.nodes; i++)
        if (player->chosen[i])
            player->list[player->list_count++] = i;
}

/* ---- Time */

static bool pass(struct player *player, uint64_t until_ms)
{
    struct sim *sim = player->sim;
    bool few = sim->options.nodes <= SIM_SMALL_NODES;
    while (sim->now_ms < until_ms) {
        uint64_t next_ms = sim->now_ms + POLL_MS;
        if (!sim_run_until(sim, next_ms < until_ms ? next_ms : until_ms))
            return false;
        if (sim->now_ms % STATS_SAMPLE_MS < POLL_MS) {
            stats_sample(sim);
            apps_check_reasons(sim);
        }
        if (few && sim->now_ms % EVICTIONS_PERIOD_MS < POLL_MS)
            stats_count_evictions(sim);
    }
    return true;
}

/* ---- Conditions */

static bool is_agreed(const struct player *player)
{
    const struct sim *sim = player->sim;
    struct core *reference = NULL;
    uint64_t hash = 0;
    uint32_t running_count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        running_count += runs(&sim->nodes[i]);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct core_stats stats;
        if (!runs(&sim->nodes[i]))
            continue;
        core_stats(sim->nodes[i].core, &stats);
        if (stats.members_alive != running_count ||
            (reference != NULL && stats.members_hash != hash))
            return false;
        hash = stats.members_hash;
        reference = sim->nodes[i].core;
    }
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct core_member member;
        if (runs(&sim->nodes[i]) && (!core_member(reference, sim->nodes[i].node_id, &member) ||
                                     member.status != CORE_MEMBER_ALIVE))
            return false;
    }
    return true;
}

static bool considers_dead(const struct player *player, struct core *core)
{
    const struct sim *sim = player->sim;
    for (uint32_t i = 0; i < player->list_count; i++) {
        struct core_member member;
        if (core_member(core, sim->nodes[player->list[i]].node_id, &member) &&
            member.status != CORE_MEMBER_DEAD && member.status != CORE_MEMBER_LEFT)
            return false;
    }
    return true;
}

static bool knows_generations(const struct player *player, struct core *core, uint32_t but)
{
    const struct sim *sim = player->sim;
    for (uint32_t i = 0; i < player->list_count; i++) {
        const struct sim_node *node = &sim->nodes[player->list[i]];
        struct core_member member;
        if (node->index != but &&
            (node->core == NULL || !core_member(core, node->node_id, &member) ||
             member.status != CORE_MEMBER_ALIVE || member.record->generation != node->generation))
            return false;
    }
    return true;
}

static bool seen_by(const struct player *player, uint32_t observer)
{
    struct core *core = player->sim->nodes[observer].core;
    if (player->statement->condition == SCRIPT_RESTART_SEEN)
        return knows_generations(player, core, observer);
    return considers_dead(player, core);
}

static bool holds(const struct player *player, char reason[static SIM_REASON_BYTES])
{
    bool first = player->statement->condition == SCRIPT_FIRST_DEAD;
    switch (player->statement->condition) {
    case SCRIPT_AGREED:
        return is_agreed(player);
    case SCRIPT_DELIVERED:
        return player->sim->updates_left == 0 && stats_delivered(player->sim);
    case SCRIPT_SETTLED:
        return check_quiet(player->sim, reason);
    case SCRIPT_FIRST_DEAD:
    case SCRIPT_ALL_DEAD:
    case SCRIPT_RESTART_SEEN:
        break;
    }
    for (uint32_t i = 0; i < player->sim->options.nodes; i++) {
        bool excluded = player->chosen[i] && player->statement->condition != SCRIPT_RESTART_SEEN;
        if (runs(&player->sim->nodes[i]) && !excluded && seen_by(player, i) == first)
            return first;
    }
    return !first;
}

static void measure(struct player *player, double value)
{
    struct script_statement *statement = player->statement;
    MEM_GROW(statement->measures, statement->measures_count, statement->measures_capacity);
    statement->measures[statement->measures_count++] = value;
    if (player->sim->options.csv != NULL)
        fprintf(player->sim->options.csv, "%" PRIu64 ",%" PRIu64 ",%u,%s,%.6g\n",
                player->sim->options.seed, player->sim->now_ms, statement->line,
                statement->verb == SCRIPT_AWAIT ? "await_ms" : statement->metric, value);
}

static void await(struct player *player)
{
    struct sim *sim = player->sim;
    const struct script_statement *statement = player->statement;
    if (statement->sets_count > 0)
        choose(player, &statement->sets[0]);
    bool waits = statement->condition == SCRIPT_DELIVERED;
    char reason[SIM_REASON_BYTES] = "";
    bool is_slow =
        statement->condition == SCRIPT_SETTLED && sim->options.nodes >= SLOW_POLL_NODES_MIN;
    while (!holds(player, reason)) {
        uint64_t from_ms =
            waits && sim->updated_ms > player->acted_ms ? sim->updated_ms : player->acted_ms;
        if (sim->now_ms >= from_ms + statement->ms && sim->updates_left == 0) {
            sim_break(sim, "%s:%u: condition not met within %.4g s%s%s", player->script->path,
                      statement->line, (double)statement->ms / 1000, reason[0] != '\0' ? ": " : "",
                      reason);
            return;
        }
        if (!pass(player, sim->now_ms + (is_slow ? SLOW_POLL_MS : POLL_MS)))
            return;
    }
    uint64_t from_ms =
        waits && sim->updated_ms > player->acted_ms ? sim->updated_ms : player->acted_ms;
    measure(player, (double)(sim->now_ms - from_ms));
}

static void expect(struct player *player)
{
    struct script_statement *statement = player->statement;
    double value = 0;
    bool known = stats_metric(player->sim, statement->metric, &value);
    ASSERT(known);
    measure(player, value);
    bool kept = statement->comparison == '<' ? value <= statement->value
                : statement->comparison == '>'
                    ? value >= statement->value
                    : value >= statement->value && value <= statement->value;
    if (!kept)
        sim_break(player->sim, "%s:%u: %s is %.6g", player->script->path, statement->line,
                  statement->metric, value);
}

/* ---- Actions */

static void act_on(struct player *player, struct sim_node *node)
{
    struct sim *sim = player->sim;
    node->disturbed = true;
    switch (player->statement->verb) {
    case SCRIPT_START:
        node->disturbed = false;
        node->powered = true;
        node_boot(sim, node);
        return;
    case SCRIPT_KILL:
        node_kill_agent(sim, node);
        return;
    case SCRIPT_POWER_OFF:
        apps_lose_node(sim, node);
        node_power_off(sim, node);
        return;
    case SCRIPT_RESTART:
        fault_crash(sim, node, 1);
        return;
    default:
        fault_stall(sim, node, player->statement->ms);
        return;
    }
}

/* Makes all nodes of the set know each other, without the N x N packets of a real mass start. */
static void introduce(struct player *player)
{
    const struct sim *sim = player->sim;
    struct core_introduction *all = MEM_NEW_ARRAY(struct core_introduction, player->list_count);
    for (uint32_t i = 0; i < player->list_count; i++)
        if (runs(&sim->nodes[player->list[i]]))
            all[i] = core_introduction(sim->nodes[player->list[i]].core);
    for (uint32_t i = 0; i < player->list_count; i++) {
        const struct sim_node *to = &sim->nodes[player->list[i]];
        for (uint32_t j = 0; j < player->list_count && runs(to); j++)
            if (i != j && all[j].record != NULL)
                core_introduce(to->core, node_now(sim, to), &all[j]);
    }
    mem_free(all);
}

static void split(struct player *player)
{
    struct sim *sim = player->sim;
    const struct script_statement *statement = player->statement;
    uint32_t sides_count = statement->sets_count;
    fault_heal(sim);
    if (statement->verb == SCRIPT_BRIDGE) {
        sides_count = 2;
        choose(player, &statement->sets[2]);
        for (uint32_t i = 0; i < sim->options.nodes; i++)
            if (player->chosen[i])
                sim->bridge = i;
    }
    sim->one_way = statement->verb == SCRIPT_ONE_WAY;
    for (uint32_t side = 0; side < sides_count; side++) {
        choose(player, &statement->sets[side]);
        for (uint32_t i = 0; i < sim->options.nodes; i++) {
            if (player->chosen[i])
                sim->side[i] = side;
            sim->nodes[i].disturbed = true;
        }
    }
}

static void plan_updates(struct player *player)
{
    struct sim *sim = player->sim;
    for (uint64_t i = 0; i < player->statement->count; i++) {
        struct sim_event event = {.kind = SIM_UPDATE,
                                  .number = player->statement->number,
                                  .at_ms = sim->now_ms + 1 + i * player->statement->ms};
        sim_schedule(sim, &event);
        sim->updates_left++;
    }
}

/* Each of the next four functions returns false if the statement's verb is not one of its own. */

static bool act_on_nodes(struct player *player)
{
    switch (player->statement->verb) {
    case SCRIPT_START:
    case SCRIPT_KILL:
    case SCRIPT_POWER_OFF:
    case SCRIPT_RESTART:
    case SCRIPT_STALL:
        choose(player, &player->statement->sets[0]);
        for (uint32_t i = 0; i < player->list_count; i++)
            act_on(player, &player->sim->nodes[player->list[i]]);
        return true;
    case SCRIPT_INTRODUCE:
        choose(player, &player->statement->sets[0]);
        introduce(player);
        return true;
    case SCRIPT_UPDATES:
        plan_updates(player);
        return true;
    default:
        return false;
    }
}

static bool act_on_network(struct player *player)
{
    switch (player->statement->verb) {
    case SCRIPT_PARTITION:
    case SCRIPT_ONE_WAY:
    case SCRIPT_BRIDGE:
        split(player);
        return true;
    case SCRIPT_HEAL:
        fault_heal(player->sim);
        return true;
    case SCRIPT_LOSS:
        player->sim->loss_ppm = (uint32_t)player->statement->number;
        return true;
    case SCRIPT_SHIFT_ADDRESSES:
        player->sim->address_shift++;
        return true;
    case SCRIPT_NO_SEEDS:
        player->sim->no_seeds = true;
        return true;
    default:
        return false;
    }
}

static bool act_on_workloads(struct sim *sim, const struct script_statement *statement)
{
    switch (statement->verb) {
    case SCRIPT_APPLY:
        users_apply(sim, (uint32_t)statement->count);
        return true;
    case SCRIPT_APPS:
        apps_create(sim, (uint32_t)statement->count, (uint32_t)statement->number);
        return true;
    case SCRIPT_ROLL:
        apps_roll(sim, (uint32_t)statement->count);
        return true;
    case SCRIPT_EXTRAS:
        extras_create(sim);
        return true;
    case SCRIPT_CHANGE_EXTRAS:
        extras_change(sim);
        return true;
    case SCRIPT_CHECK:
        apps_check(sim);
        leases_check(sim);
        return true;
    default:
        return false;
    }
}

static bool run_experiment(struct sim *sim, const struct script_statement *statement)
{
    switch (statement->verb) {
    case SCRIPT_ABSENCES:
        absences_run(sim, statement->count);
        return true;
    case SCRIPT_LINKS:
        check_links(sim, statement->count);
        return true;
    case SCRIPT_RELAYS:
        check_relays(sim, statement->count);
        return true;
    case SCRIPT_TURNOVER:
        turnover_run(sim, statement->count);
        return true;
    case SCRIPT_JOINS:
        joins_run(sim, statement->count);
        return true;
    default:
        return false;
    }
}

/* Runs one statement and returns the index of the next. */
static uint32_t run_statement(struct player *player, uint32_t at)
{
    struct sim *sim = player->sim;
    const struct script_statement *statement = player->statement;
    switch (statement->verb) {
    case SCRIPT_RUN:
        (void)pass(player, sim->now_ms + statement->ms);
        break;
    case SCRIPT_RESET:
        stats_reset(sim);
        break;
    case SCRIPT_REPEAT:
        player->left[at] = statement->count - 1;
        break;
    case SCRIPT_END:
        if (player->left[statement->jump] > 0) {
            player->left[statement->jump]--;
            return statement->jump + 1;
        }
        break;
    case SCRIPT_AWAIT:
        await(player);
        return at + 1;
    case SCRIPT_EXPECT:
        expect(player);
        return at + 1;
    default:
        if (!act_on_nodes(player) && !act_on_network(player) && !act_on_workloads(sim, statement) &&
            !run_experiment(sim, statement))
            UNREACHABLE();
    }
    player->acted_ms = sim->now_ms;
    return at + 1;
}

void script_run(struct sim *sim, struct script *script)
{
    struct player player = {.sim = sim, .script = script, .acted_ms = sim->now_ms};
    player.chosen = MEM_NEW_ARRAY(bool, sim->options.nodes);
    player.drawn = MEM_NEW_ARRAY(bool, sim->options.nodes);
    player.list = MEM_NEW_ARRAY(uint32_t, sim->options.nodes);
    for (uint32_t at = 0; at < script->statements_count && !sim->result->broken;) {
        player.statement = &script->statements[at];
        at = run_statement(&player, at);
        (void)requests_await(sim);
    }
    mem_free(player.chosen);
    mem_free(player.drawn);
    mem_free(player.list);
}
