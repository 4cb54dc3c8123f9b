/* Acknowledges writes only once other nodes have them on disk (proto/state.md 9). The writer
 * repeatedly sends the record and a query to the members that have not confirmed it. A member
 * confirms once the version, or a successor of it, is durable there. Silence never counts as a
 * confirmation, and a majority is counted over all permanent members, not only the live ones. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/object/status_register.h"
#include "shoal/coordinator.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

/* Maximum waiting writes. Further ones are rejected before anything is written. */
#define ACKS_MAX 1024
/* Maximum peer queries that wait for the local disk. Further ones are dropped, and peers retry
 * them. */
#define CONFIRMATIONS_MAX 4096
/* Members queried per batch: SMALL if the record fits in a datagram, else LARGE. QUERY_PAUSE_MS
 * separates the batches. */
#define QUERY_SMALL_MAX 128
#define QUERY_LARGE_MAX 16
#define QUERY_PAUSE_MS  20
/* Retry delay for members that have not confirmed. A commit takes milliseconds, or a second under
 * load. */
#define QUERY_AGAIN_MIN_MS 250
#define QUERY_AGAIN_MAX_MS 1000
/* A large record waits behind the pages of a member that is catching up. Only one pass in this many
 * sends it to such a member again. */
#define PASSES_PER_RECORD 8
/* Largest cluster in which CORE_ACK_SHOWN queries members. In larger ones, gossip delivers a write
 * in time and querying costs more than it saves. */
#define QUERY_SHOWN_MEMBERS_MAX 64
/* How long a write waits after its node has returned, until the nodes agree on the coordinator. */
#define REJOIN_MS 1000
/* How long a dead member still counts toward the cluster size. Membership forgets it after this
 * time. */
#define DEAD_COUNTS_MS UINT64_C(86400000)
/* A precedence that shares its term with no version. */
#define PRECEDENCE_WITHOUT_TERM UINT64_MAX

/* A member that has confirmed the write. `known` is the cluster size as that member sees it, and
 * `coordinator` the key's first node in its list. */
struct holder {
    uint64_t node, coordinator;
    uint32_t known;
};

/* A write that waits for confirmations. `holders` is strictly sorted by node and excludes this
 * node. */
struct ack {
    uint64_t request;
    uint64_t sequence; /* The write's sequence number on the local disk. */
    enum core_ack level;
    uint32_t timeout_ms;
    boot_ms_t deadline_boot_ms, query_boot_ms;
    uint64_t query_again_ms;
    uint64_t queried_up_to; /* Node ID after which the next batch of queries starts. */
    uint64_t absences;      /* The value in `struct commits` to which `holders` belongs. */
    bool is_status;
    char *object_key;     /* NULL unless the write is coordinated and must prevail. */
    uint64_t coordinator; /* The coordinator that is known to have it, or 0. */
    bool in_memory;       /* Peers need not have the write on disk. */
    bool own_stored;      /* The write is on the local disk. */
    bool changed;         /* A confirmation arrived since the last check. */
    struct wire_version version;
    uint8_t uid[16];
    struct buf payload; /* The reply to the client. */
    struct buf query;   /* The encoded record, followed by a `stored_query` message. */
    size_t record_bytes;
    uint32_t passes_count;  /* How often all members were queried. */
    struct holder *holders; /* The members that have confirmed. */
    size_t holders_count, holders_capacity;
};

struct confirmation {
    uint64_t node, coordinator;
    uint64_t sequence;
    struct wire_version version;
    uint8_t uid[16];
    bool in_memory;
};

struct tally {
    uint32_t known, stored;
    /* Number of holders for which `stored` is a majority of the members they know. */
    uint32_t sure;
    bool all_live; /* All live members have the write. */
};

static void ack_fini(struct ack *ack)
{
    buf_fini(&ack->payload);
    buf_fini(&ack->query);
    mem_free(ack->holders);
    mem_free(ack->object_key);
}

