/* Passes anti-entropy messages to the store, and paces transfers (proto/state.md 6.8).
 *
 * A node that lacks many records fetches them in a *transfer*: a series of *pages* from one peer,
 * the *source*. Fetching from several peers at once would bring the same records several times, and
 * fetching faster than the disk writes would fill the memory. A transfer therefore has one source
 * and one outstanding page, and requests a page only when the last but one is on disk. */
#include "base/bytes.h"
#include "base/minmax.h"
#include "shoal/durability.h"
#include "shoal/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/problems.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/replication/replication.h"

/* The bounds of the time to wait for a page. They are generous, because waiting for a lost page
 * only costs time, whereas requesting a slow page again adds to the load of a link that is already
 * slow. */
#define PAGE_PATIENCE_MIN_MS 10000
#define PAGE_PATIENCE_MAX_MS 60000
/* A node counts as *behind*, and tells its peers that it lacks the state, once a transfer has
 * lasted this long. If the transfer fails, the node stays behind for the same time. */
#define BEHIND_MS 2000
/* It is also behind after this many full pages. */
#define BEHIND_PAGES 4
/* The failure of a stream may be reported this long after its message was sent (`is_page_lost`). */
#define STALE_FAILURE_MS 3000

static void begin_transfer(struct core *core, uint64_t node)
{
    struct transfer_pace *transfer = &core->transfer;
    struct member_view view;
    transfer->source = node;
    transfer->full_pages_count = 0;
    transfer->has_stream_failed = false;
    transfer->generation = member_find(core->members, node, &view) ? view.record->generation : 0;
    transfer->changed_boot_ms = core->now.boot_ms;
    if (transfer->older_sequence <= core->persisted_sequence)
        transfer->waiting_boot_ms = core->now.boot_ms;
}

static void end_transfer(struct core *core, bool has_failed)
{
    struct transfer_pace *transfer = &core->transfer;
    store_transfer_end(core->store);
    transfer->is_unfinished =
        has_failed || (transfer->is_unfinished && !peer_has_state(core, transfer->source));
    transfer->source = 0;
    transfer->is_behind = transfer->is_behind && has_failed;
    transfer->changed_boot_ms = core->now.boot_ms;
    rounds_hurry(core);
}

static void note_page(struct core *core, bool is_full)
{
    struct transfer_pace *transfer = &core->transfer;
    transfer->is_behind |= is_full && ++transfer->full_pages_count >= BEHIND_PAGES;
    transfer->has_stream_failed = false;
    transfer->slack_ms = 4 * (core->now.boot_ms - transfer->waiting_boot_ms);
    transfer->waiting_boot_ms = core->now.boot_ms;
    if (core->persist_sequence == transfer->settled_sequence)
        return; /* The page had nothing to write. */
    transfer->older_sequence = transfer->newer_sequence;
    transfer->newer_sequence = core->persist_sequence;
}

/* Returns true if the transfer should end because it is the source that lacks records: the source
 * is receiving a transfer itself, and its page has brought nothing new. The store would not notice
 * under constant writes, because it cannot tell the records of a page from those that gossip
 * delivered meanwhile. It would then list all its records to a node that has nothing to add. */
static bool is_source_behind(const struct core *core, const struct wire_digest *page_end)
{
    return page_end->busy && !page_end->more &&
           core->records_learned == core->transfer.settled_learned;
}

