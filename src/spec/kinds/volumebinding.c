/* shoal.dev/v1 VolumeBinding: the node that has a PersistentVolumeClaim's data (spec/volume.h). It
 * is created when the first pod that uses the PVC starts. */
#include "common.h"

static const struct spec_column columns[] = {
    {"Node", "string", false, NULL, "spec.nodeName"},
    {"Volume", "string", false, NULL, "spec.volume"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_volumebinding = {
    .kind = SPEC_KIND_VOLUMEBINDING,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "VolumeBinding",
    .plural = "volumebindings",
    .singular = "volumebinding",
    .namespaced = true,
    .places_pods = true,
    SPEC_LIST(columns),
};
