/* Takes a coordinated write through its steps on the origin: fetch, announce, propose and
 * replicate. commits.c has an overview. Section numbers refer to proto/commits.md, and steps to its
 * section 3.
 *
 * The difficult case is a coordinator that fails before its verdict arrives. It may or may not have
 * accepted the proposal. If the origin simply evaluated the request again, the write could take
 * effect twice, or conflict with itself. The origin therefore remembers each version under which it
 * has sent the proposal, its "stamps", and fetches the key. after_fetch() then distinguishes these
 * cases:
 *
 * - One of the stamps is in the key's history. The write has succeeded.
 * - The proposal's parent is still the newest version. The origin proposes it again.
 * - Another write has won for good. The origin evaluates the request against that version.
 * - Otherwise the origin cannot tell, and reports that the outcome is unknown. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/minmax.h"
#include "shoal/majority.h"
#include "src/core/step/records/records.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"
#include "store/precedence.h"

static void fetch_from_coordinator(struct core *core, struct commit *commit)
{
    commit->fetched = false;
    commit_begin_round(core, commit, COMMIT_FETCHING, POSITION_COORDINATOR, false);
}

static void finish(struct core *core, struct commit *commit, const struct error *error)
{
    commit_enter(commit, COMMIT_FINISHED);
    effects_reply(core->effects, commit->request.id, error->code, (struct bytes){.data = NULL},
                  "%s", error->message);
}

/* Fails a write that a node cannot store. If it is a deletion that was already announced, the
 * voters may still carry it out, so the client is told that the outcome is unknown. */
static void fail_to_store(struct core *core, struct commit *commit, struct error *error)
{
    if (commit->announced_boot_ms != BOOT_MS_NEVER) {
        error_prefix(error, "the deletion may still take effect");
        error->code = ERROR_TIMEOUT;
    }
    finish(core, commit, error);
}

bool commit_is_optional(const struct commit *commit)
{
    return commit->request.verb == CORE_FETCH && commit->request.commit != CORE_COMMIT_QUORUM;
}

void commit_give_up(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase < COMMIT_DECIDED);
    struct error error = ERROR_INIT;
    if (commit->stamps_count > 0)
        error_set(&error, ERROR_TIMEOUT,
                  "the write of %s was not confirmed and may or may not have taken effect; "
                  "read the object before you try again",
                  commit->key);
    else if (commit->request.verb != CORE_FETCH)
        error_set(&error, ERROR_UNAVAILABLE,
                  "the nodes that decide writes of %s are not responding; try again", commit->key);
    else if (!commit_is_optional(commit))
        error_set(&error, ERROR_UNAVAILABLE,
                  "a majority of the voters did not respond; try again, or use another node");
    if (commit->phase == COMMIT_REPLICATING) {
        commit->decision = error;
        commit_enter(commit, COMMIT_DECIDED);
    } else {
        finish(core, commit, &error);
    }
}

void commit_reject(struct core *core, struct commit *commit)
{
    struct error error = ERROR_INIT;
    if (commit->stamps_count == 0 && core_require_majority(core, &error) < 0)
        finish(core, commit, &error);
    else
        commit_give_up(core, commit);
}

/* ---- Accepted writes */

static void begin_replication(struct core *core, struct commit *commit, uint64_t holder)
{
    commit_begin_round(core, commit, COMMIT_REPLICATING,
                       POSITIONS_FIRST_TWO & ~coordinator_position(&commit->list, holder),
                       commit->request.commit == CORE_COMMIT_QUORUM);
}

/* Stores the proposal, and starts to replicate it (step 3). `holder` is a node that is known to
 * have it, or 0. */
