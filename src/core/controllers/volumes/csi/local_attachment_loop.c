/* Reconciles the external volumes of this node's pods (docs/adr/0235). The pods of an exclusive
 * volume are stopped before its lease expires. */
#include <stdio.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/csi.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/csi/drivers.h"
#include "src/core/controllers/volumes/pv_matching.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* How often an attachment is reconciled while it waits for the attacher or for another node. */
#define ATTACH_POLL_MS 250
/* The cost of reading a volume's objects; see RUN_BYTES_MAX. */
#define ATTACHMENT_BYTES 4096

/* ---- Pods */

/* Returns true if a pod uses the volume or waits for it. Updates what the entry says about its
 * pods. */
static bool survey_pods(const struct reconcile_context *ctx, struct attachment *attachment)
{
    const struct control *control = ctx->control;
    bool has_pods = false;
    attachment->has_started_pods = false;
    attachment->wanted_lease_ms = LEASE_MS_MIN;
    PODS_FOREACH (pod, control) {
        if (!attachment_serves(attachment, pod))
            continue;
        has_pods = true;
        attachment->has_started_pods |= pod->state != POD_ASSIGNED;
        attachment->wanted_lease_ms =
            (uint32_t)max_u64(attachment->wanted_lease_ms, lease_length_ms(ctx, pod));
    }
    return has_pods;
}

/* Gives the running pods their deadline, and stops them shortly before it. */
static void fence_attached_pods(const struct reconcile_context *ctx, struct attachment *attachment,
                                bool has_changed)
{
    struct control *control = ctx->control;
    const struct attachment_lease *lease = &attachment->lease;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    const bool is_lost = lease->record.holder != 0 && lease->record.holder != control->config.node;
    /* For pods that were adopted after a restart, the end of the lease is unknown. Assume a whole
     * lease from when the volume was first tracked. The shim still enforces their real deadline. */
    const boot_ms_t end_boot_ms = is_lost               ? now_boot_ms
                                  : ctx->view->is_alone ? BOOT_MS_NEVER
                                  : lease->until_boot_ms != 0
                                      ? lease->until_boot_ms
                                      : attachment->tracked_boot_ms + attachment->wanted_lease_ms;
    const bool stops = now_boot_ms + LEASE_STOP_MS >= end_boot_ms;
    PODS_FOREACH (pod, control) {
        if (!attachment_serves(attachment, pod))
            continue;
        if (pod->state == POD_ASSIGNED && has_changed)
            workload_schedule(control, pod->workload, now_boot_ms);
        if (pod->state == POD_ASSIGNED || !attachment->is_exclusive)
            continue;
        lease_limit_pod(ctx, pod);
        if (stops)
            lease_stop_pod(ctx, pod, end_boot_ms,
                           is_lost ? "the pod's volume is now on another node"
                                   : "no majority of the lease voters is reachable: the pod's "
                                     "volume may be attached to another node");
    }
    if (attachment->is_exclusive && !stops)
        attachment_schedule(control, attachment, end_boot_ms - LEASE_STOP_MS);
}

/* ---- Reconciling */

/* Applies changes to the access modes. */
static void follow_access_modes(const struct reconcile_context *ctx, struct attachment *attachment)
{
    struct control *control = ctx->control;
    if (attachment->revision != control->attachments.revision)
        (void)attachment_ensure(control, ctx->view, pv_find(ctx->view->store, attachment->volume));
    if (attachment->needs_lease || !attachment->is_exclusive ||
        attachment_is_in_use(control, attachment) || attachment->lease.request != 0 ||
        attachment->lease.record.holder == control->config.node)
        return;
    attachment->is_exclusive = false;
    attachment->lease = (struct attachment_lease){.is_known = false};
}

