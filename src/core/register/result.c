/* Builds an operation's result and error message for the requester. */
#include <stdio.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/register/register_internal.h"

#define TEXT_BYTES 400

const char *register_outcome_name(enum register_outcome outcome)
{
    static const char *const names[] = {"done",        "conflict", "unknown",
                                        "unavailable", "limit",    "invalid"};
    ASSERT((size_t)outcome < ARRAY_LENGTH(names));
    return names[outcome];
}

static const char *single_voter_advice(const struct registers *registers)
{
    size_t members_count = 0;
    size_t present_count = 0;
    const struct register_member *members =
        registers->output->members(registers->output->context, &members_count);
    for (size_t i = 0; i < members_count; i++)
        present_count += !members[i].gone;
    return present_count >= 3
               ? "Bring it back, so that other nodes can become voters once they have "
                 "been up for a while"
               : "Two nodes cannot survive the loss of the voter; add a third as a "
                 "witness so that any one can fail";
}

static void put_unavailable(const struct registers *registers, const struct operation *operation,
                            char *text)
{
    const struct register_roster *roster = &registers->roster;
    const char *after = operation->uncertain
                            ? "the change may still have been applied, so check before you retry"
                            : "nothing was changed";
    if (roster->epoch == 0)
        snprintf(text, TEXT_BYTES,
                 "this node does not know the lease voters yet; try again in a moment");
    else if (roster->voters_count == 1 && roster->next_count == 0)
        snprintf(text, TEXT_BYTES, "node %016llx, the only lease voter, is not responding; %s. %s",
                 (unsigned long long)roster->voters[0], after, single_voter_advice(registers));
    else if (operation->responses_max > roster->voters_count / 2 && roster->next_count == 0)
        snprintf(text, TEXT_BYTES, "a concurrent change or a slow voter got in the way; %s", after);
    else
        snprintf(
            text, TEXT_BYTES, "%u of %zu voters responded, but a majority of %zu is required%s; %s",
            operation->responses_max, operation->quorum.targets_count, roster->voters_count / 2 + 1,
            roster->next_count > 0 ? " among both the old and the new voters" : "", after);
}

static void put_conflict(const struct operation *operation, const struct wire_register_value *value,
                         uint64_t age_ms, char *text)
{
    if (operation->verb == REGISTER_EXTEND) {
        snprintf(text, TEXT_BYTES, "the lease must be renewed with a write");
    } else if (value == NULL) {
        snprintf(text, TEXT_BYTES, "%s not found",
                 operation->verb == REGISTER_WRITE ? "register" : "lease");
    } else if (operation->check_sequence && operation->sequence != value->sequence) {
        snprintf(text, TEXT_BYTES, "it has been modified: its version is %llu, not %llu",
                 (unsigned long long)value->sequence, (unsigned long long)operation->sequence);
    } else if (age_ms < operation->age_ms_min) {
        snprintf(text, TEXT_BYTES, "it was written or extended too recently");
    } else if (!value->has_lease) {
        snprintf(text, TEXT_BYTES, "the register is not a lease");
    } else if (operation->verb == REGISTER_WRITE) {
        snprintf(text, TEXT_BYTES, "the register is a lease");
    } else if (operation->verb == REGISTER_ACQUIRE || operation->verb == REGISTER_REPLACE) {
        uint64_t expired_ms = lease_expired_ms(value->lease.duration_ms);
        snprintf(text, TEXT_BYTES, "held by %.*s for at most another %llu ms",
                 BYTES_ARGS(value->lease.holder),
                 (unsigned long long)(expired_ms > age_ms ? expired_ms - age_ms : 0));
    } else {
        snprintf(text, TEXT_BYTES, "token %llu is not the lease's current token (%llu%s)",
                 (unsigned long long)operation->token, (unsigned long long)value->lease.token,
                 value->lease.released ? ", released" : "");
    }
}

