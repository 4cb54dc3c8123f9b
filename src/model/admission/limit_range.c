#include "model/admission/limit_range.h"

#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/decode/template_tree.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"

static const char *const lists[] = {"initContainers", "containers"};

/* Returns the object at `key`, creating it if it is missing. Returns NULL if the value is not an
 * object. */
static json_t *part(json_t *object, const char *key)
{
    json_t *value = json_object_get(object, key);
    if (value == NULL && json_is_object(object)) {
        value = model_json_require(json_object());
        model_json_put(object, key, value);
    }
    return json_is_object(value) ? value : NULL;
}

/* ---- Defaults */

static void note(struct buf *notes, const char *resource, const char *what, const json_t *container)
{
    const char *name = model_json_text(container, "name");
    buf_printf(notes, "%s%s %s for container %s", notes->size_bytes > 0 ? "; " : "", resource, what,
               string_or_empty(name));
}

/* Adds the missing `defaults` to `list`. Skips resources for which the user set a limit (`given`),
 * because their request defaults to that limit. */
static void fill(json_t *container, json_t *defaults, const char *list, const json_t *given,
                 struct buf *notes)
{
    JSON_OBJECT_FOREACH (resource, amount, defaults) {
        json_t *amounts = part(part(container, "resources"), list);
        if (amounts == NULL || json_object_get(amounts, resource) != NULL ||
            json_object_get(given, resource) != NULL)
            continue;
        model_json_put(amounts, resource, json_incref(amount));
        note(notes, resource, string_equal(list, "limits") ? "limit" : "request", container);
    }
}

static void complete_container(const json_t *item, json_t *container, struct buf *notes)
{
    json_auto_t *given = json_copy(field_at(container, "resources.limits"));
    fill(container, json_object_get(item, "default"), "limits", NULL, notes);
    fill(container, json_object_get(item, "defaultRequest"), "requests", given, notes);
}

static void annotate(json_t *pod, const char *text)
{
    json_t *annotations = part(part(pod, "metadata"), "annotations");
    if (annotations != NULL)
        model_json_put(annotations, MODEL_ANNOTATION_LIMITS, json_string(text));
}

void model_limitrange_complete(const json_t *range, const struct model_kind_info *info,
                               json_t *document)
{
    json_t *pod = model_pod_template(info, document);
    const json_t *items = field_at(range, "spec.limits");
    buf_auto_t notes = BUF_INIT;
    for (size_t l = 0; l < 2; l++) {
        json_t *containers = json_object_get(json_object_get(pod, "spec"), lists[l]);
        for (size_t i = 0; i < json_array_size(containers) && i < POD_CONTAINERS_MAX; i++)
            JSON_ARRAY_FOREACH (item, items)
                complete_container(item, json_array_get(containers, i), &notes);
    }
    if (notes.size_bytes > 0) {
        buf_auto_t text = BUF_INIT;
        buf_printf(&text, "LimitRanger plugin set: %s", buf_text(&notes));
        annotate(pod, buf_text(&text));
    }
}

/* ---- Existing pods */

static void keep_container(const json_t *before, json_t *container)
{
    static const char *const amounts[] = {"limits", "requests"};
    for (size_t i = 0; i < ARRAY_LENGTH(amounts); i++) {
        JSON_OBJECT_FOREACH (resource, amount,
                             json_object_get(json_object_get(before, "resources"), amounts[i])) {
            json_t *to = part(part(container, "resources"), amounts[i]);
            if (to != NULL && json_object_get(to, resource) == NULL)
                model_json_put(to, resource, json_incref(amount));
        }
    }
}

void model_limitrange_keep(json_t *before, const struct model_kind_info *info, json_t *document)
{
    const json_t *old = model_pod_template(info, before);
    json_t *new = model_pod_template(info, document);
    const char *text = model_json_text(
        json_object_get(json_object_get(old, "metadata"), "annotations"), MODEL_ANNOTATION_LIMITS);
    for (size_t l = 0; l < 2 && text != NULL; l++) {
        const json_t *containers = json_object_get(json_object_get(new, "spec"), lists[l]);
        for (size_t i = 0; i < json_array_size(containers) && i < POD_CONTAINERS_MAX; i++) {
            json_t *container = json_array_get(containers, i);
            const char *name = model_json_text(container, "name");
            if (name != NULL)
                keep_container(field_find(json_object_get(json_object_get(old, "spec"), lists[l]),
                                          "name", name),
                               container);
        }
    }
    if (text != NULL)
        annotate(new, text);
}

