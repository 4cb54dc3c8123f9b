/* Reads, edits and rewrites the binding in the register of a PVC. */
#include <stdio.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/pv_matching.h"
#include "src/core/controllers/volumes/replication/replication.h"

void binding_name_node(const struct control_view *view, uint64_t node,
                       char ret_name[static MODEL_NAMESPACE_CHARS_MAX + 1])
{
    const struct bytes name = node_find(view, node).name;
    snprintf(ret_name, MODEL_NAMESPACE_CHARS_MAX + 1, "%.*s", (int)name.size_bytes,
             name.size_bytes > 0 ? (const char *)name.data : "");
}

void binding_set_node(const struct control_view *view, struct model_binding *binding, uint64_t node)
{
    binding->node = node;
    binding_name_node(view, node, binding->node_name);
    binding->moving_to = 0;
    binding->moving_to_name[0] = '\0';
}

void binding_publish_node(const struct reconcile_context *ctx, const char *pvc_key,
                          const struct model_binding *binding)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    const struct store_object *pv = pv_find_claimed(ctx->view->store, binding->volume, pvc_key);
    json_auto_t *json = pv != NULL ? model_body_parse(pv->body) : NULL;
    if (model_pv_set_node(json, binding->node_name)) {
        TEXT_COPY(text, pv->key); /* Copy the key, because the write invalidates `pv`. */
        MEM_AUTO char *body = model_dump_generated(json, &size_bytes);
        (void)ctx->output->write_object(
            ctx->output->context,
            &(struct control_write){.key = text, .body = {(const uint8_t *)body, size_bytes}});
    }
}

/* ---- Requests */

void binding_request_send(const struct reconcile_context *ctx, struct binding_request *request,
                          const char *claim_key, const struct model_binding *binding,
                          uint32_t idle_id, struct control_register_write write)
{
    char name[MODEL_BINDING_REGISTER_BYTES];
    size_t size_bytes = 0;
    json_auto_t *json = model_binding_encode(binding);
    if (idle_id != 0)
        json_object_set_new(json, "idle", json_integer(idle_id));
    /* Voters forget a value's age when they restart. After an outage of all nodes, only this
     * timestamp shows until when the pods ran (failover/volume_data_loss.c). It is omitted during a
     * move, because the value would exceed the size of a register. */
    if (binding->leased && binding->node == ctx->control->config.node && !binding->promoting &&
        binding->moving_to == 0)
        json_object_set_new(json, "renewed", json_integer((json_int_t)ctx->view->now.wall_ms));
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    *request = (struct binding_request){.number = ++ctx->control->queries_sent_count,
                                        .is_write = write.sequence != SEQUENCE_READ,
                                        .sent_boot_ms = ctx->view->now.boot_ms};
    write.number = request->number;
    write.name = model_binding_register(claim_key, name);
    write.value = (struct bytes){(const uint8_t *)text, size_bytes};
    ctx->output->write_register(ctx->output->context, &write);
}

static void note_response(struct binding_request *request,
                          const struct control_register_response *response)
{
    KUBE_LOCAL(volume_binding_spec, value, response->value);
    request->responded = true;
    request->result = response->kind;
    request->has_value = value->is_set && model_binding_decode(value, &request->value);
    request->sequence = response->sequence;
    request->age_ms = response->age_ms;
    request->ballot = response->ballot;
    request->idle_id = (uint32_t)value->idle;
    request->renewed_wall_ms = (wall_ms_t)value->renewed;
}

void replication_on_response(struct control *control,
                             const struct control_register_response *response)
{
    struct binding_change *change = NULL;
    TAILQ_FOREACH (change, &control->replication->changes, link) {
        if (change->request.number != response->number)
            continue;
        note_response(&change->request, response);
        if (response->kind == CONTROL_REGISTER_UNDECIDED)
            error_set(&change->error, response->code, "%s", response->message);
        control->replication->changes_due_boot_ms = 0;
        return;
    }
    struct tracked_volume *volume = tracked_from(control, "");
    while (volume != NULL && volume->request.number != response->number)
        volume = tracked_after(volume);
    if (volume == NULL)
        return;
    note_response(&volume->request, response);
    tracked_schedule(control, volume, 0);
}