void acks_fini(struct core *core)
{
    for (size_t i = 0; i < core->acks_count; i++)
        ack_fini(&core->acks[i]);
    mem_free(core->acks);
    mem_free(core->confirmations);
}

bool acks_full(const struct core *core)
{
    return core->acks_count >= ACKS_MAX;
}

/* Builds the query that peers confirm. A peer may have a later version, and too little history to
 * tell whether that descends from this one. It assumes so if both are of the same term, in which
 * one coordinator ordered the writes. That is valid only if this version was decided in its term. A
 * version that merely inherited its precedence shares it with its competitors, so its query names
 * no term. */
static void put_query(struct ack *ack, const struct wire_object *object, bool is_decided)
{
    const bool has_term = is_decided || ack->object_key == NULL;
    struct wire_stored_query query = {.key = object->key,
                                      .version = ack->version,
                                      .deleted = object->deleted,
                                      .in_memory = ack->in_memory,
                                      .must_prevail = ack->level != CORE_ACK_SHOWN,
                                      .precedence =
                                          has_term ? object->precedence : PRECEDENCE_WITHOUT_TERM};
    ARRAY_COPY(query.uid, object->uid);
    if (ack->is_status && ack->object_key != NULL)
        query.companion = bytes_of_string(ack->object_key);
    wire_put_stored_query(&ack->query, &query);
}

void acks_add(struct core *core, const struct core_request *request, struct buf *payload,
              const struct buf *record, bool is_decided)
{
    struct wire_message message;
    size_t consumed_bytes = 0;
    ASSERT(request->ack != CORE_ACK_LOCAL && !acks_full(core));
    wire_arena_reset(&core->arena);
    ASSERT(wire_message_decode(bytes_of_buf(record), &core->arena, &message, &consumed_bytes) ==
           WIRE_OK);
    ASSERT(message.type == WIRE_MESSAGE_OBJECT);
    const struct wire_object *object = &message.as.object;
    MEM_GROW(core->acks, core->acks_count, core->acks_capacity);
    struct ack *ack = &core->acks[core->acks_count++];
    uint32_t timeout_ms =
        request->ack_timeout_ms != 0 ? request->ack_timeout_ms : CORE_ACK_TIMEOUT_MS;
    *ack = (struct ack){
        .request = request->id,
        .sequence = core->persist_sequence,
        .level = request->ack,
        .in_memory = request->ack == CORE_ACK_SHOWN && request->commit != CORE_COMMIT_LOCAL,
        .absences = core->commits->absences,
        .is_status = bytes_have_prefix(object->key, MODEL_STATUS_PREFIX),
        .timeout_ms = timeout_ms,
        .deadline_boot_ms = core->now.boot_ms + timeout_ms,
        .query_boot_ms = request->ack == CORE_ACK_SHOWN &&
                                 member_live_count(core->members) > QUERY_SHOWN_MEMBERS_MAX
                             ? BOOT_MS_NEVER
                             : core->now.boot_ms,
        .query_again_ms = QUERY_AGAIN_MIN_MS,
        .version = {.hlc = object->version.hlc, .node = object->version.node},
        .payload = BUF_INIT,
        .query = BUF_INIT,
        .record_bytes = record->size_bytes,
    };
    ARRAY_COPY(ack->uid, object->uid);
    buf_append(&ack->payload, payload->data, payload->size_bytes);
    buf_fini(payload);
    if (ack->level != CORE_ACK_SHOWN && request->commit != CORE_COMMIT_LOCAL && !object->deleted)
        ack->object_key = mem_strdup(coordinator_object_key(request->key, request->companion_key));
    buf_append(&ack->query, record->data, record->size_bytes);
    put_query(ack, object, is_decided);
}

/* ---- Counting confirmations */

/* Returns the holder, or NULL if the node has not confirmed. Sets `*ret_at` to its insertion
 * index. */
static struct holder *find_holder(const struct ack *ack, uint64_t node, size_t *ret_at)
{
    size_t at;
    BISECT(at, ack->holders_count, ack->holders[at].node < node);
    *ret_at = at;
    return at < ack->holders_count && ack->holders[at].node == node ? &ack->holders[at] : NULL;
}

