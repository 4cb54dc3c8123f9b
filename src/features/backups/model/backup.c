#include "src/features/backups/model/backup.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/key_namespace.h"
#include "model/object/volume_copy.h"

#define MINUTE_MS    60000
#define DAY_MS       UINT64_C(86400000)
#define RETRY_MS     MINUTE_MS
#define RETRY_MS_MAX (60 * MINUTE_MS)
/* A recorded time that is further in the future came from a wrong clock, and counts as long ago. */
#define SKEW_MS_MAX (5 * MINUTE_MS)
/* Limits the search for scheduled times. A yearly schedule has two in this period. */
#define SEARCH_MINUTES_MAX (2 * 366 * 24 * 60)
/* A check follows every backup, and otherwise runs at this interval. */
#define CHECK_MS DAY_MS
/* Checks read all data in this time, so the one that completes a cycle comes within a week. */
#define CYCLE_MS (6 * DAY_MS)
/* Damaged data is stored again after this time, which lets the alert be sent first, and limits the
 * uploads to storage that keeps losing data. */
#define REPAIR_MS (60 * MINUTE_MS)
/* Each batch that is working takes tens of MiB of memory and most of a CPU. */
#define WORKING_BATCHES_MAX 4
#define HEAD_START_MS       5000

bool model_backup_is_claim(const struct model_kind_info *kind)
{
    return kind->owns_volume_data && kind->writable && kind->pod_keys == NULL;
}

const char *model_backup_request_key(enum model_backup_task task)
{
    return task == MODEL_BACKUP_RUN ? MODEL_BACKUP_PREFIX "run" : MODEL_BACKUP_PREFIX "verify";
}

/* ---- Settings */

const char *const model_backup_period_names[] = {"daily", "weekly", "monthly"};

struct model_backup_retention model_backup_retention_initial(const json_t *settings,
                                                             bool has_feature)
{
    /* The current month counts, so it takes 13 to reach back a year. */
    const struct model_backup_retention by_age = {14, {14, 8, 13}};
    const bool is_count = json_object_get(settings, "periods") == NULL &&
                          (json_object_get(settings, "keep") != NULL || !has_feature);
    return is_count ? (struct model_backup_retention){.last_count = by_age.last_count} : by_age;
}

static bool read_count(const json_t *json, json_int_t count_min, uint32_t *count)
{
    if (json == NULL)
        return *count >= count_min;
    if (!json_is_integer(json) || json_integer_value(json) < count_min ||
        json_integer_value(json) > MODEL_BACKUP_KEEP_MAX)
        return false;
    *count = (uint32_t)json_integer_value(json);
    return true;
}

int model_backup_retention_read(const json_t *settings, struct model_backup_retention *retention,
                                struct error *error)
{
    const json_t *periods = json_object_get(settings, "periods");
    if (!read_count(json_object_get(settings, "keep"), 1, &retention->last_count))
        return error_set(error, ERROR_INVALID, "the number of backups to keep must be from 1 to %d",
                         MODEL_BACKUP_KEEP_MAX);
    if (periods != NULL && !json_is_object(periods))
        return error_set(error, ERROR_INVALID, "`periods` must be an object");
    for (size_t i = 0; i < MODEL_BACKUP_PERIODS_COUNT; i++)
        if (!read_count(json_object_get(periods, model_backup_period_names[i]), 0,
                        &retention->period_counts[i]))
            return error_set(error, ERROR_INVALID,
                             "the number of %s backups to keep must be from 0 to %d",
                             model_backup_period_names[i], MODEL_BACKUP_KEEP_MAX);
    return 0;
}

void model_backup_retention_write(const struct model_backup_retention *retention, json_t *settings)
{
    json_auto_t *periods = json_object();
    for (size_t i = 0; i < MODEL_BACKUP_PERIODS_COUNT; i++)
        if (retention->period_counts[i] > 0)
            json_object_set_new(periods, model_backup_period_names[i],
                                json_integer(retention->period_counts[i]));
    json_object_set_new(settings, "keep", json_integer(retention->last_count));
    if (json_object_size(periods) > 0)
        json_object_set(settings, "periods", periods);
    else
        json_object_del(settings, "periods");
}

