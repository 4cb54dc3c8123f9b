#include "controllers/storage_classes.h"

#include <string.h>

#include "model/object/storage_class.h"
#include "model/object/volume_policy.h"
#include "store/objects.h"

struct default_class {
    const char *name;
    wall_ms_t created_wall_ms;
};

/* As in Kubernetes, the newest default class wins. The built-in one counts as the oldest, because
 * it is stored only when it is first edited. */
static bool note_default_class(void *context, const struct store_object *class)
{
    struct default_class *best = context;
    const char *name = strrchr(class->key, '/') + 1;
    const wall_ms_t created_wall_ms =
        strcmp(name, MODEL_CLASS_BUILTIN) != 0 ? class->created_wall_ms : 0;
    if (model_class_is_default(class->body) &&
        (best->name == NULL || created_wall_ms > best->created_wall_ms))
        *best = (struct default_class){name, created_wall_ms};
    return true;
}

const char *control_default_class(const struct store *store)
{
    struct default_class best = {.name = NULL};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    store_each_object(store, model_key_prefix(&model_kind_storageclass, NULL, prefix),
                      note_default_class, &best);
    return best.name;
}

const struct store_object *control_class_of(const struct store *store,
                                            const struct store_object *pvc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_claim_class_key(pvc->body, key) ? store_object(store, key) : NULL;
}
