/* A periodic pass over the dedicated file systems, which mounts, extends and compacts them. It runs
 * in a job, because those operations block. */
#include "src/agent/volumes/filesystems.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/units/display.h"
#include "model/validation/canonical.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/problems.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/filesystem_conversion.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/disk.h"
#include "volume/filesystem.h"
#include "volume/manifest.h"

/* A file system that grows with its data has spare space for this long, at 1 GiB/s. */
#define PASS_MS 1000
/* How often the volumes in directories are reviewed, and how long a change makes that frequent. A
 * volume is created some time after its PVC is bound. */
#define REVIEW_MS  30000
#define CHANGED_MS 3000
/* With less than this fraction of a file system free, readers of snapshots give way to the pods. */
#define FULL_FRACTION 32
/* The pause after a compaction, and after one that found nothing to do. */
#define COMPACT_PAUSE_MS   5000
#define COMPACT_IDLE_MS    60000
#define SIZE_MESSAGE_BYTES 256

struct filesystems {
    uv_timer_t timer;
    boot_ms_t review_boot_ms, changed_boot_ms;
    bool has_error;
    bool is_publishing; /* A capacity is being written. After a failure, until the next review. */
    char warned[MODEL_KEY_TEXT_BYTES_MAX]; /* The PVC of the last VolumeInDirectory Event. */
    /* One file system is compacted at a time, in the order of their IDs. */
    bool is_compacting;
    uint64_t compacted_id, compacted_bytes;
    boot_ms_t compact_boot_ms;
};

/* One pass over the volumes. The event loop uses it only while the job waits. */
struct filesystems_pass {
    struct agent *agent;
    bool reviews_directories;
    bool mounts;       /* After a failed mount, only reviews retry it, to spare the kernel's log. */
    struct space disk; /* Measured for a review. */
                       /* The volume that is being visited: */
    const char *name;
    struct volume_manifest manifest;
    struct volume_fs_request request;
    uint64_t id;
    struct volume_fs_usage usage;
    /* The results: */
    uint64_t compact_id;
    char shortage[SIZE_MESSAGE_BYTES]; /* About a volume that lacks its full size. */
    struct error error;
    size_t directories_count; /* Volumes that should have a file system. */
    char directory_pvc[VOLUME_PVC_BYTES_MAX];
    struct error host_error; /* Why they cannot have one. */
};

static bool read_storage(const struct filesystems_pass *pass, struct pvc_storage *ret_storage)
{
    const struct agent *agent = pass->agent;
    struct bound_pvc bound;
    return !agent->closing && pvc_find(agent, pass->manifest.pvc, &bound) &&
           bound.binding.node == agent->identity.id &&
           string_equal(bound.binding.volume, pass->name) &&
           pvc_storage_read(agent, pass->manifest.pvc, ret_storage);
}

/* ---- Capacities */

static void on_published(void *user, enum error_code code, const char *message, struct bytes object)
{
    ((struct filesystems *)user)->is_publishing = code != ERROR_NONE;
}

/* Records in the PersistentVolume how much of the request exists, or with 0 removes that record.
 * Returns true if it has begun a write. */
static bool publish_capacity(const struct filesystems_pass *pass, uint64_t capacity_bytes)
{
    struct filesystems *state = pass->agent->volumes->filesystems;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    if (state->is_publishing || pass->agent->closing)
        return false;
    const struct store_object *pv = pvc_find_volume(pass->agent, pass->name);
    if (pv == NULL)
        return false;
    TEXT_COPY(text, pv->key);
    json_auto_t *json = model_body_parse(pv->body);
    if (!model_volume_set_capacity(json, capacity_bytes))
        return false;
    MEM_AUTO char *body = model_dump_generated(json, &size_bytes);
    const struct core_request request = {.verb = CORE_REPLACE,
                                         .key = text,
                                         .body = {(const uint8_t *)body, size_bytes},
                                         .precondition_hlc = pv->version.hlc};
    state->is_publishing = true;
    host_submit(pass->agent, &request, on_published, state);
    return true;
}