/* ---- The smallest pod */

/* `unit_milli` is the resource's smallest amount. */
static void put_least(json_t *resources, const json_t *items, const char *resource,
                      uint64_t limit_milli, uint64_t unit_milli)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    uint64_t request_milli = 0, max_milli = UINT64_MAX, ratio_milli = UINT64_MAX;
    JSON_ARRAY_FOREACH (item, items) {
        const json_t *min = json_object_get(json_object_get(item, "min"), resource);
        const json_t *max = json_object_get(json_object_get(item, "max"), resource);
        const json_t *ratio =
            json_object_get(json_object_get(item, "maxLimitRequestRatio"), resource);
        request_milli = max_u64(request_milli, model_quota_milli(min));
        max_milli = max != NULL ? min_u64(max_milli, model_quota_milli(max)) : max_milli;
        ratio_milli = ratio != NULL ? min_u64(ratio_milli, model_quota_milli(ratio)) : ratio_milli;
    }
    limit_milli = min_u64(max_u64(limit_milli, request_milli), max_milli);
    if (ratio_milli != UINT64_MAX) {
        const __uint128_t divisor = (__uint128_t)max_u64(ratio_milli, 1000) * unit_milli;
        const uint64_t units =
            (uint64_t)(((__uint128_t)limit_milli * 1000 + divisor - 1) / divisor);
        request_milli = max_u64(request_milli, units * unit_milli);
    }
    model_json_put(part(resources, "requests"), resource,
                   json_string(model_quota_format(resource, request_milli, text)));
    model_json_put(part(resources, "limits"), resource,
                   json_string(model_quota_format(resource, limit_milli, text)));
}

json_t *model_limitrange_least(const json_t *items, uint64_t cpu_milli, uint64_t memory_bytes)
{
    json_t *resources = model_json_require(json_object());
    put_least(resources, items, "cpu", cpu_milli, 1);
    put_least(resources, items, "memory", memory_bytes * 1000, 1000);
    return resources;
}

/* ---- Enforcement */

struct range_check {
    struct model_checker *checker;
    const json_t *item;
    const char *type;
    size_t count;
};

/* The request and limit of one resource for a container or pod. */
struct requested {
    bool requests, limits; /* Whether the request and the limit are set. */
    uint64_t request_milli, limit_milli;
};

static void reject(struct range_check *range_check, const struct model_path *path,
                   const char *bound, const char *resource, uint64_t bound_milli, const char *list,
                   bool given, uint64_t milli)
{
    char most[MODEL_QUANTITY_TEXT_BYTES_MAX], is[MODEL_QUANTITY_TEXT_BYTES_MAX];
    const struct model_path *at =
        MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(MODEL_PATH_KEY(path, "resources"), list), resource);
    const char *what = string_equal(list, "limits") ? "limit" : "request";
    (void)model_quota_format(resource, bound_milli, most);
    range_check->count++;
    if (given)
        model_check_report(range_check->checker, at, MODEL_REASON_FORBIDDEN,
                           "%s %s usage per %s is %s, but %s is %s", bound, resource,
                           range_check->type, most, what, model_quota_format(resource, milli, is));
    else
        model_check_report(range_check->checker, at, MODEL_REASON_FORBIDDEN,
                           "%s %s usage per %s is %s, but no %s is set", bound, resource,
                           range_check->type, most, what);
}

/* As in Kubernetes, the request must reach the minimum and the limit must not exceed the
 * maximum. */
static void check_resource(struct range_check *range_check, const struct model_path *path,
                           const char *resource, const struct requested *requested)
{
    const json_t *min = json_object_get(json_object_get(range_check->item, "min"), resource);
    const json_t *max = json_object_get(json_object_get(range_check->item, "max"), resource);
    const json_t *ratio =
        json_object_get(json_object_get(range_check->item, "maxLimitRequestRatio"), resource);
    uint64_t min_milli = model_quota_milli(min), max_milli = model_quota_milli(max);
    if (min != NULL && (!requested->requests || requested->request_milli < min_milli))
        reject(range_check, path, "minimum", resource, min_milli, "requests", requested->requests,
               requested->request_milli);
    if (max != NULL && (!requested->limits || requested->limit_milli > max_milli))
        reject(range_check, path, "maximum", resource, max_milli, "limits", requested->limits,
               requested->limit_milli);
    if (ratio == NULL)
        return;
    /* Requires limit / request <= ratio, in thousandths. */
    if (!requested->limits || !requested->requests || requested->request_milli == 0 ||
        (__uint128_t)requested->limit_milli * 1000 >
            (__uint128_t)requested->request_milli * model_quota_milli(ratio)) {
        model_check_report(range_check->checker, MODEL_PATH_KEY(path, "resources"),
                           MODEL_REASON_FORBIDDEN,
                           "the %s limit per %s must be at most %s times the request", resource,
                           range_check->type, json_text(ratio));
        range_check->count++;
    }
}

