/* Enforces ResourceQuotas: rejects a client's write that would raise a usage above its quota. If
 * `status.used` is above `spec.hard`, such writes are rejected until it drops. */
#include "model/admission/quota.h"

#include <string.h>

#include "base/json_text.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/pod/mirror.h"
#include "shoal/quota_usage.h"
#include "write.h"

/* ---- Usage */

/* Counts the implicit objects of a kind, but not `except`, whose new version is counted. */
static void add_implicit(struct api *api, const json_t *quota, const struct model_kind_info *info,
                         const char *except, json_t *used)
{
    const char *namespace_name = field_text(quota, "metadata.namespace");
    const struct implicit *implicit = NULL;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    while ((implicit = implicit_next(info, namespace_name, implicit)) != NULL) {
        const struct resource_path path = {info, namespace_name, implicit->name, NULL};
        if (model_key_set(&key, info->kind, namespace_name, implicit->name) &&
            (except == NULL || strcmp(model_key_format(&key, text), except) != 0) &&
            implicit_exists(api, &path))
            model_quota_add(quota, &(struct model_quota_object){.info = info}, 1, used);
    }
}

/* Like `core_quota_usage`, but includes the implicit objects. */
static json_t *used_of(struct api *api, const json_t *quotas, const char *key, struct bytes body)
{
    json_t *used = core_quota_usage(api->host.core, quotas, key, body);
    for (size_t i = 0; i < json_array_size(quotas); i++)
        for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++)
            add_implicit(api, json_array_get(quotas, i), model_kind_info((enum model_kind)kind),
                         key, json_array_get(used, i));
    return used;
}

static json_t *used_now(struct api *api, const json_t *quotas)
{
    return used_of(api, quotas, NULL, (struct bytes){.data = NULL});
}

static bool is_too_large(struct api *api, const char *namespace_name)
{
    return core_quota_cost_bytes(api->host.core, namespace_name) > MODEL_QUOTA_COST_BYTES_MAX;
}

/* ---- Checking a write */

struct quota_check {
    struct api *api;
    const struct model_object *object;
    const char *key;
    json_t *json, *quotas;
    json_t *before, *after; /* The usage of `quotas`, or NULL until it is needed. */
    struct buf rejection;
    bool raises_usage;
};

/* Rejects containers that omit a resource that the quota limits: "must specify limits.cpu for:
 * web". */
static void reject_unspecified(struct quota_check *quota_check, const json_t *quota)
{
    const struct model_kind_info *info = model_kind_info(quota_check->object->key.kind);
    /* A workload without replicas is checked when it is scaled up. */
    bool has_pods = info->pod_keys != NULL &&
                    !(info->scalable && field_number(quota_check->json, "spec.replicas", 1) == 0);
    const struct model_quota_object object = {
        .info = info, .json = quota_check->json, .pods_count = has_pods};
    const char *resource = NULL;
    json_t *hard = NULL;
    json_object_foreach(field_at(quota, "spec.hard"), resource, hard)
    {
        const char *container = model_quota_unset_container(quota, resource, &object);
        if (container != NULL)
            buf_printf(&quota_check->rejection, "%s%s for: %s",
                       quota_check->rejection.size_bytes > 0 ? "; " : "must specify ", resource,
                       container);
    }
}

static void reject_excess(struct quota_check *quota_check, const json_t *quota,
                          const json_t *before, const json_t *after)
{
    const char *resource = NULL;
    json_t *hard = NULL;
    json_object_foreach(field_at(quota, "spec.hard"), resource, hard)
    {
        uint64_t now = (uint64_t)json_integer_value(json_object_get(before, resource));
        uint64_t then = (uint64_t)json_integer_value(json_object_get(after, resource));
        char more_text[MODEL_QUANTITY_TEXT_BYTES_MAX], now_text[MODEL_QUANTITY_TEXT_BYTES_MAX];
        quota_check->raises_usage = quota_check->raises_usage || then > now;
        if (then <= model_quota_milli(hard) || then <= now)
            continue;
        buf_printf(&quota_check->rejection, "%srequested: %s=%s, used: %s, limited: %s",
                   quota_check->rejection.size_bytes > 0 ? "; " : "", resource,
                   model_quota_format(resource, then - now, more_text),
                   model_quota_format(resource, now, now_text), json_text(hard));
    }
}

