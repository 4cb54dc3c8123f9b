/* Scans this node's PVCs for snapshots that are due. It captures each volume (volumes/capture.h),
 * and has snapshot_store.c store the capture. */
#include "src/agent/snapshots/snapshot_schedule.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/backoff.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/volume_replicas.h"
#include "src/agent/agent_internal.h"
#include "src/agent/snapshots/snapshots_internal.h"
#include "src/agent/volumes/capture_report.h"
#include "src/agent/volumes/pvc.h"

#define SCAN_MS 5000
/* The volumes that one event loop iteration examines. */
#define SCAN_BATCH 16
/* The delay after a failure, which doubles with each further one. */
#define RETRY_MS_MIN 60000
#define RETRY_MS_MAX 3600000

/* A PVC on this node that has a schedule, or whose snapshots are to be removed. */
struct schedule {
    LIST_ENTRY(schedule) in_snapshots;
    struct agent *agent;
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t scan_number; /* The last scan that found the PVC. */
    /* The time of the last snapshot or attempt, or 0 if there is none. */
    wall_ms_t last_wall_ms;
    boot_ms_t retry_boot_ms; /* 0 unless the last attempt failed. */
    uint64_t retry_ms;

    bool is_busy;
    uint32_t keep_count;
    struct capture_hold *hold;
    const struct capture *capture;
    struct snapshot_task task;
};

static json_t *list_of(const struct agent *agent, const char *volume)
{
    return snapshot_store_list(
        &(struct snapshot_store){.data_dir = agent->options->data_dir, .volume = volume});
}

json_t *snapshots_list(void *context, const char *claim_key)
{
    const struct agent *agent = context;
    struct bound_pvc bound;
    struct error ignored = ERROR_INIT;
    return pvc_find(agent, claim_key, &bound) && bound.binding.node == agent->identity.id &&
                   pvc_check_owner(agent, claim_key, bound.binding.claim_uid, bound.binding.volume,
                                   &ignored) == 0
               ? list_of(agent, bound.binding.volume)
               : NULL;
}

/* ---- One snapshot */

static void finish(struct schedule *schedule, bool has_failed)
{
    capture_release(schedule->hold);
    schedule->hold = NULL;
    schedule->capture = NULL;
    schedule->is_busy = false;
    schedule->retry_ms =
        has_failed ? backoff_next_ms(schedule->retry_ms, RETRY_MS_MIN, RETRY_MS_MAX) : 0;
    schedule->retry_boot_ms = has_failed ? agent_now().boot_ms + schedule->retry_ms : 0;
}

static int store_capture(void *context, const struct snapshot_store *store, struct error *error)
{
    const struct schedule *schedule = context;
    return snapshot_store_update(store, schedule->capture, schedule->keep_count, error);
}

static void on_stored(void *context, const struct error *error)
{
    struct schedule *schedule = context;
    struct agent *agent = schedule->agent;
    if (error->code == ERROR_NONE && !agent->closing)
        capture_report_success(agent, schedule->claim_key, CAPTURE_STORING);
    else if (!agent->closing)
        capture_report_failure(agent, schedule->claim_key, CAPTURE_STORING, error, BOOT_MS_NEVER);
    /* Another snapshot would not repair old ones, but would push a good one out. */
    finish(schedule, error->code != ERROR_NONE && error->code != ERROR_CORRUPT);
}

static void on_captured(void *user, const struct capture *capture, const struct error *error)
{
    struct schedule *schedule = user;
    schedule->capture = capture;
    if (error == NULL)
        snapshot_task_submit(schedule->agent, &schedule->task);
    else if (error->code == ERROR_UNSUPPORTED) /* This failure is not reported otherwise. */
        on_stored(schedule, error);
    else
        finish(schedule, true);
}

/* ---- Deciding when */

static uint64_t minute_of(wall_ms_t wall_ms)
{
    return wall_ms / 60000;
}

/* Any number of missed times cause one snapshot, and so does a clock that was set back. */
static bool is_due(const struct schedule *schedule, const struct model_schedule *times,
                   struct instant now)
{
    uint64_t last = minute_of(schedule->last_wall_ms), minute = minute_of(now.wall_ms);
    return last == 0 || last > minute + 1 ||
           (schedule->retry_boot_ms != 0 && schedule->retry_boot_ms <= now.boot_ms) ||
           model_schedule_first(times, last, minute) != 0;
}

static void take(struct schedule *schedule, const struct model_schedule *times, struct instant now)
{
    /* The next snapshot is incremental if the capture is kept, but a month is too long for that. */
    uint64_t minute = minute_of(now.wall_ms);
    uint64_t next = model_schedule_first(times, minute, minute + 8 * 24 * 60);
    const struct capture_request request = {
        .claim_key = schedule->claim_key,
        .keep_ms = next != 0 ? (next - minute) * 60000 + RETRY_MS_MAX : 0};
    schedule->last_wall_ms = now.wall_ms;
    schedule->is_busy = true;
    schedule->hold = capture_acquire(schedule->agent, &request, on_captured, schedule);
}

static wall_ms_t read_last_time(const struct agent *agent, const char *volume)
{
    json_auto_t *list = list_of(agent, volume);
    int64_t time_ms = field_number(json_array_get(list, json_array_size(list) - 1), "timeMs", 0);
    return time_ms > 0 ? (wall_ms_t)time_ms : 0;
}

