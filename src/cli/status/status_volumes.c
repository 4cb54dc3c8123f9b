/* The replicas of volumes in `shoal status`. */
#include "model/encoding/json_field.h"
#include "output/table.h"
#include "status.h"
#include "volumes/volume.h"

void status_show_replicas(const struct status *status)
{
    const json_t *claims = json_object_get(status->lists, "persistentvolumeclaims");
    struct table table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAMESPACE", "VOLUME", "NODE", "FAILOVER", "REPLICAS");
    for (size_t i = 0; i < json_array_size(claims); i++) {
        const json_t *claim = json_array_get(claims, i);
        struct buf replicas = BUF_INIT;
        if (json_array_size(volume_replicas(claim)) == 0)
            continue;
        volume_describe_replicas(volume_replicas(claim), status->now_wall_ms, &replicas);
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "metadata.namespace"));
        table_cell(&table, TONE_BOLD, "pvc/%s", field_text(claim, "metadata.name"));
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "status.shoal.node"));
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "status.shoal.replication.failover"));
        table_cell(&table, TONE_NONE, "%s", buf_text(&replicas));
        buf_fini(&replicas);
    }
    if (!table_is_empty(&table)) {
        (void)fputc('\n', status->cli->io.out);
        table_print(&table, status->cli, true);
    }
    table_fini(&table);
}
