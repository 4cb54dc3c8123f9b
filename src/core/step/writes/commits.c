/* Coordinated writes (proto/commits.md, to which section numbers refer). This file tracks the
 * writes of this node's clients that wait for other nodes: limits, timeouts, retransmission and
 * replies.
 *
 * The store merges concurrent versions of an object by keeping one of them. Kubernetes clients
 * expect more: of two updates with the same resourceVersion, one must fail with a conflict. This
 * protocol provides that without a leader, and normally without a quorum for each write.
 *
 * THE ALGORITHM
 *
 * Rendezvous hashing (Thaler and Ravishankar 1998) orders the live nodes for each key. As in Dynamo
 * (DeCandia et al. 2007), that order is the key's preference list, and the first node is its
 * coordinator (members/preference_list.c). The node that received the request is the origin. It
 * takes the write through these steps (commit_steps.c):
 *
 * 1. Fetch, only if the coordinator may be new. The origin collects the key's versions from the
 *    first three nodes of the list and from a quorum of the voters, because the new coordinator may
 *    lack the last writes of its predecessor.
 * 2. Propose. The origin builds the next version, which names the current one as its parent. The
 *    coordinator stores it unless it has a version that the origin had not seen (coordinator.c).
 *    Otherwise it returns that version, and the origin evaluates the request again.
 * 3. Replicate. The origin stores the accepted version. It replies once the first two nodes of the
 *    list have it, and the disks that the client asked for (acks.c).
 *
 * The failure detector decides who is live, so each side of a partition has its own coordinator.
 * Two more mechanisms make the side with most voters prevail:
 *
 * - A node that cannot reach most voters rejects most writes. Each write of the majority carries a
 *   term, which is chosen anew whenever a coordinator may have changed. When versions meet, the
 *   content of the later term wins (8, members/majority.c).
 * - A tombstone wins against any term. A deletion is therefore announced to a quorum of the voters
 *   first, who complete it if its origin fails (9, announcements.h).
 *
 * THE GUARANTEE
 *
 * Of the coordinated writes with the same parent, at most one is acknowledged, and no write that
 * had not seen it replaces it. This is weaker than consensus. It holds only if no running node is
 * considered dead, the coordinator and its successor do not both fail before the write has spread,
 * and the key is not also written without coordination (1). Reads are not coordinated.
 *
 * INVARIANTS
 *
 * - The origin does not store its proposal before a coordinator has accepted it. The exception is a
 *   plain apply on a node without a majority, whose client gets a warning (6).
 * - A proposal is identified by its version, so a retransmission is never applied twice.
 * - A write without a majority never has a higher precedence than its parent.
 * - A request gets at most one reply. If the origin cannot find out whether a proposal took effect,
 *   the reply says so.
 *
 * DEPARTURES FROM DYNAMO
 *
 * - Every node stores every object. The preference list only selects who decides a write.
 * - Dynamo accepts all writes, and has the reader reconcile them with vector clocks. Here the
 *   coordinator rejects a write with an outdated parent, and a version names only that parent.
 * - Dynamo lets any of the first nodes coordinate, and skips one that is slow. Here a coordinator
 *   is replaced only when membership declares it dead or it withdraws, because a timeout would
 *   create two coordinators whenever one is slow. */
#include "src/core/step/writes/commits.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "shoal/durability.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/records/records.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/writes.h"

/* Limits of the waiting writes. Further ones are rejected before anything is written. */
#define COMMITS_MAX    1024
#define BODY_BYTES_MAX ((size_t)64 << 20)
/* When a write fails. Membership declares a node dead long before, and the API waits 30 s. */
#define TIMEOUT_MS 20000
/* How long CORE_FETCH waits, and CORE_COMMIT_PREFER_COORDINATED on a node without a majority. */
#define PATIENCE_MS 200
/* How long a CORE_FETCH with CORE_COMMIT_PREFER_COORDINATED waits on a node with a majority. By
 * then, a failed coordinator has been declared dead and its successor has responded. */
#define READ_PATIENCE_MS 5000
/* How long a restarted node waits for the members on its disk to respond. Until they do, it would
 * consider itself the coordinator of every key. */
#define START_WAIT_MS 1000
/* How long anti-entropy needs to bring the majority's versions to a node that has returned. */
#define CATCH_UP_MS 5000
/* Retransmission delays, which double. They are longer for a stream, which loses a message only if
 * its connection fails, and whose messages can take megabytes. */