int model_backup_plan_decode(const json_t *settings, struct model_backup_plan *ret_plan,
                             struct error *error)
{
    const char *url = field_text(settings, "url");
    struct model_backup_plan plan = {.storage = hash64(url, strlen(url), 0)};
    if (model_backup_retention_read(settings, &plan.retention, error) < 0)
        return -1;
    if (model_schedule_parse(field_text(settings, "schedule"), &plan.schedule, error) < 0)
        return error_prefix(error, "invalid schedule");
    *ret_plan = plan;
    return 0;
}

/* ---- Records */

#define AT(field) offsetof(struct model_backup_record, field)

static const struct {
    const char *name;
    size_t offset_bytes;
    size_t text_bytes; /* 0 for a uint64_t, which is stored as a signed JSON integer. */
    bool omits_zero;
} fields[] = {
    {"claim", AT(claim), .text_bytes = MODEL_KEY_TEXT_BYTES_MAX},
    {"node", AT(node), .text_bytes = 0},
    {"storage", AT(storage), .text_bytes = 0},
    {"version", AT(version), .text_bytes = 0},
    {"runRequest", AT(requests[MODEL_BACKUP_RUN]), .text_bytes = 0},
    {"verifyRequest", AT(requests[MODEL_BACKUP_VERIFY]), .text_bytes = 0},
    {"attempt", AT(attempt_wall_ms), .text_bytes = 0},
    {"failures", AT(failures_count), .text_bytes = 0},
    {"failedTask", AT(failed_task), .text_bytes = 0},
    {"error", AT(error), .text_bytes = MODEL_BACKUP_MESSAGE_BYTES_MAX},
    {"series", AT(series), .text_bytes = 0},
    {"sequence", AT(sequence), .text_bytes = 0},
    {"begun", AT(begun_wall_ms), .text_bytes = 0},
    {"time", AT(data_wall_ms), .text_bytes = 0},
    {"warning", AT(warning), .text_bytes = MODEL_BACKUP_MESSAGE_BYTES_MAX},
    {"undeleted", AT(undeleted_count), .omits_zero = true},
    {"checked", AT(checked_wall_ms), .text_bytes = 0},
    {"cyclePosition", AT(cycle_position), .text_bytes = 0},
    {"cycleSequence", AT(cycle_sequence), .text_bytes = 0},
    {"verified", AT(verified_wall_ms), .text_bytes = 0},
    {"damage", AT(damage), .text_bytes = MODEL_BACKUP_MESSAGE_BYTES_MAX},
    {"good", AT(good_sequence), .text_bytes = 0},
    {"suspect", AT(suspect_sequence), .text_bytes = 0},
    {"damagedDays", AT(damaged_days_count), .omits_zero = true},
};
#define FIELDS_COUNT ARRAY_LENGTH(fields)

json_t *model_backup_text(const char *text)
{
    buf_auto_t ascii = BUF_INIT;
    for (; *text != '\0'; text++)
        buf_append_byte(&ascii, *text >= ' ' && *text <= '~' ? (uint8_t)*text : '?');
    return json_string(buf_text(&ascii));
}

json_t *model_backup_record_encode(const struct model_backup_record *record)
{
    json_t *json = json_object();
    for (size_t i = 0; i < FIELDS_COUNT; i++) {
        const char *field = (const char *)record + fields[i].offset_bytes;
        json_int_t number = 0;
        if (fields[i].text_bytes == 0)
            memcpy(&number, field, sizeof(number));
        if (fields[i].omits_zero && number == 0)
            continue;
        json_object_set_new(json, fields[i].name,
                            fields[i].text_bytes > 0 ? model_backup_text(field)
                                                     : json_integer(number));
    }
    if (record->retention.last_count > 0)
        model_backup_retention_write(&record->retention, json);
    return json;
}

