/* apps/v1 Deployment: runs replicas of a pod, with rolling updates when the template changes. */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/object/revision.h"
#include "model/pod/compose_settings.h"
#include "src/model/decode/template.h"
#include "src/model/kinds/common.h"

/* ---- cross-field validation */

void model_check_deployment_spec(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    model_check_long_running(checker, object, path, "Deployment");
    json_int_t deadline = json_integer_value(json_object_get(object, "progressDeadlineSeconds"));
    json_int_t ready = json_integer_value(json_object_get(object, "minReadySeconds"));
    if (deadline <= ready)
        model_check_report(
            checker, MODEL_PATH_KEY(path, "progressDeadlineSeconds"), MODEL_REASON_INVALID,
            "must be greater than minReadySeconds, which is %" JSON_INTEGER_FORMAT, ready);
}

/* Drops the revision annotation. The API computes it on each read, so it is not stored. */
void model_check_deployment(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    json_t *metadata = json_object_get(object, "metadata");
    json_t *annotations = json_object_get(metadata, "annotations");
    if (annotations != NULL && json_object_del(annotations, MODEL_ANNOTATION_REVISION) == 0 &&
        json_object_size(annotations) == 0)
        json_object_del(metadata, "annotations");
}

void model_check_deployment_strategy(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    bool recreate = type != NULL && string_equal(type, "Recreate");
    const json_t *rolling = json_object_get(object, "rollingUpdate");
    if (recreate && rolling != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "rollingUpdate"), MODEL_REASON_FORBIDDEN,
                           "is not allowed when type is Recreate");
    else if (!recreate && rolling == NULL)
        model_json_put(object, "rollingUpdate",
                       json_pack("{ssss}", "maxSurge", "25%", "maxUnavailable", "25%"));
}

/* Returns true for 0 and "0%". */
static bool is_zero(const json_t *share)
{
    const char *text = json_string_value(share);
    return text != NULL ? text[strspn(text, "0")] == '%'
                        : json_is_integer(share) && json_integer_value(share) == 0;
}

void model_check_rolling_update_deployment(struct model_checker *checker, json_t *object,
                                           const struct model_path *path)
{
    const json_t *unavailable = json_object_get(object, "maxUnavailable");
    const char *text = json_string_value(unavailable);
    if (text != NULL && strtol(text, NULL, 10) > 100)
        model_check_report(checker, MODEL_PATH_KEY(path, "maxUnavailable"), MODEL_REASON_INVALID,
                           "must not be more than 100%%");
    if (is_zero(unavailable) && is_zero(json_object_get(object, "maxSurge")))
        model_check_report(checker, MODEL_PATH_KEY(path, "maxUnavailable"), MODEL_REASON_INVALID,
                           "must not be 0 when maxSurge is 0: no pod could be replaced");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_unchanged(checker, before, after, "selector",
                          "delete the Deployment first or use another name");
}

static void derive_exits(const struct kube_object_meta *meta, struct model_workload *workload)
{
    const char *limit = model_pairs_get(&meta->annotations, MODEL_ANNOTATION_RESTART_LIMIT);
    workload->may_complete =
        string_equal(model_pairs_text(&meta->annotations, MODEL_ANNOTATION_MAY_COMPLETE), "true");
    workload->has_restart_limit = workload->may_complete && limit != NULL;
    workload->never_restarts = workload->has_restart_limit && strtoull(limit, NULL, 10) == 0;
    workload->no_rebalance |= workload->has_restart_limit; /* A move would be a restart. */
}

static void decode(struct derivation *decoder, struct bytes text, struct model_workload *workload)
{
    KUBE_LOCAL(deployment_spec, spec, text);
    derive_template(decoder, spec->template, spec->invalid_field, NO_SLOT_CLAIMS, workload);
    derive_exits(spec->template->metadata, workload);
    const struct kube_rolling_update_deployment *rolling = spec->strategy->rolling_update;
    workload->strategy = (struct model_strategy){
        .recreate = spec->strategy->type == KUBE_STRATEGY_RECREATE,
        .surge = derive_share(decoder, rolling->has_max_surge, rolling->max_surge),
        .unavailable =
            derive_share(decoder, rolling->has_max_unavailable, rolling->max_unavailable)};
    workload->replicas = spec->replicas;
    workload->paused = spec->paused;
    workload->progress_deadline_seconds = spec->progress_deadline_seconds;
    workload->min_ready_seconds = spec->min_ready_seconds;
    workload->revision_history_limit = spec->revision_history_limit;
    workload->selector = KUBE_COPY(&decoder->arena, spec->selector);
}

/* ---- Columns */

static const struct model_column columns[] = {
    {"Ready", "string", false, model_cell_ready, NULL},
    {"Up-to-date", "string/integer", false, NULL, "status.updatedReplicas"},
    {"Available", "string/integer", false, NULL, "status.availableReplicas"},
    MODEL_COLUMN_AGE,
    MODEL_COLUMNS_TEMPLATE,
    MODEL_COLUMN_SELECTOR,
};

static const char *const pod_keys[] = {"spec", "template", NULL};

const struct model_kind_info model_kind_deployment = {
    .kind = MODEL_KIND_DEPLOYMENT,
    MODEL_GROUP_VERSION("apps", "v1"),
    .name = "Deployment",
    .plural = "deployments",
    .singular = "deployment",
    .short_name = "deploy",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .scalable = true,
    .has_rollouts = true,
    .revisions = &model_kind_replicaset,
    .pod_keys = pod_keys,
    .decode = decode,
    .schema = &model_schema_deployment,
    .check_update = check_update,
    MODEL_LIST(columns),
};
