/* Alternates between scanning the cluster for images to prefetch, and running one job at a time
 * that fetches, removes or adopts an image. */
#include "src/agent/images/prefetch_loop.h"

#include <string.h>

#include "base/array.h"
#include "base/backoff.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/space.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/prefetch_image_list.h"
#include "src/agent/images/pulls.h"

/* The timer's interval during a scan or a job, and otherwise. */
#define BUSY_MS 100
#define IDLE_MS 1000
/* The pause after a scan is PAUSE_FACTOR times its duration, within these limits. */
#define PAUSE_FACTOR 5
#define PAUSE_MS_MIN 3000
#define PAUSE_MS_MAX 120000
/* Backoff for an image that failed or was removed to make room. */
#define RETRY_FIRST_MS 10000
#define RETRY_MS_MAX   3600000

enum job_kind { JOB_NONE, JOB_FETCH, JOB_REMOVE, JOB_ADOPT };

/* The job's thread owns `failed` and `error`. */
struct prefetch_job {
    enum job_kind kind;
    char manifest_digest[IMAGE_DIGEST_BYTES_MAX]; /* The image to remove or adopt. */
    struct prefetch_image image;                  /* A copy of the image to fetch. */
    struct fetch_request request;
    struct image_progress progress;
    struct peers_progress peer_progress;
    bool failed;
    struct error error;
};

struct prefetch {
    struct agent *agent;
    uv_timer_t timer;
    struct prefetch_list list;
    bool is_scanning, has_scanned;
    boot_ms_t scan_boot_ms; /* When the current scan began, or when the next one is due. */
    struct prefetch_job job;
    boot_ms_t next_job_boot_ms;
    struct api_prefetch stats;
};

/* ---- Disk space */

struct free_space {
    uint64_t budget_bytes;
    uint64_t spare_bytes, spare_files; /* The free space and inodes beyond SPACE_PREFETCH. */
    bool is_low;
};

static uint64_t surplus(uint64_t amount, uint64_t reserved)
{
    return amount > reserved ? amount - reserved : 0;
}

/* A disk that cannot be measured has no space. */
static struct free_space measure_disk(const struct agent_options *options)
{
    struct space info;
    if (space_of_path(options->data_dir, &info) != 0)
        return (struct free_space){.is_low = true};
    /* A file system that allocates inodes on demand reports none. */
    uint64_t free_files = info.total_files > 0 ? info.free_files : UINT32_MAX;
    uint64_t spare_bytes = space_available_bytes(&info, SPACE_PREFETCH);
    return (struct free_space){
        .budget_bytes =
            options->prefetch_bytes + info.total_bytes / 100 * options->prefetch_percent,
        .spare_bytes = spare_bytes,
        /* Each file takes a block, however small it is. */
        .spare_files =
            min_u64(surplus(free_files, space_level_files(info.total_files, SPACE_PREFETCH)),
                    spare_bytes / info.block_bytes),
        .is_low =
            !space_keeps_bytes(&info, SPACE_AMPLE, 0) || !space_keeps_files(&info, SPACE_AMPLE),
    };
}

/* ---- The job */

/* Runs at the priority of other pulls, because they wait for the layers and locks that it holds. */
static void run(void *context)
{
    struct prefetch *prefetch = context;
    struct prefetch_job *job = &prefetch->job;
    struct image_store *store = prefetch->agent->image_store;
    int result = 0;
    if (job->kind == JOB_FETCH) {
        result = fetch_image(prefetch->agent, &job->request, &job->progress, &job->peer_progress,
                             &job->error);
    } else if (job->kind == JOB_REMOVE) {
        result = image_store_remove_prefetched(store, job->manifest_digest, &job->error);
    } else {
        result = image_store_adopt_prefetched(store, job->manifest_digest, &job->error);
    }
    job->failed = result < 0;
}

static void back_off(struct prefetch_image *image)
{
    image->retry_boot_ms =
        agent_now().boot_ms + backoff_ms(++image->attempts_count, RETRY_FIRST_MS, RETRY_MS_MAX);
}

/* Delays the next attempt, in case the image is still missing. If it did not fit, estimates its
 * size instead, so that it is not downloaded again until there is more room. */
static void note_attempt(const struct prefetch_job *job, struct prefetch_image *image)
{
    if (!job->failed || job->error.code != ERROR_NO_SPACE) {
        back_off(image);
        return;
    }
    /* A layer is stored twice, and is rarely smaller once it is unpacked. */
    uint64_t least_bytes = 2 * atomic_load(&job->progress.total_bytes);
    uint64_t room_bytes = job->request.prefetch.bytes_max;
    image->size_bytes = least_bytes > room_bytes ? least_bytes : room_bytes + room_bytes / 2 + 1;
}

