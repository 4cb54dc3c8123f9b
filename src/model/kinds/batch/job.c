/* batch/v1 Job: runs pods until the required number have succeeded. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/object/job.h"
#include "model/pod/identity.h"
#include "src/features/pipelines/model/grid.h"
#include "src/model/decode/template.h"
#include "src/model/kinds/batch/failure_policy.h"
#include "src/model/kinds/batch/success_policy.h"
#include "src/model/kinds/common.h"
#include "src/model/pod/pvc_templates.h"
#include "src/model/validation/formats.h"

#define LABEL_NAME        "batch.kubernetes.io/job-name"
#define LABEL_NAME_LEGACY "job-name"

/* ---- cross-field validation */

/* Adds the job-name labels and the matching selector, as Kubernetes does. */
static void put_labels(const json_t *job, json_t *spec)
{
    static const char *const labels[] = {LABEL_NAME, LABEL_NAME_LEGACY};
    const char *name = model_json_text(json_object_get(job, "metadata"), "name");
    json_t *template = json_object_get(spec, "template");
    if (name == NULL || template == NULL)
        return;
    json_t *metadata = model_json_ensure(template, "metadata", json_object);
    json_t *pod_labels = model_json_ensure(metadata, "labels", json_object);
    for (size_t i = 0; i < ARRAY_LENGTH(labels); i++)
        model_json_put(pod_labels, labels[i], json_string(name));
    model_json_put(spec, "selector", json_pack("{s:{s:s}}", "matchLabels", labels[0], name));
}

/* Returns true if the selector has only labels that are generated for a Job, as it does in a Job
 * that a client has read. */
static bool is_generated(json_t *selector)
{
    static const char *const labels[] = {LABEL_NAME, LABEL_NAME_LEGACY, MODEL_LABEL_CONTROLLER_UID,
                                         MODEL_LABEL_CONTROLLER_UID_LEGACY, NULL};
    JSON_OBJECT_FOREACH (key, value, json_object_get(selector, "matchLabels")) {
        if (!string_in_list(key, labels))
            return false;
    }
    return json_object_get(selector, "matchExpressions") == NULL;
}

static void check_selector(struct model_checker *checker, json_t *job,
                           const struct model_path *path)
{
    json_t *spec = json_object_get(job, "spec"), *selector = json_object_get(spec, "selector");
    const bool is_manual = field_true(spec, "manualSelector");
    if (!is_manual && is_generated(selector)) {
        put_labels(job, spec);
        return;
    }
    if (selector == NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "selector"), MODEL_REASON_REQUIRED,
                           "is required when manualSelector is true");
    else if (!is_manual)
        model_check_report(checker, MODEL_PATH_KEY(path, "selector"), MODEL_REASON_INVALID,
                           "is generated; remove it, or set manualSelector to true");
    model_check_selection(checker, spec, path);
}

/* ---- Gang scheduling: pods that start together and discover each other */

#define GANG_NAME   "shoal.dev/gang"
#define MASTER_PORT "29500" /* torchrun's default port. */

static bool is_gang(const json_t *metadata)
{
    const json_t *annotations = json_object_get(metadata, "annotations");
    const char *value = json_string_value(json_object_get(annotations, GANG_NAME));
    return value != NULL && string_equal(value, "true");
}

uint32_t model_job_pods_to_start(const json_t *job)
{
    const int64_t parallelism = field_number(job, "spec.parallelism", 1),
                  completions = field_number(job, "spec.completions", parallelism);
    const uint32_t count = (uint32_t)(completions < parallelism ? completions : parallelism);
    if (field_true(job, "spec.suspend") || model_job_is_external(json_object_get(job, "spec")))
        return 0;
    const bool is_whole = is_gang(json_object_get(job, "metadata")) ||
                          is_gang(field_at(job, "spec.template.metadata"));
    return is_whole || count == 0 ? count : 1;
}

/* Validates a gang-scheduled Job. Its pods find the first pod through a Service named after the
 * Job. */