static void put_text(const struct registers *registers, const struct operation *operation,
                     const struct register_result *result, char *text)
{
    switch (result->outcome) {
    case REGISTER_DONE:
        return;
    case REGISTER_CONFLICT:
        put_conflict(operation, result->has_value ? &result->value : NULL, result->age_ms, text);
        return;
    case REGISTER_UNKNOWN:
    case REGISTER_UNAVAILABLE:
        put_unavailable(registers, operation, text);
        return;
    case REGISTER_LIMIT:
        snprintf(text, TEXT_BYTES, "%s",
                 register_pool_of(operation->key) == REGISTER_POOL_LEASES
                     ? "the cluster's limit of Leases, or this namespace's share of it, is "
                       "reached; delete unused Leases"
                     : "the cluster's limit of volume bindings and workload leases, or this "
                       "namespace's share of it, is reached");
        return;
    case REGISTER_INVALID:
        break;
    }
    UNREACHABLE();
}

static void count(struct registers *registers, enum register_outcome outcome)
{
    registers->stats.done += outcome == REGISTER_DONE;
    registers->stats.conflicts += outcome == REGISTER_CONFLICT;
    registers->stats.unknown += outcome == REGISTER_UNKNOWN;
    registers->stats.unavailable += outcome == REGISTER_UNAVAILABLE;
}

static size_t drop_tombstones(struct wire_register_record *records, size_t count)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < count; i++)
        if (!is_tombstone(&records[i].value))
            records[kept_count++] = records[i];
    return kept_count;
}

/* Counts a lease from the start of the request, so that it expires here before it does for any
 * waiting node (proto/registers.md 5.2). Returns 0 if the operation has granted no time. */
static boot_ms_t holds_until(const struct operation *operation, const struct wire_lease *lease)
{
    bool grants = operation->verb == REGISTER_ACQUIRE || operation->verb == REGISTER_RENEW ||
                  (operation->verb == REGISTER_REPLACE && operation->holder.size_bytes > 0);
    if (operation->verb == REGISTER_EXTEND)
        return operation->start_boot_ms + lease_held_ms(operation->duration_ms);
    /* A join can succeed without writing a value, in which case `uncertain` is false. The lease's
     * age on the voters was then not reset, so the holder gains no time. */
    return grants && operation->uncertain
               ? operation->start_boot_ms + lease_held_ms(lease->duration_ms)
               : 0;
}

void report(struct registers *registers, const struct operation *operation,
            enum register_outcome outcome)
{
    /* These two outcomes tell the requester that nothing was changed (proto/registers.md 3.4). */
    ASSERT(!operation->uncertain ||
           (outcome != REGISTER_CONFLICT && outcome != REGISTER_UNAVAILABLE));
    char text[TEXT_BYTES] = "";
    MEM_AUTO struct wire_register_record *records = NULL;
    struct register_result result = {.id = operation->request, .outcome = outcome, .text = text};
    if (operation->listing != NULL && outcome == REGISTER_DONE) {
        result.records_count = listing_count(operation->listing);
        records = MEM_NEW_ARRAY(struct wire_register_record, result.records_count + 1);
        listing_records(registers, operation->listing, records);
        result.records_count = drop_tombstones(records, result.records_count);
        result.records = records;
    } else if (operation->value_bytes > 0 &&
               (outcome == REGISTER_DONE || outcome == REGISTER_CONFLICT)) {
        struct bytes value = {.data = operation->value, .size_bytes = operation->value_bytes};
        ASSERT(wire_register_value_decode(value, &registers->arena, &result.value) == WIRE_OK);
        result.has_value = !is_tombstone(&result.value);
        result.age_ms = operation->age_ms;
        if (!result.has_value)
            result.value = (struct wire_register_value){.sequence = 0};
    }
    if (outcome == REGISTER_DONE)
        result.holds_until_boot_ms = holds_until(operation, &result.value.lease);
    if (result.has_value || (outcome == REGISTER_DONE && operation->verb == REGISTER_EXTEND)) {
        bool has_proposed =
            operation->phase == PHASE_ACCEPTING || operation->phase == PHASE_EXTENDING;
        const struct ballot *chosen = has_proposed ? &operation->ballot : &operation->best;
        result.ballot = (struct wire_chosen_ballot){.counter = chosen->counter,
                                                    .node = chosen->node,
                                                    .roster_number = registers->stats.rosters};
    }
    put_text(registers, operation, &result, text);
    count(registers, outcome);
    registers->output->reply(registers->output->context, &result);
}
