/* Attaches external volumes to this node, and detaches them (docs/adr/0235). A driver's attacher
 * attaches a volume while its VolumeAttachment exists, and holds the deletion of that object with a
 * finalizer until it has detached the volume.
 *
 * An exclusive volume is attached only under its lease (attachment_lease.c), and only after the
 * attachment in its register is gone. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/csi/drivers.h"
#include "src/core/controllers/volumes/pv_matching.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* One reconciliation. */
struct attaching {
    const struct reconcile_context *ctx;
    struct attachment *attachment;
    const struct kube_persistent_volume *volume; /* A copy, which outlasts the writes. */
    const char *driver;
    bool needs_attacher;
    char node_name[MODEL_NAME_CHARS_MAX + 1]; /* This node's. */
    char key[MODEL_KEY_TEXT_BYTES_MAX];       /* Of this node's VolumeAttachment. */
};

/* Sets the reason why pods wait. Returns false. */
__attribute__((format(printf, 2, 3))) static bool hold_back(const struct attaching *work,
                                                            const char *format, ...)
{
    struct place_reason *obstacle = &work->attachment->obstacle;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(obstacle->text, sizeof(obstacle->text), format, arguments);
    va_end(arguments);
    obstacle->cause = CAUSE_NONE;
    return false;
}

static bool await_unmount(const struct attaching *work, uint64_t node, const char *name)
{
    if (node_find(work->ctx->view, node).presence == CONTROL_NODE_PRESENT)
        return hold_back(work, "%.60s has yet to unmount the volume", name);
    return hold_back(work,
                     "the volume may still be mounted on %.40s: start its agent, or power it off "
                     "and run: shoal node remove %016" PRIx64,
                     name, node);
}

/* ---- VolumeAttachments */

/* Returns a UID that marks its object as generated, which keeps it out of backups. */
static void generate_attachment_uid(struct control *control, uint8_t ret_uid[static 16])
{
    uint8_t random[16];
    pod_generate_uid(control, random);
    object_derive_uid(random, "", 0, ret_uid);
}

static bool create_attachment(const struct attaching *work, const struct attachment_record *record)
{
    const struct control_output *output = work->ctx->output;
    const struct model_kind_info *kind = &model_kind_volumeattachment;
    char key[MODEL_KEY_TEXT_BYTES_MAX], node[17];
    size_t size_bytes = 0;
    (void)model_attachment_key(work->volume, record->node_name, key);
    TEXT_FORMAT(node, "%016" PRIx64, record->node);
    json_auto_t *json = json_pack(
        "{s:s, s:s, s:{s:{s:s}, s:s}, s:{s:s, s:s, s:{s:s}}}", "apiVersion", kind->api_version,
        "kind", kind->name, "metadata", "annotations", MODEL_ANNOTATION_ATTACHED_NODE, node, "name",
        model_key_name(key), "spec", "attacher", work->driver, "nodeName", record->node_name,
        "source", "persistentVolumeName", work->attachment->volume);
    MEM_AUTO char *body = model_dump_generated(json, &size_bytes);
    struct control_write write = {.key = key, .body = {(const uint8_t *)body, size_bytes}};
    ARRAY_COPY(write.uid, record->uid);
    return output->write_object(output->context, &write);
}

/* Requests the deletion of a VolumeAttachment, and records that pods are waiting for it. Always
 * returns false, because the volume is not detached yet. */
static bool detach(const struct attaching *work, const struct store_object *object)
{
    const bool has_failed =
        driver_read_status(work->ctx->view->store, object)->detach_error.size_bytes > 0;
    if (attachment_object_delete(work->ctx, object, work->driver) &&
        string_equal(object->key, work->key))
        memcpy(work->attachment->deleted_uid, object->uid, sizeof(object->uid));
    return hold_back(work, "CSI driver %s %s the volume from %.60s", work->driver,
                     has_failed ? "cannot detach" : "has yet to detach",
                     KUBE_OF(volume_attachment, object)->spec->node_name);
}

