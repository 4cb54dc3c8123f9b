/* The names, labels and values follow docs/metrics and internal/store of kube-state-metrics 2. */
#include "src/api/metrics/kube_state_families.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "model/units/timestamp.h"
#include "src/api/metrics/metrics.h"

/* One metric of one object or container. */
struct sample {
    const char *name, *labels, *path;
    const json_t *json;
    struct buf *out;
};

/* Writes everything before the value. `more` holds pairs of a label and its value, and then NULL.
 */
static void begin(const struct sample *sample, const char *const *more)
{
    buf_printf(sample->out, "%s{%s", sample->name, sample->labels);
    for (; *more != NULL; more += 2) {
        buf_printf(sample->out, ",%s=", more[0]);
        metrics_quote(sample->out, more[1]);
    }
    buf_append_text(sample->out, "} ");
}

static void put(const struct sample *sample, int64_t value, const char *const *more)
{
    begin(sample, more);
    buf_printf(sample->out, "%" PRId64 "\n", value);
}
#define LABELS(...) ((const char *const[]){__VA_ARGS__, NULL})
#define NO_LABELS   ((const char *const[]){NULL})

/* ---- Values at a path */

static void put_number(const struct sample *sample)
{
    put(sample, field_number(sample->json, sample->path, 0), NO_LABELS);
}

static void put_optional(const struct sample *sample)
{
    if (field_at(sample->json, sample->path) != NULL)
        put_number(sample);
}

static void put_flag(const struct sample *sample)
{
    put(sample, field_true(sample->json, sample->path), NO_LABELS);
}

static void put_presence(const struct sample *sample)
{
    put(sample, field_at(sample->json, sample->path) != NULL, NO_LABELS);
}

static void put_length(const struct sample *sample)
{
    put(sample, (int64_t)json_array_size(field_at(sample->json, sample->path)), NO_LABELS);
}

static void put_time(const struct sample *sample)
{
    wall_ms_t wall_ms = 0;
    if (timestamp_parse(field_text(sample->json, sample->path), &wall_ms))
        put(sample, (int64_t)(wall_ms / 1000), NO_LABELS);
}

static void put_bytes(const struct sample *sample)
{
    uint64_t size_bytes = 0;
    if (model_quantity_parse_whole(field_text(sample->json, sample->path), &size_bytes) == 0)
        put(sample, (int64_t)size_bytes, NO_LABELS);
}

static void put_reason(const struct sample *sample)
{
    const char *reason = field_text(sample->json, sample->path);
    if (reason[0] != '\0')
        put(sample, 1, LABELS("reason", reason));
}

static void put_revision(const struct sample *sample)
{
    put(sample, 1, LABELS("revision", field_text(sample->json, sample->path)));
}

/* ---- States, which have one series for each possible value */

static const char *const truths[] = {"true", "false", "unknown", NULL};

static void put_choice(const struct sample *sample, const char *label, const char *const *choices,
                       const char *chosen)
{
    for (; *choices != NULL && chosen[0] != '\0'; choices++)
        put(sample, strcasecmp(*choices, chosen) == 0, LABELS(label, *choices));
}

static void put_pod_phase(const struct sample *sample)
{
    put_choice(sample, "phase", LABELS("Pending", "Succeeded", "Failed", "Running", "Unknown"),
               field_text(sample->json, "status.phase"));
}

static void put_pvc_phase(const struct sample *sample)
{
    put_choice(sample, "phase", LABELS("Lost", "Bound", "Pending"),
               field_text(sample->json, "status.phase"));
}

/* `path` is the type of the condition. */
static void put_condition(const struct sample *sample)
{
    put_choice(sample, "condition", truths, field_condition(sample->json, sample->path));
}

