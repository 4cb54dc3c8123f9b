/* Monitors disk usage and evicts pods. A cheap statvfs() runs every few seconds. Pod directories
 * are measured only under disk pressure, or when usage has grown enough for a pod to have exceeded
 * its limit. Both run in the background, and policy/eviction_order.c makes the decisions. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/space.h"
#include "runtime/log.h"
#include "src/node/runtime/logs/log_history.h"
#include "src/node/runtime/policy/eviction_order.h"
#include "src/node/runtime/policy/resource_requests.h"
#include "src/node/runtime/runtime_internal.h"

/* Measure at least this often while usage changes, because space freed elsewhere can hide a pod's
 * growth. */
#define MEASURE_MS_MAX 60000
/* Time budget for measuring disk usage, divided among all pods. */
#define WALK_MS_MAX 10000
#define WALK_MS_MIN 100
/* The runtime writes a pod's etc directory itself, so the directory counts as disk usage only above
 * this size. */
#define ETC_BYTES_FREE ((uint64_t)1 << 20)
/* Disk pressure clears after this many consecutive checks find enough space. */
#define ENOUGH_COUNT 3

struct eviction_job {
    struct worker_job job;
    struct runtime *runtime;
    struct arena arena; /* Holds the memory of `pods`. */
    struct evict_disk disk;
    struct evict_disk log_disk; /* Valid only with `has_log_disk`. */
    bool has_log_disk;          /* The logs are on a file system of their own. */
    bool failed;
    /* Used only when the job measures pods. */
    struct evict_pod *pods;
    size_t pods_count;
    uint64_t pods_begun_count;
};

static void job_free(struct eviction_job *job)
{
    arena_fini(&job->arena);
    mem_free(job);
}

/* ---- Background thread */

static int stat_disk(const char *path, struct evict_disk *disk)
{
    struct space info;
    if (space_of_path(path, &info) != 0)
        return -1;
    disk->total_bytes = info.total_bytes;
    disk->free_bytes = info.free_bytes;
    disk->total_files = info.total_files;
    disk->free_files = info.free_files;
    return 0;
}

static bool are_on_different_disks(const char *a, const char *b)
{
    struct stat left, right;
    return stat(a, &left) == 0 && stat(b, &right) == 0 && left.st_dev != right.st_dev;
}

static void run_check(struct worker_job *worker_job)
{
    struct eviction_job *job = WORKER_JOB_OWNER(worker_job, struct eviction_job);
    job->failed = stat_disk(job->runtime->data_dir, &job->disk) < 0;
    job->has_log_disk = are_on_different_disks(job->runtime->data_dir, job->runtime->log_dir) &&
                        stat_disk(job->runtime->log_dir, &job->log_disk) == 0;
}

static struct dirtree_size size_of(int dir_fd, const char *name, uint32_t time_ms_max)
{
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(dir_fd, name, time_ms_max, &size);
    return size;
}

static void measure_pod(const struct eviction_job *job, struct evict_pod *pod, uint32_t time_ms_max)
{
    static const char *const places[][2] = {{"c", "logs"}, {"volumes", NULL}};
    for (size_t i = 0; i < pod->parts_count; i++) {
        struct evict_part *part = &pod->parts[i];
        for (size_t j = 0; j < 2 && places[part->is_volume][j] != NULL; j++) {
            char path[RUNTIME_PATH_BYTES_MAX];
            TEXT_FORMAT(path, "%s/pods/%s/%s", job->runtime->data_dir, pod->id,
                        places[part->is_volume][j]);
            int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
            if (fd < 0)
                continue;
            struct dirtree_size size = size_of(fd, part->name, time_ms_max);
            part->used_bytes += size.bytes;
            pod->files_count += size.files_count;
            close(fd);
        }
    }
}

/* Charges the pod's shared /etc files to its first container, because containers can write to them
 * (CVE-2020-8557). */
static void measure_etc(const struct eviction_job *job, struct evict_pod *pod)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/pods/%s", job->runtime->data_dir, pod->id);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    uint64_t size_bytes = size_of(fd, "etc", WALK_MS_MIN).bytes;
    pod->parts[0].used_bytes += size_bytes > ETC_BYTES_FREE ? size_bytes : 0;
    close(fd);
}

static void run_measure(struct worker_job *worker_job)
{
    struct eviction_job *job = WORKER_JOB_OWNER(worker_job, struct eviction_job);
    uint32_t each_ms = job->pods_count == 0 ? WALK_MS_MAX : WALK_MS_MAX / (uint32_t)job->pods_count;
    if (each_ms < WALK_MS_MIN)
        each_ms = WALK_MS_MIN;
    for (size_t i = 0; i < job->pods_count; i++) {
        measure_pod(job, &job->pods[i], each_ms);
        measure_etc(job, &job->pods[i]);
    }
    int fd = open(job->runtime->data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        struct dirtree_size trash = size_of(fd, "trash", WALK_MS_MAX / 10);
        job->disk.trash_bytes = trash.bytes;
        job->disk.trash_files = trash.files_count;
        close(fd);
    }
    job->failed = stat_disk(job->runtime->data_dir, &job->disk) < 0;
}

