/* Adds up the usage of a ResourceQuota. The writes of clients (reject_writes_over_quota.c) and of
 * controllers are checked against it. */
#include "controllers/quota_usage.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "controllers/priority.h"
#include "model/admission/quota.h"
#include "model/decode/address_pool.h"
#include "model/decode/gateway.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/object/job.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "model/pod/mirror.h"
#include "model/pod/sizes.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/quotas/quota_objects.h"
#include "src/core/controllers/state/custom_resources.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "store/count.h"
#include "store/pod_phase.h"

/* Limit for the PVCs counted per workload. The store cannot hold more objects than this. */
#define PVCS_COUNTED_MAX 20000

/* A namespace's usage of some of its quotas. */
struct tally {
    const struct control *control;
    const struct control_view *view;
    const char *namespace_name;
    struct quotas quotas; /* A list, so that each object is parsed once for all of them. */
    /* A controller's write competes only with workloads, so other kinds are not counted for it. */
    bool is_for_client;
    const struct store_object
        *written; /* Counts instead of the stored object with its key, if set. */

    json_t *used;   /* For each quota, maps each resource to its usage in thousandths. */
    json_t *scaled; /* Maps "Deployment/web" to the largest maxReplicas of its autoscalers. */
    const struct model_kind_info *info; /* The kind being scanned. */
};

static bool is_written(const struct tally *tally, const char *key)
{
    return tally->written != NULL && string_equal(key, tally->written->key);
}

/* ---- Counting pods */

static void note_autoscaler(struct tally *tally,
                            const struct kube_horizontal_pod_autoscaler_spec *spec)
{
    buf_auto_t target = BUF_INIT;
    buf_printf(&target, "%s/%s", spec->scale_target_ref->kind, spec->scale_target_ref->name);
    if (spec->max_replicas > quota_amount_of(tally->scaled, buf_text(&target)))
        json_object_set_new(tally->scaled, buf_text(&target), json_integer(spec->max_replicas));
}

/* Returns true if a controller created the object, and its pods count toward its owner. Users can
 * name any owner, so the UID must also match. `stored` is NULL for a new object. */
static bool counts_toward_owner(const struct tally *tally, const struct store_object *object,
                                const struct store_object *stored)
{
    /* A ReplicaSet that is only a revision has no replica count. One that has a count was once
     * orphaned and runs its own pods, which users can scale, so it counts by itself. */
    if (stored == NULL || !model_uid_is_generated(stored->uid) ||
        KUBE_OF(workload_outline, object)->spec->has_replicas)
        return false;
    KUBE_FOREACH (owner, KUBE_METADATA(object)->owner_references) {
        const struct model_kind_info *kind = model_kind_find_api(owner->api_version, owner->kind);
        if (owner->controller)
            return kind != NULL && kind->pod_keys != NULL && kind->revisions == tally->info;
    }
    return false;
}

/* Returns true for a finished Pod or Job. Clients can write to the status that they read, so only
 * the computed status counts. */
static bool is_finished(const struct tally *tally, const struct store_object *stored)
{
    const struct model_kind_info *info = tally->info;
    bool has_ended = false;
    if (info->pod_keys == NULL || info->scalable || info->has_rollouts || info->has_indirect_pods)
        return false;
    if (info->standalone)
        STORE_BRIEFS_FOREACH (pod, tally->view->store, .workload_uid = stored->uid) {
            has_ended = state_is_finished(pod->state);
            if (!has_ended)
                break;
        }
    json_auto_t *status = control_status(tally->control, tally->view, stored->uid);
    KUBE_LOCAL_TREE(pod_status, pod, info->standalone ? status : NULL);
    KUBE_LOCAL_TREE(job_status, job, info->standalone ? NULL : status);
    return has_ended || STRING_IS_ONE_OF(pod->phase, "Succeeded", "Failed") ||
           model_job_result(job) != NULL;
}

static uint32_t count_started(const struct store *store, const struct store_object *stored)
{
    uint32_t count = 0;
    if (stored != NULL)
        STORE_BRIEFS_FOREACH (pod, store, .workload_uid = stored->uid)
            count += pod->state != WIRE_ASSIGNMENT_STATE_INTENT && !state_is_finished(pod->state);
    return count;
}