static void check_gang(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const json_t *spec = json_object_get(object, "spec");
    const json_t *template = json_object_get(spec, "template");
    const char *mode = model_json_text(spec, "completionMode");
    const char *name = model_json_text(json_object_get(object, "metadata"), "name");
    const struct model_path *here = MODEL_PATH_KEY(path, "spec");
    if (!is_gang(json_object_get(object, "metadata")))
        return;
    if (field_true(spec, "manualSelector"))
        model_check_report(checker, MODEL_PATH_KEY(here, "manualSelector"), MODEL_REASON_INVALID,
                           "must be false in a gang Job: its Service selects the pods by job-name");
    if (mode == NULL || !string_equal(mode, "Indexed"))
        model_check_report(checker, MODEL_PATH_KEY(here, "completionMode"), MODEL_REASON_INVALID,
                           "must be Indexed in a gang Job (" GANG_NAME "): each pod needs a rank");
    if (json_integer_value(json_object_get(spec, "parallelism")) !=
        json_integer_value(json_object_get(spec, "completions")))
        model_check_report(checker, MODEL_PATH_KEY(here, "parallelism"), MODEL_REASON_INVALID,
                           "must equal completions in a gang Job: all pods run at once");
    if (name != NULL && (strchr(name, '.') != NULL || (name[0] >= '0' && name[0] <= '9')))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"),
                           MODEL_REASON_INVALID,
                           "must start with a letter and contain no dots in a gang Job: it is also "
                           "a Service name");
    json_t *metadata = json_object_get(template, "metadata");
    if (metadata == NULL)
        return;
    json_t *annotations = model_json_ensure(metadata, "annotations", json_object);
    model_json_put(annotations, GANG_NAME, json_string("true"));
    json_t *pod_spec = json_object_get(template, "spec");
    if (pod_spec != NULL && json_object_get(pod_spec, "subdomain") == NULL && name != NULL)
        model_json_put(pod_spec, "subdomain", json_string(name));
}

/* These defaults do not apply to the template of a CronJob. */
static void put_defaults(json_t *spec)
{
    bool counts_per_index = json_object_get(spec, "backoffLimitPerIndex") != NULL;
    json_auto_t *defaults = model_json_require(
        json_pack("{s:i, s:s, s:I}", "parallelism", 1, "completionMode", "NonIndexed",
                  "backoffLimit", (json_int_t)(counts_per_index ? MODEL_SECONDS_MAX : 6)));
    if (json_object_get(spec, "parallelism") == NULL)
        model_json_put(defaults, "completions", json_integer(1));
    json_object_update_missing(spec, defaults);
}

void model_check_job(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const char *name = model_json_text(json_object_get(object, "metadata"), "name");
    if (name != NULL && strlen(name) > MODEL_NAMESPACE_CHARS_MAX)
        model_check_report_as(
            checker,
            MODEL_CAUSES(MODEL_AT("spec.template.labels", INVALID,
                                  "the Job's name must be at most 63 characters")),
            MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"), MODEL_REASON_TOO_LONG,
            "must be at most %d characters: it is used as a pod label", MODEL_NAMESPACE_CHARS_MAX);
    put_defaults(json_object_get(object, "spec"));
    check_selector(checker, object, MODEL_PATH_KEY(path, "spec"));
    check_gang(checker, object, path);
}

static void check_failed_indexes(struct model_checker *checker, const json_t *spec,
                                 const struct model_path *path)
{
    const int64_t failed_max = field_number(spec, "maxFailedIndexes", -1);
    if (failed_max >= 0 && json_object_get(spec, "backoffLimitPerIndex") == NULL)
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "backoffLimitPerIndex"),
                              MODEL_REASON_REQUIRED, "is required with maxFailedIndexes");
    if (failed_max > field_number(spec, "completions", INT64_MAX))
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "maxFailedIndexes"),
                              MODEL_REASON_INVALID, "must not exceed completions");
}

