/* Runs each image pull in its own low-priority thread, so that neither TLS nor unpacking delays the
 * event loop. Pods that need the same image share a pull. A pull is canceled when it has no
 * waiters, except for the download of a source that a workload still names. */
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/share.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "image/namespace.h"
#include "image/repair.h"
#include "model/encoding/json_field.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/fetch.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/pulls.h"
#include "src/agent/images/sources/copies.h"
#include "src/agent/images/sources/receive.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/pod_table.h"

/* Interval between progress reports. Each report is gossiped to every node. */
#define TICK_MS 2000
/* Kubernetes' backoff after a failed pull. */
#define PAUSE_FIRST_MS 10000
#define PAUSE_MAX_MS   300000
/* Initial backoff for pulls from peers; short, because a new node may not know all peers yet. */
#define PAUSE_PEERS_MS      1000
#define URL_SHOWN_BYTES_MAX 160
/* A download without waiters is given up after this many attempts, which take 15 minutes. */
#define UNATTENDED_FAILURES_MAX 8

enum pull_state {
    PULL_QUEUED,
    PULL_RUNNING, /* A job is running. */
    PULL_FAILED,  /* The pull failed and is queued again at `next_boot_ms`. */
    PULL_DONE,    /* Kept until the waiting pods have started. */
};

struct pull {
    TAILQ_ENTRY(pull) entry; /* In request order. */
    LIST_ENTRY(pull) in_running;
    struct pulls *pulls;
    /* The namespaces that have asked for the image, with "" for the cluster. The pull starts as
     * soon as the share of any of them allows it, and then counts toward that one: `tenant`. */
    struct image_strings namespaces;
    uint64_t tenant;
    char *image, *secrets, *source;
    struct fetch_request request; /* Points to those strings. */
    struct buf subject;           /* Names the image or the source in messages. */
    /* `kept` means that this node replicates the image, which counts as one waiter. */
    bool kept, still_kept;
    enum pull_state state;
    size_t pods_count; /* Number of waiters. */
    struct image_progress progress;
    /* Progress of the transfer, including the peer that is sending. */
    struct peers_progress peer_progress;
    bool succeeded; /* The running job owns this field and `error`. */
    struct error error;
    unsigned int failures_count;
    boot_ms_t failed_boot_ms, next_boot_ms;
};

TAILQ_HEAD(pulls_list, pull);

struct pulls {
    struct agent *agent;
    struct pulls_list list;
    LIST_HEAD(, pull) running;
    uv_timer_t tick, review;
    size_t handles_count;
    bool cleaning, dirty; /* `dirty` means that another cleanup must follow the current one. */
};

/* ---- The job */

static void run(void *context)
{
    struct pull *pull = context;
    pull->succeeded = fetch_image(pull->pulls->agent, &pull->request, &pull->progress,
                                  &pull->peer_progress, &pull->error) == 0;
}

static void on_ended(void *context);

static void start(struct pull *pull, uint64_t tenant)
{
    pull->error = ERROR_INIT;
    atomic_store(&pull->progress.cancelled, false);
    atomic_store(&pull->progress.total_bytes, 0);
    atomic_store(&pull->progress.done_bytes, 0);
    if (!jobs_start(pull->pulls->agent->jobs, run, on_ended, pull))
        return; /* The pull stays queued and is retried on the next tick. */
    pull->state = PULL_RUNNING;
    pull->tenant = tenant;
    LIST_INSERT_HEAD(&pull->pulls->running, pull, in_running);
}

static bool may_start(const struct pull *pull, uint64_t tenant)
{
    const struct pull *other = NULL;
    struct share_usage share = {0};
    LIST_FOREACH (other, &pull->pulls->running, in_running)
        if ((other->source == NULL) == (pull->source == NULL))
            share_count(&share, other->tenant == tenant);
    return share_allows(pull->source != NULL ? SHARED_SOURCE_DOWNLOADS : SHARED_PULLS, share, 1);
}

static void start_queued(struct pulls *pulls)
{
    struct pull *pull = NULL;
    TAILQ_FOREACH (pull, &pulls->list, entry)
        for (size_t i = 0; i < pull->namespaces.count && pull->state == PULL_QUEUED; i++) {
            const uint64_t tenant = share_tenant(bytes_of_string(pull->namespaces.items[i]));
            if (may_start(pull, tenant))
                start(pull, tenant);
        }
}