static bool counts(const struct core *core, const struct member_view *view)
{
    if (!member_is_counted(core, view->node, view->status) ||
        member_is_temporary(core, view->record))
        return false;
    return view->status != MEMBER_DEAD || core->now.boot_ms - view->since_boot_ms < DEAD_COUNTS_MS;
}

static uint32_t acks_known_count(const struct core *core)
{
    uint32_t known = 0;
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view;
        member_at(core->members, i, &view);
        known += counts(core, &view);
    }
    return known;
}

/* Counts the holders, including this node, for which the write is on a majority of the members that
 * they themselves know. A node that has met only one of five members would otherwise mistake two
 * copies for a majority (proto/state.md 9). */
static uint32_t sure_count(const struct core *core, const struct ack *ack,
                           const struct tally *tally)
{
    struct member_view self;
    uint32_t sure = ack->own_stored && tally->stored > tally->known / 2 &&
                    member_find(core->members, core->node, &self) && counts(core, &self);
    for (size_t i = 0; i < ack->holders_count; i++) {
        const struct holder *holder = &ack->holders[i];
        struct member_view view;
        sure += tally->stored > holder->known / 2 &&
                member_find(core->members, holder->node, &view) && counts(core, &view);
    }
    return sure;
}

static struct tally tally_of(const struct core *core, const struct ack *ack)
{
    struct tally tally = {.all_live = true};
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view;
        size_t at = 0;
        member_at(core->members, i, &view);
        bool stored = view.self ? ack->own_stored : find_holder(ack, view.node, &at) != NULL;
        bool is_live = member_status_is_live(view.status);
        const bool is_counted = counts(core, &view);
        tally.known += is_counted;
        tally.stored += is_counted && stored;
        tally.all_live = tally.all_live && (stored || !is_live);
    }
    tally.sure = sure_count(core, ack, &tally);
    return tally;
}

/* Returns true if `coordinator`, which a confirming voter has named, is known to have the write. A
 * new coordinator may have fetched the key from that voter just before the write arrived there, and
 * accepted a competing one. The voter's confirmation therefore counts only once that coordinator
 * has confirmed the write too. */
static bool is_known_to(const struct core *core, const struct ack *ack, uint64_t coordinator)
{
    size_t at = 0;
    return ack->object_key == NULL || coordinator == ack->coordinator ||
           coordinator == core->node || find_holder(ack, coordinator, &at) != NULL;
}

/* Returns true if a quorum of the voters has the write. A majority of the members is not enough:
 * they can be on one side of a partition and most voters on the other, where writes continue and
 * later prevail. */
static bool includes_most_voters(const struct core *core, const struct ack *ack)
{
    struct register_quorum voters;
    register_quorum_of(registers_roster(core->registers), false, &voters);
    const uint64_t coordinator =
        ack->object_key != NULL ? core_coordinator(core, ack->object_key) : 0;
    uint32_t mask = 0;
    if (ack->own_stored && is_known_to(core, ack, coordinator))
        mask = register_quorum_bit(&voters, core->node);
    for (size_t i = 0; i < ack->holders_count; i++)
        if (is_known_to(core, ack, ack->holders[i].coordinator))
            mask |= register_quorum_bit(&voters, ack->holders[i].node);
    return voters.targets_count == 0 || register_quorum_is_met(&voters, mask);
}

static bool is_enough(const struct core *core, const struct ack *ack)
{
    if (ack->level == CORE_ACK_SHOWN)
        return ack->own_stored && ack->holders_count + 1 >= member_live_count(core->members) &&
               tally_of(core, ack).all_live;
    /* A node that has not joined yet does not know the cluster's size. */
    if (core->is_joining)
        return false;
    /* Shortcut: holders that are not a majority of the live members cannot be a majority of all
     * members. */
    if (2 * (ack->holders_count + 1) + core->live_temporary_count <=
        member_live_count(core->members))
        return false;
    struct tally tally = tally_of(core, ack);
    return tally.sure > tally.known / 2 && includes_most_voters(core, ack) &&
           (ack->level == CORE_ACK_MAJORITY || tally.all_live);
}

