#include "src/core/controllers/status/pod_record.h"

#include "base/base64.h"
#include "base/bytes.h"
#include "model/object/status_register.h"

#define ARENA_BYTES_MAX ((size_t)64 << 10)

struct pod_record pod_record_read(const struct store *store, const uint8_t uid[static 16])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = store_object(store, model_pod_record_key(uid, key));
    /* A copy, because callers write the record while they hold it. */
    const struct kube_pod_record *stored =
        KUBE_DECODE(pod_record, object != NULL ? object->body : bytes_of_string(""));
    const bool has_failed = stored->phase == WIRE_POD_PHASE_FAILED;
    struct pod_record record = {.stored = stored, .node_name = stored->node_name};
    wire_arena_init(&record.arena, ARENA_BYTES_MAX);
    base64_decode(stored->assignment, &record.encoded);
    if (wire_assignment_decode(bytes_of_buf(&record.encoded), &record.arena, &record.state) !=
        WIRE_OK)
        record.state = (struct wire_assignment){.phase = has_failed ? WIRE_POD_PHASE_FAILED
                                                                    : WIRE_POD_PHASE_PENDING};
    return record;
}

void pod_record_fini(struct pod_record *record)
{
    kube_free(record->stored);
    kube_free(record->verdict);
    buf_fini(&record->encoded);
    wire_arena_fini(&record->arena);
}