void model_backup_record_decode(struct bytes body, struct model_backup_record *ret_record)
{
    json_auto_t *json = model_body_parse(body);
    *ret_record = (struct model_backup_record){.node = 0};
    for (size_t i = 0; i < FIELDS_COUNT; i++) {
        char *field = (char *)ret_record + fields[i].offset_bytes;
        int64_t number = field_number(json, fields[i].name, 0);
        if (fields[i].text_bytes > 0)
            snprintf(field, fields[i].text_bytes, "%s", field_text(json, fields[i].name));
        else
            memcpy(field, &number, sizeof(number));
    }
    (void)model_backup_retention_read(json, &ret_record->retention, &ERROR_INIT);
}

/* ---- When */

static wall_ms_t plausible(wall_ms_t wall_ms, wall_ms_t now_wall_ms)
{
    return wall_ms > now_wall_ms + SKEW_MS_MAX ? 0 : wall_ms;
}

/* Returns the last scheduled time in (`after_wall_ms`, `until_wall_ms`], or 0. */
static wall_ms_t last_scheduled(const struct model_backup_plan *plan, wall_ms_t after_wall_ms,
                                wall_ms_t until_wall_ms)
{
    uint64_t after = after_wall_ms / MINUTE_MS, until = until_wall_ms / MINUTE_MS;
    if (after >= until)
        return 0;
    if (until - after > SEARCH_MINUTES_MAX)
        after = until - SEARCH_MINUTES_MAX;
    return model_schedule_last(&plan->schedule, after, until) * MINUTE_MS;
}

static bool is_backing_off(const struct model_backup_plan *plan,
                           const struct model_backup_record *record, wall_ms_t now_wall_ms)
{
    wall_ms_t attempt_wall_ms = plausible(record->attempt_wall_ms, now_wall_ms);
    uint64_t pause_ms = RETRY_MS;
    for (uint64_t i = 1; i < record->failures_count && pause_ms < RETRY_MS_MAX; i++)
        pause_ms = 2 * pause_ms < RETRY_MS_MAX ? 2 * pause_ms : RETRY_MS_MAX;
    return record->failures_count > 0 && record->version == plan->version &&
           now_wall_ms < attempt_wall_ms + pause_ms &&
           last_scheduled(plan, attempt_wall_ms, now_wall_ms) == 0;
}

bool model_backup_is_scheduled(const struct model_backup_plan *plan,
                               const struct model_backup_record *record, wall_ms_t now_wall_ms)
{
    wall_ms_t begun_wall_ms = plausible(record->begun_wall_ms, now_wall_ms);
    return begun_wall_ms == 0 || last_scheduled(plan, begun_wall_ms, now_wall_ms) != 0;
}

enum model_backup_task model_backup_due(const struct model_backup_plan *plan,
                                        const struct model_backup_record *record,
                                        wall_ms_t now_wall_ms)
{
    wall_ms_t begun_wall_ms = plausible(record->begun_wall_ms, now_wall_ms);
    if (record->storage != plan->storage)
        return MODEL_BACKUP_RUN;
    for (enum model_backup_task task = 0; task < MODEL_BACKUP_TASKS_COUNT; task++)
        if (record->requests[task] != plan->requests[task])
            return task;
    if (is_backing_off(plan, record, now_wall_ms))
        return MODEL_BACKUP_IDLE;
    if (model_backup_is_scheduled(plan, record, now_wall_ms))
        return MODEL_BACKUP_RUN;
    wall_ms_t checked_wall_ms = model_backup_checked_time(record, now_wall_ms);
    if (checked_wall_ms >= begun_wall_ms && record->damage[0] != '\0' &&
        record->suspect_sequence == record->sequence && now_wall_ms >= checked_wall_ms + REPAIR_MS)
        return MODEL_BACKUP_RUN;
    if (checked_wall_ms < begun_wall_ms || now_wall_ms >= checked_wall_ms + CHECK_MS)
        return MODEL_BACKUP_VERIFY;
    /* A requested task has failed. A new backup is the first step to repeat either one. */
    return record->failures_count > 0 ? MODEL_BACKUP_RUN : MODEL_BACKUP_IDLE;
}

