/* Finds the links that work, but keep losing packets (proto/gossip.md 2.4).
 *
 * A link is judged by a decaying penalty, as a flapping route is (RFC 2439). A run of lost pings
 * counts once however long it is, so that one outage or one restart never reaches the threshold.
 * A late ack takes the penalty back, so that a slow member does not either. */
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* Each ack in time takes away 1, so the penalty grows if more than one ping in seven is lost. */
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
