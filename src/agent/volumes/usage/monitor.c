#include "src/agent/volumes/usage/monitor.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "model/units/quantity.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/problems.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/usage/space_warnings.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/disk.h"
#include "volume/filesystem.h"
#include "volume/orphan_detection.h"

/* The pause after a survey is this many times its duration, so that it takes 2% of one thread. */
#define SURVEY_PAUSE_FACTOR 50
#define SURVEY_PAUSE_MS_MIN 10000
#define SURVEY_PAUSE_MS_MAX 900000
/* The time for one directory tree. A larger one is counted in part. A shutdown waits this long. */
#define SURVEY_WALK_MS_MAX 5000
/* Events expire, so a warning that still applies is repeated. */
#define WARN_AGAIN_MS 1800000

struct volume_monitor {
    uv_timer_t timer;
    struct volume_survey last; /* For the event loop. */
    struct volume_survey next; /* For the job. */
    bool is_running;
    bool is_outdated;     /* Disk pressure began after the running survey. */
    bool is_on_data_disk; /* The volumes share their file system with the pods. Set by the job. */
    boot_ms_t began_boot_ms;
    json_t *warned; /* When each volume that is too full got its last Event. */
};

/* ---- The job */

static bool survey_volume(void *context, const char *name, struct bytes about)
{
    const struct agent *agent = context;
    struct volume_survey *survey = &agent->volumes->monitor->next;
    const char *data_dir = agent->options->data_dir;
    struct volume_manifest manifest;
    struct space dedicated;
    buf_auto_t path = BUF_INIT;
    volume_manifest_decode(about, &manifest);
    MEM_GROW(survey->volumes, survey->count, survey->capacity);
    struct surveyed_volume *volume = &survey->volumes[survey->count++];
    *volume =
        (struct surveyed_volume){.used = volume_measure(data_dir, name, 0, SURVEY_WALK_MS_MAX)};
    if (volume_find(data_dir, name, &path) && volume_fs_of(AT_FDCWD, buf_text(&path)) != 0 &&
        space_of_path(buf_text(&path), &dedicated) == 0) {
        volume->dedicated_bytes = dedicated.total_bytes;
        volume->dedicated_free_bytes = dedicated.free_bytes;
        volume->trimmed_bytes =
            dedicated.total_bytes -
            min_u64(volume_disk_bytes(data_dir, name, 0, 1), dedicated.total_bytes);
    }
    TEXT_COPY(volume->name, name);
    ARRAY_COPY(volume->claim_key, manifest.pvc);
    (void)model_quantity_parse_whole(manifest.size, &volume->size_bytes);
    return !atomic_load(jobs_closing(agent->jobs));
}

static void survey_trash(void *context, const char *name, uint64_t since_seconds,
                         struct bytes about)
{
    const struct agent *agent = context;
    struct dirtree_size *trash = &agent->volumes->monitor->next.trash;
    if (atomic_load(jobs_closing(agent->jobs)))
        return;
    const struct dirtree_size size =
        volume_measure(agent->options->data_dir, name, since_seconds, SURVEY_WALK_MS_MAX);
    trash->bytes += size.bytes;
    trash->files_count += size.files_count;
}

static void run_survey(void *context)
{
    struct agent *agent = context;
    struct volume_monitor *monitor = agent->volumes->monitor;
    struct volume_survey *survey = &monitor->next;
    struct error ignored = ERROR_INIT; /* The review reports an unreadable directory. */
    const char *data_dir = agent->options->data_dir;
    (void)volume_each(data_dir, survey_volume, agent, &ignored);
    monitor->is_on_data_disk = volume_disk_space(data_dir, &survey->disk);
    if (survey->count > 0)
        volume_spare_keep(data_dir);
    if (!survey_disk_is_low(survey) || atomic_load(jobs_closing(agent->jobs)))
        return;
    survey->all = volume_disk_measure(data_dir, SURVEY_WALK_MS_MAX);
    (void)volume_each_discarded(data_dir, survey_trash, agent, &ignored);
}

/* ---- Reports */

static void add_cluster_state(const struct agent *agent, struct surveyed_volume *volume)
{
    struct pvc_storage storage;
    json_auto_t *result = json_object();
    volume_review_describe(agent, volume->name, result);
    volume->is_bound = string_equal(field_text(result, "state"), volume_state_name(VOLUME_BOUND));
    volume->is_enforced = volume->dedicated_bytes > 0 &&
                          pvc_storage_read(agent, volume->claim_key, &storage) &&
                          storage.plan.is_limit;
}

static void warn_about(struct agent *agent, const struct surveyed_volume *volume)
{
    char used[MODEL_AMOUNT_TEXT_BYTES_MAX], size[MODEL_AMOUNT_TEXT_BYTES_MAX], message[160];
    const bool is_over = survey_fill_of(volume) == VOLUME_FILL_OVER_SIZE;
    TEXT_FORMAT(
        message, "the volume holds %s, and its size is %s; delete files, or raise the request",
        model_amount_bytes(volume->used.bytes, used), model_amount_bytes(volume->size_bytes, size));
    pvc_warn(agent, volume->claim_key, is_over ? "VolumeOverSize" : "VolumeAlmostFull", message);
}

