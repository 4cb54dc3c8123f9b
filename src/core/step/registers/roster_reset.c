/* Decides whether the voters may be reset after most of them were lost, and advises the
 * administrator to do so.
 *
 * Voters that start without hearing of a reset still have their roster, and a majority of them
 * grants leases. Unless there is only one (sole_voter.h), the administrator must prevent that
 * (docs/adr/0190). A reset may also lose the record of a lease that a node which is cut off still
 * relies on (docs/adr/0307). */
#include "src/core/step/registers/roster_reset.h"

#include <inttypes.h>
#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "shoal/majority.h"
#include "shoal/problems.h"
#include "src/core/step/members/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/registers/voters.h"
#include "src/core/step/replication/damaged_voter.h"

/* Longer lists of names do not fit in a node's problem. */
#define ADVISED_NAMES_BYTES_MAX 63

static bool names_voter(struct bytes list, const char *name)
{
    for (size_t begin = 0, end = 0; begin < list.size_bytes; begin = ++end) {
        while (end < list.size_bytes && list.data[end] != ',')
            end++;
        if (bytes_equal_string((struct bytes){list.data + begin, end - begin}, name))
            return true;
    }
    return false;
}

/* Appends the node's name if it could miss the reset and later return with the old roster. That
 * excludes a node that is up, which learns of the reset, and one that was reinstalled, which has
 * lost its state. */
static void name_if_absent(const struct core *core, uint64_t voter, struct buf *name)
{
    struct member_view view;
    const bool is_known = member_find(core->members, voter, &view) && view.record != NULL;
    if (is_known &&
        (view.self || view.status == MEMBER_ALIVE || swim_has_successor(core, &view, 0)))
        return;
    if (is_known && view.record->name.size_bytes > 0)
        buf_append_bytes(name, view.record->name);
    else
        buf_printf(name, "%016" PRIx64, voter);
}

/* Returns true if a node that went silent at `since_boot_ms` may still rely on a lease of the
 * greatest possible length. */
static bool may_lease_last(const struct core *core, boot_ms_t since_boot_ms)
{
    return core->now.boot_ms <
           max_u64(since_boot_ms, core->start_boot_ms) + lease_expired_ms(REGISTER_LEASE_MS_MAX);
}

/* Appends the absent nodes that are not voters. They matter because they may hold a lease that the
 * reset forgets. Returns true if `off` names all of them. */
static bool name_holders(const struct core *core, struct bytes off, struct buf *names)
{
    bool are_off = true;
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view;
        buf_auto_t name = BUF_INIT;
        member_at(core->members, i, &view);
        if (!register_roster_has(registers_roster(core->registers), view.node) &&
            (view.status != MEMBER_LEFT ||
             (removals_lists(core, view.node) && may_lease_last(core, view.since_boot_ms))))
            name_if_absent(core, view.node, &name);
        if (name.size_bytes == 0)
            continue;
        are_off = are_off && names_voter(off, buf_text(&name));
        buf_printf(names, "%s%s", names->size_bytes > 0 ? "," : "", buf_text(&name));
    }
    return are_off;
}

/* Appends the names of the nodes that must be off for a reset to be safe. Returns true if `off`
 * lacks one of them. No length of silence replaces that confirmation, because the nodes may have
 * been granting and extending leases behind a partition all along. */
static bool needs_confirmation(const struct core *core, struct bytes off, struct buf *names)
{
    const struct register_roster *roster = registers_roster(core->registers);
    struct register_quorum quorum;
    bool are_off = true;
    if (core->sole_voter.state == SOLE_VOTER_WAITING && core->sole_voter.peer != 0) {
        name_if_absent(core, core->sole_voter.peer, names); /* The peer may have taken over. */
        return names->size_bytes > 0 && !names_voter(off, buf_text(names));
    }
    register_quorum_of(roster, false, &quorum);
    for (size_t i = 0; i < quorum.targets_count; i++) {
        buf_auto_t name = BUF_INIT;
        name_if_absent(core, quorum.targets[i], &name);
        if (name.size_bytes == 0)
            continue;
        are_off = are_off && names_voter(off, buf_text(&name));
        buf_printf(names, "%s%s", names->size_bytes > 0 ? "," : "", buf_text(&name));
    }
    return !name_holders(core, off, names) || !are_off;
}

/* Returns true if most voters appear to be running, which rules out a reset. They may be working,
 * or be behind a partition that this node has only begun to notice. A node that is the only voter
 * does not count itself, because its reset discards no other node's votes. */
