/* shoal.dev/v1 VolumeReplication and VolumeReplica: where a volume's replicas belong, and how old
 * each one is (model/object/replication.h). Agents write them. */
#include "base/array.h"
#include "src/model/kinds/common.h"

static const struct model_column replication_columns[] = {
    {"Failover", "string", false, NULL, "spec.failover"},
    {"Problem", "string/blank", false, NULL, "spec.problem"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_volumereplication = {
    .kind = MODEL_KIND_VOLUMEREPLICATION,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "VolumeReplication",
    .plural = "volumereplications",
    .singular = "volumereplication",
    .namespaced = true,
    .columns = replication_columns,
    .columns_count = ARRAY_LENGTH(replication_columns),
};

static const struct model_column replica_columns[] = {
    {"Node", "string", false, NULL, "spec.nodeName"},
    {"Error", "string/blank", false, NULL, "spec.error"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_volumereplica = {
    .kind = MODEL_KIND_VOLUMEREPLICA,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "VolumeReplica",
    .plural = "volumereplicas",
    .singular = "volumereplica",
    .namespaced = true,
    .columns = replica_columns,
    .columns_count = ARRAY_LENGTH(replica_columns),
};
