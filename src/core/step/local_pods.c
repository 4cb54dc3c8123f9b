/* Connects the runtime's reports to the controllers. At startup, it matches the pods that are still
 * running with the assignments on disk, and resumes the others unless a peer has taken over their
 * slots. */
#include "src/core/step/local_pods.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "controllers/lease_stops.h"
#include "model/pod/identity.h"
#include "shoal/finished.h"
#include "shoal/leases.h"
#include "src/core/step/controllers.h"
#include "src/core/step/records/pod_objects.h"

/* Delay before restarting local pods that are no longer running. It lets peers report whether
 * another node has taken over their slots. */
#define RESUME_WAIT_MS 2000
/* Delay before announcing that this node's assignments are complete. The announcement makes its
 * older assignments stale, so it must not reach peers before the new assignments do. */
#define ASSIGNMENTS_COMPLETE_DELAY_MS 2000

/* A restarted node republishes its finished pods, of which it may have thousands. Only this many
 * are gossiped, so that they do not crowd running pods out of the queue, and anti-entropy delivers
 * the rest. That takes longer, and peers drop the previous run's records when this node announces
 * that its assignments are complete. The announcement is then delayed by `FINISHED_DELAY_MS` for
 * each finished pod, and by at least `FINISHED_DELAY_MS_MIN`. */
#define FINISHED_GOSSIPED_MAX 64
#define FINISHED_DELAY_MS     5
#define FINISHED_DELAY_MS_MIN 30000

struct resumable {
    struct buf encoded; /* An encoded `wire_assignment`. */
    uint8_t pod_uid[16];
    bool is_history, is_finished, adopted;
};

int local_pods_restore(struct core *core, struct bytes payload, struct error *error)
{
    struct wire_assignment assignment;
    enum wire_verdict verdict = wire_assignment_decode(payload, &core->arena, &assignment);
    if (verdict != WIRE_OK)
        return error_set(error, ERROR_CORRUPT, "cannot decode a pod assignment on disk: %s",
                         wire_verdict_name(verdict));
    MEM_GROW(core->resumables, core->resumables_count, core->resumables_capacity);
    struct resumable *resumable = &core->resumables[core->resumables_count++];
    *resumable =
        (struct resumable){.is_history = assignment.state == WIRE_ASSIGNMENT_STATE_RELEASED,
                           .is_finished = assignment.state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                                          assignment.state == WIRE_ASSIGNMENT_STATE_FAILED};
    ARRAY_COPY(resumable->pod_uid, assignment.pod_uid);
    buf_append_bytes(&resumable->encoded, payload);
    return 0;
}

static int compare_resumables(const void *a, const void *b)
{
    const struct resumable *const *left = a, *const *right = b;
    return memcmp((*left)->pod_uid, (*right)->pod_uid, 16);
}

void local_pods_index(struct core *core)
{
    core->stored_pods = MEM_NEW_ARRAY(struct resumable *, core->resumables_count + 1);
    for (size_t i = 0; i < core->resumables_count; i++)
        if (!core->resumables[i].is_history)
            core->stored_pods[core->stored_pods_count++] = &core->resumables[i];
    ARRAY_SORT(core->stored_pods, core->stored_pods_count, compare_resumables);
}

void local_pods_fini(struct core *core)
{
    for (size_t i = 0; i < core->resumables_count; i++)
        buf_fini(&core->resumables[i].encoded);
    mem_free(core->resumables);
    mem_free(core->stored_pods);
    core->resumables = NULL;
    core->stored_pods = NULL;
    core->resumables_count = core->resumables_capacity = core->stored_pods_count = 0;
}

static struct resumable *find_stored_pod(const struct core *core, const uint8_t uid[static 16])
{
    struct resumable **pods = core->stored_pods;
    size_t at;
    BISECT(at, core->stored_pods_count, memcmp(pods[at]->pod_uid, uid, 16) < 0);
    return at < core->stored_pods_count && memcmp(pods[at]->pod_uid, uid, 16) == 0 ? pods[at]
                                                                                   : NULL;
}

bool core_restores_finished_pod(const struct core *core, const uint8_t pod_uid[static 16])
{
    const struct resumable *resumable = find_stored_pod(core, pod_uid);
    return resumable != NULL && resumable->is_finished;
}

static struct wire_assignment assignment_of_pod(const struct core_pod *pod)
{
    static const uint8_t none[16];
    struct wire_assignment assignment = {
        .state = pod->state,
        .ready = pod->ready,
        .reason = utf8_prefix(pod->reason ? pod->reason : "", WIRE_ASSIGNMENT_REASON_BYTES_MAX),
        .message = utf8_prefix(pod->message ? pod->message : "", WIRE_ASSIGNMENT_MESSAGE_BYTES_MAX),
        .cause = pod->cause,
        .containers_count = pod->containers_count,
        .held_gpus = pod->held_gpus,
    };
    ARRAY_COPY(assignment.pod_uid, pod->pod_uid);
    if (!ARRAY_EQUAL(none, pod->ip))
        assignment.ip = (struct bytes){pod->ip, sizeof(pod->ip)};
    memcpy(&assignment.containers, &pod->containers,
           sizeof(assignment.containers)); /* Casts away const; encoders only read. */
    return assignment;
}