/* Returns true once this node's VolumeAttachment, which may be NULL, is attached. */
static bool is_attached(const struct attaching *work, const struct store_object *object)
{
    if (object != NULL && (model_deletion_of(object->body).marked ||
                           memcmp(object->uid, work->attachment->deleted_uid, 16) == 0))
        return detach(work, object);
    const struct kube_driver_status *status = driver_read_status(work->ctx->view->store, object);
    return status->attached ||
           hold_back(work, "CSI driver %s %s the volume", work->driver,
                     status->attach_error.size_bytes > 0 ? "cannot attach" : "has yet to attach");
}

static struct attachment_record own_record(const struct attaching *work)
{
    const uint64_t self = work->ctx->control->config.node;
    struct attachment_record record = {
        .holder = self, .node = self, .is_pinned = work->attachment->lease.record.is_pinned};
    ARRAY_COPY(record.node_name, work->node_name);
    return record;
}

/* ---- Volumes that nodes share. Returns true if there is nothing left to do. */

static bool reconcile_shared(const struct attaching *work, bool has_pods)
{
    const struct store_object *object = store_object(work->ctx->view->store, work->key);
    struct attachment *attachment = work->attachment;
    struct attachment_record record = own_record(work);
    if (!has_pods)
        return object == NULL || detach(work, object);
    if (!work->needs_attacher)
        return true;
    if (object == NULL) {
        generate_attachment_uid(work->ctx->control, record.uid);
        memcpy(attachment->shared_uid, record.uid, sizeof(record.uid));
        (void)create_attachment(work, &record);
    } else if (attachment->has_started_pods) {
        memcpy(attachment->shared_uid, object->uid, sizeof(object->uid));
    } else if (!ARRAY_EQUAL(object->uid, attachment->shared_uid)) {
        /* An earlier run of the agent created this VolumeAttachment. It may have deleted it too, in
         * a write that a power failure then undid. The attacher would have detached the volume,
         * although the object still says that it is attached. Replace the object, once nothing has
         * the volume mounted. */
        return attachment_is_in_use(work->ctx->control, attachment)
                   ? hold_back(work, "the volume is still mounted from before the agent started")
                   : detach(work, object);
    }
    return is_attached(work, object);
}

/* ---- Exclusive volumes. All but the last function need the lease. */

static bool is_unset(const uint8_t uid[static 16])
{
    return memcmp(uid, (const uint8_t[16]){0}, 16) == 0;
}

/* Writes the UID of a new VolumeAttachment to the register. `create_recorded` creates the object
 * afterward, so that none can exist that the register does not know of. */
static void record_new(const struct attaching *work, struct attachment_record record)
{
    struct attachment *attachment = work->attachment;
    if (is_unset(attachment->new_uid))
        generate_attachment_uid(work->ctx->control, attachment->new_uid);
    memcpy(attachment->replaced_uid, record.uid, sizeof(record.uid));
    ARRAY_COPY(record.uid, attachment->new_uid);
    attachment_lease_write(work->ctx, attachment, &record);
}

/* Creates the recorded VolumeAttachment, of which this node has neither a version nor a tombstone.
 *
 * If another agent has recorded it, it may exist beyond a partition, and the volume may be
 * attached. Only the attacher can undo that, so it gets a new object for the same node, which is
 * then deleted. The old UID gets a tombstone, so that it does not reappear. */
static void create_recorded(const struct attaching *work, const char *key)
{
    const struct control_output *output = work->ctx->output;
    struct attachment *attachment = work->attachment;
    struct attachment_record record = attachment->lease.record, replaced = record;
    if (!ARRAY_EQUAL(record.uid, attachment->new_uid)) {
        record_new(work, record);
        return;
    }
    ARRAY_COPY(replaced.uid, attachment->replaced_uid);
    if (!is_unset(replaced.uid) &&
        !store_has_tombstone(work->ctx->view->store, key, replaced.uid) &&
        !(create_attachment(work, &replaced) &&
          output->write_object(output->context, &(struct control_write){.key = key})))
        return;
    if (create_attachment(work, &record))
        memset(attachment->new_uid, 0, sizeof(attachment->new_uid));
}