static uint32_t pods_count(const struct tally *tally, const struct store_object *object,
                           json_t *json, const struct store_object *stored)
{
    buf_auto_t target = BUF_INIT;
    if (tally->info->has_indirect_pods)
        return 0;
    /* A Job counts only its started pods. The others wait in the queue until the quota allows them
     * (quotas/quota_meter.h). */
    if (tally->info->runs_to_completion)
        return count_started(tally->view->store, stored);
    uint32_t count = model_quota_pods(tally->info, json, (uint32_t)tally->view->members_count);
    if (count == 0 || counts_toward_owner(tally, object, stored))
        return 0;
    buf_printf(&target, "%s/%s", tally->info->name, model_key_name(object->key));
    int64_t scaled = json_integer_value(json_object_get(tally->scaled, buf_text(&target)));
    /* Count the replicas of a ScaleDecision too, because it stays in effect when its autoscaler is
     * deleted or gets another target. */
    uint32_t decided =
        tally->info->scalable
            ? model_decided_replicas(workload_decision(tally->view->store, object->key),
                                     model_scale_basis(object->body), 1)
            : 0;
    count = decided > count ? decided : count;
    return scaled > count ? (uint32_t)scaled : count;
}

/* ---- Summing usage */

static bool pvc_exists(const struct tally *tally, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, tally->namespace_name, name))
        return false;
    model_key_format(&key, text);
    return is_written(tally, text) || store_object(tally->view->store, text) != NULL;
}

static void add_copies(struct tally *tally, const struct model_quota_object *object, uint64_t count)
{
    struct model_quota_object resolved = *object;
    control_resolve_class(tally->view->store, &resolved);
    for (size_t i = 0; i < tally->quotas.count; i++)
        model_quota_add(tally->quotas.items[i], &resolved, count, json_array_get(tally->used, i));
}

/* Counts the PVCs that a workload's templates have yet to create. */
static void add_future_pvcs(struct tally *tally, const struct store_object *workload,
                            uint32_t members_count)
{
    const struct kube_workload_outline_spec *spec = KUBE_OF(workload_outline, workload)->spec;
    const long long first = spec->ordinals->start;
    size_t left = PVCS_COUNTED_MAX;
    KUBE_FOREACH (template, spec->volume_claim_templates) {
        json_auto_t *json = slice_parse(template->json);
        const struct model_quota_object pvc = {.info = &model_kind_persistentvolumeclaim,
                                               .json = json};
        uint64_t missing_count = 0;
        for (uint32_t member = 0; member < members_count && left > 0; member++, left--) {
            char name[MODEL_NAME_CHARS_MAX + 1];
            TEXT_FORMAT(name, "%s-%s-%lld", template->metadata->name, model_key_name(workload->key),
                        first + member);
            missing_count += !pvc_exists(tally, name);
        }
        if (missing_count > 0)
            add_copies(tally, &pvc, missing_count);
    }
}

/* Raises the container sizes in `pod`, a Pod object, to those of a resize in progress. As in
 * Kubernetes, a pod counts with the largest of its specified, allocated and actual sizes
 * (pods/resize.h). */
static void raise_sizes(json_t *pod, const struct wire_assignment *assignment)
{
    const struct wire_resize *resize = &assignment->resize;
    for (size_t i = 0; i < resize->sizes_count; i++) {
        json_t *container = model_sized_container(pod, i);
        struct container_size size = container_size_max(model_container_size(container),
                                                        CONTAINER_SIZE_OF(resize->sizes[i]));
        if (i < assignment->containers_count)
            size = container_size_max(size, CONTAINER_SIZE_OF(assignment->containers[i].size));
        if (container != NULL)
            model_container_set_size(container, size);
    }
}

/* Counts what a resized pod uses beyond its template. A smaller pod frees nothing, because its
 * replacement needs the template's size. */
static void add_growth(struct tally *tally, struct bytes body, const struct model_mirror *mirror)
{
    const struct wire_assignment *assignment =
        store_assignment_of_pod(tally->view->store, mirror->pod_uid);
    if (assignment == NULL || phase_is_final(assignment->phase))
        return;
    json_auto_t *json = model_outline_parse(body);
    struct model_quota_object pod = {.info = tally->info, .json = json, .pods_count = 1};
    control_resolve_class(tally->view->store, &pod);
    raise_sizes(json, assignment);
    const struct bytes version = control_assignment_body(tally->control, tally->view, assignment);
    for (size_t i = 0; i < tally->quotas.count; i++) {
        const struct kube_resource_quota *quota = tally->quotas.items[i];
        json_auto_t *amounts = json_object(),
                    *base = quota_usage_of(tally->view->store, quota, version);
        model_quota_add(quota, &pod, 1, amounts);
        quota_add_excess(amounts, base, json_array_get(tally->used, i));
    }
}

/* Counts a *mirror*, the stored Pod object of a workload's pod. The pod itself is already counted
 * with its workload, except for what a resize has added. But a finalizer lets it outlast its
 * replacement. A mirror with one therefore counts as an object, and also with its resources between
 * its deletion and the pod's exit. */
