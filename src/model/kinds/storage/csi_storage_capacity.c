/* storage.k8s.io/v1 CSIStorageCapacity: how much a StorageClass can still provision for some nodes.
 */
#include "src/model/kinds/common.h"

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char why[] = "create another object";
    model_check_fixed(checker, before, after, "nodeTopology", MODEL_REASON_INVALID, why);
    model_check_fixed(checker, before, after, "storageClassName", MODEL_REASON_INVALID, why);
}

static const struct model_column columns[] = {
    {"Created At", "date", false, NULL, "metadata.creationTimestamp"},
};

const struct model_kind_info model_kind_csistoragecapacity = {
    .kind = MODEL_KIND_CSISTORAGECAPACITY,
    MODEL_GROUP_VERSION("storage.k8s.io", "v1"),
    .name = "CSIStorageCapacity",
    .plural = "csistoragecapacities",
    .singular = "csistoragecapacity",
    .namespaced = true,
    .writable = true,
    .affects_placement = true,
    .check_update = check_update,
    .schema = &model_schema_csi_storage_capacity,
    MODEL_LIST(columns),
};
