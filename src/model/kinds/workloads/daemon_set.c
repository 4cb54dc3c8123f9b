/* apps/v1 DaemonSet: runs one pod on every eligible node, including nodes that join later. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "src/model/decode/template.h"
#include "src/model/kinds/common.h"

/* Tolerations that every DaemonSet gets, as in Kubernetes, so that monitoring and networking pods
 * keep running on unhealthy nodes. */
static const struct {
    const char *key;
    enum kube_taint_effect effect;
    bool host_network; /* Add this toleration only to pods with hostNetwork. */
} automatic[] = {
    {"node.kubernetes.io/not-ready", KUBE_TAINT_EFFECT_NO_EXECUTE, false},
    {"node.kubernetes.io/unreachable", KUBE_TAINT_EFFECT_NO_EXECUTE, false},
    {"node.kubernetes.io/disk-pressure", KUBE_TAINT_EFFECT_NO_SCHEDULE, false},
    {"node.kubernetes.io/memory-pressure", KUBE_TAINT_EFFECT_NO_SCHEDULE, false},
    {"node.kubernetes.io/pid-pressure", KUBE_TAINT_EFFECT_NO_SCHEDULE, false},
    {"node.kubernetes.io/unschedulable", KUBE_TAINT_EFFECT_NO_SCHEDULE, false},
    {"node.kubernetes.io/network-unavailable", KUBE_TAINT_EFFECT_NO_SCHEDULE, true},
};

/* ---- cross-field validation */

static long amount_of(const json_t *share)
{
    const char *text = json_string_value(share);
    return text != NULL ? strtol(text, NULL, 10) : (long)json_integer_value(share);
}

/* Rejects maxSurge with host ports, because two pods on one node cannot use the same port. */
static void check_surge(struct model_checker *checker, const json_t *object,
                        const struct model_path *path)
{
    const struct model_path *rolling =
        MODEL_PATH_KEY(MODEL_PATH_KEY(path, "updateStrategy"), "rollingUpdate");
    const json_t *containers = field_at(object, "template.spec.containers");
    bool has_port = field_true(object, "template.spec.hostNetwork");
    JSON_ARRAY_FOREACH (container, containers)
        JSON_ARRAY_FOREACH (port, json_object_get(container, "ports"))
            has_port = has_port || field_number(port, "hostPort", 0) > 0;
    if (has_port && amount_of(field_at(object, "updateStrategy.rollingUpdate.maxSurge")) > 0)
        model_check_report(
            checker, MODEL_PATH_KEY(rolling, "maxSurge"), MODEL_REASON_INVALID,
            "must be 0 when pods use hostPort or hostNetwork: two of them cannot run "
            "on the same node");
}

void model_check_daemon_set_spec(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    model_check_long_running(checker, object, path, "DaemonSet");
    check_surge(checker, object, path);
}

void model_check_daemon_set_update_strategy(struct model_checker *checker, json_t *object,
                                            const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    if ((type == NULL || string_equal(type, "RollingUpdate")) &&
        json_object_get(object, "rollingUpdate") == NULL)
        model_json_put(object, "rollingUpdate",
                       json_pack("{s:i, s:i}", "maxSurge", 0, "maxUnavailable", 1));
}

/* As in Kubernetes, exactly one of maxUnavailable and maxSurge must be nonzero. */
void model_check_rolling_update_daemon_set(struct model_checker *checker, json_t *object,
                                           const struct model_path *path)
{
    static const char *const names[] = {"maxUnavailable", "maxSurge"};
    long amounts[2];
    for (size_t i = 0; i < 2; i++) {
        const json_t *share = json_object_get(object, names[i]);
        amounts[i] = amount_of(share);
        if (json_is_string(share) && amounts[i] > 100)
            model_check_report(checker, MODEL_PATH_KEY(path, names[i]), MODEL_REASON_INVALID,
                               "must not be more than 100%%");
    }
    if (amounts[0] == 0 && amounts[1] == 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "maxUnavailable"), MODEL_REASON_REQUIRED,
                           "must not be 0 when maxSurge is 0: no pod could be replaced");
    else if (amounts[0] != 0 && amounts[1] != 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "maxSurge"), MODEL_REASON_INVALID,
                           "must be 0 unless maxUnavailable is set to 0 (its default is 1)");
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_unchanged(checker, before, after, "selector",
                          "delete the DaemonSet first or use another name");
}

/* ---- Decoding */