static void add_mirror(struct tally *tally, struct bytes body, const struct model_mirror *mirror)
{
    const struct model_deletion deletion = model_deletion_of(body);
    if (mirror->edits_count > 0 && !deletion.marked)
        add_growth(tally, body, mirror);
    if (!deletion.has_finalizers)
        return;
    struct model_quota_object pod = {
        .info = tally->info,
        .json = model_outline_parse(body),
        .pods_count = 1,
        .is_only_object = !deletion.marked || store_assignment(tally->view->store, mirror->node,
                                                               mirror->pod_uid) == NULL};
    add_copies(tally, &pod, 1);
    json_decref(pod.json);
}

/* Counts `version` of an object whose stored version is `stored`, or NULL. */
static void add_version(struct tally *tally, const struct store_object *version,
                        const struct store_object *stored)
{
    const struct model_kind_info *info = tally->info;
    const struct bytes body = version->body;
    struct model_mirror mirror;
    if (info->standalone && model_pod_mirror_read(body, &mirror)) {
        add_mirror(tally, body, &mirror);
        return;
    }
    json_auto_t *json = model_quota_reads(info) ? model_outline_parse(body) : NULL;
    struct model_quota_object object = {.info = info, .json = json};
    bool finished = stored != NULL && is_finished(tally, stored);
    object.is_only_object = finished && info->standalone;
    object.pods_count = finished ? object.is_only_object : pods_count(tally, version, json, stored);
    if (info->standalone && stored != NULL && stored->generation > 1)
        STORE_ASSIGNMENTS_FOREACH (pod, tally->view->store, .workload_uid = stored->uid)
            raise_sizes(json, pod);
    if (info->autoscales)
        note_autoscaler(tally, KUBE_OF(horizontal_pod_autoscaler, version)->spec);
    add_copies(tally, &object, 1);
    if (info->scalable)
        add_future_pvcs(tally, version, object.pods_count);
    bool has_pods = stored != NULL && !finished && info->pod_keys != NULL;
    for (size_t i = 0; has_pods && i < tally->quotas.count; i++)
        admission_add_usage(tally->control, tally->view->store, stored->uid, tally->quotas.items[i],
                            json_array_get(tally->used, i));
}

static void add_stored(void *tally, const struct store_object *stored)
{
    if (!is_written(tally, stored->key))
        add_version(tally, stored, stored);
}

static bool is_counted(const struct model_kind_info *info, bool for_client)
{
    return info->namespaced && info != &model_kind_jobprogress &&
           (for_client || info->autoscales || (info->pod_keys != NULL && !info->has_indirect_pods));
}

static bool is_limited(const struct tally *tally, const char *resource)
{
    for (size_t i = 0; i < tally->quotas.count; i++)
        if (model_pairs_get(&tally->quotas.items[i]->spec->hard, resource) != NULL)
            return true;
    return false;
}

static void add_kind(struct tally *tally, const struct model_kind_info *info)
{
    const struct store *store = tally->view->store;
    tally->info = info;
    quota_each_object(tally->control, store, info, tally->namespace_name, add_stored, tally);
    if (info == &model_kind_job && is_limited(tally, "count/jobs.batch"))
        STORE_OBJECTS_FOREACH (job, store, MODEL_KEY_PREFIX(info, tally->namespace_name))
            if (quota_skips(tally->control, job) && !is_written(tally, job->key))
                add_copies(tally, &(struct model_quota_object){.info = info}, 1);
    if (tally->written != NULL && model_key_kind(tally->written->key) == info)
        add_version(tally, tally->written, store_object(store, tally->written->key));
}

static void add_custom_objects(const struct tally *tally, const struct kube_resource_quota *quota,
                               json_t *used)
{
    KUBE_FOREACH (hard, quota->spec->hard) {
        const char *resource = hard.key;
        const char *name = model_quota_definition(resource);
        if (name == NULL)
            continue;
        size_t count = custom_objects_count(tally->view->store, name, tally->namespace_name,
                                            tally->written != NULL ? tally->written->key : NULL);
        json_object_set_new(used, resource, json_integer(1000 * (json_int_t)count));
    }
}

static const char *gateways_prefix(const char *namespace_name,
                                   char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    snprintf(text, MODEL_KEY_TEXT_BYTES_MAX, "%s%s/", model_gateway_kinds[MODEL_GATEWAY].key_prefix,
             namespace_name);
    return text;
}

/* A Gateway's own address comes from the pools of LoadBalancer Services, and counts as one. */
static void add_gateway(struct tally *tally, const struct store_object *gateway)
{
    static const char resource[] = "services.loadbalancers";
    if (model_ipv4_parse(model_pairs_text(&KUBE_METADATA(gateway)->annotations,
                                          MODEL_ANNOTATION_FLOATING_ADDRESS)) == 0)
        return;
    for (size_t i = 0; i < tally->quotas.count; i++) {
        json_t *used = json_array_get(tally->used, i);
        if (model_pairs_get(&tally->quotas.items[i]->spec->hard, resource) != NULL)
            json_object_set_new(
                used, resource,
                json_integer(json_integer_value(json_object_get(used, resource)) + 1000));
    }
}