static void accept(struct core *core, struct commit *commit, uint64_t holder)
{
    ASSERT(commit->phase < COMMIT_REPLICATING); /* A write takes effect at most once. */
    ASSERT(commit->proposal.record.version.node == core->node);
    struct wire_object *object = &commit->proposal.record;
    struct store_change change;
    struct error error = ERROR_INIT;
    struct buf record = BUF_INIT, payload = commit->deleted;
    commits_enter_trail(core, commit->key);
    if (store_accept(core->store, core->now, object, &change, &error) < 0) {
        if (holder != 0)
            error_prefix(&error, "another node has the write, but this node cannot store it");
        fail_to_store(core, commit, &error);
        return;
    }
    const bool is_late = records_status_is_late(core, object, &change);
    begin_replication(core, commit, holder);
    /* The write counts as accepted unless a replica reports a conflict. */
    commit->verdict = WIRE_COMMIT_VERDICT_ACCEPTED;
    commit->deleted = BUF_INIT;
    if (!object->deleted)
        wire_object_encode(object, &payload);
    wire_put_object(&record, object);
    /* Gossip delivered the accepted version before the verdict did, so it was handled as a peer's
     * write. Notify the controllers again, this time of a write that this node has taken. */
    if (change.verdict == STORE_DUPLICATE) {
        core->takes_write = true;
        records_mark_object(core, commit->key);
        core->takes_write = false;
    }
    request_publish(core, &commit->request, &change, object->uid, object->version.hlc,
                    bytes_of_buf(&record));
    if (is_late)
        records_reissue_status(core, commit->key);
    request_acknowledge(core, &commit->request, &payload, &record,
                        object->precedence > commit->base_precedence);
    buf_fini(&record);
}

/* Stores a proposal that its coordinator has accepted. The replication step already waits for the
 * first two nodes of the list to have the write, so acks.c need not query them too. */
static void accept_decided(struct core *core, struct commit *commit, uint64_t holder)
{
    /* The origin stores no proposal before a coordinator has accepted it, which may be itself. */
    ASSERT(commit->list.nodes[0].node == core->node ||
           (commit->phase == COMMIT_PROPOSING && commit->verdict == WIRE_COMMIT_VERDICT_ACCEPTED));
    accept(core, commit, holder);
    for (size_t i = 0; i < commit->list.count; i++)
        if ((POSITIONS_FIRST_TWO & 1u << i) != 0)
            acks_skip_query(core, commit->request.id, commit->list.nodes[i].node);
}

static enum store_outcome outcome_of(const struct core *core, const struct commit *commit,
                                     uint64_t hlc)
{
    return store_outcome_of(core->store, commit->key,
                            (struct wire_version){.hlc = hlc, .node = core->node});
}

/* Accepts the write and returns true if the store shows that some coordinator has accepted it. */
static bool recognize(struct core *core, struct commit *commit)
{
    for (size_t i = commit->stamps_count; i-- > 0;) {
        if (outcome_of(core, commit, commit->stamps[i].hlc) == STORE_OUTCOME_WON) {
            commit->proposal.record.version.hlc = commit->stamps[i].hlc;
            commit->proposal.record.precedence = commit->stamps[i].precedence;
            accept(core, commit, 0);
            return true;
        }
    }
    return false;
}

/* ---- Proposals */

/* Makes an announced deletion this node's proposal (9). Returns false if it is outdated. */
static bool adopt(struct core *core, struct commit *commit)
{
    struct wire_object *record = &commit->proposal.record;
    wire_arena_reset(&core->arena);
    if (wire_object_decode(commit->request.body, &core->arena, record) != WIRE_OK)
        return false;
    /* The deletion names the version of the object's status that its origin had seen. That version
     * may have been lost along with the origin, and the deletion could then never match. An older
     * status therefore counts as unchanged. */
    struct wire_version held = {.hlc = 0};
    if (commit->companion_key != NULL)
        (void)store_newest_version(core->store, commit->companion_key, &held);
    commit->request.companion_hlc = min_u64(commit->companion_hlc, held.hlc);
    commit->base_precedence = record->precedence;
    record->version.node = core->node;
    store_restamp(core->store, core->now, &commit->proposal);
    return record->version.hlc > record->parent.hlc &&
           !request_has_old_companion(core, &commit->request) &&
           store_may_follow(core->store, commit->key, record, commit->base_precedence);
}

/* Builds the proposal from this node's version of the key. Returns false if the write fails or
 * changes nothing. */
static bool build(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase < COMMIT_REPLICATING);
    struct store_request write;
    struct error error = ERROR_INIT;
    commits_enter_trail(core, commit->key);
    commit->stamps_count = 0;
    commit->lost_coordinator = false;
    commit->undecided_precedence = 0;
    buf_clear(&commit->body);
    buf_clear(&commit->deleted);
    if (commit->is_resumed)
        return adopt(core, commit);
    if (request_prepare(core, &commit->request, &write, &commit->body, &error) < 0 ||
        store_propose(core->store, core->now, &write, &commit->proposal, &error) < 0 ||
        !commit->proposal.changes)
        return false;
    commit->base_precedence = commit->proposal.record.precedence;
    if (write.verb == STORE_DELETE)
        request_put_deleted(&commit->request, store_raw_object(core->store, commit->key),
                            &commit->body, &commit->deleted);
    return true;
}

