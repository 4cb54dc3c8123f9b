/* Takes a batch through its phases: it captures the volumes, runs their tasks in a thread
 * (store_check_expire.c), and records the results in the cluster. */
#include "src/features/backups/agent/batch.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/canonical.h"
#include "runtime/active_pods.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/capture_hooks.h"
#include "src/agent/volumes/pvc.h"
#include "src/features/backups/agent/backup_internal.h"
#include "src/features/backups/agent/store_check_expire.h"
#include "volume/volume.h"

#define TASKS_MAX 16
/* A volume's directory is created when its first pod starts. After this time, it is missing. */
#define CREATE_MS_MAX 120000
/* Pause after a record could not be written, because its task is then still due. */
#define PAUSE_MS 60000

struct batch {
    LIST_ENTRY(batch) link;
    struct agent *agent;
    struct model_backup_plan plan;
    json_t *settings; /* NULL if they cannot be decrypted. */
    boot_ms_t begun_boot_ms;
    struct backup_task tasks[TASKS_MAX];
    struct batch_hold {
        struct batch *batch;
        struct backup_task *task;
        struct capture_hold *hold;
    } holds[TASKS_MAX];
    size_t count;
    size_t awaited_count; /* The pending captures, or later the pending writes of records. */
    enum { BATCH_CAPTURING, BATCH_RUNNING, BATCH_RECORDING } phase;
    atomic_bool cancelled;
};

static const char *batch_claim(const struct batch *batch)
{
    return batch->tasks[0].backup.record.claim;
}

static bool find_data(const struct agent *agent, const char *claim, struct buf *path)
{
    struct bound_pvc bound;
    return pvc_find(agent, claim, &bound) &&
           volume_find(agent->options->data_dir, bound.binding.volume, path);
}

static bool find_backup(const struct agent *agent, const char *claim,
                        struct core_backup *ret_backup)
{
    const struct store_object *pvc = claim[0] != '\0' ? core_get(agent->core, claim) : NULL;
    if (claim[0] == '\0')
        core_backup_of_cluster(agent->core, ret_backup);
    else if (pvc == NULL || !core_backup_of_volume(agent->core, pvc, ret_backup))
        return false;
    return ret_backup->node == agent->identity.id && !ret_backup->is_excluded;
}

bool batch_may_start(const struct agent *agent, const struct core_backup *backup)
{
    buf_auto_t path = BUF_INIT;
    wall_ms_t now_wall_ms = agent_now().wall_ms;
    bool is_new = now_wall_ms < backup->bound_wall_ms + CREATE_MS_MAX &&
                  backup->bound_wall_ms < now_wall_ms + CREATE_MS_MAX;
    return !is_new || find_data(agent, backup->record.claim, &path);
}

/* ---- Finishing */

static bool is_obsolete(const struct batch *batch)
{
    struct model_backup_plan plan;
    struct core_backup now;
    if (batch->agent->closing || !core_backup_plan(batch->agent->core, &plan) ||
        plan.storage != batch->plan.storage)
        return true;
    /* Only the backup of a volume is canceled when it moves. That of the cluster's objects
     * continues even if another node has become its coordinator. */
    for (size_t i = 0; i < batch->count && batch_claim(batch)[0] != '\0'; i++) {
        const struct core_backup *backup = &batch->tasks[i].backup;
        if (!find_backup(batch->agent, backup->record.claim, &now) ||
            now.subject != backup->subject || now.epoch != backup->epoch)
            return true;
    }
    return false;
}

static void release_capture(void *agent, void *context)
{
    struct batch_hold *hold = context;
    capture_release(hold->hold);
    hold->hold = NULL;
}

static void release_captures(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++)
        release_capture(batch->agent, &batch->holds[i]);
}

static void batch_free(struct batch *batch)
{
    LIST_REMOVE(batch, link);
    json_decref(batch->settings);
    mem_free(batch);
}

static void finish(struct batch *batch)
{
    backups_check_soon(batch->agent);
    release_captures(batch);
    batch_free(batch);
}

static void on_recorded(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct batch *batch = user;
    if (code != ERROR_NONE) {
        agent_warn("cannot record the result of a backup: %s", message);
        backups_of(batch->agent)->resume_boot_ms = agent_now().boot_ms + PAUSE_MS;
    }
    if (--batch->awaited_count == 0)
        finish(batch);
}

