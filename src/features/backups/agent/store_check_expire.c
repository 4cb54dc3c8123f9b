/* Stores one backup, checks its repository, and removes the backups that have expired. This code
 * runs on the thread of a batch (batch.c). */
#include "src/features/backups/agent/store_check_expire.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "seal/random.h"
#include "src/agent/agent_internal.h"
#include "src/features/backups/agent/confirm_binding.h"
#include "src/features/backups/agent/export.h"
#include "src/features/backups/agent/images.h"
#include "src/features/backups/model/retention.h"

/* No snapshot has this ID, so a backup with this parent reads every file. */
#define NO_PARENT "0000000000000000000000000000000000000000000000000000000000000000"
/* Enough for a check or a prune by another cluster that has the same schedule. */
#define LOCK_WAIT_MS 20000
/* A check reads at least this much, and thus all of a small repository. */
#define SAMPLE_BYTES_MIN ((uint64_t)16 << 20)
/* The second half of a repository lasts as long as the first, which leaves time to act. */
#define FILL_WARNING_PERCENT 50

static_assert(MODEL_BACKUP_POSITIONS_COUNT == REPOSITORY_POSITIONS_COUNT, "positions must agree");

static void note_message(char field[static MODEL_BACKUP_MESSAGE_BYTES_MAX],
                         const struct error *error)
{
    snprintf(field, MODEL_BACKUP_MESSAGE_BYTES_MAX, "%.*s", MODEL_BACKUP_MESSAGE_BYTES_MAX - 1,
             error->code != ERROR_NONE ? error->message : "");
}

/* Creates a volume's repository only in storage that has the cluster's. */
static int enter(struct backup_task *task, struct target *target, struct error *error)
{
    struct model_key claim;
    buf_auto_t path = BUF_INIT;
    target->lock_wait_ms = LOCK_WAIT_MS;
    if (!model_key_parse(task->backup.record.claim, &claim))
        return target_enter(target, TARGET_CLUSTER_PATH, false, error);
    target_volume_path(&claim, task->agent->cluster_id, &path);
    int result = target_enter(target, buf_text(&path), false, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND) {
        *error = ERROR_INIT;
        result = target_enter(target, TARGET_CLUSTER_PATH, false, error);
        if (result == 0)
            result = target_enter(target, buf_text(&path), true, error);
    }
    return result;
}

/* ---- Backing up */

/* Inode numbers and times identify the contents of files only within one tree of captures. */
static const char *find_parent(const struct target *target, const char *tree)
{
    size_t best = target->marks.count;
    for (size_t i = 0; i < target->marks.count; i++)
        if (target_has_tag(&target->snapshots.items[i], "tree", tree) &&
            (best == target->marks.count ||
             target->marks.items[i].sequence > target->marks.items[best].sequence))
            best = i;
    return best < target->marks.count ? target->snapshots.items[best].id : NO_PARENT;
}

static int store_volume(struct backup_task *task, struct target *target, json_t *tags,
                        wall_ms_t *ret_wall_ms, struct error *error)
{
    const struct repository_source source = {.name = TARGET_VOLUME_DIR,
                                             .fd = task->capture->tree.fd};
    struct repository_backup_result result;
    char tree[17];
    TEXT_FORMAT(tree, "%016" PRIx64, task->capture->tree_id);
    target_add_tag(tags, "pvc=%s", strchr(task->backup.record.claim, '/') + 1);
    target_add_tag(tags, "size=%s", task->size);
    target_add_tag(tags, "tree=%s", tree);
    *ret_wall_ms = task->capture->instant.wall_ms;
    const struct repository_backup_options options = {.sources = &source,
                                                      .sources_count = 1,
                                                      .time_ms = *ret_wall_ms,
                                                      .host = task->agent->name,
                                                      .parent_id = find_parent(target, tree),
                                                      .settled_ms =
                                                          task->capture->tree.settled_wall_ms,
                                                      .revoked = &task->capture->is_revoked};
    if (target_store(target, options, tags, &result, error) == 0)
        return 0;
    if (error->code == ERROR_CONFLICT)
        (void)capture_check(task->capture, error);
    return -1;
}

