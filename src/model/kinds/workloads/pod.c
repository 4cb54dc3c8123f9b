/* core/v1 Pod: containers that run together on one node. */
#include <string.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/model/kinds/common.h"

/* The error for a forbidden Pod update. */
#define POD_UPDATE_MESSAGE                                                                         \
    "pod updates may only change images, add tolerations, remove schedulingGates, set or lower "   \
    "activeDeadlineSeconds or change terminationGracePeriodSeconds; delete the pod first"

/* Reports the innermost field that differs. Either value may be NULL. */
static void report_difference(struct model_checker *checker, json_t *before, json_t *after,
                              const struct model_path *path)
{
    if (json_is_object(before) && json_is_object(after)) {
        JSON_OBJECT_FOREACH (key, value, after) {
            json_t *earlier = json_object_get(before, key);
            if (earlier == NULL || !json_equal(earlier, value)) {
                report_difference(checker, earlier, value, MODEL_PATH_KEY(path, key));
                return;
            }
        }
        JSON_OBJECT_FOREACH (key, value, before) {
            if (json_object_get(after, key) == NULL) {
                report_difference(checker, value, NULL, MODEL_PATH_KEY(path, key));
                return;
            }
        }
    }
    if (json_is_array(before) && json_is_array(after) &&
        json_array_size(before) == json_array_size(after)) {
        for (size_t i = 0; i < json_array_size(after); i++) {
            json_t *earlier = json_array_get(before, i), *later = json_array_get(after, i);
            if (!json_equal(earlier, later)) {
                report_difference(checker, earlier, later, MODEL_PATH_INDEX(path, i));
                return;
            }
        }
    }
    buf_auto_t changed = BUF_INIT;
    model_path_format(path, &changed);
    model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"), MODEL_REASON_FORBIDDEN,
                       "%.200s cannot change: " POD_UPDATE_MESSAGE, buf_text(&changed));
}

static bool contains_all(const json_t *list, const json_t *items)
{
    JSON_ARRAY_FOREACH (item, items)
        if (!json_list_has_value(list, item))
            return false;
    return true;
}

static void restore(json_t *before, json_t *after, const char *name)
{
    if (json_object_get(before, name) != NULL)
        json_object_set(after, name, json_object_get(before, name));
    else
        json_object_del(after, name);
}

/* Returns true if `after` has every toleration of `before`, apart from its tolerationSeconds. */
static bool keeps_tolerations(const json_t *before, const json_t *after)
{
    json_t *lists[] = {json_deep_copy(json_object_get(before, "tolerations")),
                       json_deep_copy(json_object_get(after, "tolerations"))};
    for (size_t l = 0; l < ARRAY_LENGTH(lists); l++)
        JSON_ARRAY_FOREACH (item, lists[l])
            json_object_del(item, "tolerationSeconds");
    bool keeps = contains_all(lists[1], lists[0]);
    json_decref(lists[0]);
    json_decref(lists[1]);
    return keeps;
}

/* While a Pod has gates, their owners may narrow down its nodes. */
static void undo_narrowing(json_t *before, json_t *after)
{
    json_t *selector = json_object_get(after, "nodeSelector");
    json_t *affinity = json_object_get(after, "affinity");
    bool keeps = true;
    JSON_OBJECT_FOREACH (key, value, json_object_get(before, "nodeSelector"))
        keeps = keeps && json_equal(value, json_object_get(selector, key));
    if (keeps)
        restore(before, after, "nodeSelector");
    if (affinity != NULL &&
        field_at(before, "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution") ==
            NULL)
        restore(json_object_get(before, "affinity"), affinity, "nodeAffinity");
    if (affinity != NULL && json_object_size(affinity) == 0 &&
        json_object_get(before, "affinity") == NULL)
        json_object_del(after, "affinity");
}

