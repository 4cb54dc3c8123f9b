/* The acceptor role of CASPaxos (section 2.2 of the paper; register.c has an overview). Every
 * promise and acceptance is on disk before it is reported. Only the extension of a lease is kept in
 * memory. Other section numbers refer to proto/registers.md. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/register/register_internal.h"

/* The floor rises whenever a register is freed. If a proposer retried just above it, the next freed
 * register could get it rejected again, indefinitely. A rejection therefore suggests a ballot this
 * far above all known ballots. */
#define FLOOR_HEADROOM 1024

/* ---- Rejections */

static void reject(struct registers *registers, uint64_t to, uint64_t operation,
                   enum wire_register_rejection reason, const struct wire_ballot *ballot,
                   const struct ballot *promised)
{
    struct wire_register_reject reject = {
        .operation = operation, .reason = reason, .epoch = registers->roster.epoch};
    buf_auto_t payload = BUF_INIT;
    if (ballot != NULL) {
        reject.has_ballot = true;
        reject.ballot = *ballot;
    }
    if (promised != NULL) {
        reject.has_promised = true;
        reject.promised = ballot_to_wire(promised);
    }
    registers->stats.rejections++;
    wire_put_register_reject(&payload, &reject);
    if (reason == WIRE_REGISTER_REJECTION_EPOCH && roster_is_durable(registers))
        roster_put(&registers->roster, &payload);
    send_now(registers, to, &payload);
}

/* Returns true if `epoch` is this node's current epoch and the node is in the roster (3.2). */
static bool votes(const struct registers *registers, uint64_t epoch)
{
    return registers->roster.epoch == epoch &&
           register_roster_has(&registers->roster, registers->config.node);
}

/* Rejects a ballot at or below the floor, and returns true if it did. This applies to keys without
 * a record. Such a key may have had a record that was freed, and a delayed message with an old
 * ballot would bring its value back. The floor is at least as high as every promise of a freed
 * record (6.2). */
static bool rejects_below_floor(struct registers *registers, uint64_t to, uint64_t operation,
                                const struct wire_ballot *ballot)
{
    if (ballot->counter > registers->floor)
        return false;
    struct ballot above = {.counter =
                               max_u64(registers->floor, registers->counter_seen) + FLOOR_HEADROOM,
                           .node = registers->config.node};
    reject(registers, to, operation, WIRE_REGISTER_REJECTION_PROMISED, ballot, &above);
    return true;
}

/* ---- Prepare and accept */

static void raise_promise(struct registers *registers, struct record *record, struct ballot ballot)
{
    ASSERT(ballot_compare(&ballot, &record->promised) >= 0);
    note_counter(registers, ballot.counter);
    record->promised = ballot;
}

static void promise(struct registers *registers, uint64_t to,
                    const struct wire_register_prepare *prepare, const struct record *record)
{
    /* A promise comes from a voter of its epoch, and reports only what the record has (3.2). */
    ASSERT(votes(registers, prepare->epoch) && !registers->has_lost_votes);
    ASSERT(!prepare->has_ballot ||
           (record != NULL && record->promised.counter == prepare->ballot.counter));
    struct wire_register_promise promise = {.operation = prepare->operation,
                                            .epoch = prepare->epoch,
                                            .has_ballot = prepare->has_ballot,
                                            .ballot = prepare->ballot,
                                            .has_floor = registers->floor != 0};
    buf_auto_t payload = BUF_INIT;
    uint64_t sequence = registers->roster_sequence;
    if (record != NULL) {
        struct wire_register_record wire = record_to_wire(record, &registers->arena);
        promise.has_accepted = wire.has_accepted;
        promise.accepted = wire.accepted;
        promise.has_value = wire.has_value;
        promise.value = wire.value;
        promise.age_ms = wire.has_value ? registers->now.boot_ms - record->since_boot_ms : 0;
        sequence = max_u64(sequence, record->sequence);
    }
    /* A node that is only about to become a voter has seen none of the earlier extensions. If it
     * reported that it cannot rule one out, every change of the voters would prolong all leases. It
     * reports nothing instead. That is safe because each quorum of a joint roster includes a
     * majority of the old voters, which overlaps the quorum of every extension (5.6). */
    promise.is_extensible = register_pool_of(prepare->key) == REGISTER_POOL_SYSTEM &&
                            register_roster_is_voter(&registers->roster, registers->config.node);
    if (promise.is_extensible)
        promise.extended_age_ms = record_extended_age_ms(registers, record);
    wire_put_register_promise(&payload, &promise);
    send_when_persisted(registers, to, prepare->operation, sequence, &payload);
}

