#include "pods.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "builds/builds.h"
#include "cluster/labels.h"
#include "configs.h"
#include "devices.h"
#include "host_info.h"
#include "images/images.h"
#include "images/namespace_images.h"
#include "images/prune.h"
#include "images/pulls.h"
#include "images/tenant_tags.h"
#include "ingress_proxy/ingress_proxy.h"
#include "jobs.h"
#include "model/pod/qos.h"
#include "network/docker_rules.h"
#include "network/network_watch.h"
#include "network/pod_network.h"
#include "network/podnet.h"
#include "network/policies.h"
#include "pipelines/step_files.h"
#include "pod_images.h"
#include "pod_logs.h"
#include "pod_object.h"
#include "pod_status.h"
#include "pod_table.h"
#include "pod_vault.h"
#include "pods_internal.h"
#include "podspec.h"
#include "problems.h"
#include "secret_dir.h"
#include "service/service.h"
#include "shoal/shutdown.h"
#include "state/crash_quarantine.h"
#include "step.h"
#include "volumes/capture.h"
#include "volumes/replica_tasks.h"
#include "volumes/volume_clone.h"
#include "volumes/volume_review.h"
#include "volumes/write_conflicts.h"

/* Retry interval for a pod whose image is missing. Loading an image retries immediately. */
#define IMAGE_RETRY_MS 10000
/* Backoff for pods that the runtime rejects. It matches Kubernetes' CrashLoopBackOff. */
#define REJECTED_RETRY_MS     10000
#define REJECTED_RETRY_MS_MAX 300000
#define TEARDOWN_MS_MAX       3000 /* Maximum wait for the shim and cgroup to go away. */
/* Once an event loop iteration has used this much CPU time on starting pods, it starts no more. A
 * typical pod takes 1 ms. */
#define STARTS_CPU_US_MAX 20000
/* If a failed attempt to start a pod used this much CPU time, the pod is retried with backoff. */
#define START_COSTLY_US 100000

/* ---- Reporting to the core */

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

void pods_report_progress(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while ((pod = pods_next(agent, pod)) != NULL) {
        struct pulls_wait wait = {.reason = ""};
        pulls_describe(pod, &wait);
        if (wait.reason[0] != '\0')
            report_waiting(agent, pod, wait.reason, wait.message);
    }
    agent_flush(agent);
}

/* ---- Starting */

/* Schedules a retry with exponential backoff, as for a crashing container. The runtime usually
 * rejects the pod again, unless it had hit a limit. */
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
    pod_logs_set_origin(agent, pod->uid, podspec);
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
                       "the pod's workload crashed an agent; edit or delete the workload");
    core_leave(agent->core);
}

static void start_queued(struct agent *agent);

static void on_start_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (agent->closing)
        return;
    agent->pods->starts_cpu_us = 0;
    start_queued(agent);
    agent_flush(agent);
}

static void start_soon(struct agent *agent)
{
    if (agent->closing || uv_is_active((uv_handle_t *)&agent->pods->start_timer))
        return;
    /* Use 1 ms, because libuv would run a 0 ms timer again before it polls for I/O. */
    uv_update_time(agent->loop);
    (void)uv_timer_start(&agent->pods->start_timer, on_start_timer, 1, 0);
}

/* Tries to start the queued pods in order, until this loop iteration has used its CPU budget. If a
 * start is expensive and fails, that pod backs off, so that its retries do not keep the loop
 * busy. */
static void start_queued(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while (agent->pods->starts_cpu_us < STARTS_CPU_US_MAX &&
           (pod = TAILQ_FIRST(&agent->pods->start_queue)) != NULL) {
        uint64_t began_us = iterations_cpu_us();
        pods_dequeue(agent, pod);
        if (!pod->in_runtime)
            try_start(agent, pod);
        uint64_t spent_us = iterations_cpu_us() - began_us;
        agent->pods->starts_cpu_us += spent_us;
        if (!pod->in_runtime && spent_us >= START_COSTLY_US &&
            pod->retry_boot_ms <= agent_now().boot_ms)
            try_later(pod);
    }
    if (agent->pods->starts_cpu_us > 0)
        start_soon(agent);
}

