#include "src/features/backups/model/retention.h"

#include <stdlib.h>

#include "base/integer.h"
#include "base/memory.h"
#include "model/units/timestamp.h"

#define DAY_MS UINT64_C(86400000)

/* A backup of the record's series. */
struct candidate {
    const struct model_backup_mark *mark;
    enum model_backup_verdict *verdict;
    uint64_t period; /* Of the length that `keep_periods` is working on. */
};

/* Newest first. */
struct candidates {
    struct candidate *items;
    size_t count;
};

static int compare_candidates(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return compare_u64(b->mark->sequence, a->mark->sequence);
}

/* Two coordinators in a partition can give their backups the same number. Neither is newer. */
static bool is_among_last(struct candidates candidates, size_t index, uint32_t count)
{
    return index < count ||
           candidates.items[index].mark->sequence == candidates.items[count - 1].mark->sequence;
}

static void keep(const struct candidate *candidate)
{
    if (*candidate->verdict == MODEL_BACKUP_EXPIRED)
        *candidate->verdict = MODEL_BACKUP_HISTORY;
}

/* Numbers the periods in UTC. It takes the time of the run, which all nodes share, so that the
 * objects and the volumes keep backups that belong together. */
static uint64_t period_of(const struct model_backup_mark *mark, enum model_backup_period length)
{
    const uint64_t day = mark->run_wall_ms / DAY_MS;
    if (length == MODEL_BACKUP_DAY)
        return day;
    if (length == MODEL_BACKUP_WEEK)
        return (day + 3) / 7; /* Weeks begin on Monday, and day 0 was a Thursday. */
    const struct timestamp_date date = timestamp_split(mark->run_wall_ms / 1000);
    return (uint64_t)date.year * 12 + date.month;
}

static bool begins_period(struct candidates candidates, size_t index)
{
    for (size_t older = index + 1; older < candidates.count; older++)
        if (candidates.items[older].period == candidates.items[index].period)
            return false;
    return true;
}

/* restic keeps the last backup of a period. Here it is the first, which nothing replaces: neither a
 * backup from after a mistake, nor one whose clock was set back into that period. */
static void keep_periods(struct candidates candidates, enum model_backup_period length,
                         uint32_t count)
{
    for (size_t i = 0; i < candidates.count; i++)
        candidates.items[i].period = period_of(candidates.items[i].mark, length);
    for (size_t i = 0; i < candidates.count && count > 0; i++)
        if (begins_period(candidates, i)) {
            keep(&candidates.items[i]);
            count--;
        }
}

/* Keeps the history of either the scheduled backups or the others. */
static void keep_history(struct candidates series, const struct model_backup_retention *retention,
                         bool is_requested)
{
    MEM_AUTO struct candidate *items = MEM_NEW_ARRAY(struct candidate, series.count + 1);
    struct candidates sort = {.items = items};
    for (size_t i = 0; i < series.count; i++) {
        const struct model_backup_mark *mark = series.items[i].mark;
        if (mark->is_requested == is_requested && !mark->is_incomplete)
            items[sort.count++] = series.items[i];
    }
    for (size_t i = 0; i < sort.count && is_among_last(sort, i, retention->last_count); i++)
        keep(&items[i]);
    for (enum model_backup_period length = 0; length < MODEL_BACKUP_PERIODS_COUNT; length++)
        keep_periods(sort, length, retention->period_counts[length]);
}

static void keep_current(const struct model_backup_record *record, struct candidates series,
                         uint32_t last_count)
{
    const bool is_suspect =
        record->damage[0] != '\0' && record->good_sequence <= record->suspect_sequence;
    for (size_t i = 0; i < series.count; i++) {
        const uint64_t sequence = series.items[i].mark->sequence;
        if (is_suspect || is_among_last(series, i, last_count) ||
            sequence == record->good_sequence || sequence == record->cycle_sequence)
            *series.items[i].verdict = MODEL_BACKUP_CURRENT;
    }
}

void model_backup_count_damaged_day(struct model_backup_record *record,
                                    struct model_backup_marks earlier,
                                    const struct model_backup_mark *mark)
{
    if (record->damage[0] == '\0' || mark->is_requested)
        return;
    for (size_t i = 0; i < earlier.count; i++) {
        const struct model_backup_mark *other = &earlier.items[i];
        if (other->series == mark->series && !other->is_requested &&
            period_of(other, MODEL_BACKUP_DAY) == period_of(mark, MODEL_BACKUP_DAY))
            return;
    }
    record->damaged_days_count++;
}

bool model_backup_damage_is_final(const struct model_backup_record *record)
{
    return record->damage[0] != '\0' && record->damaged_days_count >= MODEL_BACKUP_DAMAGED_DAYS;
}

void model_backup_judge(const struct model_backup_record *record,
                        const struct model_backup_retention *retention,
                        struct model_backup_marks marks, enum model_backup_verdict *ret_verdicts)
{
    MEM_AUTO struct candidate *items = MEM_NEW_ARRAY(struct candidate, marks.count + 1);
    struct candidates series = {.items = items};
    for (size_t i = 0; i < marks.count; i++) {
        const bool is_own = record->series != 0 && marks.items[i].series == record->series;
        ret_verdicts[i] = is_own ? MODEL_BACKUP_EXPIRED : MODEL_BACKUP_FOREIGN;
        if (is_own)
            items[series.count++] =
                (struct candidate){.mark = &marks.items[i], .verdict = &ret_verdicts[i]};
    }
    qsort(items, series.count, sizeof(*items), compare_candidates);
    keep_current(record, series, retention->last_count);
    keep_history(series, retention, false);
    keep_history(series, retention, true);
}