#define RESEND_MIN_MS        40
#define RESEND_MAX_MS        500
#define STREAM_RESEND_FACTOR 8

#define MINORITY_WARNING                                                                           \
    "this node accepted the write by itself, because a majority of the voters did not respond; "   \
    "the write is lost if the object was also changed on the side of the majority"

/* ---- Lifecycle */

struct commits *commits_new(const struct core_config *config, struct instant now)
{
    struct commits *commits = MEM_NEW(struct commits);
    /* Responses to an earlier run of the agent must not match. */
    commits->last_round = hash64_pair(config->seed, config->self.generation) >> 1;
    majority_init(&commits->majority, commits->last_round ^ UINT64_C(1) << 62);
    commits->changed_boot_ms = now.boot_ms;
    return commits;
}

static void commit_free(struct commits *commits, struct commit *commit)
{
    ASSERT(commits->body_bytes >= commit->request.body.size_bytes);
    commits->body_bytes -= commit->request.body.size_bytes;
    mem_free(commit->key);
    mem_free(commit->companion_key);
    mem_free(commit->request_body);
    buf_fini(&commit->body);
    buf_fini(&commit->deleted);
    buf_fini(&commit->payload);
    mem_free(commit);
}

void commits_free(struct commits *commits)
{
    for (size_t i = 0; i < commits->count; i++)
        commit_free(commits, commits->items[i]);
    announcements_fini(&commits->announcements);
    mem_free(commits->arrivals);
    mem_free(commits->items);
    mem_free(commits);
}

static bool awaits_members(struct core *core)
{
    if (core->now.boot_ms >= core->start_boot_ms + START_WAIT_MS)
        return false;
    swim_refresh_candidates(core);
    return core->unknown_count > 0 || core->sole_voter.state == SOLE_VOTER_WAITING;
}

bool commits_are_starting(const struct core *core)
{
    const size_t live_count = member_live_count(core->members);
    return (!core->synced && live_count > 1) ||
           (live_count < member_count(core->members) &&
            core->now.boot_ms < core->start_boot_ms + START_WAIT_MS);
}

/* Returns true if another node could be writing the key. That includes peers that seem dead, and
 * voters that membership has forgotten, because they may be running behind a partition. A malformed
 * key cannot be sent to a peer, and is left to the local store to reject. */
static bool involves_peers(const struct core *core, const char *key)
{
    size_t key_bytes = strlen(key);
    return key_bytes > 0 && key_bytes <= WIRE_OBJECT_KEY_BYTES_MAX &&
           utf8_valid_bytes(bytes_of_string(key)) == key_bytes &&
           (member_count(core->members) > 1 || majority_rejects_writes(core));
}

bool commits_are_needed(struct core *core, const struct core_request *request)
{
    return request->commit != CORE_COMMIT_LOCAL && (!request->dry_run || request->confirms_base) &&
           involves_peers(core, request->key);
}

int commits_begin(struct core *core, const struct core_request *request, struct error *error)
{
    struct commits *commits = core->commits;
    if (commits->count >= COMMITS_MAX ||
        commits->body_bytes + request->body.size_bytes > BODY_BYTES_MAX)
        return error_set(error, ERROR_UNAVAILABLE,
                         "too many writes are waiting for other nodes; try again");
    struct commit *commit = MEM_NEW(struct commit);
    commit->key = mem_strdup(request->key);
    commit->request_body = mem_dup(request->body.data, request->body.size_bytes);
    commit->request = *request;
    commit->request.key = commit->key;
    commit->request.body.data = commit->request_body;
    if (request->companion_key != NULL)
        commit->request.companion_key = commit->companion_key = mem_strdup(request->companion_key);
    if (request->precondition_uid != NULL) {
        memcpy(commit->precondition_uid, request->precondition_uid, 16);
        commit->request.precondition_uid = commit->precondition_uid;
    }
    commit->begin_boot_ms = commit->send_boot_ms = core->now.boot_ms;
    commit->announced_boot_ms = BOOT_MS_NEVER;
    commit->companion_hlc = request->companion_hlc;
    commit->status_hash = records_status_hash(core, commit->companion_key, commit->companion_hlc);
    commit->list = coordinator_list(core, commit->key, commit->companion_key);
    coordinator_add_voters(core, &commit->list);
    commit->changes = commits->changes;
    commit->absences = commits->absences;
    commits->body_bytes += request->body.size_bytes;
    MEM_GROW(commits->items, commits->count, commits->capacity);
    commits->items[commits->count++] = commit;
    return 0;
}

