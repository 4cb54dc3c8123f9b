/* Decides the writes that peers propose, as the coordinator of their key (proto/commits.md 2, 4 and
 * 5). The coordinator keeps no state apart from its store, so any node can replace it. */
#include "shoal/coordinator.h"

#include <string.h>

#include "base/bytes.h"
#include "src/core/step/records/records.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/writes/commits.h"

/* ---- The preference list */

bool core_has_coordinators(const struct core *core)
{
    return member_live_count(core->members) > 1;
}

/* ---- Sending */

/* The keys that a message is about. `companion` may be NULL. */
struct commit_keys {
    const char *own, *companion;
};

static struct preferred coordinator_of(const struct core *core, const struct commit_keys *keys)
{
    return coordinator_list(core, keys->own, keys->companion).nodes[0];
}

static void send_commit(struct core *core, const struct wire_commit *commit)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_commit(&payload, commit);
    datagram_outbox_add(core, commit->target, bytes_of_buf(&payload));
}

static void send_result(struct core *core, uint64_t node, const struct wire_commit_result *result)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_commit_result(&payload, result);
    datagram_outbox_add(core, node, bytes_of_buf(&payload));
}

static bool origin_lacks_newest(const struct core *core, const char *key,
                                const struct wire_commit *commit)
{
    struct wire_version newest;
    return store_newest_version(core->store, key, &newest) &&
           (!commit->has_known || commit->known.hlc != newest.hlc ||
            commit->known.node != newest.node);
}

/* Returns true if this node's version of the companion is not the one that the write has seen. The
 * request names that version only by its clock. A reissued status can have the same clock as a
 * different status from another node, so the bodies are compared too (7). */
static bool origin_lacks_companion(const struct core *core, const struct commit_keys *keys,
                                   const struct wire_commit *commit)
{
    if (keys->companion == NULL)
        return false;
    const uint64_t hash = records_status_hash(core, keys->companion, commit->companion_hlc);
    return store_has_changed_since(core->store, keys->companion, commit->companion_hlc) ||
           (hash != 0 && commit->status_hash != 0 && hash != commit->status_hash);
}

/* Returns false if `storage` is empty. `ret_record` points into it. */
static bool decode_record(struct core *core, const struct buf *storage,
                          struct wire_object *ret_record)
{
    struct wire_message message;
    size_t consumed_bytes = 0;
    if (wire_message_decode(bytes_of_buf(storage), &core->arena, &message, &consumed_bytes) !=
        WIRE_OK)
        return false;
    *ret_record = message.as.object;
    return true;
}

/* Gets the key's newest version or tombstone. */
static bool read_newest(struct core *core, const char *key, struct buf *storage,
                        struct wire_object *ret_record)
{
    store_put_newest_version(core->store, key, storage);
    return decode_record(core, storage, ret_record);
}

static void respond(struct core *core, uint64_t sender, const struct commit_keys *keys,
                    const struct wire_commit *commit, enum wire_commit_verdict verdict)
{
    bool is_fetch = commit->step == WIRE_COMMIT_STEP_FETCH;
    buf_auto_t newest = BUF_INIT, companion = BUF_INIT;
    struct wire_commit_result result = {
        .round = commit->round,
        .origin = commit->origin,
        .responder = core->node,
        .verdict = verdict,
    };
    if (is_fetch || commit->step == WIRE_COMMIT_STEP_ANNOUNCE)
        result.coordinator = coordinator_of(core, keys).node;
    if (is_fetch)
        result.incumbent = coordinator_incumbent(core, keys->own, keys->companion);
    if (is_fetch || verdict != WIRE_COMMIT_VERDICT_ACCEPTED) {
        result.has_record = origin_lacks_newest(core, keys->own, commit) &&
                            read_newest(core, keys->own, &newest, &result.record);
        result.has_companion = origin_lacks_companion(core, keys, commit) &&
                               read_newest(core, keys->companion, &companion, &result.companion);
    }
    send_result(core, sender, &result);
}

/* ---- Deciding */

