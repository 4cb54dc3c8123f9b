/* coordination.k8s.io/v1 Lease: a lock with a holder and a duration, used for leader election. */
#include <string.h>

#include "base/text.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/times.h"

void model_check_lease_spec(struct model_checker *checker, json_t *spec,
                            const struct model_path *path)
{
    const char *strategy = field_text(spec, "strategy");
    model_check_micro_time(checker, spec, "acquireTime", path);
    model_check_micro_time(checker, spec, "renewTime", path);
    if (strategy[0] != '\0' && strchr(strategy, '/') == NULL &&
        !string_equal(strategy, "OldestEmulationVersion"))
        model_check_report(checker, MODEL_PATH_KEY(path, "strategy"), MODEL_REASON_NOT_SUPPORTED,
                           "must be OldestEmulationVersion or a name with a domain prefix");
    if (strategy[0] == '\0' && field_text(spec, "preferredHolder")[0] != '\0')
        model_check_report(checker, MODEL_PATH_KEY(path, "preferredHolder"), MODEL_REASON_FORBIDDEN,
                           "may be set only if strategy is set");
}

static const struct model_column columns[] = {
    {"Holder", "string/blank", false, NULL, "spec.holderIdentity"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_lease = {
    .kind = MODEL_KIND_LEASE,
    MODEL_GROUP_VERSION("coordination.k8s.io", "v1"),
    .name = "Lease",
    .plural = "leases",
    .singular = "lease",
    .namespaced = true,
    .writable = true,
    .unreplicated = true,
    .allows_plain_finalizers = true,
    .schema = &model_schema_lease,
    MODEL_LIST(columns),
};
