/* Reads and rewrites the binding register of a tracked volume. */
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/validation/canonical.h"
#include "replication.h"

/* No value has this sequence number, so a write that expects it only returns the current value. */
#define SEQUENCE_READ UINT64_MAX

/* Returns the idle period to store with `binding`, or 0. It is not part of the binding, so any
 * other writer of the register removes it. A failover keeps it, in case yet another node takes
 * over. */
static uint32_t idle_id_to_store(const struct tracked_volume *volume,
                                 const struct model_binding *binding)
{
    return binding->promoting ? volume->stored_idle_id : binding->leased ? volume->idle_id : 0;
}

static void send(const struct reconcile_context *ctx, struct tracked_volume *volume,
                 const struct model_binding *binding, uint64_t sequence)
{
    char name[MODEL_BINDING_REGISTER_BYTES];
    size_t size_bytes = 0;
    if (volume->request.number != 0)
        return;
    json_t *json = model_binding_encode(binding);
    uint32_t idle_id = sequence != SEQUENCE_READ ? idle_id_to_store(volume, binding) : 0;
    if (idle_id != 0) {
        (void)json_object_set_new(json, "idle", json_integer(idle_id));
        volume->may_store_idle = true;
    }
    char *text = model_dump_generated(json, &size_bytes);
    volume->request = (struct binding_request){.number = ++ctx->control->queries_sent_count,
                                               .is_write = sequence != SEQUENCE_READ,
                                               .sent_boot_ms = ctx->view->now.boot_ms};
    ctx->control->replication->requests_count++;
    ctx->output->write_register(ctx->output->context, volume->request.number,
                                model_binding_register(volume->claim.key, name),
                                (struct bytes){(const uint8_t *)text, size_bytes}, sequence);
    mem_free(text);
    json_decref(json);
}

void binding_request_read(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    send(ctx, volume, &volume->claim.binding, SEQUENCE_READ);
}

void binding_request_write(const struct reconcile_context *ctx, struct tracked_volume *volume,
                           const struct model_binding *binding)
{
    send(ctx, volume, binding, volume->sequence);
}

void replication_on_response(struct control *control,
                             const struct control_register_response *response)
{
    struct tracked_volume *volume = tracked_from(control, "");
    while (volume != NULL && volume->request.number != response->number)
        volume = tracked_after(volume);
    if (volume == NULL)
        return;
    struct binding_request *request = &volume->request;
    json_t *json = response->value.size_bytes > 0
                       ? model_stored_parse(response->value.data, response->value.size_bytes)
                       : NULL;
    request->responded = true;
    request->result = response->kind;
    request->has_value = json != NULL && model_binding_decode(json, &request->value);
    request->sequence = response->sequence;
    request->age_ms = response->age_ms;
    request->idle_id = (uint32_t)field_number(json, "idle", 0);
    json_decref(json);
    tracked_schedule(control, volume, 0);
}

/* Returns true if the register belongs to a newer PVC of the same name. */
static bool is_superseded(const struct store *store, const struct group_volume *claim,
                          const struct model_binding *stored)
{
    const struct model_binding *known = &claim->binding;
    return memcmp(stored->claim_uid, known->claim_uid, sizeof(known->claim_uid)) != 0 &&
           stored->claim_created_wall_ms > known->claim_created_wall_ms &&
           !store_is_deleted(store, claim->key, stored->claim_uid);
}

bool binding_request_finish(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct binding_request request = volume->request;
    struct model_binding *binding = &volume->claim.binding;
    if (request.number == 0 || !request.responded)
        return false;
    volume->request.number = 0;
    ctx->control->replication->requests_count--;
    volume->lacks_majority = request.result == CONTROL_REGISTER_UNDECIDED;
    volume->sequence = 0;
    if (volume->lacks_majority)
        return false;
    if (request.has_value && model_binding_is_current(&request.value, binding)) {
        bool has_written = request.result == CONTROL_REGISTER_WRITTEN;
        *binding = request.value;
        volume->sequence = request.sequence;
        volume->age_ms = has_written ? 0 : request.age_ms;
        volume->read_boot_ms = request.sent_boot_ms;
        volume->written_boot_ms = (int64_t)ctx->view->now.boot_ms - (int64_t)volume->age_ms;
        volume->stored_idle_id = request.idle_id;
        /* Only a write rules out that an earlier, undecided one still takes effect. */
        volume->may_store_idle = request.idle_id != 0 || (volume->may_store_idle && !has_written);
        return has_written;
    }
    /* The register lost writes in a reset of the voters (proto/registers.md 4.6). Restore it, but
     * only with the knowledge of this node's peers. */
    if (!request.is_write && volume->claim_state == CLAIM_BOUND && ctx->view->may_heal &&
        !(request.has_value && is_superseded(ctx->view->store, &volume->claim, &request.value)))
        send(ctx, volume, binding, request.sequence);
    return false;
}