/* Decodes an assignment from the disk or from a pod's tag. Returns false if it is damaged, which
 * includes a key that is not that of a workload. */
static bool decode_stored(struct core *core, struct bytes encoded,
                          struct wire_assignment *ret_assignment)
{
    struct model_key key;
    return wire_assignment_decode(encoded, &core->arena, ret_assignment) == WIRE_OK &&
           model_workload_key(ret_assignment->workload_key, &key);
}

/* Finds the pod's persisted assignment. Returns NULL if there is none. */
static struct resumable *find_resumable(struct core *core, const uint8_t pod_uid[static 16],
                                        struct wire_assignment *ret_assignment)
{
    struct resumable *resumable = find_stored_pod(core, pod_uid);
    if (resumable == NULL ||
        !decode_stored(core, bytes_of_buf(&resumable->encoded), ret_assignment))
        return NULL;
    return resumable;
}

static void note_killed(struct core *core, const uint8_t pod_uid[static 16])
{
    struct wire_assignment assignment;
    struct buf counted = BUF_INIT;
    wire_arena_reset(&core->arena);
    struct resumable *resumable = find_resumable(core, pod_uid, &assignment);
    if (resumable == NULL)
        return;
    const struct control_view view = control_view_of(core);
    control_pod_killed(core->control, &view, &assignment, &core->control_output);
    wire_assignment_encode(&assignment, &counted);
    buf_fini(&resumable->encoded);
    resumable->encoded = counted;
}

void local_pods_adopt(struct core *core, const struct event *event)
{
    struct wire_assignment assignment, last;
    wire_arena_reset(&core->arena);
    if (!decode_stored(core, event->payload, &assignment)) {
        effects_pod_stop(core->effects, event->pod.pod_uid, 0, "the pod has an unrecognized tag");
        return;
    }
    struct resumable *resumable = find_resumable(core, assignment.pod_uid, &last);
    if (resumable != NULL) {
        resumable->adopted = true;
        pods_update_tag(&assignment, &last);
    }
    struct wire_assignment status = assignment_of_pod(&event->pod);
    struct control_view view = control_view_of(core);
    control_adopt(core->control, &view, &assignment, resumable != NULL ? &last : NULL, &status,
                  &core->control_output);
}

void local_pods_resume(struct core *core)
{
    struct control_view view = control_view_of(core);
    uint64_t wait_ms = core->alone_at_start ? 0 : RESUME_WAIT_MS;
    uint64_t finished_count = 0;
    core->adoption_done = true;
    for (size_t i = 0; i < core->resumables_count; i++) {
        struct resumable *resumable = &core->resumables[i];
        struct wire_assignment assignment;
        struct bytes encoded = {resumable->encoded.data, resumable->encoded.size_bytes};
        wire_arena_reset(&core->arena);
        /* A pod has one record, so a second one with its UID is damaged too. */
        if (!decode_stored(core, encoded, &assignment) ||
            (!resumable->is_history && find_stored_pod(core, assignment.pod_uid) != resumable)) {
            effects_trace(core->effects, "ignoring a damaged pod assignment on disk");
            effects_mark_warning(core->effects);
            continue;
        }
        finished_count += resumable->is_finished;
        core->skips_gossip = resumable->is_finished && finished_count > FINISHED_GOSSIPED_MAX;
        if (resumable->is_history)
            control_restore_history(core->control, &view, &assignment, &core->control_output);
        else if (!resumable->adopted)
            control_resume(core->control, &view, &assignment, wait_ms, &core->control_output);
    }
    core->skips_gossip = false;
    local_pods_fini(core);
    const uint64_t delay_ms =
        finished_count > FINISHED_GOSSIPED_MAX
            ? max_u64(finished_count * FINISHED_DELAY_MS, FINISHED_DELAY_MS_MIN)
            : ASSIGNMENTS_COMPLETE_DELAY_MS;
    core->assignments_complete_boot_ms = core->now.boot_ms + (core->alone_at_start ? 0 : delay_ms);
}

void local_pods_report(struct core *core, const struct event *event)
{
    struct wire_assignment status = assignment_of_pod(&event->pod);
    struct control_view view = control_view_of(core);
    if (!core->adoption_done && bytes_equal_string(status.reason, CORE_POD_KILLED))
        note_killed(core, status.pod_uid);
    else
        control_pod_status(core->control, &view, &status, event->pod.refused,
                           &core->control_output);
}