static void merge(struct core *core, const struct wire_object *record)
{
    const struct wire_message message = {.type = WIRE_MESSAGE_OBJECT, .as.object = *record};
    (void)records_apply(core, &message, NULL);
}

/* Merges the proposed record. The options of a deletion take effect in the same step, before the
 * controllers see the tombstone. */
static enum wire_commit_verdict accept(struct core *core, const char *key,
                                       const struct wire_commit *commit)
{
    const struct core_request deletion = {.verb = CORE_DELETE,
                                          .key = key,
                                          .orphans = commit->orphans,
                                          .evicts = commit->evicts,
                                          .grace_ms = commit->grace_ms};
    buf_auto_t record = BUF_INIT;
    commits_enter_trail(core, key);
    records_commit(core, &commit->record);
    if (store_outcome_of(core->store, key, commit->record.version) != STORE_OUTCOME_WON)
        return WIRE_COMMIT_VERDICT_NOT_STORED;
    if ((commit->orphans || commit->evicts || commit->grace_ms != 0) && core->adoption_done) {
        wire_put_object(&record, &commit->record);
        request_follow_up(core, &deletion, commit->record.uid, bytes_of_buf(&record));
    }
    return WIRE_COMMIT_VERDICT_ACCEPTED;
}

/* Decides a proposal by the rules of proto/commits.md 4, whose order matters.
 *
 * A retransmission of an accepted proposal has an outdated parent by now, so it must be recognized
 * before the parent is checked. Any node may do both. Only the coordinator accepts a new version,
 * so a node that does not consider itself the coordinator passes the proposal on, at most once.
 * Only the coordinator checks the companion, too: on another node, the companion may have changed
 * after an acceptance that this node has missed. */
static void take_proposal(struct core *core, uint64_t sender, const struct commit_keys *keys,
                          const struct wire_commit *commit)
{
    const char *key = keys->own;
    enum store_outcome outcome = store_outcome_of(core->store, key, commit->record.version);
    const struct preferred coordinator = coordinator_of(core, keys);
    if (outcome == STORE_OUTCOME_UNKNOWN &&
        store_has_bypassed(core->store, key, &commit->record, commit->base_precedence))
        outcome = STORE_OUTCOME_LOST;
    coordinator_note_absences(core);
    if (outcome == STORE_OUTCOME_WON) {
        respond(core, sender, keys, commit, WIRE_COMMIT_VERDICT_ACCEPTED);
    } else if (outcome == STORE_OUTCOME_UNKNOWN) {
        respond(core, sender, keys, commit, WIRE_COMMIT_VERDICT_UNKNOWN);
    } else if (!store_may_follow(core->store, key, &commit->record, commit->base_precedence)) {
        respond(core, sender, keys, commit, WIRE_COMMIT_VERDICT_REJECTED);
    } else if (coordinator.node != core->node) {
        struct wire_commit passed = *commit;
        passed.target = coordinator.node;
        passed.target_generation = coordinator.generation;
        if (sender == commit->origin)
            send_commit(core, &passed);
    } else if (origin_lacks_companion(core, keys, commit)) {
        respond(core, sender, keys, commit, WIRE_COMMIT_VERDICT_REJECTED);
    } else if (coordinator_may_be_new(core) && !commit->fetched) {
        respond(core, sender, keys, commit, WIRE_COMMIT_VERDICT_FETCH_FIRST);
    } else {
        respond(core, sender, keys, commit, accept(core, key, commit));
    }
}

static void take_replica(struct core *core, uint64_t sender, const struct commit_keys *keys,
                         const struct wire_commit *commit)
{
    const struct wire_object *record = &commit->record;
    enum wire_commit_verdict verdict = WIRE_COMMIT_VERDICT_ACCEPTED;
    merge(core, record);
    if (store_may_have_lost(core->store, keys->own, record->uid, record->version,
                            record->precedence))
        verdict = store_outcome_of(core->store, keys->own, record->version) == STORE_OUTCOME_LOST
                      ? WIRE_COMMIT_VERDICT_REJECTED
                      : WIRE_COMMIT_VERDICT_UNKNOWN;
    respond(core, sender, keys, commit, verdict);
}

