/* Simulates the ranks (pods) of a gang-scheduled Job, which behave like those of PyTorch. They wait
 * until all have started, and then form a group that takes no new member. They fail when a peer
 * leaves, and hang when one loses power. */
#include <string.h>

#include "tests/sim/src/workloads/gangs.h"

/* With only one fault at a time (`is_calm`), the ranks of an attempt start within this time. */
#define ALONE_MS_MAX 10000
/* How long the rank that fails at the end outlives the others. */
#define SAVE_MS 3000

static void exit_rank(struct sim *sim, const struct sim_node *node, struct sim_pod *pod, bool fails,
                      uint64_t after_ms)
{
    struct sim_event event = {.kind = SIM_POD_ENDED,
                              .to = node->index,
                              .from = node->index,
                              .at_ms =
                                  sim->now_ms + after_ms + prng_between(&sim->gangs->prng, 1, 200)};
    memcpy(event.pod_uid, pod->uid, sizeof(event.pod_uid));
    pod->rank.exits = true;
    pod->rank.fails = fails;
    sim_schedule(sim, &event);
}

static void close_connections(struct sim *sim, const struct sim_pod *leaving)
{
    RANKS_FOREACH (sim, leaving->rank.gang, node, pod)
        if (pod->rank.group != 0 && pod->rank.group == leaving->rank.group)
            exit_rank(sim, node, pod, true, 0);
}

void ranks_crash(struct sim *sim, const struct sim_node *node, struct sim_pod *pod)
{
    sim_trace(sim, "rank %u of %s crashes", pod->slot.ordinal, pod->rank.gang->key);
    pod->rank.gang->crashes_count++;
    exit_rank(sim, node, pod, true, 0);
    close_connections(sim, pod);
}

/* Returns the gang whose one-digit index follows `prefix` in `text`, or NULL. */
static struct sim_gang *gang_named(const struct sim *sim, struct bytes text, const char *prefix)
{
    const size_t at = strlen(prefix);
    if (sim->gangs == NULL || text.size_bytes <= at || memcmp(text.data, prefix, at) != 0)
        return NULL;
    return &sim->gangs->all[text.data[at] - '0'];
}

void ranks_started(struct sim *sim, const struct sim_node *node, struct sim_pod *pod,
                   const struct wire_assignment *assignment)
{
    struct sim_gang *gang = gang_named(sim, assignment->workload_key, GANG_KEY_PREFIX);
    if (gang == NULL)
        return;
    pod->rank =
        (struct sim_rank){.gang = gang, .attempt = assignment->attempt, .since_ms = sim->now_ms};
    RANKS_FOREACH (sim, gang, other_node, other)
        if (sim->gangs->is_calm && other->rank.group != 0)
            sim_break(sim, "invariant 199: m%u starts rank %u of %s while an earlier group runs",
                      node->index, pod->slot.ordinal, gang->key);
}

uint64_t ranks_stopped(struct sim *sim, struct sim_pod *pod, const struct effect *effect)
{
    if (sim->gangs == NULL || pod == NULL || pod->finished)
        return 0;
    /* All pods have the same size, so each rank needs one victim at most. */
    struct sim_gang *gang = gang_named(sim, effect->text, "preempted by " GANG_KEY_PREFIX);
    if (gang != NULL && ++gang->victims_count > gang->size && sim->gangs->is_calm)
        sim_break(sim, "invariant 199: %s preempts again without having started", gang->key);
    if (pod->rank.gang != NULL && !pod->rank.exits) {
        pod->rank.exits = true;
        close_connections(sim, pod);
    }
    const bool is_slow = pod->rank.gang == NULL || prng_below(&sim->gangs->prng, 2) == 0;
    return is_slow ? effect->duration_ms : 0;
}

/* Returns a bit for each rank that runs in `group` of the attempt. */
static uint64_t ranks_in(struct sim *sim, const struct sim_gang *gang, uint32_t attempt,
                         uint64_t group)
{
    uint64_t ranks = 0;
    RANKS_FOREACH (sim, gang, node, pod)
        if (pod->rank.attempt == attempt && pod->rank.group == group)
            ranks |= UINT64_C(1) << pod->slot.ordinal;
    return ranks;
}

static void form_group(struct sim *sim, struct sim_gang *gang, uint32_t attempt)
{
    gang->group = ++sim->gangs->groups_count;
    gang->victims_count = 0;
    sim_trace(sim, "%s forms a group in attempt %u", gang->key, attempt);
    RANKS_FOREACH (sim, gang, node, pod)
        if (pod->rank.attempt == attempt && pod->rank.group == 0 &&
            (ranks_in(sim, gang, attempt, gang->group) >> pod->slot.ordinal & 1) == 0) {
            pod->rank.group = gang->group;
            pod->rank.since_ms = sim->now_ms;
        }
}

static void finish_group(struct sim *sim, struct sim_gang *gang, uint64_t group)
{
    gang->crashes_count += gang->fails_at_end;
    RANKS_FOREACH (sim, gang, node, pod)
        if (pod->rank.group == group) {
            exit_rank(sim, node, pod, gang->fails_at_end, gang->fails_at_end ? SAVE_MS : 0);
            gang->fails_at_end = false;
        }
}

void ranks_tick(struct sim *sim, struct sim_gang *gang)
{
    RANKS_FOREACH (sim, gang, node, pod) {
        const struct sim_rank *rank = &pod->rank;
        const uint64_t age_ms = sim->now_ms - rank->since_ms;
        const bool is_whole =
            ranks_in(sim, gang, rank->attempt, rank->group) == (UINT64_C(1) << gang->size) - 1;
        if (is_whole && rank->group == 0)
            form_group(sim, gang, rank->attempt);
        else if (is_whole && age_ms >= gang->work_ms)
            finish_group(sim, gang, rank->group);
        else if (rank->group == 0 && age_ms > ALONE_MS_MAX && sim->gangs->is_calm)
            sim_break(sim, "invariant 199: m%u has started rank %u of %s alone", node->index,
                      pod->slot.ordinal, gang->key);
    }
}
