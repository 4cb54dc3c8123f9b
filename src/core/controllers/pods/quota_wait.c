#include "src/core/controllers/pods/quota_wait.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/admission/quota.h"
#include "model/encoding/json_parser.h"
#include "model/pod/huge_pages.h"
#include "model/pod/sizes.h"
#include "src/core/controllers/candidates/candidates.h"
#include "src/core/controllers/lifecycle/lifecycle.h"
#include "src/core/controllers/pods/turns.h"
#include "src/core/controllers/state/pods.h"
#include "src/core/controllers/state/workloads.h"
#include "store/count.h"

/* A waiting pod is checked again after RETRY_MS, and later if the check was expensive. */
#define RETRY_MS           1000
#define RETRY_BYTES_PER_MS 256
/* Time for the assignment of a Job's pod to reach the nodes that start others. */
#define ROUND_MS 100
/* Freed resources would void a shorter decline, and the pod frees its own. */
#define QUOTA_HOLD_MS (DECLINE_HOLD_MS + 1)
/* The cost of visiting one pod; see RUN_BYTES_MAX. */
#define POD_BYTES 64

struct start_check {
    const struct reconcile_context *ctx;
    const struct control_pod *pod;
    const char *namespace_name;
    struct bytes resized; /* The Pod with the sizes that it wants; empty for a start. */
    const struct control_workload *starting; /* The pod's workload; NULL for a resize. */
    bool has_uncounted;
    bool has_queued;    /* The namespace has a pod that admission has left to this check. */
    bool awaits_others; /* It is not enough that terminating or outdated pods end. */
    struct buf message; /* Why the pod waits; empty if it does not. */
    char victim_key[MODEL_KEY_TEXT_BYTES_MAX]; /* A pod that must stop to end the wait, or "". */
};

/* The usage of one quota by the pods that have started. Amounts map resources to thousandths. */
struct usage {
    const struct reconcile_context *ctx;
    const struct kube_resource_quota *quota;
    json_t *templates; /* Caches `amounts_of`. */
    json_t *wanted;    /* The amounts of the new pod. */
    const struct start_check *check;
    json_t *used;            /* Includes the new pod. */
    json_t *uncounted;       /* The part of `used` that admission does not count. */
    json_t *outranked;       /* The part of `used` that the new pod may take. */
    int32_t victim_priority; /* The lowest in that part. */
    char victim_key[MODEL_KEY_TEXT_BYTES_MAX];
};

static const struct wire_assignment *own_assignment(const struct start_check *check)
{
    return store_assignment(check->ctx->view->store, check->ctx->control->config.node,
                            check->pod->uid);
}

/* ---- Adding up */

static uint64_t amount_of(const json_t *amounts, const char *resource)
{
    return (uint64_t)json_integer_value(json_object_get(amounts, resource));
}

static void add_amount(json_t *amounts, const char *resource, uint64_t more)
{
    uint64_t before = amount_of(amounts, resource);
    uint64_t sum = more > INT64_MAX - before ? INT64_MAX : before + more;
    json_object_set_new(amounts, resource, json_integer((json_int_t)sum));
}

/* Returns the pod's workload if the pod has an older template and the new pod is not part of that
 * rollout. Otherwise returns NULL. */
static const struct control_workload *other_rollout(struct control *control,
                                                    const struct control_workload *starting,
                                                    const struct wire_assignment *assignment)
{
    const struct control_workload *workload = workload_find(control, assignment->slot.workload_uid);
    return workload != NULL && workload != starting &&
                   workload->template_hash != assignment->template_hash
               ? workload
               : NULL;
}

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

/* Returns the amounts of the pod, or of the current template of `rollout` if that is not NULL. They
 * are empty if the template is not known. */
