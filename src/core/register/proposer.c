/* The proposer role of CASPaxos (section 2.2 of the paper; register.c has an overview). Other
 * section numbers refer to proto/registers.md.
 *
 * An operation makes attempts until one succeeds or its time runs out. An attempt has up to three
 * rounds, each of which waits for a quorum:
 *
 *   READING     Optional, and without a ballot. read_quorum() finishes the operation if it
 *               changes nothing and a quorum already has the newest value.
 *   PREPARING   Collects promises. decide() then applies the operation to the newest value.
 *   ACCEPTING   Has the result accepted. Skipped if nothing changes and a quorum has the value.
 *
 * An attempt that is rejected or times out is repeated after a random delay, so that two proposers
 * do not keep aborting each other.
 *
 * Once an operation has sent its own value to any acceptor, it is `uncertain`. Even if the round
 * fails, another proposer may find that value and get it chosen. From then on, the operation must
 * never report that it had no effect: it ends as done or as unknown (3.4). */
#include <string.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/state_table.h"
#include "src/core/register/register_internal.h"

/* To pass a value's age on to new voters, a copy must write the value even if they already have it
 * (5.6). A lower age than this means that the lease is in use and gains little from that, while the
 * write would compete with its holder. */
#define COPIED_AGE_MS_MIN 2000

/* An attempt can start over at any time, but only promises lead to the accept phase (3.3). */
#define NEXT_ATTEMPT                                                                               \
    (STATE_BIT(PHASE_WAITING) | STATE_BIT(PHASE_READING) | STATE_BIT(PHASE_PREPARING))

static const struct state_row operation_phases[] = {
    [PHASE_WAITING] = {"waiting",
                       NEXT_ATTEMPT | STATE_BIT(PHASE_LISTING) | STATE_BIT(PHASE_EXTENDING)},
    [PHASE_READING] = {"reading", NEXT_ATTEMPT},
    [PHASE_PREPARING] = {"preparing", NEXT_ATTEMPT | STATE_BIT(PHASE_ACCEPTING)},
    [PHASE_ACCEPTING] = {"accepting", NEXT_ATTEMPT},
    [PHASE_LISTING] = {"listing", STATE_BIT(PHASE_WAITING)},
    [PHASE_EXTENDING] = {"extending", 0}, /* An extension is never restarted (5.5). */
};

static uint64_t new_id(struct registers *registers)
{
    uint64_t id = 0;
    while (id == 0)
        id = prng_next(&registers->prng);
    return id;
}

struct operation *operation_new(struct registers *registers, int verb, struct bytes key,
                                struct bytes body, uint32_t timeout_ms)
{
    if (registers->operations_count >= REGISTER_OPERATIONS_MAX)
        return NULL;
    struct operation *operation = MEM_NEW(struct operation);
    operation->id = new_id(registers);
    operation->verb = verb;
    operation->key = bytes_copy(key);
    operation->is_extensible = register_pool_of(key) == REGISTER_POOL_SYSTEM;
    operation->body = bytes_copy(body);
    operation->start_boot_ms = registers->now.boot_ms;
    operation->timeout_ms = timeout_ms == 0 ? REGISTER_TIMEOUT_MS_DEFAULT : timeout_ms;
    operation->give_up_boot_ms = registers->now.boot_ms + operation->timeout_ms;
    registers->operations[registers->operations_count++] = operation;
    return operation;
}

void operation_free(struct operation *operation)
{
    bytes_free(operation->key);
    bytes_free(operation->body);
    bytes_free(operation->holder);
    bytes_free(operation->object);
    listing_free(operation->listing);
    mem_free(operation);
}

struct operation *operation_find(struct registers *registers, uint64_t id)
{
    for (size_t i = 0; i < registers->operations_count; i++)
        if (registers->operations[i]->id == id)
            return registers->operations[i];
    return NULL;
}

