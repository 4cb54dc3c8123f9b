#include "src/core/controllers/quotas/quota_meter.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/priority.h"
#include "model/admission/quota.h"
#include "model/encoding/json_parser.h"
#include "model/pod/huge_pages.h"
#include "model/pod/sizes.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

/* The cost of visiting one pod; see RUN_BYTES_MAX. */
#define POD_BYTES 64

bool quota_has_limits(const struct store *store, const struct control_workload *workload)
{
    struct model_key key;
    if (model_key_parse(workload->key, &key))
        STORE_OBJECTS_FOREACH (object, store,
                               MODEL_KEY_PREFIX(&model_kind_resourcequota, key.namespace_name))
            if (KUBE_OF(resource_quota, object)->spec->hard.count > 0)
                return true;
    return false;
}

struct quota_meter quota_meter_of(const struct reconcile_context *ctx,
                                  const struct control_workload *workload)
{
    size_t quotas_capacity = 0, limits_capacity = 0;
    struct quota_meter meter = {.ctx = ctx, .workload = workload};
    if (!model_key_parse(workload->key, &meter.key))
        return meter;
    STORE_OBJECTS_FOREACH (object, ctx->view->store,
                           MODEL_KEY_PREFIX(&model_kind_resourcequota, meter.key.namespace_name)) {
        const struct kube_resource_quota *quota = KUBE_OF(resource_quota, object);
        MEM_GROW(meter.quotas, meter.quotas_count, quotas_capacity);
        meter.quotas[meter.quotas_count++] = quota;
        KUBE_FOREACH (hard, quota->spec->hard) {
            MEM_GROW(meter.limits, meter.count, limits_capacity);
            meter.limits[meter.count++] =
                (struct place_quota_limit){.quota_name = quota->metadata->name,
                                           .resource = hard.key,
                                           .hard = model_amount_milli(hard.value)};
        }
    }
    ctx->control->run_bytes += POD_BYTES * meter.count;
    return meter;
}

void quota_meter_fini(struct quota_meter *meter)
{
    for (size_t i = 0; i < QUOTA_METER_TEMPLATES; i++)
        mem_free(meter->templates[i].amounts);
    mem_free(meter->limits);
    mem_free(meter->quotas);
}

/* ---- The amounts of one pod */

/* Gives the containers of `pod` the larger of their allocated and their actual sizes. */
static void set_held_sizes(json_t *pod, const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < assignment->resize.sizes_count; i++) {
        struct container_size size = CONTAINER_SIZE_OF(assignment->resize.sizes[i]);
        if (i < assignment->containers_count)
            size = container_size_max(size, CONTAINER_SIZE_OF(assignment->containers[i].size));
        if (model_sized_container(pod, i) != NULL)
            model_container_set_size(model_sized_container(pod, i), size);
    }
}

/* Returns a new array with the amount that a pod of `body` uses of each limit, or NULL if `body` is
 * empty. The pod has the sizes of `resized`, unless that is NULL. */
static uint64_t *parse_amounts(const struct quota_meter *meter, const struct model_kind_info *kind,
                               struct bytes body, const struct wire_assignment *resized)
{
    if (body.size_bytes == 0)
        return NULL;
    uint64_t *amounts = MEM_NEW_ARRAY(uint64_t, meter->count), *next = amounts;
    json_auto_t *object = model_body_parse(body);
    struct model_quota_object pod = {.info = &model_kind_pod, .json = object, .pods_count = 1};
    for (const char *const *step = kind->pod_keys; *step != NULL; step++)
        pod.json = json_object_get(pod.json, *step);
    control_resolve_class(meter->ctx->view->store, &pod);
    if (resized != NULL)
        set_held_sizes(pod.json, resized);
    for (size_t i = 0; i < meter->quotas_count; i++) {
        json_auto_t *used = json_object();
        model_quota_add(meter->quotas[i], &pod, 1, used);
        KUBE_FOREACH (hard, meter->quotas[i]->spec->hard)
            *next++ = (uint64_t)json_integer_value(json_object_get(used, hard.key));
    }
    ASSERT(next == amounts + meter->count);
    meter->ctx->control->run_bytes += (1 + meter->quotas_count) * parse_cost_bytes(body);
    return amounts;
}

static const uint64_t *find_amounts(const struct quota_meter *meter, struct metered_template wanted)
{
    for (size_t i = 0; i < QUOTA_METER_TEMPLATES; i++) {
        const struct metered_template *known = &meter->templates[i];
        if (known->workload == wanted.workload && known->template_hash == wanted.template_hash &&
            known->mutation == wanted.mutation && known->amounts != NULL)
            return known->amounts;
    }
    return NULL;
}

/* Computes the amounts of a template, and caches them in place of the oldest entry. The result is
 * valid until the next call. The amounts of a resized pod apply only to that pod, so they are
 * stored without a key, where no lookup finds them. */
