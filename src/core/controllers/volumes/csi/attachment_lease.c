/* The register of an external volume that only one node may use. As in failover/volume_fencing.c,
 * each write by the holder is a lease, which the holder then extends without writes. Another node
 * takes the register only if the voters confirm that it has done neither for a whole lease, and
 * only if the value is not pinned. */
#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* How often the register is read while another node has the lease, or no majority responds. */
#define READ_AGAIN_MS 500

/* Builds the name of the volume's register. No PersistentVolume has a colon in its name, so it
 * cannot collide with the register of a binding. */
static const char *attachment_register(const struct attachment *attachment,
                                       char text[static MODEL_BINDING_REGISTER_BYTES])
{
    snprintf(text, MODEL_BINDING_REGISTER_BYTES, "volume//csi:%s", attachment->id);
    return text;
}

/* Encodes the register's value. Once the lease is released, the value names the PVC instead of a
 * holder, so that the register is deleted together with that PVC
 * (model/object/binding_register.h). */
static json_t *encode_record(const struct attachment *attachment,
                             const struct attachment_record *record)
{
    char holder[17], node[17], uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    if (record->holder == 0 && model_key_parse(attachment->claim_key, &key))
        return json_pack("{s:s, s:s, s:s}", "namespace", key.namespace_name, "name", key.name,
                         "uid", model_uid_format(attachment->claim_uid, uid));
    TEXT_FORMAT(holder, "%016" PRIx64, record->holder);
    TEXT_FORMAT(node, "%016" PRIx64, record->node);
    return json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:i}", "holder", holder, "node", node,
                     "nodeName", record->node_name, "attachment",
                     model_uid_format(record->uid, uid), "pinned", (int)record->is_pinned,
                     "detaching", (int)record->is_detaching, "lease",
                     (int)(record->lease_ms / 1000));
}

static struct attachment_record decode_record(struct bytes value)
{
    struct attachment_record record = {.holder = 0};
    KUBE_LOCAL(attachment_record, stored, value);
    (void)model_node_id_parse(stored->holder, SIZE_MAX, &record.holder);
    if (model_uid_parse(stored->attachment, record.uid))
        (void)model_node_id_parse(stored->node, SIZE_MAX, &record.node);
    TEXT_COPY(record.node_name, stored->node_name);
    record.is_pinned = stored->pinned;
    record.is_detaching = stored->detaching;
    record.lease_ms = model_lease_ms(stored->lease);
    return record;
}

static void send_record(const struct reconcile_context *ctx, struct attachment *attachment,
                        const struct attachment_record *record, struct control_register_write write)
{
    struct attachment_lease *lease = &attachment->lease;
    char name[MODEL_BINDING_REGISTER_BYTES];
    size_t size_bytes = 0;
    json_auto_t *json = encode_record(attachment, record);
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    write.number = lease->request = ++ctx->control->queries_sent_count;
    write.name = attachment_register(attachment, name);
    write.value = (struct bytes){(const uint8_t *)text, size_bytes};
    lease->sent_boot_ms = ctx->view->now.boot_ms;
    ctx->output->write_register(ctx->output->context, &write);
}

static void stop_extending(struct attachment_lease *lease)
{
    lease->ballot = (struct wire_chosen_ballot){.counter = 0};
    lease->ticket = 0;
}

/* Returns the length to record. Pods that use the volume have deadlines from the recorded length,
 * and would outlast a shorter lease. The lease therefore gets shorter only while nothing uses the
 * volume. */
static uint32_t next_attachment_lease_ms(const struct control *control,
                                         const struct attachment *attachment)
{
    const struct attachment_record *stored = &attachment->lease.record;
    const bool is_relied_on =
        stored->holder == control->config.node && attachment_is_in_use(control, attachment);
    return (uint32_t)max_u64(attachment->wanted_lease_ms,
                             is_relied_on ? stored->lease_ms : LEASE_MS_MIN);
}

void attachment_lease_write(const struct reconcile_context *ctx, struct attachment *attachment,
                            const struct attachment_record *record)
{
    struct attachment_lease *lease = &attachment->lease;
    const uint64_t self = ctx->control->config.node;
    struct control_register_write write = {.sequence = lease->sequence};
    if (!lease->is_known || lease->request != 0)
        return;
    /* The holder may have extended its lease since this node read the register. An extension does
     * not change the sequence, so a write that takes the lease has the voters check its age
     * again. */
    if (lease->record.holder == self)
        write.preserves_lease = record->holder == self;
    else if (lease->record.holder != 0)
        write.age_ms_min = LEASE_EXPIRED_MS(lease->record.lease_ms);
    /* A release may take effect even if no response arrives, so stop relying on the lease before
     * sending it. */
    if (record->holder != self) {
        lease->until_boot_ms = 0;
        stop_extending(lease);
    }
    struct attachment_record next = *record;
    next.lease_ms = next_attachment_lease_ms(ctx->control, attachment);
    /* For the same reason, rely on a shorter length before the write that records it is sent. */
    if (next.lease_ms < lease->record.lease_ms) {
        lease->until_boot_ms =
            min_u64(lease->until_boot_ms, ctx->view->now.boot_ms + LEASE_HELD_MS(next.lease_ms));
        stop_extending(lease);
    }
    send_record(ctx, attachment, &next, write);
}

