/* Exchanges the full member lists of two nodes over a stream (push_pull; proto/gossip.md 6). This
 * repairs whatever gossip has missed, and gives a joining node its first list.
 *
 * An exchange takes place at each start, after a partition, and when two nodes keep disagreeing.
 * Unlike in memberlist, there is no periodic exchange. Pings and acks carry the *view hash*, a hash
 * of the live members with their generations and incarnations, so a lost update is noticed within
 * about two periods, and nodes that agree exchange nothing. */
#include "base/backoff.h"
#include "src/core/membership/table.h"

/* Maximum size of an exchange, safely below the stream message limit. A larger list takes several
 * exchanges. */
#define EXCHANGE_BYTES_MAX ((size_t)3 << 20)

/* Returns true if a push_pull includes the member. A member of unknown status is omitted, because
 * this node has never heard from it. Nodes could otherwise keep passing around the record of a
 * member that no longer exists. */
static bool is_exchanged(const struct entry *entry)
{
    return entry->status != MEMBER_UNKNOWN;
}

static size_t count_exchanged(const struct member_table *table)
{
    return table->roster.by_id.count - table->roster.count_of[MEMBER_UNKNOWN];
}

/* Appends this node's record, and then members in node ID order from `first`, wrapping around,
 * until the message is full. The caller chooses `first` at random, so that repeated exchanges cover
 * a list that is too long for one. */
static void put_members(struct member_table *table, size_t first, struct buf *buf)
{
    size_t count = table->roster.by_id.count;
    send_put_self(table, buf);
    for (size_t i = 0; i < count && buf->size_bytes < EXCHANGE_BYTES_MAX; i++) {
        uint32_t slot = table->roster.by_id.items[(first + i) % count];
        const struct entry *entry = roster_at(&table->roster, slot);
        if (slot == table->roster.self || !is_exchanged(entry))
            continue;
        wire_put_member(buf, &entry->record->value);
        (void)accuse_put(table, slot, buf);
    }
}

static void send_push_pull(struct member_table *table, uint64_t node, const struct address *address,
                           bool reply, struct member_output *output)
{
    struct wire_push_pull push_pull = {
        .reply = reply,
        .join = !reply && roster_live_count(&table->roster) == 1,
        .members_count = (uint32_t)count_exchanged(table),
    };
    struct buf *buf = send_begin(table);
    wire_put_push_pull(buf, &push_pull);
    put_members(table, prng_below(&table->prng, table->roster.by_id.count), buf);
    send_message(table, node, address, MEMBER_VIA_STREAM, buf, false, output);
    /* The buffer can reach a megabyte in a large cluster, so release it. */
    buf_fini(buf);
    table->stats.push_pulls++;
}

void exchange_start(struct member_table *table, uint64_t node, const struct address *address,
                    struct member_output *output)
{
    send_push_pull(table, node, address, false, output);
}

/* Asks the caller to run anti-entropy with the other node of an exchange, because nodes that
 * disagree on the members have probably missed other updates too. A joining node is not live yet at
 * this point, so its request is kept until `change_alive`. */
static void sync_with(struct member_table *table, uint64_t node, struct member_output *output)
{
    if (member_is_live(table, node))
        (void)output_add(output, MEMBER_SYNC_WITH, node);
    else
        table->sync_with = node;
}

/* Handles the message that opens an exchange or its reply. The records and accusations follow it as
 * ordinary messages, so the sender's own record has not been processed yet. */
enum member_verdict exchange_receive(struct member_table *table, uint64_t from_node,
                                     const struct address *from_address,
                                     const struct wire_push_pull *push_pull,
                                     struct member_output *output)
{
    if (table->left)
        return MEMBER_NOT_FOR_US;
    table->has_exchanged = true;
    sync_with(table, from_node, output);
    if (push_pull->reply)
        return MEMBER_OK;
    if (roster_find(&table->roster, from_node) == SLOT_NONE)
        table->reply_to = from_node; /* Reply when the sender's record arrives. */
    else
        send_push_pull(table, from_node, from_address, true, output);
    return MEMBER_OK;
}

void exchange_record_arrived(struct member_table *table, uint64_t node,
                             struct member_output *output)
{
    uint32_t slot = roster_find(&table->roster, node);
    if (table->reply_to != node || slot == SLOT_NONE)
        return;
    table->reply_to = 0;
    struct address address = record_address(roster_at(&table->roster, slot)->record);
    send_push_pull(table, node, &address, true, output);
}

/* Compares a peer's view hash with this node's, and starts an exchange if peers have reported a
 * different one for a whole period. Shorter differences are just updates in flight. Nodes that
 * cannot all reach each other may never agree, so the interval between exchanges doubles until a
 * hash matches, up to a limit that grows with the cluster. */
void exchange_compare(struct member_table *table, uint32_t slot, uint64_t view,
                      struct member_output *output)
{
    if (view == 0)
        return;
    if (view == table->roster.view_hash) {
        table->differs_since_ms = PROTOCOL_MS_NEVER;
        table->exchange_gap_ms = table->timing.push_pull_min_ms;
        return;
    }
    if (table->differs_since_ms == PROTOCOL_MS_NEVER)
        table->differs_since_ms = table->now_ms;
    if (table->now_ms - table->differs_since_ms < table->timing.period_ms ||
        table->now_ms < table->exchange_due_ms)
        return;
    uint64_t thousands = table->roster.by_id.count / 1000 + 1;
    table->exchange_due_ms = table->now_ms + table->exchange_gap_ms +
                             prng_below(&table->prng, table->exchange_gap_ms / 2 + 1);
    table->exchange_gap_ms =
        (uint32_t)backoff_next_ms(table->exchange_gap_ms, table->timing.push_pull_min_ms,
                                  table->timing.push_pull_max_ms * thousands);
    const struct entry *entry = roster_at(&table->roster, slot);
    struct address address = record_address(entry->record);
    exchange_start(table, entry_node(entry), &address, output);
}