static bool add_quota(void *context, const struct core_object *stored)
{
    (void)json_array_append_new(context, model_body_parse(stored->body));
    return true;
}

static void check_quota(struct quota_check *quota_check, size_t index)
{
    const struct model_key *key = &quota_check->object->key;
    const struct bytes body = {(const uint8_t *)quota_check->object->canonical,
                               quota_check->object->size_bytes};
    const json_t *quota = json_array_get(quota_check->quotas, index);
    if (quota_check->json == NULL)
        quota_check->json = model_body_parse(body);
    if (!model_kind_info(key->kind)->standalone || !model_pod_is_mirror(body))
        reject_unspecified(quota_check, quota);
    if (quota_check->rejection.size_bytes == 0 &&
        is_too_large(quota_check->api, key->namespace_name))
        buf_printf(&quota_check->rejection,
                   "the namespace's workloads, Services and PVCs exceed %zu MiB divided by its "
                   "number of quotas; delete some",
                   MODEL_QUOTA_COST_BYTES_MAX >> 20);
    bool unspecified = quota_check->rejection.size_bytes > 0;
    if (!unspecified && quota_check->after == NULL) {
        quota_check->after = used_of(quota_check->api, quota_check->quotas, quota_check->key, body);
        quota_check->before = used_now(quota_check->api, quota_check->quotas);
    }
    if (!unspecified)
        reject_excess(quota_check, quota, json_array_get(quota_check->before, index),
                      json_array_get(quota_check->after, index));
    if (quota_check->rejection.size_bytes > 0) {
        struct buf text = BUF_INIT;
        buf_printf(&text, "%s: %s: %s", unspecified ? "failed quota" : "exceeded quota",
                   field_text(quota, "metadata.name"), buf_text(&quota_check->rejection));
        buf_fini(&quota_check->rejection);
        quota_check->rejection = text;
    }
}

bool quotas_allow(struct api_request *request, const char *key, const struct model_object *object)
{
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct quota_check quota_check = {
        .api = request->api, .object = object, .key = key, .rejection = BUF_INIT};
    if (!info->namespaced)
        return true;

    quota_check.quotas = json_array();
    core_each_object(
        request->api->host.core,
        model_key_prefix(&model_kind_resourcequota, object->key.namespace_name, prefix), add_quota,
        quota_check.quotas);
    for (size_t i = 0;
         i < json_array_size(quota_check.quotas) && quota_check.rejection.size_bytes == 0; i++)
        check_quota(&quota_check, i);
    bool allowed = quota_check.rejection.size_bytes == 0;
    if (!allowed)
        respond_failure(request, 403, "Forbidden", NULL, "%s \"%s\" is forbidden: %s", info->plural,
                        object->key.name, buf_text(&quota_check.rejection));
    if (quota_check.raises_usage)
        request->attempt.charges_quota = true;
    buf_fini(&quota_check.rejection);
    json_decref(quota_check.json);
    json_decref(quota_check.quotas);
    json_decref(quota_check.before);
    json_decref(quota_check.after);
    return allowed;
}

/* ---- Status */

json_t *quota_status(struct api *api, const struct core_object *object)
{
    struct model_key key;
    json_t *quota = model_stored_parse(object->body.data, object->body.size_bytes);
    json_t *hard = field_at(quota, "spec.hard"), *texts = json_object(), *amount = NULL;
    const char *resource = NULL;
    if (model_key_parse(object->key, &key) && !is_too_large(api, key.namespace_name)) {
        json_t *quotas = json_pack("[O]", quota), *used = used_now(api, quotas);
        json_object_foreach(json_array_get(used, 0), resource, amount)
        {
            char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
            (void)json_object_set_new(texts, resource,
                                      json_string(model_quota_format(
                                          resource, (uint64_t)json_integer_value(amount), text)));
        }
        json_decref(used);
        json_decref(quotas);
    }
    json_t *status =
        json_pack("{s:O, s:o}", "hard", hard != NULL ? hard : json_null(), "used", texts);
    json_decref(quota);
    return status;
}