void operation_finish(struct registers *registers, struct operation *operation,
                      enum register_outcome outcome)
{
    /* No operation succeeds without a quorum, not even one that changes nothing. */
    ASSERT(outcome != REGISTER_DONE ||
           register_quorum_is_met(&operation->quorum, operation->responded));
    size_t at = 0;
    while (registers->operations[at] != operation)
        at++;
    registers->operations[at] = registers->operations[--registers->operations_count];
    if (operation->request != 0)
        report(registers, operation, outcome);
    else if (operation->verb == VERB_EXPIRE || operation->verb == VERB_COLLECT)
        collector_done(registers, operation, outcome);
    else
        driver_done(registers, operation, outcome);
    if (outcome == REGISTER_DONE &&
        (operation->verb == REGISTER_DELETE || operation->verb == VERB_EXPIRE))
        collector_collect(registers, operation->key);
    operation_free(operation);
}

/* ---- Sending requests */

/* When a lease is copied to new voters, returns how long it has been neither written nor extended,
 * or 0 if that is not passed on. Without this age, the new voters would count from zero, and the
 * lease of a dead holder would expire late (5.6). */
static uint64_t copied_age_ms(const struct operation *operation)
{
    return operation->verb == VERB_COPY && operation->is_extensible &&
                   operation->age_ms >= COPIED_AGE_MS_MIN
               ? operation->age_ms
               : 0;
}

void operation_send(struct registers *registers, struct operation *operation, uint64_t target,
                    bool with_roster)
{
    ASSERT(operation->phase != PHASE_WAITING &&
           register_quorum_bit(&operation->quorum, target) != 0);
    buf_auto_t payload = BUF_INIT;
    if (with_roster)
        roster_put(&registers->roster, &payload);
    if (operation->phase == PHASE_LISTING) {
        listing_put_request(operation, target, &payload);
    } else if (operation->phase == PHASE_EXTENDING) {
        const struct wire_register_extend extend = {.operation = operation->id,
                                                    .key = operation->key,
                                                    .ballot = ballot_to_wire(&operation->ballot),
                                                    .duration_ms = operation->duration_ms};
        wire_put_register_extend(&payload, &extend);
    } else if (operation->phase == PHASE_ACCEPTING) {
        struct wire_register_accept accept = {.operation = operation->id,
                                              .epoch = operation->epoch,
                                              .key = operation->key,
                                              .age_ms = copied_age_ms(operation),
                                              .ballot = ballot_to_wire(&operation->ballot)};
        struct bytes value = {.data = operation->value, .size_bytes = operation->value_bytes};
        ASSERT(wire_register_value_decode(value, &registers->arena, &accept.value) == WIRE_OK);
        wire_put_register_accept(&payload, &accept);
    } else {
        struct wire_register_prepare prepare = {.operation = operation->id,
                                                .epoch = operation->epoch,
                                                .key = operation->key,
                                                .collecting = operation->verb == VERB_COLLECT,
                                                .intent = attempt_intent(operation),
                                                .has_ballot = operation->phase == PHASE_PREPARING,
                                                .ballot = ballot_to_wire(&operation->ballot)};
        if (!prepare.has_ballot)
            prepare.ballot = (struct wire_ballot){.counter = 0};
        wire_put_register_prepare(&payload, &prepare);
    }
    send_now(registers, target, &payload);
}

/* Sends the request to the targets that have not responded. */
static void send_rest(struct registers *registers, struct operation *operation)
{
    for (size_t i = 0; i < operation->quorum.targets_count; i++) {
        uint64_t target = operation->quorum.targets[i];
        if ((operation->responded & register_quorum_bit(&operation->quorum, target)) == 0)
            operation_send(registers, operation, target, false);
    }
}

