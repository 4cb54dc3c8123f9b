/* What the responses to one attempt of an operation show, and which ballot it needs. Section
 * numbers refer to proto/registers.md. */
#include <string.h>

#include "base/assert.h"
#include "src/core/register/register_internal.h"

bool attempt_reads_first(const struct operation *operation)
{
    bool has_condition = operation->verb == REGISTER_ACQUIRE || operation->verb == VERB_EXPIRE ||
                         operation->joins ||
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
        operation->age_ms = 0;
    }
    if (order >= 0) {
        operation->uniform |= bit;
        operation->age_ms =
            promise->age_ms > operation->age_ms ? promise->age_ms : operation->age_ms;
    }
}

bool attempt_may_become_uniform(const struct operation *operation)
{
    return operation->is_extensible &&
           !register_quorum_is_met(&operation->quorum, operation->uniform) &&
           !register_quorum_is_lost(&operation->quorum, operation->responded & ~operation->uniform);
}
