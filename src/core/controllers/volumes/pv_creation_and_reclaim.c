/* Manages the PersistentVolumes of PVCs that are bound to a node's disk. A volume object is created
 * once its PVC has a reservation or a binding, grows with its request, and is deleted with the PVC
 * unless its reclaim policy is Retain. The data follows the object (src/node/volume). */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "controllers/storage_classes.h"
#include "model/encoding/json_parser.h"
#include "model/object/annotation.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* Delay before deleting a PersistentVolume. The volume's node must see its last version, or it
 * keeps the data (volume/orphan_detection.h). The delay also lets a late change to Retain arrive.
 */
#define RECLAIM_DELAY_MS 2000
/* Delay before checking that an update has succeeded. */
#define UPDATE_CHECK_MS 2000

static bool was_deleted(const struct store *store, const char *volume)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    return model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", volume) &&
           store_last_deletion(store, model_key_format(&key, text)) != 0;
}

/* Returns the reclaim policy of the PVC's StorageClass, by default Delete. Returns Retain if the
 * PersistentVolume was deleted before, because its original policy is unknown. */
static const char *reclaim_policy(const struct store *store, const struct store_object *pvc,
                                  const char *volume)
{
    const bool retains =
        was_deleted(store, volume) ||
        KUBE_OF(storage_class, control_class_of(store, pvc))->reclaim_policy == KUBE_RECLAIM_RETAIN;
    return retains ? "Retain" : "Delete";
}

/* Builds the nodeAffinity of a PersistentVolume. Returns NULL for a reservation, which has no
 * node. */
static json_t *affinity_of(const struct model_binding *binding)
{
    return binding->node == 0
               ? NULL
               : json_pack("{s:{s:[{s:[{s:s, s:s, s:[s]}]}]}}", "required", "nodeSelectorTerms",
                           "matchExpressions", "key", "kubernetes.io/hostname", "operator", "In",
                           "values", binding->node_name);
}

static json_t *claim_ref_to(const struct store_object *pvc)
{
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES];
    (void)model_key_parse(pvc->key, &key);
    return json_pack("{s:s, s:s, s:s, s:s, s:s}", "apiVersion", "v1", "kind",
                     "PersistentVolumeClaim", "name", key.name, "namespace", key.namespace_name,
                     "uid", model_uid_format(pvc->uid, uid));
}

static json_t *capacity_for(const struct store_object *pvc)
{
    const struct model_pairs *requests =
        &KUBE_OF(persistent_volume_claim, pvc)->spec->resources->requests;
    return json_pack("{s:s*}", "storage", model_pairs_get(requests, "storage"));
}

static json_t *volume_of(const struct store *store, const struct store_object *pvc,
                         const struct model_binding *binding)
{
    const struct kube_persistent_volume_claim_spec *spec =
        KUBE_OF(persistent_volume_claim, pvc)->spec;
    return json_pack(
        "{s:s, s:s, s:{s:s}, s:{s:o, s:o*, s:o, s:s, s:s*, s:{s:s, s:s}, s:o*}}", "apiVersion",
        "v1", "kind", "PersistentVolume", "metadata", "name", binding->volume, "spec", "capacity",
        capacity_for(pvc), "accessModes", model_access_modes_encode(spec->access_modes), "claimRef",
        claim_ref_to(pvc), "persistentVolumeReclaimPolicy",
        reclaim_policy(store, pvc, binding->volume), "storageClassName",
        spec->has_storage_class_name ? spec->storage_class_name : NULL, "csi", "driver",
        MODEL_VOLUME_DRIVER, "volumeHandle", binding->volume, "nodeAffinity", affinity_of(binding));
}

static json_t *with_claim_ref(const struct store_object *pv, json_t *claim_ref)
{
    json_t *volume = model_body_parse(pv->body);
    model_spec_set(volume, "claimRef", claim_ref);
    return volume;
}

/* Sets the volume's claimRef. A retained volume records its new PVC, so that it is not free for
 * others after that PVC is deleted. A user-defined volume records the PVC's namespace, because its
 * files outlive the PVC. */
static void set_claim_ref(const struct object_view *view, const struct object_writer *writer,
                          const struct store_object *pvc, const struct model_binding *binding)
{
    struct model_key key;
    const struct store_object *object = pv_find(view->store, binding->volume);
    const struct kube_persistent_volume_spec *spec = KUBE_OF(persistent_volume, object)->spec;
    if (!spec->is_set || spec->invalid_field != NULL)
        return;
    if (spec->csi->is_set && spec->claim_ref->uid[0] == '\0')
        object_change(writer, with_claim_ref(object, claim_ref_to(pvc)));
    else if (!spec->claim_ref->is_set && model_key_parse(pvc->key, &key))
        object_change(writer,
                      with_claim_ref(object, json_pack("{s:s}", "namespace", key.namespace_name)));
}

static bool has_outgrown(const struct store_object *pvc, const struct store_object *pv)
{
    struct model_claim claim;
    struct model_pv volume;
    return model_claim_decode(KUBE_OF(persistent_volume_claim, pvc), &claim) &&
           model_pv_decode(KUBE_OF(persistent_volume, pv), &volume) &&
           claim.size_bytes > volume.size_bytes;
}

/* Raises the capacity of a provisioned volume to its PVC's request, and adds the node of one that
 * began as a reservation. The write is conditional, so that it cannot undo a change to Retain. */
