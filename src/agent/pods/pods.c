/* Starts and stops pods in the runtime as the core requests, and reports their status back to the
 * core. */
#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "api/volumes.h"
#include "base/assert.h"
#include "base/memory.h"
#include "configs.h"
#include "devices.h"
#include "images/blob_server.h"
#include "images/prune.h"
#include "images/pulls.h"
#include "ingress_proxy/ingress_proxy.h"
#include "jobs.h"
#include "pipelines/step_files.h"
#include "podspec.h"
#include "secret_dir.h"
#include "service/service.h"
#include "state/crash_quarantine.h"
#include "volumes/pvc.h"
#include "volumes/volume_clone.h"
#include "volumes/volume_review.h"
#include "volumes/write_conflicts.h"

static int compare_pods(const struct agent_pod *a, const struct agent_pod *b)
{
    return memcmp(a->uid, b->uid, sizeof(a->uid));
}

TREE_GENERATE(agent_pods, agent_pod, by_uid, compare_pods)

void pod_id_format(const uint8_t uid[static 16], char id[static RUNTIME_POD_ID_CHARS + 1])
{
    for (int i = 0; i < 16; i++)
        (void)snprintf(id + 2 * i, 3, "%02x", uid[i]);
}

struct agent_pod *agent_pod_find(struct agent *agent, const uint8_t uid[static 16])
{
    struct agent_pod key;
    memcpy(key.uid, uid, sizeof(key.uid));
    return RB_FIND(agent_pods, &agent->pods, &key);
}

struct agent_pod *pods_next(struct agent *agent, struct agent_pod *pod)
{
    return pod == NULL ? RB_MIN(agent_pods, &agent->pods) : RB_NEXT(agent_pods, &agent->pods, pod);
}

static struct agent_pod *add(struct agent *agent, const uint8_t uid[static 16])
{
    struct agent_pod *pod = MEM_NEW(struct agent_pod);
    memcpy(pod->uid, uid, sizeof(pod->uid));
    RB_INSERT(agent_pods, &agent->pods, pod);
    return pod;
}

static void enqueue(struct agent *agent, struct agent_pod *pod)
{
    if (!pod->is_queued)
        TAILQ_INSERT_TAIL(&agent->start_queue, pod, in_queue);
    pod->is_queued = true;
}

static void dequeue(struct agent *agent, struct agent_pod *pod)
{
    if (pod->is_queued)
        TAILQ_REMOVE(&agent->start_queue, pod, in_queue);
    pod->is_queued = false;
}

static void drop(struct agent *agent, struct agent_pod *pod)
{
    dequeue(agent, pod);
    RB_REMOVE(agent_pods, &agent->pods, pod);
    pulls_leave(pod);
    buf_fini(&pod->tag);
    buf_fini(&pod->body);
    mem_free(pod->key);
    mem_free(pod->files_result);
    mem_free(pod);
}

/* ---- reporting to the core */

void pin_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    (void)snprintf(name, PIN_NAME_BYTES, "%s-%zu", id, index);
}

void pin_volume_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    (void)snprintf(name, PIN_NAME_BYTES, "%s-volume-%zu", id, index);
}

static struct deferred *defer_status(struct agent *agent, const struct agent_pod *pod,
                                     enum wire_assignment_state state, const char *reason,
                                     const char *message)
{
    struct deferred *deferred = agent_defer(agent, EVENT_POD_STATUS);
    memcpy(deferred->pod.pod_uid, pod->uid, sizeof(pod->uid));
    deferred->pod.state = state;
    (void)snprintf(deferred->reason, sizeof(deferred->reason), "%s", reason);
    (void)snprintf(deferred->message, sizeof(deferred->message), "%s", message);
    return deferred;
}

/* Reports why a pod that is not in the runtime yet is waiting, unless the reason is unchanged. */
static void report_waiting(struct agent *agent, struct agent_pod *pod, const char *reason,
                           const char *message)
{
    if (strcmp(pod->reason, reason) == 0 && strcmp(pod->message, message) == 0)
        return;
    (void)snprintf(pod->reason, sizeof(pod->reason), "%s", reason);
    (void)snprintf(pod->message, sizeof(pod->message), "%s", message);
    defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_WAITING, reason, message)->pod.refused =
        pod_status_is_rejection(reason);
}