void acceptor_prepare(struct registers *registers, uint64_t from,
                      const struct wire_register_prepare *prepare)
{
    const struct wire_ballot *requested = prepare->has_ballot ? &prepare->ballot : NULL;
    struct record *record = acceptor_find(registers, prepare->key);
    if (!votes(registers, prepare->epoch)) {
        reject(registers, from, prepare->operation, WIRE_REGISTER_REJECTION_EPOCH, requested, NULL);
        return;
    }
    /* A prepare without a ballot is a read, which promises nothing. One with a ballot needs a disk
     * write, and is dropped while too many responses are waiting for the disk. */
    if (requested == NULL || registers->waiting_count >= WAITING_MAX) {
        if (requested == NULL)
            promise(registers, from, prepare, record);
        return;
    }
    struct ballot ballot = ballot_of(requested);
    if (ballot.counter >> EPOCH_SHIFT != prepare->epoch)
        return; /* The ballot is from another epoch (3.1). */
    /* A proposer that restarts forgets its ballots, and may use one again for a different value.
     * Two values at one ballot would break Paxos, so a ballot equal to the promised one is rejected
     * too. Only one of the two uses can then get a quorum of promises. */
    if (record != NULL && ballot_compare(&ballot, &record->promised) <= 0) {
        reject(registers, from, prepare->operation, WIRE_REGISTER_REJECTION_PROMISED, requested,
               &record->promised);
        return;
    }
    if (record == NULL && rejects_below_floor(registers, from, prepare->operation, requested))
        return;
    if (record == NULL && (prepare->collecting || (records_have_capacity(registers, prepare->key) &&
                                                   records_within_share(registers, prepare->key))))
        record = acceptor_add(registers, prepare->key);
    if (record == NULL) {
        reject(registers, from, prepare->operation, WIRE_REGISTER_REJECTION_FULL, requested, NULL);
        return;
    }
    raise_promise(registers, record, ballot);
    /* This proposer may take the lease from its holder, based on the age in this promise. A later
     * extension would make that age wrong, so acceptor_extend() refuses those of lower ballots from
     * now on (5.5). */
    if (prepare->intent != WIRE_REGISTER_INTENT_PRESERVES)
        record->contended = ballot;
    record->promised_boot_ms = registers->now.boot_ms;
    record_persist(registers, record);
    promise(registers, from, prepare, record);
}

static bool is_same_value(struct registers *registers, const struct record *record,
                          const struct wire_register_value *value)
{
    struct wire_register_value old;
    struct bytes encoded = {.data = record->value, .size_bytes = record->value_bytes};
    if (record->value_bytes == 0)
        return false;
    ASSERT(wire_register_value_decode(encoded, &registers->arena, &old) == WIRE_OK);
    return old.sequence == value->sequence && old.writer == value->writer &&
           old.operation == value->operation;
}

static void confirm(struct registers *registers, uint64_t to,
                    const struct wire_register_accept *accept, uint64_t sequence)
{
    /* Only a voter of the ballot's own epoch accepts it (3.1, 3.2). */
    ASSERT(votes(registers, accept->ballot.counter >> EPOCH_SHIFT) && !registers->has_lost_votes);
    struct wire_register_accepted accepted = {
        .operation = accept->operation, .epoch = accept->epoch, .ballot = accept->ballot};
    buf_auto_t payload = BUF_INIT;
    wire_put_register_accepted(&payload, &accepted);
    send_when_persisted(registers, to, accept->operation,
                        max_u64(sequence, registers->roster_sequence), &payload);
}

/* Adopts the age of a value that is being copied to new voters. A new voter would otherwise count
 * the age from now, so replacing a dead voter would restart that very node's leases just as they
 * expire (5.6).
 *
 * The age was measured in the copy's prepare phase, and this acceptor may have confirmed an
 * extension since then. It normally remembers that in `extended_boot_ms`. If it has restarted in
 * this epoch, and so has adopted no roster since its start, it may have forgotten, and ignores the
 * age. */
static void inherit_age(struct registers *registers, struct record *record, uint64_t age_ms)
{
    const boot_ms_t then_boot_ms = registers->now.boot_ms - min_u64(age_ms, registers->now.boot_ms);
    if (age_ms == 0 || registers->stats.rosters == 0)
        return;
    record->since_boot_ms = min_u64(record->since_boot_ms, then_boot_ms);
    record->extended_boot_ms = max_u64(record->extended_boot_ms, then_boot_ms);
    record->copied_epoch = registers->roster.epoch;
}

void acceptor_accept(struct registers *registers, uint64_t from,
                     const struct wire_register_accept *accept)
{
    struct record *record = acceptor_find(registers, accept->key);
    struct ballot ballot = ballot_of(&accept->ballot);
    if (!votes(registers, accept->epoch)) {
        reject(registers, from, accept->operation, WIRE_REGISTER_REJECTION_EPOCH, &accept->ballot,
               NULL);
        return;
    }
    if (registers->waiting_count >= WAITING_MAX || ballot.counter >> EPOCH_SHIFT != accept->epoch ||
        wire_register_value_size_bytes(&accept->value) > VALUE_BYTES_MAX)
        return;
    if (record != NULL && ballot_compare(&ballot, &record->promised) < 0) {
        reject(registers, from, accept->operation, WIRE_REGISTER_REJECTION_PROMISED,
               &accept->ballot, &record->promised);
        return;
    }
    if (record == NULL && rejects_below_floor(registers, from, accept->operation, &accept->ballot))
        return;
    if (record == NULL && records_have_capacity(registers, accept->key))
        record = acceptor_add(registers, accept->key);
    if (record == NULL) {
        reject(registers, from, accept->operation, WIRE_REGISTER_REJECTION_FULL, &accept->ballot,
               NULL);
        return;
    }
    raise_promise(registers, record, ballot);
    /* Reads and copies may write the current value again at a new ballot. That is no renewal, so it
     * must not reset the age, or readers could keep a dead holder's lease alive. */
    if (!is_same_value(registers, record, &accept->value))
        record->since_boot_ms = registers->now.boot_ms;
    inherit_age(registers, record, accept->age_ms);
    record->accepted = ballot;
    record_set_value(record, &accept->value);
    record_persist(registers, record);
    confirm(registers, from, accept, record->sequence);
}

