/* Reserves volumes for the PVCs that Kubernetes binds without waiting for a pod (docs/adr/0193). A
 * reservation fixes the volume but not its node, which the first pod still chooses (binding.c). */
#include <string.h>

#include "controllers/storage_classes.h"
#include "model/object/storage_class.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* A volume also becomes available when its PVC is deleted or its node returns. Neither queues the
 * PVCs that wait for one. */
#define MATCH_AGAIN_MS 5000
/* How often other nodes check that the coordinator has made the reservation. */
#define STANDBY_MS 1000

/* `class` is NULL if it is not stored. Only an existing volume is then reserved, as in Kubernetes.
 */
static bool is_reserved_at_once(const struct store_object *class, const struct pv_choice *choice)
{
    if (class == NULL || choice->is_named)
        return choice->kind == PV_FOUND;
    const struct model_class settings = model_class_decode(KUBE_OF(storage_class, class));
    return settings.is_immediate &&
           (choice->kind == PV_FOUND || (choice->kind == PV_NEW && settings.provisions));
}

static boot_ms_t reserve_volume(const struct object_view *view, const struct object_writer *writer)
{
    const struct reconcile_context *ctx = writer->ctx;
    const struct store_object *pvc = view->object;
    char key[MODEL_KEY_TEXT_BYTES_MAX], volume[MODEL_NAME_CHARS_MAX + 1];
    char driver[MODEL_DRIVER_CHARS_MAX + 1];
    boot_ms_t again_boot_ms = view->now.boot_ms + STANDBY_MS;
    struct pv_choice choice;
    const struct store_object *binding = pv_binding_or_reservation(view->store, pvc);
    if (binding != NULL) /* Its volume may have to grow (pv_creation_and_reclaim.c). */
        tasks_schedule(ctx->control, binding->key, view->now.boot_ms);
    if (binding != NULL || !model_binding_key(pvc->key, pvc->uid, key))
        return BOOT_MS_NEVER;
    pv_choose(view->cluster, pvc, &choice);
    object_writer_charge(writer, choice.read_bytes);
    const struct store_object *class = control_class_of(view->store, pvc);
    if (choice.kind == PV_EXTERNAL) {
        (void)external_claims_provision(ctx, pvc, NULL);
        return view->now.boot_ms + MATCH_AGAIN_MS;
    }
    if (!is_reserved_at_once(class, &choice))
        return choice.kind == PV_NONE ? view->now.boot_ms + MATCH_AGAIN_MS : BOOT_MS_NEVER;
    if (choice.kind == PV_NEW && !volumes_can_provision(view->cluster, pvc, choice.size_bytes))
        return view->now.boot_ms + MATCH_AGAIN_MS;
    /* One node decides, because nodes that have seen different volumes choose differently. */
    if (object_coordinator(view->cluster, pvc) != ctx->control->config.node ||
        object_writer_has_missed_objects(writer))
        return again_boot_ms;
    const struct store_object *pv =
        choice.kind == PV_FOUND ? volumes_take(ctx, pvc, choice.object, &again_boot_ms) : NULL;
    if (choice.kind == PV_FOUND && pv == NULL)
        return again_boot_ms;
    model_binding_volume_name(pvc->uid, volume);
    if (model_reservation_key(pvc->key, pvc->uid, key))
        volumes_write_owned(ctx, pvc, key,
                            json_pack("{s:s, s:o*}", "volume",
                                      pv != NULL ? strrchr(pv->key, '/') + 1 : volume, "external",
                                      driver_of(pv, driver) ? json_true() : NULL));
    return again_boot_ms; /* The write may have failed. */
}

const struct object_controller object_controller_reservations = {
    .kind = &model_kind_persistentvolumeclaim, .reconcile = reserve_volume};