/* ---- Event loop thread */

void eviction_begin(struct runtime *runtime)
{
    /* Keep checking under disk pressure even without pods, because the node gets none until the
     * pressure clears. */
    bool is_needed = runtime->pods_count > 0 || runtime->eviction.is_low ||
                     !log_history_is_empty(runtime) || runtime_log_disk_is_low(runtime);
    if (is_needed && !runtime->eviction.running && !runtime->eviction_timer.is_set)
        deadline_set(&runtime->deadlines, &runtime->eviction_timer, runtime->eviction_interval_ms);
}

static void finish(struct eviction_job *job)
{
    job->runtime->eviction.running = false;
    eviction_begin(job->runtime);
    job_free(job);
}

/* Returns the usage of all file systems that pods' limits apply to. */
static uint64_t total_used_bytes(const struct eviction_job *job)
{
    uint64_t log_bytes = job->log_disk.total_bytes - job->log_disk.free_bytes;
    return job->disk.total_bytes - job->disk.free_bytes + (job->has_log_disk ? log_bytes : 0);
}

static void evict(struct eviction_job *job, size_t index, const char *why)
{
    struct managed_pod *pod = runtime_find(job->runtime, job->pods[index].id);
    job->pods[index].is_terminating = true;
    if (pod != NULL)
        managed_pod_evict(pod, CAUSE_DISK_USAGE, why);
}

void runtime_set_volume_excess(struct runtime *runtime, uint64_t bytes, uint64_t files_count)
{
    runtime->eviction.volume_excess_bytes = bytes;
    runtime->eviction.volume_excess_files_count = files_count;
}

static uint64_t growth(uint64_t before, uint64_t after)
{
    return after > before ? after - before : 0;
}

static void note_growth(struct runtime *runtime, struct evict_pod *usage)
{
    struct managed_pod *pod = runtime_find(runtime, usage->id);
    if (pod == NULL || !runtime->eviction.is_low)
        return;
    if (pod->pressure_number != runtime->eviction.pressures_count) {
        pod->pressure_number = runtime->eviction.pressures_count;
        pod->pressure_bytes = evict_used_bytes(usage);
        pod->pressure_files_count = usage->files_count;
    }
    usage->grown_bytes = growth(pod->pressure_bytes, evict_used_bytes(usage));
    usage->grown_files_count = growth(pod->pressure_files_count, usage->files_count);
}

static void measured(struct worker_job *worker_job, bool closing)
{
    struct eviction_job *job = WORKER_JOB_OWNER(worker_job, struct eviction_job);
    struct eviction *eviction = &job->runtime->eviction;
    char why[RUNTIME_MESSAGE_BYTES_MAX];
    if (closing) {
        job_free(job);
        return;
    }
    eviction->spare_bytes = UINT64_MAX;
    for (size_t i = 0; i < job->pods_count; i++) {
        if (!job->pods[i].is_terminating && evict_beyond_limit(&job->pods[i], why, sizeof(why)))
            evict(job, i, why);
        uint64_t spare_bytes = evict_spare_bytes(&job->pods[i]);
        if (!job->pods[i].is_terminating && spare_bytes < eviction->spare_bytes)
            eviction->spare_bytes = spare_bytes;
        note_growth(job->runtime, &job->pods[i]);
    }
    job->disk.volume_bytes = eviction->volume_excess_bytes;
    job->disk.volume_files = eviction->volume_excess_files_count;
    size_t largest = evict_largest(&job->disk, job->pods, job->pods_count, why, sizeof(why));
    if (largest < job->pods_count)
        evict(job, largest, why);
    eviction->measured_at_ms = uv_now(job->runtime->loop);
    eviction->measured_used_bytes = total_used_bytes(job);
    eviction->pods_begun_count = job->pods_begun_count;
    finish(job);
}

static bool has_limits(const struct managed_pod *pod)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (pod->spec.containers[i].resources.disk_limit_bytes > 0)
            return true;
    for (size_t i = 0; i < pod->spec.volumes_count; i++)
        if (pod->spec.volumes[i].kind == RUNTIME_VOLUME_EMPTY_DIR &&
            pod->spec.volumes[i].size_limit_bytes > 0)
            return true;
    return false;
}