static const char *describe_shortfall(const struct core *core, const struct ack *ack,
                                      const struct tally *tally)
{
    if (core->is_joining)
        return "this node has not joined the cluster yet";
    if (tally->stored <= tally->known / 2)
        return "dead members also count toward the majority";
    if (tally->sure <= tally->known / 2)
        return "the confirming nodes know more members than this node does";
    if (!includes_most_voters(core, ack))
        return "most voters have not confirmed it";
    return "a live member has not confirmed it";
}

/* The write must be durable: on the local disk, or else on a peer's. */
static void acknowledge(struct core *core, const struct ack *ack)
{
    ASSERT(ack->own_stored || (ack->level != CORE_ACK_SHOWN && ack->holders_count > 0));
    commits_reply(core, ack->request, ERROR_NONE,
                  (struct bytes){ack->payload.data, ack->payload.size_bytes}, "");
}

static void give_up(struct core *core, const struct ack *ack)
{
    if (ack->level == CORE_ACK_SHOWN) {
        acknowledge(core, ack);
        return;
    }
    struct tally tally = tally_of(core, ack);
    struct error error = ERROR_INIT;
    error_set(&error, ERROR_TIMEOUT,
              "stored on %u of %u known members after %u.%u s, which is not enough for --ack "
              "%s (%s); the write is kept and will reach the other nodes, unless it loses to "
              "a concurrent one",
              tally.stored, tally.known, ack->timeout_ms / 1000, ack->timeout_ms % 1000 / 100,
              ack->level == CORE_ACK_ALL ? "all" : "majority",
              describe_shortfall(core, ack, &tally));
    commits_reply(core, ack->request, error.code,
                  (struct bytes){ack->payload.data, ack->payload.size_bytes}, error.message);
}

/* ---- Sending queries */

/* Queries the next batch of live members that have not confirmed. Also queries again any holder
 * that knew too many members to see a majority, because some may have left since, or whose
 * coordinator lacks the write. */
static void send_queries(struct core *core, struct ack *ack)
{
    struct bytes query = {ack->query.data, ack->query.size_bytes};
    bool small = query.size_bytes <= DATAGRAM_BYTES_MAX;
    size_t budget = small ? QUERY_SMALL_MAX : QUERY_LARGE_MAX;
    size_t members_count = member_count(core->members);
    for (size_t i = 0; i < members_count && budget > 0; i++) {
        struct member_view view;
        size_t at = 0;
        member_at(core->members, i, &view);
        const struct holder *holder = find_holder(ack, view.node, &at);
        if (view.node <= ack->queried_up_to || view.self ||
            (holder != NULL && ack->holders_count > holder->known / 2 &&
             is_known_to(core, ack, holder->coordinator)) ||
            !member_status_is_live(view.status))
            continue;
        const bool is_on_its_way = !small && ack->passes_count % PASSES_PER_RECORD != 0 &&
                                   digests_should_spare(core, view.node, query.size_bytes);
        const size_t skipped_bytes = is_on_its_way ? ack->record_bytes : 0;
        datagram_outbox_add(
            core, view.node,
            (struct bytes){query.data + skipped_bytes, query.size_bytes - skipped_bytes});
        if (ack->passes_count > 1 && holder == NULL)
            path_doubt(core, view.node);
        ack->queried_up_to = view.node;
        budget--;
    }
    if (budget == 0) {
        ack->query_boot_ms = core->now.boot_ms + QUERY_PAUSE_MS;
        return;
    }
    ack->queried_up_to = 0;
    ack->passes_count++;
    ack->query_boot_ms = core->now.boot_ms + ack->query_again_ms;
    ack->query_again_ms =
        (uint32_t)backoff_next_ms(ack->query_again_ms, QUERY_AGAIN_MIN_MS, QUERY_AGAIN_MAX_MS);
}

