#include "src/core/controllers/autoscaling/algorithm_and_stabilization.h"

#include "base/assert.h"

static uint64_t divide_up(uint64_t value, uint64_t by)
{
    return value / by + (value % by != 0);
}

static uint32_t limited(uint64_t count, uint32_t least, uint32_t most)
{
    return count < least ? least : count > most ? most : (uint32_t)count;
}

/* ---- Proposals */

static bool is_near(uint64_t used, uint64_t wanted, const struct scaling_spec *spec)
{
    uint64_t tolerance_milli =
        used > wanted ? spec->up.tolerance_milli : spec->down.tolerance_milli;
    uint64_t distance = used > wanted ? used - wanted : wanted - used;
    return distance * 1000 <= wanted * tolerance_milli;
}

/* Missing metrics dampen the change: such pods count as idle when scaling up, and as using
 * `assumed` when scaling down. */
uint32_t scaling_propose(const struct scaling_load *load, uint32_t current,
                         const struct scaling_spec *spec)
{
    ASSERT(load->target > 0);
    uint64_t count = load->measured_count, used = load->used;
    if (count > 0 && current == 0)
        return limited(divide_up(used, load->target), 0, UINT32_MAX);
    if (count == 0 || is_near(used, count * load->target, spec))
        return current;
    bool more = used > count * load->target;
    if (load->missing_count > 0 || (more && load->unready_count > 0)) {
        count += load->missing_count + (more ? load->unready_count : 0);
        used += more ? 0 : load->missing_count * load->assumed;
        if (is_near(used, count * load->target, spec) || more != (used > count * load->target))
            return current;
    }
    uint64_t needed = divide_up(used, load->target);
    if (more ? needed < current : needed > current)
        return current;
    return limited(needed, 0, UINT32_MAX);
}

bool scaling_awaits_start(struct scaling_history *history, boot_ms_t now_boot_ms, bool is_starting,
                          uint64_t start_ms_max)
{
    const bool was_starting = history->was_starting;
    if (!was_starting)
        history->starting_boot_ms = now_boot_ms;
    history->was_starting = is_starting;
    return (is_starting || was_starting) && now_boot_ms - history->starting_boot_ms < start_ms_max;
}

/* ---- Stabilization */

static void note_proposal(struct scaling_history *history, boot_ms_t now_boot_ms, uint32_t replicas)
{
    history->proposals[history->proposals_next].boot_ms = now_boot_ms;
    history->proposals[history->proposals_next].replicas = replicas;
    history->proposals_next = (history->proposals_next + 1) % SCALING_PROPOSALS_MAX;
    history->proposals_count += history->proposals_count < SCALING_PROPOSALS_MAX;
}

/* Allows a change only if every proposal in the stabilization window supports it. */
static uint32_t stabilize(const struct scaling_history *history, const struct scaling_spec *spec,
                          boot_ms_t now_boot_ms, uint32_t current, uint32_t proposal)
{
    uint32_t least = proposal, most = proposal;
    for (size_t i = 0; i < history->proposals_count; i++) {
        uint64_t ago_ms = now_boot_ms - history->proposals[i].boot_ms;
        uint32_t replicas = history->proposals[i].replicas;
        if (ago_ms < (uint64_t)spec->up.window_seconds * 1000 && replicas < least)
            least = replicas;
        if (ago_ms < (uint64_t)spec->down.window_seconds * 1000 && replicas > most)
            most = replicas;
        if (ago_ms < SCALING_IDLE_MS_MIN && replicas > 0 && most == 0)
            most = 1;
    }
    return current < least ? least : current > most ? most : current;
}

/* ---- Rate limits */

/* Returns the pods added (if `up`) or removed (as a negative number) in the last
 * `period_seconds`. */
static int64_t changed_in(const struct scaling_history *history, boot_ms_t now_boot_ms,
                          uint32_t period_seconds, bool up)
{
    int64_t sum = 0;
    for (size_t i = 0; i < history->changes_count; i++)
        if (now_boot_ms - history->changes[i].boot_ms < (uint64_t)period_seconds * 1000 &&
            (history->changes[i].by > 0) == up)
            sum += history->changes[i].by;
    return sum;
}

/* Returns the replica count that the policy allows, relative to the count at the start of its
 * period. */
static uint64_t reach(const struct scaling_history *history, const struct scaling_policy *policy,
                      boot_ms_t now_boot_ms, uint32_t current, bool up)
{
    int64_t before =
        (int64_t)current - changed_in(history, now_boot_ms, policy->period_seconds, up);
    uint64_t from = before > 0 ? (uint64_t)before : 0;
    uint64_t by = policy->percent ? from * policy->value : policy->value;
    if (up)
        return from + (policy->percent ? divide_up(by, 100) : by);
    by = policy->percent ? divide_up(by, 100) : by;
    return from > by ? from - by : 0;
}

static uint32_t pace(const struct scaling_history *history, const struct scaling_rules *rules,
                     boot_ms_t now_boot_ms, uint32_t current, uint32_t wanted)
{
    bool up = wanted > current;
    uint64_t limit = 0;
    if (rules->disabled)
        return current;
    for (size_t i = 0; i < rules->policies_count; i++) {
        uint64_t reached = reach(history, &rules->policies[i], now_boot_ms, current, up);
        /* By default, choose the highest count when scaling up and the lowest when scaling down.
         * `least` reverses this. */
        bool further = up != rules->least ? reached > limit : reached < limit;
        if (i == 0 || further)
            limit = reached;
    }
    if (rules->policies_count == 0)
        return wanted;
    if (up)
        return limit < current ? current : limited(limit, 0, wanted);
    return limit > current ? current : limited(limit, wanted, UINT32_MAX);
}

static const char *limit_of(const struct scaling_spec *spec, uint32_t needed, uint32_t allowed)
{
    if (needed > allowed)
        return allowed == spec->replicas_max ? "TooManyReplicas" : "ScaleUpLimit";
    if (needed < allowed)
        return allowed == spec->replicas_min ? "TooFewReplicas" : "ScaleDownLimit";
    return NULL;
}

uint32_t scaling_decide(struct scaling_history *history, const struct scaling_spec *spec,
                        boot_ms_t now_boot_ms, uint32_t current, uint32_t proposal)
{
    /* A new coordinator has no history, so seed the history with the current replica count. The
     * same applies after any node has woken the target. */
    if (history->proposals_count == 0 || (history->decided == 0 && current > 0))
        note_proposal(history, now_boot_ms, current);
    const uint32_t needed = stabilize(history, spec, now_boot_ms, current, proposal);
    uint32_t wanted = needed;
    note_proposal(history, now_boot_ms, proposal);
    if (wanted != current)
        wanted =
            pace(history, wanted > current ? &spec->up : &spec->down, now_boot_ms, current, wanted);
    wanted = limited(wanted, spec->replicas_min, spec->replicas_max);
    if (wanted != current) {
        history->changes[history->changes_next].boot_ms = now_boot_ms;
        history->changes[history->changes_next].by = (int64_t)wanted - (int64_t)current;
        history->changes_next = (history->changes_next + 1) % SCALING_CHANGES_MAX;
        history->changes_count += history->changes_count < SCALING_CHANGES_MAX;
    }
    history->decided = wanted;
    history->limit = limit_of(spec, needed, wanted);
    return wanted;
}