/* Returns NULL if the request is finished. */
static struct commit *find_commit(const struct core *core, uint64_t request)
{
    for (size_t i = 0; i < core->commits->count; i++) {
        struct commit *commit = core->commits->items[i];
        if (commit->request.id == request && commit->phase != COMMIT_FINISHED)
            return commit;
    }
    return NULL;
}

static bool resume_deletion(struct core *core, const struct core_request *request)
{
    struct error error = ERROR_INIT;
    if (request_queue_is_full(core, request, &error) || commits_begin(core, request, &error) < 0)
        return false;
    find_commit(core, request->id)->is_resumed = true;
    return true;
}

void commits_fetch(struct core *core, const struct core_request *request)
{
    struct error error = ERROR_INIT;
    const bool is_needed = involves_peers(core, request->key);
    /* Reads leave half of the table to writes. */
    if (is_needed && core->commits->count < COMMITS_MAX / 2 &&
        commits_begin(core, request, &error) == 0)
        return;
    const bool fails = is_needed && request->commit != CORE_COMMIT_LOCAL;
    effects_reply(core->effects, request->id, fails ? ERROR_LIMIT : ERROR_NONE,
                  (struct bytes){.data = NULL}, "%s",
                  fails ? "too many requests are waiting for other nodes; try again" : "");
}

/* ---- Messages */

/* Tells the target of a fetch which object this node holds, if any. The body is omitted. */
static void name_held_object(const struct core *core, const struct commit *commit,
                             struct wire_commit *fetch)
{
    const struct store_object *held =
        store_raw_object(core->store, coordinator_object_key(commit->key, commit->companion_key));
    if (held == NULL)
        return;
    fetch->has_record = true;
    fetch->record = (struct wire_object){.key = bytes_of_string(held->key),
                                         .version = held->version,
                                         .generation = held->generation};
    memcpy(fetch->record.uid, held->uid, sizeof(held->uid));
}

static struct wire_commit message_of(const struct core *core, const struct commit *commit)
{
    struct wire_commit message = {.round = commit->round, .origin = core->node};
    message.has_known = store_newest_version(core->store, commit->key, &message.known);
    if (commit->companion_key != NULL && commit->phase != COMMIT_REPLICATING) {
        message.companion = bytes_of_string(commit->companion_key);
        message.companion_hlc = commit->request.companion_hlc;
        message.status_hash = commit->status_hash;
    }
    if (commit->phase == COMMIT_FETCHING) {
        message.step = WIRE_COMMIT_STEP_FETCH;
        message.key = bytes_of_string(commit->key);
        message.deletes = commit_deletes(commit);
        name_held_object(core, commit, &message);
        return message;
    }
    message.has_record = true;
    message.record = commit->proposal.record;
    message.step = WIRE_COMMIT_STEP_REPLICATE;
    if (commit->phase != COMMIT_REPLICATING) {
        message.step = commit->phase == COMMIT_PROPOSING ? WIRE_COMMIT_STEP_PROPOSE
                                                         : WIRE_COMMIT_STEP_ANNOUNCE;
        message.fetched = commit->fetched;
        message.base_precedence = commit->base_precedence;
        message.orphans = commit->request.orphans;
        message.evicts = commit->request.evicts;
        message.grace_ms = commit->request.verb == CORE_DELETE ? commit->request.grace_ms : 0;
    }
    return message;
}

void commit_announce_here(struct core *core, const struct commit *commit)
{
    ASSERT(commit->phase == COMMIT_ANNOUNCING && commit_deletes(commit));
    const struct wire_commit message = message_of(core, commit);
    if (register_roster_has(registers_roster(core->registers), core->node))
        (void)announcements_add(core, commit->key, commit->companion_key, &message);
}

static bool is_impatient(const struct core *core, const struct commit *commit)
{
    return commit_is_optional(commit) ||
           (commit->request.commit == CORE_COMMIT_PREFER_COORDINATED && majority_is_lost(core));
}