static struct schedule *schedule_of(struct agent *agent, const struct bound_pvc *bound)
{
    struct schedule *schedule;
    LIST_FOREACH (schedule, &agent->snapshots->schedules, in_snapshots)
        if (string_equal(schedule->claim_key, bound->claim.key) &&
            string_equal(schedule->task.volume, bound->binding.volume))
            return schedule;
    schedule = MEM_NEW(struct schedule);
    *schedule = (struct schedule){.agent = agent,
                                  .last_wall_ms = read_last_time(agent, bound->binding.volume),
                                  .task = {.claim_key = schedule->claim_key,
                                           .run = store_capture,
                                           .ended = on_stored,
                                           .context = schedule}};
    TEXT_COPY(schedule->claim_key, bound->claim.key);
    TEXT_COPY(schedule->task.volume, bound->binding.volume);
    LIST_INSERT_HEAD(&agent->snapshots->schedules, schedule, in_snapshots);
    return schedule;
}

/* A setting that is merely absent, as after the deletion of a StorageClass, never reduces the
 * number of snapshots. */
static uint32_t count_to_keep(const struct agent *agent, const char *volume,
                              const struct model_volume_policy *policy)
{
    json_auto_t *list = policy->sets_snapshot_keep ? NULL : list_of(agent, volume);
    size_t count = json_array_size(list);
    return count > policy->snapshot_keep ? (uint32_t)count : policy->snapshot_keep;
}

/* Snapshots expire only when a new one is taken, or when the PVC asks to keep none. */
static void examine(struct agent *agent, const struct bound_pvc *bound)
{
    const struct instant now = agent_now();
    struct model_volume_policy policy;
    struct error ignored = ERROR_INIT;
    core_volume_policy(agent->core, &bound->claim, &policy);
    if (!policy.has_snapshot_schedule && policy.snapshot_keep > 0)
        return;
    json_t *data = pvc_data(agent, bound->claim.key, &bound->binding, &ignored);
    json_decref(data);
    if (data == NULL)
        return;
    struct schedule *schedule = schedule_of(agent, bound);
    schedule->scan_number = agent->snapshots->scans_count;
    if (schedule->is_busy || bound->binding.moving_to != 0)
        return;
    if (policy.snapshot_keep > 0 && is_due(schedule, &policy.snapshot_schedule, now)) {
        schedule->keep_count = count_to_keep(agent, bound->binding.volume, &policy);
        take(schedule, &policy.snapshot_schedule, now);
    } else if (policy.snapshot_keep == 0 && schedule->retry_boot_ms <= now.boot_ms &&
               (schedule->retry_boot_ms != 0 ||
                read_last_time(agent, bound->binding.volume) != 0)) {
        schedule->is_busy = true;
        schedule->keep_count = 0;
        snapshot_task_submit(agent, &schedule->task);
    }
}

/* ---- Scanning the bindings */

/* Examines the next bindings that name this node. Returns true if a whole batch was left. */
static bool scan_bindings(struct agent *agent)
{
    char after[MODEL_KEY_TEXT_BYTES_MAX], node[17];
    struct bound_pvc bound;
    size_t count = 0;
    TEXT_FORMAT(node, "%016llx", (unsigned long long)agent->identity.id);
    ARRAY_COPY(after, agent->snapshots->scan_last);
    CORE_OBJECTS_FOREACH (object, agent->core, MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL),
                          .after = after) {
        if (memmem(object->body.data, object->body.size_bytes, node, 16) == NULL)
            continue;
        if (pvc_of_binding(agent, object, &bound) && bound.binding.node == agent->identity.id &&
            !bound.binding.is_external)
            examine(agent, &bound);
        snprintf(agent->snapshots->scan_last, MODEL_KEY_TEXT_BYTES_MAX, "%s", object->key);
        if (++count == SCAN_BATCH)
            return true;
    }
    return false;
}

static void schedule_free(struct schedule *schedule)
{
    LIST_REMOVE(schedule, in_snapshots);
    capture_release(schedule->hold);
    mem_free(schedule);
}

static void end_scan(struct agent *agent)
{
    struct snapshots *snapshots = agent->snapshots;
    struct schedule *schedule, *next;
    LIST_FOREACH_SAFE(schedule, &snapshots->schedules, in_snapshots, next)
    {
        if (schedule->is_busy || schedule->scan_number == snapshots->scans_count)
            continue;
        capture_report_success(agent, schedule->claim_key, CAPTURE_STORING);
        schedule_free(schedule);
    }
    snapshots->scan_last[0] = '\0';
    snapshots->scans_count++;
}

static void on_scan_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (agent->closing)
        return;
    const bool has_more = core_synced(agent->core) && scan_bindings(agent);
    if (core_synced(agent->core) && !has_more)
        end_scan(agent);
    uv_timer_start(timer, on_scan_timer, has_more ? 1 : SCAN_MS, 0);
}

/* ---- Startup and shutdown */

void snapshots_init(struct agent *agent)
{
    agent->snapshots = MEM_NEW(struct snapshots);
    TAILQ_INIT(&agent->snapshots->tasks);
    agent_timer_init(agent, &agent->snapshots->tasks_timer);
    agent_timer_init(agent, &agent->snapshots->scan_timer);
}

void snapshots_open(struct agent *agent)
{
    uv_timer_start(&agent->snapshots->scan_timer, on_scan_timer, SCAN_MS, 0);
}

void snapshots_close(struct agent *agent)
{
    snapshot_tasks_advance(agent);
}

void snapshots_free(struct agent *agent)
{
    while (!LIST_EMPTY(&agent->snapshots->schedules))
        schedule_free(LIST_FIRST(&agent->snapshots->schedules));
    mem_free(agent->snapshots);
}
