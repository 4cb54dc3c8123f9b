/* shoal.dev/v1 PipelineRunProgress: the results of a PipelineRun's steps. The controller writes it,
 * and it serves as the run's status. */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Status", "string", false, NULL, "status.phase"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_pipelinerunprogress = {
    .kind = MODEL_KIND_PIPELINERUNPROGRESS,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "PipelineRunProgress",
    .plural = "pipelinerunprogresses",
    .singular = "pipelinerunprogress",
    .namespaced = true,
    MODEL_LIST(columns),
};
