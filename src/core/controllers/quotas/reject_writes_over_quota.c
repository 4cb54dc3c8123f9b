/* Enforces ResourceQuotas: rejects a client's write that would raise a usage above its quota. If
 * `status.used` is above `spec.hard`, such writes are rejected until it drops. */
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/priority.h"
#include "controllers/quota_usage.h"
#include "model/admission/quota.h"
#include "model/encoding/json_parser.h"
#include "model/pod/mirror.h"
#include "store/objects.h"

struct quota_check {
    const struct control *control;
    const struct control_view *view;
    const json_t *implicit;
    struct quotas quotas;
    /* The write. */
    const char *key;
    struct model_key parsed;
    struct bytes body;
    json_t *json;

    json_t *before, *after; /* The usage of `quotas`, or NULL until it is needed. */
    struct buf reason;      /* Why the current quota rejects the write. */
    enum cause cause;       /* Of `reason`. */
    bool raises_usage;
};

/* Returns the usage with the write if `key` is that of the write, or without it if `key` is NULL.
 */
static json_t *usage_of(const struct quota_check *check, const char *key)
{
    json_t *used =
        control_quota_usage(check->control, check->view, check->quotas, key, check->body);
    JSON_ARRAY_FOREACH (item, check->implicit) {
        const char *implicit = json_text(item);
        const struct model_quota_object object = {.info = model_key_kind(implicit)};
        if (key != NULL && string_equal(implicit, key))
            continue; /* Its new version is counted. */
        for (size_t j = 0; j < check->quotas.count; j++)
            model_quota_add(check->quotas.items[j], &object, 1, json_array_get(used, j));
    }
    return used;
}

static bool is_too_large(const struct control *control, const struct control_view *view,
                         const char *namespace_name)
{
    return control_quota_cost_bytes(control, view->store, namespace_name) >
           MODEL_QUOTA_COST_BYTES_MAX;
}

/* Rejects containers that omit a resource that the quota limits: "must specify limits.cpu for:
 * web". */
static void reject_unspecified(struct quota_check *check, const struct kube_resource_quota *quota)
{
    const struct model_kind_info *info = model_kind_info(check->parsed.kind);
    /* A workload without replicas is checked when it is scaled up. */
    bool has_pods =
        info->pod_keys != NULL && !(info->scalable && model_quota_pods(info, check->json, 1) == 0);
    struct model_quota_object object = {.info = info, .json = check->json, .pods_count = has_pods};
    control_resolve_class(check->view->store, &object);
    KUBE_FOREACH (hard, quota->spec->hard) {
        const char *resource = hard.key;
        const char *container = model_quota_unset_container(quota, resource, &object);
        if (container != NULL)
            buf_printf(&check->reason, "%s%s for: %s",
                       check->reason.size_bytes > 0 ? "; " : "must specify ", resource, container);
    }
}

/* Returns true for a resource that a Job still holds after it has finished, so that a client can
 * make room by deleting old Jobs. */
static bool is_held_by_leftovers(const char *resource)
{
    return string_has_suffix(resource, "persistentvolumeclaims") ||
           string_has_suffix(resource, "requests.storage") ||
           string_has_suffix(resource, "secrets") || string_equal(resource, "count/jobs.batch");
}

static void reject_excess(struct quota_check *check, const struct kube_resource_quota *quota,
                          const json_t *before, const json_t *after)
{
    KUBE_FOREACH (hard, quota->spec->hard) {
        const char *resource = hard.key;
        uint64_t now = (uint64_t)json_integer_value(json_object_get(before, resource));
        uint64_t then = (uint64_t)json_integer_value(json_object_get(after, resource));
        char more_text[MODEL_QUANTITY_TEXT_BYTES_MAX], now_text[MODEL_QUANTITY_TEXT_BYTES_MAX];
        check->raises_usage = check->raises_usage || then > now;
        if (then <= model_amount_milli(hard.value) || then <= now)
            continue;
        if (is_held_by_leftovers(resource))
            check->cause = CAUSE_QUOTA_OF_LEFTOVERS;
        buf_printf(&check->reason, "%srequested: %s=%s, used: %s, limited: %s",
                   check->reason.size_bytes > 0 ? "; " : "", resource,
                   model_quota_format(resource, then - now, more_text),
                   model_quota_format(resource, now, now_text), hard.value);
    }
}

static void check_quota(struct quota_check *check, size_t index, struct buf *rejection)
{
    const struct kube_resource_quota *quota = check->quotas.items[index];
    if (!model_kind_info(check->parsed.kind)->standalone || !model_pod_is_mirror(check->body))
        reject_unspecified(check, quota);
    if (check->reason.size_bytes == 0 &&
        is_too_large(check->control, check->view, check->parsed.namespace_name))
        buf_printf(&check->reason,
                   "the namespace's workloads, Services and PVCs exceed %zu MiB divided by its "
                   "number of quotas; delete some",
                   MODEL_QUOTA_COST_BYTES_MAX >> 20);
    bool unspecified = check->reason.size_bytes > 0;
    if (!unspecified && check->after == NULL) {
        check->after = usage_of(check, check->key);
        check->before = usage_of(check, NULL);
    }
    if (!unspecified)
        reject_excess(check, quota, json_array_get(check->before, index),
                      json_array_get(check->after, index));
    if (check->reason.size_bytes > 0)
        buf_printf(rejection, "%s: %s: %s", unspecified ? "failed quota" : "exceeded quota",
                   quota->metadata->name, buf_text(&check->reason));
}

bool control_quota_check(const struct control *control, const struct control_view *view,
                         const json_t *implicit, const char *key, struct bytes body,
                         struct buf *rejection, enum cause *ret_cause)
{
    struct quota_check check = {.control = control,
                                .view = view,
                                .implicit = implicit,
                                .key = key,
                                .body = body,
                                .cause = CAUSE_QUOTA_EXCEEDED};
    *ret_cause = CAUSE_NONE;
    if (!model_key_parse(key, &check.parsed))
        return false;
    check.quotas = control_quotas_of(view->store, check.parsed.namespace_name);
    check.json = model_body_parse(body);
    for (size_t i = 0; i < check.quotas.count && check.reason.size_bytes == 0; i++)
        check_quota(&check, i, rejection);
    if (check.reason.size_bytes > 0)
        *ret_cause = check.cause;
    buf_fini(&check.reason);
    json_decref(check.json);
    mem_free(check.quotas.items);
    json_decref(check.before);
    json_decref(check.after);
    return check.raises_usage;
}

json_t *control_quota_status(const struct control *control, const struct control_view *view,
                             const json_t *implicit, json_t *quota)
{
    KUBE_LOCAL_TREE(resource_quota, decoded, quota);
    if (is_too_large(control, view, decoded->metadata->namespace_name))
        return NULL;
    const struct quota_check check = {
        .control = control, .view = view, .implicit = implicit, .quotas = {&decoded, 1}};
    json_t *all = usage_of(&check, NULL), *used = json_incref(json_array_get(all, 0));
    json_decref(all);
    return used;
}