bool pulls_is_running(const struct agent *agent, const char *image)
{
    const struct pull *pull = NULL;
    LIST_FOREACH (pull, &agent->images->pulls->running, in_running)
        if (string_equal(pull->image, image))
            return true;
    return false;
}

bool pulls_are_running(const struct agent *agent)
{
    return !LIST_EMPTY(&agent->images->pulls->running);
}

/* ---- Leftovers */

static void clean_in_worker(void *context)
{
    const struct pulls *pulls = context;
    struct error ignored = ERROR_INIT;
    /* Ignore errors; the next cleanup tries again. */
    (void)image_store_clean(pulls->agent->image_store, &ignored);
}

static void clean(struct pulls *pulls);

static void on_cleaned(void *context)
{
    struct pulls *pulls = context;
    pulls->cleaning = false;
    if (pulls->dirty && !pulls->agent->closing)
        clean(pulls);
}

void pulls_clean(struct agent *agent)
{
    clean(agent->images->pulls);
}

static void clean(struct pulls *pulls)
{
    pulls->dirty = pulls->cleaning;
    if (pulls->cleaning)
        return;
    pulls->cleaning = true;
    pool_submit(pulls->agent->loop, POOL_DISK, clean_in_worker, on_cleaned, pulls);
}

/* ---- Waiters */

static void forget(struct pull *pull)
{
    struct pulls *pulls = pull->pulls;
    bool left_something = pull->state != PULL_DONE;
    TAILQ_REMOVE(&pulls->list, pull, entry);
    mem_free(pull->image);
    mem_free(pull->secrets);
    mem_free(pull->source);
    buf_fini(&pull->subject);
    image_strings_fini(&pull->namespaces);
    mem_free(pull);
    if (left_something && !pulls->agent->closing)
        clean(pulls);
    if (TAILQ_EMPTY(&pulls->list))
        uv_timer_stop(&pulls->tick);
}

static void on_tick(uv_timer_t *timer);

/* Leaves out the query of a URL, which may be a signature. */
static void name_subject(struct pull *pull)
{
    json_auto_t *source = pull->source != NULL ? json_loads(pull->source, 0, NULL) : NULL;
    const char *url = field_text(source, "url");
    const struct bytes shown = utf8_prefix(url, min_u64(strcspn(url, "?"), URL_SHOWN_BYTES_MAX));
    if (pull->source != NULL)
        buf_printf(&pull->subject, "source \"%.*s\"", (int)shown.size_bytes, url);
    else
        buf_printf(&pull->subject, "image \"%s\"", pull->image);
}

static struct pull *pull_new(struct pulls *pulls, const struct fetch_request *request)
{
    struct pull *pull = MEM_NEW(struct pull);
    pull->pulls = pulls;
    pull->request = *request;
    pull->request.image = pull->image = mem_strdup(request->image);
    pull->request.secrets = pull->secrets = mem_strdup(request->secrets);
    pull->request.source = pull->source =
        request->source != NULL ? mem_strdup(request->source) : NULL;
    name_subject(pull);
    TAILQ_INSERT_TAIL(&pulls->list, pull, entry);
    if (uv_is_active((uv_handle_t *)&pulls->tick) == 0)
        uv_timer_start(&pulls->tick, on_tick, TICK_MS, TICK_MS);
    return pull;
}

static struct pull *find_or_create(struct pulls *pulls, const char *namespace_name,
                                   const struct fetch_request *request)
{
    struct pull *pull = TAILQ_FIRST(&pulls->list);
    while (pull != NULL && !fetch_request_equal(&pull->request, request))
        pull = TAILQ_NEXT(pull, entry);
    if (pull == NULL)
        pull = pull_new(pulls, request);
    if (!image_strings_contain(&pull->namespaces, namespace_name))
        image_strings_add(&pull->namespaces, namespace_name);
    return pull;
}

struct pull *pulls_hold(struct agent *agent, const char *namespace_name,
                        const struct fetch_request *request)
{
    struct pull *pull = find_or_create(agent->images->pulls, namespace_name, request);
    pull->pods_count++;
    start_queued(agent->images->pulls);
    return pull;
}