bool attachment_lease_take_response(struct control *control,
                                    const struct control_register_response *response,
                                    boot_ms_t now_boot_ms)
{
    struct attachment *attachment = NULL;
    TAILQ_FOREACH (attachment, &control->attachments.list, link)
        if (attachment->lease.request == response->number)
            break;
    if (attachment == NULL)
        return false;
    struct attachment_lease *lease = &attachment->lease;
    lease->request = 0;
    lease->lacks_majority = response->kind == CONTROL_REGISTER_UNDECIDED;
    lease->is_known = !lease->lacks_majority;
    attachment_schedule(control, attachment, 0);
    if (lease->lacks_majority)
        return true;
    lease->record = decode_record(response->value);
    lease->sequence = response->sequence;
    lease->age_ms = response->age_ms;
    if (lease->record.holder != control->config.node) {
        const bool has_lapsed = lease->until_boot_ms != 0 && lease->until_boot_ms <= now_boot_ms;
        attachment->is_stale |= attachment->is_mounted && (lease->record.holder != 0 || has_lapsed);
        stop_extending(lease);
        if (lease->record.holder != 0 && lease->until_boot_ms > now_boot_ms)
            lease->until_boot_ms = now_boot_ms;
    } else if (response->kind == CONTROL_REGISTER_WRITTEN) {
        const boot_ms_t until_boot_ms = lease->sent_boot_ms + LEASE_HELD_MS(lease->record.lease_ms);
        if (until_boot_ms > lease->until_boot_ms)
            lease->until_boot_ms = until_boot_ms;
        lease->ballot = response->ballot;
        /* Ignore the response to any outstanding extension, which cited the previous ballot. */
        lease->ticket = 0;
    }
    return true;
}

bool attachment_lease_is_held(const struct reconcile_context *ctx,
                              const struct attachment *attachment)
{
    return attachment->lease.record.holder == ctx->control->config.node &&
           ctx->view->now.boot_ms + LEASE_STOP_MS < attachment->lease.until_boot_ms;
}

bool attachment_lease_awaits_unmount(const struct reconcile_context *ctx,
                                     const struct attachment *attachment)
{
    const struct attachment_lease *lease = &attachment->lease;
    return lease->record.is_pinned && lease->record.holder != ctx->control->config.node &&
           lease->age_ms >= LEASE_EXPIRED_MS(lease->record.lease_ms) &&
           !node_find(ctx->view, lease->record.holder).is_declared_off;
}

static void extend_attachment_lease(const struct reconcile_context *ctx,
                                    struct attachment *attachment)
{
    struct attachment_lease *lease = &attachment->lease;
    char name[MODEL_BINDING_REGISTER_BYTES];
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (lease->ticket != 0 || now_boot_ms < lease->extend_boot_ms)
        return;
    lease->extend_boot_ms = now_boot_ms - now_boot_ms % LEASE_EXTEND_MS + LEASE_EXTEND_MS;
    lease->ticket = ++ctx->control->tickets_count;
    const struct control_lease_request request = {
        .ticket = lease->ticket,
        .verb = CONTROL_LEASE_EXTEND,
        .name = bytes_of_string(attachment_register(attachment, name)),
        .duration_ms = lease->record.lease_ms,
        .ballot = lease->ballot};
    ctx->output->request_lease(ctx->output->context, &request);
}

void attachment_lease_keep(const struct reconcile_context *ctx, struct attachment *attachment,
                           bool takes)
{
    struct attachment_lease *lease = &attachment->lease;
    struct attachment_record record = lease->record;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    const bool is_own = record.holder == ctx->control->config.node;
    const bool is_free =
        record.holder == 0 || lease->age_ms >= LEASE_EXPIRED_MS(lease->record.lease_ms);
    if (lease->ballot.counter != 0)
        extend_attachment_lease(ctx, attachment);
    if (lease->request != 0)
        return;
    record.holder = ctx->control->config.node;
    if (lease->is_known && is_own) {
        if (record.lease_ms != next_attachment_lease_ms(ctx->control, attachment) ||
            (lease->ballot.counter == 0 &&
             now_boot_ms + LEASE_HELD_MS(record.lease_ms) > lease->until_boot_ms + LEASE_RENEW_MS))
            attachment_lease_write(ctx, attachment, &record);
    } else if (lease->is_known && takes && is_free && ctx->view->is_synced &&
               !attachment_lease_awaits_unmount(ctx, attachment)) {
        /* This waits for `is_synced`, because a former voter that has missed a reset could
         * otherwise take the lease by its own outdated vote (docs/adr/0190). */
        record.is_pinned = false;
        attachment_lease_write(ctx, attachment, &record);
    } else if (lease->sent_boot_ms == 0 || now_boot_ms >= lease->sent_boot_ms + READ_AGAIN_MS) {
        send_record(ctx, attachment, &record,
                    (struct control_register_write){.sequence = SEQUENCE_READ});
    }
}
