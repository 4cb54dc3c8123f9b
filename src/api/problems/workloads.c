/* The problems of pods and workloads. A pod's problem belongs to its workload, so that it keeps its
 * key when the pod is replaced. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kube/shoal.h"
#include "model/object/workspace.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "model/units/timestamp.h"
#include "shoal/finished.h"
#include "shoal/pod_objects.h"
#include "shoal/queue.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

/* How long a new pod may take to pull its image and become Ready. */
#define STARTUP_MS (HOLD_LONG_S * 1000)

static const struct problem_type pods_not_ready = {"PodsNotReady", PROBLEM_SEVERITY_ERROR,
                                                   HOLD_SHORT_S, HINT_POD_UNKNOWN};
static const struct problem_type pod_failed = {"PodFailed", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                               HINT_POD_FAILED};
static const struct problem_type unschedulable = {"Unschedulable", PROBLEM_SEVERITY_ERROR,
                                                  HOLD_SHORT_S, HINT_WHY};
static const struct problem_type pods_missing = {"PodsMissing", PROBLEM_SEVERITY_ERROR, HOLD_LONG_S,
                                                 HINT_WHY};
static const struct problem_type rollout_failed = {"RolloutFailed", PROBLEM_SEVERITY_ERROR,
                                                   HOLD_SHORT_S, HINT_ROLLOUT_FAILED};
static const struct problem_type job_failed = {"JobFailed", PROBLEM_SEVERITY_ERROR, HOLD_NODE_S,
                                               HINT_JOB_FAILED};

/* Returns true for the Job or Pod of `shoal run`. Most experiments fail a few times, and whoever
 * has started one sees that in its output and in the list of runs. */
static bool is_experiment(const struct store_object *object)
{
    if (object == NULL)
        return false;
    const struct model_pairs *labels = &KUBE_METADATA(object)->labels;
    return string_equal(model_pairs_text(labels, MODEL_LABEL_RUN_JOB), "true") ||
           string_equal(model_pairs_text(labels, MODEL_LABEL_COMPOSE_ONE_OFF), "true");
}

/* ---- Pods */

/* A pod's slot, and what its node has reported. It is copied, because presenting the pod reads the
 * store. */
struct report {
    struct wire_slot slot;
    enum cause cause;
    char message[WIRE_ASSIGNMENT_MESSAGE_BYTES_MAX + 1];
};

static struct report report_of(const struct wire_assignment *assignment)
{
    const struct pod_message message = pod_message_find(assignment);
    struct report report = {.slot = assignment->slot, .cause = message.cause};
    if (message.text.size_bytes > 0)
        TEXT_FORMAT(report.message, "%.*s", BYTES_ARGS(message.text));
    return report;
}

static bool is_overdue(enum cause cause)
{
    return cause == CAUSE_STARTUP_OVERDUE || cause == CAUSE_READINESS_OVERDUE ||
           cause == CAUSE_PORT_OVERDUE;
}

/* Returns a starting pod's message without the kubelet's list of containers, or else NULL. */
static const char *brief_of(const struct pod_state *state, const struct report *report)
{
    const char *result = strchr(report->message, ':');
    if (!string_equal(state->status, "Running"))
        return string_equal(state->status, "ContainerCreating") && report->message[0] == '\0'
                   ? "its container is being created"
                   : NULL;
    /* The user has not written the probe that waits for a port, so only its result is shown. */
    if ((report->cause == CAUSE_PORT_CLOSED || report->cause == CAUSE_PORT_OVERDUE) &&
        result != NULL)
        return result + strspn(result, ": ");
    return report->message[0] != '\0' ? report->message : "its health check has not passed yet";
}

/* Returns true if the pod is on a node, and its current attempt to start has not failed. */
static bool is_progressing(const json_t *pod, const struct pod_state *state, enum cause cause)
{
    /* As in "Init:ErrImagePull", and unlike "Init:0/1". */
    const bool has_init_failed =
        string_has_prefix(state->status, "Init:") && strchr(state->status, '/') == NULL;
    /* The status of such a pod stays ContainerCreating. */
    const bool cannot_mount =
        !string_equal(state->status, "Running") && cause == CAUSE_CANNOT_MOUNT;
    return state->tone == TONE_WARN && !has_init_failed && !cannot_mount && !is_overdue(cause) &&
           field_text(pod, "spec.nodeName")[0] != '\0';
}

