/* Takes each pod from EFFECT_POD_START to the runtime, and stops it. Until its images,
 * configuration and volumes are available, a pod waits here with a reason that users can see.
 * runtime_reports.c handles what the runtime reports back. */
#include "src/agent/pods/pods.h"

#include <string.h>

#include "base/backoff.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "csi/csi.h"
#include "runtime/health.h"
#include "shoal/gangs.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/images/pulls.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/csi_volumes.h"
#include "src/agent/pods/pod_images.h"
#include "src/agent/pods/pod_logs.h"
#include "src/agent/pods/pods_internal.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/podspec/pod_status.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/podspec/podspec.h"
#include "src/agent/state/crash_quarantine.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/write_conflicts.h"

/* Backoff for pods that the runtime rejects. It matches Kubernetes' CrashLoopBackOff. */
#define REJECTED_RETRY_MS     10000
#define REJECTED_RETRY_MS_MAX 300000
/* Once an event loop iteration has used this much CPU time on starting pods, it starts no more. A
 * typical pod takes 1 ms. */
#define STARTS_CPU_US_MAX 20000
/* If a failed attempt to start a pod used this much CPU time, the pod is retried with backoff. */
#define START_COSTLY_US 100000
/* The agent does not follow assignments, so a rank polls for the others. */
#define GANG_POLL_MS    100
#define UNMOUNT_POLL_MS 100
/* How long a stopped pod waits for its CSI volumes to be unmounted. It allows for one call. */
#define RELEASE_DELAY_MS_MAX 120000

bool pods_is_leftover(const struct agent_pod *pod)
{
    return pod->state == AGENT_POD_LEFTOVER || pod->state == AGENT_POD_RESTARTING;
}

/* ---- Reporting to the core */

static struct deferred *defer_status(struct agent *agent, const struct agent_pod *pod,
                                     enum wire_assignment_state state, const char *reason,
                                     const char *message)
{
    struct deferred *deferred = agent_defer(agent, EVENT_POD_STATUS);
    memcpy(deferred->pod.pod_uid, pod->uid, sizeof(pod->uid));
    deferred->pod.state = state;
    TEXT_COPY(deferred->reason, reason);
    TEXT_COPY(deferred->message, message);
    return deferred;
}

/* Reports why a pod that is not in the runtime yet is waiting, unless the reason is unchanged. */
static void report_waiting(struct agent *agent, struct agent_pod *pod, const char *reason,
                           enum cause cause, const char *message)
{
    if (string_equal(pod->reason, reason) && string_equal(pod->message, message))
        return;
    TEXT_COPY(pod->reason, reason);
    TEXT_COPY(pod->message, message);
    struct deferred *deferred =
        defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_WAITING, reason, message);
    deferred->pod.cause = cause;
    deferred->pod.refused = pod_status_is_rejection(reason);
}

void pods_report_progress(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while ((pod = pods_next(agent, pod)) != NULL) {
        struct pulls_wait wait = {.reason = ""};
        pulls_describe(pod, &wait);
        if (wait.reason[0] != '\0')
            report_waiting(agent, pod, wait.reason, wait.cause, wait.message);
    }
}

/* ---- Starting */

void agent_pods_init(struct agent *agent)
{
    struct pods *pods = agent->pods = MEM_NEW(struct pods);
    TAILQ_INIT(&pods->start_queue);
    agent_timer_init(agent, &pods->start_timer);
    agent_timer_init(agent, &pods->gang_timer);
    agent_timer_init(agent, &pods->unmount_timer);
    agent_timer_init(agent, &pods->configs_timer);
    agent_timer_init(agent, &pods->renewal_timer);
}

void agent_pods_free(struct agent *agent)
{
    mem_free(agent->pods);
}

void pods_enqueue(struct agent *agent, struct agent_pod *pod)
{
    if (!pod->is_queued)
        TAILQ_INSERT_TAIL(&agent->pods->start_queue, pod, in_queue);
    pod->is_queued = true;
}

