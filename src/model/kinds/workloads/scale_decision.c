/* shoal.dev/v1 ScaleDecision: the replica count that an autoscaler chose, and why
 * (model/object/scale_decision.h). The autoscaler controller writes it. */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Replicas", "integer", false, NULL, "spec.replicas"},
    {"Reason", "string", false, NULL, "spec.reason"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_scaledecision = {
    .kind = MODEL_KIND_SCALEDECISION,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "ScaleDecision",
    .plural = "scaledecisions",
    .singular = "scaledecision",
    .namespaced = true,
    MODEL_LIST(columns),
};