static void transmit(struct core *core, struct commit *commit)
{
    /* A write that has not begun has no proposal yet, and so must have nobody to send it to. */
    ASSERT(commit->phase != COMMIT_NEW || commit->waiting == 0);
    struct wire_commit message = message_of(core, commit);
    buf_auto_t payload = BUF_INIT;
    bool follows_pages = false;
    for (size_t i = 0; i < commit->list.count; i++) {
        if ((commit->waiting & 1u << i) == 0)
            continue;
        message.target = commit->list.nodes[i].node;
        message.target_generation = commit->list.nodes[i].generation;
        buf_clear(&payload);
        wire_put_commit(&payload, &message);
        const struct bytes bytes = {payload.data, payload.size_bytes};
        /* A peer that is receiving the state responds late. Even a small message is then costly to
         * repeat, because each response may contain the whole object. */
        follows_pages |= digests_should_spare(core, message.target, bytes.size_bytes);
        if (core->now.boot_ms >= commit->round_boot_ms + path_overdue_ms(core, message.target))
            path_doubt(core, message.target);
        datagram_outbox_add(core, message.target, bytes);
    }
    const uint32_t doublings = is_impatient(core, commit) ? 0 : commit->sends_count;
    uint64_t delay_ms =
        follows_pages ? RESEND_MAX_MS : backoff_ms(doublings + 1, RESEND_MIN_MS, RESEND_MAX_MS);
    if (payload.size_bytes > DATAGRAM_BYTES_MAX)
        delay_ms *= STREAM_RESEND_FACTOR;
    commit->sends_count++;
    commit->send_boot_ms = core->now.boot_ms + delay_ms;
}

void commits_resend_to(struct core *core, uint64_t node)
{
    for (size_t i = 0; i < core->commits->count; i++) {
        struct commit *commit = core->commits->items[i];
        if ((commit->waiting & coordinator_position(&commit->list, node)) != 0)
            commit->send_boot_ms = core->now.boot_ms;
    }
}

void commits_take_result(struct core *core, const struct wire_commit_result *result)
{
    majority_take_result(core, result);
    for (size_t i = 0; i < core->commits->count; i++) {
        struct commit *commit = core->commits->items[i];
        if (commit->round == result->round && commit->phase < COMMIT_DECIDED &&
            commit->waiting != 0)
            commit_take_result(core, commit, result);
    }
}

/* ---- Replies */

static void reply_if_ready(struct core *core, struct commit *commit)
{
    if (commit->phase != COMMIT_DECIDED || !commit->is_acknowledged)
        return;
    bool fails = commit->decision.code != ERROR_NONE;
    const struct error *result = fails || commit->acknowledgment.code == ERROR_NONE
                                     ? &commit->decision
                                     : &commit->acknowledgment;
    /* Only a write that had a term raises the precedence. Any other was accepted without the
     * majority, and may still lose. */
    if (!fails && commit->proposal.record.precedence == commit->base_precedence &&
        registers_roster(core->registers)->epoch != 0)
        snprintf(commit->decision.message, ERROR_MESSAGE_BYTES_MAX, "%s", MINORITY_WARNING);
    commit_enter(commit, COMMIT_FINISHED);
    effects_reply(core->effects, commit->request.id, result->code,
                  (struct bytes){commit->payload.data, fails ? 0 : commit->payload.size_bytes},
                  "%s", result->message);
}

void commits_reply(struct core *core, uint64_t request, enum error_code code, struct bytes payload,
                   const char *message)
{
    struct commit *commit = find_commit(core, request);
    if (commit == NULL) {
        effects_reply(core->effects, request, code, payload, "%s", message);
        return;
    }
    commit->is_acknowledged = true;
    commit->acknowledgment.code = code;
    snprintf(commit->acknowledgment.message, ERROR_MESSAGE_BYTES_MAX, "%s", message);
    buf_append_bytes(&commit->payload, payload);
    reply_if_ready(core, commit);
}

/* ---- Crashes */

void commits_enter_trail(struct core *core, const char *key)
{
    commits_leave_trail(core); /* One step can handle the writes of several tenants. */
    core_enter_request(core, key, core->now.wall_ms);
    core->commits->is_in_trail = true;
}

void commits_leave_trail(struct core *core)
{
    if (core->commits->is_in_trail)
        core_leave(core);
    core->commits->is_in_trail = false;
}

/* ---- Time */

