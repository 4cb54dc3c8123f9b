/* Periodically finds the off-site backups that are due on this node, and starts a batch for each
 * (batch.c). It reads the objects in slices, so that many volumes do not block the event loop. */
/* Starts the off-site backups and verifications that this node is responsible for, and reports
 * their problems (docs/adr/0090). */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/submit.h"
#include "src/features/backups/agent/backup_internal.h"
#include "src/features/backups/agent/batch.h"
#include "src/features/backups/agent/operations.h"
#include "src/features/backups/agent/restore_labels.h"

#define CHECK_MS 10000
/* The interval of the checks while a task is waiting for its turn. */
#define QUEUED_CHECK_MS 2000
/* Objects that are read in one iteration of the event loop. */
#define SLICE_MAX 48
/* A batch that runs for longer is reported. */
#define SLOW_MS 3600000

static const struct {
    const char *reason, *verb;
    enum problem_level level;
} problems[FINDINGS_COUNT] = {
    [FINDING_FAILED] = {"BackupFailed", "failed", PROBLEM_ERROR},
    [FINDING_DAMAGED] = {"BackupDamaged", "is damaged", PROBLEM_ERROR},
    [FINDING_INCOMPLETE] = {"BackupIncomplete", "did not finish", PROBLEM_WARNING},
    [FINDING_LATE] = {"BackupLate", "is late", PROBLEM_WARNING},
    [FINDING_UNCHECKED] = {"BackupUnchecked", "is not checked", PROBLEM_WARNING},
};

struct slice {
    struct agent *agent;
    struct model_backup_plan plan;
    struct model_backup_batches running;
    wall_ms_t now_wall_ms;
    size_t visited_count;
};

/* ---- Problems */

static void note(struct backup_pass *pass, enum finding finding, const char *claim,
                 const char *message)
{
    if (message[0] == '\0' || pass->findings[finding].count++ > 0)
        return;
    snprintf(pass->findings[finding].claim, MODEL_KEY_TEXT_BYTES_MAX, "%s", claim);
    snprintf(pass->findings[finding].message, MODEL_BACKUP_MESSAGE_BYTES_MAX, "%s", message);
}

static void note_slow_batches(struct backup_pass *pass, const struct model_backup_batches *running)
{
    for (size_t i = 0; i < running->count; i++)
        if (running->items[i].age_ms > SLOW_MS)
            note(pass, FINDING_LATE, running->items[i].claim,
                 running->items[i].awaits_hook
                     ? "it has been waiting for snapshot hooks for over an hour"
                     : "it has been running for over an hour; the storage may be slow");
}

static void report(struct agent *agent, enum finding finding)
{
    const struct backup_pass *pass = &backups_of(agent)->pass;
    size_t count = pass->findings[finding].count;
    buf_auto_t text = BUF_INIT;
    struct model_key key;
    if (count > 0 && model_key_parse(pass->findings[finding].claim, &key))
        buf_printf(&text, "the backup of pvc/%.60s in %s", key.name, key.namespace_name);
    else if (count > 0)
        buf_append_text(&text, "the backup of objects and images");
    if (count > 1)
        buf_printf(&text, " (and %zu more)", count - 1);
    if (count > 0)
        buf_printf(&text, " %s: %s", problems[finding].verb, pass->findings[finding].message);
    agent_problem(agent, problems[finding].reason, problems[finding].level, buf_text(&text));
}

/* ---- Finding work */

static void consider(const struct slice *slice, const struct core_backup *backup)
{
    struct backup_pass *pass = &backups_of(slice->agent)->pass;
    const struct model_backup_record *record = &backup->record;
    if (backup->node != slice->agent->identity.id || backup->is_excluded)
        return;
    wall_ms_t configured_wall_ms = slice->plan.version >> 16;
    wall_ms_t since_wall_ms =
        backup->bound_wall_ms > configured_wall_ms ? backup->bound_wall_ms : configured_wall_ms;
    if (record->storage == slice->plan.storage) {
        note(pass, FINDING_FAILED, record->claim, record->error);
        note(pass, FINDING_DAMAGED, record->claim, record->damage);
        note(pass, FINDING_INCOMPLETE, record->claim, record->warning);
        if (model_backup_is_unchecked(record, slice->now_wall_ms))
            note(pass, FINDING_UNCHECKED, record->claim,
                 "the check that reads its data back is overdue");
    }
    if (record->error[0] == '\0' &&
        model_backup_is_late(&slice->plan, record, since_wall_ms, slice->now_wall_ms))
        note(pass, FINDING_LATE, record->claim,
             "two scheduled times have passed; the storage may be too slow for the schedule");
    enum model_backup_task task = model_backup_due(&slice->plan, record, slice->now_wall_ms);
    /* The backup that has waited longest goes first, so that a busy node starves none. */
    if (task == MODEL_BACKUP_IDLE ||
        model_backup_namespace_is_busy(&slice->running, record->claim) ||
        !batch_may_start(slice->agent, backup) ||
        (pass->task != MODEL_BACKUP_IDLE && record->attempt_wall_ms >= pass->attempt_wall_ms))
        return;
    pass->task = task;
    pass->attempt_wall_ms = record->attempt_wall_ms;
    memcpy(pass->claim, record->claim, sizeof(pass->claim));
}

/* ---- The records of deleted PVCs. Their backups stay in the storage. */