/* Returns true for a new pod that has not been restarted. */
static bool is_new(const json_t *pod, const struct pod_state *state, wall_ms_t now_wall_ms)
{
    wall_ms_t created_wall_ms = 0;
    return state->restarts == 0 &&
           timestamp_parse(field_text(pod, "metadata.creationTimestamp"), &created_wall_ms) &&
           now_wall_ms < created_wall_ms + STARTUP_MS;
}

/* Decides how much attention the problem of a pod needs. */
static void judge_pod(const json_t *pod, const struct pod_state *state, enum cause cause,
                      wall_ms_t now_wall_ms, struct finding *finding)
{
    const bool is_young = finding->down_node == 0 && is_new(pod, state, now_wall_ms);
    const bool progresses = finding->down_node == 0 && is_progressing(pod, state, cause);
    finding->outlook = progresses ? OUTLOOK_PROGRESSING : OUTLOOK_FAILING;
    /* A workload replaces a failed pod, and has a problem of its own if that does not help. */
    finding->is_routine = state->done ? !finding->kind->standalone : progresses && is_young;
    /* A slow server without a start period should not cause an alert at each start. */
    finding->is_muted = is_young && is_overdue(cause);
}

/* Returns true for the reasons of a vacancy that name commands, and quote only validated names. Any
 * other may come from a webhook or policy that repeats a part of the pod. */
static bool is_about_claim(enum cause cause)
{
    return cause == CAUSE_CLAIM_PROVISIONING || cause == CAUSE_CLAIM_BUSY ||
           cause == CAUSE_DATA_NEWER || cause == CAUSE_DATA_AWAITS_NODE ||
           cause == CAUSE_DATA_FAILS_OVER || cause == CAUSE_DATA_AWAITS_REMOVAL ||
           cause == CAUSE_DATA_AWAITS_FAILOVER;
}

/* Takes ownership of `pod`, which may be NULL. */
static void add_pod(struct problem_scan *scan, json_t *pod, const struct report *report,
                    struct finding finding)
{
    const char *node = field_text(pod, "spec.nodeName");
    /* The controllers then explain the wait, and what the containers last reported is outdated. */
    const bool is_awaited = finding.down_node != 0 &&
                            string_equal(field_text(pod, "status.reason"), STORE_REASON_NODE_LOST);
    const char *detail = is_awaited ? field_text(pod, "status.message") : pod_state_message(pod);
    const enum cause pending =
        pod != NULL && (node[0] == '\0' || is_awaited)
            ? core_pending_cause(scan->api->host.core, report->slot.workload_uid,
                                 report->slot.ordinal)
            : CAUSE_NONE;
    const bool awaits_claim = is_about_claim(pending);
    buf_auto_t label = BUF_INIT, message = BUF_INIT;
    struct pod_state state;
    struct pod_cause cause;
    if (pod == NULL)
        return;
    pod_state_of(pod, scan_now_wall_ms(scan), &state);
    finding.pod = field_text(pod, "metadata.name");
    finding.node = node;
    buf_printf(&label, "pod/%s%s%s", finding.pod, node[0] != '\0' ? " on " : "", node);
    buf_printf(&message, "%s%s%s",
               string_equal(state.status, "Running") ? "not ready" : state.status,
               detail[0] != '\0' ? ": " : "", detail);
    if ((node[0] == '\0' || awaits_claim) && !state.done)
        pod_cause_of_vacancy(pending, detail, &cause);
    else
        pod_cause_find(pod, report->cause, scan_now_wall_ms(scan), &cause);
    finding.type = state.done ? &pod_failed : &pods_not_ready;
    finding.label = buf_text(&label);
    finding.message = buf_text(&message);
    finding.hint = node[0] != '\0' && finding.down_node != 0 && !state.done && !awaits_claim
                       ? HINT_POD_NODE_DOWN
                       : cause.hint;
    finding.quotes_tenant = !awaits_claim;
    finding.container = cause.container;
    finding.other = cause.other;
    finding.brief = brief_of(&state, report);
    judge_pod(pod, &state, report->cause, scan_now_wall_ms(scan), &finding);
    if (!state.healthy && field_at(pod, "metadata.deletionTimestamp") == NULL)
        scan_add(scan, &finding);
    json_decref(pod);
}

/* Recognizes nearly all pods without rendering them. */
static bool is_healthy(const struct wire_assignment *assignment)
{
    return assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
           assignment->state == WIRE_ASSIGNMENT_STATE_RELEASED ||
           (assignment->state == WIRE_ASSIGNMENT_STATE_RUNNING && assignment->ready &&
            assignment->reason.size_bytes == 0);
}