/* Requires a domain-prefixed path, such as kueue.x-k8s.io/multikueue. */
static void check_managed_by(struct model_checker *checker, const char *name,
                             const struct model_path *path)
{
    static const char path_chars[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                     "0123456789/-._~%!$&'()*+,;=:";
    char domain[MODEL_NAME_CHARS_MAX + 1];
    const size_t domain_bytes = strcspn(name, "/");
    const char *rest = name + domain_bytes;
    const bool is_valid = strlen(rest) > 1 && rest[strspn(rest, path_chars)] == '\0';
    TEXT_FORMAT(domain, "%.*s", (int)domain_bytes, name);
    if (!is_valid || !model_format_fits(MODEL_FORMAT_SUBDOMAIN, domain))
        model_check_report(checker, path,
                           name[0] == '\0' ? MODEL_REASON_REQUIRED : MODEL_REASON_INVALID,
                           "must be a domain-prefixed path, such as example.com/controller");
}

void model_check_job_spec(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    const char *mode = model_json_text(object, "completionMode");
    bool indexed = mode != NULL && string_equal(mode, "Indexed");
    const json_t *completions = json_object_get(object, "completions");
    const char *restart = model_json_text(
        json_object_get(json_object_get(object, "template"), "spec"), "restartPolicy");
    if (!model_grid_fits(json_object_get(object, "template")))
        model_check_report(checker, MODEL_PATH_KEY(path, "template"), MODEL_REASON_TOO_LONG,
                           "is too large after the grid values are substituted; use fewer "
                           "$(params.NAME) references");
    if (restart == NULL || string_equal(restart, "Always"))
        model_check_report(checker,
                           MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_KEY(path, "template"), "spec"),
                                          "restartPolicy"),
                           MODEL_REASON_REQUIRED, "must be Never or OnFailure in a Job");
    if (indexed && completions == NULL && json_object_get(object, "parallelism") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "completions"), MODEL_REASON_REQUIRED,
                           "is required when completionMode is Indexed");
    model_check_failure_policy(checker, object, path);
    model_check_success_policy(checker, object, path);
    check_failed_indexes(checker, object, path);
    if (json_object_get(object, "managedBy") != NULL)
        check_managed_by(checker, field_text(object, "managedBy"),
                         MODEL_PATH_KEY(path, "managedBy"));
    if (!indexed && json_object_get(object, "backoffLimitPerIndex") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "backoffLimitPerIndex"),
                           MODEL_REASON_INVALID, "is allowed only when completionMode is Indexed");
}

/* Returns a copy of the Job without the template's scheduling directives. A queueing system such as
 * Kueue sets them when it resumes a Job. */
static json_t *without_directives(const json_t *job)
{
    static const struct {
        const char *parent, *name;
    } directives[] = {
        {"metadata", "labels"},  {"metadata", "annotations"},       {"spec", "nodeSelector"},
        {"spec", "tolerations"}, {"spec.affinity", "nodeAffinity"},
    };
    json_t *copy = model_json_require(json_deep_copy(job));
    json_t *template = field_at(copy, "spec.template");
    for (size_t i = 0; i < ARRAY_LENGTH(directives); i++)
        json_object_del(field_at(template, directives[i].parent), directives[i].name);
    if (json_object_size(field_at(template, "spec.affinity")) == 0)
        json_object_del(json_object_get(template, "spec"), "affinity");
    return copy;
}

static bool is_indexed(const json_t *job)
{
    return string_equal(field_text(job, "spec.completionMode"), "Indexed");
}

/* Returns why an update cannot change completions, or NULL if it can. */
static const char *why_not_resizable(const json_t *job)
{
    const json_t *metadata = field_at(job, "spec.template.metadata");
    if (!is_indexed(job))
        return "only an Indexed Job can be resized";
    if (is_gang(metadata) ||
        json_object_get(field_at(metadata, "annotations"), MODEL_ANNOTATION_GRID) != NULL)
        return "the pods of a gang or a grid depend on its size";
    return field_number(job, "spec.completions", -1) != field_number(job, "spec.parallelism", 1)
               ? "it can only be modified in tandem with spec.parallelism"
               : NULL;
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char *const fields[] = {"template",       "selector",
                                         "completionMode", "backoffLimitPerIndex",
                                         "successPolicy",  "managedBy"};
    const bool is_suspended = field_true(before, "spec.suspend");
    json_auto_t *was = is_suspended ? without_directives(before) : json_incref(before);
    json_auto_t *is = is_suspended ? without_directives(after) : json_incref(after);
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
        model_check_unchanged(checker, was, is, fields[i],
                              "delete the Job first or use another name");
    const char *why = why_not_resizable(after);
    if (why != NULL)
        model_check_unchanged(checker, before, after, "completions", why);
}

