/* Indexes the archives, and deletes them by age and size. */
#include "src/node/runtime/logs/log_history.h"

#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/space.h"
#include "runtime/log.h"
#include "src/node/runtime/lifecycle/finished_pods.h"

/* An archive has at least two directories and two files. */
#define ARCHIVE_FILES_MIN 4

struct total {
    uint64_t size_bytes, count;
};

/* The archives of one namespace. Never empty. */
struct share {
    LIST_ENTRY(share) link;
    struct log_archives archives; /* Oldest first. */
    struct total totals[LOG_ROOT_ANY + 1];
};

struct log_history {
    LIST_HEAD(, share) shares;
    struct total totals[LOG_ROOT_ANY + 1];
    bool is_loaded;
    bool is_disk_low;
    /* Archives that were added while loading. The loader may also find them. */
    struct log_archives early;
};

struct history_job {
    struct worker_job job;
    struct runtime *runtime;
    struct log_archives archives;
};

static struct history_job *job_new(struct runtime *runtime, struct worker_job work)
{
    struct history_job *job = MEM_NEW(struct history_job);
    *job = (struct history_job){.job = work, .runtime = runtime};
    TAILQ_INIT(&job->archives);
    return job;
}

static void job_free(struct worker_job *worker_job, bool closing)
{
    struct history_job *job = WORKER_JOB_OWNER(worker_job, struct history_job);
    log_archives_free(&job->archives);
    mem_free(job);
}

/* ---- The index */

static struct share *find_share(const struct log_history *history, const char *namespace_name)
{
    struct share *share = NULL;
    LIST_FOREACH (share, &history->shares, link)
        if (string_equal(TAILQ_FIRST(&share->archives)->source.namespace_name, namespace_name))
            break;
    return share;
}

static void totals_add(struct total *totals, const struct log_archive *archive)
{
    totals[archive->root].size_bytes += archive->size_bytes;
    totals[archive->root].count++;
    totals[LOG_ROOT_ANY].size_bytes += archive->size_bytes;
    totals[LOG_ROOT_ANY].count++;
}

static void totals_subtract(struct total *totals, const struct log_archive *archive)
{
    totals[archive->root].size_bytes -= archive->size_bytes;
    totals[archive->root].count--;
    totals[LOG_ROOT_ANY].size_bytes -= archive->size_bytes;
    totals[LOG_ROOT_ANY].count--;
}

static void insert(struct log_history *history, struct log_archive *archive)
{
    struct share *share = find_share(history, archive->source.namespace_name);
    if (share == NULL) {
        share = MEM_NEW(struct share);
        TAILQ_INIT(&share->archives);
        LIST_INSERT_HEAD(&history->shares, share, link);
    }
    TAILQ_INSERT_TAIL(&share->archives, archive, link);
    totals_add(share->totals, archive);
    totals_add(history->totals, archive);
}

/* Moves a namespace's oldest archive in `root`, which must exist, to `removed`. Returns false if
 * that freed `share`. */
static bool remove_oldest(struct log_history *history, struct share *share, enum log_root root,
                          struct log_archives *removed)
{
    struct log_archive *archive = TAILQ_FIRST(&share->archives);
    while (root != LOG_ROOT_ANY && archive->root != root)
        archive = TAILQ_NEXT(archive, link);
    TAILQ_REMOVE(&share->archives, archive, link);
    TAILQ_INSERT_TAIL(removed, archive, link);
    totals_subtract(share->totals, archive);
    totals_subtract(history->totals, archive);
    if (!TAILQ_EMPTY(&share->archives))
        return true;
    LIST_REMOVE(share, link);
    mem_free(share);
    return false;
}

const struct log_archive *log_history_find(const struct runtime *runtime,
                                           const char *namespace_name, const char *id)
{
    struct share *share = find_share(runtime->log_history, namespace_name);
    struct log_archive *archive = NULL;
    if (share != NULL)
        TAILQ_FOREACH_REVERSE(archive, &share->archives, log_archives, link)
    if (string_equal(archive->source.archive, id))
        break;
    return archive;
}

bool log_history_is_empty(const struct runtime *runtime)
{
    return LIST_EMPTY(&runtime->log_history->shares);
}

struct log_usage runtime_log_usage(const struct runtime *runtime)
{
    const struct total *total = &runtime->log_history->totals[LOG_ROOT_ANY];
    return (struct log_usage){.archives_count = total->count,
                              .archives_max = LOG_ARCHIVES_MAX,
                              .size_bytes = total->size_bytes,
                              .budget_bytes = runtime->log_budget_bytes,
                              .throttles_count = runtime->log_throttles_count};
}