/* Replies to a write that `build` has turned down. */
static void finish_unchanged(struct core *core, struct commit *commit)
{
    commit_enter(commit, COMMIT_FINISHED);
    if (!commit->is_resumed)
        request_write_locally(core, &commit->request);
    if (commit->is_current)
        acks_set_coordinator(core, commit->request.id, commit->list.nodes[0].node);
}

static void ask_coordinator(struct core *core, struct commit *commit)
{
    /* If the verdict is lost, recognize() finds the proposal only under a recorded version. */
    ASSERT(commit->stamps_count > 0 &&
           commit->stamps[commit->stamps_count - 1].hlc == commit->proposal.record.version.hlc);
    if (commit->list.nodes[0].node == core->node)
        accept_decided(core, commit, 0);
    else
        commit_begin_round(core, commit, COMMIT_PROPOSING, POSITION_COORDINATOR, false);
}

bool commit_deletes(const struct commit *commit)
{
    return commit->request.verb == CORE_DELETE ||
           (commit->stamps_count > 0 && commit->proposal.record.deleted);
}

static void announce(struct core *core, struct commit *commit)
{
    commit_begin_round(core, commit, COMMIT_ANNOUNCING, 0, true);
    commit_announce_here(core, commit);
    commit->announced_boot_ms = min_u64(commit->announced_boot_ms, core->now.boot_ms);
}

/* Starts step 2, in the current term of the majority (8). */
static void propose(struct core *core, struct commit *commit)
{
    struct wire_object *record = &commit->proposal.record;
    ASSERT(commit->stamps_count < STAMPS_MAX);
    const uint64_t term = majority_is_lost(core) ? 0 : majority_term(core);
    record->precedence = precedence_in_term(commit->base_precedence, term);
    /* A write without a majority never has a higher precedence than its parent (8). */
    ASSERT(term != 0 || record->precedence == commit->base_precedence);
    commit->stamps[commit->stamps_count++] =
        (struct stamp){record->version.hlc, record->precedence};
    if (commit_deletes(commit) && !commit->is_resumed && !majority_is_lost(core))
        announce(core, commit);
    else
        ask_coordinator(core, commit);
}

/* Returns true if the request's preconditions already fail against this node's store, in a way that
 * no newer version from the coordinator could change. */
static bool is_hopeless(const struct core *core, const struct commit *commit)
{
    const struct store_object *current = store_raw_object(core->store, commit->key);
    uint64_t expected_hlc = commit->request.precondition_hlc;
    return request_is_outdated(core, &commit->request) ||
           (current != NULL && expected_hlc != 0 && expected_hlc < current->version.hlc);
}

static void evaluate(struct core *core, struct commit *commit)
{
    if (build(core, commit))
        propose(core, commit);
    else if (commit->is_current || is_hopeless(core, commit))
        finish_unchanged(core, commit);
    else
        fetch_from_coordinator(core, commit); /* This node's version may be outdated. */
}

static bool may_still_win(const struct core *core, const struct commit *commit)
{
    return commit->stamps_count > 0 &&
           store_may_follow(core->store, commit->key, &commit->proposal.record,
                            commit->base_precedence);
}

/* Returns true if the proposal could still follow the key's newest version, but its companion has
 * changed. An object and its status are separate keys with one resourceVersion, so a write of
 * either must conflict with a concurrent write of the other (7). */
static bool has_lost_to_companion(const struct core *core, const struct commit *commit)
{
    return may_still_win(core, commit) && request_has_old_companion(core, &commit->request);
}

/* Returns true if a voter may have carried out this deletion in the origin's place. Voters do that
 * when a deletion was announced to them and then remains unfinished for some time. */
static bool may_be_resumed(const struct core *core, const struct commit *commit)
{
    return commit->announced_boot_ms != BOOT_MS_NEVER &&
           core->now.boot_ms >= commit->announced_boot_ms + ANNOUNCEMENT_RESUME_MIN_MS;
}

/* Evaluates the write again after its companion has changed. If a failed coordinator may have
 * accepted the proposal, the outcome is unknown instead. */
static void yield_to_companion(struct core *core, struct commit *commit)
{
    if (commit->lost_coordinator || may_be_resumed(core, commit))
        commit_give_up(core, commit);
    else
        evaluate(core, commit);
}

