/* Decides whether this node is on the smaller side of a partition, and since when it has been on
 * its current side. A node that has lost most peers is probably the one that is disconnected, so
 * the controllers delay its failovers (controllers/failover/silent_node_wait_rules.c). */
#include "src/core/step/members/side.h"

#include "base/minmax.h"
#include "shoal/majority.h"
#include "src/core/step/members/majority.h"
#include "src/core/step/members/members.h"

/* How long a node stays in `SIDE_RETURNING` at most. After a partition, its peers come back one by
 * one, and it contacts all of them within this time. No timer is set for the end, because probes
 * cause several steps per second anyway. */
#define RETURN_MS 10000
/* A matching digest shows that a returning node has caught up, but not within this time of its
 * return. The digest may have waited in a socket since before the node's pause. */
#define QUEUED_MS 500

/* Returns true if `count` nodes are fewer than half of the permanent ones. Nodes that were replaced
 * but never removed stay in the member list as dead, and could outnumber the live ones, so that a
 * healthy cluster would take itself for a minority. Members that have long been dead are therefore
 * left out. That applies only while this node reaches most voters, or both sides of a long
 * partition would come to count as the majority. */
static bool is_under_half(const struct core *core, size_t count)
{
    return count * 2 < core->permanent_count &&
           (count * 2 + core->side.long_dead_count < core->permanent_count ||
            majority_is_lost(core));
}

/* Returns the number of permanent members that are live, or whose agent is only restarting. The
 * silence of those is no sign of a partition. */
static size_t count_live_permanent(const struct core *core)
{
    const size_t count = member_live_count(core->members);
    return count - min_u64(count, core->live_temporary_count) + core->side.restarting_count;
}

static size_t count_suspected_permanent(const struct core *core)
{
    struct member_stats stats;
    size_t count = 0;
    member_stats(core->members, &stats);
    if (stats.suspect_count == 0 || core->live_temporary_count == 0)
        return stats.suspect_count;
    for (size_t i = 0; i < member_count(core->members); i++) {
        enum member_status status;
        const struct wire_member *record = member_record_at(core->members, i, &status);
        count += status == MEMBER_SUSPECT && !member_is_temporary(core, record);
    }
    return count;
}

/* Suspects count as lost here. An isolated node declares its peers dead one after the other. If the
 * remaining suspects counted as live, it would replace the pods of the first dead peers before it
 * noticed that it is the one that is cut off. */
bool side_is_minority(const struct core *core)
{
    const size_t count = count_live_permanent(core);
    return core->side.state != SIDE_MAJORITY ||
           is_under_half(core, count - min_u64(count, count_suspected_permanent(core)));
}

bool side_is_at_most_half(const struct core *core)
{
    return count_live_permanent(core) * 2 <= core->permanent_count;
}

static void enter_side(struct core *core, enum side_state state, size_t reachable_count)
{
    core->side.state = state;
    core->side.since_boot_ms = core->now.boot_ms;
    member_set_listening(core->members, state != SIDE_MINORITY);
    if (state == SIDE_RETURNING)
        member_review_absences(core->members);
    core->candidates_stale = true; /* For `death_boot_ms`. */
    core->absences.refresh_boot_ms = core->now.boot_ms;
    effects_trace(core->effects, "%zu of %zu %snodes are reachable: failover %s", reachable_count,
                  core->permanent_count, core_has_temporary_nodes(core) ? "permanent " : "",
                  state == SIDE_MINORITY ? "is limited to Deployments" : "resumes");
    if (state == SIDE_MINORITY)
        effects_mark_warning(core->effects);
}

static void follow_members(struct core *core, const struct wire_member *self)
{
    struct side *side = &core->side;
    /* A node that can receive but not send keeps hearing from its peers, and is slow to declare
     * them dead. If none of them acknowledges its pings, it counts only itself. */
    const size_t count = member_is_unheard(core->members) ? !member_is_temporary(core, self)
                                                          : count_live_permanent(core);
    if (is_under_half(core, count)) {
        if (side->state != SIDE_MINORITY)
            enter_side(core, SIDE_MINORITY, count);
    } else if (core->expected_count == 1) {
        member_set_listening(core->members, true);
        side->state = SIDE_MAJORITY;
        side->lacks_assignments = false;
    } else if (side->state == SIDE_MINORITY ||
               (side->lacks_assignments && core->candidates_count > 1)) {
        enter_side(core, SIDE_RETURNING, count);
        side->lacks_assignments = false;
    } else if (core->now.boot_ms >= side->since_boot_ms + RETURN_MS) {
        side->state = SIDE_MAJORITY;
    }
}

/* Treats a long pause of this process like a partition that has just healed. A node that was frozen
 * or suspended has declared no peer dead, but the others have acted without it, so its view is just
 * as outdated. */
static void notice_pause(struct core *core)
{
    struct side *side = &core->side;
    const uint64_t gaps = member_gaps(core->members);
    if (gaps != side->gaps && core->now.boot_ms >= side->step_boot_ms + SIDE_PAUSE_MS) {
        control_note_sleep(core->control, core->now.boot_ms - side->step_boot_ms);
        if (side->state != SIDE_MINORITY && core->expected_count > 1)
            enter_side(core, SIDE_RETURNING, count_live_permanent(core));
    }
    side->gaps = gaps;
    side->step_boot_ms = core->now.boot_ms;
}

void side_settle(struct core *core)
{
    struct side *side = &core->side;
    struct member_view self;
    notice_pause(core);
    if (!swim_may_heal(core) || !member_find(core->members, core->node, &self))
        return;
    swim_refresh_candidates(core);
    follow_members(core, self.record);
    const bool is_minority = side_is_minority(core);
    core->members_changed |=
        is_minority != side->was_minority || self.record->incarnation != side->incarnation;
    side->was_minority = is_minority;
    side->incarnation = self.record->incarnation;
}

void side_note_equal_digest(struct core *core)
{
    if (core->side.state == SIDE_RETURNING &&
        core->now.boot_ms >= core->side.since_boot_ms + QUEUED_MS &&
        member_live_count(core->members) >= core->expected_count)
        core->side.state = SIDE_MAJORITY;
}
