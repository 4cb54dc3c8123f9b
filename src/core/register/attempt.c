/* What the responses to one attempt of an operation show, and which ballot it needs. Section
 * numbers refer to proto/registers.md. */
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

bool attempt_is_overtaken(const struct operation *operation, const struct wire_register_value *seen)
{
    return operation->uncertain &&
           (seen != NULL ? operation->base_sequence != seen->sequence
                         : operation->base_sequence != 0 || operation->has_floor);
}

void attempt_note_value(struct operation *operation, uint32_t bit,
                        const struct wire_register_promise *promise)
{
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

/* Returns the acceptors whose responses exclude an extension in the last `age_ms`. */
static uint32_t witnesses_of(const struct operation *operation, uint64_t age_ms)
{
    uint32_t witnesses = 0;
    for (size_t i = 0; i < operation->quorum.targets_count; i++)
        if ((operation->responded & 1u << i) != 0 && operation->extended_ages_ms[i] >= age_ms)
            witnesses |= 1u << i;
    return witnesses;
}

/* One acceptor proves that a value is old, but only a quorum that it was not extended. */
uint64_t attempt_age_ms(const struct operation *operation)
{
    uint64_t proven_ms = 0;
    for (size_t i = 0; i < operation->quorum.targets_count; i++) {
        const uint64_t age_ms = min_u64(operation->written_age_ms, operation->extended_ages_ms[i]);
        if (register_quorum_is_met(&operation->quorum, witnesses_of(operation, age_ms)))
            proven_ms = max_u64(proven_ms, age_ms);
    }
    return proven_ms;
}

/* An acceptor that has restarted, or has missed a copy (5.6), cannot exclude a recent extension. */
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

bool attempt_may_become_uniform(const struct operation *operation)
{
    return operation->is_extensible &&
           !register_quorum_is_met(&operation->quorum, operation->uniform) &&
           !register_quorum_is_lost(&operation->quorum, operation->responded & ~operation->uniform);
}