/* A missing image or an unreadable Secret sets `warning`, and the rest is still backed up. */
static int store_cluster(struct backup_task *task, struct target *target, json_t *tags,
                         wall_ms_t *ret_wall_ms, struct error *warning, struct error *error)
{
    struct object_export export;
    struct repository_backup_result result;
    *ret_wall_ms = agent_now().wall_ms;
    int code = export_objects(task->agent, task->cancelled, &export, error);
    if (export.sealed_count > 0)
        error_set(warning, ERROR_DENIED,
                  "%zu Secrets or alert receivers cannot be decrypted; recreate them",
                  export.sealed_count);
    if (code == 0)
        code = backup_images_store(task, target, export.images, tags, warning, error);
    if (!export.has_applications)
        target_add_tag(tags, "empty=true");
    const struct repository_source source = {.name = TARGET_OBJECTS_FILE,
                                             .contents = {(const uint8_t *)"", 0},
                                             .read = spool_read,
                                             .context = export.lines};
    const struct repository_backup_options options = {.sources = &source,
                                                      .sources_count = 1,
                                                      .time_ms = *ret_wall_ms,
                                                      .host = task->agent->name,
                                                      .parent_id = NO_PARENT};
    if (code == 0)
        code = target_store(target, options, tags, &result, error);
    export_fini(&export);
    return code;
}

static struct model_backup_mark begin_mark(struct backup_task *task, const struct target *target)
{
    const struct model_backup_record *record = &task->backup.record;
    const char *cluster = task->agent->cluster_id;
    struct model_backup_mark mark = {
        .subject =
            task->capture != NULL ? task->backup.subject : hash64(cluster, strlen(cluster), 0),
        .epoch = task->backup.epoch,
        .run_wall_ms = model_backup_run_time(task->plan, record->attempt_wall_ms),
        .is_requested = !model_backup_is_scheduled(task->plan, record, record->attempt_wall_ms)};
    seal_random_bytes(&mark.series, sizeof(mark.series));
    bool is_confirmed = model_backup_highest_epoch(target->marks, mark.subject) > mark.epoch &&
                        backup_confirm_binding(task);
    model_backup_place(record, target->marks, is_confirmed, &mark);
    return mark;
}

static int back_up(struct backup_task *task, struct target *target, struct error *error)
{
    struct model_backup_record *record = &task->backup.record;
    struct error warning = ERROR_INIT, failure = ERROR_INIT;
    wall_ms_t data_wall_ms = 0;
    if (target_list(target, error) < 0)
        return -1;
    const struct model_backup_mark mark = begin_mark(task, target);
    if (mark.sequence <= record->sequence) /* The repository was replaced, or lost backups. */
        record->good_sequence = record->suspect_sequence = record->checked_wall_ms =
            record->verified_wall_ms = 0;
    if (model_backup_highest_epoch(target->marks, mark.subject) > mark.epoch)
        error_set(&warning, ERROR_CONFLICT,
                  "a backup from after a failover counts as the latest, because no majority "
                  "confirmed that this node has the volume; run `shoal backup run` again");
    record->series = mark.series; /* Even a failed backup may store images in this series. */
    json_auto_t *tags = json_array();
    target_add_tag(tags, "cluster=%.*s", MODEL_BACKUP_CLUSTER_CHARS, task->agent->cluster_id);
    target_add_mark(tags, &mark);
    int result = task->capture != NULL
                     ? store_volume(task, target, tags, &data_wall_ms, error)
                     : store_cluster(task, target, tags, &data_wall_ms, &warning, error);
    /* The data of the failed backup would keep the storage full for all other volumes. */
    if (result < 0 && error->code == ERROR_NO_SPACE)
        (void)repository_prune(target->repository, &(uint64_t){0}, &failure);
    if (result < 0)
        return -1;
    model_backup_count_damaged_day(record, target->marks, &mark);
    record->sequence = mark.sequence;
    record->begun_wall_ms = record->attempt_wall_ms;
    record->data_wall_ms = data_wall_ms;
    note_message(record->warning, &warning);
    return 0;
}

/* ---- Checking */