static boot_ms_t update_volume(const struct object_view *view, const struct object_writer *writer,
                               const struct store_object *pvc, const struct model_binding *binding)
{
    const struct store_object *pv = pv_find_claimed(view->store, binding->volume, pvc->key);
    const struct kube_persistent_volume_spec *spec = KUBE_OF(persistent_volume, pv)->spec;
    if (!spec->csi->is_set || model_driver_is_external(spec->csi->driver))
        return BOOT_MS_NEVER;
    const bool grows = has_outgrown(pvc, pv);
    const bool lacks_node = binding->node != 0 && !spec->node_affinity->is_set;
    if (!grows && !lacks_node)
        return BOOT_MS_NEVER;
    json_auto_t *volume = model_body_parse(pv->body);
    if (grows)
        model_spec_set(volume, "capacity", capacity_for(pvc));
    if (lacks_node)
        model_spec_set(volume, "nodeAffinity", affinity_of(binding));
    if (volume != NULL) /* NULL would delete it. */
        object_submit_if_current(writer->ctx, pv, volume);
    return view->now.boot_ms + UPDATE_CHECK_MS;
}

/* Gives an external volume that a user has created its claimRef, so that it is released with the
 * PVC. The write is conditional, because the driver's sidecars also change the object. */
static boot_ms_t claim_external(const struct object_view *view, const struct object_writer *writer,
                                const struct store_object *pvc, const struct model_binding *binding)
{
    const struct store_object *pv = pv_find(view->store, binding->volume);
    const struct kube_object_reference *claim = KUBE_OF(persistent_volume, pv)->spec->claim_ref;
    if (pv == NULL || claim->uid[0] != '\0' || claim->invalid_field != NULL)
        return BOOT_MS_NEVER;
    json_auto_t *volume = with_claim_ref(pv, claim_ref_to(pvc));
    if (volume != NULL) /* NULL would delete it. */
        object_submit_if_current(writer->ctx, pv, volume);
    return view->now.boot_ms + UPDATE_CHECK_MS;
}

static boot_ms_t provide_volume(const struct object_view *view, const struct object_writer *writer,
                                const struct store_object *pvc)
{
    const struct store_object *object = pv_binding_or_reservation(view->store, pvc);
    struct model_binding binding;
    char own[MODEL_NAME_CHARS_MAX + 1], key[MODEL_KEY_TEXT_BYTES_MAX];
    if (object == NULL || pv_reservation_has_lapsed(view->store, pvc))
        return BOOT_MS_NEVER;
    if (!MODEL_BINDING_OF(object, &binding)) {
        binding = (struct model_binding){.node = 0};
        if (!model_binding_read_volume(KUBE_OF(volume_binding, object), binding.volume))
            return BOOT_MS_NEVER;
    }
    if (KUBE_OF(volume_binding, object)->spec->external)
        return claim_external(view, writer, pvc, &binding);
    model_binding_volume_name(pvc->uid, own);
    memcpy(key, pvc->key, strlen(pvc->key) + 1);
    /* Create the PersistentVolume if it is missing, unless it was deleted and its PVC is being
     * deleted too. A deleted PVC stays until its pods are gone, so a user who deletes both objects
     * would otherwise see the volume come back. */
    if (!string_equal(binding.volume, own))
        set_claim_ref(view, writer, pvc, &binding);
    else if (!model_deletion_of(pvc->body).marked || !was_deleted(view->store, own))
        object_write_once(writer, volume_of(view->store, pvc, &binding));
    /* Look the PVC up again, because a write invalidates the pointer. */
    pvc = store_object(view->store, key);
    return pvc != NULL ? update_volume(view, writer, pvc, &binding) : BOOT_MS_NEVER;
}

/* Returns the version at which a provisioned volume's PVC was deleted, or 0. */
static uint64_t pvc_deletion(const struct object_view *view,
                             const struct kube_persistent_volume *volume)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    bool deleted =
        model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                      volume->spec->claim_ref->namespace_name, volume->spec->claim_ref->name) &&
        model_uid_parse(volume->spec->claim_ref->uid, uid) &&
        store_is_deleted(view->store, model_key_format(&key, text), uid);
    return deleted ? store_last_deletion(view->store, text) : 0;
}

static boot_ms_t reclaim(const struct object_view *view, const struct object_writer *writer)
{
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, view->object);
    bool own = string_equal(volume->spec->csi->driver, MODEL_VOLUME_DRIVER);
    bool deletes = model_pv_deletes_data(volume);
    uint64_t hlc = own && deletes ? pvc_deletion(view, volume) : 0;
    if (hlc == 0)
        return BOOT_MS_NEVER;
    if (hlc < view->object->version.hlc)
        hlc = view->object->version.hlc;
    wall_ms_t due_wall_ms = store_written_wall_ms(view->store, view->now, hlc) + RECLAIM_DELAY_MS;
    /* Wait out the delay, unless it is so long that a clock must be wrong. */
    if (view->now.wall_ms < due_wall_ms && due_wall_ms - view->now.wall_ms <= 2 * RECLAIM_DELAY_MS)
        return view->now.boot_ms + (due_wall_ms - view->now.wall_ms);
    if (!object_defer_deletion(writer, view->object->key))
        object_delete(writer, view->object->key);
    return BOOT_MS_NEVER;
}

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    return kind == &model_kind_volumebinding || kind == &model_kind_persistentvolume;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (model_key_kind(view->object->key) != &model_kind_volumebinding)
        return reclaim(view, writer);
    const struct store_object *pvc = model_owners_of(view->object->body, owners) > 0
                                         ? store_object(view->store, owners[0].key)
                                         : NULL;
    return pvc != NULL && ARRAY_EQUAL(pvc->uid, owners[0].uid) ? provide_volume(view, writer, pvc)
                                                               : BOOT_MS_NEVER;
}

const struct object_controller object_controller_volumes = {.concerns = concerns,
                                                            .reconcile = reconcile};