/* Calls `check_resource` for each resource that the item names. `get_amounts` reads the subject's
 * request and limit. */
static void check_all(struct range_check *range_check, const json_t *subject,
                      const struct model_path *path,
                      void (*get_amounts)(const json_t *subject, const char *resource,
                                          struct requested *ret_requested))
{
    static const char *const bounds[] = {"max", "min", "maxLimitRequestRatio"};
    for (size_t i = 0; i < ARRAY_LENGTH(bounds); i++) {
        JSON_OBJECT_FOREACH (resource, amount, json_object_get(range_check->item, bounds[i])) {
            struct requested requested;
            bool seen = false;
            for (size_t j = 0; j < i; j++)
                seen = seen || json_object_get(json_object_get(range_check->item, bounds[j]),
                                               resource) != NULL;
            get_amounts(subject, resource, &requested);
            if (!seen)
                check_resource(range_check, path, resource, &requested);
        }
    }
}

static void container_amounts(const json_t *container, const char *resource,
                              struct requested *ret_requested)
{
    ret_requested->requests =
        model_container_amount(container, "requests", resource, &ret_requested->request_milli);
    ret_requested->limits =
        model_container_amount(container, "limits", resource, &ret_requested->limit_milli);
}

static void pod_amounts(const json_t *pod_spec, const char *resource,
                        struct requested *ret_requested)
{
    const char *unset = NULL;
    ret_requested->request_milli = model_pod_amount(pod_spec, "requests", resource, &unset);
    ret_requested->requests = unset == NULL;
    ret_requested->limit_milli = model_pod_amount(pod_spec, "limits", resource, &unset);
    ret_requested->limits = unset == NULL;
}

/* Reports a PVC's storage request as both request and limit, because it gets exactly that
 * amount. */
static void pvc_amounts(const json_t *claim_spec, const char *resource,
                        struct requested *ret_requested)
{
    ret_requested->requests = ret_requested->limits =
        model_container_amount(claim_spec, "requests", resource, &ret_requested->request_milli);
    ret_requested->limit_milli = ret_requested->request_milli;
}

static void check_pod(struct range_check *range_check, const json_t *pod_spec,
                      const struct model_path *path)
{
    if (string_equal(range_check->type, "Pod"))
        check_all(range_check, pod_spec, path, pod_amounts);
    for (size_t l = 0; l < 2 && string_equal(range_check->type, "Container"); l++) {
        const json_t *containers = json_object_get(pod_spec, lists[l]);
        for (size_t i = 0; i < json_array_size(containers); i++)
            check_all(range_check, json_array_get(containers, i),
                      MODEL_PATH_INDEX(MODEL_PATH_KEY(path, lists[l]), i), container_amounts);
    }
}

size_t model_limitrange_check(const json_t *range, json_t *object,
                              const struct model_kind_info *info, struct model_issues *issues)
{
    const json_t *items = field_at(range, "spec.limits");
    struct model_checker checker;
    struct model_path parts[MODEL_POD_KEYS_MAX + 2];
    struct range_check range_check = {.checker = &checker};
    model_checker_init(&checker, NULL, NULL, 0, issues);
    JSON_ARRAY_FOREACH (item, items) {
        range_check.item = item;
        range_check.type = field_text(range_check.item, "type");
        if (info->pod_keys != NULL)
            check_pod(&range_check, json_object_get(model_pod_template(info, object), "spec"),
                      model_check_pod_path(info, parts));
        else if (string_equal(info->name, range_check.type))
            check_all(&range_check, json_object_get(object, "spec"),
                      MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"), pvc_amounts);
    }
    return range_check.count;
}
