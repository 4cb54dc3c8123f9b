/* Validates pod-level resources, resize policies and resizes, following the Kubernetes rules. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/pod/qos.h"
#include "model/pod/sizes.h"
#include "model/pod/status.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"

static const char *const sized_lists[] = {"initContainers", "containers"};
static const char *const amount_lists[] = {"requests", "limits"};
static const char *const sized_resources[] = {"cpu", "memory"};

/* ---- Pod-level resources */

static void check_pod_level_names(struct model_checker *checker, const json_t *resources,
                                  const struct model_path *path)
{
    for (size_t i = 0; i < ARRAY_LENGTH(amount_lists); i++)
        JSON_OBJECT_FOREACH (name, amount, json_object_get(resources, amount_lists[i]))
            if (!STRING_IS_ONE_OF(name, "cpu", "memory"))
                model_check_report(
                    checker, MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, amount_lists[i]), name),
                    MODEL_REASON_NOT_SUPPORTED,
                    "not supported: only cpu and memory can be set for a whole pod; set %.*s on a "
                    "container",
                    MODEL_SHOWN_CHARS_MAX, name);
}

/* `path` is that of the pod's resources, below which Kubernetes also reports the containers. */
static void check_pod_level_amounts(struct model_checker *checker, const json_t *spec,
                                    const char *name, const struct model_path *path)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    const char *unset = NULL;
    const uint64_t total_milli = model_containers_amount(spec, "requests", name, &unset);
    const json_t *request = json_object_get(field_at(spec, "resources.requests"), name);
    const json_t *limit = json_object_get(field_at(spec, "resources.limits"), name);
    const json_t *containers = json_object_get(spec, "containers");
    const struct model_path *requests = MODEL_PATH_KEY(path, "requests");
    (void)model_quota_format(name, total_milli, text);
    if (request != NULL && model_quota_milli(request) < total_milli)
        model_check_report(checker, MODEL_PATH_MAP_KEY(requests, name), MODEL_REASON_INVALID,
                           "must be at least %s, which the containers request together", text);
    else if (request == NULL && limit != NULL && model_quota_milli(limit) < total_milli)
        model_check_report(checker, requests, MODEL_REASON_INVALID,
                           "the containers request %s of %s, which exceeds the pod's limit", text,
                           name);
    for (size_t i = 0; i < json_array_size(containers) && limit != NULL; i++) {
        const struct model_path *at = MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "containers"), i);
        uint64_t milli = 0;
        (void)model_container_amount(json_array_get(containers, i), "limits", name, &milli);
        if (milli > model_quota_milli(limit))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_MAP_KEY(at, name), "limits"),
                               MODEL_REASON_INVALID, "must not exceed the pod's limit");
    }
}

/* ---- Resize policies */

static void check_resize_policy(struct model_checker *checker, const json_t *spec,
                                const json_t *container, const struct model_path *path)
{
    const json_t *policies = json_object_get(container, "resizePolicy");
    const struct model_path *at = MODEL_PATH_KEY(path, "resizePolicy");
    for (size_t i = 0; i < json_array_size(policies); i++) {
        const json_t *policy = json_array_get(policies, i);
        if (field_find(policies, "resourceName", field_text(policy, "resourceName")) != policy)
            model_check_report(checker, MODEL_PATH_INDEX(at, i), MODEL_REASON_DUPLICATE,
                               "%s already has a policy", field_text(policy, "resourceName"));
        if (string_equal(field_text(spec, "restartPolicy"), "Never") &&
            !string_equal(field_text(policy, "restartPolicy"), "NotRequired"))
            model_check_report(checker, at, MODEL_REASON_INVALID,
                               "must be NotRequired when the pod's restartPolicy is Never");
    }
}

