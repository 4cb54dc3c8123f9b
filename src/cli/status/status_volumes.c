/* The replicas of volumes in `shoal status`. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/table.h"
#include "src/cli/status/status.h"
#include "src/cli/volumes/volume.h"

void status_show_replicas(const struct status *status)
{
    const json_t *claims = json_object_get(status->lists, "persistentvolumeclaims");
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAMESPACE", "VOLUME", "NODE", "FAILOVER", "REPLICAS");
    JSON_ARRAY_FOREACH (claim, claims) {
        buf_auto_t replicas = BUF_INIT;
        if (json_array_size(volume_replicas(claim)) == 0)
            continue;
        volume_describe_replicas(volume_replicas(claim), status->now_wall_ms, &replicas);
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "metadata.namespace"));
        table_cell(&table, TONE_BOLD, "pvc/%s", field_text(claim, "metadata.name"));
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "status.shoal.node"));
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "status.shoal.replication.failover"));
        table_cell(&table, TONE_NONE, "%s", buf_text(&replicas));
    }
    if (!table_is_empty(&table)) {
        fputc('\n', status->cli->io.out);
        table_print(&table, status->cli, true);
    }
}
