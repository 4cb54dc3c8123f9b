/* shoal.dev/v1 CanaryProgress: the step that a canary has reached (model/object/canary.h). Written
 * by the canary controller. */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Ingress", "string", false, NULL, "status.ingress"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_canaryprogress = {
    .kind = MODEL_KIND_CANARYPROGRESS,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "CanaryProgress",
    .plural = "canaryprogresses",
    .singular = "canaryprogress",
    .namespaced = true,
    MODEL_LIST(columns),
};
