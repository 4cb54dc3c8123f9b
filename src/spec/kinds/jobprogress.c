/* shoal.dev/v1 JobProgress: which completions of a Job are done, so that no member runs one again.
 * Made by the Job's controller. Records about single pods have this kind, too (control/permits.h).
 */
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
