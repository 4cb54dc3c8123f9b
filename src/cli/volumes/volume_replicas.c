/* Describes the replicas in a PVC's status. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_copy.h"
#include "model/units/timestamp.h"
#include "src/cli/volumes/volume.h"

const json_t *volume_replicas(const json_t *claim)
{
    return field_at(claim, "status.shoal.replication.replicas");
}

int64_t volume_replica_age_ms(const json_t *replica, wall_ms_t now_wall_ms)
{
    int64_t instant_ms = field_number(replica, "instantMs", 0);
    if (instant_ms <= 0)
        return -1;
    return (int64_t)now_wall_ms > instant_ms ? (int64_t)now_wall_ms - instant_ms : 0;
}

const char *volume_replica_node(const json_t *claim)
{
    const json_t *replicas = volume_replicas(claim), *newest = NULL;
    struct model_copy_choice choice = {.passes_over = false};
    JSON_ARRAY_FOREACH (replica, replicas) {
        struct model_copy copy = {.epoch = !field_true(replica, "replaced"),
                                  .is_complete = field_true(replica, "complete"),
                                  .position = (uint64_t)field_number(replica, "instantMs", 0)};
        copy.is_usable = copy.position != 0 && field_true(replica, "nodeIsUp");
        if (model_copy_choose(&choice, copy) == MODEL_COPY_CHOSEN)
            newest = replica;
    }
    return newest != NULL ? field_text(newest, "node") : NULL;
}

void volume_describe_replicas(const json_t *replicas, wall_ms_t now_wall_ms, struct buf *text)
{
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        const json_t *replica = json_array_get(replicas, i);
        int64_t age_ms = volume_replica_age_ms(replica, now_wall_ms);
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        buf_printf(text, "%s%s:%s", i > 0 ? "," : "", field_text(replica, "node"),
                   age_ms >= 0 ? duration_format((uint64_t)age_ms, age) : "pending");
    }
}