static boot_ms_t expiry_of(const struct core *core, const struct commit *commit)
{
    if (commit->request.verb == CORE_FETCH &&
        commit->request.commit == CORE_COMMIT_PREFER_COORDINATED && !majority_is_lost(core))
        return commit->begin_boot_ms + READ_PATIENCE_MS;
    return commit->begin_boot_ms + (is_impatient(core, commit) ? PATIENCE_MS : TIMEOUT_MS);
}

static void expire(struct core *core, struct commit *commit)
{
    if (!is_impatient(core, commit)) {
        commit_give_up(core, commit);
        return;
    }
    snprintf(commit->decision.message, ERROR_MESSAGE_BYTES_MAX, "%s", MINORITY_WARNING);
    commit_decide_locally(core, commit);
}

static bool lacks_majority(const struct core *core, const struct commit *commit)
{
    /* A deletion that this voter resumes may have lost long ago, to a write that this node has
     * missed. Only the majority can show that, so none of the exemptions below applies. */
    if (commit->is_resumed)
        return majority_is_lost(core);
    return !commit_is_optional(commit) && !commit->request.allows_minority &&
           majority_rejects_writes(core);
}

static void commit_settle(struct core *core, struct commit *commit)
{
    if (commit->phase == COMMIT_NEW && awaits_members(core))
        commit->send_boot_ms = core->start_boot_ms + START_WAIT_MS;
    else if (commit->phase < COMMIT_DECIDED && lacks_majority(core, commit))
        commit_reject(core, commit);
    else
        commit_advance(core, commit);
    if (commit->phase < COMMIT_DECIDED && core->now.boot_ms >= expiry_of(core, commit))
        expire(core, commit);
    if (commit->phase < COMMIT_DECIDED && core->now.boot_ms >= commit->send_boot_ms)
        transmit(core, commit);
    reply_if_ready(core, commit);
    if (commit->is_resumed && commit->phase == COMMIT_FINISHED)
        announcements_end(core, commit->request.id);
}

void commits_settle(struct core *core)
{
    struct commits *commits = core->commits;
    size_t kept_count = 0;
    coordinator_note_absences(core);
    majority_settle(core);
    /* A node without a majority may hold versions that will lose when the partition heals. That
     * doubt lasts until the node has had time to catch up, and for as long as it is still receiving
     * the state. */
    if (majority_rejects_writes(core) ||
        (core->transfer.is_behind && core->now.boot_ms < commits->doubt_boot_ms))
        commits->doubt_boot_ms = core->now.boot_ms + CATCH_UP_MS;
    announcements_settle(core, resume_deletion);
    for (size_t i = 0; i < commits->count; i++)
        commit_settle(core, commits->items[i]);
    for (size_t i = 0; i < commits->count; i++) {
        if (commits->items[i]->phase == COMMIT_FINISHED)
            commit_free(commits, commits->items[i]);
        else
            commits->items[kept_count++] = commits->items[i];
    }
    commits->count = kept_count;
}

bool core_awaits_verdicts(const struct core *core)
{
    for (size_t i = 0; i < core->commits->count; i++)
        if (core->commits->items[i]->phase <= COMMIT_PROPOSING &&
            core->commits->items[i]->request.verb != CORE_FETCH)
            return true;
    return false;
}

boot_ms_t commits_deadline(const struct core *core)
{
    boot_ms_t deadline = core->outbox.count > 0 ? core->now.boot_ms : majority_deadline(core);
    deadline = min_u64(deadline, announcements_deadline(core));
    for (size_t i = 0; i < core->commits->count; i++) {
        const struct commit *commit = core->commits->items[i];
        if (commit->phase >= COMMIT_DECIDED)
            continue;
        deadline = min_u64(deadline, min_u64(commit->send_boot_ms, expiry_of(core, commit)));
    }
    return deadline;
}

void commits_validate(const struct core *core)
{
    size_t body_bytes = 0;
    for (size_t i = 0; i < core->commits->count; i++) {
        const struct commit *commit = core->commits->items[i];
        body_bytes += commit->request.body.size_bytes;
        ASSERT(commit->list.count > 0 && commit->waiting < 1u << LISTED_MAX);
        ASSERT(commit->phase != COMMIT_PROPOSING || commit->stamps_count > 0);
        ASSERT(commit->phase >= COMMIT_REPLICATING || !commit->is_acknowledged);
    }
    ASSERT(core->commits->count <= COMMITS_MAX);
    ASSERT(body_bytes == core->commits->body_bytes && body_bytes <= BODY_BYTES_MAX);
}
