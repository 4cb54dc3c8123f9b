#include "src/core/controllers/state/pending_index.h"

#include "base/compare.h"
#include "base/memory.h"
#include "controllers/pod_objects.h"
#include "model/object/finalizers.h"
#include "src/core/controllers/state/workloads.h"
#include "store/pod_phase.h"

static int compare_pending(const struct pending_pod *a, const struct pending_pod *b)
{
    int order = memcmp(a->mirror.workload_uid, b->mirror.workload_uid, 16);
    if (order == 0)
        order = compare_u64(a->mirror.slot, b->mirror.slot);
    return order != 0 ? order : memcmp(a->mirror.pod_uid, b->mirror.pod_uid, 16);
}

TREE_GENERATE(pending_pods, pending_pod, link, compare_pending)

static struct pending_pod *if_of_workload(struct pending_pod *pod, const uint8_t uid[static 16])
{
    return pod != NULL && memcmp(pod->mirror.workload_uid, uid, 16) == 0 ? pod : NULL;
}

struct pending_pod *pending_from(const struct control *control,
                                 const uint8_t workload_uid[static 16], uint64_t slot)
{
    struct pending_pods pods = control->pending.pods;
    struct pending_pod probe = {.mirror.slot = slot};
    memcpy(probe.mirror.workload_uid, workload_uid, 16);
    return if_of_workload(RB_NFIND(pending_pods, &pods, &probe), workload_uid);
}

struct pending_pod *pending_after(struct pending_pod *pod)
{
    return if_of_workload(RB_NEXT(pending_pods, NULL, pod), pod->mirror.workload_uid);
}

const struct pending_pod *pending_in_slot(const struct control *control, const struct store *store,
                                          const struct control_workload *workload, uint64_t slot)
{
    for (struct pending_pod *pod = pending_from(control, workload->uid, slot);
         pod != NULL && pod->mirror.slot == slot; pod = pending_after(pod))
        if (pod->started_node == 0 && store_assignment_of_pod(store, pod->mirror.pod_uid) == NULL)
            return pod;
    return NULL;
}

static struct pending_pod *pending_find(const struct control *control, const uint8_t uid[static 16])
{
    const struct control_workload *mirror =
        RB_EMPTY(&control->pending.pods) ? NULL : workload_find(control, uid);
    return mirror != NULL ? mirror->pending : NULL;
}

bool control_pod_is_pending(const struct control *control, const uint8_t uid[static 16])
{
    const struct pending_pod *pod = pending_find(control, uid);
    return pod != NULL && pod->started_node == 0;
}

void control_note_start(struct control *control, uint64_t node,
                        const struct wire_assignment *assignment)
{
    struct pending_pod *pod = pending_find(control, assignment->pod_uid);
    if (pod != NULL && (assignment->phase != WIRE_POD_PHASE_PENDING ||
                        (assignment->state != WIRE_ASSIGNMENT_STATE_INTENT &&
                         assignment->state != WIRE_ASSIGNMENT_STATE_RELEASED)))
        pod->started_node = node;
}

void pending_forget(struct control *control, struct control_workload *mirror)
{
    if (mirror->pending == NULL)
        return;
    RB_REMOVE(pending_pods, &control->pending.pods, mirror->pending);
    control->pending.size_bytes -= mirror->pending->size_bytes;
    mem_free(mirror->pending);
    mirror->pending = NULL;
}

/* Updates the index of Pending pods for the mirror that `workload` represents. `object` is the
 * stored Pod, or NULL if it is gone. */
static void update(struct control *control, const struct store *store,
                   struct control_workload *workload, const struct store_object *object,
                   boot_ms_t now_boot_ms)
{
    struct pending_pod next = {.key = workload->key};
    if (workload->pending != NULL) {
        next.started_node = workload->pending->started_node;
        control_assignments_changed(control, workload->pending->mirror.workload_uid, now_boot_ms);
        pending_forget(control, workload);
    }
    if (object == NULL || !model_pod_mirror_read(object->body, &next.mirror) ||
        next.mirror.node != 0 || memcmp(next.mirror.pod_uid, workload->uid, 16) != 0 ||
        model_deletion_of(object->body).marked)
        return;
    next.size_bytes = object->body.size_bytes;
    if (next.started_node == 0) /* The mirror can arrive after its pod has ended. */
        next.started_node = store_pod_phase(store, workload->uid).node;
    workload->pending = MEM_NEW(struct pending_pod);
    *workload->pending = next;
    RB_INSERT(pending_pods, &control->pending.pods, workload->pending);
    control->pending.size_bytes += next.size_bytes;
    control_assignments_changed(control, next.mirror.workload_uid, now_boot_ms);
    const struct wire_assignment *assignment = store_assignment_of_pod(store, workload->uid);
    if (assignment != NULL)
        control_note_start(control, assignment->node, assignment);
}

void pending_key_changed(struct control *control, const struct store *store, const char *key,
                         boot_ms_t now_boot_ms)
{
    const struct store_object *object = store_object(store, key);
    NAMESAKES_FOREACH (workload, control, key) {
        const bool is_current = object != NULL && memcmp(object->uid, workload->uid, 16) == 0;
        update(control, store, workload, is_current ? object : NULL, now_boot_ms);
    }
}