static void begin_round(struct registers *registers, struct operation *operation)
{
    uint64_t round_ms = backoff_ms(operation->attempts + 1, ROUND_MS, UINT64_C(8) * ROUND_MS);
    operation->sent_boot_ms = registers->now.boot_ms;
    operation->due_boot_ms =
        registers->now.boot_ms + prng_between(&registers->prng, round_ms, round_ms + round_ms / 4);
    send_rest(registers, operation);
}

static void send_all(struct registers *registers, struct operation *operation)
{
    operation->responded = operation->rejected = operation->roster_sent = operation->pending = 0;
    begin_round(registers, operation);
}

static void wait(struct registers *registers, struct operation *operation, uint64_t wait_ms)
{
    STATE_SET(operation_phases, operation->phase, PHASE_WAITING);
    operation->due_boot_ms = registers->now.boot_ms + wait_ms;
}

/* Returns a ballot higher than any that this node has seen (3.1). If a malicious peer has used up
 * the epoch's counters, returns the highest again, which acceptors reject. */
static struct ballot next_ballot(struct registers *registers)
{
    note_counter(registers, registers->roster.epoch << EPOCH_SHIFT);
    if ((registers->counter_seen + 1) >> EPOCH_SHIFT == registers->roster.epoch)
        registers->counter_seen++;
    return (struct ballot){.counter = registers->counter_seen, .node = registers->config.node};
}

void operation_begin(struct registers *registers, struct operation *operation)
{
    if (registers->roster.epoch == 0) {
        wait(registers, operation, operation->give_up_boot_ms - registers->now.boot_ms);
        return;
    }
    operation->epoch = registers->roster.epoch;
    operation->best = (struct ballot){.counter = 0};
    operation->value_bytes = 0;
    operation->uniform = 0;
    operation->age_ms = operation->written_age_ms = 0;
    bool lists = operation->verb == REGISTER_LIST || operation->verb == VERB_KEYS;
    register_quorum_of(&registers->roster, lists || operation->verb == VERB_DECIDE,
                       &operation->quorum);
    if (lists) {
        STATE_SET(operation_phases, operation->phase, PHASE_LISTING);
        /* Use a new ID, so that a late final page from an earlier attempt cannot end this listing
         * early. */
        operation->id = new_id(registers);
        listing_begin(operation);
    } else if (operation->verb == REGISTER_EXTEND) {
        STATE_SET(operation_phases, operation->phase, PHASE_EXTENDING);
        operation->ballot = ballot_of_known(&operation->known);
    } else if (attempt_reads_first(operation) && !operation->needs_ballot) {
        STATE_SET(operation_phases, operation->phase, PHASE_READING);
    } else {
        STATE_SET(operation_phases, operation->phase, PHASE_PREPARING);
        operation->ballot = next_ballot(registers);
    }
    /* A voter that missed the tombstone would bring the old value back once the others have freed
     * the key, so a collection needs every voter (6.2). It never runs under a joint roster. */
    if (operation->verb == VERB_COLLECT)
        operation->quorum.voters_needed = operation->quorum.targets_count;
    send_all(registers, operation);
}

/* Restarts the timeout at `boot_ms`, because the operation is waiting only for slow disks. */
static void prolong(struct operation *operation, boot_ms_t boot_ms)
{
    operation->give_up_boot_ms = max_u64(
        operation->give_up_boot_ms,
        min_u64(boot_ms + operation->timeout_ms, operation->start_boot_ms + REGISTER_SLOW_MS_MAX));
}