bool model_backup_is_late(const struct model_backup_plan *plan,
                          const struct model_backup_record *record, wall_ms_t since_wall_ms,
                          wall_ms_t now_wall_ms)
{
    wall_ms_t begun_wall_ms = plausible(record->begun_wall_ms, now_wall_ms);
    wall_ms_t after_wall_ms = begun_wall_ms > since_wall_ms ? begun_wall_ms : since_wall_ms;
    wall_ms_t last_wall_ms = last_scheduled(plan, after_wall_ms, now_wall_ms);
    return last_wall_ms != 0 && last_scheduled(plan, after_wall_ms, last_wall_ms - 1) != 0;
}

wall_ms_t model_backup_run_time(const struct model_backup_plan *plan, wall_ms_t now_wall_ms)
{
    wall_ms_t requested_wall_ms = plausible(plan->requests[MODEL_BACKUP_RUN] >> 16, now_wall_ms);
    wall_ms_t scheduled_wall_ms = last_scheduled(plan, requested_wall_ms, now_wall_ms);
    return scheduled_wall_ms != 0 ? scheduled_wall_ms : requested_wall_ms;
}

void model_backup_begin(const struct model_backup_plan *plan, enum model_backup_task task,
                        uint64_t node, wall_ms_t now_wall_ms, struct model_backup_record *record)
{
    if (record->storage != plan->storage) {
        struct model_backup_record fresh = {.storage = plan->storage};
        memcpy(fresh.claim, record->claim, sizeof(fresh.claim));
        *record = fresh;
    }
    record->node = node;
    record->version = plan->version;
    if (record->claim[0] == '\0')
        record->retention = plan->retention;
    record->requests[task] = plan->requests[task];
    record->attempt_wall_ms = now_wall_ms;
}

void model_backup_end(enum model_backup_task task, const char *failure,
                      struct model_backup_record *record)
{
    if (task != MODEL_BACKUP_RUN && record->failures_count > 0 &&
        record->failed_task == MODEL_BACKUP_RUN)
        return;
    record->failed_task = task;
    record->failures_count = failure != NULL ? record->failures_count + 1 : 0;
    TEXT_COPY(record->error, failure != NULL ? failure : "");
}

/* ---- Checks */

wall_ms_t model_backup_checked_time(const struct model_backup_record *record, wall_ms_t now_wall_ms)
{
    return plausible(record->checked_wall_ms, now_wall_ms);
}

bool model_backup_is_unchecked(const struct model_backup_record *record, wall_ms_t now_wall_ms)
{
    wall_ms_t checked_wall_ms = model_backup_checked_time(record, now_wall_ms);
    /* The first check follows the first backup at once. */
    return checked_wall_ms != 0 ? now_wall_ms >= checked_wall_ms + 2 * CHECK_MS
                                : record->sequence != 0;
}

struct model_backup_sample model_backup_sample(const struct model_backup_record *record,
                                               wall_ms_t now_wall_ms)
{
    wall_ms_t checked_wall_ms = model_backup_checked_time(record, now_wall_ms);
    uint64_t elapsed_ms = now_wall_ms > checked_wall_ms ? now_wall_ms - checked_wall_ms : 0;
    if (elapsed_ms >= CYCLE_MS || record->damage[0] != '\0')
        return MODEL_BACKUP_SAMPLE_ALL;
    uint64_t from = record->cycle_position % MODEL_BACKUP_POSITIONS_COUNT;
    uint64_t until = from + MODEL_BACKUP_POSITIONS_COUNT * elapsed_ms / CYCLE_MS + 1;
    return (struct model_backup_sample){
        from, until < MODEL_BACKUP_POSITIONS_COUNT ? until : MODEL_BACKUP_POSITIONS_COUNT};
}