/* The old pod stays Ready while the data of its replacement cannot be fetched. */
static void diagnose_update(struct problem_scan *scan, const struct wire_assignment *assignment,
                            struct finding finding)
{
    buf_auto_t label = BUF_INIT, message = BUF_INIT;
    if (assignment->state != WIRE_ASSIGNMENT_STATE_RUNNING || assignment->message.size_bytes == 0 ||
        assignment->cause != CAUSE_UPDATE_DOWNLOAD_FAILED)
        return;
    buf_append_bytes(&message, assignment->message);
    buf_printf(&label, "%s/%s", finding.kind->singular, finding.name);
    finding.type = &rollout_failed;
    finding.hint = HINT_UPDATE_DATA;
    finding.label = buf_text(&label);
    finding.message = buf_text(&message);
    finding.quotes_tenant = true;
    if (scan_find(scan, &finding) == NULL)
        scan_add(scan, &finding);
}

/* A failed pod outlives its Job, and a schedule knows whether that still matters. */
static bool is_accounted_for(const struct problem_scan *scan,
                             const struct wire_assignment *assignment,
                             const struct finding *finding)
{
    return assignment->state == WIRE_ASSIGNMENT_STATE_FAILED &&
           (finding->schedule.kind != NULL ||
            is_experiment(lookup_get(scan->api->host.core, finding->kind, finding->namespace_name,
                                     finding->name)));
}

void diagnose_assignments(struct problem_scan *scan)
{
    const struct store_assignment_cursor after = scan->assignment;
    STORE_PODS_FOREACH (visited, core_store(scan->api->host.core), scan->namespace_name, &after,
                        true) {
        const struct wire_assignment assignment = *visited; /* Rendering reads the store. */
        struct model_key key;
        if (!scan_may_continue(scan))
            break;
        scan->assignment = pods_cursor_at(&assignment);
        if (assignment.state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
            core_pod_is_deleted(scan->api->host.core, &assignment) ||
            !model_workload_key(assignment.workload_key, &key))
            continue;
        struct finding base = {.kind = model_kind_info(key.kind),
                               .namespace_name = key.namespace_name,
                               .name = key.name};
        const char *crashes_key = diagnose_crashes(scan, &assignment, base);
        if (!is_healthy(&assignment)) {
            base.down_node = node_is_down(scan->api, assignment.node) ? assignment.node : 0;
            struct finding finding = base;
            const struct report report = report_of(&assignment);
            finding.cause = crashes_key;
            schedule_find(scan, &finding);
            if (!is_accounted_for(scan, &assignment, &finding))
                add_pod(scan, pods_present(scan->api, &assignment), &report, finding);
        } else {
            diagnose_update(scan, &assignment, base);
            if (assignment.state == WIRE_ASSIGNMENT_STATE_RUNNING && crashes_key == NULL)
                diagnose_recovery(scan, &assignment, base);
        }
        if (assignment.state == WIRE_ASSIGNMENT_STATE_RUNNING && base.down_node == 0)
            diagnose_needs(scan, &assignment, base);
    }
}

/* There may be thousands of Jobs or Pods that wait. Rendering each would dominate the scan. */
static bool try_skip(struct problem_scan *scan, const struct store_object *object,
                     const char *namespace_name)
{
    const bool is_skipped = core_awaits_turn(scan->api->host.core, object->uid) ||
                            scan_is_truncated(scan, namespace_name);
    scan->list.skipped_count += is_skipped;
    return is_skipped;
}

/* Implements `core_pod_render`. A Pod that has ended keeps its last state after its assignment is
 * gone. One that is on no node has no slot in its state, so the report keeps the Pod's own. */
static json_t *take_report(void *context, const struct wire_assignment *state,
                           const char *node_name)
{
    struct report *report = context;
    if (state->node != 0)
        *report = report_of(state);
    return NULL;
}

/* Diagnoses a standalone Pod that is on no node. A workload reports its own Pending pods. */
void diagnose_pod(struct problem_scan *scan, const struct store_object *object, struct finding base)
{
    if (core_pod_is_pending(scan->api->host.core, object->uid) ||
        try_skip(scan, object, base.namespace_name))
        return;
    struct report report = {.cause = CAUSE_NONE};
    ARRAY_COPY(report.slot.workload_uid, object->uid);
    (void)core_pod_state(scan->api->host.core, object->uid, NULL, take_report, &report);
    base.down_node = scan_outage_after(scan, object);
    add_pod(scan, pods_present_unassigned(scan->api, object), &report, base);
}

