/* Reports whether a model is in use. It also fetches the files of a pod with devices, or of an
 * update, in advance, so that no GPU is idle during a download. */
#include "src/agent/pods/model_use_and_early_download.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "runtime/traffic.h"
#include "shoal/autoscaling.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/pulls.h"
#include "src/agent/pods/pod_images.h"
#include "src/agent/pods/pods_internal.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/step.h"

/* The interval while no pod is watched. */
#define UNWATCHED_MS 1000
/* The interval at the start of a drain, because requests may be waiting for the pod's devices. */
#define DRAINING_MS 25
/* A failure stays visible for this much of the next attempt, so that its alert does not flap. */
#define FAILURE_SHOWN_MS 60000

/* The pulls for a pod that has not started, or for the replacement of one that has. */
struct pod_fetch {
    LIST_ENTRY(pod_fetch) link;
    uint8_t watched_uid[16];
    uint64_t update_hash;    /* 0 for the pod's own files. */
    struct podspec *podspec; /* NULL if the template is invalid. */
    struct agent_pod pod;    /* It is in no table, and has only a namespace and pulls. */
    struct pulls_wait failure;
    boot_ms_t failure_until_boot_ms;
    bool is_watched;
};

struct watch_pass {
    struct agent *agent;
    struct pod_use *uses;
    size_t count, capacity;
};

static struct pod_fetch *fetch_find(struct agent *agent, const uint8_t uid[static 16],
                                    uint64_t update_hash)
{
    struct pod_fetch *fetch = NULL;
    LIST_FOREACH (fetch, &agent->pods->fetches, link)
        if (fetch->update_hash == update_hash && memcmp(fetch->watched_uid, uid, 16) == 0)
            break;
    return fetch;
}

static struct pod_fetch *fetch_add(struct agent *agent, const uint8_t uid[static 16],
                                   uint64_t update_hash, struct bytes workload)
{
    struct pod_fetch *fetch = MEM_NEW(struct pod_fetch);
    ARRAY_COPY(fetch->watched_uid, uid);
    fetch->update_hash = update_hash;
    if (workload.size_bytes > 0)
        fetch->podspec = podspec_new(workload, &ERROR_INIT);
    if (fetch->podspec != NULL)
        fetch->pod.key = mem_strdup(fetch->podspec->spec.namespace_name);
    LIST_INSERT_HEAD(&agent->pods->fetches, fetch, link);
    return fetch;
}

/* A pod that only has to check its tag would otherwise give up its devices on every attempt. */
static void fetch_advance(struct agent *agent, struct pod_fetch *fetch, struct pod_use *use)
{
    struct pulls_wait wait;
    fetch->is_watched = true;
    if (fetch->podspec == NULL ||
        pod_images_fetch(agent, &fetch->pod, fetch->podspec, use->needs_files, &wait))
        return;
    if (wait.reason[0] == '\0')
        pulls_describe(&fetch->pod, &wait);
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (wait.reason[0] != '\0' && !STRING_IS_ONE_OF(wait.reason, "Pulling", "ContainerCreating")) {
        fetch->failure = wait;
        fetch->failure_until_boot_ms = now_boot_ms + FAILURE_SHOWN_MS;
    }
    const bool has_failed = now_boot_ms < fetch->failure_until_boot_ms;
    if (has_failed)
        wait = fetch->failure;
    TEXT_FORMAT(use->reason, "%.63s", wait.reason[0] != '\0' ? wait.reason : "ContainerCreating");
    static const char failed[] = "the last download failed: ";
    use->has_failed = has_failed;
    use->cause = wait.cause;
    TEXT_FORMAT(use->missing, "%s%.*s", has_failed ? failed : "",
                (int)(sizeof(use->missing) - sizeof(failed)),
                wait.message[0] != '\0' ? wait.message : "the download is queued");
}

/* Frees the fetches that were not advanced since the last call. */
static void fetches_sweep(struct agent *agent)
{
    for (struct pod_fetch *fetch = LIST_FIRST(&agent->pods->fetches), *next; fetch != NULL;
         fetch = next) {
        next = LIST_NEXT(fetch, link);
        if (fetch->is_watched) {
            fetch->is_watched = false;
            continue;
        }
        LIST_REMOVE(fetch, link);
        pulls_leave(&fetch->pod);
        if (fetch->podspec != NULL)
            podspec_free(fetch->podspec);
        mem_free(fetch->pod.key);
        mem_free(fetch);
    }
}