static void finish_fetch(struct prefetch *prefetch)
{
    const struct prefetch_job *job = &prefetch->job;
    if (job->failed)
        agent_warn("cannot prefetch image \"%s\": %s", job->image.name, job->error.message);
    else
        agent_log("prefetched image \"%s\"", job->image.name);
    prefetch->stats.fetches_count += !job->failed;
    prefetch->stats.failures_count += job->failed;
    for (size_t i = 0; i < prefetch->list.count; i++) {
        struct prefetch_image *image = &prefetch->list.images[i];
        if (image->tenant == job->image.tenant && string_equal(image->name, job->image.name) &&
            string_equal(image->digest, job->image.digest))
            note_attempt(job, image);
    }
    if (job->failed && !prefetch->agent->closing)
        pulls_clean(prefetch->agent);
}

static void job_clear(struct prefetch_job *job)
{
    mem_free(job->image.name);
    mem_free(job->image.secrets);
    mem_free(job->image.workload_key);
    *job = (struct prefetch_job){.kind = JOB_NONE, .error = ERROR_INIT};
}

static void review(struct prefetch *prefetch);

static void on_ended(void *context)
{
    struct prefetch *prefetch = context;
    struct prefetch_job *job = &prefetch->job;
    if (job->kind == JOB_FETCH) {
        finish_fetch(prefetch);
    } else if (job->failed) {
        agent_warn("cannot update the prefetched images: %s", job->error.message);
        prefetch->next_job_boot_ms = agent_now().boot_ms + RETRY_FIRST_MS;
    }
    job_clear(job);
    if (!prefetch->agent->closing)
        review(prefetch);
}

static void start(struct prefetch *prefetch, enum job_kind kind, const char *manifest_digest)
{
    prefetch->job.kind = kind;
    memcpy(prefetch->job.manifest_digest, manifest_digest, strlen(manifest_digest) + 1);
    if (!jobs_start(prefetch->agent->jobs, run, on_ended, prefetch))
        job_clear(&prefetch->job);
}

static void start_fetch(struct prefetch *prefetch, const struct prefetch_image *image,
                        struct image_prefetch room)
{
    struct prefetch_job *job = &prefetch->job;
    job->image = *image;
    job->image.name = mem_strdup(image->name);
    job->image.secrets = mem_strdup(image->secrets);
    job->image.workload_key = mem_strdup(image->workload_key);
    prefetch_image_request(prefetch->agent, &job->image, &job->request);
    job->request.prefetch = room;
    start(prefetch, JOB_FETCH, "");
}

static void start_removal(struct prefetch *prefetch, const char *manifest_digest)
{
    /* Several namespaces may want the image. */
    for (size_t i = 0; i < prefetch->list.count; i++)
        if (string_equal(prefetch->list.images[i].manifest_digest, manifest_digest))
            back_off(&prefetch->list.images[i]);
    start(prefetch, JOB_REMOVE, manifest_digest);
}

/* ---- Choosing a job */

static bool is_listed(const struct prefetch_list *list, const char *manifest_digest)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->images[i].state == PREFETCH_STORED &&
            string_equal(list->images[i].manifest_digest, manifest_digest))
            return true;
    return false;
}

/* Adopts a prefetched image that a pod uses now, or removes one that no pod would use. */
static void settle_stored(struct prefetch *prefetch, const struct image_strings *digests,
                          bool is_exceeded)
{
    for (size_t i = 0; i < digests->count && prefetch->job.kind == JOB_NONE; i++) {
        struct image_reference reference = {.name = ""};
        struct image_known known;
        ARRAY_COPY(reference.digest, digests->items[i]);
        if (is_listed(&prefetch->list, reference.digest) ||
            !image_store_has(prefetch->agent->image_store, &reference, &known))
            continue;
        if (known.pins_count > 0)
            start(prefetch, JOB_ADOPT, reference.digest);
        else if (prefetch->has_scanned || is_exceeded)
            start(prefetch, JOB_REMOVE, reference.digest);
    }
}

static void follow_plan(struct prefetch *prefetch, const struct free_space *disk,
                        struct prefetch_space space)
{
    struct agent *agent = prefetch->agent;
    const struct prefetch_step step =
        prefetch_plan(prefetch->list.images, prefetch->list.count, space, agent_now().boot_ms);
    if (step.remove != NULL)
        start_removal(prefetch, step.remove->manifest_digest);
    /* Pods that wait for an image come first. */
    else if (step.fetch != NULL && disk->budget_bytes > 0 && disk->spare_files > 0 &&
             !pulls_are_running(agent) && prefetch_image_has_workload(agent, step.fetch))
        start_fetch(
            prefetch, step.fetch,
            (struct image_prefetch){.bytes_max = space.room_bytes > 0 ? space.room_bytes : 1,
                                    .files_max = saturate_u32(disk->spare_files)});
}

