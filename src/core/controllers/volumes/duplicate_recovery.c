/* Reinstates a PVC whose data is bound to a duplicate (volumes/duplicate_claims.h). */
#include "model/object/owner.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/volumes/duplicate_claims.h"

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    const struct store_object *live[STORE_LIVE_UIDS_MAX];
    return kind == &model_kind_volumebinding ||
           (kind == &model_kind_persistentvolumeclaim &&
            store_live_objects(view->store, view->object->key, live) > 1);
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    const struct store_object *pvc = view->object;
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct model_binding binding;
    struct control_write write;
    if (model_key_kind(view->object->key) == &model_kind_volumebinding)
        pvc = model_owners_of(view->object->body, owners) > 0
                  ? store_object(view->store, owners[0].key)
                  : NULL;
    if (pvc != NULL && duplicates_find_bound(view->store, pvc, &binding) &&
        duplicates_reinstate(view->store, pvc, &binding, &write)) {
        object_report(writer, "the claim was created twice; keeping the one that has a volume");
        object_submit(writer, &write);
    }
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_duplicates = {.concerns = concerns,
                                                               .reconcile = reconcile};