static void try_again(struct registers *registers, struct operation *operation)
{
    /* A collection fails if a client uses the key again or a voter does not respond. It is not
     * urgent, so it yields, and a later pass of the collector tries again. */
    if (operation->verb == VERB_COLLECT) {
        operation_finish(registers, operation, REGISTER_UNAVAILABLE);
        return;
    }
    if (operation->verb == REGISTER_EXTEND) {
        /* A voter refuses an extension if it has promised a contending ballot, even one that never
         * reached a quorum. The other voters may still confirm it, so one refusal is not final. But
         * they may also be down, so after a third of the timeout, report a conflict. The holder
         * then still has time to renew with a write. */
        if (register_quorum_is_lost(&operation->quorum, operation->rejected) ||
            (operation->rejected != 0 &&
             registers->now.boot_ms > operation->start_boot_ms + operation->timeout_ms / 3))
            operation_finish(registers, operation, REGISTER_CONFLICT);
        else /* Every round uses the same ballot, so earlier responses still count. */
            begin_round(registers, operation);
        return;
    }
    operation->attempts++;
    /* The competing proposer may have changed the value, so that this operation's condition now
     * fails. Start with a read again, which finds that out without disturbing the new holder. */
    if (operation->verb != REGISTER_READ)
        operation->needs_ballot = operation->contends = false;
    /* The delay must let a competing proposer finish both of its rounds. On slow disks, each of
     * them takes about as long as this operation's last round did, which can be far more than the
     * usual backoff. */
    const uint64_t most_ms = max_u64(backoff_ms(operation->attempts, BACKOFF_MS, BACKOFF_MS_MAX),
                                     2 * operation->slow_ms);
    wait(registers, operation, prng_between(&registers->prng, 1, most_ms));
    if (operation->slow_ms != 0)
        prolong(operation, operation->due_boot_ms);
}

static void begin_with_ballot(struct registers *registers, struct operation *operation,
                              bool contends)
{
    operation->needs_ballot = true;
    operation->contends = contends;
    operation_begin(registers, operation);
}

/* ---- Prepare phase */

static void accept_value(struct registers *registers, struct operation *operation,
                         enum register_outcome outcome)
{
    /* A ballot carries one value, and a quorum has promised it to this node (3.1, 3.3). */
    ASSERT(operation->phase == PHASE_PREPARING && operation->ballot.node == registers->config.node);
    ASSERT(register_quorum_is_met(&operation->quorum, operation->responded));
    operation->outcome = outcome;
    STATE_SET(operation_phases, operation->phase, PHASE_ACCEPTING);
    send_all(registers, operation);
}

static void write_value(struct registers *registers, struct operation *operation,
                        const struct wire_register_value *value, uint64_t base_sequence)
{
    /* An operation takes effect at most once. It can recognize its value later, and it proposes
     * again only on top of the value that it first meant to replace (3.4). */
    ASSERT(value->writer == registers->config.node && value->operation == operation->id);
    ASSERT(!operation->uncertain || base_sequence == operation->base_sequence);
    buf_auto_t encoded = BUF_INIT;
    wire_register_value_encode(value, &encoded);
    if (encoded.size_bytes > VALUE_BYTES_MAX) {
        operation_finish(registers, operation, REGISTER_LIMIT);
        return;
    }
    memcpy(operation->value, encoded.data, encoded.size_bytes);
    operation->value_bytes = encoded.size_bytes;
    operation->uncertain = true;
    operation->base_sequence = base_sequence;
    operation->age_ms = 0;
    accept_value(registers, operation, REGISTER_DONE);
}

/* Finishes an operation that changes nothing. The newest value may be on a minority of the
 * acceptors, where a later quorum could miss it. Reporting it would then reveal a value that never
 * takes effect. Unless a quorum already has it, it is therefore written back first. */
static void report_value(struct registers *registers, struct operation *operation,
                         enum register_outcome outcome)
{
    if (register_quorum_is_met(&operation->quorum, operation->uniform))
        operation_finish(registers, operation, outcome);
    else
        accept_value(registers, operation, outcome);
}

