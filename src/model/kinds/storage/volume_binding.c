/* shoal.dev/v1 VolumeBinding: the node that has a PersistentVolumeClaim's data
 * (model/object/volume.h). It is created when the first pod that uses the PVC starts. One without a
 * node is a reservation. */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Node", "string", false, NULL, "spec.nodeName"},
    {"Volume", "string", false, NULL, "spec.volume"},
    MODEL_COLUMN_AGE,
};

/* Controllers search earlier versions for a move that was undone. */
static bool keeps_every_binding(struct bytes body, struct memo *memo)
{
    return true;
}

const struct model_kind_info model_kind_volumebinding = {
    .kind = MODEL_KIND_VOLUMEBINDING,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "VolumeBinding",
    .plural = "volumebindings",
    .singular = "volumebinding",
    .namespaced = true,
    .keeps_replaced = keeps_every_binding,
    .affects_placement = true,
    .owns_volume_data = true,
    MODEL_LIST(columns),
};