static void add_holder(struct ack *ack, size_t at, struct holder holder)
{
    MEM_GROW(ack->holders, ack->holders_count, ack->holders_capacity);
    memmove(&ack->holders[at + 1], &ack->holders[at],
            (ack->holders_count - at) * sizeof(ack->holders[0]));
    ack->holders[at] = holder;
    ack->holders_count++;
}

void acks_skip_query(struct core *core, uint64_t request, uint64_t node)
{
    for (size_t i = 0; i < core->acks_count && node != core->node; i++) {
        struct ack *ack = &core->acks[i];
        size_t at = 0;
        if (ack->request == request && ack->in_memory && find_holder(ack, node, &at) == NULL)
            add_holder(ack, at, (struct holder){.node = node});
    }
}

void acks_set_coordinator(struct core *core, uint64_t request, uint64_t node)
{
    for (size_t i = 0; i < core->acks_count; i++)
        if (core->acks[i].request == request && core->acks[i].object_key != NULL) {
            core->acks[i].coordinator = node;
            core->acks[i].changed = true;
        }
}

void acks_take_stored(struct core *core, uint64_t node, const struct wire_stored *stored)
{
    for (size_t i = 0; i < core->acks_count; i++) {
        struct ack *ack = &core->acks[i];
        size_t at = 0;
        if (ack->version.hlc != stored->version.hlc || ack->version.node != stored->version.node ||
            !ARRAY_EQUAL(ack->uid, stored->uid) || node == core->node ||
            (stored->in_memory && !ack->in_memory))
            continue;
        struct holder *holder = find_holder(ack, node, &at);
        const struct holder confirmed = {node, stored->coordinator, stored->known_members};
        if (holder != NULL)
            *holder = confirmed;
        else if (ack->holders_count < member_count(core->members))
            add_holder(ack, at, confirmed);
        ack->changed = true;
    }
}

/* ---- Handling queries */

static void confirm(struct core *core, const struct confirmation *confirmation, uint32_t known)
{
    buf_auto_t packet = BUF_INIT;
    struct wire_stored stored = {.version = confirmation->version,
                                 .known_members = known,
                                 .coordinator = confirmation->coordinator,
                                 .in_memory = confirmation->in_memory};
    ARRAY_COPY(stored.uid, confirmation->uid);
    wire_put_stored(&packet, &stored);
    datagram_outbox_add(core, confirmation->node, bytes_of_buf(&packet));
}

/* Returns true if this node has the write but must not confirm it, because a concurrent write may
 * prevail. If the writer is dead in this node's view, another coordinator may have taken over its
 * keys. If this node's disk was damaged, it may have forgotten the competing write. */
static bool is_in_doubt(const struct core *core, uint64_t node, const char *key,
                        const struct wire_stored_query *query)
{
    return query->must_prevail && !query->deleted &&
           (!member_is_live(core->members, node) || damage_abstains(core) ||
            store_may_have_lost(core->store, key, query->uid, query->version, query->precedence));
}

void acks_take_query(struct core *core, uint64_t node, const struct wire_stored_query *query)
{
    char key_text[WIRE_OBJECT_KEY_BYTES_MAX + 1], companion_text[WIRE_OBJECT_KEY_BYTES_MAX + 1];
    const char *key = coordinator_key_text(query->key, key_text);
    const char *companion = coordinator_key_text(query->companion, companion_text);
    if (key == NULL || node == core->node || core->confirmations_count >= CONFIRMATIONS_MAX ||
        !store_covers(core->store, key, query->uid, &query->version, query->deleted) ||
        is_in_doubt(core, node, key, query))
        return;
    struct confirmation confirmation = {
        .node = node,
        .coordinator =
            query->must_prevail ? coordinator_list(core, key, companion).nodes[0].node : 0,
        .sequence = query->in_memory ? 0 : core->persist_sequence,
        .in_memory = query->in_memory,
        .version = {.hlc = query->version.hlc, .node = query->version.node},
    };
    ARRAY_COPY(confirmation.uid, query->uid);
    MEM_GROW(core->confirmations, core->confirmations_count, core->confirmations_capacity);
    core->confirmations[core->confirmations_count++] = confirmation;
}