/* ---- per-pod fields */

#define INDEX_NAME     "batch.kubernetes.io/job-completion-index"
#define INDEX_VARIABLE "JOB_COMPLETION_INDEX"

static void add_variable(json_t *containers, const char *name, const char *text)
{
    JSON_ARRAY_FOREACH (container, containers) {
        json_t *env = model_json_ensure(container, "env", json_array);
        if (field_find(env, "name", name) == NULL)
            json_array_insert_new(
                env, 0, model_json_require(json_pack("{ssss}", "name", name, "value", text)));
    }
}

/* Sets the variables that torch.distributed reads, assuming one process per pod. torchrun ignores
 * them and sets them anew for its processes. It reads the default of each option from PET_OPTION.
 */
static void join_gang(const json_t *object, const char *index, json_t *pod_spec)
{
    const char *name = field_text(object, "metadata.name");
    char size[24], master[2 * MODEL_NAMESPACE_CHARS_MAX + 8];
    TEXT_FORMAT(size, "%lld", (long long)field_number(object, "spec.completions", 1));
    TEXT_FORMAT(master, "%s-0.%s", name, field_text(pod_spec, "subdomain"));
    const char *const variables[][2] = {
        {"PET_MASTER_PORT", MASTER_PORT},
        {"PET_MASTER_ADDR", master},
        {"PET_NNODES", size},
        {"PET_NODE_RANK", index},
        {"MASTER_PORT", MASTER_PORT},
        {"MASTER_ADDR", master},
        {"LOCAL_WORLD_SIZE", "1"},
        {"LOCAL_RANK", "0"},
        {"WORLD_SIZE", size},
        {"RANK", index},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(variables); i++)
        add_variable(json_object_get(pod_spec, "containers"), variables[i][0], variables[i][1]);
}

/* Gives each pod of an Indexed Job its index. The index is also part of the hostname, so that other
 * pods can find this one. */
static void individualize(const json_t *object, const struct model_pod_identity *place,
                          json_t *metadata, json_t *pod_spec)
{
    char index[12], hostname[MODEL_NAMESPACE_CHARS_MAX + sizeof(index) + 1];
    if (!is_indexed(object))
        return;
    TEXT_FORMAT(index, "%u", place->ordinal);
    TEXT_FORMAT(hostname, "%s-%s", field_text(object, "metadata.name"), index);
    model_json_put(json_object_get(metadata, "labels"), INDEX_NAME, json_string(index));
    model_json_put(json_object_get(metadata, "annotations"), INDEX_NAME, json_string(index));
    if (json_object_get(pod_spec, "hostname") == NULL &&
        strlen(hostname) <= MODEL_NAMESPACE_CHARS_MAX)
        model_json_put(pod_spec, "hostname", json_string(hostname));
    add_variable(json_object_get(pod_spec, "containers"), INDEX_VARIABLE, index);
    add_variable(json_object_get(pod_spec, "initContainers"), INDEX_VARIABLE, index);
    model_claim_templates_mount_index(object, hostname, pod_spec);
    json_auto_t *template = json_pack("{s:O, s:O}", "metadata", metadata, "spec", pod_spec);
    model_grid_individualize(template, place->ordinal);
    if (!is_gang(json_object_get(object, "metadata")))
        return;
    join_gang(object, index, pod_spec);
    /* With OnFailure, a rank would restart alone. */
    model_json_put(pod_spec, "restartPolicy", json_string("Never"));
}

/* ---- Decoding */