static void measure_watched(void *context, const struct pod_watch *watch)
{
    struct watch_pass *pass = context;
    struct runtime_traffic traffic = {.is_busy = false};
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(watch->pod_uid, id);
    if (watch->needs_traffic)
        traffic = runtime_pod_traffic(pass->agent->runtime, id, watch->silence_ms);
    if (fetch_find(pass->agent, watch->pod_uid, watch->update_hash) == NULL) {
        if (watch->needs_files)
            return; /* Its EFFECT_POD_FETCH is still queued. */
        const struct store_object *workload = core_get(pass->agent->core, watch->workload_key);
        if (watch->update_hash != 0 && workload != NULL)
            (void)fetch_add(pass->agent, watch->pod_uid, watch->update_hash, workload->body);
    }
    MEM_GROW(pass->uses, pass->count, pass->capacity);
    struct pod_use *use = &pass->uses[pass->count++];
    *use = (struct pod_use){.listens = traffic.listens,
                            .is_busy = traffic.is_busy,
                            .is_draining = watch->is_draining,
                            .needs_files = watch->needs_files,
                            .update_hash = watch->update_hash};
    ARRAY_COPY(use->pod_uid, watch->pod_uid);
}

static void on_watch_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct watch_pass pass = {.agent = agent};
    if (agent->closing || agent->shut_down)
        return;
    core_each_watched_pod(agent->core, measure_watched, &pass);
    for (size_t i = 0; i < pass.count; i++) {
        struct pod_use *use = &pass.uses[i];
        struct pod_fetch *fetch = fetch_find(agent, use->pod_uid, use->update_hash);
        if (fetch != NULL && (use->needs_files || use->update_hash != 0))
            fetch_advance(agent, fetch, use);
        agent_step(agent, &(struct event){.kind = EVENT_POD_USE, .pod_use = use});
    }
    mem_free(pass.uses);
    fetches_sweep(agent);
    if (!uv_is_active((uv_handle_t *)timer)) /* A report may have led to another fetch. */
        uv_timer_start(timer, on_watch_timer, pass.count > 0 ? POD_USE_INTERVAL_MS : UNWATCHED_MS,
                       0);
}

void pod_watch_fetch(struct agent *agent, const struct effect *effect)
{
    uv_timer_t *timer = &agent->pods->watch_timer;
    struct pod_fetch *earlier = fetch_find(agent, effect->pod_uid, 0);
    if (earlier != NULL) /* A Pending pod keeps its UID when it is assigned again. */
        memset(earlier->watched_uid, 0, sizeof(earlier->watched_uid));
    struct pod_fetch *fetch = fetch_add(agent, effect->pod_uid, 0, effect->body);
    /* The pinned digests are found by the pod's UID. */
    ARRAY_COPY(fetch->pod.uid, effect->pod_uid);
    fetch->is_watched = true;
    if (timer->data != NULL && !agent->closing)
        uv_timer_start(timer, on_watch_timer, 0, 0);
}

static void measure_draining(void *context, const struct pod_watch *watch)
{
    if (watch->is_draining && watch->needs_traffic)
        measure_watched(context, watch);
}

static void on_drain_timer(uv_timer_t *timer)
{
    struct watch_pass pass = {.agent = timer->data};
    if (!pass.agent->closing && !pass.agent->shut_down)
        core_each_watched_pod(pass.agent->core, measure_draining, &pass);
    for (size_t i = 0; i < pass.count; i++)
        agent_step(pass.agent, &(struct event){.kind = EVENT_POD_USE, .pod_use = &pass.uses[i]});
    mem_free(pass.uses);
    if (pass.count == 0 || --pass.agent->pods->drain_polls_left == 0)
        uv_timer_stop(timer);
}

void pod_watch_drains(struct agent *agent)
{
    uv_timer_t *timer = &agent->pods->drain_timer;
    agent->pods->drain_polls_left = POD_USE_INTERVAL_MS / DRAINING_MS;
    if (timer->data != NULL && !uv_is_active((uv_handle_t *)timer))
        uv_timer_start(timer, on_drain_timer, DRAINING_MS, DRAINING_MS);
}

void pod_watch_open(struct agent *agent)
{
    agent_timer_init(agent, &agent->pods->drain_timer);
    agent_timer_init(agent, &agent->pods->watch_timer);
    uv_timer_start(&agent->pods->watch_timer, on_watch_timer, UNWATCHED_MS, 0);
}

void pod_watch_close(struct agent *agent)
{
    fetches_sweep(agent); /* Twice, because one sweep keeps the recent fetches. */
    fetches_sweep(agent);
}
