#include "explain/waiting_pods.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "candidates/candidates.h"
#include "control_internal.h"
#include "controllers/pod_objects.h"
#include "objects/object_controller.h"

/* How long a slot must be vacant, so that ordinary placement and failover show no extra pod. */
#define VACANT_MS 1000
/* Further slots appear only in the workload's status. */
#define PER_WORKLOAD_MAX 256
#define TOTAL_MAX        10000

static void notify(const struct reconcile_context *ctx, const struct waiting_pod *pod,
                   enum effect_change change)
{
    effects_notify(ctx->output->effects, EFFECT_TABLE_OBJECT, change, bytes_of_string(pod->key),
                   (struct bytes){.data = NULL});
}

void waiting_clear(const struct reconcile_context *ctx, struct control_workload *workload)
{
    /* A real pod may have taken the name, so readers must look for themselves. */
    for (size_t i = 0; i < workload->waiting_pods.count; i++)
        if (workload->waiting_pods.items[i].key != NULL)
            notify(ctx, &workload->waiting_pods.items[i], EFFECT_CHANGED);
    waiting_free(ctx->control, &workload->waiting_pods);
}

/* Derives the pod of a slot. Its name is fixed, and its UID changes when it is deleted. */
static bool derive(const struct store *store, const struct control_workload *workload,
                   uint32_t ordinal, struct waiting_pod *ret_pod)
{
    const uint64_t seed = hash64_pair(workload->template_hash, ordinal);
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct buf name = BUF_INIT;
    *ret_pod = (struct waiting_pod){.ordinal = ordinal,
                                    .template_hash = workload->template_hash,
                                    .generation = workload->generation,
                                    .created_wall_ms = workload->written_wall_ms};
    object_derive_uid(workload->uid, "", seed, ret_pod->uid);
    workload->controller->name_pod(workload->spec, ordinal, ret_pod->uid, &name);
    bool valid =
        model_key_set(&key, MODEL_KIND_POD, workload->spec->namespace_name, buf_text(&name));
    buf_fini(&name);
    if (!valid)
        return false;
    ret_pod->key = mem_strdup(model_key_format(&key, text));
    object_derive_uid(workload->uid, text, hash64_pair(seed, store_last_deletion(store, text)),
                      ret_pod->uid);
    return true;
}

static bool fits_nowhere(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct candidates *candidates, uint32_t ordinal)
{
    struct preferences preferences = slot_unsorted_list(ctx, workload, candidates, ordinal);
    bool is_empty = preferences.count == 0;
    preference_list_fini(&preferences);
    return is_empty;
}

/* Moves the slot's pod from `before` to `ret_pod` if it is still valid. `*at` advances through
 * `before`. */
static bool keep(const struct reconcile_context *ctx, const struct control_workload *workload,
                 uint32_t ordinal, size_t *at, struct waiting_pod *ret_pod)
{
    const struct waiting_pods *before = &workload->waiting_pods;
    while (*at < before->count && before->items[*at].ordinal < ordinal)
        ++*at;
    struct waiting_pod *pod = *at < before->count ? &before->items[*at] : NULL;
    if (pod == NULL || pod->ordinal != ordinal || pod->template_hash != workload->template_hash ||
        store_is_deleted(ctx->view->store, pod->key, pod->uid))
        return false;
    *ret_pod = *pod;
    pod->key = NULL;
    return true;
}

/* A pod does not exist before it is admitted, and one that had schedulingGates has an object. */
static bool may_show(const struct reconcile_context *ctx, const struct control_workload *workload,
                     uint32_t ordinal)
{
    struct admission_record record;
    return !admission_is_required(workload) ||
           (admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal,
                                 workload->template_hash, &record) &&
            !record.has_pod);
}

void waiting_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct candidates *candidates, const struct slot_assignments *slots)
{
    struct control *control = ctx->control;
    struct waiting_pods next = {.items = NULL};
    size_t at = 0, others_count = control->waiting_pods_count - workload->waiting_pods.count;
    /* One slot stands for all, because examining each would double the cost of placement. */
    bool is_examined = !ctx->view->may_heal, is_full = false;
    if (workload->controller->standalone || workload->controller->per_node)
        return;
    for (uint32_t i = 0; i < workload->slots_count && next.count < PER_WORKLOAD_MAX; i++) {
        boot_ms_t since_boot_ms = slot_vacant_since(workload, i);
        struct waiting_pod pod;
        if (slots[i].count > 0 || since_boot_ms == BOOT_MS_NEVER || !may_show(ctx, workload, i))
            continue;
        if (ctx->view->now.boot_ms < since_boot_ms + VACANT_MS) {
            workload_schedule(control, workload, since_boot_ms + VACANT_MS);
            continue;
        }
        if (!keep(ctx, workload, i, &at, &pod)) {
            is_full = is_examined ? is_full : fits_nowhere(ctx, workload, candidates, i);
            is_examined = true;
            if (!is_full || others_count + next.count >= TOTAL_MAX ||
                !derive(ctx->view->store, workload, i, &pod))
                continue;
            notify(ctx, &pod, EFFECT_APPEARED);
        }
        MEM_GROW(next.items, next.count, next.capacity);
        next.items[next.count++] = pod;
    }
    waiting_clear(ctx, workload);
    workload->waiting_pods = next;
    control->waiting_pods_count += next.count;
}

