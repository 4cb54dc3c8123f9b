/* shoal.dev/v1 JobProgress: records which completions of a Job have finished, so that no node runs
 * them again. The Job controller writes it. Other records of workloads also use this kind
 * (core/controllers/state/progress_records.h). */
#include "model/kube/shoal.h"
#include "src/model/kinds/common.h"

static const struct model_column columns[] = {
    {"Succeeded", "string", false, NULL, "succeeded"},
    {"Result", "string", false, NULL, "result"},
    MODEL_COLUMN_AGE,
};

/* Controllers search earlier versions for run-once permits. A plan has a `step` too. */
static bool is_permit(struct bytes body, struct memo *memo)
{
    const struct kube_permit *permit = kube_shared(&kube_permit_layout, body, memo);
    return permit->step != 0 && permit->holder[0] != '\0';
}

const struct model_kind_info model_kind_jobprogress = {
    .kind = MODEL_KIND_JOBPROGRESS,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "JobProgress",
    .plural = "jobprogresses",
    .singular = "jobprogress",
    .namespaced = true,
    .keeps_replaced = is_permit,
    MODEL_LIST(columns),
};