/* Applies the operation once a quorum has reported the newest value. */
static void decide(struct registers *registers, struct operation *operation)
{
    /* The quorum consists of promises from one epoch, which is the current one (3.2). */
    ASSERT(operation->phase == PHASE_PREPARING && operation->epoch == registers->roster.epoch);
    struct wire_register_value decoded, value;
    const struct wire_register_value *seen = attempt_best_value(registers, operation, &decoded);
    if (seen != NULL && is_tombstone(seen))
        note_counter(registers, seen->sequence);
    /* An earlier attempt's value has survived. Applying the operation again would apply it twice,
     * so only make sure that a quorum has that value (3.4). */
    if (attempt_finds_own(registers, operation, seen)) {
        report_value(registers, operation, REGISTER_DONE);
        return;
    }
    if (attempt_is_overtaken(operation, seen)) {
        operation_finish(registers, operation, REGISTER_UNKNOWN);
        return;
    }
    switch (change_decide(operation, seen, operation->age_ms, registers->config.node,
                          registers->now.wall_ms, &value)) {
    case CHANGE_WRITE:
        if (attempt_must_contend(operation, seen) && !operation->contends)
            begin_with_ballot(registers, operation, true);
        else
            write_value(registers, operation, &value, seen != NULL ? seen->sequence : 0);
        return;
    case CHANGE_NOTHING:
        /* Two operations write the value even if a quorum already has it. A collection does,
         * because acceptors free a tombstone only at the ballot at which they accepted it. A copy
         * does, because the accept message carries the value's age to the new voters. */
        if (seen != NULL && (operation->verb == VERB_COLLECT || copied_age_ms(operation) != 0))
            accept_value(registers, operation, REGISTER_DONE);
        else
            report_value(registers, operation, REGISTER_DONE);
        return;
    case CHANGE_CONFLICT:
        if (operation->uncertain)
            operation_finish(registers, operation, REGISTER_UNKNOWN);
        else
            report_value(registers, operation, REGISTER_CONFLICT);
        return;
    case CHANGE_BALLOT:
        try_again(registers, operation);
        return;
    }
    UNREACHABLE();
}

/* Finishes the operation if a read settles it, and otherwise chooses the intent of its ballot. */
static void read_quorum(struct registers *registers, struct operation *operation)
{
    ASSERT(operation->phase == PHASE_READING);
    ASSERT(register_quorum_is_met(&operation->quorum, operation->responded));
    struct wire_register_value decoded, value;
    const struct wire_register_value *seen = attempt_best_value(registers, operation, &decoded);
    enum change change =
        attempt_finds_own(registers, operation, seen)
            ? CHANGE_NOTHING
            : change_decide(operation, seen, operation->age_ms, registers->config.node,
                            registers->now.wall_ms, &value);
    bool is_chosen = register_quorum_is_met(&operation->quorum, operation->uniform);
    if (!attempt_finds_own(registers, operation, seen) && attempt_is_overtaken(operation, seen))
        operation_finish(registers, operation, REGISTER_UNKNOWN);
    else if (change == CHANGE_WRITE || change == CHANGE_BALLOT)
        begin_with_ballot(registers, operation, attempt_must_contend(operation, seen));
    /* A value that no quorum has must normally be written back before it is reported. A node that
     * finds a pod's lease taken is exempt. It asks again soon, so a conflict with a value that is
     * never chosen only delays it, while its ballot could abort the holder's write. */
    else if (!is_chosen && !(operation->joins && change == CHANGE_CONFLICT))
        begin_with_ballot(registers, operation, false);
    else if (change == CHANGE_NOTHING)
        operation_finish(registers, operation, REGISTER_DONE);
    else
        operation_finish(registers, operation,
                         operation->uncertain ? REGISTER_UNKNOWN : REGISTER_CONFLICT);
}

static void count_response(struct operation *operation, uint32_t bit)
{
    ASSERT(bit != 0 && (operation->responded & bit) == 0); /* Each voter counts once (4.1). */
    operation->responded |= bit;
    uint32_t count = register_quorum_count(operation->responded);
    operation->responses_max = count > operation->responses_max ? count : operation->responses_max;
}

