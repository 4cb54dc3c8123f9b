/* Interprets the responses to one attempt of an operation, and decides which kind of ballot it
 * needs. Section numbers refer to proto/registers.md.
 *
 * Most of this file exists because of lease extensions (5.5). An extension changes neither the
 * value nor its ballot. Each acceptor only notes the time in memory. A node that takes over an
 * expired lease must therefore prove that no extension was confirmed recently, and must prevent one
 * from being confirmed while it writes.
 *
 * Its prepare does both. It is marked as contending, which makes each acceptor refuse further
 * extensions of lower ballots, and each promise reports the time since that acceptor's last
 * extension. The quorum of the prepare shares an acceptor with the quorum of any extension. That
 * acceptor either saw the extension first and reports it, or saw the prepare first and refuses it.
 *
 * A contending prepare forces a live holder to renew with disk writes, even if the takeover then
 * fails. A node that waits for a lease therefore reads first, and contends only if the read shows
 * that it would succeed. */
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/register/register_internal.h"

bool attempt_reads_first(const struct operation *operation)
{
    bool has_condition = operation->verb == REGISTER_ACQUIRE || operation->verb == VERB_EXPIRE ||
                         operation->joins || operation->age_ms_min != 0 ||
                         (operation->verb == REGISTER_WRITE && operation->check_sequence);
    return operation->verb == REGISTER_READ ||
           (has_condition && !operation->preserves_lease && operation->is_extensible);
}

enum wire_register_intent attempt_intent(const struct operation *operation)
{
    bool preserves =
        operation->preserves_lease || (attempt_reads_first(operation) && !operation->contends);
    return preserves ? WIRE_REGISTER_INTENT_PRESERVES : WIRE_REGISTER_INTENT_CONTENDS;
}

/* Only a node that joins the current holder leaves the lease intact. A release contends too,
 * because an extension that is still in flight must not be confirmed after the lease is free
 * (5.7). */
bool attempt_must_contend(const struct operation *operation, const struct wire_register_value *seen)
{
    return attempt_reads_first(operation) &&
           (operation->verb == REGISTER_RELEASE || !change_joins_holder(operation, seen));
}

const struct wire_register_value *attempt_best_value(struct registers *registers,
                                                     const struct operation *operation,
                                                     struct wire_register_value *storage)
{
    struct bytes encoded = {.data = operation->value, .size_bytes = operation->value_bytes};
    if (encoded.size_bytes == 0)
        return NULL;
    ASSERT(wire_register_value_decode(encoded, &registers->arena, storage) == WIRE_OK);
    return storage;
}

bool attempt_finds_own(const struct registers *registers, const struct operation *operation,
                       const struct wire_register_value *seen)
{
    return seen != NULL && seen->writer == registers->config.node &&
           seen->operation == operation->id;
}

/* The operation has proposed a value, and `seen` is not that value. If `seen` is still the value
 * that it meant to replace, the proposal was not chosen and can be repeated. An empty register
 * proves that only if no acceptor has ever freed a record. */
bool attempt_is_overtaken(const struct operation *operation, const struct wire_register_value *seen)
{
    return operation->uncertain &&
           (seen != NULL ? operation->base_sequence != seen->sequence
                         : operation->base_sequence != 0 || operation->has_floor);
}

/* Adds a promise from the acceptor `bit` to the attempt. Keeps the value with the highest ballot,
 * the set of acceptors that have it, and the highest age that any of them reports. An acceptor that
 * does not track extensions places no limit on the age. */
void attempt_note_value(struct operation *operation, uint32_t bit,
                        const struct wire_register_promise *promise)
{
    ASSERT((operation->responded & bit) != 0 && (operation->uniform & bit) == 0);
    struct ballot accepted = ballot_of(&promise->accepted);
    int order = ballot_compare(&accepted, &operation->best);
    if (order > 0) {
        buf_auto_t encoded = BUF_INIT;
        wire_register_value_encode(&promise->value, &encoded);
        ASSERT(encoded.size_bytes <= VALUE_BYTES_MAX);
        memcpy(operation->value, encoded.data, encoded.size_bytes);
        operation->value_bytes = encoded.size_bytes;
        operation->best = accepted;
        operation->uniform = 0;
        operation->written_age_ms = 0;
    }
    if (order >= 0) {
        operation->uniform |= bit;
        operation->written_age_ms = max_u64(operation->written_age_ms, promise->age_ms);
    }
    operation->extended_ages_ms[__builtin_ctz(bit)] =
        promise->is_extensible ? promise->extended_age_ms : UINT64_MAX;
}

/* Returns the acceptors that have responded, and have confirmed no extension in the last
 * `age_ms`. */
static uint32_t witnesses_of(const struct operation *operation, uint64_t age_ms)
{
    uint32_t witnesses = 0;
    for (size_t i = 0; i < operation->quorum.targets_count; i++)
        if ((operation->responded & 1u << i) != 0 && operation->extended_ages_ms[i] >= age_ms)
            witnesses |= 1u << i;
    return witnesses;
}

/* A lease may be taken over once it has been neither written nor extended for its whole duration.
 * The two conditions need different evidence.
 *
 * The holder counts a written lease from the start of its request, before any acceptor had the
 * value. One acceptor that has had the value for some time therefore proves that the write is at
 * least that old.
 *
 * An extension needs only a quorum, so any one acceptor may have missed it. Only a whole quorum
 * without a recent extension rules one out, and it proves no more than the lowest age among its
 * members. Any quorum will do, so this picks the one that proves the most. */
uint64_t attempt_age_ms(const struct operation *operation)
{
    ASSERT(register_quorum_is_met(&operation->quorum, operation->responded));
    uint64_t proven_ms = 0;
    for (size_t i = 0; i < operation->quorum.targets_count; i++) {
        const uint64_t age_ms = min_u64(operation->written_age_ms, operation->extended_ages_ms[i]);
        if (register_quorum_is_met(&operation->quorum, witnesses_of(operation, age_ms)))
            proven_ms = max_u64(proven_ms, age_ms);
    }
    return proven_ms;
}

/* An acceptor that has restarted, or has missed a copy (5.6), cannot rule out a recent extension,
 * and reports a low age. If it is among the first to respond, an expired lease appears to be held,
 * and a failover would be delayed by up to the lease's duration. The proposer therefore waits for
 * the other acceptors as long as they could still form a quorum that proves the expiry. */
bool attempt_may_prove_expiry(struct registers *registers, const struct operation *operation)
{
    struct wire_register_value decoded;
    const struct wire_register_value *seen = attempt_best_value(registers, operation, &decoded);
    if (seen == NULL || operation->verb == REGISTER_READ || !attempt_reads_first(operation) ||
        change_joins_holder(operation, seen))
        return false;
    const bool is_held = seen->has_lease && !seen->lease.released;
    const uint64_t needed_ms =
        max_u64(operation->age_ms_min, is_held ? lease_expired_ms(seen->lease.duration_ms) : 0);
    return operation->age_ms < needed_ms && operation->written_age_ms >= needed_ms &&
           !register_quorum_is_lost(&operation->quorum,
                                    operation->responded & ~witnesses_of(operation, needed_ms));
}

/* A read has a quorum of responses, but they differ, usually because one voter missed the last
 * write. The voters that have not responded may still complete a quorum for the newest value, in
 * which case it need not be written again. */
bool attempt_may_become_uniform(const struct operation *operation)
{
    return operation->is_extensible &&
           !register_quorum_is_met(&operation->quorum, operation->uniform) &&
           !register_quorum_is_lost(&operation->quorum, operation->responded & ~operation->uniform);
}
