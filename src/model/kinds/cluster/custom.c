/* The kind that stands for all custom resources. The core needs only their metadata, so nothing
 * below the API server depends on a CustomResourceDefinition. */
#include "src/model/kinds/common.h"

const struct model_kind_info model_kind_custom = {
    .kind = MODEL_KIND_CUSTOM,
    .group = "",
    .version = "",
    .api_version = "",
    .name = "",
    .plural = "custom objects",
    .singular = "custom object",
    .is_custom = true,
    .namespaced = true, /* The key of each object says whether it is. */
    .writable = true,
    .allows_plain_finalizers = true,
    .schema = &model_schema_custom,
};
