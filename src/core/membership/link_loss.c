/* Finds the links that work, but keep losing packets (proto/gossip.md 2.4). The member at the other
 * end stays alive, but requests to its pods would be slow, so the caller avoids them.
 *
 * A link is judged by a decaying penalty, as a flapping route is (RFC 2439). Each run of
 * consecutive lost pings adds to the penalty when an ack ends it. A run counts once however long it
 * is, so that one outage or one restart never reaches the threshold. If the pings were only
 * delayed, their acks arrive later and take the penalty back, so a slow member does not reach it
 * either. */
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* Each ack that arrives in time subtracts 1, so it takes six of them to make up for one run. A link
 * is lossy from the threshold until its penalty is back at 0, which keeps it from alternating. */
#define PENALTY_PER_RUN   6
#define PENALTY_THRESHOLD 30
#define PENALTY_MAX       42

static void set_lossy(struct entry *entry, bool is_lossy, struct member_output *output)
{
    if (entry->peer->is_lossy != is_lossy)
        (void)output_add(output, MEMBER_LOSS_CHANGED, entry_node(entry));
    entry->peer->is_lossy = is_lossy;
}

void link_loss_note_ack(struct entry *entry, struct member_output *output)
{
    struct peer *peer = entry_peer(entry);
    if (!member_status_is_live(entry->status))
        return;
    /* With one unanswered ping, this ack is in time. With several, it ends a run of losses. With
     * none, another ack has come first, so this one is late and its ping was not lost after all. */
    const uint64_t relief = peer->unanswered_count == 0 ? PENALTY_PER_RUN : 1;
    peer->loss_penalty = (uint8_t)(peer->unanswered_count > 1
                                       ? min_u64(peer->loss_penalty + PENALTY_PER_RUN, PENALTY_MAX)
                                       : peer->loss_penalty - min_u64(peer->loss_penalty, relief));
    set_lossy(entry, peer->loss_penalty >= (peer->is_lossy ? 1 : PENALTY_THRESHOLD), output);
}

void link_loss_forget(struct entry *entry, struct member_output *output)
{
    entry_peer(entry)->loss_penalty = 0;
    set_lossy(entry, false, output);
}