/* Responds to a fetch with the key's newest version.
 *
 * The origin's object may have been deleted, and its name used again. The newest version then
 * belongs to another UID and does not show the deletion, so the origin gets the tombstone first,
 * and asks again.
 *
 * While a deletion of the object is announced and undecided, only the fetch of a deletion gets a
 * response. Any other write could be acknowledged and then be destroyed by the tombstone (9). */
static void take_fetch(struct core *core, uint64_t sender, const struct commit_keys *keys,
                       const struct wire_commit *fetch)
{
    const char *key = coordinator_object_key(keys->own, keys->companion);
    buf_auto_t tombstone = BUF_INIT;
    struct wire_commit_result result = {.round = fetch->round,
                                        .origin = fetch->origin,
                                        .responder = core->node,
                                        .verdict = WIRE_COMMIT_VERDICT_REJECTED};
    result.has_record = fetch->has_record &&
                        store_put_tombstone(core->store, key, fetch->record.uid, &tombstone) &&
                        decode_record(core, &tombstone, &result.record);
    if (result.has_record)
        send_result(core, sender, &result);
    else if (fetch->deletes || !announcements_hold(core, key))
        respond(core, sender, keys, fetch, WIRE_COMMIT_VERDICT_ACCEPTED);
}

static void take_announcement(struct core *core, uint64_t sender, const struct commit_keys *keys,
                              const struct wire_commit *commit)
{
    if (announcements_add(core, keys->own, keys->companion, commit))
        respond(core, sender, keys, commit, WIRE_COMMIT_VERDICT_ACCEPTED);
}

static void take_poll(struct core *core, uint64_t sender, const struct wire_commit *poll)
{
    struct wire_commit_result result = {
        .round = poll->round, .origin = poll->origin, .responder = core->node};
    if (core->sole_voter.state == SOLE_VOTER_WAITING)
        return;
    majority_answer(core, poll, &result);
    send_result(core, sender, &result);
}

void coordinator_take(struct core *core, uint64_t sender, const struct wire_commit *commit)
{
    char own[WIRE_OBJECT_KEY_BYTES_MAX + 1], companion[WIRE_OBJECT_KEY_BYTES_MAX + 1];
    const bool is_fetch = commit->step == WIRE_COMMIT_STEP_FETCH;
    const struct commit_keys keys = {
        .own = coordinator_key_text(
            commit->has_record && !is_fetch ? commit->record.key : commit->key, own),
        .companion = coordinator_key_text(commit->companion, companion)};
    const bool is_poll = commit->step == WIRE_COMMIT_STEP_POLL;
    if (!is_poll && (keys.own == NULL || (!is_fetch && !commit->has_record))) {
        core->stats.messages_rejected++;
        return;
    }
    /* The message may be addressed to an earlier run of this agent. The restart may have lost
     * writes that were only in memory, so this run must not decide in its place. The origin fetches
     * the key again when it learns of the restart. */
    if (commit->target != core->node || commit->target_generation != core->config.self.generation)
        return;
    if (damage_abstains(core))
        return;
    if (is_poll)
        take_poll(core, sender, commit);
    else if (is_fetch)
        take_fetch(core, sender, &keys, commit);
    else if (commit->step == WIRE_COMMIT_STEP_ANNOUNCE)
        take_announcement(core, sender, &keys, commit);
    else if (commit->step == WIRE_COMMIT_STEP_PROPOSE)
        take_proposal(core, sender, &keys, commit);
    else
        take_replica(core, sender, &keys, commit);
}

void coordinator_take_result(struct core *core, uint64_t sender,
                             const struct wire_commit_result *result)
{
    if (result->origin != core->node) {
        if (sender == result->responder)
            send_result(core, result->origin, result);
        return;
    }
    if (result->has_record)
        merge(core, &result->record);
    if (result->has_companion)
        merge(core, &result->companion);
    commits_take_result(core, result);
}