static void report_size(void *agent, void *context)
{
    struct filesystems_pass *pass = context;
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX], full[MODEL_AMOUNT_TEXT_BYTES_MAX],
        message[SIZE_MESSAGE_BYTES];
    const uint64_t full_bytes = volume_fs_full_bytes(pass->request.size_bytes);
    const bool is_short = pass->usage.size_bytes < full_bytes;
    TEXT_FORMAT(message,
                "PVC %.100s has reserved %.16s of the node's disk, %s needs %.16s to rewrite "
                "its files after a snapshot",
                strchr(pass->manifest.pvc, '/') + 1,
                model_amount_bytes(pass->usage.size_bytes, size), is_short ? "but" : "and",
                model_amount_bytes(full_bytes, full));
    if (is_short)
        memcpy(pass->shortage, message, sizeof(message));
    if (publish_capacity(pass,
                         volume_fs_capacity(pass->request.size_bytes, pass->usage.size_bytes)))
        pvc_event(agent, pass->manifest.pvc, is_short,
                  is_short ? "VolumeNotReserved" : "VolumeReserved", message);
}

/* ---- File systems */

static bool is_mounted_by_pod(const struct filesystems_pass *pass)
{
    buf_auto_t path = BUF_INIT;
    volume_data_path(pass->agent->options->data_dir, pass->name, &path);
    return !pass->agent->closing && runtime_uses_path(pass->agent->runtime, buf_text(&path));
}

/* A volume that is not bound keeps what it has, until a review finds it unused and trims it. During
 * a failover to this node, the binding has the name of a stale copy. The temporary PVC of a restore
 * does not have the settings for its data, and that of `shoal volume delete` needs no space. */
static void read_request(void *agent, void *context)
{
    struct filesystems_pass *pass = context;
    struct pvc_storage storage;
    if (pass->manifest.stale || !read_storage(pass, &storage) ||
        (storage.is_temporary && pass->manifest.restore_of[0] == '\0'))
        pass->request.growth = is_mounted_by_pod(pass) ? VOLUME_FS_FIXED : VOLUME_FS_UNUSED;
    else if (pvc_sizing(agent, pass->manifest.pvc).replaced_id == 0)
        pass->request = (struct volume_fs_request){
            storage.plan.is_limit ? VOLUME_FS_LIMITED : VOLUME_FS_UNLIMITED, storage.size_bytes};
}

static void relieve(void *owner, void *context)
{
    struct agent *agent = owner;
    struct filesystems_pass *pass = context;
    const uint64_t last_id = agent->volumes->filesystems->compacted_id;
    captures_give_way(agent, pass->id, pass->usage.free_bytes,
                      pass->usage.free_bytes < pass->usage.size_bytes / FULL_FRACTION);
    /* A snapshot would keep the old blocks. The subtraction wraps around. */
    if (!captures_are_held(agent, pass->id) &&
        (pass->compact_id == 0 || pass->id - last_id - 1 < pass->compact_id - last_id - 1))
        pass->compact_id = pass->id;
}