/* Confirms the extension of a lease, unless a proposer with a higher ballot may be taking it over
 * (5.5). The time is noted only in memory, so that a slow disk cannot cost a holder its lease. A
 * crash loses that note. An acceptor therefore treats its own start as an extension of every lease:
 * see record_extended_age_ms(). */
void acceptor_extend(struct registers *registers, uint64_t from,
                     const struct wire_register_extend *extend)
{
    struct record *record = acceptor_find(registers, extend->key);
    const struct ballot ballot = ballot_of(&extend->ballot);
    const struct wire_register_accepted accepted = {.operation = extend->operation,
                                                    .epoch = ballot.counter >> EPOCH_SHIFT,
                                                    .ballot = extend->ballot};
    buf_auto_t payload = BUF_INIT;
    if (!votes(registers, accepted.epoch)) {
        reject(registers, from, extend->operation, WIRE_REGISTER_REJECTION_EPOCH, &extend->ballot,
               NULL);
        return;
    }
    /* This voter may have been down when the lease was granted, and the holder may now need it for
     * a quorum. It does not need the value to confirm an extension, only a record in which to note
     * the time. A ballot above the floor shows that it has not freed a later promise. */
    if (record == NULL && ballot.counter > registers->floor &&
        records_have_capacity(registers, extend->key)) {
        record = acceptor_add(registers, extend->key);
        raise_promise(registers, record, ballot);
    }
    if (record == NULL || ballot_compare(&ballot, &record->contended) < 0) {
        reject(registers, from, extend->operation, WIRE_REGISTER_REJECTION_PROMISED,
               &extend->ballot, NULL);
        return;
    }
    record->extended_boot_ms = registers->now.boot_ms;
    record->extended_until_boot_ms = registers->now.boot_ms + lease_expired_ms(extend->duration_ms);
    wire_put_register_accepted(&payload, &accepted);
    send_now(registers, from, &payload);
}

/* Frees a tombstone that all voters have accepted at the given ballot (6.2). If the record has seen
 * a newer ballot since, the register is in use again or another collection has begun, so the record
 * stays. */
void acceptor_forget(struct registers *registers, const struct wire_register_forget *forget)
{
    struct record *record = acceptor_find(registers, forget->key);
    struct ballot ballot = ballot_of(&forget->ballot);
    if (record == NULL || !votes(registers, ballot.counter >> EPOCH_SHIFT) ||
        ballot_compare(&ballot, &record->accepted) != 0 ||
        ballot_compare(&ballot, &record->promised) != 0)
        return;
    struct wire_register_record wire = record_to_wire(record, &registers->arena);
    if (is_tombstone(&wire.value))
        record_forget(registers, record);
}

/* ---- Listing */

static size_t fill_page(struct registers *registers, struct bytes after,
                        struct wire_register_record *records)
{
    struct record *record = acceptor_after(registers, after);
    size_t count = 0;
    size_t size_bytes = 0;
    for (; record != NULL && count < WIRE_REGISTER_PAGE_RECORDS_COUNT_MAX &&
           size_bytes < PAGE_BYTES_MAX;
         record = acceptor_next(record)) {
        if (is_roster_key(record->key))
            continue;
        records[count] = record_to_wire(record, &registers->arena);
        records[count].age_ms =
            record->value_bytes > 0 ? registers->now.boot_ms - record->since_boot_ms : 0;
        size_bytes += record->key.size_bytes + record->value_bytes;
        count++;
    }
    return count;
}

void acceptor_list(struct registers *registers, uint64_t from,
                   const struct wire_register_list *list)
{
    struct wire_register_record records[WIRE_REGISTER_PAGE_RECORDS_COUNT_MAX];
    struct wire_register_page page = {
        .operation = list->operation, .epoch = list->epoch, .records = records};
    buf_auto_t payload = BUF_INIT;
    uint64_t sequence = registers->roster_sequence;
    if (!votes(registers, list->epoch)) {
        reject(registers, from, list->operation, WIRE_REGISTER_REJECTION_EPOCH, NULL, NULL);
        return;
    }
    page.records_count = fill_page(registers, list->after, records);
    for (size_t i = 0; i < page.records_count; i++)
        sequence = max_u64(sequence, acceptor_find(registers, records[i].key)->sequence);
    wire_put_register_page(&payload, &page);
    send_when_persisted(registers, from, list->operation, sequence, &payload);
}