static struct pull *pull_of_pod(struct agent *agent, struct agent_pod *pod,
                                const struct fetch_request *request)
{
    for (size_t i = 0; i < pod->pulls_count; i++)
        if (fetch_request_equal(&pod->pulls[i]->request, request))
            return pod->pulls[i];
    MEM_AUTO char *namespace_name = mem_strndup(pod->key, strcspn(pod->key, "/"));
    struct pull *pull = find_or_create(agent->images->pulls, namespace_name, request);
    if (pull->pods_count++ == 0)
        pull->next_boot_ms = 0; /* The pod does not inherit the backoff of earlier ones. */
    pod->pulls = mem_realloc(pod->pulls, pod->pulls_count + 1, sizeof(pod->pulls[0]));
    return pod->pulls[pod->pulls_count++] = pull;
}

static bool is_stored(const struct agent *agent, const char *image)
{
    struct image_reference reference;
    struct image_known known;
    return image_reference_parse(image, &reference, &ERROR_INIT) == 0 &&
           image_store_has_layers(agent->image_store, &reference, &known);
}

/* A source needs its space at once, so it can fail long before the disk counts as full. */
static void note_shortage(const struct pull *pull)
{
    struct images *images = pull->pulls->agent->images;
    const uint64_t missing_bytes =
        pull->source != NULL ? source_missing_bytes(pull->pulls->agent, &pull->progress) : 0;
    images->missing_bytes =
        images->lacks_space ? min_u64(images->missing_bytes, missing_bytes) : missing_bytes;
    images->lacks_space = true;
}

static void fail(struct pull *pull)
{
    const uint64_t first_ms =
        pull->request.loaded.digest[0] != '\0' ? PAUSE_PEERS_MS : PAUSE_FIRST_MS;
    pull->failures_count++;
    pull->state = PULL_FAILED;
    pull->failed_boot_ms = agent_now().boot_ms;
    pull->next_boot_ms =
        pull->failed_boot_ms + backoff_ms(pull->failures_count, first_ms, PAUSE_MAX_MS);
    agent_warn("%s: %s", buf_text(&pull->subject), pull->error.message);
    if (pull->error.code == ERROR_NO_SPACE)
        note_shortage(pull);
}

bool pulls_join(struct agent *agent, struct agent_pod *pod, const struct fetch_request *request)
{
    struct pull *pull = pull_of_pod(agent, pod, request);
    const bool is_missing = !is_stored(agent, request->image);
    if (pull->state == PULL_DONE && is_missing) {
        error_set(&pull->error, ERROR_NOT_FOUND, "it was removed before the pod started");
        fail(pull);
    } else if (pull->state != PULL_RUNNING && pull->source != NULL && !is_missing) {
        pull->state = PULL_DONE; /* A source is never checked for changes. */
    }
    if (pull->state == PULL_QUEUED)
        start_queued(agent->images->pulls);
    return pull->state == PULL_DONE;
}

void pulls_add_sources(const struct agent *agent, struct image_strings *images)
{
    const struct pull *pull = NULL;
    TAILQ_FOREACH (pull, &agent->images->pulls->list, entry)
        if (pull->source != NULL)
            image_strings_add(images, pull->image);
}

static bool outlives_waiters(const struct pull *pull)
{
    const struct agent *agent = pull->pulls->agent;
    char name[MODEL_SOURCE_NAME_BYTES];
    if (pull->source == NULL || agent->closing || pull->state == PULL_DONE ||
        pull->failures_count >= UNATTENDED_FAILURES_MAX ||
        (pull->state == PULL_FAILED && pull->error.code != ERROR_UNAVAILABLE))
        return false;
    source_copy_name(pull->image, name);
    return core_source_is_wanted(agent->core, name, pull->source);
}

static void abandon_pull(struct pull *pull)
{
    if (pull->state == PULL_RUNNING)
        atomic_store(&pull->progress.cancelled, true);
    else
        forget(pull);
}

/* The next tick decides about a source, because this may run during a step of the core. */
void pulls_release(struct pull *pull)
{
    if (--pull->pods_count == 0 && (pull->source == NULL || pull->state == PULL_DONE))
        abandon_pull(pull);
}

static void abandon_unwanted(struct pulls *pulls)
{
    for (struct pull *pull = TAILQ_FIRST(&pulls->list), *next; pull != NULL; pull = next) {
        next = TAILQ_NEXT(pull, entry);
        if (pull->pods_count == 0 && !outlives_waiters(pull))
            abandon_pull(pull);
    }
}

void pulls_leave(struct agent_pod *pod)
{
    for (size_t i = 0; i < pod->pulls_count; i++)
        pulls_release(pod->pulls[i]);
    mem_free(pod->pulls);
    pod->pulls = NULL;
    pod->pulls_count = 0;
}