static void add_gateways(struct tally *tally)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    STORE_OBJECTS_FOREACH (gateway, tally->view->store,
                           gateways_prefix(tally->namespace_name, prefix))
        if (!is_written(tally, gateway->key))
            add_gateway(tally, gateway);
    if (tally->written != NULL && model_gateway_kind_of(tally->written->key) == MODEL_GATEWAY)
        add_gateway(tally, tally->written);
}

/* Returns the usage as a new reference. Unless `key` is NULL, that object counts with `body`. */
static json_t *add_up(struct tally tally, const char *key, struct bytes body)
{
    memo_auto_t memo = {.pool = NULL};
    const struct store_object written = {.key = key, .body = body, .memo = &memo};
    tally.written = key != NULL ? &written : NULL;
    tally.used = json_array();
    for (size_t i = 0; i < tally.quotas.count; i++)
        json_array_append_new(tally.used, json_object());
    tally.scaled = json_object();
    /* Count the autoscalers first, because their targets count with their maxReplicas. */
    add_kind(&tally, &model_kind_horizontalpodautoscaler);
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (!info->autoscales && is_counted(info, tally.is_for_client))
            add_kind(&tally, info);
    }
    for (size_t i = 0; tally.is_for_client && i < tally.quotas.count; i++)
        add_custom_objects(&tally, tally.quotas.items[i], json_array_get(tally.used, i));
    if (tally.is_for_client)
        add_gateways(&tally);
    json_decref(tally.scaled);
    return tally.used;
}

struct quotas control_quotas_of(const struct store *store, const char *namespace_name)
{
    struct quotas quotas = {.items = NULL};
    size_t capacity = 0;
    STORE_OBJECTS_FOREACH (quota, store,
                           MODEL_KEY_PREFIX(&model_kind_resourcequota, namespace_name)) {
        MEM_GROW(quotas.items, quotas.count, capacity);
        quotas.items[quotas.count++] = KUBE_OF(resource_quota, quota);
    }
    return quotas;
}

json_t *control_quota_usage(const struct control *control, const struct control_view *view,
                            struct quotas quotas, const char *key, struct bytes body)
{
    return add_up((struct tally){.control = control,
                                 .view = view,
                                 .namespace_name = quotas.items[0]->metadata->namespace_name,
                                 .quotas = quotas,
                                 .is_for_client = true},
                  key, body);
}

/* ---- The cost of a check */

static void add_size(void *context, const struct store_object *stored)
{
    *(size_t *)context += stored->body.size_bytes;
}

size_t control_quota_cost_bytes(const struct control *control, const struct store *store,
                                const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    const size_t quotas_count = store_count_objects(
        store, MODEL_KEY_PREFIX(&model_kind_resourcequota, namespace_name), SIZE_MAX);
    for (int kind = 0; kind < MODEL_KINDS_COUNT && quotas_count > 0; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (model_quota_reads(info) || info->autoscales)
            quota_each_object(control, store, info, namespace_name, add_size, &size_bytes);
    }
    if (quotas_count > 0)
        STORE_OBJECTS_FOREACH (gateway, store, gateways_prefix(namespace_name, prefix))
            size_bytes += gateway->body.size_bytes;
    return (size_bytes + 1) * quotas_count;
}

/* ---- The writes of controllers */

/* Returns false if the write raises the usage of a resource above its limit. */
static bool fits(struct tally tally, const char *key, struct bytes body)
{
    json_auto_t *after = add_up(tally, key, body), *before = NULL;
    for (size_t i = 0; i < tally.quotas.count; i++)
        KUBE_FOREACH (hard, tally.quotas.items[i]->spec->hard) {
            const json_int_t used = quota_amount_of(json_array_get(after, i), hard.key);
            if ((uint64_t)used <= model_amount_milli(hard.value))
                continue;
            before = before != NULL ? before : add_up(tally, NULL, body);
            if (used > quota_amount_of(json_array_get(before, i), hard.key))
                return false;
        }
    return true;
}

bool control_quota_has_room(const struct control *control, const struct control_view *view,
                            const char *key, struct bytes body)
{
    struct model_key parsed;
    if (!model_key_parse(key, &parsed) ||
        control_quota_cost_bytes(control, view->store, parsed.namespace_name) >
            MODEL_QUOTA_COST_BYTES_MAX)
        return false;
    const struct quotas quotas = control_quotas_of(view->store, parsed.namespace_name);
    const bool has_room =
        quotas.count == 0 || fits((struct tally){.control = control,
                                                 .view = view,
                                                 .namespace_name = parsed.namespace_name,
                                                 .quotas = quotas},
                                  key, body);
    mem_free(quotas.items);
    return has_room;
}
