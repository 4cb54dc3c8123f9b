/* shoal.dev/v1 PipelineRunProgress: which steps of a PipelineRun have ended, and how. It is the
 * run's status, and made by its controller. */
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
