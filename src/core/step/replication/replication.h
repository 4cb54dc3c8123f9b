/* The interface of replication/: gossip, anti-entropy and clocks. */
#ifndef SHOAL_STEP_REPLICATION_REPLICATION_H
#define SHOAL_STEP_REPLICATION_REPLICATION_H

#include "src/core/step/core_internal.h"

/* Anti-entropy timing. The STORM and FAST periods apply while state is known to differ. After
 * SYNC_ASSUMED_MS, a node counts as synchronized even if constant writes keep the digests
 * different. */
#define SYNC_PERIOD_MS       2000
#define SYNC_STORM_PERIOD_MS 1000
#define SYNC_FAST_PERIOD_MS  200
#define SYNC_GAP_ROUNDS      4
#define SYNC_ASSUMED_MS      5000

/* ---- broadcast.c */
void broadcast_piggyback(struct core *core, uint64_t node, struct buf *packet);
void broadcast_flush(struct core *core); /* Sends pending gossip if it is due. */

/* ---- batch_relay.c */
void relay_flush(struct core *core); /* Sends the batches, hints and queries that are due. */
/* Sends a batch to the members in its range, if it has one. */
void relay_forward(struct core *core, const struct wire_batch *batch);
void relay_take_hint(struct core *core, uint64_t node, const struct wire_batch_hint *hint);
void relay_take_query(struct core *core, uint64_t node, const struct wire_batch_query *query);

/* ---- initial_sync.c */
/* Notes a record that is read from the disk. */
void bootstrap_restore(struct core *core, enum effect_table table, struct bytes key,
                       struct bytes payload);
void bootstrap_start(struct core *core);
void bootstrap_take_reply(struct core *core, uint64_t node, const struct wire_digest *digest);
/* Returns true if the first synchronization needs more than the archive. */
bool bootstrap_lacks_records(const struct core *core);
/* Returns the peer for this anti-entropy round, or 0 for any peer. Reports a problem if
 * bootstrapping takes long. */
uint64_t bootstrap_next_peer(struct core *core);

/* ---- transfers.c */
/* Handles a message of the anti-entropy exchange. */
void transfers_take(struct core *core, uint64_t node, const struct address *address,
                    const struct wire_message *message);
void transfers_stream_failed(struct core *core, uint64_t node);
/* Needs no deadline, because rounds wake the node during a transfer. */
void transfers_settle(struct core *core);

/* ---- anti_entropy.c */
void rounds_hurry(struct core *core); /* Brings the next round forward. */
void rounds_sync_with(struct core *core, uint64_t node);
/* Marks this node as synchronized after a timeout, or if it has no peers. */
void rounds_assume_synced(struct core *core);
void rounds_due(struct core *core);
boot_ms_t rounds_deadline(const struct core *core);

/* ---- deletion_archive.c */
/* Decodes the position that a new node keeps in its CORE_UNSYNCHRONIZED_KEY record. */
void archive_restore_cursor(struct core *core, struct bytes payload);
void archive_take_digest(struct core *core, uint64_t node, const struct address *address,
                         const struct wire_digest *digest);
/* Returns true if this node has copied a peer's archive since startup, or does not need this
 * peer's. */
bool archive_is_caught_up(const struct core *core, const struct wire_digest *digest);
/* Returns true while archive work is pending that may reveal local objects as deleted. */
bool archive_is_busy(const struct core *core);
/* Handles an archive_query, archive_page or deleted_serials message. */
void archive_take(struct core *core, uint64_t node, const struct address *address,
                  const struct wire_message *message);
void archive_settle(struct core *core);
boot_ms_t archive_deadline(const struct core *core);

/* ---- digests.c */
/* Records whether a member's digest matched. Ignores non-members. O(log n), or O(n) for a new
 * member. */
void digests_note(struct core *core, uint64_t node, bool equal);
/* The last `stale_secrets` digest that a member sent, or 0. */
void digests_note_stale_secrets(struct core *core, uint64_t node, uint64_t digest);
uint64_t digests_stale_secrets(const struct core *core, uint64_t node);
/* Returns a bit for each bucket of the digest that equals this node's. */
uint64_t digests_equal_buckets(const struct core *core, const struct wire_digest *digest);
void digests_forget(struct core *core, uint64_t node);
/* Returns true if the peer may need its link for a transfer, and should get no redundant copy of a
 * stream message of this size (proto/state.md 6.10). */
bool digests_should_spare(const struct core *core, uint64_t node, size_t size_bytes);
void digests_seen(const struct core *core, uint64_t node, boot_ms_t *ret_equal_boot_ms,
                  boot_ms_t *ret_differs_boot_ms);

/* ---- endpoint_removal_acks.c: removing terminating pods from the endpoints on all nodes
 */
/* Implements `control_output.withdraw`. */
void withdrawals_begin(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms);
/* Queries members, and notifies the controllers once all have confirmed. Runs after every step. */
void withdrawals_settle(struct core *core);
boot_ms_t withdrawals_deadline(const struct core *core);
void withdrawals_routed(struct core *core, uint64_t sequence);
void withdrawals_take_query(struct core *core, uint64_t node, const struct wire_withdraw *query);
void withdrawals_take_response(struct core *core, uint64_t node,
                               const struct wire_withdrawn *response);

/* ---- clock_samples.c, replication/clock_choice.c: the time that this node uses
 * (proto/state.md 2) */
/* Chooses the time to use, from the peers' clock samples and the system clock. */
void clock_choose(struct core *core);
void clocks_start(struct core *core);
/* Queries peers and handles timeouts. Runs in every step, after its event is handled. */
void clocks_tick(struct core *core);
boot_ms_t clocks_deadline(const struct core *core);
/* Appends a clock query to a packet for a random member, if one is due. */
void clocks_put_query(struct core *core, struct buf *packet);
/* A `member_filter` that selects members whose clock is unknown. `context` is the core. */
bool clocks_unknown(void *context, const struct member_view *view);
bool clocks_query_due(const struct core *core);
void clocks_respond(struct core *core, uint64_t node, const struct address *address,
                    const struct wire_clock_query *query);
void clocks_take(struct core *core, uint64_t node, const struct wire_clock *clock);
/* Detects changes of the system clock and corrects `core->now`. Runs before every step. */
void clocks_observe(struct core *core);

#endif
