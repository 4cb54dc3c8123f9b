/* Enforces ResourceQuotas. The node that receives a write sums the usage of the namespace from its
 * local state and rejects the write if it would exceed a quota. There is no coordinator, so
 * concurrent writes on different nodes can exceed a quota together. In that case `status.used` is
 * above `spec.hard`, and writes that increase usage are rejected until it drops. */
#include "spec/quota.h"

#include <stdio.h>
#include <string.h>

#include "api_internal.h"
#include "base/jsontext.h"
#include "spec/field.h"
#include "spec/stored.h"

/* Limit for the PVCs counted per workload. The store cannot hold more objects than this. */
#define CLAIMS_FORESEEN_MAX 20000

/* Limit for the data parsed to sum all quotas of a namespace, at one pass per quota. Ten times as
 * much would block the event loop until the watchdog aborts the agent. */
#define PARSED_MIB_MAX 32

/* A namespace's usage of one quota. */
struct tally {
    struct api *api;
    const char *namespace_name;
    const json_t *quota;
    json_t *used;   /* Milli-units by resource. */
    json_t *scaled; /* Maps "Deployment/web" to its autoscaler's maxReplicas. */
    uint32_t nodes_count;
    const struct spec_kind_info *info; /* The kind being scanned. */
    /* Key of an object to skip because its new version is counted instead, or NULL. */
    const char *except;
};

/* ---- Counting pods */

static bool count_node(void *context, const struct brain_member *member)
{
    *(uint32_t *)context += member->status == BRAIN_MEMBER_ALIVE;
    return true;
}

static void note_autoscaler(struct tally *tally, const json_t *autoscaler)
{
    struct buf target = BUF_INIT;
    buf_printf(&target, "%s/%s", field_text(autoscaler, "spec.scaleTargetRef.kind"),
               field_text(autoscaler, "spec.scaleTargetRef.name"));
    (void)json_object_set(tally->scaled, buf_text(&target),
                          field_at(autoscaler, "spec.maxReplicas"));
    buf_fini(&target);
}

/* Returns true if a controller created the object, in which case its pods count toward its owner.
 * Users can name any owner, so the UID must also match. `stored` is NULL for a new object. */
static bool is_made(const json_t *object, const struct brain_object *stored)
{
    const json_t *owners = field_at(object, "metadata.ownerReferences");
    if (stored == NULL || !spec_uid_is_made(stored->uid))
        return false;
    for (size_t i = 0; i < json_array_size(owners); i++) {
        const json_t *owner = json_array_get(owners, i);
        const struct spec_kind_info *kind =
            spec_kind_find_api(field_text(owner, "apiVersion"), field_text(owner, "kind"));
        if (field_true(owner, "controller"))
            return kind != NULL && kind->pod_keys != NULL;
    }
    return false;
}

/* Returns true for a finished Pod or Job, which no longer uses quota. */
static bool is_over(const struct tally *tally, const char *name)
{
    const struct spec_kind_info *info = tally->info;
    if (info->rolled_out || info->pods_by_others)
        return false;
    json_t *shown = object_find(
        tally->api, &(struct resource_path){
                        .kind = info, .namespace_name = tally->namespace_name, .name = name});
    const char *phase = field_text(shown, "status.phase");
    bool over = strcmp(phase, "Succeeded") == 0 || strcmp(phase, "Failed") == 0 ||
                strcmp(field_condition(shown, "Complete"), "True") == 0 ||
                strcmp(field_condition(shown, "Failed"), "True") == 0;
    json_decref(shown);
    return over;
}

static uint32_t pods_count(const struct tally *tally, const json_t *object,
                           const struct brain_object *stored)
{
    struct buf target = BUF_INIT;
    uint32_t count = spec_quota_pods(tally->info, object, tally->nodes_count);
    if (count == 0 || is_made(object, stored))
        return 0;
    buf_printf(&target, "%s/%s", tally->info->name, field_text(object, "metadata.name"));
    int64_t scaled = json_integer_value(json_object_get(tally->scaled, buf_text(&target)));
    buf_fini(&target);
    return scaled > count ? (uint32_t)scaled : count;
}