/* ---- Workloads */

/* Reports the slots that are on no node, by reason, as in "deployment.apps/web replica 1,2". */
static void add_vacancies(struct problem_scan *scan, const json_t *slots, struct finding finding)
{
    const char *title = finding.label;
    finding.type = &unschedulable;
    for (size_t i = 0; i < json_array_size(slots); i++) {
        buf_auto_t label = BUF_INIT;
        struct pod_cause cause;
        size_t count = 0, first = 0;
        finding.message = field_text(json_array_get(slots, i), "reason");
        buf_append_text(&label, title);
        for (size_t j = 0; j < json_array_size(slots); j++) {
            const json_t *slot = json_array_get(slots, j);
            if (field_true(slot, "placed") ||
                !string_equal(field_text(slot, "reason"), finding.message))
                continue;
            first = count++ == 0 ? j : first;
            if (!finding.kind->runs_per_node)
                buf_printf(&label, "%s%lld", count == 1 ? " replica " : ",",
                           (long long)field_number(slot, "ordinal", 0));
        }
        finding.label = buf_text(&label);
        if (count > 0 && first == i) {
            const enum cause pending = cause_parse(field_text(json_array_get(slots, i), "cause"));
            pod_cause_of_vacancy(pending, finding.message, &cause);
            finding.hint = cause.hint;
            finding.other = cause.other;
            finding.quotes_tenant = !is_about_claim(pending);
            scan_add(scan, &finding);
        }
    }
}

/* Returns the problem that explains why the workload lacks Ready pods, or NULL. */
static const struct problem *find_explanation(const struct problem_scan *scan,
                                              struct finding finding)
{
    finding.type = &unschedulable;
    const struct problem *problem = scan_find(scan, &finding);
    finding.type = &pods_not_ready;
    return problem != NULL ? problem : scan_find(scan, &finding);
}

static void add_failure(struct problem_scan *scan, struct finding finding, const char *what,
                        const json_t *condition)
{
    buf_auto_t message = BUF_INIT;
    buf_printf(&message, "%s failed: %s", what, field_text(condition, "message"));
    finding.message = buf_text(&message);
    finding.quotes_tenant = true;
    finding.outlook = OUTLOOK_FINAL;
    scan_add(scan, &finding);
}

static void diagnose_job(struct problem_scan *scan, const struct store_object *object,
                         const json_t *job, struct finding finding)
{
    const json_t *failure = field_find(field_at(job, "status.conditions"), "type", "Failed");
    wall_ms_t failed_wall_ms = 0;
    if (string_equal(field_text(failure, "status"), "True")) {
        (void)timestamp_parse(field_text(failure, "lastTransitionTime"), &failed_wall_ms);
        if (!scan_is_near_outage(scan, failed_wall_ms))
            finding.down_node = 0;
        finding.type = &job_failed;
        if (string_equal(field_text(failure, "reason"), "DeadlineExceeded"))
            finding.hint = HINT_JOB_DEADLINE;
        /* A schedule knows whether a later run succeeded. */
        if (finding.schedule.kind == NULL && !is_experiment(object))
            add_failure(scan, finding, "the Job", failure);
    } else if (!string_equal(field_condition(job, "Complete"), "True") &&
               !field_true(job, "spec.suspend")) {
        finding.progress = (uint64_t)field_number(job, "status.succeeded", 0);
        add_vacancies(scan, field_at(job, "status.pendingSlots"), finding);
    }
}

/* Notes what `attribute_clients` needs to know about a workload that predates an outage. */
static void note_outage(struct problem_scan *scan, struct finding finding, bool is_unavailable)
{
    finding.type = &pods_not_ready;
    const struct problem *unready = scan_find(scan, &finding);
    if (unready != NULL && !unready->is_routine && unready->cause[0] == '\0')
        json_array_append_new(scan->client_problems, json_integer(unready - scan->list.items));
    else if (is_unavailable && !finding.kind->runs_per_node)
        json_object_set_new(scan->disrupted_namespaces, finding.namespace_name, json_true());
}

void attribute_clients(struct problem_scan *scan)
{
    JSON_ARRAY_FOREACH (client_problem, scan->client_problems) {
        struct problem *problem = &scan->list.items[json_integer_value(client_problem)];
        if (json_object_get(scan->disrupted_namespaces, problem->namespace_name) != NULL)
            scan_attribute(scan, problem, scan->down_node);
    }
}

