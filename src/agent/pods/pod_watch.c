#include "src/agent/pods/pod_watch.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/pod/finish_requests.h"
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

/* The pulls for the replacement of one pod. */
struct update_fetch {
    LIST_ENTRY(update_fetch) link;
    uint8_t old_uid[16];
    uint64_t template_hash;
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

static struct update_fetch *update_find(struct agent *agent, const uint8_t old_uid[static 16],
                                        uint64_t template_hash)
{
    struct update_fetch *update = NULL;
    LIST_FOREACH (update, &agent->pods->updates, link)
        if (update->template_hash == template_hash && memcmp(update->old_uid, old_uid, 16) == 0)
            break;
    return update;
}

static void update_add(struct agent *agent, const struct pod_watch *watch)
{
    struct update_fetch *update = MEM_NEW(struct update_fetch);
    const struct store_object *workload = core_get(agent->core, watch->workload_key);
    memcpy(update->old_uid, watch->pod_uid, sizeof(update->old_uid));
    update->template_hash = watch->update_hash;
    if (workload != NULL)
        update->podspec = podspec_new(workload->body, &ERROR_INIT);
    if (update->podspec != NULL)
        update->pod.key = mem_strdup(update->podspec->spec.namespace_name);
    LIST_INSERT_HEAD(&agent->pods->updates, update, link);
}

static void update_advance(struct agent *agent, struct update_fetch *update, struct pod_use *use)
{
    struct pulls_wait wait;
    update->is_watched = true;
    if (update->podspec == NULL || pod_images_fetch(agent, &update->pod, update->podspec, &wait))
        return;
    if (wait.reason[0] == '\0')
        pulls_describe(&update->pod, &wait);
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (wait.reason[0] != '\0' && !string_equal(wait.reason, "Pulling") &&
        !string_equal(wait.reason, "ContainerCreating")) {
        update->failure = wait;
        update->failure_until_boot_ms = now_boot_ms + FAILURE_SHOWN_MS;
    }
    const bool has_failed = now_boot_ms < update->failure_until_boot_ms;
    if (has_failed)
        wait = update->failure;
    TEXT_FORMAT(use->missing, "%s%.*s", has_failed ? POD_USE_FETCH_FAILED : "",
                (int)(sizeof(use->missing) - sizeof(POD_USE_FETCH_FAILED)),
                wait.message[0] != '\0' ? wait.message : "the download is queued");
}

/* Frees the updates that were not advanced since the last call. */
static void updates_sweep(struct agent *agent)
{
    for (struct update_fetch *update = LIST_FIRST(&agent->pods->updates), *next; update != NULL;
         update = next) {
        next = LIST_NEXT(update, link);
        if (update->is_watched) {
            update->is_watched = false;
            continue;
        }
        LIST_REMOVE(update, link);
        pulls_leave(&update->pod);
        if (update->podspec != NULL)
            podspec_free(update->podspec);
        mem_free(update->pod.key);
        mem_free(update);
    }
}

static void measure_watched(void *context, const struct pod_watch *watch)
{
    struct watch_pass *pass = context;
    struct runtime_traffic traffic = {.is_busy = false};
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(watch->pod_uid, id);
    if (watch->needs_traffic)
        traffic =
            runtime_pod_traffic(pass->agent->runtime, id,
                                watch->is_draining ? MODEL_IDLE_CONNECTION_S_DEFAULT * 1000 : 0);
    if (watch->update_hash != 0 &&
        update_find(pass->agent, watch->pod_uid, watch->update_hash) == NULL)
        update_add(pass->agent, watch);
    MEM_GROW(pass->uses, pass->count, pass->capacity);
    struct pod_use *use = &pass->uses[pass->count++];
    *use = (struct pod_use){.listens = traffic.listens,
                            .is_busy = traffic.is_busy,
                            .is_draining = watch->is_draining,
                            .update_hash = watch->update_hash};
    memcpy(use->pod_uid, watch->pod_uid, sizeof(use->pod_uid));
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
        struct update_fetch *update = update_find(agent, use->pod_uid, use->update_hash);
        if (update != NULL)
            update_advance(agent, update, use);
        agent_step(agent, &(struct event){.kind = EVENT_POD_USE, .pod_use = use});
    }
    mem_free(pass.uses);
    updates_sweep(agent);
    uv_timer_start(timer, on_watch_timer, pass.count > 0 ? POD_USE_INTERVAL_MS : UNWATCHED_MS, 0);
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
    updates_sweep(agent);
}