static void confirm_stored(struct core *core)
{
    size_t kept_count = 0;
    uint32_t known = 0; /* Computed on first use. */
    for (size_t i = 0; i < core->confirmations_count; i++) {
        struct confirmation *confirmation = &core->confirmations[i];
        if (confirmation->sequence > core->persisted_sequence) {
            core->confirmations[kept_count++] = *confirmation;
            continue;
        }
        if (known == 0)
            known = acks_known_count(core);
        confirm(core, confirmation, known);
    }
    core->confirmations_count = kept_count;
}

/* Returns true if a CORE_ACK_SHOWN write is not on the local disk yet, so a crash could lose it. */
static bool waits_for_own_disk(const struct ack *ack)
{
    return ack->level == CORE_ACK_SHOWN && !ack->own_stored;
}

/* Replies to the write if it has enough confirmations or has timed out, and then returns false.
 * Membership changes are noticed at the next query. */
static bool ack_settle(struct core *core, struct ack *ack)
{
    if (!ack->own_stored && ack->sequence <= core->persisted_sequence)
        ack->own_stored = ack->changed = true;
    /* This node was paused or accused, so its peers may have declared it dead, and a new
     * coordinator may be accepting a concurrent write. Discard the confirmations, and collect new
     * ones once the peers know that this node is back. */
    if (ack->absences != core->commits->absences && ack->level != CORE_ACK_SHOWN) {
        ack->absences = core->commits->absences;
        ack->holders_count = 0;
        ack->query_boot_ms = core->now.boot_ms + REJOIN_MS;
        /* The object of a status may have been deleted in the meantime. New confirmations would not
         * reveal that, because the status is a separate key, so the write times out now. */
        if (ack->is_status)
            ack->deadline_boot_ms = core->now.boot_ms;
    }
    bool late = ack->deadline_boot_ms <= core->now.boot_ms && !waits_for_own_disk(ack);
    bool due = ack->query_boot_ms <= core->now.boot_ms;
    if ((ack->changed || late || due) && is_enough(core, ack)) {
        acknowledge(core, ack);
        return false;
    }
    ack->changed = false;
    if (late)
        give_up(core, ack);
    else if (due)
        send_queries(core, ack);
    return !late;
}

void acks_settle(struct core *core)
{
    size_t kept_count = 0;
    confirm_stored(core);
    for (size_t i = 0; i < core->acks_count; i++) {
        if (ack_settle(core, &core->acks[i]))
            core->acks[kept_count++] = core->acks[i];
        else
            ack_fini(&core->acks[i]);
    }
    core->acks_count = kept_count;
}

boot_ms_t acks_deadline(const struct core *core)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    for (size_t i = 0; i < core->acks_count; i++) {
        const struct ack *ack = &core->acks[i];
        if (ack->deadline_boot_ms < deadline && !waits_for_own_disk(ack))
            deadline = ack->deadline_boot_ms;
        if (ack->query_boot_ms < deadline)
            deadline = ack->query_boot_ms;
    }
    return deadline;
}

void acks_validate(const struct core *core)
{
    ASSERT(core->acks_count <= ACKS_MAX);
    ASSERT(core->confirmations_count <= CONFIRMATIONS_MAX);
    for (size_t i = 0; i < core->acks_count; i++) {
        const struct ack *ack = &core->acks[i];
        ASSERT(ack->level != CORE_ACK_LOCAL && ack->request != 0);
        ASSERT(ack->sequence <=
               (ack->own_stored ? core->persisted_sequence : core->persist_sequence));
        for (size_t k = 0; k < ack->holders_count; k++)
            ASSERT(ack->holders[k].node != core->node &&
                   (k == 0 || ack->holders[k - 1].node < ack->holders[k].node));
    }
}
