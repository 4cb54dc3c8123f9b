/* shoal.dev/v1 PodAdmission: what admission webhooks and policies decided about one pod of a
 * workload (docs/adr/0114). Only the workload controllers write it. */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Workload", "string", false, NULL, "spec.workload"},
    {"Result", "string", false, NULL, "spec.result"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_podadmission = {
    .kind = MODEL_KIND_PODADMISSION,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "PodAdmission",
    .plural = "podadmissions",
    .singular = "podadmission",
    .namespaced = true,
    MODEL_LIST(columns),
};