/* Returns the operation if its current attempt awaits this response, otherwise NULL. */
static struct operation *awaited(struct registers *registers, uint64_t id, uint64_t epoch,
                                 uint64_t from, uint32_t *ret_bit)
{
    struct operation *operation = operation_find(registers, id);
    if (operation == NULL || operation->epoch != epoch || operation->phase == PHASE_WAITING)
        return NULL;
    *ret_bit = register_quorum_bit(&operation->quorum, from);
    return *ret_bit == 0 || (operation->responded & *ret_bit) != 0 ? NULL : operation;
}

static bool is_ballot(const struct operation *operation, const struct wire_ballot *wire)
{
    struct ballot ballot = ballot_of(wire);
    return ballot_compare(&ballot, &operation->ballot) == 0;
}

void proposer_promise(struct registers *registers, uint64_t from,
                      const struct wire_register_promise *promise)
{
    uint32_t bit = 0;
    struct operation *operation =
        awaited(registers, promise->operation, promise->epoch, from, &bit);
    if (operation == NULL || promise->has_accepted != promise->has_value ||
        (promise->has_value && wire_register_value_size_bytes(&promise->value) > VALUE_BYTES_MAX))
        return;
    bool fits = promise->has_ballot
                    ? operation->phase == PHASE_PREPARING && is_ballot(operation, &promise->ballot)
                    : operation->phase == PHASE_READING;
    if (!fits)
        return;
    count_response(operation, bit);
    note_counter(registers, promise->accepted.counter);
    attempt_note_value(operation, bit, promise);
    operation->has_floor = operation->has_floor || promise->has_floor;
    if (!register_quorum_is_met(&operation->quorum, operation->responded))
        return;
    operation->age_ms = attempt_age_ms(operation);
    if (attempt_may_prove_expiry(registers, operation))
        return;
    if (operation->phase != PHASE_READING)
        decide(registers, operation);
    else if (!attempt_may_become_uniform(operation))
        read_quorum(registers, operation);
    /* The responses differ, but the remaining voters may still settle the read. If a message to or
     * from them was lost, the round would time out and fall back to two rounds of disk writes,
     * during which a lease could expire. Ask them again now (3.3). */
    else
        send_rest(registers, operation);
}

/* ---- Accept phase */

void proposer_accepted(struct registers *registers, uint64_t from,
                       const struct wire_register_accepted *accepted)
{
    uint32_t bit = 0;
    struct operation *operation =
        awaited(registers, accepted->operation, accepted->epoch, from, &bit);
    if (operation == NULL ||
        (operation->phase != PHASE_ACCEPTING && operation->phase != PHASE_EXTENDING) ||
        !is_ballot(operation, &accepted->ballot))
        return;
    count_response(operation, bit);
    if (register_quorum_is_met(&operation->quorum, operation->responded))
        operation_finish(registers, operation, operation->outcome);
}

/* ---- Rejections */

/* Resends the request with the roster, once, to an acceptor in an older epoch. */
static void send_roster(struct registers *registers, struct operation *operation, uint64_t from,
                        uint32_t bit)
{
    if ((operation->roster_sent & bit) != 0)
        return;
    operation->roster_sent |= bit;
    operation_send(registers, operation, from, true);
}

void proposer_rejected(struct registers *registers, uint64_t from,
                       const struct wire_register_reject *reject)
{
    uint32_t bit = 0;
    struct operation *operation = operation_find(registers, reject->operation);
    uint64_t epoch = operation == NULL ? 0 : operation->epoch;
    operation = awaited(registers, reject->operation, epoch, from, &bit);
    if (reject->has_promised)
        note_counter(registers, reject->promised.counter);
    if (operation == NULL || (reject->has_ballot && !is_ballot(operation, &reject->ballot)))
        return;
    if (reject->reason == WIRE_REGISTER_REJECTION_EPOCH) {
        if (reject->epoch < operation->epoch)
            send_roster(registers, operation, from, bit);
        return; /* If the acceptor sends a newer roster, the operation restarts. */
    }
    /* An acceptor promises a ballot only once, so it rejects a duplicate of this attempt's own
     * prepare. Its promise for the first copy may still arrive, so this does not count as a
     * rejection. */
    if (reject->reason == WIRE_REGISTER_REJECTION_PROMISED && reject->has_promised &&
        is_ballot(operation, &reject->promised))
        return;
    operation->rejected |= bit;
    operation->full = operation->full || reject->reason == WIRE_REGISTER_REJECTION_FULL;
    if (!register_quorum_is_lost(&operation->quorum, operation->rejected))
        return;
    if (operation->full && !operation->uncertain)
        operation_finish(registers, operation, REGISTER_LIMIT);
    else
        try_again(registers, operation);
}

