/* Finds the StorageClass of a PVC, and the cluster's default class. */
#include "controllers/storage_classes.h"

#include <string.h>

#include "base/text.h"
#include "model/object/storage_class.h"
#include "model/object/volume_policy.h"
#include "src/core/controllers/control_internal.h"

/* As in Kubernetes, the newest default class wins. The built-in one counts as the oldest, because
 * it is stored only when it is first edited. */
const char *control_default_class(const struct store *store)
{
    const char *best = NULL;
    wall_ms_t best_wall_ms = 0;
    STORE_OBJECTS_FOREACH (class, store, MODEL_KEY_PREFIX(&model_kind_storageclass, NULL)) {
        const char *name = model_key_name(class->key);
        const wall_ms_t created_wall_ms =
            !string_equal(name, MODEL_CLASS_BUILTIN) ? class->created_wall_ms : 0;
        if (model_class_is_default(KUBE_OF(storage_class, class)) &&
            (best == NULL || created_wall_ms > best_wall_ms)) {
            best = name;
            best_wall_ms = created_wall_ms;
        }
    }
    return best;
}

const struct store_object *control_class_of(const struct store *store,
                                            const struct store_object *pvc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_claim_class_key(KUBE_OF(persistent_volume_claim, pvc), key)
               ? store_object(store, key)
               : NULL;
}
