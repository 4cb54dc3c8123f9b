/* shoal.dev/v1 CanaryProgress: the step that a canary has reached (spec/canary.h). Written by the
 * canary controller. */
#include "common.h"

static const struct spec_column columns[] = {
    {"Ingress", "string", false, NULL, "status.ingress"},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_canaryprogress = {
    .kind = SPEC_KIND_CANARYPROGRESS,
    .group = "shoal.dev",
    .version = "v1",
    .api_version = "shoal.dev/v1",
    .name = "CanaryProgress",
    .plural = "canaryprogresses",
    .singular = "canaryprogress",
    .namespaced = true,
    SPEC_LIST(columns),
};
