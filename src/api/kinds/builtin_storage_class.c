/* The built-in StorageClass (docs/adr/0193). */
#include "model/object/annotation.h"
#include "model/object/storage_class.h"
#include "model/object/volume.h"
#include "shoal/storage_classes.h"
#include "src/api/kinds/implicit.h"

/* Some clients fail if they find two default classes. */
static void fill_storage_class(struct api *api, json_t *object)
{
    const bool is_default = core_default_storage_class(api->host.core) == NULL;
    model_annotate(object, MODEL_ANNOTATION_DEFAULT_CLASS,
                   json_string(is_default ? "true" : "false"));
    json_object_update_new(object,
                           json_pack("{s:s, s:s, s:b, s:s}", "provisioner", MODEL_VOLUME_DRIVER,
                                     "reclaimPolicy", "Delete", "allowVolumeExpansion", 1,
                                     "volumeBindingMode", "WaitForFirstConsumer"));
}

const struct implicit implicit_storage_class = {.name = MODEL_CLASS_BUILTIN,
                                                .fill = fill_storage_class};