static void write_record(struct batch *batch, struct backup_task *task)
{
    struct model_backup_record *record = &task->backup.record;
    size_t size_bytes = 0;
    model_backup_end(task->kind, task->error.code != ERROR_NONE ? task->error.message : NULL,
                     record);
    json_auto_t *json = model_backup_record_encode(record);
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    const struct core_request request = {
        .verb = CORE_APPLY, .key = task->backup.key, .body = {(const uint8_t *)text, size_bytes}};
    batch->awaited_count++;
    host_submit(batch->agent, &request, on_recorded, batch);
}

static void on_ended(void *context)
{
    struct batch *batch = context;
    batch->phase = BATCH_RECORDING;
    release_captures(batch);
    if (is_obsolete(batch))
        atomic_store(&batch->cancelled, true);
    batch->awaited_count = 1;
    for (size_t i = 0; i < batch->count && !atomic_load(&batch->cancelled); i++)
        write_record(batch, &batch->tasks[i]);
    if (--batch->awaited_count == 0)
        finish(batch);
}

/* ---- Running */

/* A capture takes space on the disk, so each is released as soon as it has been read. */
static void run(void *context)
{
    struct batch *batch = context;
    for (size_t i = 0; i < batch->count; i++) {
        backup_task_store(&batch->tasks[i]);
        jobs_call(batch->agent->jobs, release_capture, &batch->holds[i]);
        batch->tasks[i].capture = NULL;
    }
    for (size_t i = 0; i < batch->count; i++)
        backup_task_maintain(&batch->tasks[i]);
}

static void start_thread(struct batch *batch)
{
    batch->phase = BATCH_RUNNING;
    if (jobs_start(batch->agent->jobs, run, on_ended, batch))
        return;
    for (size_t i = 0; i < batch->count; i++)
        error_set(&batch->tasks[i].error, ERROR_UNAVAILABLE, "cannot start a thread");
    on_ended(batch);
}

static void on_captured(void *user, const struct capture *capture, const struct error *error)
{
    struct batch_hold *hold = user;
    hold->task->capture = capture;
    if (error != NULL)
        error_set(&hold->task->error, error->code, "cannot capture the volume: %s", error->message);
    if (--hold->batch->awaited_count == 0)
        start_thread(hold->batch);
}

/* Keeps no tree between backups: it would double the disk usage of every volume. */
static void acquire_capture(struct batch *batch, size_t index)
{
    struct backup_task *task = &batch->tasks[index];
    const struct capture_request request = {.claim_key = task->backup.record.claim};
    if (task->kind != MODEL_BACKUP_RUN || request.claim_key[0] == '\0' || batch->settings == NULL)
        return;
    batch->awaited_count++;
    batch->holds[index] = (struct batch_hold){.batch = batch, .task = task};
    batch->holds[index].hold =
        capture_acquire(batch->agent, &request, on_captured, &batch->holds[index]);
}

/* ---- Starting */

static void add_task(struct batch *batch, const struct core_backup *backup,
                     enum model_backup_task kind)
{
    struct backup_task *task = &batch->tasks[batch->count++];
    *task = (struct backup_task){.agent = batch->agent,
                                 .plan = &batch->plan,
                                 .cancelled = &batch->cancelled,
                                 .kind = kind,
                                 .is_requested =
                                     backup->record.requests[kind] != batch->plan.requests[kind],
                                 .backup = *backup};
    model_backup_begin(&batch->plan, kind, batch->agent->identity.id, agent_now().wall_ms,
                       &task->backup.record);
    const struct kube_persistent_volume_claim *pvc =
        KUBE_OF(persistent_volume_claim, core_get(batch->agent->core, backup->record.claim));
    TEXT_COPY(task->size, model_pairs_text(&pvc->spec->resources->requests, "storage"));
}

struct companions {
    struct batch *batch;
    struct buf path; /* The data of the batch's first volume. */
    json_t *paths;   /* The set of host paths that are mounted together with it. */
};

static bool add_companion(struct companions *companions, const struct store_object *pvc)
{
    struct batch *batch = companions->batch;
    struct core_backup backup;
    buf_auto_t path = BUF_INIT;
    if (!string_equal(pvc->key, batch_claim(batch)) &&
        find_backup(batch->agent, pvc->key, &backup) &&
        model_backup_due(&batch->plan, &backup.record, agent_now().wall_ms) == MODEL_BACKUP_RUN &&
        find_data(batch->agent, pvc->key, &path) &&
        json_object_get(companions->paths, buf_text(&path)) != NULL) {
        add_task(batch, &backup, MODEL_BACKUP_RUN);
    }
    return batch->count < TASKS_MAX;
}