/* Delivers deferred events to the core, unless a step is in progress. */
static void flush(struct agent *agent)
{
    if (agent->deferred_count > 0 && !agent->stepping)
        agent_step(agent, &(struct event){.kind = EVENT_TIMER});
}

void pods_report_progress(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    RB_FOREACH (pod, agent_pods, &agent->pods) {
        struct pulls_wait wait = {.reason = ""};
        pulls_describe(pod, &wait);
        if (wait.reason[0] != '\0')
            report_waiting(agent, pod, wait.reason, wait.message);
    }
    flush(agent);
}

/* ---- images */

/* Releases the pod's image pins, config files and step files. */
static void unpin(struct agent *agent, const uint8_t uid[static 16])
{
    struct error error = ERROR_INIT;
    struct image_strings names = {.items = NULL};
    char id[RUNTIME_POD_ID_CHARS + 1];
    configs_remove(agent, uid);
    step_files_forget(agent, uid);
    pod_id_format(uid, id);
    image_store_pins(agent->images, &names);
    for (size_t i = 0; i < names.count; i++)
        if (strncmp(names.items[i], id, RUNTIME_POD_ID_CHARS) == 0)
            (void)image_store_unpin(agent->images, names.items[i], &error);
    image_strings_fini(&names);
}

/* ---- starting */

/* Schedules a retry with exponential backoff, like a crashing container. The runtime will usually
 * reject the pod again, unless the cause was a limit. */
static void try_later(struct agent_pod *pod)
{
    pod->retry_pause_ms = pod->retry_pause_ms == 0 ? REJECTED_RETRY_MS : pod->retry_pause_ms * 2;
    if (pod->retry_pause_ms > REJECTED_RETRY_MS_MAX)
        pod->retry_pause_ms = REJECTED_RETRY_MS_MAX;
    pod->retry_boot_ms = agent_now().boot_ms + pod->retry_pause_ms;
}

static void limit(struct agent *agent, const struct agent_pod *pod)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod->uid, id);
    runtime_limit_pod(agent->runtime, id, pod->until_boot_ms);
}

static void build_and_start(struct agent *agent, struct agent_pod *pod)
{
    struct error error = ERROR_INIT;
    struct podspec *podspec = NULL;
    struct pulls_wait wait = {.reason = "CreateContainerConfigError"};
    if (podspec_build(agent, pod, &podspec, &wait, &error) < 0) {
        report_waiting(agent, pod, wait.reason, error.message);
        return;
    }
    pulls_leave(pod);
    if (writers_admit(agent, podspec, &error) < 0) {
        report_waiting(agent, pod, WRITERS_REASON, error.message);
    } else if (runtime_start_pod(agent->runtime, &podspec->pod, &error) < 0) {
        report_waiting(agent, pod, "CreateContainerError", error.message);
        try_later(pod);
    } else {
        pod->in_runtime = true;
        if (pod->until_boot_ms != 0)
            limit(agent, pod);
    }
    podspec_free(podspec);
}

static void try_start(struct agent *agent, struct agent_pod *pod)
{
    if (quarantine_enter_pod(agent, pod->uid))
        build_and_start(agent, pod);
    else
        report_waiting(agent, pod, "Quarantined",
                       "its workload crashed an agent; edit or delete it");
    core_leave(agent->core);
}

static void start_queued(struct agent *agent);

static void on_start_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (agent->closing)
        return;
    agent->starts_cpu_us = 0;
    start_queued(agent);
    flush(agent);
}

static void start_soon(struct agent *agent)
{
    if (agent->closing || uv_is_active((uv_handle_t *)&agent->start_timer))
        return;
    /* Not 0 ms: libuv would run the timer again before it polls for I/O. */
    uv_update_time(agent->loop);
    (void)uv_timer_start(&agent->start_timer, on_start_timer, 1, 0);
}

/* Tries the queued pods in order until this loop iteration has used its CPU budget. A pod that is
 * expensive and cannot start backs off, so that its retries do not keep the loop busy. */