static bool uses_secret(const struct pull *pull, const char *secret)
{
    size_t size_bytes = strlen(secret);
    for (const char *at = pull->secrets; (at = strstr(at, secret)) != NULL; at++)
        if ((at == pull->secrets || at[-1] == ',') &&
            (at[size_bytes] == ',' || at[size_bytes] == '\0'))
            return true;
    return false;
}

void pulls_secret_changed(struct agent *agent, const char *secret)
{
    struct pull *pull = NULL;
    if (agent->images->pulls == NULL)
        return;
    TAILQ_FOREACH (pull, &agent->images->pulls->list, entry)
        if (pull->state == PULL_FAILED && uses_secret(pull, secret))
            pull->next_boot_ms = 0; /* Queue the pull again on the next tick. */
}

/* ---- Replicas of loaded images */

void pulls_keep_begin(struct agent *agent)
{
    struct pull *pull = NULL;
    TAILQ_FOREACH (pull, &agent->images->pulls->list, entry)
        pull->still_kept = false;
}

void pulls_keep(struct agent *agent, const struct loaded_image *image)
{
    struct fetch_request request = {.loaded = *image, .secrets = ""};
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX];
    request.image = request.loaded.name;
    (void)image_namespace_of(request.image, namespace_name);
    struct pull *pull = find_or_create(agent->images->pulls, namespace_name, &request);
    pull->still_kept = true;
    pull->pods_count += !pull->kept;
    pull->kept = true;
    start_queued(agent->images->pulls);
}

void pulls_keep_end(struct agent *agent)
{
    struct pull *pull = TAILQ_FIRST(&agent->images->pulls->list);
    while (pull != NULL) {
        struct pull *next = TAILQ_NEXT(pull, entry);
        if (pull->kept && !pull->still_kept) {
            pull->kept = false;
            pulls_release(pull);
        }
        pull = next;
    }
}

static void on_review(uv_timer_t *timer)
{
    const struct pulls *pulls = timer->data;
    loaded_reconcile(pulls->agent);
    agent_due(pulls->agent,
              WORK_WAITING_PODS); /* A pod may be waiting for a newly announced image. */
}

void pulls_reconcile_soon(struct agent *agent)
{
    uv_timer_start(&agent->images->pulls->review, on_review, 0, 0);
}

/* ---- Progress messages */

static uint64_t megabytes(uint64_t size_bytes)
{
    return (size_bytes + 999999) / 1000000;
}

/* Formats the sender as ", from m2", or as "" for the registry. */
static void name_sender(const struct pull *pull, char text[static 80])
{
    struct core_member member;
    uint64_t node = atomic_load(&pull->peer_progress.node);
    text[0] = '\0';
    if (atomic_load(&pull->peer_progress.is_limited))
        snprintf(text, 80, ", waiting for the server's rate limit");
    else if (node != 0 && core_member(pull->pulls->agent->core, node, &member))
        snprintf(text, 80, ", from %.*s", BYTES_ARGS(member.record->name));
}

static const char *reason_of(const struct pull *pull)
{
    if (pull->state != PULL_FAILED)
        return pull->source != NULL ? "ContainerCreating" : "Pulling";
    if (pull->source != NULL) /* CreateContainerError moves the pod to another node. */
        return pull->error.code == ERROR_NO_SPACE ? "CreateContainerError" : "FailedMount";
    return agent_now().boot_ms - pull->failed_boot_ms < TICK_MS ? "ErrImagePull"
                                                                : "ImagePullBackOff";
}

static void describe(const struct pull *pull, struct pulls_wait *wait)
{
    char sender[80];
    name_sender(pull, sender);
    uint64_t total_bytes = atomic_load(&pull->progress.total_bytes);
    uint64_t done_bytes = atomic_load(&pull->progress.done_bytes);
    const char *subject = buf_text(&pull->subject);
    TEXT_COPY(wait->reason, reason_of(pull));
    /* The error may come from a worker, which is not trusted to name any other cause. */
    const enum cause cause = pull->state == PULL_FAILED ? pull->error.cause : CAUSE_NONE;
    wait->cause =
        cause == CAUSE_IMAGE_NOT_FOUND || cause == CAUSE_IMAGE_ACCESS ? cause : CAUSE_NONE;
    if (pull->state == PULL_FAILED)
        TEXT_FORMAT(wait->message, "%s: %s", subject, pull->error.message);
    else if (pull->state == PULL_QUEUED)
        TEXT_FORMAT(wait->message, "%s: waiting for other pulls to finish", subject);
    else if (total_bytes == 0)
        TEXT_FORMAT(wait->message, "%s: resolving%s", subject, pull->source != NULL ? sender : "");
    else
        TEXT_FORMAT(wait->message, "%s: %llu of %llu MB%s", subject,
                    (unsigned long long)megabytes(min_u64(done_bytes, total_bytes)),
                    (unsigned long long)megabytes(total_bytes), sender);
}

