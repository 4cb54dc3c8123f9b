/* Applies this node's --temporary setting to its member record (docs/adr/0327).
 *
 * A temporary node counts toward no majority. If nodes could change the setting freely, those on
 * the small side of a partition could declare themselves permanent, and both sides would act. A
 * node therefore changes its record only while it reaches most voters. A voter then hands over its
 * vote by an ordinary roster change, and counts as permanent until that is done. The last
 * permanent node thus stays permanent. */
#include "base/bytes.h"
#include "shoal/features.h"
#include "shoal/majority.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"
#include "src/core/step/writes/commits.h"

/* Appends why the setting is not in effect, if it is not. */
static void explain_setting(const struct core *core, const struct wire_member *record,
                            struct buf *why)
{
    const bool is_wanted = core->config.self.temporary;
    const struct wire_member *oldest = members_oldest(core);
    if (is_wanted && oldest->schema < CORE_FEATURE_TEMPORARY_NODES)
        buf_printf(why, "--temporary has no effect until node %.*s is upgraded or removed",
                   BYTES_ARGS(oldest->name));
    else if (is_wanted != record->temporary)
        buf_printf(why, "the node stays %s until it reaches a majority of the voters",
                   is_wanted ? "permanent" : "temporary");
    else if (is_wanted && !member_is_temporary(core, record))
        buf_append_text(why, "--temporary has no effect until a permanent node has taken this "
                             "node's vote; a cluster needs at least one permanent node");
}

void temporary_settle(struct core *core)
{
    struct member_view self;
    buf_auto_t why = BUF_INIT;
    const bool is_wanted = core->config.self.temporary;
    if (core->leave.step != LEAVE_NONE || !member_find(core->members, core->node, &self) ||
        (!is_wanted && !self.record->temporary))
        return;
    struct wire_member record = *self.record;
    /* An older agent ignores the flag. It would give this node a vote, and would disagree with the
     * newer agents on who coordinates writes. Stay permanent until all have been upgraded. */
    if (core->oldest_schema < CORE_FEATURE_TEMPORARY_NODES)
        record.temporary = false;
    else if (record.temporary != is_wanted && core_sees_majority(core) && !side_is_minority(core))
        record.temporary = is_wanted;
    if (record.temporary != self.record->temporary) {
        effects_trace(core->effects, "this node is now %s",
                      record.temporary ? "temporary" : "permanent");
        swim_update_self(core, &record);
        coordinator_members_changed(core, record.temporary ? 0 : core->node);
        core->members_changed = true;
        (void)member_find(core->members, core->node, &self);
    }
    if ((is_wanted != member_is_temporary(core, self.record) ||
         is_wanted != self.record->temporary) &&
        swim_start_hold_over(core))
        explain_setting(core, self.record, &why);
    (void)problems_set(core, "SettingPending", PROBLEM_WARNING, buf_text(&why));
}
