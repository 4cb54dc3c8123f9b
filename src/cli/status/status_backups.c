/* The age of off-site backups in `shoal status`. Their problems are those of nodes. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/table.h"
#include "src/cli/status/status.h"
#include "src/cli/volumes/volume.h"

void status_show_backups(const struct status *status)
{
    const json_t *claims = json_object_get(status->lists, "persistentvolumeclaims");
    const json_t *objects = field_at(status->gossip, "backup");
    table_auto_t table = TABLE_INIT;
    if (objects == NULL)
        return;
    TABLE_COLUMNS(&table, "NAMESPACE", "CONTENTS", "BACKED UP");
    table_cell(&table, TONE_NONE, "-");
    table_cell(&table, TONE_BOLD, "objects and images");
    volume_put_age(&table, field_text(objects, "lastBackupTime"), status->now_wall_ms);
    JSON_ARRAY_FOREACH (claim, claims) {
        if (field_text(claim, "status.shoal.node")[0] == '\0')
            continue;
        table_cell(&table, TONE_NONE, "%s", field_text(claim, "metadata.namespace"));
        table_cell(&table, TONE_BOLD, "pvc/%s", field_text(claim, "metadata.name"));
        volume_put_age(&table, field_text(claim, "status.shoal.lastBackupTime"),
                       status->now_wall_ms);
    }
    fputc('\n', status->cli->io.out);
    table_print(&table, status->cli, true);
}
