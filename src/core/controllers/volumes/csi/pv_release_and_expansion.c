/* The PersistentVolumes of CSI drivers, after they are bound. A provisioner deletes the data of a
 * volume that is Released, so that phase needs the tombstone of the PVC. A missing PVC proves
 * nothing on a node that has not caught up. */
#include "base/array.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/csi.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/units/quantity.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/csi/drivers.h"

/* Delay before checking that an update has succeeded. */
#define RELEASE_CHECK_MS 2000

/* Returns false if the volume's claimRef has no UID. */
static bool read_claim_ref(const struct kube_persistent_volume *volume,
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX],
                           uint8_t ret_uid[static 16])
{
    struct model_key key;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                       volume->spec->claim_ref->namespace_name, volume->spec->claim_ref->name))
        return false;
    model_key_format(&key, ret_key);
    return model_uid_parse(volume->spec->claim_ref->uid, ret_uid);
}

bool control_pv_is_bound(const struct store *store, const struct store_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    if (model_key_kind(object->key) != &model_kind_persistentvolume)
        return false;
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, object);
    const struct store_object *pvc =
        model_volume_is_external(volume) && read_claim_ref(volume, key, uid)
            ? store_object(store, key)
            : NULL;
    return pvc != NULL && ARRAY_EQUAL(uid, pvc->uid);
}

static boot_ms_t release_external(const struct object_view *view,
                                  const struct object_writer *writer)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    buf_auto_t unprotected = BUF_INIT;
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, view->object);
    if (!model_volume_is_external(volume) || control_pv_is_bound(view->store, view->object))
        return BOOT_MS_NEVER;
    model_deletion_release(view->object->body, MODEL_FINALIZER_PV_PROTECTION, &unprotected);
    json_auto_t *next = model_body_parse(bytes_of_buf(&unprotected));
    if (read_claim_ref(volume, key, uid) && store_is_deleted(view->store, key, uid))
        model_annotate(next, MODEL_ANNOTATION_RELEASED, json_string(volume->spec->claim_ref->uid));
    json_auto_t *current = model_body_parse(view->object->body);
    if (json_equal(next, current))
        return BOOT_MS_NEVER;
    if (!object_writer_has_missed_objects(writer))
        object_submit_if_current(writer->ctx, view->object, next);
    return view->now.boot_ms + RELEASE_CHECK_MS;
}

const struct object_controller object_controller_external_volumes = {
    .kind = &model_kind_persistentvolume, .finalizes = true, .reconcile = release_external};

static bool is_resize_condition(const char *type)
{
    return STRING_IS_ONE_OF(type, "Resizing", "FileSystemResizePending", "ControllerResizeError",
                            "NodeResizeError");
}

void external_volumes_finish_expansion(const struct reconcile_context *ctx,
                                       const struct attachment *attachment)
{
    const struct store *store = ctx->view->store;
    const struct store_object *pvc = store_object(store, attachment->claim_key);
    char size[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (pvc == NULL || driver_pending_expansion(store, pvc) != attachment->expanded_bytes)
        return;
    const struct store_object *stored = driver_status_of(store, pvc);
    json_auto_t *body = model_body_parse(stored->body);
    const struct kube_driver_record *record = KUBE_OF(driver_record, stored);
    json_auto_t *status = slice_parse(record->status->json);
    json_auto_t *conditions = json_array();
    KUBE_FOREACH (condition, record->status->conditions)
        if (!is_resize_condition(condition->type))
            json_array_append_new(conditions, slice_parse(condition->json));
    json_object_set(body, "status", status);
    json_object_set(status, "conditions", conditions);
    if (json_array_size(conditions) == 0)
        json_object_del(status, "conditions");
    json_object_del(status, "allocatedResourceStatuses");
    json_object_set_new(status, "capacity",
                        json_pack("{s:s}", "storage",
                                  model_quantity_format_whole(attachment->expanded_bytes, size)));
    /* The PVC's resourceVersion must rise (model/object/status_register.h). */
    const uint64_t after_ms =
        max_u64((uint64_t)record->after + 1, max_u64(stored->version.hlc, pvc->version.hlc) >> 16);
    json_object_set_new(body, "after", json_integer((json_int_t)after_ms));
    json_object_del(body, "written");
    object_submit_if_current(ctx, stored, body);
}