static json_t *amounts_of(struct usage *usage, const struct wire_assignment *assignment,
                          const struct control_workload *rollout)
{
    char key[3 * 16 + 1];
    uint64_t uid[2];
    const bool is_resized = rollout == NULL && assignment->has_resize;
    ARRAY_COPY(uid, is_resized ? assignment->pod_uid : assignment->slot.workload_uid);
    TEXT_FORMAT(key, "%016" PRIx64 "%016" PRIx64 "%016" PRIx64, uid[0], uid[1],
                rollout != NULL ? rollout->template_hash
                                : assignment->template_hash ^ assignment->mutation);
    json_t *amounts = json_object_get(usage->templates, key);
    if (amounts != NULL)
        return amounts;
    amounts = json_object();
    json_object_set_new(usage->templates, key, amounts);
    struct control *control = usage->ctx->control;
    const struct store_object *current =
        rollout != NULL ? store_object(usage->ctx->view->store, rollout->key) : NULL;
    const struct bytes body = current != NULL
                                  ? current->body
                                  : control_assignment_body(control, usage->ctx->view, assignment);
    if (body.data == NULL)
        return amounts;
    const struct control_workload *workload = workload_find(control, assignment->slot.workload_uid);
    json_auto_t *object = model_body_parse(body);
    struct model_quota_object pod = {.info = &model_kind_pod, .json = object, .pods_count = 1};
    for (const char *const *step = model_key_kind(workload->key)->pod_keys; *step != NULL; step++)
        pod.json = json_object_get(pod.json, *step);
    if (is_resized)
        set_held_sizes(pod.json, assignment);
    model_quota_add(usage->quota, &pod, 1, amounts);
    control->run_bytes += 2 * parse_cost_bytes(body); /* It was decoded and parsed. */
    return amounts;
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

/* Estimates the usage of a pod whose template is gone. Its assignment records only its requests, so
 * it is taken to be in the quota's scope, and to have at least the limits of the new pod. */
static uint64_t estimate(const struct wire_resources *requests, const char *resource,
                         uint64_t wanted)
{
    if (!string_has_prefix(resource, "limits."))
        return request_of(requests, resource + (string_has_prefix(resource, "requests.") ? 9 : 0));
    uint64_t request = request_of(requests, resource + 7);
    return request > wanted ? request : wanted;
}

/* Of two pods that nodes are about to start at once, the earlier one gets the quota. */
static bool starts_first(const struct start_check *check, const struct wire_assignment *other)
{
    const struct control_workload *owner =
        workload_find(check->ctx->control, other->slot.workload_uid);
    if (check->starting == NULL || owner == NULL || !owner->controller->runs_to_completion ||
        (owner->has_devices && other->requests.devices_count == 0)) /* It is only nominated. */
        return false;
    const wall_ms_t own_wall_ms = own_assignment(check)->created_wall_ms;
    return other->created_wall_ms != own_wall_ms
               ? other->created_wall_ms < own_wall_ms
               : memcmp(other->pod_uid, check->pod->uid, sizeof(other->pod_uid)) < 0;
}

/* A service with devices was admitted to the quota, so Jobs of lower priority only borrow its
 * share. Returns true, and notes the victim, if the pod is such a Job's and its turn is over. */
static bool note_outranked(struct usage *usage, const struct wire_assignment *other)
{
    const struct control_workload *starting = usage->check->starting,
                                  *owner =
                                      workload_find(usage->ctx->control, other->slot.workload_uid);
    if (starting == NULL || starting->controller->runs_to_completion || !starting->has_devices ||
        !starting->preempts || !owner->controller->runs_to_completion ||
        owner->priority >= starting->priority || other->state == WIRE_ASSIGNMENT_STATE_INTENT)
        return false;
    if (starting->yielding.is_model &&
        (starting->yielding.requested_wall_ms == 0 || turn_is_running(usage->ctx->view, other)))
        return false;
    if (usage->victim_key[0] == '\0' || owner->priority <= usage->victim_priority) {
        usage->victim_priority = owner->priority;
        TEXT_FORMAT(usage->victim_key, "pods/%s/%.*s", usage->check->namespace_name,
                    BYTES_ARGS(other->pod_name));
    }
    return true;
}

static bool add_pod(void *context, const struct wire_assignment *assignment)
{
    struct usage *usage = context;
    usage->ctx->control->run_bytes += POD_BYTES;
    if ((assignment->state == WIRE_ASSIGNMENT_STATE_INTENT &&
         !starts_first(usage->check, assignment)) ||
        state_is_finished(assignment->state) ||
        store_assignment_is_awaited(usage->ctx->view->store, assignment->node, assignment->pod_uid))
        return true;
    const json_t *amounts = amounts_of(usage, assignment, NULL);
    const struct control_workload *rollout =
        other_rollout(usage->ctx->control, usage->check->starting, assignment);
    const json_t *specified = rollout != NULL ? amounts_of(usage, assignment, rollout) : NULL;
    JSON_OBJECT_FOREACH (resource, wanted, usage->wanted) {
        uint64_t amount =
            json_object_size(amounts) > 0
                ? amount_of(amounts, resource)
                : estimate(&assignment->requests, resource, (uint64_t)json_integer_value(wanted));
        if (!ARRAY_EQUAL(assignment->pod_uid, usage->check->pod->uid))
            add_amount(usage->used, resource, amount);
        if (assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)
            add_amount(usage->uncounted, resource, amount);
        else if (rollout != NULL && amount > amount_of(specified, resource))
            add_amount(usage->uncounted, resource, amount - amount_of(specified, resource));
        else if (amount > 0 && assignment->requests.devices_count > 0 &&
                 note_outranked(usage, assignment))
            add_amount(usage->outranked, resource, amount);
    }
    return true;
}

/* Visits the namespace's pods, except those of finished Jobs. */
static void each_counted_pod(const struct start_check *check, store_assignment_visit visit,
                             void *context)
{
    MODEL_KINDS_FOREACH (info) {
        if (!model_kind_is_workload(info))
            continue;
        UNFINISHED_FOREACH (workload, check->ctx->control,
                            MODEL_KEY_PREFIX(info, check->namespace_name))
            STORE_ASSIGNMENTS_FOREACH (assignment, check->ctx->view->store,
                                       .workload_uid = workload->uid)
                if (!visit(context, assignment))
                    break;
    }
}

static void check_quota(struct start_check *check, const struct store_object *stored)
{
    struct usage usage = {.ctx = check->ctx,
                          .quota = KUBE_OF(resource_quota, stored),
                          .templates = json_object(),
                          .check = check,
                          .uncounted = json_object(),
                          .outranked = json_object()};
    json_auto_t *grown = check->resized.size_bytes > 0 ? json_object() : NULL;
    json_t *own = amounts_of(&usage, own_assignment(check), NULL);
    if (grown != NULL) {
        json_auto_t *pod = model_body_parse(check->resized);
        model_quota_add(
            usage.quota,
            &(struct model_quota_object){.info = &model_kind_pod, .json = pod, .pods_count = 1}, 1,
            grown);
    }
    usage.wanted = grown != NULL ? grown : own;
    usage.used = json_copy(usage.wanted);
    each_counted_pod(check, add_pod, &usage);
    KUBE_FOREACH (limit, usage.quota->spec->hard) {
        const char *resource = limit.key;
        if (check->message.size_bytes > 0 ||
            amount_of(usage.wanted, resource) <= (grown != NULL ? amount_of(own, resource) : 0) ||
            amount_of(usage.used, resource) <= model_amount_milli(limit.value))
            continue;
        const uint64_t excess = amount_of(usage.used, resource) - model_amount_milli(limit.value);
        check->awaits_others = check->has_queued && amount_of(usage.uncounted, resource) < excess;
        if (check->awaits_others &&
            amount_of(usage.uncounted, resource) + amount_of(usage.outranked, resource) >= excess)
            TEXT_COPY(check->victim_key, usage.victim_key);
        if (check->awaits_others || amount_of(usage.uncounted, resource) > 0)
            buf_printf(&check->message, "waiting for %s pods to free %.63s in ResourceQuota %.63s",
                       check->awaits_others ? "other" : "terminating or outdated", resource,
                       usage.quota->metadata->name);
    }
    json_decref(usage.templates);
    json_decref(usage.used);
    json_decref(usage.uncounted);
    json_decref(usage.outranked);
}

/* ---- Pods that need no check */

static bool note_uncounted(void *context, const struct wire_assignment *assignment)
{
    struct start_check *check = context;
    check->ctx->control->run_bytes += POD_BYTES;
    check->has_uncounted |= assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
                            other_rollout(check->ctx->control, check->starting, assignment) != NULL;
    check->has_queued |= workload_find(check->ctx->control, assignment->slot.workload_uid)
                             ->controller->runs_to_completion;
    return !check->has_uncounted;
}

struct slot_search {
    uint32_t ordinal;
    uint64_t node; /* Of the slot's started pod; 0 if none was found. */
    uint8_t pod_uid[16];
    wall_ms_t created_wall_ms;
};

static void note_newest_started(struct slot_search *search,
                                const struct store_assignment_brief *assignment)
{
    if (assignment->ordinal == search->ordinal &&
        assignment->state != WIRE_ASSIGNMENT_STATE_INTENT &&
        assignment->created_wall_ms >= search->created_wall_ms) {
        search->node = assignment->node;
        search->created_wall_ms = assignment->created_wall_ms;
        ARRAY_COPY(search->pod_uid, assignment->pod_uid);
    }
}

/* Returns true if the pod takes over the requests of a pod that was lost when its node died or
 * restarted. The templates can differ, because a rollout also updates vacant slots. */
static bool replaces_lost_pod(const struct start_check *check)
{
    const struct store *store = check->ctx->view->store;
    const struct control_workload *workload = check->pod->workload;
    struct slot_search lost = {.ordinal = check->pod->ordinal}, live = lost;
    if (bytes_equal_string(own_assignment(check)->reason, "Restarting")) /* See `control_resume`. */
        return true;
    if (!workload->controller->per_node)
        STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload->uid, .is_stale = true)
            note_newest_started(&lost, assignment);
    if (lost.node == 0)
        return false;
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload->uid)
        note_newest_started(&live, assignment);
    const struct wire_assignment *old = store_assignment(store, lost.node, lost.pod_uid);
    return live.node == 0 && old != NULL &&
           wire_resources_equal(&old->requests, &own_assignment(check)->requests);
}