static void add_tolerations(struct derivation *decoder, struct model_workload *workload)
{
    size_t count = 0;
    const struct kube_toleration **all =
        MODEL_ARENA_ARRAY(&decoder->arena, const struct kube_toleration *,
                          workload->tolerations.count + ARRAY_LENGTH(automatic));
    struct kube_toleration *added =
        MODEL_ARENA_ARRAY(&decoder->arena, struct kube_toleration, ARRAY_LENGTH(automatic));
    KUBE_FOREACH (toleration, workload->tolerations)
        all[count++] = toleration;
    for (size_t i = 0; i < ARRAY_LENGTH(automatic); i++) {
        added[i] = (struct kube_toleration){.key = automatic[i].key,
                                            .value = "",
                                            .operator = KUBE_TOLERATION_OPERATOR_EXISTS,
                                            .effect = automatic[i].effect};
        if (workload->host_network || !automatic[i].host_network)
            all[count++] = &added[i];
    }
    workload->tolerations = (struct kube_toleration_list){all, count};
}

static void decode(struct derivation *decoder, struct bytes text, struct model_workload *workload)
{
    KUBE_LOCAL(daemon_set_spec, spec, text);
    derive_template(decoder, spec->template, spec->invalid_field, NO_SLOT_CLAIMS, workload);
    const struct kube_rolling_update_daemon_set *rolling = spec->update_strategy->rolling_update;
    workload->strategy = (struct model_strategy){
        .on_delete = spec->update_strategy->type == KUBE_STRATEGY_ON_DELETE,
        .surge = derive_share(decoder, rolling->has_max_surge, rolling->max_surge),
        .unavailable =
            derive_share(decoder, rolling->has_max_unavailable, rolling->max_unavailable)};
    workload->min_ready_seconds = spec->min_ready_seconds;
    workload->revision_history_limit = spec->revision_history_limit;
    workload->selector = KUBE_COPY(&decoder->arena, spec->selector);
    add_tolerations(decoder, workload);
}

/* Adds the automatic tolerations to each pod, so that users see them as in Kubernetes. */
static void individualize(const json_t *object, const struct model_pod_identity *place,
                          json_t *metadata, json_t *pod_spec)
{
    bool host_network = field_true(pod_spec, "hostNetwork");
    json_t *tolerations = model_json_ensure(pod_spec, "tolerations", json_array);
    for (size_t i = 0; i < ARRAY_LENGTH(automatic); i++)
        if (host_network || !automatic[i].host_network)
            json_array_append_new(
                tolerations, model_json_require(json_pack(
                                 "{s:s, s:s, s:s}", "key", automatic[i].key, "operator", "Exists",
                                 "effect", kube_taint_effect_names[automatic[i].effect])));
}

/* ---- Columns */

static void fill_selector(const json_t *object, struct model_cell *cell)
{
    json_t *pairs = field_at(object, "spec.template.spec.nodeSelector");
    if (json_object_size(pairs) > 0)
        model_cell_pairs(pairs, cell);
    else
        buf_append_text(&cell->text, "<none>");
}

static void fill_ready(const json_t *object, struct model_cell *cell)
{
    int64_t ready = field_number(object, "status.numberReady", 0);
    buf_printf(&cell->text, "%lld", (long long)ready);
    cell->tone =
        ready >= field_number(object, "status.desiredNumberScheduled", 0) ? TONE_GOOD : TONE_WARN;
}

static const struct model_column columns[] = {
    {"Desired", "integer", false, NULL, "status.desiredNumberScheduled"},
    {"Current", "integer", false, NULL, "status.currentNumberScheduled"},
    {"Ready", "integer", false, fill_ready, NULL},
    {"Up-to-date", "integer", false, NULL, "status.updatedNumberScheduled"},
    {"Available", "integer", false, NULL, "status.numberAvailable"},
    {"Node Selector", "string", false, fill_selector, NULL},
    MODEL_COLUMN_AGE,
    MODEL_COLUMNS_TEMPLATE,
    MODEL_COLUMN_SELECTOR,
};

static const char *const pod_keys[] = {"spec", "template", NULL};

const struct model_kind_info model_kind_daemonset = {
    .kind = MODEL_KIND_DAEMONSET,
    MODEL_GROUP_VERSION("apps", "v1"),
    .name = "DaemonSet",
    .plural = "daemonsets",
    .singular = "daemonset",
    .short_name = "ds",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .has_rollouts = true,
    .revisions = &model_kind_controllerrevision,
    .runs_per_node = true,
    .pod_keys = pod_keys,
    .decode = decode,
    .individualize = individualize,
    .schema = &model_schema_daemon_set,
    .check_update = check_update,
    MODEL_LIST(columns),
};
