/* shoal.dev/v1 JobProgress: the finished completions of a Job, so that no node runs one again. The
 * Job controller writes it. Per-pod records also use this kind (control/permits.h). */
#include "common.h"

static const struct spec_column columns[] = {
    {"Succeeded", "string", false, NULL, "succeeded"},
    {"Result", "string", false, NULL, "result"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_jobprogress = {
    .kind = SPEC_KIND_JOBPROGRESS,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "JobProgress",
    .plural = "jobprogresses",
    .singular = "jobprogress",
    .namespaced = true,
    SPEC_LIST(columns),
};