void model_check_pod_resources(struct model_checker *checker, const json_t *spec,
                               const struct model_path *path)
{
    const json_t *resources = json_object_get(spec, "resources");
    const struct model_path *at = MODEL_PATH_KEY(path, "resources");
    check_pod_level_names(checker, resources, at);
    for (size_t i = 0; i < ARRAY_LENGTH(sized_resources) && resources != NULL; i++)
        check_pod_level_amounts(checker, spec, sized_resources[i], at);
    for (size_t l = 0; l < ARRAY_LENGTH(sized_lists); l++) {
        const json_t *list = json_object_get(spec, sized_lists[l]);
        for (size_t i = 0; i < json_array_size(list); i++)
            check_resize_policy(checker, spec, json_array_get(list, i),
                                MODEL_PATH_INDEX(MODEL_PATH_KEY(path, sized_lists[l]), i));
    }
}

/* ---- Resizes */

static void check_no_removal(struct model_checker *checker, const json_t *before,
                             const json_t *after, const struct model_path *path)
{
    for (size_t i = 0; i < ARRAY_LENGTH(amount_lists); i++) {
        const json_t *kept = json_object_get(json_object_get(after, "resources"), amount_lists[i]);
        bool removes = false;
        JSON_OBJECT_FOREACH (name, amount,
                             json_object_get(json_object_get(before, "resources"), amount_lists[i]))
            removes = removes || json_object_get(kept, name) == NULL;
        if (removes)
            model_check_report(
                checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "resources"), amount_lists[i]),
                MODEL_REASON_FORBIDDEN, "resource %s cannot be removed", amount_lists[i]);
    }
}

/* Returns false if the lists do not have the same containers. */
static bool check_resized_list(struct model_checker *checker, const json_t *was, const json_t *is,
                               const char *name, const struct model_path *path)
{
    const json_t *before = json_object_get(was, name), *after = json_object_get(is, name);
    const struct model_path *at = MODEL_PATH_KEY(path, name);
    bool is_same = json_array_size(before) == json_array_size(after);
    if (!is_same)
        model_check_report(checker, at, MODEL_REASON_FORBIDDEN,
                           "containers may not be added or removed on resize");
    for (size_t i = 0; i < json_array_size(before) && is_same; i++) {
        const json_t *old = json_array_get(before, i), *next = json_array_get(after, i);
        is_same = string_equal(field_text(old, "name"), field_text(next, "name"));
        if (!is_same)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "name"),
                               MODEL_REASON_FORBIDDEN,
                               "containers may not be renamed or reordered on resize");
        else if (string_equal(name, "containers") || model_container_is_sidecar(old))
            check_no_removal(checker, old, next, MODEL_PATH_INDEX(at, i));
        else if (!json_equal(old, next))
            model_check_report(checker, path, MODEL_REASON_FORBIDDEN,
                               "resources for non-sidecar init containers are immutable");
    }
    return is_same;
}

int model_check_resize(struct bytes before, struct bytes after, struct model_issues *issues)
{
    struct model_checker checker;
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec");
    json_auto_t *was = slice_parse(slice_member(before, "spec"));
    json_auto_t *is = slice_parse(slice_member(after, "spec"));
    bool has_same_containers = true;
    model_checker_init(&checker, NULL, NULL, 0, issues);
    if (json_object_get(was, "resources") != NULL) {
        model_check_report(&checker, MODEL_PATH_MAP_KEY(MODEL_PATH_ROOT, ""),
                           MODEL_REASON_FORBIDDEN,
                           "pods with pod-level resources cannot be resized");
        return -1;
    }
    if (!string_equal(model_qos_class(was), model_qos_class(is)))
        model_check_report(&checker, path, MODEL_REASON_INVALID,
                           "Pod QOS Class may not change as a result of resizing");
    for (size_t l = 0; l < ARRAY_LENGTH(sized_lists); l++)
        has_same_containers =
            check_resized_list(&checker, was, is, sized_lists[l], path) && has_same_containers;
    model_pod_remove_sizes(was);
    model_pod_remove_sizes(is);
    if (has_same_containers && !json_equal(was, is))
        model_check_report(&checker, path, MODEL_REASON_FORBIDDEN,
                           "only cpu and memory resources are mutable");
    return checker.errors_count == 0 ? 0 : -1;
}