static void start_queued(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while (agent->starts_cpu_us < STARTS_CPU_US_MAX &&
           (pod = TAILQ_FIRST(&agent->start_queue)) != NULL) {
        uint64_t began_us = iterations_cpu_us();
        dequeue(agent, pod);
        if (!pod->in_runtime)
            try_start(agent, pod);
        uint64_t spent_us = iterations_cpu_us() - began_us;
        agent->starts_cpu_us += spent_us;
        if (!pod->in_runtime && spent_us >= START_COSTLY_US &&
            pod->retry_boot_ms <= agent_now().boot_ms)
            try_later(pod);
    }
    if (agent->starts_cpu_us > 0)
        start_soon(agent);
}

void pods_start(struct agent *agent, const struct effect *effect)
{
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    if (pod == NULL)
        pod = add(agent, effect->pod_uid);
    buf_clear(&pod->tag);
    buf_clear(&pod->body);
    mem_free(pod->key);
    pod->key = mem_strndup((const char *)effect->key.data, effect->key.size_bytes);
    buf_append(&pod->tag, effect->payload.data, effect->payload.size_bytes);
    buf_append(&pod->body, effect->body.data, effect->body.size_bytes);
    pod->reason[0] = pod->message[0] = '\0';
    if (pod->is_leftover)
        pod->start_when_gone = true;
    else
        enqueue(agent, pod);
    start_queued(agent);
}

