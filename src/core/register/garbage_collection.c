/* Garbage collection of registers (proto/registers.md 6, CASPaxos 3.1).
 *
 * A voter cannot simply drop a deleted register. Another voter may have missed the deletion, and
 * its old value would then be the newest one that a proposer finds. A deletion therefore writes a
 * tombstone. The collector has all voters accept that tombstone, not just a majority, and only then
 * lets them forget it. Each voter first raises its ballot floor, so that a delayed message cannot
 * recreate the record.
 *
 * Each voter scans its records in small steps. It deletes the values that `is_obsolete` selects,
 * and collects the tombstones that it finds. No progress is stored: after a crash, the next pass
 * finds any leftovers. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/register/register_internal.h"

/* The pause between passes grows with the number of records, to keep an idle voter's CPU usage
 * low. */
#define PASS_MS            2000
#define PASS_MS_PER_RECORD 1
/* Records are scanned in batches. A batch takes about a millisecond and leaves most operation slots
 * to clients and pods. */
#define STEP_MS             20
#define STEP_RECORDS_MAX    128
#define STEP_OPERATIONS_MAX 16
/* Maximum garbage collections in progress, including those that a client's deletion starts. */
#define OPERATIONS_MAX 32
#define TIMEOUT_MS     2000
/* The node that writes a tombstone collects it at once. A scan leaves a tombstone alone for this
 * long, so that the two do not compete. */
#define LEFT_OVER_MS REGISTER_TIMEOUT_MS_DEFAULT

/* Returns true if registers may be freed, which requires all voters to be alive. */
static bool may_collect(struct registers *registers)
{
    const struct register_roster *roster = &registers->roster;
    size_t members_count = 0, live_count = 0;
    const struct register_member *members =
        registers->output->members(registers->output->context, &members_count);
    for (size_t i = 0; i < members_count; i++)
        live_count += members[i].live && register_roster_is_voter(roster, members[i].node);
    return roster->epoch != 0 && roster->next_count == 0 && live_count == roster->voters_count;
}

/* Starts a collector operation. For `VERB_EXPIRE`, `value` is the value to delete. */
static void begin(struct registers *registers, int verb, struct bytes key,
                  const struct wire_register_value *value)
{
    /* Nothing is freed while the voters change, because a copy could bring it back. */
    ASSERT(registers->roster.epoch != 0 && registers->roster.next_count == 0);
    if (registers->collector.operations_count >= OPERATIONS_MAX)
        return;
    struct operation *operation =
        operation_new(registers, verb, key, (struct bytes){.data = NULL}, TIMEOUT_MS);
    if (operation == NULL)
        return;
    if (value != NULL) {
        operation->check_sequence = true;
        operation->sequence = value->sequence;
        operation->token = value->operation;
    }
    registers->collector.operations_count++;
    operation_begin(registers, operation);
}

void collector_collect(struct registers *registers, struct bytes key)
{
    if (may_collect(registers))
        begin(registers, VERB_COLLECT, key, NULL);
}

void collector_done(struct registers *registers, const struct operation *operation,
                    enum register_outcome outcome)
{
    struct wire_register_value value;
    struct bytes encoded = {.data = operation->value, .size_bytes = operation->value_bytes};
    ASSERT(registers->collector.operations_count > 0);
    registers->collector.operations_count--;
    if (operation->verb != VERB_COLLECT || outcome != REGISTER_DONE || encoded.size_bytes == 0)
        return;
    ASSERT(wire_register_value_decode(encoded, &registers->arena, &value) == WIRE_OK);
    if (!is_tombstone(&value))
        return; /* The key is in use again. */
    /* A voter that lacked the tombstone would bring the old value back. */
    ASSERT(register_quorum_count(operation->responded) == operation->quorum.targets_count);
    struct wire_register_forget forget = {.key = operation->key,
                                          .ballot = ballot_to_wire(&operation->ballot)};
    buf_auto_t payload = BUF_INIT;
    wire_put_register_forget(&payload, &forget);
    for (size_t i = 0; i < operation->quorum.targets_count; i++)
        send_now(registers, operation->quorum.targets[i], &payload);
}

