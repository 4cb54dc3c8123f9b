/* Voters that start without hearing of a reset still have their roster, and a majority of them
 * grants leases. No protocol can prevent that, so the administrator must (docs/adr/0190). */
#include "roster_reset.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "core_internal.h"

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

/* Appends the voter's name if it may miss the reset and return. One that is up hears of it, and one
 * that was reinstalled has lost its state. */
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

bool roster_reset_is_safe(const struct core *core, struct bytes off, struct buf *why)
{
    const struct register_roster *roster = registers_roster(core->registers);
    struct register_quorum quorum;
    buf_auto_t names = BUF_INIT;
    uint32_t absent = 0;
    bool are_off = true;
    if (roster->epoch == 0)
        return true;
    register_quorum_of(roster, false, &quorum);
    for (size_t i = 0; i < quorum.targets_count; i++) {
        buf_auto_t name = BUF_INIT;
        name_if_absent(core, quorum.targets[i], &name);
        if (name.size_bytes == 0)
            continue;
        absent |= register_quorum_bit(&quorum, quorum.targets[i]);
        are_off = are_off && names_voter(off, buf_text(&name));
        buf_printf(&names, "%s%s", names.size_bytes > 0 ? "," : "", buf_text(&name));
    }
    /* In a joint roster, a majority of the old voters alone can return to the old roster. */
    if (are_off || 2 * register_quorum_count(absent & quorum.voters_mask) <= roster->voters_count)
        return true;
    buf_printf(why,
               "the voters that are down (%s) would grant leases again if they started without "
               "reaching this node, and a volume or StatefulSet could have two writers. Power them "
               "off for good, or remove their state.mdb before they start. Then confirm that with "
               "--off-for-good=%s",
               buf_text(&names), buf_text(&names));
    return false;
}