bool runtime_log_disk_is_low(const struct runtime *runtime)
{
    return runtime->log_history->is_disk_low;
}

/* ---- Retention */

static void run_delete(struct worker_job *worker_job)
{
    struct history_job *job = WORKER_JOB_OWNER(worker_job, struct history_job);
    const struct log_archive *archive = NULL;
    TAILQ_FOREACH (archive, &job->archives, link)
        log_archive_delete(archive);
}

static bool has_expired(const struct runtime *runtime, const struct share *share, wall_ms_t now_ms)
{
    wall_ms_t archived_ms = TAILQ_FIRST(&share->archives)->source.archived_wall_ms;
    return archived_ms <= now_ms && now_ms - archived_ms >= runtime->log_retention_ms;
}

static struct share *largest_share(const struct log_history *history, enum log_root root,
                                   bool by_count)
{
    struct share *share = NULL, *largest = LIST_FIRST(&history->shares);
    LIST_FOREACH (share, &history->shares, link)
        if (by_count ? share->totals[root].count > largest->totals[root].count
                     : share->totals[root].size_bytes > largest->totals[root].size_bytes)
            largest = share;
    return largest;
}

/* Deletes the expired archives, and then others in `root` until both limits hold for it. Each
 * deletion affects the namespace that uses the most, so a namespace within an equal share loses
 * nothing. */
static void enforce(struct runtime *runtime, enum log_root root, uint64_t bytes_max,
                    uint64_t count_max)
{
    struct log_history *history = runtime->log_history;
    const struct total *total = &history->totals[root];
    struct history_job *job =
        job_new(runtime, (struct worker_job){.run = run_delete, .done = job_free});
    struct share *share = NULL, *next = NULL;
    wall_ms_t now_ms = wall_now_ms();
    LIST_FOREACH_SAFE(share, &history->shares, link, next)
    {
        while (has_expired(runtime, share, now_ms) &&
               remove_oldest(history, share, LOG_ROOT_ANY, &job->archives))
            continue;
    }
    while (total->size_bytes > bytes_max || total->count > count_max)
        (void)remove_oldest(history, largest_share(history, root, total->count > count_max), root,
                            &job->archives);
    if (TAILQ_EMPTY(&job->archives))
        mem_free(job);
    else
        worker_post(&runtime->background, &job->job);
}

/* Returns how much of `used` may remain if `free` must reach `wanted`. One unit of `used` occupies
 * `weight` units of the disk. Archives keep `kept` of a full disk, so that a pod that fills it
 * cannot erase them all. */
static uint64_t allowance(uint64_t used, uint64_t weight, uint64_t free, uint64_t wanted,
                          uint64_t kept)
{
    uint64_t excess = free < wanted ? (wanted - free + weight - 1) / weight : 0;
    kept /= weight;
    return used >= excess + kept ? used - excess : kept;
}

static void trim(struct runtime *runtime, enum log_root root, const struct evict_disk *disk)
{
    const struct total *total = &runtime->log_history->totals[root];
    enforce(runtime, root,
            allowance(total->size_bytes, 1, disk->free_bytes,
                      space_level_bytes(disk->total_bytes, SPACE_COPIES),
                      space_level_bytes(disk->total_bytes, SPACE_LAST)),
            allowance(total->count, ARCHIVE_FILES_MIN, disk->free_files,
                      space_level_files(disk->total_files, SPACE_PODS),
                      space_level_files(disk->total_files, SPACE_LAST)));
}

void log_history_trim(struct runtime *runtime, const struct evict_disk *data_disk,
                      const struct evict_disk *log_disk)
{
    runtime->log_history->is_disk_low = log_disk != NULL && evict_is_low(log_disk);
    trim(runtime, log_disk != NULL ? LOG_ROOT_DATA_DIR : LOG_ROOT_ANY, data_disk);
    if (log_disk != NULL)
        trim(runtime, LOG_ROOT_LOG_DIR, log_disk);
}

void log_history_add(struct runtime *runtime, struct log_archives *archives)
{
    struct log_history *history = runtime->log_history;
    struct log_archive *archive = NULL;
    if (!history->is_loaded) {
        TAILQ_CONCAT(&history->early, archives, link);
        return;
    }
    while ((archive = TAILQ_FIRST(archives)) != NULL) {
        TAILQ_REMOVE(archives, archive, link);
        insert(history, archive);
    }
    enforce(runtime, LOG_ROOT_ANY, runtime->log_budget_bytes, LOG_ARCHIVES_MAX);
    eviction_begin(runtime);
}

/* ---- Opening and closing */