/* Returns true if the value may be deleted. Active leases are kept (proto/registers.md 5.2). */
static bool is_obsolete(struct registers *registers, struct bytes key,
                        const struct wire_register_value *value, uint64_t age_ms)
{
    const struct register_output *output = registers->output;
    bool held = value->has_lease && !value->lease.released;
    uint64_t held_ms = held ? lease_expired_ms(value->lease.duration_ms) : 0;
    if (age_ms < held_ms || output->is_obsolete == NULL)
        return false;
    const struct register_idle idle = {.key = key,
                                       .value = value,
                                       .age_ms = age_ms - held_ms,
                                       .crowded = registers->pool_counts[register_pool_of(key)] >
                                                  registers->config.registers_max / 2};
    return output->is_obsolete(output->context, &idle);
}

/* A holder extends its lease about every second. One that has not done so for this long has
 * stopped, so the collector no longer has to stay out of its way. */
#define EXTENDING_MS 15000

/* Returns true if the collector must leave the record alone, because its lease is being extended or
 * another operation may be under way. The collector's ballot would abort that operation. On slow
 * disks, the next pass could abort the retry too, and the operation would never finish. */
static bool is_busy(const struct registers *registers, const struct record *record)
{
    /* A voter that missed a lease's value has a record only to remember its extensions. Freeing
     * that record would erase the evidence that the lease is held, so it stays until the extension
     * has expired. */
    const bool is_extended = registers->now.boot_ms < record->extended_until_boot_ms &&
                             (record->value_bytes == 0 ||
                              registers->now.boot_ms < record->extended_boot_ms + EXTENDING_MS);
    return record->sequence > registers->persisted_sequence || is_extended ||
           (ballot_compare(&record->promised, &record->accepted) != 0 &&
            registers->now.boot_ms < record->promised_boot_ms + REGISTER_SLOW_MS_MAX);
}

/* Examines one record, and may free it. */
static void visit(struct registers *registers, struct record *record)
{
    struct wire_register_record wire = record_to_wire(record, &registers->arena);
    uint64_t age_ms = registers->now.boot_ms - record->since_boot_ms;
    if (is_roster_key(record->key) || is_busy(registers, record))
        return;
    if (wire.has_value && !is_tombstone(&wire.value)) {
        if (record->extended_until_boot_ms != 0)
            age_ms = min_u64(age_ms, record_extended_age_ms(registers, record));
        if (is_obsolete(registers, record->key, &wire.value, age_ms))
            begin(registers, VERB_EXPIRE, record->key, &wire.value);
    } else if (age_ms >= LEFT_OVER_MS && wire.has_value) {
        begin(registers, VERB_COLLECT, record->key, NULL);
    } else if (!wire.has_value) {
        /* The record holds only a promise whose proposer never sent a value. The floor keeps that
         * promise, so the other voters need not be involved. */
        record_forget(registers, record);
    }
}

/* Examines the next batch of records. Returns false after the last record. */
static bool step(struct registers *registers)
{
    struct collector *collector = &registers->collector;
    for (size_t i = 0; i < STEP_RECORDS_MAX && collector->operations_count < STEP_OPERATIONS_MAX;
         i++) {
        struct record *record = acceptor_after(registers, collector->cursor);
        if (record == NULL)
            return false;
        bytes_free(collector->cursor);
        collector->cursor = bytes_copy(record->key);
        visit(registers, record);
    }
    return true;
}

void collector_timer(struct registers *registers)
{
    struct collector *collector = &registers->collector;
    boot_ms_t now_ms = registers->now.boot_ms;
    if (now_ms < collector->due_boot_ms)
        return;
    bool votes = register_roster_is_voter(&registers->roster, registers->config.node);
    if (votes && registers->records_count > 0 && may_collect(registers) && step(registers)) {
        collector->due_boot_ms = now_ms + STEP_MS;
        return;
    }
    bytes_free(collector->cursor);
    collector->cursor = (struct bytes){.data = NULL};
    collector->due_boot_ms = now_ms + PASS_MS + PASS_MS_PER_RECORD * registers->records_count;
}

/* Returns a deadline only while a pass is in progress. A new pass starts when something else wakes
 * this node. */
boot_ms_t collector_deadline(const struct registers *registers)
{
    const struct collector *collector = &registers->collector;
    return collector->cursor.size_bytes > 0 ? collector->due_boot_ms : BOOT_MS_NEVER;
}