static int check_data(struct backup_task *task, struct target *target, struct error *error)
{
    struct model_backup_record *record = &task->backup.record;
    struct repository_check_result result = {.snapshots_count = 0};
    struct error damage = ERROR_INIT;
    const struct model_backup_sample wanted =
        task->kind == MODEL_BACKUP_VERIFY && task->is_requested
            ? MODEL_BACKUP_SAMPLE_ALL
            : model_backup_sample(record, agent_now().wall_ms);
    struct repository_sample sample = {wanted.from, wanted.until, SAMPLE_BYTES_MIN};
    if (repository_check_sample(target->repository, &sample, &result, &damage) < 0 &&
        damage.code != ERROR_CORRUPT) {
        *error = damage;
        return -1;
    }
    bool has_new_damage =
        damage.code != ERROR_NONE && (record->damage[0] == '\0' || result.damaged_files_count > 0 ||
                                      result.incomplete_count == result.snapshots_count);
    if (result.incomplete_count > 0)
        error_set(&damage, ERROR_CORRUPT,
                  "%zu of %zu snapshots cannot be restored in full, and expire early unless their "
                  "files are back within %d days; %s",
                  result.incomplete_count, result.snapshots_count, MODEL_BACKUP_DAMAGED_DAYS,
                  has_new_damage ? "check the storage, and run `shoal backup run`"
                                 : "a backup made after the damage was found is not affected");
    if (damage.code == ERROR_NONE && target_list(target, error) < 0)
        return -1;
    if (damage.code == ERROR_NONE && record->sequence != 0 &&
        !model_backup_is_present(record, target->marks)) {
        has_new_damage = true;
        error_set(&damage, ERROR_CORRUPT,
                  "the last backup is missing from the storage; run `shoal backup run`");
    }
    note_message(record->damage, &damage);
    model_backup_note_checked(record, (struct model_backup_sample){sample.from, sample.until},
                              has_new_damage, agent_now().wall_ms);
    return 0;
}

/* ---- Removing */

/* A snapshot whose own file is damaged has no tags, and blocks every prune. It expires if it is
 * older than all current backups. */
static size_t list_expired_damaged(const struct target *target,
                                   const enum model_backup_verdict *verdicts, const char **ret_ids)
{
    const struct repository_snapshots *snapshots = &target->snapshots;
    size_t oldest = 0, count = 0;
    while (oldest < snapshots->count && verdicts[oldest] != MODEL_BACKUP_CURRENT)
        oldest++;
    if (oldest == snapshots->count)
        return 0;
    for (size_t i = 0; i < snapshots->damaged_count; i++)
        if (snapshots->damaged[i].time_ms < snapshots->items[oldest].time_ms)
            ret_ids[count++] = snapshots->damaged[i].id;
    return count;
}

/* An image that has lost data blocks every prune too. Only a current backup can store it again, so
 * it does not stay for the older ones. */
static void expire_incomplete_images(const struct target *target, uint64_t series,
                                     const enum model_backup_verdict *verdicts, bool *expired)
{
    MEM_AUTO bool *is_past = MEM_NEW_ARRAY(bool, target->marks.count + 1);
    for (size_t i = 0; i < target->marks.count; i++)
        is_past[i] = verdicts[i] == MODEL_BACKUP_EXPIRED || verdicts[i] == MODEL_BACKUP_HISTORY;
    backup_images_expire(target, series, is_past);
    for (size_t i = 0; i < target->marks.count; i++)
        if (verdicts[i] == MODEL_BACKUP_FOREIGN && is_past[i] &&
            target->marks.items[i].is_incomplete)
            expired[i] = true;
}

/* `ret_ids` needs space for all snapshots of the target, including the damaged ones. */
static size_t list_expired(const struct backup_task *task, const struct target *target,
                           bool removes_damaged, const char **ret_ids)
{
    const struct model_backup_record *record = &task->backup.record;
    const size_t marks_count = target->marks.count;
    MEM_AUTO enum model_backup_verdict *verdicts =
        MEM_NEW_ARRAY(enum model_backup_verdict, marks_count + 1);
    MEM_AUTO bool *expired = MEM_NEW_ARRAY(bool, marks_count + 1);
    size_t count = 0;
    model_backup_judge(record, &task->plan->retention, target->marks, verdicts);
    for (size_t i = 0; i < marks_count; i++)
        expired[i] = verdicts[i] == MODEL_BACKUP_EXPIRED;
    backup_images_expire(target, record->series, expired);
    expire_incomplete_images(target, record->series, verdicts, expired);
    for (size_t i = 0; i < marks_count; i++)
        if (expired[i])
            ret_ids[count++] = target->snapshots.items[i].id;
    return count + (removes_damaged ? list_expired_damaged(target, verdicts, ret_ids + count) : 0);
}