/* Returns true if the register names no VolumeAttachment, or one that was deleted. */
static bool recorded_is_gone(const struct attaching *work,
                             char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const struct attachment_record *record = &work->attachment->lease.record;
    (void)model_attachment_key(work->volume, record->node_name, ret_key);
    return record->node == 0 || store_is_deleted(work->ctx->view->store, ret_key, record->uid);
}

/* Returns a VolumeAttachment of the volume other than `kept_key`, or NULL. The register does not
 * know those from before a reset of the voters, or before a change of the access modes. */
static const struct store_object *find_other_attachment(const struct attaching *work,
                                                        const char *kept_key, bool is_any)
{
    return attachment_object_find(work->ctx->view->store, work->volume, is_any, kept_key);
}

/* Like `detach`, but first notes in the register that the recorded VolumeAttachment is being
 * deleted. The attacher may act on a deletion that a power failure then undoes. The object would
 * still say "attached", and only that note keeps it from being used again. */
static bool detach_durably(const struct attaching *work, const struct store_object *object)
{
    struct attachment_record record = work->attachment->lease.record;
    if (record.is_detaching || !ARRAY_EQUAL(record.uid, object->uid))
        return detach(work, object);
    record.is_detaching = true;
    attachment_lease_write(work->ctx, work->attachment, &record);
    return false;
}

/* Returns true once the volume has no VolumeAttachment but `kept_key`, which may be "". */
static bool detach_others(const struct attaching *work, const char *kept_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = find_other_attachment(work, kept_key, false);
    if (object != NULL)
        return detach_durably(work, object);
    if (recorded_is_gone(work, key) || string_equal(key, kept_key) || !work->needs_attacher)
        return true;
    if ((object = store_object(work->ctx->view->store, key)) != NULL)
        return detach_durably(work, object);
    create_recorded(work, key);
    return false;
}

/* Sets or removes the volume's pin, and returns true once pods may mount it. An expired lease
 * normally makes it safe to use the volume elsewhere, because the shim has stopped the pods. But a
 * mounted block device can keep writing without them, unless an attacher cuts the node off. Such a
 * volume is *pinned*, which keeps other nodes from taking it. Any volume without an attacher is
 * pinned until its mount shows that it is a network filesystem. */
static bool pin_unless_safe(const struct attaching *work, bool has_attacher)
{
    struct attachment *attachment = work->attachment;
    struct attachment_record record = attachment->lease.record;
    const bool was_pinned = record.is_pinned;
    record.is_pinned = !has_attacher && !attachment->is_network;
    if (record.is_pinned != was_pinned)
        attachment_lease_write(work->ctx, attachment, &record);
    if (record.is_pinned)
        return attachment_pin_set(work->ctx, attachment, record.holder) && was_pinned;
    if (!was_pinned)
        (void)attachment_pin_clear(work->ctx, attachment);
    return true;
}

/* Returns true once no other node has the volume mounted or attached. */
static bool take_from_others(const struct attaching *work, const char *kept_key)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    const uint64_t node = attachment_pin_find_other(work->ctx, work->attachment, name);
    if (node != 0)
        return await_unmount(work, node, name);
    if (!detach_others(work, kept_key))
        return false;
    /* Another PersistentVolume may refer to the same storage, and be attached elsewhere. Its pods
     * may have started without a lease and still be running, so wait instead of detaching it. */
    const struct store_object *object =
        work->needs_attacher ? find_other_attachment(work, work->key, true) : NULL;
    return object == NULL ||
           hold_back(work,
                     "persistentvolume %.40s has the same volumeHandle, and is attached to %.30s; "
                     "if that node is off, delete its VolumeAttachment",
                     KUBE_OF(volume_attachment, object)->spec->source->persistent_volume_name,
                     KUBE_OF(volume_attachment, object)->spec->node_name);
}