static void run_exchange(struct core *core, uint64_t node, const struct address *address,
                         const struct wire_message *message)
{
    buf_auto_t datagram = BUF_INIT, stream = BUF_INIT;
    const enum store_transfer_state before = store_transfer_state(core->store);
    (void)store_anti_entropy(core->store, core->now, message, &datagram, &stream);
    if (datagram.size_bytes > 0)
        path_send(core, node, address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&datagram));
    if (stream.size_bytes > 0)
        path_send(core, node, address, MEMBER_VIA_STREAM, bytes_of_buf(&stream));
    const enum store_transfer_state after = store_transfer_state(core->store);
    if (after == before)
        return;
    if (before == STORE_TRANSFER_NONE)
        begin_transfer(core, node);
    if (before == STORE_TRANSFER_WAITING)
        note_page(core, message->as.digest.more);
    const bool is_over =
        after == STORE_TRANSFER_NONE ||
        (before == STORE_TRANSFER_WAITING && is_source_behind(core, &message->as.digest));
    core->transfer.was_completed |= is_over;
    core->transfer.is_stalled &= !is_over;
    if (is_over)
        end_transfer(core, false);
    else if (before == STORE_TRANSFER_WAITING && core->lacks_state &&
             !peer_lacks_state(core, core->node))
        core->status_unpublished = true; /* Tell peers now that this node lacks the state. */
}

static void note_digest(struct core *core, uint64_t node, const struct address *address,
                        const struct wire_digest *digest)
{
    damage_take_reply(core, node, digest);
    bootstrap_take_reply(core, node, digest);
    core->differs = digest->root != store_digest(core->store, NULL);
    core->synced = core->synced || (!core->differs && !core->bootstrap.pending);
    core->is_joining = core->is_joining && core->differs;
    core->transfer.is_stalled &= core->differs;
    if (core->transfer.is_unfinished && !core->differs && peer_has_state(core, node))
        core->transfer.is_unfinished = false;
    if (!core->differs)
        side_note_equal_digest(core);
    digests_note(core, node, !core->differs);
    if (core->transfer.source == 0 && !bootstrap_lacks_records(core))
        archive_take_digest(core, node, address, digest);
}

/* Returns true if this node probably lacks much of the state. It then starts a transfer without
 * waiting for a truncated response, because the rounds until then would overlap. */
static bool expects_transfer(const struct core *core)
{
    struct store_stats store;
    store_stats(core->store, &store);
    return core->bootstrap.pending || core->transfer.is_behind || core->transfer.is_unfinished ||
           (!core->synced && store.encoded_bytes > BEHIND_PAGES * STORE_RESPONSE_BYTES_MAX);
}

void transfers_take(struct core *core, uint64_t node, const struct address *address,
                    const struct wire_message *message)
{
    const struct transfer_pace *transfer = &core->transfer;
    const bool is_other = transfer->source != 0 && node != transfer->source;
    if (message->type != WIRE_MESSAGE_DIGEST) {
        if (!is_other || message->type != WIRE_MESSAGE_LEAVES)
            run_exchange(core, node, address, message);
        return;
    }
    struct wire_message copy = *message;
    struct wire_digest *digest = &copy.as.digest;
    if (core->bootstrap.pending && !digest->reply)
        return; /* Only a reply proves that the peer is synchronized. */
    digest->more |= digest->page == 0 && expects_transfer(core);
    if (!is_other)
        run_exchange(core, node, address, &copy);
    note_digest(core, node, address, digest);
}

/* Returns true if a failed stream to the source means that the outstanding page is lost. The
 * network fault that ended one transfer also makes other streams fail, such as path probes, and
 * those failures may be reported after the next transfer has begun. If each ended that transfer, a
 * page would be sent again each time. After a failed transfer, a failure therefore counts only if
 * `STALE_FAILURE_MS` has passed and no page has followed it. */
static bool is_page_lost(const struct core *core)
{
    const struct transfer_pace *transfer = &core->transfer;
    return transfer->has_stream_failed &&
           (!transfer->is_unfinished ||
            core->now.boot_ms >= transfer->changed_boot_ms + STALE_FAILURE_MS);
}

void transfers_stream_failed(struct core *core, uint64_t node)
{
    if (node == 0 || node != core->transfer.source)
        return;
    core->transfer.has_stream_failed = true;
    if (is_page_lost(core))
        end_transfer(core, true);
}

