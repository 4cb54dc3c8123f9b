/* Passes the runtime's reports on to the core: the status of each pod, and the pods that a new
 * agent adopts. Once a pod has ended, it releases what the pod held. */
#include "src/agent/pods/pods.h"

#include <string.h>

#include "base/integer.h"
#include "base/text.h"
#include "runtime/reboot.h"
#include "shoal/leases.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/images/images.h"
#include "src/agent/network/policies.h"
#include "src/agent/pods/pods_internal.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_status.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/crash_quarantine.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/write_conflicts.h"

/* Called when a pod's remains from before the reboot have been removed. Starts the pod if that was
 * requested meanwhile. */
static void on_leftover_gone(struct agent *agent, struct agent_pod *pod)
{
    if (pod->state == AGENT_POD_LEFTOVER) {
        pods_unpin(agent, pod->uid);
        pods_drop(agent, pod);
        return;
    }
    agent_pod_set_state(pod, AGENT_POD_WAITING);
    pods_enqueue(agent, pod);
}

static void on_gone(struct agent *agent, struct agent_pod *pod, struct event *event)
{
    event->pod.refused = pod != NULL && pod->state != AGENT_POD_STOPPING;
    if (pod != NULL && !event->pod.refused && pods_delay_release(agent, pod)) {
        pods_set_ip(agent, pod, 0);
        event->pod.state = WIRE_ASSIGNMENT_STATE_STOPPING;
        return;
    }
    pods_unpin(agent, event->pod.pod_uid);
    if (pod != NULL)
        pods_drop(agent, pod);
}

/* Retries pods that wait for a volume or a device, which a terminated pod may have released. */
static void retry_blocked_pods(struct agent *agent)
{
    struct agent_pod *pod = NULL;
    while ((pod = pods_next(agent, pod)) != NULL)
        if (pod->state == AGENT_POD_WAITING &&
            STRING_IS_ONE_OF(pod->reason, WRITERS_REASON, DEVICES_WAIT_REASON))
            pods_enqueue(agent, pod);
    /* Start the pods later, because the runtime keeps a removed pod's ID reserved until this
     * callback returns. */
    if (!TAILQ_EMPTY(&agent->pods->start_queue))
        pods_start_soon(agent);
}

/* Forgets a pod whose final status the core has. The builds still read the status of their pods,
 * and soon delete them. */
static void retire_if_done(struct agent *agent, const char *id, const struct core_pod *reported)
{
    struct agent_pod *pod = agent_pod_find(agent, reported->pod_uid);
    if (pod == NULL || pod->state != AGENT_POD_STARTED || pod->delayed_stop.since_boot_ms != 0 ||
        (reported->state != WIRE_ASSIGNMENT_STATE_SUCCEEDED &&
         reported->state != WIRE_ASSIGNMENT_STATE_FAILED) ||
        pod_object_has_build_image(agent, pod->uid))
        return;
    runtime_retire_pod(agent->runtime, id);
    pods_release_inputs(agent, pod->uid);
    pods_drop(agent, pod);
}

/* Requests a check of the image of each container that has failed, because the cause may be a
 * damaged image. */
static void suspect_images(struct agent *agent, const struct pod_status *report,
                           const struct core_pod *pod)
{
    for (size_t i = 0; i < pod->containers_count; i++) {
        const struct wire_container_status *container = &report->containers[i];
        if (container->image_id.size_bytes > 0 && !container->ready &&
            (pod->refused || container->exit_code != 0 || container->last_exit_code != 0))
            scrub_suspect(agent, report->image_ids[i]);
    }
}

void pods_on_status(void *user, const struct runtime_status *status)
{
    struct agent *agent = user;
    struct pod_status report;
    struct event event = {.kind = EVENT_POD_STATUS};
    if (agent->closing)
        return;
    pod_status_from_runtime(agent, status, &report, &event.pod);
    struct agent_pod *pod = agent_pod_find(agent, event.pod.pod_uid);
    if (pod != NULL && pods_is_leftover(pod)) {
        if (status->gone) {
            on_leftover_gone(agent, pod);
            retry_blocked_pods(agent);
        }
        return;
    }
    if (!status->terminating)
        suspect_images(agent, &report, &event.pod);
    bool is_healthy = quarantine_enter_pod(agent, event.pod.pod_uid);
    if (status->gone)
        on_gone(agent, pod, &event);
    else if (pod != NULL && is_healthy)
        HOOKS_CALL(features_agent, pod_adjust_status, agent, pod, &report, &event.pod);
    core_leave(agent->core);
    bool ended = status->gone || status->phase == RUNTIME_PHASE_SUCCEEDED ||
                 status->phase == RUNTIME_PHASE_FAILED;
    if (pod != NULL && !status->gone)
        pods_set_ip(agent, pod, ended ? 0 : load_be32(event.pod.ip + 12));
    if (!pod_status_can_skip(status, pod, policies_are_active(agent)))
        agent_step(agent, &event);
    if (!ended)
        return;
    if (status->is_at_rest && is_healthy)
        retire_if_done(agent, status->id, &event.pod);
    retry_blocked_pods(agent);
    agent_due(agent, WORK_ENDED_PODS);
}

void pods_report_saved(struct agent *agent)
{
    for (struct agent_pod *pod = pods_next(agent, NULL), *next; pod != NULL; pod = next) {
        char id[RUNTIME_POD_ID_CHARS + 1];
        struct runtime_status status;
        struct error ignored = ERROR_INIT;
        next = pods_next(agent, pod);
        if (!pod->has_saved_files)
            continue;
        pod->has_saved_files = false;
        pod_id_format(pod->uid, id);
        if (runtime_pod_status(agent->runtime, id, &status, &ignored) == 0)
            pods_on_status(agent, &status);
    }
}

static void report_killed(struct agent *agent, const struct agent_pod *pod)
{
    struct event event = {
        .kind = EVENT_POD_STATUS,
        .pod = {.state = WIRE_ASSIGNMENT_STATE_RELEASED, .reason = CORE_POD_KILLED}};
    memcpy(event.pod.pod_uid, pod->uid, sizeof(pod->uid));
    agent_step(agent, &event);
}

void pods_on_adopted(void *user, const struct runtime_status *status, bool lost)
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
    /* The runtime's state is input, and so not a transition. If the last agent stopped the pod, its
     * removal must not count as a failed start. */
    pod->state = status->terminating ? AGENT_POD_STOPPING : AGENT_POD_STARTED;
    bool finished = event.pod.state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                    event.pod.state == WIRE_ASSIGNMENT_STATE_FAILED;
    if (lost && !runtime_follows_reboot(agent->runtime))
        report_killed(agent, pod);
    if (lost && !finished) {
        /* The host rebooted, or the shim has killed the pod. Remove the leftovers; the core decides
         * whether this node still has the slot. */
        pod->state = AGENT_POD_LEFTOVER;
        (void)runtime_stop_pod(agent->runtime, status->id, 0, "the node restarted", &error);
        agent_warn("pod %s is no longer running", status->id);
        return;
    }
    HOOKS_CALL(features_agent, pod_adjust_status, agent, pod, &report, &event.pod);
    pods_set_ip(agent, pod, finished ? 0 : load_be32(event.pod.ip + 12));
    agent_log("adopted pod %s", status->id);
    agent_step(agent, &event);
}