static bool may_overrule(const struct core *core, const struct commit *commit, uint64_t precedence)
{
    return store_may_overrule(core->store, commit->key, commit->proposal.record.uid, precedence);
}

/* Handles a proposal whose parent is no longer the newest version. Normally it has lost, and the
 * request is evaluated again.
 *
 * That is wrong if the proposal can still take effect: a voter may have carried out the announced
 * deletion, or a failed coordinator may have accepted the proposal and return with a precedence
 * that overrules the newest version. The outcome is then unknown. A plain apply is evaluated again
 * in the second case too, because it does no harm if it takes effect twice. */
static void yield_to_newest(struct core *core, struct commit *commit)
{
    if (may_be_resumed(core, commit) || (commit->request.commit != CORE_COMMIT_PREFER_COORDINATED &&
                                         may_overrule(core, commit, commit->undecided_precedence)))
        commit_give_up(core, commit);
    else
        evaluate(core, commit);
}

/* Ends step 1. An earlier proposal must be resolved before the origin builds another. */
static void after_fetch(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase == COMMIT_FETCHING && commit->waiting == 0);
    commit->is_current = true;
    if (commit->request.verb == CORE_FETCH) {
        finish(core, commit, &ERROR_INIT);
    } else if (commit->stamps_count == 0) {
        evaluate(core, commit);
    } else if (recognize(core, commit)) {
        return;
    } else if (commit->stamps_count == STAMPS_MAX ||
               outcome_of(core, commit, commit->proposal.record.version.hlc) ==
                   STORE_OUTCOME_UNKNOWN) {
        commit_give_up(core, commit);
    } else if (has_lost_to_companion(core, commit)) {
        yield_to_companion(core, commit);
    } else if (may_still_win(core, commit)) {
        /* The failed coordinator may have accepted a competing write that no other node has. That
         * write was never acknowledged, so this one must win if it reappears. A new version, later
         * than the failure, helps to ensure that. */
        store_restamp(core->store, core->now, &commit->proposal);
        propose(core, commit);
    } else {
        yield_to_newest(core, commit);
    }
}

/* Continues a deletion once a quorum of the voters knows of it. The key may have changed in the
 * meantime. If this node is the coordinator, no other node will check that, so check it here. */
static void after_announcement(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase == COMMIT_ANNOUNCING && commit->waiting == 0);
    if (recognize(core, commit))
        return;
    if (has_lost_to_companion(core, commit))
        yield_to_companion(core, commit);
    else if (may_still_win(core, commit))
        ask_coordinator(core, commit);
    else
        yield_to_newest(core, commit);
}

static void after_rejection(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase == COMMIT_PROPOSING);
    commit->is_current = true;
    if (recognize(core, commit))
        return;
    if (has_lost_to_companion(core, commit))
        yield_to_companion(core, commit);
    else if (may_still_win(core, commit))
        /* The coordinator has a version that this node could not merge, so a new proposal would be
         * the same as this one. Retransmit until the two nodes agree. */
        commit->waiting = POSITION_COORDINATOR;
    else
        yield_to_newest(core, commit);
}

/* Ends step 2 with the coordinator's verdict (4). */
static void after_verdict(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase == COMMIT_PROPOSING && commit->waiting == 0);
    struct error error = ERROR_INIT;
    switch (commit->verdict) {
    case WIRE_COMMIT_VERDICT_ACCEPTED:
        accept_decided(core, commit, commit->responder);
        return;
    case WIRE_COMMIT_VERDICT_REJECTED:
        after_rejection(core, commit);
        return;
    case WIRE_COMMIT_VERDICT_UNKNOWN:
        /* The coordinator has newer versions, and its history is too short to show whether this
         * proposal is among their ancestors. If the proposal was sent only once, this was the first
         * that the coordinator saw of it, so it was not accepted. */
        if (commit->sends_count == 1)
            after_rejection(core, commit);
        else if (!recognize(core, commit))
            commit_give_up(core, commit);
        return;
    case WIRE_COMMIT_VERDICT_FETCH_FIRST:
        /* The coordinator has seen a change of the members that this node has not, so this node's
         * term may be outdated too. */
        majority_expire_term(core);
        commit_begin_handover(core, commit);
        return;
    case WIRE_COMMIT_VERDICT_NOT_STORED:
        error_set(&error, ERROR_UNAVAILABLE,
                  "the node that decides writes of %s cannot store this one; see shoal status",
                  commit->key);
        fail_to_store(core, commit, &error);
        return;
    }
    UNREACHABLE();
}