/* Returns false once the entry is no longer needed. */
static bool reconcile_attachment(const struct reconcile_context *ctx, struct attachment *attachment)
{
    struct control *control = ctx->control;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    const bool has_pods = survey_pods(ctx, attachment), was_ready = attachment->is_ready;
    const bool was_held = attachment_lease_is_held(ctx, attachment);
    const bool is_needed = has_pods || attachment->is_mounted || !control->attachments.knows_mounts;
    control->run_bytes += ATTACHMENT_BYTES;
    follow_access_modes(ctx, attachment);
    attachment->due_boot_ms = now_boot_ms - now_boot_ms % VOLUME_TICK_MS + VOLUME_TICK_MS;
    /* Without the lease, forget the UID that this agent was about to create. Another holder may
     * have replaced it in the register meanwhile. */
    if (!was_held)
        memset(attachment->new_uid, 0, sizeof(attachment->new_uid));
    attachment->is_stale = attachment->is_stale && attachment->is_mounted;
    if (attachment->is_exclusive && is_needed)
        attachment_lease_keep(ctx, attachment, has_pods && !attachment->is_stale);
    const bool is_settled =
        (is_needed && !has_pods) || attaching_advance(ctx, attachment, has_pods);
    attachment->is_ready = is_settled && has_pods;
    if (!is_settled)
        attachment_schedule(control, attachment, now_boot_ms + ATTACH_POLL_MS);
    fence_attached_pods(ctx, attachment,
                        attachment->is_ready != was_ready || (was_held && !was_ready));
    if (attachment->expanded_bytes != 0)
        external_volumes_finish_expansion(ctx, attachment);
    return is_needed || !is_settled;
}

void attachments_run(const struct reconcile_context *ctx)
{
    struct control *control = ctx->control;
    struct attachments *attachments = &control->attachments;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (attachments->due_boot_ms > now_boot_ms)
        return;
    attachments->due_boot_ms = BOOT_MS_NEVER;
    for (struct attachment *attachment = TAILQ_FIRST(&attachments->list), *next; attachment != NULL;
         attachment = next) {
        /* Leave a part of the budget to the workloads. */
        const bool is_due =
            attachment->due_boot_ms <= now_boot_ms && control->run_bytes <= RUN_BYTES_MAX * 3 / 4;
        const bool is_kept = !is_due || reconcile_attachment(ctx, attachment);
        next = TAILQ_NEXT(attachment, link);
        if (is_kept)
            attachment_schedule(control, attachment, attachment->due_boot_ms);
        else
            attachment_remove(attachments, attachment);
    }
    if (attachments->due_boot_ms <= now_boot_ms)
        attachments->due_boot_ms = now_boot_ms + 1;
}

json_t *control_csi_volume(const struct control *control, const struct store *store,
                           const char *claim_key, struct bytes node_name, struct error *error)
{
    char id[MODEL_VOLUME_ID_BYTES], key[MODEL_KEY_TEXT_BYTES_MAX], name[MODEL_NAME_CHARS_MAX + 1];
    const struct store_object *pvc = store_object(store, claim_key);
    const struct store_object *pv = pvc != NULL ? driver_volume_of(store, pvc) : NULL;
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, pv);
    model_volume_id(volume, id);
    const struct attachment *attachment = attachment_find(control, id);
    if (pv == NULL || attachment == NULL || !attachment->is_ready) {
        error_set(error, ERROR_UNAVAILABLE, "%s",
                  attachment != NULL && attachment->obstacle.text[0] != '\0'
                      ? attachment->obstacle.text
                      : "the volume is not attached to this node");
        return NULL;
    }
    TEXT_FORMAT(name, "%.*s", BYTES_ARGS(node_name));
    const struct store_object *object =
        store_object(store, model_attachment_key(volume, name, key));
    const uint64_t size_bytes = driver_pending_expansion(store, pvc);
    return json_pack("{s:s, s:o, s:o*, s:o*}", "name", model_key_name(pv->key), "spec",
                     slice_parse(volume->spec->json), "publishContext",
                     slice_parse(driver_read_status(store, object)->attachment_metadata),
                     "expandToBytes",
                     size_bytes != 0 ? json_integer((json_int_t)size_bytes) : NULL);
}