/* `path` names the label for each condition's reason, or is NULL. */
static void put_conditions(const struct sample *sample)
{
    JSON_ARRAY_FOREACH (condition, field_at(sample->json, "status.conditions"))
        for (const char *const *truth = truths; *truth != NULL; truth++)
            put(sample, strcasecmp(*truth, field_text(condition, "status")) == 0,
                LABELS("condition", field_text(condition, "type"), "status", *truth, sample->path,
                       field_text(condition, "reason")));
}

/* ---- Metrics of one kind */

static void put_job_failures(const struct sample *sample)
{
    const json_t *conditions = field_at(sample->json, "status.conditions");
    const char *reason = field_text(field_find(conditions, "type", "Failed"), "reason");
    const char *const *known = LABELS("BackoffLimitExceeded", "DeadlineExceeded", "Evicted");
    int64_t count = field_number(sample->json, "status.failed", 0);
    if (count == 0) {
        put(sample, 0, NO_LABELS);
        return;
    }
    put_choice(sample, "reason", known, reason);
    if (!string_in_list(reason, known))
        put(sample, count, LABELS("reason", ""));
}

static void put_owner(const struct sample *sample)
{
    const json_t *owner = json_array_get(field_at(sample->json, "metadata.ownerReferences"), 0);
    const char *is_controller = field_true(owner, "controller") ? "true" : "false";
    put(sample, 1,
        LABELS("owner_kind", field_text(owner, "kind"), "owner_name", field_text(owner, "name"),
               "owner_is_controller", owner != NULL ? is_controller : ""));
}

static void put_cronjob_info(const struct sample *sample)
{
    const json_t *spec = json_object_get(sample->json, "spec");
    const char *zone = field_text(spec, "timeZone");
    put(sample, 1,
        LABELS("schedule", field_text(spec, "schedule"), "concurrency_policy",
               field_text(spec, "concurrencyPolicy"), "timezone",
               zone[0] != '\0' ? zone : "local"));
}

static void put_pod_info(const struct sample *sample)
{
    const json_t *pod = sample->json;
    const json_t *owner = json_array_get(field_at(pod, "metadata.ownerReferences"), 0);
    put(sample, 1,
        LABELS("host_ip", field_text(pod, "status.hostIP"), "pod_ip",
               field_text(pod, "status.podIP"), "node", field_text(pod, "spec.nodeName"),
               "created_by_kind", field_text(owner, "kind"), "created_by_name",
               field_text(owner, "name"), "priority_class",
               field_text(pod, "spec.priorityClassName"), "host_network",
               field_true(pod, "spec.hostNetwork") ? "true" : "false"));
}

static void put_node_info(const struct sample *sample)
{
    const json_t *status = json_object_get(sample->json, "status");
    put(sample, 1,
        LABELS("kubelet_version", field_text(status, "nodeInfo.kubeletVersion"),
               "container_runtime_version", field_text(status, "nodeInfo.containerRuntimeVersion"),
               "system_uuid", field_text(status, "nodeInfo.systemUUID"), "internal_ip",
               field_text(field_find(field_at(status, "addresses"), "type", "InternalIP"),
                          "address")));
}

static void put_resource(const struct sample *sample, const char *name, const char *quantity)
{
    const bool is_cpu = string_equal(name, "cpu");
    const bool is_size = string_in_list(name, LABELS("memory", "ephemeral-storage")) ||
                         model_extended_unit_bytes(name) != 0;
    MEM_AUTO char *label = mem_strdup(name);
    uint64_t amount = 0;
    for (char *c = label; (c = strpbrk(c, "-./")) != NULL;)
        *c = '_';
    if (is_cpu && model_quantity_parse_milli(quantity, &amount) == 0) {
        begin(sample, LABELS("resource", label, "unit", "core"));
        buf_printf(sample->out, "%" PRIu64 ".%03" PRIu64 "\n", amount / 1000, amount % 1000);
    } else if (!is_cpu && model_quantity_parse_whole(quantity, &amount) == 0) {
        put(sample, (int64_t)amount,
            LABELS("resource", label, "unit", is_size ? "byte" : "integer"));
    }
}