static bool awaits_term(struct core *core)
{
    return !majority_is_lost(core) && majority_term(core) == 0;
}

/* Looks for the outcome of a proposal in this node's store, in case the verdict is lost. The
 * history of a busy key is soon overwritten, so this cannot wait for a retransmission.
 *
 * A newer version with a lower precedence does not mean that the proposal has lost. If the
 * coordinator has accepted the proposal, it will reissue it on top of that version. */
static void watch_proposal(struct core *core, struct commit *commit)
{
    uint64_t hlc = commit->proposal.record.version.hlc;
    enum store_outcome outcome = outcome_of(core, commit, hlc);
    if (outcome == STORE_OUTCOME_WON)
        accept(core, commit, 0);
    else if (outcome == STORE_OUTCOME_LOST && !awaits_term(core) &&
             !may_overrule(core, commit, commit->proposal.record.precedence))
        after_rejection(core, commit);
}

/* Stores a plain apply without a verdict, on a node that has lost the majority (6). The write gets
 * only the precedence of its parent, so that it loses to every write of the majority (8).
 *
 * The coordinator may have accepted the same proposal, with the higher precedence. The write keeps
 * its version, which lets precedence_overrules() recognize that copy. It would otherwise undo the
 * writes that follow on this node. */
static void accept_undecided(struct core *core, struct commit *commit)
{
    commit->proposal.record.precedence = commit->base_precedence;
    accept(core, commit, 0);
}

void commit_decide_locally(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase < COMMIT_DECIDED);
    if (commit->request.verb == CORE_FETCH) {
        finish(core, commit, &ERROR_INIT);
        return;
    }
    /* Only a plain apply is stored without a verdict, and only without a majority (6). */
    ASSERT(commit->request.commit == CORE_COMMIT_PREFER_COORDINATED && majority_is_lost(core));
    if (commit->phase != COMMIT_REPLICATING && !recognize(core, commit)) {
        if (may_still_win(core, commit) || build(core, commit))
            accept_undecided(core, commit);
        else
            finish_unchanged(core, commit);
    }
    if (commit->phase == COMMIT_REPLICATING)
        commit_enter(commit, COMMIT_DECIDED);
}

/* ---- Events */

/* Computes the commit's list of nodes again after a change of the members or the voters. If the
 * current step now involves other nodes, it starts over. A proposal whose coordinator was replaced
 * may or may not have been accepted, so the origin remembers that, and fetches again. */
static void follow_members(struct core *core, struct commit *commit)
{
    const struct preference_list before = commit->list;
    bool was_absent = commit->absences != core->commits->absences;
    commit->changes = core->commits->changes;
    commit->absences = core->commits->absences;
    commit->list = coordinator_list(core, commit->key, commit->companion_key);
    coordinator_add_voters(core, &commit->list);
    bool same_coordinator = memcmp(before.nodes, commit->list.nodes, sizeof(before.nodes[0])) == 0;
    bool same_list = before.preferred_count == commit->list.preferred_count &&
                     ARRAY_EQUAL(before.nodes, commit->list.nodes);
    if (commit->phase == COMMIT_PROPOSING && !same_coordinator) {
        commit->lost_coordinator = true;
        if (commit->undecided_precedence < commit->proposal.record.precedence)
            commit->undecided_precedence = commit->proposal.record.precedence;
    }
    const bool is_preparing =
        commit->phase == COMMIT_FETCHING || commit->phase == COMMIT_ANNOUNCING;
    if (commit->phase == COMMIT_REPLICATING && !same_list)
        begin_replication(core, commit, 0);
    else if ((is_preparing && (!same_list || was_absent)) ||
             (commit->phase == COMMIT_PROPOSING && !same_coordinator))
        commit_begin_handover(core, commit);
}

static void start(struct core *core, struct commit *commit)
{
    if (commit->request.verb == CORE_FETCH && commit->request.commit == CORE_COMMIT_QUORUM)
        commit_begin_round(core, commit, COMMIT_FETCHING, 0, true);
    else if (coordinator_may_be_new(core))
        commit_begin_handover(core, commit);
    else if (commit->request.verb == CORE_FETCH)
        fetch_from_coordinator(core, commit);
    else
        evaluate(core, commit);
}

