#include "src/core/controllers/pods/resize.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/pod/mirror.h"
#include "model/pod/sizes.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/quotas/quota_wait.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* A resize has no entry in the queue, so nothing wakes it when the pods ahead of it leave. It polls
 * at this interval. */
#define QUEUE_RETRY_MS 1000

/* The next assignment of a pod, with the memory that it points to. */
struct resize_draft {
    const struct reconcile_context *ctx;
    struct control_pod *pod;
    struct bytes object;
    struct wire_assignment assignment;
    struct wire_container_size sizes[POD_CONTAINERS_MAX];
    struct wire_container_status *containers; /* Owned; may be NULL. */
    struct place_reason shortage;
};

static void read_allocated(const struct wire_resize *resize, struct model_sizes *ret_sizes)
{
    ret_sizes->count = min_u64(resize->sizes_count, POD_CONTAINERS_MAX);
    for (size_t i = 0; i < ret_sizes->count; i++)
        ret_sizes->items[i] = CONTAINER_SIZE_OF(resize->sizes[i]);
}

static void set_allocated(struct resize_draft *draft, const struct model_sizes *sizes)
{
    for (size_t i = 0; i < sizes->count; i++)
        draft->sizes[i] = CONTAINER_SIZE_AS(struct wire_container_size, sizes->items[i]);
    draft->assignment.has_resize = true;
    draft->assignment.resize.sizes = draft->sizes;
    draft->assignment.resize.sizes_count = sizes->count;
}

struct bytes resize_apply(const struct wire_assignment *assignment, struct bytes body,
                          struct buf *resized)
{
    struct model_sizes sizes;
    read_allocated(&assignment->resize, &sizes);
    if (sizes.count == 0)
        return body;
    model_sizes_write(body, &sizes, resized);
    return bytes_of_buf(resized);
}

/* Returns true if the pod's growth must wait for pods that are ahead in the queue. A tenant could
 * otherwise skip the queue by starting small pods, and growing them into whatever capacity becomes
 * free. */
static bool waits_for_queue(struct resize_draft *draft, const struct model_workload *spec)
{
    const struct reconcile_context *ctx = draft->ctx;
    const struct wire_resources *held = &draft->assignment.requests;
    const struct model_requests growth = {
        .cpu_milli = max_u64(spec->requests.cpu_milli, held->cpu_milli) - held->cpu_milli,
        .memory_bytes =
            max_u64(spec->requests.memory_bytes, held->memory_bytes) - held->memory_bytes};
    if (room_allows_growth(ctx, draft->pod->workload, spec, &growth))
        return false;
    place_reason_set(&draft->shortage, CAUSE_OTHER,
                     "the free capacity goes to pods that are ahead in the queue");
    workload_schedule(ctx->control, draft->pod->workload, ctx->view->now.boot_ms + QUEUE_RETRY_MS);
    return true;
}

/* Changes the pod's reservation to the CPU and memory that the Pod `body` requests. With `keeps`,
 * the reservation does not shrink, because the containers still run with their old sizes. */
static enum place_resize reserve_for(struct resize_draft *draft, struct bytes body, bool keeps)
{
    struct control *control = draft->ctx->control;
    struct wire_resources *reserved = &draft->assignment.requests;
    version_auto_t version = {.spec = NULL};
    if (!version_decode(body, 0, &version)) {
        place_reason_set(&draft->shortage, CAUSE_OTHER, "the node cannot decode the Pod");
        return PLACE_RESIZE_INFEASIBLE;
    }
    if (keeps && waits_for_queue(draft, version.spec))
        return PLACE_RESIZE_DEFERRED;
    const struct model_requests *requests = &version.spec->requests;
    const uint64_t cpu_milli = max_u64(requests->cpu_milli, keeps ? reserved->cpu_milli : 0);
    const uint64_t memory_bytes =
        max_u64(requests->memory_bytes, keeps ? reserved->memory_bytes : 0);
    const enum place_resize result = place_allocator_resize(
        &control->allocator, draft->pod->uid, cpu_milli, memory_bytes, &draft->shortage);
    if (result != PLACE_RESIZED)
        return result;
    control->allocator_changed = true;
    if (cpu_milli < reserved->cpu_milli || memory_bytes < reserved->memory_bytes)
        control->capacity_freed = true;
    reserved->cpu_milli = cpu_milli;
    reserved->memory_bytes = memory_bytes;
    return result;
}

/* The runtime reports the sizes of containers only once they have been resized. Before the first
 * resize, this fills them in from `previous`, the sizes with which the containers started. */
static void note_actual_sizes(struct resize_draft *draft, const struct model_sizes *previous)
{
    struct wire_assignment *assignment = &draft->assignment;
    if (assignment->containers_count == 0 || assignment->containers[0].has_size)
        return;
    draft->containers = mem_alloc(assignment->containers_count, sizeof(*draft->containers));
    for (size_t i = 0; i < assignment->containers_count; i++) {
        draft->containers[i] = assignment->containers[i];
        draft->containers[i].has_size = i < previous->count;
        if (i < previous->count)
            draft->containers[i].size =
                CONTAINER_SIZE_AS(struct wire_container_size, previous->items[i]);
    }
    assignment->containers = draft->containers;
}