/* Updates the statistics, and starts the next job if there is none. */
static void review(struct prefetch *prefetch)
{
    struct api_prefetch *stats = &prefetch->stats;
    struct image_strings digests;
    const struct free_space disk = measure_disk(prefetch->agent->options);
    stats->budget_bytes = disk.budget_bytes;
    stats->used_bytes = image_store_list_prefetched(prefetch->agent->image_store, &digests);
    stats->stored_count = digests.count;
    stats->missing_count = 0;
    for (size_t i = 0; i < prefetch->list.count; i++) {
        struct prefetch_image *image = &prefetch->list.images[i];
        prefetch_image_refresh(prefetch->agent, image);
        stats->missing_count +=
            image->state == PREFETCH_MISSING && image->rank != PREFETCH_RANK_NONE;
    }
    const struct prefetch_space space = {
        .used_bytes = stats->used_bytes,
        .room_bytes = min_u64(surplus(disk.budget_bytes, stats->used_bytes), disk.spare_bytes),
        .is_exceeded = disk.is_low || stats->used_bytes > disk.budget_bytes};
    if (agent_now().boot_ms >= prefetch->next_job_boot_ms) {
        settle_stored(prefetch, &digests, space.is_exceeded);
        if (prefetch->job.kind == JOB_NONE && (space.is_exceeded || stats->missing_count > 0))
            follow_plan(prefetch, &disk, space);
    }
    image_strings_fini(&digests);
}

/* ---- The timer */

/* Continues the scan if one is due. Returns true if it has just ended. */
static bool scan(struct prefetch *prefetch)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (now_boot_ms < prefetch->scan_boot_ms || !core_synced(prefetch->agent->core))
        return false;
    if (!prefetch->is_scanning)
        prefetch->scan_boot_ms = now_boot_ms;
    prefetch->is_scanning = !prefetch_list_scan(prefetch->agent, &prefetch->list);
    if (prefetch->is_scanning)
        return false;
    uint64_t pause_ms = PAUSE_MS_MIN + PAUSE_FACTOR * (now_boot_ms - prefetch->scan_boot_ms);
    prefetch->scan_boot_ms = now_boot_ms + min_u64(pause_ms, PAUSE_MS_MAX);
    prefetch->has_scanned = true;
    return true;
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct prefetch *prefetch = agent->images->prefetch;
    struct prefetch_job *job = &prefetch->job;
    bool is_low = (job->kind == JOB_FETCH || prefetch->stats.stored_count > 0) &&
                  measure_disk(agent->options).is_low;
    if (job->kind == JOB_FETCH && (is_low || !prefetch_image_has_workload(agent, &job->image)))
        atomic_store(&job->progress.cancelled, true);
    if (scan(prefetch) || (is_low && job->kind == JOB_NONE))
        review(prefetch);
    uv_timer_start(timer, on_timer,
                   prefetch->is_scanning || job->kind != JOB_NONE ? BUSY_MS : IDLE_MS, 0);
}

/* ---- The interface */

void prefetch_add_wanted(const struct agent *agent, struct image_strings *digests)
{
    const struct prefetch *prefetch = agent->images->prefetch;
    for (size_t i = 0; prefetch != NULL && i < prefetch->list.count; i++) {
        const struct prefetch_image *image = &prefetch->list.images[i];
        if (image->digest[0] != '\0' && image->rank != PREFETCH_RANK_NONE &&
            prefetch_image_has_workload(agent, image))
            image_strings_add(digests, image->digest);
    }
}

void prefetch_measure(void *context, struct api_prefetch *ret_prefetch)
{
    const struct prefetch *prefetch = ((const struct agent *)context)->images->prefetch;
    *ret_prefetch = prefetch != NULL ? prefetch->stats : (struct api_prefetch){.used_bytes = 0};
}

void prefetch_open(struct agent *agent)
{
    struct prefetch *prefetch = agent->images->prefetch = MEM_NEW(struct prefetch);
    prefetch->agent = agent;
    agent_timer_init(agent, &prefetch->timer);
    uv_timer_start(&prefetch->timer, on_timer, IDLE_MS, 0);
}

void prefetch_close(struct agent *agent)
{
    struct prefetch *prefetch = agent->images->prefetch;
    if (prefetch == NULL)
        return;
    uv_timer_stop(&prefetch->timer);
    atomic_store(&prefetch->job.progress.cancelled, true);
    while (prefetch->job.kind != JOB_NONE)
        uv_run(agent->loop, UV_RUN_ONCE);
    prefetch_list_fini(&prefetch->list);
}