void pods_stop(struct agent *agent, const struct effect *effect)
{
    struct error error = ERROR_INIT;
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    uint32_t grace_ms =
        effect->duration_ms > UINT32_MAX ? UINT32_MAX : (uint32_t)effect->duration_ms;
    pod_id_format(effect->pod_uid, id);
    if (pod == NULL)
        pod = add(agent, effect->pod_uid);
    if (pod->is_leftover) { /* The pod was never restarted. */
        pod->start_when_gone = false;
        (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
        return;
    }
    pod->stop_requested = true;
    if (runtime_stop_pod(agent->runtime, id, grace_ms, (const char *)effect->text.data, &error) ==
        0) {
        pod->in_runtime = true;
        pod->stop_requested = true;
        return;
    }
    (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
    unpin(agent, pod->uid);
    drop(agent, pod);
}

void pods_limit(struct agent *agent, const struct effect *effect)
{
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    if (pod == NULL)
        return;
    pod->until_boot_ms = effect->until_boot_ms;
    if (pod->in_runtime)
        limit(agent, pod);
}

void pods_try_waiting(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    RB_FOREACH (pod, agent_pods, &agent->pods)
        if (!pod->in_runtime && pod->body.size_bytes > 0 && pod->retry_boot_ms <= now_boot_ms)
            enqueue(agent, pod);
    start_queued(agent);
    flush(agent);
}

/* ---- runtime callbacks */

/* Handles the removal of a previous run's leftovers, and starts the pod if that was requested
 * meanwhile. */
static void on_leftover_gone(struct agent *agent, struct agent_pod *pod)
{
    bool start = pod->start_when_gone;
    pod->is_leftover = pod->start_when_gone = pod->stop_requested = pod->in_runtime = false;
    if (!start) {
        unpin(agent, pod->uid);
        drop(agent, pod);
        return;
    }
    enqueue(agent, pod);
}

static void on_gone(struct agent *agent, struct agent_pod *pod, struct event *event)
{
    event->pod.refused = pod != NULL && !pod->stop_requested;
    unpin(agent, event->pod.pod_uid);
    if (pod != NULL)
        drop(agent, pod);
}

/* Retries pods that wait for a volume, which a terminated pod may have released. */
static void retry_writers(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    RB_FOREACH (pod, agent_pods, &agent->pods)
        if (!pod->in_runtime && strcmp(pod->reason, WRITERS_REASON) == 0)
            enqueue(agent, pod);
    /* Defer the start: the runtime holds a removed pod's ID until its callback returns. */
    if (!TAILQ_EMPTY(&agent->start_queue))
        start_soon(agent);
}

static void on_status(void *user, const struct runtime_status *status)
{
    struct agent *agent = user;
    struct pod_status report;
    struct event event = {.kind = EVENT_POD_STATUS};
    if (agent->closing)
        return;
    pod_status_from_runtime(agent, status, &report, &event.pod);
    struct agent_pod *pod = agent_pod_find(agent, event.pod.pod_uid);
    if (pod != NULL && pod->is_leftover) {
        if (status->gone) {
            on_leftover_gone(agent, pod);
            retry_writers(agent);
        }
        return;
    }
    bool is_healthy = quarantine_enter_pod(agent, event.pod.pod_uid);
    if (status->gone)
        on_gone(agent, pod, &event);
    else if (pod != NULL && is_healthy)
        step_files_adjust_status(agent, pod, &report, &event.pod);
    core_leave(agent->core);
    bool ended = status->gone || status->phase == RUNTIME_PHASE_SUCCEEDED ||
                 status->phase == RUNTIME_PHASE_FAILED;
    agent_step(agent, &event);
    if (ended)
        retry_writers(agent);
}

void pods_report_again(struct agent *agent, const uint8_t uid[static 16])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct runtime_status status;
    struct error ignored = ERROR_INIT;
    pod_id_format(uid, id);
    if (runtime_pod_status(agent->runtime, id, &status, &ignored) == 0)
        on_status(agent, &status);
}

static void on_adopted(void *user, const struct runtime_status *status, bool lost)
{
    struct agent *agent = user;
    struct error error = ERROR_INIT;
    struct pod_status report;
    struct event event = {
        .kind = EVENT_POD_ADOPTED,
        .payload = {.data = status->tag, .size_bytes = status->tag_bytes},
    };
    pod_status_from_runtime(agent, status, &report, &event.pod);
    struct agent_pod *pod = agent_pod_find(agent, event.pod.pod_uid);
    if (pod == NULL)
        pod = add(agent, event.pod.pod_uid);
    pod->in_runtime = true;
    bool finished = event.pod.state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                    event.pod.state == WIRE_ASSIGNMENT_STATE_FAILED;
    if (lost && !finished) {
        /* The host rebooted. Remove the leftovers; the core decides whether this node still has the
         * slot. */
        pod->is_leftover = true;
        (void)runtime_stop_pod(agent->runtime, status->id, 0, "the node restarted", &error);
        agent_log(agent, "pod %s is no longer running", status->id);
        return;
    }
    step_files_adjust_status(agent, pod, &report, &event.pod);
    agent_log(agent, "adopted pod %s", status->id);
    agent_step(agent, &event);
}

static void unpin_unknown_pods(struct agent *agent)
{
    struct error error = ERROR_INIT;
    struct image_strings names = {.items = NULL};
    image_store_pins(agent->images, &names);
    for (size_t i = 0; i < names.count; i++) {
        char id[RUNTIME_POD_ID_CHARS + 1];
        uint8_t uid[16];
        if (strlen(names.items[i]) <= RUNTIME_POD_ID_CHARS)
            continue;
        (void)snprintf(id, sizeof(id), "%.*s", RUNTIME_POD_ID_CHARS, names.items[i]);
        pod_id_parse(id, uid);
        if (agent_pod_find(agent, uid) != NULL)
            continue;
        configs_remove(agent, uid);
        (void)image_store_unpin(agent->images, names.items[i], &error);
    }
    image_strings_fini(&names);
}

static void on_adoption_done(void *user)
{
    struct agent *agent = user;
    unpin_unknown_pods(agent);
    step_files_remove_orphans(agent);
    network_start_reconciling(agent);
    configs_refresh(agent); /* Tokens may have expired meanwhile. */
    agent_step(agent, &(struct event){.kind = EVENT_ADOPTION_DONE});
    volume_review_open(agent);
}

static void on_problem(void *user, const char *pod_id, const struct error *error)
{
    if (pod_id != NULL)
        agent_log(user, "pod %s: %s", pod_id, error->message);
    else
        agent_log(user, "containers: %s", error->message);
}

static void on_disk_low(void *user, const char *reason)
{
    struct agent *agent = user;
    struct event event = {.kind = EVENT_PRESSURE};
    if (reason != NULL)
        event.payload = (struct bytes){(const uint8_t *)reason, strlen(reason)};
    agent_log(agent, "this node accepts %s%s", reason != NULL ? "no new pods: " : "pods again",
              reason != NULL ? reason : "");
    agent_step(agent, &event);
}

static void on_ingress_proxy(void *user, const char *problem)
{
    ingress_proxy_serving(user, problem);
}

static void on_unusable(void *user, const struct error *error)
{
    struct agent *agent = user;
    agent->fatal = *error;
    agent_stop(agent);
}

static void on_image_timer(uv_timer_t *timer)
{
    devices_rescan(timer->data);
    pods_try_waiting(timer->data);
    loaded_reconcile(timer->data);
    step_files_prune(timer->data);
    volume_clone_reconcile(timer->data);
    struct agent *agent = timer->data;
    if (agent->api != NULL)
        api_review_volumes(agent->api);
    prune_if_full(timer->data);
}

int pods_open(struct agent *agent, struct error *error)
{
    const struct runtime_callbacks callbacks = {
        .user = agent,
        .on_status = on_status,
        .on_adopted = on_adopted,
        .on_adoption_done = on_adoption_done,
        .on_problem = on_problem,
        .on_disk_low = on_disk_low,
        .on_unusable = on_unusable,
        .on_ingress_proxy = on_ingress_proxy,
    };
    const struct runtime_config config = {
        .loop = agent->loop,
        .data_dir = agent->options->data_dir,
        .run_dir = agent->options->run_dir,
        .cgroup_parent = agent->options->cgroup_parent,
        .node_name = agent->name,
        .host_address = agent->advertise,
        .pods_memory_bytes_max = host_pods_memory_bytes(),
        .pods_pids_max = host_pods_pids(),
        .network = network_of_runtime(agent),
        .cipher = pod_vault_of(agent),
        .keep_volumes = step_files_save,
        .keep_volumes_user = agent,
    };
    TAILQ_INIT(&agent->start_queue);
    if (step_files_open(agent, error) < 0)
        return -1;
    agent->jobs = jobs_new(agent->loop, agent);
    pulls_open(agent);
    blobs_open(agent);
    if (runtime_open(&config, &callbacks, &agent->runtime, error) < 0)
        return -1;
    (void)uv_timer_start(&agent->image_timer, on_image_timer, IMAGE_RETRY_MS, IMAGE_RETRY_MS);
    return 0;
}

/* ---- shutdown */

struct teardown {
    uv_timer_t limit;
    bool is_done, complete;
};

static void on_torn_down(void *user)
{
    struct teardown *teardown = user;
    teardown->is_done = teardown->complete = true;
}

static void on_teardown_limit(uv_timer_t *timer)
{
    struct teardown *teardown = timer->data;
    teardown->is_done = true;
}

static void on_teardown_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

/* Removes the shim, the cgroup and then the bridge when no pods remain. Takes milliseconds. The
 * bridge stays if the shim hangs or holds unreported pods. */
static void tear_down(struct agent *agent)
{
    struct error error = ERROR_INIT;
    struct teardown *teardown = MEM_NEW(struct teardown);
    ASSERT(uv_timer_init(agent->loop, &teardown->limit) == 0);
    teardown->limit.data = teardown;
    (void)uv_timer_start(&teardown->limit, on_teardown_limit, TEARDOWN_MS_MAX, 0);
    runtime_shutdown(agent->runtime, 0, on_torn_down, teardown);
    while (!teardown->is_done)
        (void)uv_run(agent->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&teardown->limit, on_teardown_closed);
    if (teardown->complete)
        secret_dir_remove(agent->options->run_dir);
    if (teardown->complete && podnet_destroy(agent->podnet, &error) < 0)
        agent_log(agent, "%s", error.message);
}

static bool find_address(void *context, const struct service *service)
{
    bool *found = context;
    *found = service->cluster_ip != 0;
    return !*found;
}

/* Returns true if clients may reach pods on other nodes through this one. Forwarding must then
 * continue, because the agent may only be restarting. */
static bool forwards(struct agent *agent)
{
    bool found = ingress_proxy_serves_http(agent);
    if (agent->has_left || core_is_banned(agent->core, agent->identity.id))
        return false;
    if (!found)
        services_each(core_services(agent->core), NULL, find_address, &found);
    return found;
}

void pods_close(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    if (runtime_pods_count(agent->runtime) == 0 && !forwards(agent))
        tear_down(agent);
    runtime_close(agent->runtime);
    while ((pod = RB_ROOT(&agent->pods)) != NULL)
        drop(agent, pod);
}
