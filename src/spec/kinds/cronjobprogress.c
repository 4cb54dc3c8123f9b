/* shoal.dev/v1 CronJobProgress: which time of its schedule a CronJob or Pipeline has had last, so
 * that no member makes that Job or run again. It is its status, and made by its controller. */
#include "common.h"

static const struct spec_column columns[] = {
    {"Last Schedule", "string", false, NULL, "status.lastScheduleTime"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_cronjobprogress = {
    .kind = SPEC_KIND_CRONJOBPROGRESS,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "CronJobProgress",
    .plural = "cronjobprogresses",
    .singular = "cronjobprogress",
    .namespaced = true,
    SPEC_LIST(columns),
};