static bool attach_exclusively(const struct attaching *work)
{
    const struct attachment_record *recorded = &work->attachment->lease.record;
    struct attachment_record record = own_record(work);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const bool is_gone = recorded_is_gone(work, key);
    /* The recorded VolumeAttachment may belong to another node. It must be detached even if that
     * was a former node with this node's name, whose object has the same key. */
    const bool is_inherited = !is_gone && recorded->node != record.node;
    if (!is_gone && !is_inherited && work->attachment->is_mounted && !string_equal(key, work->key))
        return hold_back(work, "the volume is still mounted under the node's former name");
    if (!work->attachment->is_ready && !take_from_others(work, is_inherited ? "" : work->key))
        return false;
    if (!work->needs_attacher)
        return pin_unless_safe(work, false);
    const struct store_object *object = store_object(work->ctx->view->store, work->key);
    if (object == NULL && is_gone) {
        record_new(work, record);
    } else if (object == NULL) {
        create_recorded(work, key);
    } else if (!ARRAY_EQUAL(object->uid, recorded->uid)) {
        /* The VolumeAttachment is not the recorded one. Normally another holder of the lease has
         * deleted it, and it must be replaced. But if the volume is mounted here, the register was
         * lost in a reset of the voters, and is restored from the object. */
        if (!work->attachment->is_mounted)
            return detach(work, object);
        ARRAY_COPY(record.uid, object->uid);
        attachment_lease_write(work->ctx, work->attachment, &record);
        return false;
    } else if (recorded->is_detaching) {
        return detach(work, object);
    }
    /* No pod starts while a write to the register is unfinished, because it may yet set
     * `is_detaching`. */
    const struct attachment_lease *lease = &work->attachment->lease;
    return is_attached(work, object) &&
           (work->attachment->is_ready || (lease->is_known && lease->request == 0)) &&
           pin_unless_safe(work, attachment_object_is_fenced(object));
}

/* Detaches a volume that this node does not need, wherever it is attached, and releases its lease.
 * Returns true if nothing is left to do for this node. */
static bool clean_up(const struct attaching *work)
{
    const struct reconcile_context *ctx = work->ctx;
    struct attachment *attachment = work->attachment;
    const struct attachment_lease *lease = &attachment->lease;
    const bool is_own = lease->record.holder == ctx->control->config.node;
    if (lease->is_known && lease->request == 0 && !is_own) {
        const struct store_object *object = store_object(ctx->view->store, work->key);
        if (lease->record.holder != 0 && lease->age_ms < LEASE_EXPIRED_MS(lease->record.lease_ms))
            return object == NULL || detach(work, object);
        if (lease->record.node == 0 && find_other_attachment(work, "", false) == NULL)
            return true;
    }
    attachment_lease_keep(ctx, attachment, true);
    if (attachment_lease_is_held(ctx, attachment) && detach_others(work, ""))
        attachment_lease_write(ctx, attachment, &(struct attachment_record){.holder = 0});
    return false;
}

/* Releases the lease of a volume whose PersistentVolume is gone, so that its register is deleted.
 * A VolumeAttachment outlasts it if the attacher does nothing. Returns true if nothing is left to
 * do. */
static bool release_deleted(const struct attaching *work)
{
    const struct attachment_lease *lease = &work->attachment->lease;
    const struct store_object *recorded =
        store_object_by_uid(work->ctx->view->store, lease->record.uid);
    if (!attachment_lease_is_held(work->ctx, work->attachment))
        return true;
    if (lease->record.node == 0 || recorded == NULL) {
        attachment_lease_write(work->ctx, work->attachment,
                               &(struct attachment_record){.holder = 0});
        return false;
    }
    return attachment_object_is_fenced(recorded) ||
           !attachment_object_delete(work->ctx, recorded,
                                     KUBE_OF(volume_attachment, recorded)->spec->attacher);
}