/* ---- Timeouts */

void proposer_pending(struct registers *registers, uint64_t from,
                      const struct wire_register_pending *pending)
{
    uint32_t bit = 0;
    struct operation *operation =
        awaited(registers, pending->operation, registers->roster.epoch, from, &bit);
    if (operation == NULL)
        return;
    operation->pending |= bit;
    if (!register_quorum_is_met(&operation->quorum,
                                (operation->responded | operation->pending) & ~operation->rejected))
        return;
    /* Enough acceptors for a quorum have responded or are only waiting for their disks. A retry
     * would queue its writes behind those of this round and be slower still, so give the round more
     * time. */
    operation->pending = 0;
    operation->slow_ms = registers->now.boot_ms - operation->sent_boot_ms;
    operation->due_boot_ms = registers->now.boot_ms + PENDING_WAIT_MS;
    prolong(operation, operation->due_boot_ms);
}

static void give_up(struct registers *registers, struct operation *operation)
{
    operation_finish(registers, operation,
                     operation->uncertain ? REGISTER_UNKNOWN : REGISTER_UNAVAILABLE);
}

static bool has_quorum(const struct operation *operation)
{
    return register_quorum_is_met(&operation->quorum, operation->responded);
}

static void time_out_round(struct registers *registers, struct operation *operation)
{
    const struct register_output *output = registers->output;
    for (size_t i = 0; i < operation->quorum.targets_count && output->overdue != NULL; i++)
        if (((operation->responded | operation->pending) & 1u << i) == 0)
            output->overdue(output->context, operation->quorum.targets[i]);
    try_again(registers, operation);
}

void proposer_timer(struct registers *registers)
{
    /* A round that is due although it has a quorum was waiting for better responses (see
     * proposer_promise()). It now continues with those that it has. */
    for (size_t i = registers->operations_count; i-- > 0;) {
        if (i >= registers->operations_count)
            continue; /* Earlier iterations may have removed several operations. */
        struct operation *operation = registers->operations[i];
        if (registers->now.boot_ms >= operation->give_up_boot_ms)
            give_up(registers, operation);
        else if (registers->now.boot_ms < operation->due_boot_ms)
            continue;
        else if (operation->phase == PHASE_WAITING)
            operation_begin(registers, operation);
        else if (operation->phase == PHASE_READING && has_quorum(operation))
            read_quorum(registers, operation);
        else if (operation->phase == PHASE_PREPARING && has_quorum(operation))
            decide(registers, operation);
        else
            time_out_round(registers, operation);
    }
}

void proposer_restart(struct registers *registers)
{
    for (size_t i = registers->operations_count; i-- > 0;) {
        if (i >= registers->operations_count)
            continue;
        struct operation *operation = registers->operations[i];
        if (operation->verb == VERB_DECIDE || operation->verb == VERB_COPY ||
            operation->verb == VERB_KEYS || operation->verb == VERB_COLLECT)
            operation_finish(registers, operation,
                             /* These operations apply only to the old epoch. */
                             REGISTER_UNAVAILABLE);
        else if (operation->verb == REGISTER_EXTEND)
            operation_finish(registers, operation, REGISTER_CONFLICT);
        else
            operation_begin(registers, operation);
    }
}