static void maintain_filesystem(void *context, const struct volume_fs *fs)
{
    struct filesystems_pass *pass = context;
    struct agent *agent = pass->agent;
    const bool is_kept = fs->role != VOLUME_FS_STAGED;
    struct error error = ERROR_INIT;
    pass->name = fs->name;
    pass->id = fs->id;
    pass->request = (struct volume_fs_request){
        .growth = fs->role == VOLUME_FS_STAGED ? VOLUME_FS_COPY : VOLUME_FS_FIXED};
    if (atomic_load(jobs_closing(agent->jobs)))
        return;
    if (fs->role == VOLUME_FS_TRASHED) {
        volume_fs_retire(agent->options->data_dir, fs);
        return;
    }
    if (!pass->mounts && !volume_fs_is_mounted(agent->options->data_dir, fs->id))
        return;
    if (fs->role == VOLUME_FS_VOLUME) {
        volume_manifest_read(agent->options->data_dir, fs->name, &pass->manifest);
        jobs_call(agent->jobs, read_request, pass);
    }
    int result =
        volume_fs_maintain(agent->options->data_dir, fs->id, pass->request, &pass->usage, &error);
    if (result < 0 && is_kept && error.errnum != EWOULDBLOCK)
        error_set(&pass->error, error.code, "the file system of %s %.100s: %.800s",
                  fs->role == VOLUME_FS_VOLUME ? "volume" : "the replica of volume", fs->name,
                  error.message);
    const uint64_t limit_bytes =
        pass->request.growth == VOLUME_FS_LIMITED ? pass->request.size_bytes : 0;
    if (result == 0 && pass->request.size_bytes > 0)
        jobs_call(agent->jobs, report_size, pass);
    if (result == 0 && is_kept && pass->request.growth != VOLUME_FS_UNUSED &&
        volume_fs_is_crowded(limit_bytes, pass->usage))
        jobs_call(agent->jobs, relieve, pass);
}

static void compact(void *context)
{
    const struct agent *agent = context;
    struct filesystems *state = agent->volumes->filesystems;
    state->compacted_bytes =
        volume_fs_compact(agent->options->data_dir, state->compacted_id, jobs_closing(agent->jobs));
}

static void on_compacted(void *context)
{
    const struct agent *agent = context;
    struct filesystems *state = agent->volumes->filesystems;
    state->is_compacting = false;
    state->compact_boot_ms =
        agent_now().boot_ms + (state->compacted_bytes > 0 ? COMPACT_PAUSE_MS : COMPACT_IDLE_MS);
}

static void start_compaction(struct agent *agent, uint64_t id)
{
    struct filesystems *state = agent->volumes->filesystems;
    if (id == 0 || state->is_compacting || agent_now().boot_ms < state->compact_boot_ms)
        return;
    state->compacted_id = id;
    state->is_compacting = jobs_start(agent->jobs, compact, on_compacted, agent);
}

/* ---- Directories */

static void judge_directory(void *owner, void *context)
{
    struct agent *agent = owner;
    struct filesystems_pass *pass = context;
    struct pvc_storage storage;
    if (!read_storage(pass, &storage))
        return;
    const uint64_t disk_bytes = pass->disk.total_bytes >> 20 << 20;
    (void)publish_capacity(pass, storage.size_bytes > disk_bytes ? disk_bytes : 0);
    if (!storage.plan.is_advised || conversions_include(agent, pass->manifest.pvc))
        return;
    if (storage.plan.conversion == MODEL_CONVERSION_NOW) {
        if (captures_are_open(agent))
            (void)conversions_start(agent, pass->manifest.pvc, CONVERSION_REQUESTED);
    } else if (pass->directories_count++ == 0) {
        ARRAY_COPY(pass->directory_pvc, pass->manifest.pvc);
    }
}

static bool review_directory(void *context, const char *name, struct bytes about)
{
    struct filesystems_pass *pass = context;
    struct agent *agent = pass->agent;
    buf_auto_t path = BUF_INIT;
    pass->name = name;
    volume_manifest_decode(about, &pass->manifest);
    if (volume_find(agent->options->data_dir, name, &path) &&
        volume_fs_of(AT_FDCWD, buf_text(&path)) == 0)
        jobs_call(agent->jobs, judge_directory, pass);
    return !atomic_load(jobs_closing(agent->jobs));
}