static void put_resources(const struct sample *sample)
{
    json_t *resources = field_at(sample->json, sample->path);
    JSON_OBJECT_FOREACH (name, quantity, resources)
        put_resource(sample, name, json_text(quantity));
}

static void put_pvc_info(const struct sample *sample)
{
    const json_t *spec = json_object_get(sample->json, "spec");
    put(sample, 1,
        LABELS("storageclass", field_text(spec, "storageClassName"), "volumename",
               field_text(spec, "volumeName"), "volumemode", field_text(spec, "volumeMode")));
}

/* ---- The tables */

struct family {
    const char *suffix; /* A counter's ends in "_total". */
    void (*put)(const struct sample *sample);
    const char *path, *help;
};

/* clang-format off */
#define CREATED    {"created", put_time, "metadata.creationTimestamp", "Creation time since the Unix epoch."}
#define GENERATIONS \
    {"metadata_generation", put_number, "metadata.generation", "Version of the desired state."}, \
    {"status_observed_generation", put_number, "status.observedGeneration", "Version that the status describes."}
#define REPLICAS \
    {"status_replicas", put_number, "status.replicas", "Pods that exist."}, \
    {"status_replicas_ready", put_number, "status.readyReplicas", "Pods that are Ready."}, \
    {"status_replicas_available", put_number, "status.availableReplicas", "Pods that are available."}, \
    {"status_replicas_updated", put_number, "status.updatedReplicas", "Pods of the current template."}