/* Copies the mutable fields from `before` to `after`, so that only forbidden changes remain. */
static void undo_allowed(json_t *before, json_t *after)
{
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t l = 0; l < ARRAY_LENGTH(lists); l++) {
        const json_t *was = json_object_get(before, lists[l]);
        const json_t *is = json_object_get(after, lists[l]);
        for (size_t i = 0; i < json_array_size(is) && i < json_array_size(was); i++) {
            json_t *image = json_object_get(json_array_get(was, i), "image");
            if (image != NULL)
                json_object_set(json_array_get(is, i), "image", image);
        }
    }
    if (keeps_tolerations(before, after))
        restore(before, after, "tolerations");
    if (json_object_get(before, "schedulingGates") != NULL)
        undo_narrowing(before, after);
    if (contains_all(json_object_get(before, "schedulingGates"),
                     json_object_get(after, "schedulingGates")))
        restore(before, after, "schedulingGates");
    if (field_number(after, "activeDeadlineSeconds", INT64_MAX) <=
        field_number(before, "activeDeadlineSeconds", INT64_MAX))
        restore(before, after, "activeDeadlineSeconds");
    json_t *grace = json_object_get(before, "terminationGracePeriodSeconds");
    if (grace != NULL)
        json_object_set(after, "terminationGracePeriodSeconds", grace);
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    json_t *was = json_object_get(before, "spec"), *is = json_object_get(after, "spec");
    undo_allowed(was, is);
    model_check_app_armor_update(checker, before, after);
    if (!json_equal(was, is))
        report_difference(checker, was, is, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"));
}

static void fill_ready(const json_t *pod, struct model_cell *cell)
{
    struct pod_state state;
    pod_state_of(pod, cell->now_wall_ms, &state);
    buf_printf(&cell->text, "%zu/%zu", state.ready_count, state.containers_count);
}

static void fill_status(const json_t *pod, struct model_cell *cell)
{
    struct pod_state state;
    pod_state_of(pod, cell->now_wall_ms, &state);
    buf_append_text(&cell->text, state.status);
    cell->tone = state.tone;
}

static void fill_restarts(const json_t *pod, struct model_cell *cell)
{
    struct pod_state state;
    pod_state_of(pod, cell->now_wall_ms, &state);
    buf_printf(&cell->text, "%lld", (long long)state.restarts);
    if (state.restarted[0] != '\0')
        buf_printf(&cell->text, " (%s ago)", state.restarted);
}

static void fill_gates(const json_t *pod, struct model_cell *cell)
{
    const json_t *gates = field_at(pod, "spec.readinessGates");
    size_t open_count = 0;
    JSON_ARRAY_FOREACH (gate, gates) {
        const char *type = field_text(gate, "conditionType");
        open_count += string_equal(field_condition(pod, type), "True");
    }
    if (gates != NULL)
        buf_printf(&cell->text, "%zu/%zu", open_count, json_array_size(gates));
}

static const struct model_column columns[] = {
    {"Ready", "string", false, fill_ready, NULL},
    {"Status", "string", false, fill_status, NULL},
    {"Restarts", "string", false, fill_restarts, NULL},
    MODEL_COLUMN_AGE,
    {"IP", "string", true, NULL, "status.podIP"},
    {"Node", "string", true, NULL, "spec.nodeName"},
    {"Nominated Node", "string", true, NULL, "status.nominatedNodeName"},
    {"Readiness Gates", "string", true, fill_gates, NULL},
};

static const char *const pod_keys[] = {NULL};

static const char *const selectable[] = {"spec.host",
                                         "spec.hostNetwork",
                                         "spec.nodeName",
                                         "spec.restartPolicy",
                                         "spec.schedulerName",
                                         "spec.serviceAccountName",
                                         "status.nominatedNodeName",
                                         "status.phase",
                                         "status.podIP",
                                         "status.podIPs",
                                         NULL};

const struct model_kind_info model_kind_pod = {
    .kind = MODEL_KIND_POD,
    MODEL_CORE_V1,
    .name = "Pod",
    .plural = "pods",
    .singular = "pod",
    .short_name = "po",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .standalone = true,
    .pod_keys = pod_keys,
    .schema = &model_schema_pod,
    .check_update = check_update,
    .selectable = selectable,
    MODEL_LIST(columns),
};