static void pods_dequeue(struct agent *agent, struct agent_pod *pod)
{
    if (pod->is_queued)
        TAILQ_REMOVE(&agent->pods->start_queue, pod, in_queue);
    pod->is_queued = false;
}

void pods_set_ip(struct agent *agent, struct agent_pod *pod, uint32_t ip)
{
    if (pod->ip == ip)
        return;
    ingress_proxy_client_changed(agent, pod->ip);
    ingress_proxy_client_changed(agent, ip);
    pod->ip = ip;
}

void pods_drop(struct agent *agent, struct agent_pod *pod)
{
    pods_set_ip(agent, pod, 0);
    pods_dequeue(agent, pod);
    pulls_leave(pod);
    devices_release(agent, pod->uid);
    pods_remove(agent, pod);
    agent_due(agent, WORK_ENDED_PODS);
}

void pods_release_inputs(struct agent *agent, const uint8_t uid[static 16])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    configs_remove(agent, uid);
    pod_id_format(uid, id);
    image_store_unpin_prefix(agent->image_store, id);
}

void pods_unpin(struct agent *agent, const uint8_t uid[static 16])
{
    pods_release_inputs(agent, uid);
    HOOKS_CALL(features_agent, pod_forget, agent, uid);
}

void pods_unpin_unknown(struct agent *agent)
{
    struct error error = ERROR_INIT;
    struct image_strings names = {.items = NULL};
    image_store_pins(agent->image_store, &names);
    for (size_t i = 0; i < names.count; i++) {
        char id[RUNTIME_POD_ID_CHARS + 1];
        uint8_t uid[16];
        if (strlen(names.items[i]) <= RUNTIME_POD_ID_CHARS)
            continue;
        TEXT_FORMAT(id, "%.*s", RUNTIME_POD_ID_CHARS, names.items[i]);
        pod_id_parse(id, uid);
        if (agent_pod_find(agent, uid) != NULL)
            continue;
        configs_remove(agent, uid);
        (void)image_store_unpin(agent->image_store, names.items[i], &error);
    }
    image_strings_fini(&names);
}

/* Schedules a retry with exponential backoff, as for a crashing container. The runtime usually
 * rejects the pod again, unless it had hit a limit. */
static void try_later(struct agent_pod *pod)
{
    pod->retry_pause_ms =
        backoff_next_ms(pod->retry_pause_ms, REJECTED_RETRY_MS, REJECTED_RETRY_MS_MAX);
    pod->retry_boot_ms = agent_now().boot_ms + pod->retry_pause_ms;
}

static void apply_limit(struct agent *agent, const struct agent_pod *pod)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod->uid, id);
    runtime_limit_pod(agent->runtime, id, pod->until_boot_ms);
}

static void watch_unmounts(struct agent *agent);

/* Releases a pod without processes from a timer, once its CSI volumes are unmounted. */
static void release_soon(struct agent *agent, struct agent_pod *pod)
{
    pod->release_boot_ms = agent_now().boot_ms + RELEASE_DELAY_MS_MAX;
    agent_pod_set_state(pod, AGENT_POD_STOPPING);
    pulls_leave(pod);
    agent_due(agent, WORK_ENDED_PODS);
    watch_unmounts(agent);
}

static void build_and_start(struct agent *agent, struct agent_pod *pod)
{
    struct error error = ERROR_INIT;
    struct podspec *podspec = NULL;
    struct pulls_wait wait = {.reason = "CreateContainerConfigError"};
    if (podspec_build(agent, pod, &podspec, &wait, &error) < 0) {
        report_waiting(agent, pod, wait.reason, error.cause, error.message);
        if (pod->is_misplaced)
            release_soon(agent, pod);
        return;
    }
    pulls_leave(pod);
    pod_logs_set_origin(agent, pod->uid, podspec);
    captures_note_pod(agent, &podspec->pod);
    devices_assert_free(agent, &podspec->pod);
    if (writers_admit(agent, podspec, &error) < 0) {
        report_waiting(agent, pod, WRITERS_REASON, error.cause, error.message);
    } else if (runtime_start_pod(agent->runtime, &podspec->pod, &error) < 0) {
        report_waiting(agent, pod, "CreateContainerError", error.cause, error.message);
        try_later(pod);
    } else {
        agent_pod_set_state(pod, AGENT_POD_STARTED);
        devices_release(agent, pod->uid);
        if (pod->until_boot_ms != 0)
            apply_limit(agent, pod);
    }
    podspec_free(podspec);
}