/* Ends step 3. If nodes disagreed about the coordinator, two of them may have accepted concurrent
 * writes, which the replicas can reveal. The client then gets a conflict if this write has lost, or
 * an unknown outcome if it may have. A deletion cannot lose, because a tombstone wins every
 * merge. */
static void confirm(struct core *core, struct commit *commit)
{
    ASSERT(commit->phase == COMMIT_REPLICATING && commit->waiting == 0);
    const struct wire_object *record = &commit->proposal.record;
    bool lost = commit->verdict == WIRE_COMMIT_VERDICT_REJECTED ||
                outcome_of(core, commit, record->version.hlc) == STORE_OUTCOME_LOST ||
                store_lost_to_collection(core->store, commit->key, record->uid, record->version);
    bool is_in_doubt = commit->verdict == WIRE_COMMIT_VERDICT_UNKNOWN ||
                       store_may_have_lost(core->store, commit->key, record->uid, record->version,
                                           record->precedence);
    const struct store_object *current = store_raw_object(core->store, commit->key);
    /* Deleting an object with finalizers only marks it, and a controller may remove the object
     * before the replicas have responded. The client has then got what it asked for, whatever
     * became of the mark. */
    const bool is_gone =
        record->deleted || (commit->request.verb == CORE_DELETE &&
                            (current == NULL || !ARRAY_EQUAL(record->uid, current->uid)));
    if (lost && !is_gone)
        error_set(&commit->decision,
                  commit->request.verb == CORE_CREATE ? ERROR_EXISTS : ERROR_CONFLICT,
                  CONFLICT_MESSAGE);
    else if (is_in_doubt && !is_gone)
        commit_give_up(core, commit);
    acks_set_coordinator(core, commit->request.id, commit->list.nodes[0].node);
    commit_enter(commit, COMMIT_DECIDED);
}

/* Returns true if the write may result in a tombstone. A node can take a few seconds to notice that
 * it has lost the majority. Its other writes of that time lose to the majority's, but a tombstone
 * would win. Such a write therefore waits for a new poll of the voters. */
static bool may_delete(const struct core *core, const struct commit *commit)
{
    return commit->request.verb == CORE_DELETE ||
           store_last_mark(core->store, commit->key) != WIRE_DELETION_MARK_NONE;
}

/* Returns true if the next step has to wait for the voters: for a term or a poll (8), or for the
 * outcome of an announced deletion (9). An accepted proposal is stored without waiting. Any other
 * verdict may lead to a new proposal, which needs a current term. */
static bool awaits_voters(struct core *core, struct commit *commit)
{
    if (commit->request.verb == CORE_FETCH || majority_is_lost(core) ||
        (commit->phase == COMMIT_PROPOSING && commit->verdict == WIRE_COMMIT_VERDICT_ACCEPTED))
        return false;
    if (commit->poll == 0 && commit->phase < COMMIT_REPLICATING &&
        (commit->request.commit == CORE_COMMIT_QUORUM || may_delete(core, commit)))
        commit->poll = majority_poll(core);
    if (commit->phase == COMMIT_FETCHING && !commit_deletes(commit) &&
        announcements_hold(core, coordinator_object_key(commit->key, commit->companion_key)))
        return true;
    return awaits_term(core) || core->commits->majority.answered < commit->poll;
}

void commit_advance(struct core *core, struct commit *commit)
{
    if (commit->phase < COMMIT_DECIDED && commit->changes != core->commits->changes)
        follow_members(core, commit);
    if (commit->phase == COMMIT_PROPOSING && commit->waiting != 0)
        watch_proposal(core, commit);
    /* A write that needs the majority has already been rejected by now, so this one may proceed
     * without the announcement. */
    if (commit->phase == COMMIT_ANNOUNCING && majority_is_lost(core))
        commit->waiting = 0;
    while (commit->phase < COMMIT_DECIDED && commit->waiting == 0 && !awaits_voters(core, commit)) {
        if (commit->phase == COMMIT_NEW)
            start(core, commit);
        else if (commit->phase == COMMIT_FETCHING)
            after_fetch(core, commit);
        else if (commit->phase == COMMIT_ANNOUNCING)
            after_announcement(core, commit);
        else if (commit->phase == COMMIT_PROPOSING)
            after_verdict(core, commit);
        else
            confirm(core, commit);
    }
}