bool binding_request_is_superseded(const struct store *store, const struct group_volume *claim,
                                   const struct binding_request *response)
{
    const struct model_binding *known = &claim->binding, *stored = &response->value;
    return response->has_value && !ARRAY_EQUAL(known->claim_uid, stored->claim_uid) &&
           stored->claim_created_wall_ms > known->claim_created_wall_ms &&
           !store_is_deleted(store, claim->key, stored->claim_uid);
}

/* ---- The requests of a tracked volume */

/* Returns the idle period, in which no pod uses the volume, to store in the register with
 * `binding`; or 0. It is not part of the binding, so any other writer of the register removes it. A
 * failover keeps the stored one, so that the replicas still count as complete if yet another node
 * has to take over. */
static uint32_t idle_id_to_store(const struct tracked_volume *volume,
                                 const struct model_binding *binding)
{
    return binding->promoting ? volume->stored_idle_id : binding->leased ? volume->idle_id : 0;
}

static void send(const struct reconcile_context *ctx, struct tracked_volume *volume,
                 const struct model_binding *binding, struct control_register_write write)
{
    if (volume->request.number != 0)
        return;
    uint32_t idle_id = write.sequence != SEQUENCE_READ ? idle_id_to_store(volume, binding) : 0;
    volume->may_store_idle = volume->may_store_idle || idle_id != 0;
    ctx->control->replication->requests_count++;
    binding_request_send(ctx, &volume->request, volume->claim.key, binding, idle_id, write);
}

static bool is_held_here(const struct reconcile_context *ctx, const struct model_binding *binding)
{
    return binding->node == ctx->control->config.node && !binding->promoting;
}

void binding_request_read(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    send(ctx, volume, &volume->claim.binding,
         (struct control_register_write){.sequence = SEQUENCE_READ});
}

void binding_request_write(const struct reconcile_context *ctx, struct tracked_volume *volume,
                           const struct model_binding *binding)
{
    const struct model_binding *stored = &volume->claim.binding;
    struct control_register_write write = {.sequence = volume->sequence};
    /* The holder may have extended its lease since this node read the register. An extension does
     * not change the sequence, so the compare-and-set would not notice. A write that takes the
     * lease therefore has the voters check its age again. The holder's own writes are marked, so
     * that they do not interrupt its extensions. */
    if (is_held_here(ctx, stored))
        write.preserves_lease = is_held_here(ctx, binding);
    else if (stored->leased && !stored->promoting)
        write.age_ms_min = tracked_expiry_ms(volume);
    send(ctx, volume, binding, write);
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
        volume->is_doubted = false;
        volume->sequence = request.sequence;
        volume->age_ms = has_written ? 0 : request.age_ms;
        volume->read_boot_ms = request.sent_boot_ms;
        volume->written_boot_ms = (int64_t)ctx->view->now.boot_ms - (int64_t)volume->age_ms;
        volume->stored_idle_id = request.idle_id;
        volume->renewed_wall_ms = request.renewed_wall_ms;
        if (is_held_here(ctx, binding))
            volume->extension.ballot = request.ballot;
        /* An earlier write of an idle period may have ended without a result, and could still take
         * effect after a read. Only a successful write without an idle period rules that out. */
        volume->may_store_idle = request.idle_id != 0 || (volume->may_store_idle && !has_written);
        return has_written;
    }
    /* The register is empty or behind the VolumeBinding, so it has lost writes in a reset of the
     * voters (proto/registers.md 4.6). Restore it from the VolumeBinding, but only once this node
     * has synchronized with its peers, because its own copy could be outdated too. */
    if (!request.is_write && volume->claim_state == CLAIM_BOUND && ctx->view->may_heal &&
        !binding_request_is_superseded(ctx->view->store, &volume->claim, &request))
        send(ctx, volume, binding, (struct control_register_write){.sequence = request.sequence});
    return false;
}