/* Returns true if a pod of the workload is within its termination grace period. Its replacement may
 * need its name or its resources. */
static bool awaits_termination(const struct problem_scan *scan, const uint8_t uid[static 16])
{
    const struct store *store = core_store(scan->api->host.core);
    STORE_BRIEFS_FOREACH (brief, store, .workload_uid = uid) {
        struct wire_assignment space;
        if (brief->state != WIRE_ASSIGNMENT_STATE_STOPPING)
            continue;
        const struct wire_assignment *pod = store_assignment_of_brief(store, brief, &space);
        if (scan_now_wall_ms(scan) <
            pod->stopping_wall_ms +
                min_u64(((uint64_t)pod->grace_s + HOLD_NODE_S) * 1000, STARTUP_MS))
            return true;
    }
    return false;
}

/* A start is no longer routine once it has left the workload without a Ready pod for a minute. */
static void note_slow_start(struct problem_scan *scan, const uint8_t uid[static 16],
                            struct finding finding)
{
    finding.type = &pods_not_ready;
    const struct problem *found = scan_find(scan, &finding);
    if (found == NULL || !found->is_routine)
        return;
    struct problem *problem = &scan->list.items[found - scan->list.items];
    STORE_BRIEFS_FOREACH (pod, core_store(scan->api->host.core), .workload_uid = uid)
        problem->is_muted |= pod->state < WIRE_ASSIGNMENT_STATE_STOPPING &&
                             scan_now_wall_ms(scan) > pod->created_wall_ms + HOLD_SHORT_S * 1000;
    problem->is_routine = !problem->is_muted;
}

static void diagnose_replicas(struct problem_scan *scan, const uint8_t uid[static 16],
                              const json_t *workload, struct finding finding)
{
    const json_t *status = json_object_get(workload, "status");
    const json_t *rollout = field_find(field_at(status, "conditions"), "type", "Progressing");
    const bool per_node = finding.kind->runs_per_node;
    const int64_t ready_count = field_number(status, per_node ? "numberReady" : "readyReplicas", 0);
    const int64_t desired_count =
        field_number(workload, per_node ? "status.desiredNumberScheduled" : "spec.replicas", 1) -
        field_number(status, "completedReplicas", 0);
    if (finding.down_node != 0)
        note_outage(scan, finding, ready_count == 0 && desired_count > 0);
    finding.progress =
        (uint64_t)field_number(status, per_node ? "updatedNumberScheduled" : "updatedReplicas", 0);
    if (ready_count == 0)
        note_slow_start(scan, uid, finding);
    finding.is_routine = awaits_termination(scan, uid);
    add_vacancies(scan, field_at(status, "pendingSlots"), finding);
    const struct problem *explanation = find_explanation(scan, finding);
    if (string_equal(field_text(rollout, "reason"), "ProgressDeadlineExceeded")) {
        finding.type = &rollout_failed;
        finding.is_routine = false;
        finding.cause = explanation != NULL ? explanation->key : NULL;
        add_failure(scan, finding, "the rollout", rollout);
    } else if (explanation == NULL && ready_count < desired_count) {
        /* The reason is unknown, but the workload must not appear healthy. */
        finding.type = &pods_missing;
        finding.message = "not all pods are ready";
        finding.outlook = OUTLOOK_PROGRESSING;
        scan_add(scan, &finding);
    }
}

void diagnose_workload(struct problem_scan *scan, const struct store_object *object,
                       struct finding base)
{
    const struct model_kind_info *kind = base.kind;
    char title[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (kind->revision_label != NULL && model_owners_of(object->body, owners) > 0)
        return; /* A Deployment has adopted it. */
    if (kind->runs_to_completion ? try_skip(scan, object, base.namespace_name)
                                 : core_awaits_turn(scan->api->host.core, object->uid))
        return;
    json_auto_t *workload = present_folded(scan->api, object, kind);
    TEXT_FORMAT(title, "%s%s%s/%s", kind->singular, kind->group[0] != '\0' ? "." : "", kind->group,
                base.name);
    base.label = title;
    schedule_find(scan, &base);
    base.down_node = scan_outage_after(scan, object);
    if (field_at(workload, "metadata.deletionTimestamp") != NULL)
        return;
    if (kind->runs_to_completion)
        diagnose_job(scan, object, workload, base);
    else
        diagnose_replicas(scan, object->uid, workload, base);
}