static const struct family deployments[] = {
    CREATED, GENERATIONS, REPLICAS,
    {"spec_replicas", put_number, "spec.replicas", "Desired pods."},
    {"spec_paused", put_flag, "spec.paused", "1 if the rollout is paused."},
    {"status_replicas_unavailable", put_number, "status.unavailableReplicas", "Desired pods that are not available."},
    {"status_condition", put_conditions, "reason", "1 for the current status of each condition."},
};
static const struct family statefulsets[] = {
    CREATED, GENERATIONS, REPLICAS,
    {"replicas", put_number, "spec.replicas", "Desired pods."},
    {"status_replicas_current", put_number, "status.currentReplicas", "Pods of the current revision."},
    {"status_current_revision", put_revision, "status.currentRevision", "The revision that a rollout replaces."},
    {"status_update_revision", put_revision, "status.updateRevision", "The revision that a rollout creates."},
};
static const struct family daemonsets[] = {
    CREATED, GENERATIONS,
    {"status_desired_number_scheduled", put_number, "status.desiredNumberScheduled", "Nodes that should run the pod."},
    {"status_current_number_scheduled", put_number, "status.currentNumberScheduled", "Nodes that should run the pod, and do."},
    {"status_updated_number_scheduled", put_number, "status.updatedNumberScheduled", "Nodes that run the current template."},
    {"status_number_misscheduled", put_number, "status.numberMisscheduled", "Nodes that run the pod, but should not."},
    {"status_number_ready", put_number, "status.numberReady", "Nodes with a Ready pod."},
    {"status_number_available", put_number, "status.numberAvailable", "Nodes with an available pod."},
    {"status_number_unavailable", put_number, "status.numberUnavailable", "Nodes that lack an available pod."},
};
static const struct family jobs[] = {
    CREATED,
    {"owner", put_owner, NULL, "The Job's owner, such as a CronJob."},
    {"spec_completions", put_optional, "spec.completions", "Pods that must succeed."},
    {"spec_parallelism", put_optional, "spec.parallelism", "Pods that may run at once."},
    {"status_active", put_number, "status.active", "Pods that are running."},
    {"status_succeeded", put_number, "status.succeeded", "Pods that have succeeded."},
    {"status_failed", put_job_failures, NULL, "Pods that have failed, or 1 for the reason why the Job has."},
    {"status_start_time", put_time, "status.startTime", "Start time since the Unix epoch."},
    {"status_completion_time", put_time, "status.completionTime", "Time of success since the Unix epoch."},
    {"complete", put_condition, "Complete", "1 for the status of the condition Complete."},
    {"failed", put_condition, "Failed", "1 for the status of the condition Failed."},
};
static const struct family cronjobs[] = {
    CREATED,
    {"info", put_cronjob_info, NULL, "The schedule and the concurrency policy."},
    {"spec_suspend", put_flag, "spec.suspend", "1 if the CronJob is suspended."},
    {"status_active", put_length, "status.active", "Jobs that are running."},
    {"status_last_schedule_time", put_time, "status.lastScheduleTime", "When the last run was due, since the Unix epoch."},
    {"status_last_successful_time", put_time, "status.lastSuccessfulTime", "When a run last succeeded, since the Unix epoch."},
};
static const struct family pvcs[] = {
    CREATED,
    {"info", put_pvc_info, NULL, "The storage class and the volume."},
    {"status_phase", put_pvc_phase, NULL, "1 for the current phase."},
    {"resource_requests_storage_bytes", put_bytes, "spec.resources.requests.storage", "Requested size."},
};
static const struct family nodes[] = {
    {"info", put_node_info, NULL, "The node's version and address."},
    {"spec_unschedulable", put_flag, "spec.unschedulable", "1 if the node is cordoned."},
    {"status_condition", put_conditions, NULL, "1 for the current status of each condition."},
    {"status_capacity", put_resources, "status.capacity", "The node's resources."},
    {"status_allocatable", put_resources, "status.allocatable", "The resources that pods may request."},
};
static const struct family pods[] = {
    CREATED,
    {"info", put_pod_info, NULL, "The pod's node, addresses and creator."},
    {"owner", put_owner, NULL, "The pod's owner."},
    {"start_time", put_time, "status.startTime", "Start time since the Unix epoch."},
    {"status_phase", put_pod_phase, NULL, "1 for the current phase."},
    {"status_ready", put_condition, "Ready", "1 for the status of the condition Ready."},
    {"status_scheduled", put_condition, "PodScheduled", "1 for the status of the condition PodScheduled."},
};
static const struct family containers[] = {
    {"status_ready", put_flag, "ready", "1 if the container is ready."},
    {"status_restarts_total", put_number, "restartCount", "Restarts of the container."},
    {"status_running", put_presence, "state.running", "1 if the container is running."},
    {"status_waiting", put_presence, "state.waiting", "1 if the container is waiting."},
    {"status_waiting_reason", put_reason, "state.waiting.reason", "Why the container is waiting."},
    {"status_terminated", put_presence, "state.terminated", "1 if the container has terminated."},
    {"status_terminated_reason", put_reason, "state.terminated.reason", "Why the container has terminated."},
    {"status_last_terminated_reason", put_reason, "lastState.terminated.reason", "Why its previous run terminated."},
};
/* clang-format on */

#define FAMILIES(list) list, ARRAY_LENGTH(list)
static const struct group {
    const struct model_kind_info *kind;
    const char *infix;
    const char *name_label;
    const struct family *families;
    size_t families_count;
    const char *containers_path; /* The metrics are those of each container in this list. */
    bool has_uid;
} groups[] = {
    {&model_kind_deployment, "deployment", "deployment", FAMILIES(deployments), NULL, false},
    {&model_kind_statefulset, "statefulset", "statefulset", FAMILIES(statefulsets), NULL, false},
    {&model_kind_daemonset, "daemonset", "daemonset", FAMILIES(daemonsets), NULL, false},
    {&model_kind_job, "job", "job_name", FAMILIES(jobs), NULL, false},
    {&model_kind_cronjob, "cronjob", "cronjob", FAMILIES(cronjobs), NULL, false},
    {&model_kind_persistentvolumeclaim, "persistentvolumeclaim", "persistentvolumeclaim",
     FAMILIES(pvcs), NULL, false},
    {&model_kind_node, "node", "node", FAMILIES(nodes), NULL, false},
    {&model_kind_pod, "pod", "pod", FAMILIES(pods), NULL, true},
    {&model_kind_pod, "pod_container", "pod", FAMILIES(containers), "status.containerStatuses",
     true},
    {&model_kind_pod, "pod_init_container", "pod", FAMILIES(containers),
     "status.initContainerStatuses", true},
};
#define GROUPS_COUNT ARRAY_LENGTH(groups)
#define NAME_BYTES   96