static int mark_incomplete(struct target *target, struct error *error)
{
    MEM_AUTO bool *incomplete = MEM_NEW_ARRAY(bool, target->marks.count + 1);
    if (repository_find_incomplete(target->repository, &target->snapshots, incomplete, error) < 0)
        return -1;
    for (size_t i = 0; i < target->marks.count; i++)
        target->marks.items[i].is_incomplete = incomplete[i];
    return 0;
}

/* Only a check notices lost files that have come back, and damage that is new. */
static int remove_expired(struct backup_task *task, struct target *target, bool is_checked,
                          struct error *error)
{
    struct model_backup_record *record = &task->backup.record;
    const bool is_damaged = record->damage[0] != '\0';
    const bool removes_damaged = is_checked && model_backup_damage_is_final(record);
    record->undeleted_count = 0;
    if (target_list(target, error) < 0 || (removes_damaged && mark_incomplete(target, error) < 0))
        return -1;
    MEM_AUTO const char **ids =
        MEM_NEW_ARRAY(const char *, target->marks.count + target->snapshots.damaged_count + 1);
    const size_t count = list_expired(task, target, removes_damaged, ids);
    if (count == 0)
        return 0;
    /* Pruning fails while a snapshot is incomplete, and that is already reported. */
    if (repository_forget(target->repository, ids, count, error) == 0 &&
        (is_damaged || repository_prune(target->repository, &(uint64_t){0}, error) == 0))
        return 0;
    /* Storage that refuses deletions usually does so on purpose. That becomes a problem only when
     * the repository approaches its limit, at which backups would fail. */
    if (error->code != ERROR_DENIED)
        return -1;
    record->undeleted_count = count;
    if (repository_fill_percent(target->repository) < FILL_WARNING_PERCENT)
        return 0;
    return error_set(error, ERROR_LIMIT,
                     "the storage refuses deletions, and the repository has %d%% of the files that "
                     "it can hold; allow deletions, or configure a new prefix",
                     repository_fill_percent(target->repository));
}

/* ---- The steps of a task */

static void fail_task(struct backup_task *task, const struct error *error)
{
    error_set(&task->error, error->code, "%s%s",
              task->kind == MODEL_BACKUP_VERIFY ? "cannot verify it: " : "", error->message);
}

void backup_task_store(struct backup_task *task)
{
    struct error error = ERROR_INIT;
    if (task->error.code == ERROR_NONE &&
        (target_open(task->agent, task->settings, task->cancelled, &task->target, &error) < 0 ||
         enter(task, &task->target, &error) < 0 ||
         (task->kind == MODEL_BACKUP_RUN && back_up(task, &task->target, &error) < 0)))
        fail_task(task, &error);
}

/* The check comes first, because damage keeps old backups from expiring. If it cannot run, it is
 * due again at once, and reports its failure then. */
static void follow_backup(struct backup_task *task)
{
    struct model_backup_record *record = &task->backup.record;
    struct error failure = ERROR_INIT;
    const bool is_checked = check_data(task, &task->target, &ERROR_INIT) == 0;
    if (remove_expired(task, &task->target, is_checked, &failure) == 0 ||
        record->warning[0] != '\0')
        return;
    error_prefix(&failure, "cannot remove old backups");
    note_message(record->warning, &failure);
}

void backup_task_maintain(struct backup_task *task)
{
    struct error error = ERROR_INIT;
    if (task->error.code == ERROR_NONE && task->kind == MODEL_BACKUP_RUN)
        follow_backup(task);
    else if (task->error.code == ERROR_NONE && check_data(task, &task->target, &error) < 0)
        fail_task(task, &error);
    target_close(&task->target);
}
