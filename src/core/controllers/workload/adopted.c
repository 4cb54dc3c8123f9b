#include "adopted.h"

#include "control_internal.h"
#include "model/encoding/json_slice.h"
#include "model/object/adoption.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "state/owner_index.h"

static uint32_t less(uint32_t count, uint32_t taken)
{
    return count > taken ? count - taken : 0;
}

/* ---- Parents */

void adopted_recount(struct control *control, const uint8_t uid[static 16], boot_ms_t now_boot_ms)
{
    struct control_workload *workload = workload_find(control, uid);
    if (workload != NULL)
        workload->adopts_none = false;
    control_assignments_changed(control, uid, now_boot_ms);
}

void adopted_wake_parent(const struct reconcile_context *ctx,
                         const struct control_workload *workload)
{
    struct control_workload *parent =
        workload->has_parent ? workload_find(ctx->control, workload->parent_uid) : NULL;
    /* Parents are of a higher kind, so notifications cannot form a cycle. */
    if (parent == NULL || parent->controller->standalone ||
        parent->controller == workload->controller)
        return;
    adopted_recount(ctx->control, parent->uid, ctx->view->now.boot_ms);
}

void adopted_note_spec(const struct reconcile_context *ctx, struct control_workload *workload,
                       struct bytes body)
{
    struct model_owner parent;
    struct model_mirror mirror;
    bool has_parent = workload->is_mirror && model_pod_mirror_read(body, &mirror);
    if (has_parent)
        memcpy(parent.uid, mirror.workload_uid, sizeof(parent.uid));
    else
        has_parent =
            model_controller_of(body, &parent) && model_adopted_kind(model_key_kind(parent.key)) ==
                                                      model_kind_info(workload->controller->kind);
    if (has_parent) { /* An owner reference can pair any UID with any kind. */
        const struct store_object *object = store_object_by_uid(ctx->view->store, parent.uid);
        has_parent = workload->is_mirror || object == NULL || strcmp(object->key, parent.key) == 0;
    }
    if (!has_parent || memcmp(workload->parent_uid, parent.uid, sizeof(parent.uid)) != 0)
        adopted_wake_parent(ctx, workload);
    workload->has_parent = has_parent;
    if (has_parent)
        memcpy(workload->parent_uid, parent.uid, sizeof(parent.uid));
}

/* ---- Children */

const struct store_object *adopted_object(const struct store *store, const char *parent_key,
                                          const uint8_t parent_uid[static 16], const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    const struct store_object *object = store_object(store, key);
    struct model_owner controller;
    if (object == NULL || kind == NULL || kind != model_adopted_kind(model_key_kind(parent_key)) ||
        (kind->standalone ? model_pod_is_mirror(object->body)
                          : model_replicas_of(object->body) < 0) ||
        !model_controller_of(object->body, &controller) ||
        memcmp(controller.uid, parent_uid, 16) != 0 || model_deletion_of(object->body).marked)
        return NULL;
    return object;
}

bool adopted_is_current(const char *parent_key, const struct model_workload *spec, const char *key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key parent, revision;
    return model_key_parse(parent_key, &parent) &&
           model_revision_key(&parent, spec->template_hash, &revision) &&
           strcmp(model_key_format(&revision, text), key) == 0;
}

static bool note_state(void *context, const struct store_assignment_brief *assignment)
{
    const struct pod_info pod_info = pod_info_of(assignment);
    *(enum adopted_pod *)context =
        pod_info_is_finished(&pod_info) ? ADOPTED_POD_FINISHED : ADOPTED_POD_ACTIVE;
    return pod_info_is_finished(&pod_info);
}

enum adopted_pod adopted_pod_state(const struct control *control, const struct store *store,
                                   const struct store_object *pod)
{
    const struct control_workload *workload = workload_find(control, pod->uid);
    enum adopted_pod state = ADOPTED_POD_ABSENT;
    if (workload != NULL && workload->once.has_ended)
        return ADOPTED_POD_FINISHED;
    store_each_assignment_brief_of(store, pod->uid, note_state, &state);
    if (state == ADOPTED_POD_ABSENT &&
        slice_member(slice_from_member(pod->body, "spec"), "nodeName").size_bytes == 0)
        return ADOPTED_POD_ACTIVE;
    return state;
}

/* ---- Counting */

struct tally {
    const struct control *control;
    const struct control_view *view;
    const struct model_workload *spec; /* The spec of the topmost workload. */
    const char *key;
    const uint8_t *uid;
    struct adopted adopted;
};