static void on_swept(void *user, enum error_code code, const char *message, struct bytes object)
{
    if (code == ERROR_NONE)
        backups_check_soon(user);
}

static void sweep(struct agent *agent)
{
    char after[MODEL_KEY_TEXT_BYTES_MAX], stale[MODEL_KEY_TEXT_BYTES_MAX] = "";
    size_t count = 0;
    memcpy(after, backups_of(agent)->swept, sizeof(after));
    CORE_OBJECTS_FOREACH (record, agent->core, MODEL_BACKUP_VOLUME_PREFIX, .after = after) {
        snprintf(backups_of(agent)->swept, MODEL_KEY_TEXT_BYTES_MAX, "%s", record->key);
        if (core_backup_record_is_stale(agent->core, record))
            TEXT_COPY(stale, record->key);
        if (++count == SLICE_MAX || stale[0] != '\0')
            break;
    }
    if (stale[0] != '\0')
        host_submit(agent, &(struct core_request){.verb = CORE_DELETE, .key = stale}, on_swept,
                    agent);
    else if (count < SLICE_MAX)
        backups_of(agent)->swept[0] = '\0';
}

/* ---- Passes */

static void end_pass(const struct slice *slice)
{
    struct agent *agent = slice->agent;
    struct backup_pass *pass = &backups_of(agent)->pass;
    note_slow_batches(pass, &slice->running);
    for (enum finding finding = 0; finding < FINDINGS_COUNT; finding++)
        report(agent, finding);
    if (pass->task != MODEL_BACKUP_IDLE &&
        agent_now().boot_ms >= backups_of(agent)->resume_boot_ms &&
        model_backup_has_capacity(&slice->running))
        batch_start(agent, pass->claim);
    batch_cancel_obsolete(agent);
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct backup_pass *pass = &backups_of(agent)->pass;
    struct slice slice = {.agent = agent, .now_wall_ms = agent_now().wall_ms};
    struct core_backup cluster, backup;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], after[MODEL_KEY_TEXT_BYTES_MAX];
    if (agent->runtime == NULL) /* A runtime that fails to open runs the event loop to close. */
        return;
    memcpy(after, pass->after, sizeof(after));
    if (after[0] == '\0') {
        *pass = (struct backup_pass){.task = MODEL_BACKUP_IDLE};
        restore_labels(agent);
    }
    /* A node that has just started may not know about a failover or about other nodes' backups. */
    if (!core_synced(agent->core))
        return;
    core_backup_of_cluster(agent->core, &cluster);
    batch_list(agent, &slice.running);
    if (core_backup_plan(agent->core, &slice.plan)) {
        if (after[0] == '\0')
            consider(&slice, &cluster);
        CORE_OBJECTS_FOREACH (pvc, agent->core,
                              model_key_prefix(&model_kind_persistentvolumeclaim, NULL, prefix),
                              .after = after) {
            if (core_backup_of_volume(agent->core, pvc, &backup))
                consider(&slice, &backup);
            TEXT_COPY(pass->after, pvc->key);
            if (++slice.visited_count == SLICE_MAX)
                break;
        }
    }
    if (slice.visited_count == SLICE_MAX) {
        uv_timer_start(timer, on_timer, 1, CHECK_MS);
        return;
    }
    pass->after[0] = '\0';
    if (pass->task != MODEL_BACKUP_IDLE)
        uv_timer_start(timer, on_timer, QUEUED_CHECK_MS, CHECK_MS);
    end_pass(&slice);
    if (cluster.node == agent->identity.id)
        sweep(agent);
}

void backups_check_soon(struct agent *agent)
{
    struct backups *backups = backups_of(agent);
    if (agent->closing || !uv_is_active((uv_handle_t *)&backups->timer))
        return;
    backups->pass.after[0] = '\0';
    uv_timer_start(&backups->timer, on_timer, 1, CHECK_MS);
}

static void backups_changed(struct agent *agent, const char *key)
{
    if (string_has_prefix(key, MODEL_BACKUP_PREFIX) &&
        !string_has_prefix(key, MODEL_BACKUP_VOLUME_PREFIX))
        backups_check_soon(agent);
}

/* ---- Hooks */

static void *create_backups(struct agent *agent)
{
    struct backups *backups = MEM_NEW(struct backups);
    LIST_INIT(&backups->batches);
    LIST_INIT(&backups->operations);
    agent_timer_init(agent, &backups->timer);
    agent_timer_init(agent, &backups->heartbeat_timer);
    return backups;
}

static void extend_api(struct api_host *host)
{
    static const struct api_host_offsite offsite = {operation_open, operation_read,
                                                    operation_close};
    host->offsite = &offsite;
}

static int open_backups(struct agent *agent, struct error *error)
{
    uv_timer_start(&backups_of(agent)->timer, on_timer, CHECK_MS, CHECK_MS);
    return 0;
}

/* Cancels all tasks and operations, and waits for them. */
static void close_backups(struct agent *agent)
{
    uv_timer_stop(&backups_of(agent)->timer);
    operations_close(agent);
    batch_close_all(agent);
}

static void destroy_backups(void *state)
{
    batch_free_all(state);
    mem_free(state);
}

const struct agent_hooks backups_agent = {
    .create = create_backups,
    .extend_api = extend_api,
    .open = open_backups,
    .close = close_backups,
    .destroy = destroy_backups,
    .object_changed = backups_changed,
};