static const uint64_t *add_amounts(struct quota_meter *meter, struct metered_template template,
                                   struct bytes body, const struct wire_assignment *resized)
{
    struct metered_template *oldest =
        &meter->templates[meter->parsed_count++ % QUOTA_METER_TEMPLATES];
    mem_free(oldest->amounts);
    *oldest = resized == NULL ? template : (struct metered_template){.workload = NULL};
    oldest->amounts = parse_amounts(meter, model_key_kind(template.workload->key), body, resized);
    return oldest->amounts;
}

static const uint64_t *amounts_of_template(struct quota_meter *meter,
                                           struct metered_template template, struct bytes body)
{
    const uint64_t *amounts = find_amounts(meter, template);
    return amounts != NULL ? amounts : add_amounts(meter, template, body, NULL);
}

/* Returns NULL if the pod's template is not known. */
static const uint64_t *amounts_of_pod(struct quota_meter *meter,
                                      const struct control_workload *owner,
                                      const struct wire_assignment *pod)
{
    const struct metered_template template = {owner, pod->template_hash, pod->mutation, NULL};
    const struct bytes body = control_assignment_body(meter->ctx->control, meter->ctx->view, pod);
    return pod->has_resize ? add_amounts(meter, template, body, pod)
                           : amounts_of_template(meter, template, body);
}

/* ---- What is wanted */

bool quota_meter_want_slot(struct quota_meter *meter, const struct model_workload *spec,
                           struct bytes body, uint32_t ordinal)
{
    const struct store *store = meter->ctx->view->store;
    const struct control_workload *workload = meter->workload;
    struct metered_template template = {workload, spec->template_hash, 0, NULL};
    struct admission_record record;
    bool is_wanted = false;
    if (meter->count == 0)
        return false;
    if (admission_is_required(workload) &&
        admission_find_fresh(meter->ctx->control, store, workload, ordinal, spec->template_hash,
                             &record) &&
        record.mutation != 0) {
        template.mutation = record.mutation;
        body = record.workload;
    }
    const bool is_exempt = !workload->controller->runs_to_completion &&
                           room_replaces_lost_pod(store, workload, spec, ordinal);
    const uint64_t *amounts = is_exempt ? NULL : amounts_of_template(meter, template, body);
    for (size_t i = 0; i < meter->count; i++) {
        meter->limits[i].wanted = amounts != NULL ? amounts[i] : 0;
        is_wanted |= meter->limits[i].wanted > 0;
    }
    return is_wanted;
}

void quota_meter_want_pod(struct quota_meter *meter, const struct wire_assignment *pod,
                          struct bytes resized)
{
    const uint64_t *own = amounts_of_pod(meter, meter->workload, pod);
    MEM_AUTO uint64_t *grown = parse_amounts(meter, &model_kind_pod, resized, NULL);
    for (size_t i = 0; i < meter->count; i++) {
        const uint64_t amount = own != NULL ? own[i] : 0;
        meter->limits[i].wanted = grown == NULL ? amount : grown[i] > amount ? grown[i] : 0;
    }
}

/* ---- What is used */

bool pod_holds_resources(const struct store *store, const struct store_assignment_brief *pod)
{
    struct wire_assignment space;
    return !state_is_finished(pod->state) ||
           (pod->attempt > 0 &&
            assignment_keeps_resources(store_assignment_of_brief(store, pod, &space)));
}

bool pod_may_be_resized(const struct store *store, const struct control_workload *owner,
                        const struct store_assignment_brief *pod)
{
    /* A workload's pod normally has no Pod object of its own, but a resize stores one. That object
     * stays until the pod is deleted, so a stopping pod may have been resized even if it has
     * none. */
    return owner->controller->standalone || pod->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
           store_object_by_uid(store, pod->pod_uid) != NULL;
}

/* Returns the request for a resource such as "cpu", in thousandths. */
static uint64_t request_of(const struct wire_resources *requests, const char *name)
{
    if (string_equal(name, "cpu"))
        return requests->cpu_milli;
    if (string_equal(name, "memory"))
        return requests->memory_bytes * 1000;
    if (string_equal(name, "ephemeral-storage"))
        return requests->ephemeral_bytes * 1000;
    for (size_t i = 0; i < requests->devices_count; i++)
        if (bytes_equal_string(requests->devices[i].name, name))
            return model_extended_amount(name, requests->devices[i].count) * 1000;
    return STRING_IS_ONE_OF(name, "pods", "count/pods") ? 1000 : 0;
}

/* Adds the usage of a pod whose template is no longer stored. Its assignment records only its
 * requests. Its limits are therefore estimated, and it is assumed to match the scopes of every
 * quota. */