static bool are_most_voters_running(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    size_t count = 0;
    for (size_t i = 0; i < roster->voters_count; i++) {
        struct member_view view;
        count += member_find(core->members, roster->voters[i], &view) &&
                 (!view.self || roster->voters_count > 1) && view.status == MEMBER_ALIVE &&
                 !damage_has_lost_votes(core, view.node);
    }
    return 2 * count > roster->voters_count;
}

bool roster_reset_is_safe(const struct core *core, struct bytes off, struct buf *why)
{
    buf_auto_t names = BUF_INIT;
    if (are_most_voters_running(core)) {
        buf_append_text(why, "most voters are running, and a reset would discard their leases. If "
                             "they have just failed, try again when `shoal status` shows that. "
                             "Power off a voter that runs but does not work");
        return false;
    }
    if (!needs_confirmation(core, off, &names))
        return true;
    buf_printf(why, "a takeover needs all of these nodes to be powered off: %s", buf_text(&names));
    return false;
}

/* Appends the nodes that a takeover replaces although it is safe without them: voters that were
 * reinstalled, or else the peers for which the only voter waits. */
static void name_replaced(const struct core *core, struct buf *names)
{
    const struct register_roster *roster = registers_roster(core->registers);
    const bool lacks_voters = roster->epoch != 0 && core->sole_voter.state != SOLE_VOTER_WAITING;
    MEMBERS_FOREACH (view, core->members) {
        if (view.self || view.status == MEMBER_ALIVE ||
            (lacks_voters ? !register_roster_has(roster, view.node) : view.status == MEMBER_LEFT))
            continue;
        buf_append_text(names, names->size_bytes > 0 ? "," : "");
        if (view.status != MEMBER_LEFT && view.record->name.size_bytes > 0)
            buf_append_bytes(names, view.record->name);
        else
            buf_printf(names, "%016" PRIx64, view.node);
    }
}

/* Returns true if the cluster needs a reset to work again. Usually writes then fail too. But a
 * voter whose disk has lost only its votes can still confirm writes, although it grants no lease,
 * so that case is checked separately. */
static bool lacks_majority(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    bool is_impaired = majority_rejects_writes(core);
    for (size_t i = 0; i < roster->voters_count; i++)
        is_impaired = is_impaired || damage_has_lost_votes(core, roster->voters[i]);
    return is_impaired && !voters_have_majority(core, 0);
}

bool core_needs_takeover(const struct core *core, struct buf *names)
{
    if (registers_roster(core->registers)->epoch == 0 ? member_live_count(core->members) > 1
                                                      : !lacks_majority(core))
        return false;
    (void)needs_confirmation(core, (struct bytes){.data = NULL}, names);
    if (names->size_bytes == 0)
        name_replaced(core, names);
    for (size_t i = 0; i < names->size_bytes; i++)
        if (names->data[i] == ',')
            names->data[i] = ' ';
    return names->size_bytes > 0;
}

bool core_is_locked_out(const struct core *core)
{
    return core_problem(core, CORE_PROBLEM_LOCKED_OUT).message[0] != '\0';
}

void roster_reset_advise(const struct core *core, struct buf *message)
{
    buf_auto_t names = BUF_INIT;
    if (core_is_locked_out(core))
        buf_append_text(message, ". This node needs a new token; see `shoal status`");
    if (core_is_locked_out(core) || !core_needs_takeover(core, &names))
        return;
    /* If the list is too long, show one name. The command then prints the others. */
    const size_t shown_bytes = names.size_bytes <= ADVISED_NAMES_BYTES_MAX
                                   ? names.size_bytes
                                   : strcspn(buf_text(&names), " ");
    buf_printf(message, ". %s `shoal node remove %.*s`",
               core->sole_voter.state == SOLE_VOTER_WAITING
                   ? "This voter waits for its peer, which may have taken over. If that is off, run"
                   : "They may be running. If lost, power them off and take over with",
               (int)shown_bytes, buf_text(&names));
}

void roster_reset_announce(struct core *core, uint64_t node)
{
    const struct register_roster *roster = registers_roster(core->registers);
    if (roster->resets == 0 || !register_roster_is_voter(roster, core->node))
        return;
    const struct wire_roster wire = register_roster_to_wire(roster);
    buf_auto_t payload = BUF_INIT;
    wire_put_roster(&payload, &wire);
    send_to_node(core, node, bytes_of_buf(&payload));
}

int core_require_majority(const struct core *core, struct error *error)
{
    buf_auto_t advice = BUF_INIT;
    if (!majority_rejects_writes(core))
        return 0;
    roster_reset_advise(core, &advice);
    return error_set(
        error, ERROR_UNAVAILABLE,
        "this node does not reach a majority of the voters, so it accepts only a plain "
        "apply, and none that changes a role, a binding, a token, a terminating object or a Job "
        "without retries; use another node, or bring the voters back%s",
        buf_text(&advice));
}
