/* Voters that seem to be lost may have been replaced while this node was off, paused or cut off. A
 * reset of its outdated roster would supersede that of a working cluster, and discard the leases.
 * The node cannot tell that it has missed a change, so it asks its peers before every reset. */
#include "src/core/step/registers/roster_check.h"

#include "base/bytes.h"
#include "src/core/step/members/members.h"

#define QUERY_MS 100
/* A node that has just joined responds only once it has received and stored a roster. */
#define CHECK_MS 5000

/* A peer normally responds only if its roster is newer, and silence proves nothing. The query
 * therefore names no origin, as if this node had no roster at all. */
boot_ms_t roster_ask_peer(struct core *core, uint64_t node)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_roster_query(&payload, &(struct wire_roster_query){.origin = 0});
    send_to_node(core, node, bytes_of_buf(&payload));
    return core->now.boot_ms + QUERY_MS;
}

void roster_check_begin(struct core *core, struct roster_check *ret_check)
{
    struct member_view live[MEMBER_PICK_MAX];
    *ret_check = (struct roster_check){
        .peers_count = member_pick(core->members, MEMBER_PICK_MAX, 0, NULL, NULL, live),
        .until_boot_ms = core->now.boot_ms + CHECK_MS};
    for (size_t i = 0; i < ret_check->peers_count; i++)
        ret_check->peers[i] = live[i].node;
}

void roster_check_heard(struct roster_check *check, uint64_t node)
{
    for (size_t i = check->peers_count; i-- > 0;)
        if (check->peers[i] == node)
            check->peers[i] = check->peers[--check->peers_count];
}

static void describe_timeout(struct core *core, const struct roster_check *check, struct buf *why)
{
    struct member_view peer;
    buf_append_text(why, "the voters may have been replaced, ");
    if (check->peers_count == 0) {
        buf_append_text(why, "because this node was paused. Try again");
        return;
    }
    buf_append_text(why, "and node ");
    if (member_find(core->members, check->peers[0], &peer))
        buf_append_bytes(why, peer.record->name);
    buf_append_text(why, " has not said which ones it knows. Try again. If this lasts, power that "
                         "node off");
}

enum roster_check_outcome roster_check_continue(struct core *core, struct roster_check *check,
                                                struct buf *why)
{
    /* A node that was paused reads responses that are as old as the pause, so the deadline applies
     * even if every peer has responded. */
    if (core->now.boot_ms >= check->until_boot_ms) {
        describe_timeout(core, check, why);
        return ROSTER_CHECK_FAILED;
    }
    if (check->peers_count == 0)
        return ROSTER_CHECK_DONE;
    if (core->now.boot_ms >= check->query_boot_ms)
        for (size_t i = 0; i < check->peers_count; i++)
            check->query_boot_ms = roster_ask_peer(core, check->peers[i]);
    return ROSTER_CHECK_RUNNING;
}