static bool reconcile_exclusive(const struct attaching *work, bool has_pods)
{
    const struct attachment_lease *lease = &work->attachment->lease;
    buf_auto_t holder = BUF_INIT;
    if (!has_pods)
        return clean_up(work);
    if (attachment_lease_is_held(work->ctx, work->attachment))
        return attach_exclusively(work);
    if (work->attachment->is_stale)
        return hold_back(work, "the volume is still mounted from before this node lost its lease");
    if (lease->lacks_majority) {
        place_reason_set(&work->attachment->obstacle, CAUSE_NO_MAJORITY,
                         "the volume may be in use on another node: no majority of the voters is "
                         "reachable (see shoal lease list)");
        return false;
    }
    if (lease->record.holder == 0 || lease->record.holder == work->ctx->control->config.node)
        return false;
    why_name_node(work->ctx->view, lease->record.holder, &holder);
    if (attachment_lease_awaits_unmount(work->ctx, work->attachment))
        return await_unmount(work, lease->record.holder, buf_text(&holder));
    return hold_back(
        work, "the volume is in use on %.60s, and %s allows only one node", buf_text(&holder),
        model_volume_is_exclusive(work->volume) ? "its access mode"
                                                : "another PersistentVolume with its volumeHandle");
}

/* Brings the copy of the pin in the PersistentVolume up to date (attachment_pins.c). It removes
 * this node's pin if that is no longer needed. It also restores the pin of another holder whose
 * lease has expired, because that annotation may be all that reminds its restarted agent to release
 * the register. Returns false if the attachment must stay in the table until the pin is removed. */
static bool review_pins(const struct attaching *work, bool has_pods)
{
    const struct reconcile_context *ctx = work->ctx;
    struct attachment *attachment = work->attachment;
    const struct attachment_lease *lease = &attachment->lease;
    const bool is_lost = lease->is_known && lease->record.holder != ctx->control->config.node;
    if (is_lost && attachment_lease_awaits_unmount(ctx, attachment))
        (void)attachment_pin_set(ctx, attachment, lease->record.holder);
    if (has_pods && attachment->is_exclusive &&
        (!is_lost || attachment_is_in_use(ctx->control, attachment)))
        return true;
    return attachment_pin_clear(ctx, attachment) || has_pods;
}

bool attaching_advance(const struct reconcile_context *ctx, struct attachment *attachment,
                       bool has_pods)
{
    const struct store_object *pv = pv_find(ctx->view->store, attachment->volume);
    const struct bytes name = node_find(ctx->view, ctx->control->config.node).name;
    KUBE_LOCAL(persistent_volume, volume, KUBE_OF(persistent_volume, pv)->json);
    struct attaching work = {.ctx = ctx,
                             .attachment = attachment,
                             .volume = volume,
                             .driver = volume->spec->csi->driver};
    char id[MODEL_VOLUME_ID_BYTES];
    model_volume_id(volume, id);
    attachment->obstacle = (struct place_reason){.cause = CAUSE_NONE};
    if (!string_equal(id, attachment->id) || name.size_bytes == 0)
        return has_pods
                   ? hold_back(&work, "persistentvolume \"%.100s\" not found", attachment->volume)
                   : release_deleted(&work);
    work.needs_attacher = driver_requires_attachment(ctx->view->store, work.driver);
    TEXT_FORMAT(work.node_name, "%.*s", BYTES_ARGS(name));
    (void)model_attachment_key(volume, work.node_name, work.key);
    const bool is_reviewed = review_pins(&work, has_pods);
    const bool is_done = attachment->is_exclusive ? reconcile_exclusive(&work, has_pods)
                                                  : reconcile_shared(&work, has_pods);
    return is_reviewed && is_done;
}