static void run_load(struct worker_job *worker_job)
{
    struct history_job *job = WORKER_JOB_OWNER(worker_job, struct history_job);
    log_archives_load(job->runtime, &job->archives);
}

static void run_nothing(struct worker_job *worker_job)
{
}

static void merge_loaded(struct worker_job *worker_job, bool closing)
{
    struct history_job *job = WORKER_JOB_OWNER(worker_job, struct history_job);
    struct log_history *history = job->runtime->log_history;
    struct log_archive *archive = NULL, *next = NULL;
    if (!closing) {
        history->is_loaded = true;
        log_history_add(job->runtime, &job->archives);
        TAILQ_FOREACH_SAFE(archive, &history->early, link, next)
        {
            if (log_history_find(job->runtime, archive->source.namespace_name,
                                 archive->source.archive) != NULL)
                continue;
            TAILQ_REMOVE(&history->early, archive, link);
            TAILQ_INSERT_TAIL(&job->archives, archive, link);
        }
        log_archives_free(&history->early);
        log_history_add(job->runtime, &job->archives);
    }
    job_free(worker_job, closing);
}

/* Passes the job through the queue of the main worker, which creates archives. Every archive that
 * the loader saw has then been reported, so none is added twice. */
static void on_loaded(struct worker_job *worker_job, bool closing)
{
    struct history_job *job = WORKER_JOB_OWNER(worker_job, struct history_job);
    if (closing) {
        job_free(worker_job, closing);
        return;
    }
    job->job = (struct worker_job){.run = run_nothing, .done = merge_loaded};
    worker_post(&job->runtime->worker, &job->job);
}

void log_history_open(struct runtime *runtime)
{
    struct history_job *job =
        job_new(runtime, (struct worker_job){.run = run_load, .done = on_loaded});
    runtime->log_history = MEM_NEW(struct log_history);
    TAILQ_INIT(&runtime->log_history->early);
    worker_post(&runtime->background, &job->job);
}

void log_history_close(struct runtime *runtime)
{
    struct log_history *history = runtime->log_history;
    if (history == NULL)
        return;
    while (!LIST_EMPTY(&history->shares))
        (void)remove_oldest(history, LIST_FIRST(&history->shares), LOG_ROOT_ANY, &history->early);
    log_archives_free(&history->early);
    mem_free(history);
}

/* ---- Listing */

static bool each_pod(struct runtime *runtime, const char *namespace_name, log_source_visit visit,
                     void *context)
{
    struct managed_pod *pod = NULL;
    buf_auto_t names = BUF_INIT;
    struct log_source source;
    RB_FOREACH (pod, pod_tree, &runtime->pods) {
        if (pod->gone || pod->spec.namespace_name == NULL ||
            !string_equal(pod->spec.namespace_name, namespace_name))
            continue;
        log_source_of_pod(pod, &names, &source);
        if (!visit(context, &source))
            break;
    }
    return pod == NULL;
}

/* Reads each pod from disk. The cursor of a retired pod is its ID. */
static bool each_retired(struct runtime *runtime, const char *namespace_name, const char *id,
                         log_source_visit visit, void *context)
{
    buf_auto_t names = BUF_INIT;
    bool continues = true;
    while (continues && (id = retired_next(runtime, namespace_name, id)) != NULL) {
        struct managed_pod *pod = adopt_read_pod(runtime, id, &ERROR_INIT);
        struct log_source source;
        if (pod == NULL)
            continue;
        log_source_of_pod(pod, &names, &source);
        source.cursor = id;
        continues = visit(context, &source);
        managed_pod_free(pod);
    }
    return continues;
}

bool runtime_each_log(struct runtime *runtime, const char *namespace_name, const char *after,
                      log_source_visit visit, void *context)
{
    struct share *share = find_share(runtime->log_history, namespace_name);
    if (!runtime->log_history->is_loaded)
        return false;
    if (after == NULL && !each_pod(runtime, namespace_name, visit, context))
        return true;
    if (after == NULL || strlen(after) == RUNTIME_POD_ID_CHARS) {
        if (!each_retired(runtime, namespace_name, string_or_empty(after), visit, context))
            return true;
        after = NULL;
    }
    if (share == NULL)
        return true;
    const struct log_archive *archive = after == NULL
                                            ? TAILQ_LAST(&share->archives, log_archives)
                                            : log_history_find(runtime, namespace_name, after);
    if (after != NULL && archive != NULL)
        archive = TAILQ_PREV(archive, log_archives, link);
    while (archive != NULL && visit(context, &archive->source))
        archive = TAILQ_PREV(archive, log_archives, link);
    return true;
}