static void add_estimate(struct place_quota_limit *limit, const struct wire_resources *requests)
{
    const char *resource = limit->resource;
    struct place_quota_usage usage = {.amount = 0};
    if (string_has_prefix(resource, "limits.")) {
        usage.estimated = request_of(requests, resource + strlen("limits."));
        usage.estimated_count = 1;
    } else {
        const bool has_prefix = string_has_prefix(resource, "requests.");
        usage.amount = request_of(requests, resource + (has_prefix ? strlen("requests.") : 0));
    }
    /* A pod can have a limit without a request, which makes the estimate 0. Adding the count keeps
     * `uncharged` above 0, so that `place_quota_places` does not skip its check. */
    usage.uncharged = usage.amount + usage.estimated + usage.estimated_count;
    place_quota_usage_add(&limit->usage, &usage);
}

/* Notes by how much an old pod exceeds the current template of its workload. */
static void add_outdated(struct quota_meter *meter, const struct control_workload *owner,
                         const uint64_t *pod_amounts)
{
    MEM_AUTO uint64_t *amounts = mem_dup(pod_amounts, meter->count * sizeof(*amounts));
    const struct store_object *object = workload_object(meter->ctx->view->store, owner);
    const uint64_t *current =
        amounts_of_template(meter, (struct metered_template){owner, owner->template_hash, 0, NULL},
                            object != NULL ? object->body : (struct bytes){.data = NULL});
    for (size_t i = 0; i < meter->count; i++) {
        struct place_quota_limit *limit = &meter->limits[i];
        const uint64_t excess = amounts[i] - min_u64(amounts[i], current != NULL ? current[i] : 0);
        limit->usage.uncharged += excess;
        limit->usage.outdated += excess;
        limit->own_outdated += owner == meter->workload ? excess : 0;
    }
}

void quota_meter_add_pod(struct quota_meter *meter, const struct control_workload *owner,
                         const struct store_assignment_brief *pod)
{
    const struct store *store = meter->ctx->view->store;
    if (meter->count == 0 || pod->awaited || !pod_holds_resources(store, pod))
        return;
    meter->ctx->control->run_bytes += POD_BYTES;
    const struct metered_template template = {owner, pod->template_hash, pod->mutation, NULL};
    const uint64_t *amounts =
        pod_may_be_resized(store, owner, pod) ? NULL : find_amounts(meter, template);
    const struct wire_assignment *assignment =
        amounts == NULL ? store_assignment(store, pod->node, pod->pod_uid) : NULL;
    if (assignment != NULL)
        amounts = amounts_of_pod(meter, owner, assignment);
    const bool is_charged =
        !owner->controller->runs_to_completion && pod->state != WIRE_ASSIGNMENT_STATE_STOPPING;
    for (size_t i = 0; i < meter->count && amounts != NULL; i++) {
        meter->limits[i].usage.amount += amounts[i];
        meter->limits[i].usage.uncharged += is_charged ? 0 : amounts[i];
    }
    for (size_t i = 0; i < meter->count && amounts == NULL && assignment != NULL; i++)
        add_estimate(&meter->limits[i], &assignment->requests);
    if (amounts != NULL && is_charged && pod->template_hash != owner->template_hash)
        add_outdated(meter, owner, amounts);
}

void quota_meter_add_namespace(struct quota_meter *meter, quota_pod_filter counts, void *context)
{
    const struct reconcile_context *ctx = meter->ctx;
    MODEL_KINDS_FOREACH (info) {
        if (!model_kind_is_workload(info))
            continue;
        UNFINISHED_FOREACH (owner, ctx->control, MODEL_KEY_PREFIX(info, meter->key.namespace_name))
            STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = owner->uid)
                if (counts == NULL || counts(context, owner, pod))
                    quota_meter_add_pod(meter, owner, pod);
    }
}

/* ---- The verdict */

const struct place_quota_limit *quota_meter_exceeded(const struct quota_meter *meter)
{
    const bool is_charged = !meter->workload->controller->runs_to_completion;
    for (size_t i = 0; i < meter->count; i++)
        if (place_quota_places(&meter->limits[i], is_charged) == 0)
            return &meter->limits[i];
    return NULL;
}

bool quota_meter_allows(const struct quota_meter *meter, char *ret_reason, size_t reason_bytes)
{
    const struct place_quota_limit *limit = quota_meter_exceeded(meter);
    if (limit != NULL)
        snprintf(ret_reason, reason_bytes,
                 "waiting for other pods to free %.50s in ResourceQuota %.60s", limit->resource,
                 limit->quota_name);
    return limit == NULL;
}

void quota_meter_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    struct model_key parsed;
    if (!model_key_parse(key, &parsed) || parsed.kind != MODEL_KIND_RESOURCEQUOTA)
        return;
    MODEL_KINDS_FOREACH (info)
        if (model_kind_is_workload(info))
            UNFINISHED_FOREACH (workload, control, MODEL_KEY_PREFIX(info, parsed.namespace_name))
                if (workload->account != NULL || workload->vacancies_count > 0)
                    workload_schedule(control, workload, now_boot_ms);
}