static void try_start(struct agent *agent, struct agent_pod *pod)
{
    if (quarantine_enter_pod(agent, pod->uid))
        build_and_start(agent, pod);
    else
        report_waiting(agent, pod, "Quarantined", CAUSE_NONE,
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
}

void pods_start_soon(struct agent *agent)
{
    if (agent->closing || uv_is_active((uv_handle_t *)&agent->pods->start_timer))
        return;
    /* Use 1 ms, because libuv would run a 0 ms timer again before it polls for I/O. */
    uv_update_time(agent->loop);
    uv_timer_start(&agent->pods->start_timer, on_start_timer, 1, 0);
}

static void on_gang_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    bool has_waiting = false;
    for (struct agent_pod *pod = NULL; !agent->closing && (pod = pods_next(agent, pod)) != NULL;) {
        if (pod->gang != AGENT_GANG_AWAITED)
            continue;
        if (core_gang_wait(agent->core, pod->uid) != NULL) {
            has_waiting = true;
            continue;
        }
        pod->gang = AGENT_GANG_UNCHECKED;
        pods_enqueue(agent, pod);
        pods_start_soon(agent);
    }
    if (!has_waiting)
        uv_timer_stop(timer);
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
        if (pod->state == AGENT_POD_WAITING)
            try_start(agent, pod);
        if (pod->gang == AGENT_GANG_AWAITED && !agent->closing &&
            !uv_is_active((uv_handle_t *)&agent->pods->gang_timer))
            uv_timer_start(&agent->pods->gang_timer, on_gang_timer, GANG_POLL_MS, GANG_POLL_MS);
        uint64_t spent_us = iterations_cpu_us() - began_us;
        agent->pods->starts_cpu_us += spent_us;
        if (pod->state == AGENT_POD_WAITING && spent_us >= START_COSTLY_US &&
            pod->retry_boot_ms <= agent_now().boot_ms)
            try_later(pod);
    }
    if (agent->pods->starts_cpu_us > 0)
        pods_start_soon(agent);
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
    if (pods_is_leftover(pod))
        agent_pod_set_state(pod, AGENT_POD_RESTARTING);
    else
        pods_enqueue(agent, pod);
    start_queued(agent);
}

/* ---- Stopping */

static void on_unmount_timer(uv_timer_t *timer);

static void watch_unmounts(struct agent *agent)
{
    if (!uv_is_active((uv_handle_t *)&agent->pods->unmount_timer))
        uv_timer_start(&agent->pods->unmount_timer, on_unmount_timer, UNMOUNT_POLL_MS,
                       UNMOUNT_POLL_MS);
}

static bool has_csi_mounts(const struct agent *agent, const struct agent_pod *pod)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod->uid, id);
    return agent->csi != NULL && csi_has_pod(agent->csi, id);
}

bool pods_delay_release(struct agent *agent, struct agent_pod *pod)
{
    if (pod->release_boot_ms != 0 || !has_csi_mounts(agent, pod))
        return false;
    release_soon(agent, pod);
    return true;
}

static void release_now(struct agent *agent, struct agent_pod *pod)
{
    (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
    pods_unpin(agent, pod->uid);
    pods_drop(agent, pod);
}

static void stop_now(struct agent *agent, struct agent_pod *pod, uint32_t grace_ms,
                     const char *reason)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(pod->uid, id);
    pod->delayed_stop.since_boot_ms = 0;
    if (runtime_stop_pod(agent->runtime, id, grace_ms, reason, &ERROR_INIT) == 0)
        agent_pod_set_state(pod, AGENT_POD_STOPPING);
    else if (!pods_delay_release(agent, pod))
        release_now(agent, pod);
}