/* ---- Summing usage */

static void add_copies(struct tally *tally, const struct spec_quota_object *object, uint64_t count)
{
    const char *resource = NULL;
    json_t *hard = NULL;
    json_object_foreach(field_at(tally->quota, "spec.hard"), resource, hard)
    {
        uint64_t before = (uint64_t)json_integer_value(json_object_get(tally->used, resource));
        uint64_t more = spec_quota_amount(tally->quota, resource, object);
        uint64_t sum = more > (INT64_MAX - before) / count ? INT64_MAX : before + more * count;
        (void)json_object_set_new(tally->used, resource, json_integer((json_int_t)sum));
    }
}

static bool claim_exists(const struct tally *tally, const char *name)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    struct brain_object claim;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUMECLAIM, tally->namespace_name, name))
        return false;
    (void)spec_key_format(&key, text);
    return (tally->except != NULL && strcmp(text, tally->except) == 0) ||
           brain_object(tally->api->host.brain(tally->api->host.context), text, &claim);
}

/* Adds the object, and the PVCs that have yet to be created from its templates. */
static void add(struct tally *tally, const struct spec_quota_object *object)
{
    const json_t *templates = field_at(object->json, "spec.volumeClaimTemplates");
    long long first = field_number(object->json, "spec.ordinals.start", 0);
    size_t left = CLAIMS_FORESEEN_MAX;
    add_copies(tally, object, 1);
    for (size_t i = 0; i < json_array_size(templates); i++) {
        const struct spec_quota_object claim = {.info = &spec_kind_persistentvolumeclaim,
                                                .json = json_array_get(templates, i)};
        uint64_t missing_count = 0;
        for (uint32_t member = 0; member < object->pods_count && left > 0; member++, left--) {
            char name[SPEC_NAME_CHARS_MAX + 1];
            (void)snprintf(name, sizeof(name), "%s-%s-%lld",
                           field_text(claim.json, "metadata.name"),
                           field_text(object->json, "metadata.name"), first + member);
            missing_count += !claim_exists(tally, name);
        }
        if (missing_count > 0)
            add_copies(tally, &claim, missing_count);
    }
}

static bool add_stored(void *context, const struct brain_object *stored)
{
    struct tally *tally = context;
    struct spec_quota_object object = {.info = tally->info};
    if (tally->except != NULL && strcmp(stored->key, tally->except) == 0)
        return true;
    json_t *json = spec_quota_reads(tally->info)
                       ? spec_stored_parse(stored->body.data, stored->body.size_bytes)
                       : NULL;
    object.json = json;
    object.pods_count = pods_count(tally, json, stored);
    if (object.pods_count > 0 && is_over(tally, field_text(json, "metadata.name")))
        object.pods_count = 0;
    add(tally, &object);
    json_decref(json);
    return true;
}

static bool add_autoscaler(void *context, const struct brain_object *stored)
{
    struct tally *tally = context;
    if (tally->except != NULL && strcmp(stored->key, tally->except) == 0)
        return true;
    json_t *json = spec_stored_parse(stored->body.data, stored->body.size_bytes);
    note_autoscaler(tally, json);
    json_decref(json);
    return true;
}

/* Returns the usage of `quota` if the object `key` were replaced by `json`, or the current usage if
 * `json` is NULL. The result is a new reference that maps resources to milli-units. */