void pulls_get_state(const struct pull *pull, struct api_pull *ret_state)
{
    *ret_state = (struct api_pull){
        .done_bytes = atomic_load(&pull->progress.done_bytes),
        .total_bytes = atomic_load(&pull->progress.total_bytes),
        .ended = pull->state == PULL_DONE || pull->state == PULL_FAILED,
        .error = pull->state == PULL_FAILED ? &pull->error : NULL,
    };
}

void pulls_describe(const struct agent_pod *pod, struct pulls_wait *wait)
{
    const struct pull *first = NULL;
    for (size_t i = 0; i < pod->pulls_count; i++) {
        const struct pull *pull = pod->pulls[i];
        if (pull->state != PULL_DONE && (first == NULL || pull->state == PULL_FAILED))
            first = pull;
    }
    if (first != NULL)
        describe(first, wait);
}

/* ---- On the event loop */

static void finish(struct pull *pull)
{
    LIST_REMOVE(pull, in_running);
    /* The replicated image is now stored, so stop counting it as a waiter. */
    if (pull->succeeded && pull->kept) {
        pull->kept = false;
        pull->pods_count--;
    }
    if (pull->pods_count == 0 && (pull->succeeded || atomic_load(&pull->progress.cancelled))) {
        pull->state = pull->succeeded ? PULL_DONE : PULL_FAILED;
        forget(pull);
    } else if (pull->succeeded) {
        pull->state = PULL_DONE;
        agent_log("pulled %s", buf_text(&pull->subject));
    } else if (atomic_load(&pull->progress.cancelled)) {
        pull->state = PULL_QUEUED; /* The image was requested again after the cancellation. */
    } else {
        fail(pull);
    }
}

static void on_ended(void *context)
{
    struct pull *pull = context;
    struct pulls *pulls = pull->pulls;
    finish(pull);
    if (pulls->agent->closing)
        return;
    start_queued(pulls);
    agent_due(pulls->agent, WORK_WAITING_PODS);
}

static void on_tick(uv_timer_t *timer)
{
    struct pulls *pulls = timer->data;
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    struct pull *pull = NULL;
    abandon_unwanted(pulls);
    TAILQ_FOREACH (pull, &pulls->list, entry)
        if (pull->state == PULL_FAILED && now_boot_ms >= pull->next_boot_ms)
            pull->state = PULL_QUEUED;
    start_queued(pulls);
    agent_due(pulls->agent, WORK_PULL_PROGRESS);
}

void pulls_open(struct agent *agent)
{
    struct pulls *pulls = MEM_NEW(struct pulls);
    pulls->agent = agent;
    TAILQ_INIT(&pulls->list);
    loop_timer_init(agent, &pulls->tick, pulls);
    loop_timer_init(agent, &pulls->review, pulls);
    pulls->handles_count = 2;
    agent->images->pulls = pulls;
}

static void on_closed(uv_handle_t *handle)
{
    struct pulls *pulls = handle->data;
    if (--pulls->handles_count == 0)
        mem_free(pulls);
}

void pulls_close(struct agent *agent)
{
    struct pulls *pulls = agent->images->pulls;
    struct pull *pull = NULL;
    if (pulls == NULL)
        return;
    pulls_keep_begin(agent);
    pulls_keep_end(agent);
    abandon_unwanted(pulls);
    TAILQ_FOREACH (pull, &pulls->list, entry)
        ASSERT(pull->pods_count == 0 && atomic_load(&pull->progress.cancelled));
    while (!LIST_EMPTY(&pulls->running) || pulls->cleaning)
        uv_run(agent->loop, UV_RUN_ONCE);
    ASSERT(TAILQ_EMPTY(&pulls->list));
    agent->images->pulls = NULL;
    uv_close((uv_handle_t *)&pulls->tick, on_closed);
    uv_close((uv_handle_t *)&pulls->review, on_closed);
}
