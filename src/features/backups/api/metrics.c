/* The state of the off-site backups that this node is responsible for. */
#include <inttypes.h>

#include "base/array.h"
#include "src/api/metrics/metrics.h"
#include "src/features/backups/api/offsite.h"
#include "src/features/backups/core/backups.h"

struct backup_family {
    const char *name, *help;
    void (*put_value)(const struct model_backup_record *record, wall_ms_t now_wall_ms,
                      struct buf *out);
};

struct backup_series {
    const struct core *core;
    const struct backup_family *family;
    uint64_t self;
    wall_ms_t now_wall_ms;
    struct buf *out;
};

static void put_age(wall_ms_t wall_ms, wall_ms_t now_wall_ms, struct buf *out)
{
    if (wall_ms == 0)
        buf_append_text(out, "+Inf");
    else
        buf_printf(out, "%" PRIu64, now_wall_ms > wall_ms ? (now_wall_ms - wall_ms) / 1000 : 0);
}

static void put_backup_age(const struct model_backup_record *record, wall_ms_t now_wall_ms,
                           struct buf *out)
{
    put_age(record->data_wall_ms, now_wall_ms, out);
}

static void put_check_age(const struct model_backup_record *record, wall_ms_t now_wall_ms,
                          struct buf *out)
{
    put_age(model_backup_checked_time(record, now_wall_ms), now_wall_ms, out);
}

static void put_damaged(const struct model_backup_record *record, wall_ms_t now_wall_ms,
                        struct buf *out)
{
    buf_append_text(out, record->damage[0] != '\0' ? "1" : "0");
}

static const struct backup_family backup_families[] = {
    {"shoal_backup_age_seconds",
     "Age of the last off-site backup of each volume on this node, or +Inf. The series with empty "
     "labels is for the objects and images.",
     put_backup_age},
    {"shoal_backup_check_age_seconds",
     "Time since a sample of those backups was read back from the storage, or +Inf.",
     put_check_age},
    {"shoal_backup_damaged", "1 if the last check of those backups found damage.", put_damaged},
};

static void put_backup(const struct backup_series *series, const struct core_backup *backup)
{
    struct model_key key;
    if (backup->node != series->self || backup->is_excluded)
        return;
    bool is_volume = model_key_parse(backup->record.claim, &key);
    buf_printf(series->out, "%s{namespace=", series->family->name);
    metrics_quote(series->out, is_volume ? key.namespace_name : "");
    buf_append_text(series->out, ",persistentvolumeclaim=");
    metrics_quote(series->out, is_volume ? key.name : "");
    buf_append_text(series->out, "} ");
    series->family->put_value(&backup->record, series->now_wall_ms, series->out);
    buf_append_byte(series->out, '\n');
}

void metrics_put_backups(const struct api_host *host, struct buf *out)
{
    struct backup_series series = {
        .core = host->core, .now_wall_ms = host->now(host->context).wall_ms, .out = out};
    struct model_backup_plan plan;
    struct core_backup cluster;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const bool is_configured = core_backup_plan(host->core, &plan);
    series.self = core_self(host->core);
    core_backup_of_cluster(host->core, &cluster);
    for (size_t i = 0; i < ARRAY_LENGTH(backup_families); i++) {
        const struct backup_family *family = series.family = &backup_families[i];
        buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", family->name, family->help,
                   family->name);
        if (!is_configured)
            continue;
        put_backup(&series, &cluster);
        CORE_OBJECTS_FOREACH (pvc, host->core,
                              model_key_prefix(&model_kind_persistentvolumeclaim, NULL, prefix)) {
            struct core_backup backup;
            if (core_backup_of_volume(host->core, pvc, &backup))
                put_backup(&series, &backup);
        }
    }
}