/* ---- Collecting */

struct state_samples {
    struct buf *texts[GROUPS_COUNT]; /* One for each family. */
};

struct state_samples *state_samples_new(void)
{
    struct state_samples *samples = MEM_NEW(struct state_samples);
    for (size_t i = 0; i < GROUPS_COUNT; i++)
        samples->texts[i] = MEM_NEW_ARRAY(struct buf, groups[i].families_count);
    return samples;
}

void state_samples_free(struct state_samples *samples)
{
    for (size_t i = 0; i < GROUPS_COUNT; i++) {
        for (size_t j = 0; j < groups[i].families_count; j++)
            buf_fini(&samples->texts[i][j]);
        mem_free(samples->texts[i]);
    }
    mem_free(samples);
}

static const char *name_of(const struct group *group, size_t index, char text[static NAME_BYTES])
{
    snprintf(text, NAME_BYTES, "kube_%s_%s", group->infix, group->families[index].suffix);
    return text;
}

static void add_label(struct buf *labels, const char *name, const char *value)
{
    buf_printf(labels, "%s%s=", labels->size_bytes > 0 ? "," : "", name);
    metrics_quote(labels, value);
}

static void add_group(const struct group *group, const json_t *object, const json_t *container,
                      struct buf *texts)
{
    buf_auto_t labels = BUF_INIT;
    char name[NAME_BYTES];
    if (group->kind->namespaced)
        add_label(&labels, "namespace", field_text(object, "metadata.namespace"));
    add_label(&labels, group->name_label, field_text(object, "metadata.name"));
    if (group->has_uid)
        add_label(&labels, "uid", field_text(object, "metadata.uid"));
    if (container != NULL)
        add_label(&labels, "container", field_text(container, "name"));
    for (size_t i = 0; i < group->families_count; i++)
        group->families[i].put(&(struct sample){.name = name_of(group, i, name),
                                                .labels = buf_text(&labels),
                                                .path = group->families[i].path,
                                                .json = container != NULL ? container : object,
                                                .out = &texts[i]});
}

void state_samples_add(struct state_samples *samples, const struct model_kind_info *kind,
                       json_t *object)
{
    for (size_t i = 0; i < GROUPS_COUNT && object != NULL; i++) {
        const struct group *group = &groups[i];
        if (group->kind != kind)
            continue;
        const json_t *list =
            group->containers_path != NULL ? field_at(object, group->containers_path) : NULL;
        if (group->containers_path == NULL)
            add_group(group, object, NULL, samples->texts[i]);
        JSON_ARRAY_FOREACH (item, list)
            add_group(group, object, item, samples->texts[i]);
    }
    json_decref(object);
}

void state_samples_write(struct state_samples *samples, struct buf *out)
{
    char name[NAME_BYTES];
    for (size_t i = 0; i < GROUPS_COUNT; i++)
        for (size_t j = 0; j < groups[i].families_count; j++) {
            bool is_counter = strstr(name_of(&groups[i], j, name), "_total") != NULL;
            buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, groups[i].families[j].help, name,
                       is_counter ? "counter" : "gauge");
            buf_append_bytes(out, bytes_of_buf(&samples->texts[i][j]));
            buf_fini(&samples->texts[i][j]);
        }
}
