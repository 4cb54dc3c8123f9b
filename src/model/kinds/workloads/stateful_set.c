/* apps/v1 StatefulSet: pods with stable names. At most one pod with each name runs at a time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/model/decode/template.h"
#include "src/model/kinds/common.h"
#include "src/model/pod/pvc_templates.h"
#include "src/model/validation/formats.h"

#define LABEL_NAME  "statefulset.kubernetes.io/pod-name"
#define LABEL_INDEX "apps.kubernetes.io/pod-index"

/* ---- cross-field validation */

/* Checks that the highest pod ordinal is in range, and that the pod's name fits in a 63-character
 * hostname. */
void model_check_stateful_set(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const char *name = model_json_text(json_object_get(object, "metadata"), "name");
    const json_t *spec = json_object_get(object, "spec");
    char last[24];
    json_int_t start =
        json_integer_value(json_object_get(json_object_get(spec, "ordinals"), "start"));
    json_int_t replicas = json_integer_value(json_object_get(spec, "replicas"));
    json_int_t index = start + (replicas > 0 ? replicas - 1 : 0);
    int chars = snprintf(last, sizeof(last), "-%" JSON_INTEGER_FORMAT, index);
    const struct model_path *spec_path = MODEL_PATH_KEY(path, "spec");
    if (name != NULL &&
        (strchr(name, '.') != NULL || strlen(name) + (size_t)chars > MODEL_NAMESPACE_CHARS_MAX))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "name"),
                           MODEL_REASON_INVALID,
                           "must be at most %d characters and contain no dots: pod hostnames add a "
                           "suffix such as %s",
                           MODEL_NAMESPACE_CHARS_MAX - chars, last);
    if (index > MODEL_ORDINAL_MAX)
        model_check_report(checker, MODEL_PATH_KEY(spec_path, "replicas"), MODEL_REASON_INVALID,
                           "the last pod would have index %" JSON_INTEGER_FORMAT
                           "; the maximum is %d",
                           index, MODEL_ORDINAL_MAX);
}

/* Checks the name of the PVC template at `index`. Kubernetes validates it as a volume that it has
 * put into the pod template. */
static void check_claim_name(struct model_checker *checker, const char *name, size_t index,
                             const struct model_path *path)
{
    char volume[64], claim[96];
    TEXT_FORMAT(volume, "template.spec.volumes[%zu].name", index);
    TEXT_FORMAT(claim, "template.spec.volumes[%zu].persistentVolumeClaim.claimName", index);
    if (name[0] == '\0')
        model_check_report_as(
            checker,
            MODEL_CAUSES(MODEL_AT(volume, REQUIRED, NULL), MODEL_AT(claim, REQUIRED, NULL)), path,
            MODEL_REASON_REQUIRED, "a volumeClaimTemplate must have a name");
    else if (!model_format_fits(MODEL_FORMAT_LABEL_NAME, name))
        model_check_report_as(checker, MODEL_CAUSES(MODEL_AT(volume, INVALID, NULL)), path,
                              MODEL_REASON_INVALID, "invalid value '%.*s': must be %s",
                              MODEL_SHOWN_CHARS_MAX, name,
                              model_format_expected(MODEL_FORMAT_LABEL_NAME));
}

static void check_claim_names(struct model_checker *checker, const json_t *templates,
                              const struct model_path *path)
{
    json_auto_t *seen = model_json_require(json_object());
    for (size_t i = 0; i < json_array_size(templates); i++) {
        const char *name = field_text(json_array_get(templates, i), "metadata.name");
        const struct model_path *at =
            MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "metadata"), "name");
        check_claim_name(checker, name, i, at);
        if (name[0] != '\0' && json_object_get(seen, name) != NULL)
            model_check_report(checker, at, MODEL_REASON_DUPLICATE,
                               "name '%s' is already used by another template", name);
        model_json_put(seen, name, json_true());
    }
}

void model_check_stateful_set_spec(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    model_check_long_running(checker, object, path, "StatefulSet");
    check_claim_names(checker, json_object_get(object, "volumeClaimTemplates"),
                      MODEL_PATH_KEY(path, "volumeClaimTemplates"));
}

void model_check_stateful_set_update_strategy(struct model_checker *checker, json_t *object,
                                              const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    bool on_delete = type != NULL && string_equal(type, "OnDelete");
    if (on_delete && json_object_get(object, "rollingUpdate") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "rollingUpdate"), MODEL_REASON_INVALID,
                           "is allowed only when type is RollingUpdate");
    else if (!on_delete && json_object_get(object, "rollingUpdate") == NULL)
        model_json_put(object, "rollingUpdate", json_pack("{s:i}", "partition", 0));
}