static void on_unmount_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    if (agent->closing)
        return;
    const uint64_t unmount_ms = csi_volumes_unmount_ms(agent);
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    uv_timer_stop(timer);
    for (struct agent_pod *pod = pods_next(agent, NULL), *next; pod != NULL; pod = next) {
        struct delayed_stop *stop = &pod->delayed_stop;
        next = pods_next(agent, pod);
        if (pod->release_boot_ms != 0) {
            if (now_boot_ms < pod->release_boot_ms && has_csi_mounts(agent, pod))
                watch_unmounts(agent);
            else
                release_now(agent, pod);
        } else if (stop->since_boot_ms != 0) {
            stop->delay_ms = unmount_ms > 0 ? max_u64(stop->delay_ms, unmount_ms) : 0;
            if (now_boot_ms < stop->since_boot_ms + stop->delay_ms)
                watch_unmounts(agent);
            else
                stop_now(agent, pod, stop->grace_ms, stop->reason);
        }
    }
}

/* The pod of a CSI driver outlives the pods that stop along with it, as in a shutdown, because only
 * it can unmount their volumes. A second request stops it at once. */
void pods_stop(struct agent *agent, const struct effect *effect)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    const uint32_t grace_ms = (uint32_t)min_u64(effect->duration_ms, UINT32_MAX);
    const char *reason = effect->text.data != NULL ? (const char *)effect->text.data : "";
    pod_id_format(effect->pod_uid, id);
    /* Thousands of retired pods can be deleted at once, so they stay out of the table. */
    if (pod == NULL && (agent->csi == NULL || !csi_has_pod(agent->csi, id)) &&
        runtime_stop_pod(agent->runtime, id, grace_ms, reason, &ERROR_INIT) == 0)
        return;
    if (pod == NULL)
        pod = pods_add(agent, effect->pod_uid);
    if (pods_is_leftover(pod)) { /* The pod has not run since the host rebooted. */
        agent_pod_set_state(pod, AGENT_POD_LEFTOVER);
        (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
    } else if (pod->state == AGENT_POD_STARTED && pod->delayed_stop.since_boot_ms == 0 &&
               csi_volumes_may_need(agent, id)) {
        pod->delayed_stop =
            (struct delayed_stop){.since_boot_ms = agent_now().boot_ms, .grace_ms = grace_ms};
        TEXT_COPY(pod->delayed_stop.reason, reason);
        watch_unmounts(agent);
    } else {
        stop_now(agent, pod, grace_ms, reason);
    }
}

void pods_cut_off(struct agent *agent)
{
    for (struct agent_pod *pod = NULL; (pod = pods_next(agent, pod)) != NULL;) {
        char id[RUNTIME_POD_ID_CHARS + 1];
        pod_id_format(pod->uid, id);
        if (!runtime_cut_off_pod(agent->runtime, id))
            continue;
        if (has_csi_mounts(agent, pod))
            agent_due(agent, WORK_ENDED_PODS);
        if (pod->state != AGENT_POD_STOPPING)
            continue;
        agent_pod_set_state(pod, AGENT_POD_LEFTOVER);
        pods_set_ip(agent, pod, 0);
        (void)defer_status(agent, pod, WIRE_ASSIGNMENT_STATE_RELEASED, "", "");
    }
}

void pods_limit(struct agent *agent, const struct effect *effect)
{
    struct agent_pod *pod = agent_pod_find(agent, effect->pod_uid);
    if (pod == NULL)
        return;
    pod->until_boot_ms = effect->until_boot_ms;
    if (pod->state != AGENT_POD_WAITING)
        apply_limit(agent, pod);
}

void pods_try_waiting(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    while ((pod = pods_next(agent, pod)) != NULL)
        if (pod->state == AGENT_POD_WAITING && pod->body.size_bytes > 0 &&
            pod->retry_boot_ms <= now_boot_ms)
            pods_enqueue(agent, pod);
    start_queued(agent);
}

void pods_close(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while ((pod = pods_next(agent, NULL)) != NULL)
        pods_drop(agent, pod);
}