static void report_directories(struct agent *agent, const struct filesystems_pass *pass)
{
    char *warned = agent->volumes->filesystems->warned;
    buf_auto_t message = BUF_INIT;
    if (pass->directories_count > 0)
        buf_printf(&message,
                   "PVC %s%s is in a directory, so its snapshots need a full copy and "
                   "fail once files of about 1 GiB are being written. ",
                   strchr(pass->directory_pvc, '/') + 1,
                   pass->directories_count > 1 ? " (and others)" : "");
    if (pass->host_error.code != ERROR_NONE)
        buf_printf(&message, "It cannot have a dedicated file system: %s",
                   pass->host_error.message);
    else if (pass->directories_count > 0)
        buf_printf(&message, "Annotate it with " MODEL_VOLUME_FILESYSTEM "=dedicated, which "
                             "restarts its pods once");
    if (pass->directories_count > 0 && !string_equal(warned, pass->directory_pvc))
        pvc_warn(agent, pass->directory_pvc, "VolumeInDirectory", buf_text(&message));
    snprintf(warned, MODEL_KEY_TEXT_BYTES_MAX, "%.*s", MODEL_KEY_TEXT_BYTES_MAX - 1,
             pass->directory_pvc);
    agent_problem(agent, "VolumeInDirectory", PROBLEM_WARNING, buf_text(&message));
    conversions_expire(agent);
}

/* ---- Passes */

static void on_pass_due(uv_timer_t *timer);

static void run_pass(void *context)
{
    struct filesystems_pass *pass = context;
    const char *data_dir = pass->agent->options->data_dir;
    volume_fs_each(data_dir, maintain_filesystem, pass);
    if (pass->reviews_directories) {
        (void)volume_disk_space(data_dir, &pass->disk);
        (void)volume_each(data_dir, review_directory, pass, &ERROR_INIT);
    }
    if (pass->directories_count > 0)
        (void)volume_fs_check_host(data_dir, &pass->host_error);
}

static void on_pass_ended(void *context)
{
    struct filesystems_pass *pass = context;
    struct agent *agent = pass->agent;
    if (!agent->closing) {
        if (pass->mounts) {
            agent->volumes->filesystems->has_error = pass->error.code != ERROR_NONE;
            agent_problem(agent, "VolumeFileSystem", PROBLEM_ERROR, pass->error.message);
        }
        if (pass->reviews_directories)
            report_directories(agent, pass);
        agent_problem(agent, "VolumeNotReserved", PROBLEM_WARNING, pass->shortage);
        start_compaction(agent, pass->compact_id);
        uv_timer_start(&agent->volumes->filesystems->timer, on_pass_due, PASS_MS, 0);
    }
    mem_free(pass);
}

/* A cluster without PVCs needs only the reviews, and so starts no thread each second. */
static void on_pass_due(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct filesystems *state = agent->volumes->filesystems;
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    const bool reviews =
        now_boot_ms >= state->review_boot_ms || now_boot_ms < state->changed_boot_ms;
    bool is_needed = reviews;
    CORE_OBJECTS_FOREACH (pvc, agent->core,
                          MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL)) {
        is_needed = true;
        break;
    }
    struct filesystems_pass *pass = MEM_NEW(struct filesystems_pass);
    pass->agent = agent;
    pass->reviews_directories = reviews;
    state->is_publishing = state->is_publishing && !reviews;
    pass->mounts = reviews || !state->has_error;
    if (reviews)
        state->review_boot_ms = now_boot_ms + REVIEW_MS;
    if (is_needed && !agent->closing && jobs_start(agent->jobs, run_pass, on_pass_ended, pass))
        return;
    mem_free(pass);
    uv_timer_start(timer, on_pass_due, PASS_MS, 0);
}

void filesystems_review_soon(struct agent *agent)
{
    agent->volumes->filesystems->changed_boot_ms = agent_now().boot_ms + CHANGED_MS;
}

void filesystems_init(struct agent *agent)
{
    agent->volumes->filesystems = MEM_NEW(struct filesystems);
    agent_timer_init(agent, &agent->volumes->filesystems->timer);
}

void filesystems_open(struct agent *agent)
{
    struct error error = ERROR_INIT;
    if (volume_fs_open_all(agent->options->data_dir, &error) < 0)
        agent_warn("%s", error.message);
}

void filesystems_watch(struct agent *agent)
{
    if (!agent->closing)
        uv_timer_start(&agent->volumes->filesystems->timer, on_pass_due, PASS_MS, 0);
}

void filesystems_free(struct agent *agent)
{
    conversions_free(agent);
    mem_free(agent->volumes->filesystems);
}