static void record_events(struct agent *agent)
{
    struct volume_monitor *monitor = agent->volumes->monitor;
    const json_int_t now_boot_ms = (json_int_t)agent_now().boot_ms;
    json_auto_t *before = monitor->warned;
    monitor->warned = json_object();
    for (size_t i = 0; i < monitor->last.count; i++) {
        const struct surveyed_volume *volume = &monitor->last.volumes[i];
        json_int_t warned_boot_ms = json_integer_value(json_object_get(before, volume->name));
        if (survey_fill_of(volume) == VOLUME_FILL_NORMAL)
            continue;
        if (warned_boot_ms == 0 || now_boot_ms >= warned_boot_ms + WARN_AGAIN_MS) {
            warn_about(agent, volume);
            warned_boot_ms = now_boot_ms;
        }
        json_object_set_new(monitor->warned, volume->name, json_integer(warned_boot_ms));
    }
}

static void report_survey(struct agent *agent)
{
    struct volume_monitor *monitor = agent->volumes->monitor;
    struct volume_survey *survey = &monitor->last;
    buf_auto_t over = BUF_INIT, almost = BUF_INIT, disk = BUF_INIT;
    for (size_t i = 0; i < survey->count; i++)
        add_cluster_state(agent, &survey->volumes[i]);
    survey_describe_fill(survey, VOLUME_FILL_OVER_SIZE, &over);
    survey_describe_fill(survey, VOLUME_FILL_ALMOST_FULL, &almost);
    survey_describe_disk(survey, &disk);
    agent_problem(agent, "VolumeOverSize", PROBLEM_WARNING, buf_text(&over));
    agent_problem(agent, "VolumeAlmostFull", PROBLEM_WARNING, buf_text(&almost));
    agent_problem(agent, "VolumeDiskFull", PROBLEM_ERROR, buf_text(&disk));
    record_events(agent);
    if (agent->runtime != NULL && !monitor->is_outdated)
        runtime_set_volume_excess(agent->runtime,
                                  monitor->is_on_data_disk ? survey_excess_bytes(survey) : 0,
                                  monitor->is_on_data_disk ? survey->all.files_count : 0);
}

void volume_monitor_each(void *context,
                         void (*each)(void *user, const struct api_volume_stats *stats), void *user)
{
    const struct agent *agent = context;
    const struct volume_survey *survey = &agent->volumes->monitor->last;
    for (size_t i = 0; i < survey->count; i++) {
        const struct surveyed_volume *volume = &survey->volumes[i];
        if (volume->is_bound && volume->size_bytes > 0)
            each(user, &(struct api_volume_stats){.claim_key = volume->claim_key,
                                                  .size_bytes = volume->size_bytes,
                                                  .used_bytes = volume->used.bytes});
    }
}

/* ---- Scheduling */

static void on_survey_timer(uv_timer_t *timer);

static void on_surveyed(void *context)
{
    struct agent *agent = context;
    struct volume_monitor *monitor = agent->volumes->monitor;
    uint64_t pause_ms = (agent_now().boot_ms - monitor->began_boot_ms) * SURVEY_PAUSE_FACTOR;
    pause_ms = pause_ms < SURVEY_PAUSE_MS_MIN   ? SURVEY_PAUSE_MS_MIN
               : pause_ms > SURVEY_PAUSE_MS_MAX ? SURVEY_PAUSE_MS_MAX
                                                : pause_ms;
    mem_free(monitor->last.volumes);
    monitor->last = monitor->next;
    monitor->next = (struct volume_survey){.volumes = NULL};
    monitor->is_running = false;
    if (agent->closing)
        return;
    report_survey(agent);
    uv_timer_start(&monitor->timer, on_survey_timer, monitor->is_outdated ? 0 : pause_ms, 0);
}

static void on_survey_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct volume_monitor *monitor = agent->volumes->monitor;
    monitor->is_outdated = false;
    monitor->began_boot_ms = agent_now().boot_ms;
    /* Only the first review tells which volumes are bound. */
    monitor->is_running = !agent->closing && agent->volumes->cleaned &&
                          jobs_start(agent->jobs, run_survey, on_surveyed, agent);
    if (!monitor->is_running && !agent->closing)
        uv_timer_start(timer, on_survey_timer, SURVEY_PAUSE_MS_MIN, 0);
}

void volume_monitor_on_pressure(struct agent *agent)
{
    struct volume_monitor *monitor = agent->volumes->monitor;
    runtime_set_volume_excess(agent->runtime, UINT64_MAX, UINT64_MAX);
    monitor->is_outdated = true;
    if (!monitor->is_running && !agent->closing)
        uv_timer_start(&monitor->timer, on_survey_timer, 0, 0);
}

void volume_monitor_init(struct agent *agent)
{
    struct volume_monitor *monitor = agent->volumes->monitor = MEM_NEW(struct volume_monitor);
    agent_timer_init(agent, &monitor->timer);
    uv_timer_start(&monitor->timer, on_survey_timer, SURVEY_PAUSE_MS_MIN, 0);
}

void volume_monitor_free(struct agent *agent)
{
    struct volume_monitor *monitor = agent->volumes->monitor;
    mem_free(monitor->last.volumes);
    mem_free(monitor->next.volumes);
    json_decref(monitor->warned);
    mem_free(monitor);
}
