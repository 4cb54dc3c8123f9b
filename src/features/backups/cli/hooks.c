/* The commands of backups, and their section of `shoal status`. */
#include "src/cli/hooks.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/table.h"
#include "src/cli/status/status.h"
#include "src/cli/volumes/volume.h"

/* Prints the age of each backup. Their problems are those of nodes. */
static void show_status(const struct status *status)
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

extern const struct cli_command command_backup_configure, command_backup_status, command_backup_run,
    command_backup_list, command_backup_verify, command_backup_disable, command_restore,
    command_volume_restore;
static const struct cli_command *const commands[] = {
    &command_backup_configure, &command_backup_status,  &command_backup_run,
    &command_backup_list,      &command_backup_verify,  &command_backup_disable,
    &command_restore,          &command_volume_restore, NULL};

const struct cli_hooks backups_cli = {
    .heading = "Backups", .commands = commands, .show_status = show_status};