static json_t *used_of(struct api *api, const char *namespace_name, const json_t *quota,
                       const struct spec_kind_info *info, const char *key, json_t *json)
{
    const struct brain *brain = api->host.brain(api->host.context);
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    struct tally tally = {.api = api,
                          .namespace_name = namespace_name,
                          .quota = quota,
                          .used = json_object(),
                          .scaled = json_object(),
                          .except = json != NULL ? key : NULL};
    brain_each_member(brain, count_node, &tally.nodes_count);
    brain_each_object(brain,
                      spec_key_prefix(&spec_kind_horizontalpodautoscaler, namespace_name, prefix),
                      add_autoscaler, &tally);
    if (json != NULL && info->kind == SPEC_KIND_HORIZONTALPODAUTOSCALER)
        note_autoscaler(&tally, json);
    for (int kind = 0; kind < SPEC_KINDS_COUNT; kind++) {
        tally.info = spec_kind_info((enum spec_kind)kind);
        if (tally.info->namespaced)
            brain_each_object(brain, spec_key_prefix(tally.info, namespace_name, prefix),
                              add_stored, &tally);
    }
    if (json != NULL) {
        struct brain_object stored;
        tally.info = info;
        uint32_t count =
            pods_count(&tally, json, brain_object(brain, key, &stored) ? &stored : NULL);
        add(&tally, &(struct spec_quota_object){.info = info, .json = json, .pods_count = count});
    }
    json_decref(tally.scaled);
    return tally.used;
}

static bool add_size(void *context, const struct brain_object *stored)
{
    *(size_t *)context += stored->body.size_bytes;
    return true;
}

static bool count_quota(void *context, const struct brain_object *stored)
{
    (void)stored;
    ++*(size_t *)context;
    return true;
}

/* Returns true if `used_of` would parse more than PARSED_MIB_MAX for all quotas together. */
static bool is_too_large(struct api *api, const char *namespace_name)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0, quotas_count = 0;
    brain_each_object(api->host.brain(api->host.context),
                      spec_key_prefix(&spec_kind_resourcequota, namespace_name, prefix),
                      count_quota, &quotas_count);
    for (int kind = 0; kind < SPEC_KINDS_COUNT; kind++) {
        const struct spec_kind_info *info = spec_kind_info((enum spec_kind)kind);
        if (spec_quota_reads(info) || kind == SPEC_KIND_HORIZONTALPODAUTOSCALER)
            brain_each_object(api->host.brain(api->host.context),
                              spec_key_prefix(info, namespace_name, prefix), add_size, &size_bytes);
    }
    return size_bytes * quotas_count > (size_t)PARSED_MIB_MAX << 20;
}

/* ---- Checking a write */

struct asking {
    struct api *api;
    const struct spec_object *object;
    const char *key;
    json_t *json;
    struct buf refusal;
};

/* Rejects containers that omit a resource that the quota limits: "must specify limits.cpu for:
 * web". */
static void refuse_silent(struct asking *asking, const json_t *quota)
{
    const struct spec_kind_info *info = spec_kind_info(asking->object->key.kind);
    const struct spec_quota_object object = {
        .info = info, .json = asking->json, .pods_count = info->pod_keys != NULL};
    const char *resource = NULL;
    json_t *hard = NULL;
    json_object_foreach(field_at(quota, "spec.hard"), resource, hard)
    {
        const char *container = spec_quota_silent(quota, resource, &object);
        if (container != NULL)
            buf_printf(&asking->refusal, "%s%s for: %s",
                       asking->refusal.size_bytes > 0 ? "; " : "must specify ", resource,
                       container);
    }
}

static void refuse_more(struct asking *asking, const json_t *quota, const json_t *used_now,
                        const json_t *used_then)
{
    const char *resource = NULL;
    json_t *hard = NULL;
    json_object_foreach(field_at(quota, "spec.hard"), resource, hard)
    {
        uint64_t now = (uint64_t)json_integer_value(json_object_get(used_now, resource));
        uint64_t then = (uint64_t)json_integer_value(json_object_get(used_then, resource));
        char more_text[SPEC_QUANTITY_TEXT_BYTES_MAX], now_text[SPEC_QUANTITY_TEXT_BYTES_MAX];
        if (then <= spec_quota_milli(hard) || then <= now)
            continue;
        buf_printf(&asking->refusal, "%srequested: %s=%s, used: %s, limited: %s",
                   asking->refusal.size_bytes > 0 ? "; " : "", resource,
                   spec_quota_format(resource, then - now, more_text),
                   spec_quota_format(resource, now, now_text), json_text(hard));
    }
}