static struct tally tally_of(const struct control *control, const struct control_view *view,
                             const struct model_workload *spec, const char *key,
                             const uint8_t uid[static 16])
{
    return (struct tally){control, view, spec, key, uid, {.changes_boot_ms = BOOT_MS_NEVER}};
}

static bool count_pod(void *context, const struct store_assignment_brief *assignment)
{
    struct tally *tally = context;
    const struct instant now = tally->view->now;
    const struct pod_info pod_info = pod_info_of(assignment);
    uint64_t in_ms;
    if (pod_info_is_finished(&pod_info) || pod_info.state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return true;
    tally->adopted.pods.active++;
    tally->adopted.pods.ready += pod_info.ready;
    tally->adopted.pods.available +=
        pod_info_is_available(&pod_info, tally->spec->min_ready_seconds, now.wall_ms, &in_ms);
    if (in_ms != UINT64_MAX && now.boot_ms + in_ms < tally->adopted.changes_boot_ms)
        tally->adopted.changes_boot_ms = now.boot_ms + in_ms;
    return true;
}

static void add_counts(struct pod_counts *sum, const struct pod_counts *more)
{
    sum->active += more->active;
    sum->ready += more->ready;
    sum->available += more->available;
    sum->updated += more->updated;
}

static void count_child(void *context, const char *key)
{
    struct tally *tally = context;
    const struct store *store = tally->view->store;
    const struct store_object *object = adopted_object(store, tally->key, tally->uid, key);
    if (object == NULL)
        return;
    struct adopted *sum = &tally->adopted;
    struct tally child = tally_of(tally->control, tally->view, tally->spec, key, object->uid);
    struct pod_counts *pods = &child.adopted.pods;
    sum->any = true;
    store_each_assignment_brief_of(store, object->uid, count_pod, &child);
    if (model_key_kind(key)->standalone) {
        uint32_t active = adopted_pod_state(tally->control, store, object) == ADOPTED_POD_ACTIVE;
        *pods = (struct pod_counts){.active = active,
                                    .ready = active && pods->ready > 0,
                                    .available = active && pods->available > 0};
        sum->current += active;
    } else {
        uint32_t replicas = (uint32_t)model_replicas_of(object->body);
        owned_each(&tally->control->tasks, key, count_child, &child);
        if (adopted_is_current(tally->key, tally->spec, key)) {
            pods->updated = pods->active;
            sum->current += replicas;
        } else {
            sum->old += replicas > pods->active ? replicas : pods->active;
            sum->old_available += pods->available;
        }
    }
    add_counts(&sum->pods, pods);
    if (child.adopted.changes_boot_ms < sum->changes_boot_ms)
        sum->changes_boot_ms = child.adopted.changes_boot_ms;
}

static struct adopted count(const struct control *control, const struct control_view *view,
                            const struct control_workload *workload,
                            const struct model_workload *spec)
{
    struct tally tally = tally_of(control, view, spec, workload->key, workload->uid);
    if (!workload->adopts_none && model_adopted_kind(model_kind_info(spec->kind)) != NULL)
        owned_each(&control->tasks, workload->key, count_child, &tally);
    return tally.adopted;
}

static bool note_slots_in_use(void *context, const struct store_assignment_brief *assignment)
{
    *(uint32_t *)context = assignment->ordinal + 1; /* Assignments are ordered by slot. */
    return true;
}

uint32_t adopted_limit_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                             uint32_t slots_count)
{
    const struct model_workload *spec = workload->spec;
    const struct adopted adopted = count(ctx->control, ctx->view, workload, spec);
    uint32_t surge, unavailable, in_use = 0;
    workload->adopts_none = !adopted.any;
    slots_count = less(slots_count, adopted.current);
    if (adopted.old == 0)
        return slots_count;
    /* Old replicas use up the surge, but never cause a running pod to stop. */
    model_strategy_resolve(&spec->strategy, spec->replicas, &surge, &unavailable);
    store_each_assignment_brief_of(ctx->view->store, workload->uid, note_slots_in_use, &in_use);
    uint32_t allowed =
        spec->strategy.recreate || spec->paused ? 0 : less(slots_count + surge, adopted.old);
    allowed = allowed > in_use ? allowed : in_use;
    return allowed < slots_count ? allowed : slots_count;
}

void adopted_show(const struct control *control, const struct control_view *view,
                  const struct control_workload *workload, struct workload_view *ret_view)
{
    ret_view->adopted = count(control, view, workload, ret_view->spec);
    add_counts(&ret_view->pods, &ret_view->adopted.pods);
    if (ret_view->adopted.changes_boot_ms < ret_view->changes_boot_ms)
        ret_view->changes_boot_ms = ret_view->adopted.changes_boot_ms;
}