void model_backup_note_checked(struct model_backup_record *record,
                               struct model_backup_sample sample, bool has_new_damage,
                               wall_ms_t now_wall_ms)
{
    /* Never before the backup, which another node may have made by a clock that is ahead. */
    wall_ms_t begun_wall_ms = plausible(record->begun_wall_ms, now_wall_ms);
    record->checked_wall_ms = now_wall_ms > begun_wall_ms ? now_wall_ms : begun_wall_ms;
    record->cycle_position = sample.until % MODEL_BACKUP_POSITIONS_COUNT;
    if (sample.from == 0)
        record->cycle_sequence = record->sequence;
    if (has_new_damage)
        record->suspect_sequence = record->sequence;
    if (has_new_damage || record->damage[0] == '\0')
        record->damaged_days_count = 0;
    if (sample.until < MODEL_BACKUP_POSITIONS_COUNT)
        return;
    record->verified_wall_ms = record->checked_wall_ms;
    if (record->damage[0] == '\0' || record->cycle_sequence > record->suspect_sequence)
        record->good_sequence = record->cycle_sequence;
    record->cycle_sequence = 0;
}

/* ---- How many at a time */

bool model_backup_namespace_is_busy(const struct model_backup_batches *running, const char *claim)
{
    for (size_t i = 0; i < running->count; i++)
        if (model_keys_share_namespace(running->items[i].claim, claim))
            return true;
    return false;
}

bool model_backup_has_capacity(const struct model_backup_batches *running)
{
    size_t working_count = 0;
    for (size_t i = 0; i < running->count; i++) {
        if (running->items[i].awaits_hook)
            continue;
        if (running->items[i].age_ms < HEAD_START_MS)
            return false;
        working_count++;
    }
    return working_count < WORKING_BATCHES_MAX && running->count < MODEL_BACKUP_BATCHES_MAX;
}

/* ---- Which */

uint64_t model_backup_highest_epoch(struct model_backup_marks marks, uint64_t subject)
{
    size_t newest = model_backup_newest(marks, subject, UINT64_MAX);
    return newest < marks.count ? marks.items[newest].epoch : 0;
}

void model_backup_place(const struct model_backup_record *record, struct model_backup_marks marks,
                        bool is_confirmed, struct model_backup_mark *mark)
{
    size_t unknown_count = 0;
    bool is_superseded = false;
    uint64_t own_epoch = mark->epoch,
             highest_epoch = model_backup_highest_epoch(marks, mark->subject);
    if (is_confirmed && highest_epoch > own_epoch)
        mark->epoch = highest_epoch;
    mark->sequence = 1;
    for (size_t i = 0; i < marks.count; i++) {
        const struct model_backup_mark *other = &marks.items[i];
        if (other->sequence >= mark->sequence)
            mark->sequence = other->sequence + 1;
        if (other->series != record->series)
            continue;
        bool is_unknown = other->sequence > record->sequence;
        unknown_count += is_unknown;
        is_superseded = is_superseded || other->epoch > (is_unknown ? own_epoch : mark->epoch);
    }
    /* One backup is unknown if its node failed before it could write the record. */
    if (record->series != 0 && unknown_count <= 1 && !is_superseded)
        mark->series = record->series;
}

bool model_backup_is_present(const struct model_backup_record *record,
                             struct model_backup_marks marks)
{
    for (size_t i = 0; i < marks.count; i++)
        if (marks.items[i].series == record->series && marks.items[i].sequence == record->sequence)
            return true;
    return false;
}

/* A node that lost its volume in a failover may still write backups, with an older epoch. */
size_t model_backup_newest(struct model_backup_marks marks, uint64_t subject,
                           wall_ms_t until_wall_ms)
{
    struct model_copy_choice choice = {.passes_over = false};
    size_t best = marks.count;
    for (size_t i = 0; i < marks.count; i++) {
        const struct model_backup_mark *mark = &marks.items[i];
        const struct model_copy copy = {.epoch = mark->epoch,
                                        .position = mark->sequence,
                                        .is_usable = mark->run_wall_ms <= until_wall_ms};
        if (mark->subject == subject && model_copy_choose(&choice, copy) == MODEL_COPY_CHOSEN)
            best = i;
    }
    return best;
}
