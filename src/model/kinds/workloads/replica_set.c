/* apps/v1 ReplicaSet and core/v1 ReplicationController: run a fixed number of identical pods. A
 * template change affects only pods created later. ReplicaSets owned by a Deployment are only
 * revision records and have no pods (model/object/revision.h). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "src/model/decode/template.h"
#include "src/model/kinds/common.h"

#define CAUSE_MISMATCH MODEL_AT("template.metadata.labels", INVALID, "do not match spec.selector")

static void check_pods(struct model_checker *checker, const json_t *object,
                       const struct model_path *path)
{
    const struct model_path *pod = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "template"), "spec");
    const json_t *pod_spec = field_at(object, "template.spec");
    const char *restart = model_json_text(pod_spec, "restartPolicy");
    if (restart != NULL && !string_equal(restart, "Always"))
        model_check_report(checker, MODEL_PATH_KEY(pod, "restartPolicy"),
                           MODEL_REASON_NOT_SUPPORTED,
                           "must be Always; use a Job for pods that run to completion");
    if (json_object_get(pod_spec, "activeDeadlineSeconds") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(pod, "activeDeadlineSeconds"),
                           MODEL_REASON_FORBIDDEN, "is not allowed for long-running pods");
}

void model_check_replica_set_spec(struct model_checker *checker, json_t *object,
                                  const struct model_path *path)
{
    if (json_object_get(object, "selector") != NULL &&
        json_object_get(object, "template") != NULL && model_check_has_no_errors(checker))
        model_check_selection(checker, object, path);
    check_pods(checker, object, path);
}

/* A ReplicationController's selector is a plain map that defaults to the template's labels. */
void model_check_replication_controller_spec(struct model_checker *checker, json_t *object,
                                             const struct model_path *path)
{
    json_t *labels = field_at(object, "template.metadata.labels");
    if (labels == NULL && json_object_get(object, "selector") == NULL)
        model_check_report_as(checker,
                              MODEL_CAUSES(MODEL_AT("selector", REQUIRED,
                                                    "is required if the template has no labels")),
                              MODEL_PATH_KEY(path, "template"), MODEL_REASON_REQUIRED,
                              "must have metadata.labels, which are used to select the pods");
    else if (json_object_get(object, "selector") == NULL)
        model_json_put(object, "selector", json_deep_copy(labels));
    JSON_OBJECT_FOREACH (name, value, json_object_get(object, "selector")) {
        if (json_object_get(object, "template") != NULL &&
            !json_equal(value, json_object_get(labels, name)))
            model_check_report_as(checker, MODEL_CAUSES(CAUSE_MISMATCH),
                                  MODEL_PATH_KEY(MODEL_PATH_KEY(path, "selector"), name),
                                  MODEL_REASON_INVALID,
                                  "does not match spec.template.metadata.labels");
    }
    check_pods(checker, object, path);
}

/* A ReplicationController without labels gets those of its template. */
void model_check_replication_controller(struct model_checker *checker, json_t *object,
                                        const struct model_path *path)
{
    json_t *metadata = json_object_get(object, "metadata");
    const json_t *labels = field_at(object, "spec.template.metadata.labels");
    if (labels != NULL && json_object_get(metadata, "labels") == NULL)
        model_json_put(metadata, "labels", json_deep_copy(labels));
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_unchanged(checker, before, after, "selector",
                          "delete the ReplicaSet first or use another name");
}

static void decode(struct derivation *decoder, struct bytes text, struct model_workload *workload)
{
    KUBE_LOCAL(replica_set_spec, spec, text);
    /* The selector is not needed, and has another form in a ReplicationController. */
    derive_template(decoder, spec->template,
                    spec->invalid_field == spec->selector->invalid_field
                        ? spec->template->invalid_field
                        : spec->invalid_field,
                    NO_SLOT_CLAIMS, workload);
    /* A ReplicaSet that records a Deployment's revision has no replicas field, so it gets 0 pods.
     */
    workload->replicas = spec->has_replicas ? spec->replicas : 0;
    workload->min_ready_seconds = spec->min_ready_seconds;
    /* When a pod must move to another node, start its replacement first. */
    workload->strategy.surge = (struct model_int_or_percent){.amount = 1};
}

/* clang-format off */
/* clang-format on */

static const struct model_column columns[] = {
    {"Desired", "integer", false, NULL, "spec.replicas"},
    {"Current", "integer", false, NULL, "status.replicas"},
    {"Ready", "integer", false, NULL, "status.readyReplicas"},
    MODEL_COLUMN_AGE,
    MODEL_COLUMNS_TEMPLATE,
    MODEL_COLUMN_SELECTOR,
};

static const char *const pod_keys[] = {"spec", "template", NULL};

static const char *const selectable[] = {"status.replicas", NULL};

const struct model_kind_info model_kind_replicaset = {
    .kind = MODEL_KIND_REPLICASET,
    MODEL_GROUP_VERSION("apps", "v1"),
    .name = "ReplicaSet",
    .plural = "replicasets",
    .singular = "replicaset",
    .short_name = "rs",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .scalable = true,
    .revision_label = "pod-template-hash",
    .pod_keys = pod_keys,
    .decode = decode,
    .schema = &model_schema_replica_set,
    .check_update = check_update,
    MODEL_LIST(columns),
};

const struct model_kind_info model_kind_replicationcontroller = {
    .kind = MODEL_KIND_REPLICATIONCONTROLLER,
    MODEL_CORE_V1,
    .name = "ReplicationController",
    .plural = "replicationcontrollers",
    .singular = "replicationcontroller",
    .short_name = "rc",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .scalable = true,
    .pod_keys = pod_keys,
    .decode = decode,
    .schema = &model_schema_replication_controller,
    MODEL_LIST(columns),
    .selectable = selectable,
};