static void add_pod(struct eviction_job *job, const struct managed_pod *pod)
{
    const struct runtime_pod *spec = &pod->spec;
    struct evict_part *parts = ARENA_NEW_ARRAY(&job->arena, struct evict_part,
                                               spec->containers_count + spec->volumes_count);
    size_t count = 0;
    for (size_t i = 0; i < spec->containers_count; i++)
        parts[count++] =
            (struct evict_part){.name = arena_text(&job->arena, spec->containers[i].name),
                                .limit_bytes = spec->containers[i].resources.disk_limit_bytes};
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == RUNTIME_VOLUME_EMPTY_DIR)
            parts[count++] =
                (struct evict_part){.name = arena_text(&job->arena, spec->volumes[i].name),
                                    .is_volume = true,
                                    .limit_bytes = spec->volumes[i].size_limit_bytes};
    job->pods[job->pods_count++] =
        (struct evict_pod){.id = arena_text(&job->arena, spec->id),
                           .parts = parts,
                           .parts_count = count,
                           .request_bytes = requests_disk_bytes(spec),
                           .is_terminating = managed_pod_is_terminating(pod)};
}

/* Posts `job` again to measure disk usage: of all pods if `all` is set, otherwise only of pods with
 * limits. */
static void measure(struct eviction_job *job, bool all)
{
    struct runtime *runtime = job->runtime;
    struct managed_pod *pod;
    job->pods = ARENA_NEW_ARRAY(&job->arena, struct evict_pod, runtime->pods_count);
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        if (pod->stage != POD_REST && (all || has_limits(pod)))
            add_pod(job, pod);
    job->pods_begun_count = runtime->pods_begun_count;
    job->job = (struct worker_job){.run = run_measure, .done = measured};
    worker_post(&runtime->background, &job->job);
}

static void report_pressure(struct runtime *runtime, const struct evict_disk *disk, bool is_low)
{
    struct eviction *eviction = &runtime->eviction;
    char reason[160];
    eviction->enough_count = is_low ? 0 : eviction->enough_count + 1;
    if (is_low == eviction->is_low || (!is_low && eviction->enough_count < ENOUGH_COUNT))
        return;
    eviction->is_low = is_low;
    eviction->pressures_count += is_low;
    const uint64_t reserve_bytes = space_level_bytes(disk->total_bytes, SPACE_PODS);
    if (disk->free_bytes < reserve_bytes)
        TEXT_FORMAT(reason, "disk is almost full: %s has less than its reserve of %llu MiB free",
                    runtime->data_dir, (unsigned long long)((reserve_bytes + (1 << 19)) >> 20));
    else
        TEXT_FORMAT(reason, "disk is running out of inodes in %s", runtime->data_dir);
    if (runtime->callbacks.on_disk_low != NULL)
        runtime->callbacks.on_disk_low(runtime->callbacks.user, is_low ? reason : NULL);
}

/* Returns true if a pod may have exceeded its limit since the last measurement. */
static bool is_outdated(const struct runtime *runtime, uint64_t used_bytes)
{
    const struct eviction *eviction = &runtime->eviction;
    if (eviction->measured_at_ms == 0 || eviction->pods_begun_count != runtime->pods_begun_count)
        return true;
    if (used_bytes > eviction->measured_used_bytes &&
        used_bytes - eviction->measured_used_bytes > eviction->spare_bytes / 2)
        return true;
    return used_bytes != eviction->measured_used_bytes &&
           uv_now(runtime->loop) - eviction->measured_at_ms >= MEASURE_MS_MAX;
}

static bool any_limits(struct runtime *runtime)
{
    struct managed_pod *pod;
    RB_FOREACH (pod, pod_tree, &runtime->pods)
        if (pod->stage != POD_REST && has_limits(pod))
            return true;
    return false;
}

static void checked(struct worker_job *worker_job, bool closing)
{
    struct eviction_job *job = WORKER_JOB_OWNER(worker_job, struct eviction_job);
    struct runtime *runtime = job->runtime;
    if (closing) {
        job_free(job);
        return;
    }
    log_history_trim(runtime, &job->disk, job->has_log_disk ? &job->log_disk : NULL);
    bool is_low = !job->failed && evict_is_low(&job->disk);
    if (!job->failed)
        report_pressure(runtime, &job->disk, is_low);
    if (is_low ||
        (!job->failed && is_outdated(runtime, total_used_bytes(job)) && any_limits(runtime)))
        measure(job, is_low);
    else
        finish(job);
}

void eviction_on_timer(void *user)
{
    struct runtime *runtime = user;
    struct eviction_job *job = MEM_NEW(struct eviction_job);
    *job = (struct eviction_job){.job = {.run = run_check, .done = checked}, .runtime = runtime};
    arena_init(&job->arena, 0);
    runtime->eviction.running = true;
    worker_post(&runtime->background, &job->job);
}