/* Allocates the sizes in the Pod, or records why that is not possible. Returns true if the
 * allocation has changed. */
static bool allocate_sizes(struct resize_draft *draft, const struct model_sizes *allocated)
{
    struct wire_resize *resize = &draft->assignment.resize;
    struct model_sizes wanted;
    model_sizes_read(draft->object, &wanted);
    const bool is_same = model_sizes_equal(&wanted, allocated);
    enum place_resize result = is_same ? PLACE_RESIZED : PLACE_RESIZE_DEFERRED;
    if (!is_same && quota_allows_resize(draft->ctx, draft->pod, draft->object, draft->shortage.text,
                                        sizeof(draft->shortage.text)))
        result = reserve_for(draft, draft->object, true);
    resize->shortage = bytes_of_string(result == PLACE_RESIZED ? "" : draft->shortage.text);
    resize->is_infeasible = result == PLACE_RESIZE_INFEASIBLE;
    if (is_same)
        return false;
    if (result == PLACE_RESIZED)
        note_actual_sizes(draft, allocated);
    set_allocated(draft, result == PLACE_RESIZED ? &wanted : allocated);
    resize->in_progress = resize->in_progress || result == PLACE_RESIZED;
    resize->changed_wall_ms = draft->ctx->view->now.wall_ms;
    return result == PLACE_RESIZED;
}

/* Returns true if all containers run with their allocated sizes. That includes a pod without
 * containers, because they will be started with those sizes. */
static bool has_allocated_sizes(const struct wire_assignment *assignment)
{
    const struct wire_resize *resize = &assignment->resize;
    for (size_t i = 0; i < resize->sizes_count && i < assignment->containers_count; i++)
        if (!assignment->containers[i].has_size ||
            !container_size_equal(CONTAINER_SIZE_OF(assignment->containers[i].size),
                                  CONTAINER_SIZE_OF(resize->sizes[i])))
            return false;
    return true;
}

/* Shrinks the reservation to the allocated sizes, once the containers run with them. */
static void finish_resize(struct resize_draft *draft)
{
    buf_auto_t resized = BUF_INIT;
    (void)reserve_for(draft, resize_apply(&draft->assignment, draft->object, &resized), false);
    draft->assignment.resize.in_progress = false;
}

static void resize_containers(const struct resize_draft *draft, const char *object_key)
{
    buf_auto_t resized = BUF_INIT;
    effects_pod_resize(draft->ctx->output->effects, draft->pod->uid, strchr(object_key, '/') + 1,
                       resize_apply(&draft->assignment, draft->object, &resized));
}

/* Returns true if the allocation has changed. */
static bool follow_sizes(struct resize_draft *draft)
{
    const struct reconcile_context *ctx = draft->ctx;
    struct model_sizes allocated;
    if (draft->assignment.has_resize)
        read_allocated(&draft->assignment.resize, &allocated);
    else
        model_sizes_read(control_assignment_body(ctx->control, ctx->view, &draft->assignment),
                         &allocated);
    /* Following a resize parses the Pod up to four times. */
    ctx->control->run_bytes += 4 * parse_cost_bytes(draft->object);
    return allocate_sizes(draft, &allocated);
}

static bool is_deferred(const struct wire_resize *resize)
{
    return resize->shortage.size_bytes > 0 && !resize->is_infeasible;
}

void resize_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                   const struct store_object *object)
{
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    const uint64_t generation = model_pod_generation(object->body, object->generation);
    if (now == NULL || !pod_is_active(pod) || pod->files.is_fetching || pod->files.is_nominated ||
        (generation <= 1 && !now->has_resize))
        return;
    const bool is_new = pod->followed_hlc != object->version.hlc;
    /* On the first call after a restart, repeat a resize that is in progress. The previous agent
     * may have exited before it passed the sizes to the runtime. */
    const bool must_send = pod->followed_hlc == 0 && now->resize.in_progress;
    const bool is_done = now->resize.in_progress && has_allocated_sizes(now);
    if (!is_new && !is_done && !is_deferred(&now->resize))
        return;
    struct resize_draft draft = {
        .ctx = ctx, .pod = pod, .object = object->body, .assignment = *now};
    struct wire_resize *resize = &draft.assignment.resize;
    pod->followed_hlc = object->version.hlc;
    if (is_done)
        finish_resize(&draft);
    const bool is_allocated = follow_sizes(&draft);
    pod->workload->awaits_capacity = pod->workload->awaits_capacity || is_deferred(resize);
    if (!is_new && !is_done && !is_allocated)
        return; /* It is still deferred. */
    draft.assignment.observed_generation = generation;
    if ((must_send || is_allocated) && pod->state == POD_STARTED && !pod->changes_images)
        resize_containers(&draft, object->key);
    if (!wire_assignment_equal(&draft.assignment, pod_assignment(ctx, pod)))
        (void)pod_publish(ctx, &draft.assignment, NULL, 0);
    mem_free(draft.containers);
}