static bool exceeds(const json_t *quota, const json_t *used)
{
    const char *resource = NULL;
    json_t *hard = NULL;
    json_object_foreach(field_at(quota, "spec.hard"), resource, hard)
    {
        if ((uint64_t)json_integer_value(json_object_get(used, resource)) > spec_quota_milli(hard))
            return true;
    }
    return false;
}

static bool ask_quota(void *context, const struct brain_object *stored)
{
    struct asking *asking = context;
    const struct spec_key *key = &asking->object->key;
    const struct spec_kind_info *info = spec_kind_info(key->kind);
    json_t *quota = spec_stored_parse(stored->body.data, stored->body.size_bytes);
    if (asking->json == NULL)
        asking->json = spec_stored_parse(asking->object->canonical, asking->object->size_bytes);
    refuse_silent(asking, quota);
    if (asking->refusal.size_bytes == 0 && is_too_large(asking->api, key->namespace_name))
        buf_printf(&asking->refusal,
                   "the namespace's workloads, Services and PVCs exceed %d MiB divided by its "
                   "number of quotas; delete some",
                   PARSED_MIB_MAX);
    bool silent = asking->refusal.size_bytes > 0;
    if (!silent) {
        json_t *then =
            used_of(asking->api, key->namespace_name, quota, info, asking->key, asking->json);
        json_t *now = exceeds(quota, then) ? used_of(asking->api, key->namespace_name, quota, info,
                                                     asking->key, NULL)
                                           : NULL;
        refuse_more(asking, quota, now, then);
        json_decref(now);
        json_decref(then);
    }
    if (asking->refusal.size_bytes > 0) {
        struct buf text = BUF_INIT;
        buf_printf(&text, "%s: %s: %s", silent ? "failed quota" : "exceeded quota",
                   field_text(quota, "metadata.name"), buf_text(&asking->refusal));
        buf_fini(&asking->refusal);
        asking->refusal = text;
    }
    json_decref(quota);
    return asking->refusal.size_bytes == 0;
}

bool quotas_allow(struct api_connection *connection, const char *key,
                  const struct spec_object *object)
{
    const struct spec_kind_info *info = spec_kind_info(object->key.kind);
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    struct asking asking = {
        .api = connection->api, .object = object, .key = key, .refusal = BUF_INIT};
    if (!info->namespaced)
        return true;

    brain_each_object(connection->api->host.brain(connection->api->host.context),
                      spec_key_prefix(&spec_kind_resourcequota, object->key.namespace_name, prefix),
                      ask_quota, &asking);
    bool allowed = asking.refusal.size_bytes == 0;
    if (!allowed)
        respond_failure(connection, 403, "Forbidden", NULL, "%s \"%s\" is forbidden: %s",
                        info->plural, object->key.name, buf_text(&asking.refusal));
    buf_fini(&asking.refusal);
    json_decref(asking.json);
    return allowed;
}

/* ---- Status */

json_t *quota_status(struct api *api, const struct brain_object *object)
{
    struct spec_key key;
    json_t *quota = spec_stored_parse(object->body.data, object->body.size_bytes);
    json_t *hard = field_at(quota, "spec.hard"), *texts = json_object(), *amount = NULL;
    const char *resource = NULL;
    if (spec_key_parse(object->key, &key) && !is_too_large(api, key.namespace_name)) {
        json_t *used =
            used_of(api, key.namespace_name, quota, &spec_kind_resourcequota, NULL, NULL);
        json_object_foreach(used, resource, amount)
        {
            char text[SPEC_QUANTITY_TEXT_BYTES_MAX];
            (void)json_object_set_new(texts, resource,
                                      json_string(spec_quota_format(
                                          resource, (uint64_t)json_integer_value(amount), text)));
        }
        json_decref(used);
    }
    json_t *status =
        json_pack("{s:O, s:o}", "hard", hard != NULL ? hard : json_null(), "used", texts);
    json_decref(quota);
    return status;
}