void pods_start(struct agent *agent, const struct effect *effect)
{
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    if (pod == NULL)
        pod = pods_add(agent, effect->pod_uid);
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
        pods_enqueue(agent, pod);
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
        pod = pods_add(agent, effect->pod_uid);
    if (pod->is_leftover) { /* The pod has not run since the host rebooted. */
        pod->start_when_gone = false;
        (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
        return;
    }
    pod->stop_requested = true;
    if (runtime_stop_pod(agent->runtime, id, grace_ms, (const char *)effect->text.data, &error) ==
        0) {
        pod->in_runtime = true;
        return;
    }
    (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
    pods_unpin(agent, pod->uid);
    pods_drop(agent, pod);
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
    while ((pod = pods_next(agent, pod)) != NULL)
        if (!pod->in_runtime && pod->body.size_bytes > 0 && pod->retry_boot_ms <= now_boot_ms)
            pods_enqueue(agent, pod);
    start_queued(agent);
    agent_flush(agent);
}

/* ---- Runtime callbacks */

/* Called when a pod's remains from before the reboot have been removed. Starts the pod if that was
 * requested meanwhile. */
static void on_leftover_gone(struct agent *agent, struct agent_pod *pod)
{
    bool start = pod->start_when_gone;
    pod->is_leftover = pod->start_when_gone = pod->stop_requested = pod->in_runtime = false;
    if (!start) {
        pods_unpin(agent, pod->uid);
        pods_drop(agent, pod);
        return;
    }
    pods_enqueue(agent, pod);
}

static void on_gone(struct agent *agent, struct agent_pod *pod, struct event *event)
{
    event->pod.refused = pod != NULL && !pod->stop_requested;
    pods_unpin(agent, event->pod.pod_uid);
    if (pod != NULL)
        pods_drop(agent, pod);
}

/* Retries pods that wait for a volume or a device, which a terminated pod may have released. */
static void retry_blocked_pods(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while ((pod = pods_next(agent, pod)) != NULL)
        if (!pod->in_runtime && (strcmp(pod->reason, WRITERS_REASON) == 0 ||
                                 strcmp(pod->reason, DEVICES_WAIT_REASON) == 0))
            pods_enqueue(agent, pod);
    /* Start the pods later, because the runtime keeps a removed pod's ID reserved until this
     * callback returns. */
    if (!TAILQ_EMPTY(&agent->pods->start_queue))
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
            retry_blocked_pods(agent);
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
    if (pod != NULL && !status->gone)
        pods_set_ip(agent, pod, ended ? 0 : load_be32(event.pod.ip + 12));
    if (!pod_status_can_skip(status, pod, policies_are_active(agent)))
        agent_step(agent, &event);
    if (ended)
        retry_blocked_pods(agent);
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
        pod = pods_add(agent, event.pod.pod_uid);
    pod->in_runtime = true;
    /* Otherwise the removal of a pod that the last agent stopped would count as a failed start. */
    pod->stop_requested = status->terminating;
    bool finished = event.pod.state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                    event.pod.state == WIRE_ASSIGNMENT_STATE_FAILED;
    if (lost && !finished) {
        /* The host rebooted. Remove the leftovers; the core decides whether this node still has the
         * slot. */
        pod->is_leftover = true;
        (void)runtime_stop_pod(agent->runtime, status->id, 0, "the node restarted", &error);
        agent_warn("pod %s is no longer running", status->id);
        return;
    }
    step_files_adjust_status(agent, pod, &report, &event.pod);
    pods_set_ip(agent, pod, finished ? 0 : load_be32(event.pod.ip + 12));
    agent_log("adopted pod %s", status->id);
    agent_step(agent, &event);
}

static void on_adoption_done(void *user)
{
    struct agent *agent = user;
    pods_unpin_unknown(agent);
    tenant_tags_adopt(agent);
    step_files_remove_orphans(agent);
    network_start_reconciling(agent);
    configs_refresh(agent); /* Tokens may have expired while the agent was down. */
    agent_step(agent, &(struct event){.kind = EVENT_ADOPTION_DONE});
    pod_object_apply_all(agent);
    volume_review_open(agent);
    replica_tasks_open(agent);
    captures_open(agent);
}

static void on_problem(void *user, const char *pod_id, const struct error *error)
{
    (void)user;
    if (pod_id != NULL)
        agent_warn("pod %s: %s", pod_id, error->message);
    else
        agent_warn("containers: %s", error->message);
}

static void on_disk_low(void *user, const char *reason)
{
    struct agent *agent = user;
    struct event event = {.kind = EVENT_PRESSURE};
    if (reason != NULL)
        event.payload = bytes_of_string(reason);
    agent_log_at(reason != NULL ? AGENT_WARNING : AGENT_INFO, "this node accepts %s%s",
                 reason != NULL ? "no new pods: " : "pods again", reason != NULL ? reason : "");
    agent_step(agent, &event);
}

static void on_memory_pressure(void *user, bool is_active)
{
    agent_problem(user, MODEL_CONDITION_MEMORY_PRESSURE, PROBLEM_ERROR,
                  is_active
                      ? "memory ran low in the last 5 minutes, so the node takes no pods without "
                        "resource requests; see `shoal top pods`, and set memory limits"
                      : NULL);
    labels_report(user);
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
    namespace_gc_run(timer->data);
    builds_sweep(timer->data);
    tenant_tags_sweep(timer->data);
    volume_clone_reconcile(timer->data);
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
        .on_memory_pressure = on_memory_pressure,
        .on_unusable = on_unusable,
        .on_ingress_proxy = on_ingress_proxy,
    };
    const struct runtime_config config = {
        .loop = agent->loop,
        .data_dir = agent->options->data_dir,
        .run_dir = agent->options->run_dir,
        .log_dir = agent->options->log_dir,
        .log_retention_ms = agent->options->log_retention_ms,
        .log_budget_bytes = agent->options->log_budget_bytes,
        .log_file_bytes_max = agent->options->log_file_bytes,
        .cgroup_parent = agent->options->cgroup_parent,
        .node_name = agent->name,
        .host_address = agent->local_address,
        .pods_memory_bytes_max = host_pods_memory_bytes(),
        .memory_threshold_bytes = host_eviction_memory_bytes(),
        .pods_pids_max = host_pods_pids(),
        .network = network_of_runtime(agent),
        .cipher = pod_vault_of(agent),
        .keep_volumes = step_files_save,
        .keep_volumes_user = agent,
    };
    if (step_files_open(agent, error) < 0)
        return -1;
    agent->jobs = jobs_new(agent->loop, agent);
    images_open(agent);
    if (runtime_open(&config, &callbacks, &agent->runtime, error) < 0)
        return -1;
    (void)uv_timer_start(&agent->pods->periodic_timer, on_image_timer, IMAGE_RETRY_MS,
                         IMAGE_RETRY_MS);
    return 0;
}

/* ---- Shutdown */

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
    if (!teardown->complete)
        return;
    secret_dir_remove(agent->options->run_dir);
    docker_rules_remove(agent->options->data_dir);
    /* A node that is only restarting must not become a router (docs/adr/0154). */
    if ((agent->has_left || !podnet_shares_forwarding(agent->podnet)) &&
        podnet_destroy(agent->podnet, &error) < 0)
        agent_warn("%s", error.message);
}

static bool find_address(void *context, const struct service *service)
{
    bool *found = context;
    *found = service->cluster_ip != 0;
    return !*found;
}

/* Returns true if clients may be using this node to reach pods on other nodes. If so, forwarding
 * must continue after the agent stops, because it may only be restarting. */
static bool forwards(struct agent *agent)
{
    bool found = ingress_proxy_serves_http(agent);
    if (agent->has_left || core_shutdown_is_done(agent->core) ||
        core_is_banned(agent->core, agent->identity.id))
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
    while ((pod = pods_next(agent, NULL)) != NULL)
        pods_drop(agent, pod);
}