static uint64_t page_patience_ms(const struct transfer_pace *transfer)
{
    return min_u64(PAGE_PATIENCE_MIN_MS + transfer->slack_ms, PAGE_PATIENCE_MAX_MS);
}

static void continue_transfer(struct core *core)
{
    struct transfer_pace *transfer = &core->transfer;
    struct member_view view;
    const bool is_ready = store_transfer_state(core->store) == STORE_TRANSFER_READY;
    if (!member_find(core->members, transfer->source, &view) || !is_live_status(view.status) ||
        view.record->generation != transfer->generation || is_page_lost(core)) {
        end_transfer(core, true);
    } else if (is_ready && transfer->older_sequence <= core->persisted_sequence) {
        buf_auto_t request = BUF_INIT;
        const struct address address = swim_address_of(&view.record->address);
        store_transfer_request(core->store, &request);
        path_send(core, view.node, &address, MEMBER_VIA_STREAM, bytes_of_buf(&request));
        transfer->waiting_boot_ms = core->now.boot_ms;
    } else if (core->now.boot_ms >= transfer->waiting_boot_ms + page_patience_ms(transfer)) {
        /* The wait was too long. If it was for a page, the transfer has failed, and the next one
         * waits longer. If it was for this node's disk, a new transfer would not help. The node
         * then reports a stall, and relies on ordinary exchanges to stay as current as it can. */
        if (!is_ready)
            transfer->slack_ms = page_patience_ms(transfer);
        transfer->is_stalled |= is_ready;
        end_transfer(core, !is_ready);
    }
}

static bool has_possible_source(const struct core *core)
{
    MEMBERS_FOREACH (view, core->members)
        if (!view.self && is_live_status(view.status) && !peer_lacks_state(core, view.node))
            return true;
    return false;
}

/* Publishes or clears the problem that this node's disk has stalled a transfer. A matching digest
 * clears it, but under constant writes digests may never match. It is therefore also cleared once
 * the disk has caught up and no transfer has been needed for some time. */
static void report_stall(struct core *core)
{
    struct transfer_pace *transfer = &core->transfer;
    if (transfer->source == 0 && transfer->older_sequence <= core->persisted_sequence &&
        core->now.boot_ms >= transfer->changed_boot_ms + PAGE_PATIENCE_MIN_MS)
        transfer->is_stalled = false;
    if (transfer->is_stalled == transfer->is_stall_reported)
        return;
    transfer->is_stall_reported = transfer->is_stalled;
    problems_set(core, "StateOutdated", PROBLEM_ERROR,
                 transfer->is_stalled
                     ? "this node is behind its peers and serves outdated objects, "
                       "because writes to its disk fail or hang"
                     : NULL);
}

bool core_is_behind(const struct core *core)
{
    const struct transfer_pace *transfer = &core->transfer;
    return (core->bootstrap.pending && !core_awaits_administrator(core)) || transfer->is_behind ||
           transfer->is_unfinished || transfer->is_stalled ||
           (transfer->source != 0 && !core->synced);
}

void transfers_settle(struct core *core)
{
    struct transfer_pace *transfer = &core->transfer;
    if (core->now.boot_ms >= transfer->changed_boot_ms + BEHIND_MS)
        transfer->is_behind = transfer->source != 0;
    if (transfer->source != 0)
        continue_transfer(core);
    report_stall(core);
    transfer->settled_sequence = core->persist_sequence;
    transfer->settled_learned = core->records_learned;
    transfer->is_unfinished = transfer->is_unfinished && has_possible_source(core);
    const bool lacks_state = transfer->is_behind || transfer->is_unfinished ||
                             core->bootstrap.pending ||
                             core->bootstrap.sequence > core->persisted_sequence;
    if (lacks_state == core->lacks_state)
        return;
    core->lacks_state = lacks_state;
    if (!lacks_state && !peer_lacks_state(core, core->node))
        return; /* No status has said that this node lacks the state. */
    core->status_unpublished = true;
    rounds_hurry(core); /* Peers withhold large records until they see the new status. */
}