/* ---- Waiting */

static void postpone(struct start_check *check, struct control_pod *pod, boot_ms_t retry_boot_ms)
{
    const struct reconcile_context *ctx = check->ctx;
    struct wire_assignment assignment = *own_assignment(check);
    pod->intent_until_boot_ms = retry_boot_ms;
    if (bytes_equal_string(assignment.message, buf_text(&check->message)))
        return;
    assignment.reason = bytes_of_string("ExceededQuota");
    assignment.message = bytes_of_string(buf_text(&check->message));
    pod_publish(ctx, &assignment, NULL, 0);
}

static bool has_quotas(const struct start_check *check)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *quotas = model_key_prefix(&model_kind_resourcequota, check->namespace_name, text);
    return store_count_objects(check->ctx->view->store, quotas, 1) > 0 &&
           own_assignment(check) != NULL;
}

/* Returns when to check again, or 0 if the pod need not wait. */
static boot_ms_t check_quotas(struct start_check *check)
{
    const struct reconcile_context *ctx = check->ctx;
    const struct store *store = ctx->view->store;
    const size_t run_bytes = ctx->control->run_bytes;
    each_counted_pod(check, note_uncounted, check);
    if (check->has_uncounted || check->has_queued)
        STORE_OBJECTS_FOREACH (quota, store,
                               MODEL_KEY_PREFIX(&model_kind_resourcequota, check->namespace_name))
            if (check->message.size_bytes == 0)
                check_quota(check, quota);
    if (check->message.size_bytes == 0)
        return 0;
    const boot_ms_t retry_boot_ms = ctx->view->now.boot_ms + RETRY_MS +
                                    (ctx->control->run_bytes - run_bytes) / RETRY_BYTES_PER_MS;
    workload_schedule(ctx->control, check->pod->workload, retry_boot_ms);
    return retry_boot_ms;
}

