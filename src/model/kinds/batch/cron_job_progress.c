/* shoal.dev/v1 CronJobProgress: the last scheduled time that a CronJob or Pipeline handled, so that
 * no node starts that run again. The controller writes this object, which serves as the owner's
 * status. */
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Last Schedule", "string", false, NULL, "status.lastScheduleTime"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_cronjobprogress = {
    .kind = MODEL_KIND_CRONJOBPROGRESS,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "CronJobProgress",
    .plural = "cronjobprogresses",
    .singular = "cronjobprogress",
    .namespaced = true,
    MODEL_LIST(columns),
};