/* ---- Readers */

static bool note_occupied(void *context, const struct store_assignment_brief *assignment)
{
    *(bool *)context = assignment->state != WIRE_ASSIGNMENT_STATE_FAILED;
    return !*(bool *)context;
}

/* Describes the pod as an assignment to no node. Returns false if it has just become obsolete. */
static bool describe(const struct store *store, const struct control_workload *workload,
                     const struct waiting_pod *pod, struct wire_assignment *ret_assignment)
{
    bool is_occupied = false;
    *ret_assignment = (struct wire_assignment){
        .seq = pod->generation,
        .slot.ordinal = pod->ordinal,
        .object_generation = pod->generation,
        .template_hash = pod->template_hash,
        .created_wall_ms = pod->created_wall_ms,
        .workload_key = bytes_of_string(workload->key),
        .pod_name = bytes_of_string(strrchr(pod->key, '/') + 1),
    };
    memcpy(ret_assignment->pod_uid, pod->uid, sizeof(pod->uid));
    memcpy(ret_assignment->slot.workload_uid, workload->uid, sizeof(workload->uid));
    store_each_assignment_brief_of_slot(store, &ret_assignment->slot, note_occupied, &is_occupied);
    return !is_occupied && store_object(store, pod->key) == NULL &&
           !store_is_deleted(store, pod->key, pod->uid);
}

void control_each_waiting_pod(const struct control *control, const struct store *store,
                              const struct store_assignment_cursor *after,
                              store_assignment_visit visit, void *context)
{
    static const uint8_t none[16];
    bool is_start = memcmp(after->workload_uid, none, sizeof(none)) == 0;
    const struct control_workload *workload =
        control->waiting_pods_count > 0 ? workloads_from_uid(control, after->workload_uid) : NULL;
    for (; workload != NULL; workload = workloads_after_uid(workload)) {
        bool is_resumed = !is_start && memcmp(workload->uid, after->workload_uid, 16) == 0;
        for (size_t i = 0; i < workload->waiting_pods.count; i++) {
            const struct waiting_pod *pod = &workload->waiting_pods.items[i];
            struct wire_assignment assignment;
            if ((!is_resumed || pod->ordinal > after->ordinal) &&
                describe(store, workload, pod, &assignment) && !visit(context, &assignment))
                return;
        }
    }
}

bool control_find_waiting_pod(const struct control *control, const struct store *store,
                              const char *key, struct wire_assignment *ret_assignment)
{
    const struct control_workload *workload =
        control->waiting_pods_count > 0 ? workloads_first(control) : NULL;
    for (; workload != NULL; workload = workloads_after(workload))
        for (size_t i = 0; i < workload->waiting_pods.count; i++)
            if (strcmp(workload->waiting_pods.items[i].key, key) == 0 &&
                describe(store, workload, &workload->waiting_pods.items[i], ret_assignment))
                return true;
    return false;
}

bool control_delete_waiting_pod(struct control *control, const struct control_view *view,
                                const char *key, const struct wire_assignment *waiting,
                                const struct control_output *output)
{
    struct wire_assignment assignment = *waiting;
    struct buf body = BUF_INIT;
    assignment.node = control->config.node;
    /* A tombstone needs an object. If the second write fails, this node deletes the mirror later.
     */
    bool deleted = control_pod_mirror(control, view, &assignment, &body) &&
                   output->write_object(
                       output->context,
                       &(struct control_write){.key = key, .body = {body.data, body.size_bytes}}) &&
                   output->write_object(output->context, &(struct control_write){.key = key});
    buf_fini(&body);
    return deleted;
}

void waiting_note_deletion(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    struct control_workload *workload =
        control->waiting_pods_count > 0 ? workloads_first(control) : NULL;
    for (; workload != NULL; workload = workloads_after(workload))
        for (size_t i = 0; i < workload->waiting_pods.count; i++)
            if (workload->waiting_pods.items[i].key != NULL &&
                strcmp(workload->waiting_pods.items[i].key, key) == 0)
                workload_schedule(control, workload, now_boot_ms);
}
