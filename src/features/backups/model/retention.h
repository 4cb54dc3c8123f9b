/* Decides which off-site backups stay (docs/adr/0085).
 *
 * Scheduled backups and all others are counted apart, by the same rule, so that no number of
 * requests can remove a scheduled one. Of each sort, the last few stay, and so does the first
 * backup of each of the last few days, weeks and months.
 *
 * The rule never reads the current time, and never compares two dates. A date only says which
 * backups share a period, and sequence numbers say which are the last. A period without a backup
 * thus does not count, and a date that is years off counts as one period, like any other. */
#ifndef SHOAL_BACKUPS_MODEL_RETENTION_H
#define SHOAL_BACKUPS_MODEL_RETENTION_H

#include "src/features/backups/model/backup.h"

enum model_backup_verdict {
    MODEL_BACKUP_EXPIRED,
    MODEL_BACKUP_FOREIGN, /* It is not in the record's series, so this node leaves it alone. */
    /* It is among the last `last_count` of the series, is the newest verified one, or is being
     * verified. After damage, all are current until a later backup has been verified. */
    MODEL_BACKUP_CURRENT,
    MODEL_BACKUP_HISTORY, /* It is older, but among the last of its sort or the first of a period.
                           */
};

/* A snapshot that has lost data blocks every prune, so it must not stay for a year. The files may
 * only be misplaced, however, and one of them can be part of all old backups. The administrator
 * gets this many days to bring them back. Only days with a scheduled backup count, so that neither
 * requests, a frequent schedule nor an outage shortens that time. */
#define MODEL_BACKUP_DAMAGED_DAYS 14

/* Notes the new backup `mark` in the record. `earlier` are those that were stored before it. */
void model_backup_count_damaged_day(struct model_backup_record *record,
                                    struct model_backup_marks earlier,
                                    const struct model_backup_mark *mark);
/* Returns true once those days have passed. Until then, nothing may be removed for its damage. */
bool model_backup_damage_is_final(const struct model_backup_record *record);

/* Sets a verdict for each mark. An incomplete one is never MODEL_BACKUP_HISTORY. Takes O(n^2), so
 * call it on a job's thread. */
void model_backup_judge(const struct model_backup_record *record,
                        const struct model_backup_retention *retention,
                        struct model_backup_marks marks, enum model_backup_verdict *ret_verdicts);

#endif