/* Adds the volumes that are due and share a pod with the first one. */
static void add_companions(struct batch *batch)
{
    struct agent *agent = batch->agent;
    struct companions companions = {.batch = batch, .paths = json_object()};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (find_data(agent, batch_claim(batch), &companions.path))
        RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime) {
            json_auto_t *paths = json_object();
            for (size_t i = 0; i < pod->volumes_count; i++)
                if (pod->volumes[i].kind == RUNTIME_VOLUME_HOST_PATH)
                    json_object_set_new(paths, pod->volumes[i].host_path, json_true());
            if (json_object_get(paths, buf_text(&companions.path)) != NULL)
                json_object_update(companions.paths, paths);
        }
    if (json_object_size(companions.paths) > 1 && model_key_parse(batch_claim(batch), &key))
        CORE_OBJECTS_FOREACH (
            pvc, agent->core,
            model_key_prefix(&model_kind_persistentvolumeclaim, key.namespace_name, prefix))
            if (!add_companion(&companions, pvc))
                break;
    json_decref(companions.paths);
    buf_fini(&companions.path);
}

void batch_start(struct agent *agent, const char *claim)
{
    struct model_backup_plan plan;
    struct core_backup backup;
    struct error error = ERROR_INIT;
    if (!core_backup_plan(agent->core, &plan) || !find_backup(agent, claim, &backup))
        return;
    enum model_backup_task kind = model_backup_due(&plan, &backup.record, agent_now().wall_ms);
    if (kind == MODEL_BACKUP_IDLE)
        return;
    struct batch *batch = MEM_NEW(struct batch);
    LIST_INSERT_HEAD(&backups_of(agent)->batches, batch, link);
    batch->agent = agent;
    batch->plan = plan;
    batch->begun_boot_ms = agent_now().boot_ms;
    batch->settings = backup_settings_read(agent, &error);
    add_task(batch, &backup, kind);
    if (kind == MODEL_BACKUP_RUN)
        add_companions(batch);
    for (size_t i = 0; i < batch->count; i++) {
        batch->tasks[i].settings = batch->settings;
        batch->tasks[i].error = error;
        acquire_capture(batch, i);
    }
    if (batch->awaited_count == 0)
        start_thread(batch);
}

void batch_list(const struct agent *agent, struct model_backup_batches *ret_batches)
{
    const struct batch *batch;
    ret_batches->count = 0;
    LIST_FOREACH (batch, &backups_of(agent)->batches, link) {
        struct model_key key;
        ASSERT(ret_batches->count < MODEL_BACKUP_BATCHES_MAX);
        ret_batches->items[ret_batches->count++] = (struct model_backup_batch){
            .claim = batch_claim(batch),
            .age_ms = agent_now().boot_ms - batch->begun_boot_ms,
            .awaits_hook = batch->phase == BATCH_CAPTURING &&
                           model_key_parse(batch_claim(batch), &key) &&
                           capture_hooks_are_running(agent, key.namespace_name)};
    }
}

/* ---- Canceling */

void batch_cancel_obsolete(struct agent *agent)
{
    for (struct batch *batch = LIST_FIRST(&backups_of(agent)->batches), *next; batch != NULL;
         batch = next) {
        next = LIST_NEXT(batch, link);
        if (!is_obsolete(batch))
            continue;
        atomic_store(&batch->cancelled, true);
        if (batch->phase == BATCH_CAPTURING)
            finish(batch);
    }
}

static bool has_threads(const struct agent *agent)
{
    const struct batch *batch;
    LIST_FOREACH (batch, &backups_of(agent)->batches, link)
        if (batch->phase == BATCH_RUNNING)
            return true;
    return false;
}

void batch_close_all(struct agent *agent)
{
    batch_cancel_obsolete(agent);
    while (has_threads(agent))
        uv_run(agent->loop, UV_RUN_ONCE);
}

/* Frees those that are still waiting for the writes of their records. */
void batch_free_all(struct backups *backups)
{
    while (!LIST_EMPTY(&backups->batches))
        batch_free(LIST_FIRST(&backups->batches));
}
