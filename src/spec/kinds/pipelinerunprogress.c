/* shoal.dev/v1 PipelineRunProgress: the results of a PipelineRun's steps. The controller writes it,
 * and it serves as the run's status. */
#include "common.h"

static const struct spec_column columns[] = {
    {"Status", "string", false, NULL, "status.phase"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_pipelinerunprogress = {
    .kind = SPEC_KIND_PIPELINERUNPROGRESS,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "PipelineRunProgress",
    .plural = "pipelinerunprogresses",
    .singular = "pipelinerunprogress",
    .namespaced = true,
    SPEC_LIST(columns),
};