bool quota_allows_start(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct start_check check = {.ctx = ctx,
                                .pod = pod,
                                .namespace_name = pod->workload->spec->namespace_name,
                                .starting = pod->workload,
                                .message = BUF_INIT};
    const bool is_queued = pod->workload->controller->runs_to_completion;
    if (!has_quotas(&check) || replaces_lost_pod(&check))
        return true;
    if (is_queued &&
        !workload_reached_or_schedule(
            ctx, pod->workload, pod->intent_until_boot_ms + stretched_ms(ctx->view, ROUND_MS)))
        return false;
    const boot_ms_t retry_boot_ms = check_quotas(&check);
    if (retry_boot_ms != 0 && is_queued && check.awaits_others) { /* It must not hold capacity. */
        decline_pod(ctx, pod, bytes_of_buf(&check.message), QUOTA_HOLD_MS);
        pod_stop(ctx, pod, buf_text(&check.message));
    } else if (retry_boot_ms != 0) {
        postpone(&check, pod, retry_boot_ms);
    }
    if (check.victim_key[0] != '\0') /* The pod may be on another node. */
        ctx->output->submit(
            ctx->output->context,
            &(struct control_request){.verb = CONTROL_DELETE, .key = check.victim_key});
    buf_fini(&check.message);
    return retry_boot_ms == 0;
}

bool quota_allows_resize(const struct reconcile_context *ctx, const struct control_pod *pod,
                         struct bytes resized, char *ret_reason, size_t reason_bytes)
{
    struct model_key key;
    if (!model_key_parse(pod->workload->key, &key))
        return true;
    struct start_check check = {.ctx = ctx,
                                .pod = pod,
                                .namespace_name = key.namespace_name,
                                .resized = resized,
                                .message = BUF_INIT};
    const bool waits = has_quotas(&check) && check_quotas(&check) != 0;
    if (waits)
        snprintf(ret_reason, reason_bytes, "%s", buf_text(&check.message));
    buf_fini(&check.message);
    return !waits;
}