static void decode(struct derivation *decoder, struct bytes text, struct model_workload *workload)
{
    KUBE_LOCAL(job_spec, spec, text);
    const struct model_pairs *annotations = &spec->template->metadata->annotations;
    const bool indexed = spec->completion_mode == KUBE_COMPLETION_MODE_INDEXED;
    const char *name = model_pairs_text(annotations, "shoal.dev/volume-per-index");
    const struct kube_volume *volume = KUBE_FIND(spec->template->spec->volumes, name, name);
    const struct model_strings claims = {&name, indexed && volume != NULL &&
                                                    volume->persistent_volume_claim->is_set};
    derive_template(decoder, spec->template, spec->invalid_field, claims, workload);
    const struct model_job run = {
        .parallelism = spec->has_parallelism ? spec->parallelism : 1,
        .completions = spec->completions,
        .any_completes = !spec->has_completions,
        .indexed = indexed,
        .gang = string_equal(model_pairs_text(annotations, GANG_NAME), "true"),
        .has_results = model_pairs_get(annotations, MODEL_ANNOTATION_GRID) != NULL,
        .suspended = spec->suspend,
        .is_external = spec->managed_by[0] != '\0' &&
                       !string_equal(spec->managed_by, "kubernetes.io/job-controller"),
        .retries = spec->has_backoff_limit ? spec->backoff_limit : 6,
        .retries_per_index =
            spec->has_backoff_limit_per_index ? spec->backoff_limit_per_index : UINT32_MAX,
        .failed_indexes_max = spec->has_max_failed_indexes ? spec->max_failed_indexes : UINT32_MAX,
        .has_deadline = spec->has_active_deadline_seconds,
        .deadline_seconds = (uint32_t)spec->active_deadline_seconds,
        .ttl_seconds =
            spec->has_ttl_seconds_after_finished ? (int64_t)spec->ttl_seconds_after_finished : -1,
        .failure_rules = KUBE_COPY(&decoder->arena, spec->pod_failure_policy)->rules,
        .success_rules = KUBE_COPY(&decoder->arena, spec->success_policy)->rules,
    };
    workload->run = run;
    workload->has_manual_selector = spec->manual_selector;
    workload->replicas = run.is_external     ? 0
                         : run.any_completes ? run.parallelism
                                             : run.completions;
}

/* ---- Columns */

/* Returns true if all pods of the Job wait in the queue. Kubernetes shows it as running. */
static bool is_queued(const json_t *object)
{
    const json_t *slots = field_at(object, "status.pendingSlots");
    JSON_ARRAY_FOREACH (slot, slots)
        if (!field_true(slot, "queued"))
            return false;
    return json_array_size(slots) > 0 && field_number(object, "status.ready", 0) == 0;
}

static void fill_status(const json_t *object, struct model_cell *cell)
{
    bool failed = string_equal(field_condition(object, "Failed"), "True");
    bool complete = string_equal(field_condition(object, "Complete"), "True");
    bool suspended = string_equal(field_condition(object, "Suspended"), "True");
    buf_append_text(&cell->text, failed              ? "Failed"
                                 : complete          ? "Complete"
                                 : suspended         ? "Suspended"
                                 : is_queued(object) ? "Queued"
                                                     : "Running");
    cell->tone = failed ? TONE_BAD : complete ? TONE_GOOD : TONE_NONE;
}

static void fill_completions(const json_t *object, struct model_cell *cell)
{
    long long succeeded = (long long)field_number(object, "status.succeeded", 0);
    if (field_at(object, "spec.completions") != NULL)
        buf_printf(&cell->text, "%lld/%lld", succeeded,
                   (long long)field_number(object, "spec.completions", 1));
    else
        buf_printf(&cell->text, "%lld/1 of %lld", succeeded,
                   (long long)field_number(object, "spec.parallelism", 1));
}

static const struct model_column columns[] = {
    {"Status", "string", false, fill_status, NULL},
    {"Completions", "string", false, fill_completions, NULL},
    {"Duration", "string/blank", false, model_cell_duration, NULL},
    MODEL_COLUMN_AGE,
    MODEL_COLUMNS_TEMPLATE,
    MODEL_COLUMN_SELECTOR,
};

static const char *const pod_keys[] = {"spec", "template", NULL};

static const char *const selectable[] = {"status.successful", NULL};

const struct model_kind_info model_kind_job = {
    .kind = MODEL_KIND_JOB,
    MODEL_GROUP_VERSION("batch", "v1"),
    .name = "Job",
    .plural = "jobs",
    .singular = "job",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .runs_to_completion = true,
    .pod_keys = pod_keys,
    .decode = decode,
    .individualize = individualize,
    .index_label = INDEX_NAME,
    .has_indexed_hostnames = is_indexed,
    .labels_with_name = "spec.template.labels",
    .schema = &model_schema_job,
    .check_update = check_update,
    MODEL_LIST(columns),
    .selectable = selectable,
};