void model_check_rolling_update_stateful_set_strategy(struct model_checker *checker, json_t *object,
                                                      const struct model_path *path)
{
    const json_t *unavailable = json_object_get(object, "maxUnavailable");
    const char *text = json_string_value(unavailable);
    long amount = text != NULL ? strtol(text, NULL, 10) : (long)json_integer_value(unavailable);
    if (unavailable != NULL && (amount == 0 || (text != NULL && amount > 100)))
        model_check_report(checker, MODEL_PATH_KEY(path, "maxUnavailable"), MODEL_REASON_INVALID,
                           "must be at least 1 pod or 1%%, and at most 100%%");
}

/* Rejects changes to the fields that define a pod's identity. */
static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char *const fields[] = {"selector", "serviceName", "podManagementPolicy",
                                         "volumeClaimTemplates"};
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++) {
        const json_t *was = json_object_get(json_object_get(before, "spec"), fields[i]);
        const json_t *is = json_object_get(json_object_get(after, "spec"), fields[i]);
        if (was != is && !json_equal(was, is))
            model_check_report(
                checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"), MODEL_REASON_FORBIDDEN,
                "%s is immutable; delete the StatefulSet first or use another name", fields[i]);
    }
}

/* ---- Decoding */

static void decode(struct derivation *decoder, struct bytes text, struct model_workload *workload)
{
    KUBE_LOCAL(stateful_set_spec, spec, text);
    const char *names[MODEL_CLAIM_TEMPLATES_MAX];
    struct model_strings claims = {.items = names};
    if (spec->volume_claim_templates.count <= MODEL_CLAIM_TEMPLATES_MAX)
        KUBE_FOREACH (claim, spec->volume_claim_templates)
            names[claims.count++] = claim->metadata->name;
    derive_template(decoder, spec->template, spec->invalid_field, claims, workload);
    const struct kube_rolling_update_stateful_set_strategy *rolling =
        spec->update_strategy->rolling_update;
    workload->strategy =
        (struct model_strategy){.on_delete = spec->update_strategy->type == KUBE_STRATEGY_ON_DELETE,
                                .partition = rolling->partition,
                                .unavailable = derive_share(decoder, rolling->has_max_unavailable,
                                                            rolling->max_unavailable)};
    workload->replicas = spec->replicas;
    workload->in_order = spec->pod_management_policy != KUBE_POD_MANAGEMENT_PARALLEL;
    workload->first_ordinal = spec->ordinals->start;
    workload->min_ready_seconds = spec->min_ready_seconds;
    workload->revision_history_limit = spec->revision_history_limit;
    workload->selector = KUBE_COPY(&decoder->arena, spec->selector);
}

static void individualize(const json_t *object, const struct model_pod_identity *place,
                          json_t *metadata, json_t *pod_spec)
{
    const char *service = field_text(object, "spec.serviceName");
    json_t *labels = json_object_get(metadata, "labels");
    char index[12];
    TEXT_FORMAT(index, "%u", place->ordinal);
    model_json_put(labels, LABEL_NAME, json_string(place->name));
    model_json_put(labels, LABEL_INDEX, json_string(index));
    model_json_put(pod_spec, "hostname", json_string(place->name));
    if (service[0] != '\0')
        model_json_put(pod_spec, "subdomain", json_string(service));
    model_claim_templates_mount(model_claim_templates(object), place->name, pod_spec);
}

/* ---- Columns */

static const struct model_column columns[] = {
    {"Ready", "string", false, model_cell_ready, NULL},
    MODEL_COLUMN_AGE,
    MODEL_COLUMNS_TEMPLATE,
};

static const char *const pod_keys[] = {"spec", "template", NULL};

const struct model_kind_info model_kind_statefulset = {
    .kind = MODEL_KIND_STATEFULSET,
    MODEL_GROUP_VERSION("apps", "v1"),
    .name = "StatefulSet",
    .plural = "statefulsets",
    .singular = "statefulset",
    .short_name = "sts",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .scalable = true,
    .has_rollouts = true,
    .revisions = &model_kind_controllerrevision,
    .owns_volume_data = true,
    .pod_keys = pod_keys,
    .decode = decode,
    .individualize = individualize,
    .name_label = LABEL_NAME,
    .index_label = LABEL_INDEX,
    .schema = &model_schema_stateful_set,
    .check_update = check_update,
    MODEL_LIST(columns),
};
