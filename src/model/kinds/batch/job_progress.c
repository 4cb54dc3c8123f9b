/* shoal.dev/v1 JobProgress: records which completions of a Job have finished, so that no node runs
 * them again. The Job controller writes it. Other records of workloads also use this kind
 * (core/controllers/state/progress_records.h). */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Succeeded", "string", false, NULL, "succeeded"},
    {"Result", "string", false, NULL, "result"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_jobprogress = {
    .kind = MODEL_KIND_JOBPROGRESS,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "JobProgress",
    .plural = "jobprogresses",
    .singular = "jobprogress",
    .namespaced = true,
    MODEL_LIST(columns),
};
