#include "src/api/pods/lost_pods.h"

#include <stdio.h>
#include <string.h>

#include "base/bisect.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "shoal/pod_objects.h"
#include "src/api/changes/changes.h"
#include "src/api/lookup/lookup.h"

/* Long enough for a controller to find the pod in its cache after the event. */
#define TERMINATING_MS 1000
/* A busy controller needs longer. A StatefulSet's replacement waits about this long for its lease.
 */
#define STATEFUL_MS 10000
#define RECHECK_MS  250
/* Further pods disappear at once. */
#define LOST_PODS_MAX 4096

struct lost_pods {
    struct lost_pod *items; /* Sorted by key. */
    size_t count, capacity;
    boot_ms_t due_boot_ms;
};

static size_t lost_position_after(const struct lost_pods *lost, const char *key)
{
    size_t at;
    BISECT(at, lost != NULL ? lost->count : 0, strcmp(lost->items[at].key, key) <= 0);
    return at;
}

const struct lost_pod *lost_pods_find_key(const struct api *api, const char *key)
{
    const struct lost_pods *lost = api->lost_pods;
    const size_t at = lost_position_after(lost, key);
    return at > 0 && string_equal(lost->items[at - 1].key, key) ? &lost->items[at - 1] : NULL;
}

const struct lost_pod *lost_pods_find(const struct api *api, const char *namespace_name,
                                      struct bytes name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (api->lost_pods == NULL)
        return NULL;
    TEXT_FORMAT(key, "pods/%s/%.*s", namespace_name, BYTES_ARGS(name));
    return lost_pods_find_key(api, key);
}

const struct lost_pod *lost_pods_after(const struct api *api, const char *key)
{
    const struct lost_pods *lost = api->lost_pods;
    const size_t at = lost_position_after(lost, key);
    return lost != NULL && at < lost->count ? &lost->items[at] : NULL;
}

static void encode_terminating(struct wire_assignment assignment, wall_ms_t now_wall_ms,
                               struct buf *encoded)
{
    assignment.state = WIRE_ASSIGNMENT_STATE_STOPPING;
    assignment.ready = false;
    assignment.stopping_wall_ms = now_wall_ms;
    assignment.grace_s = TERMINATING_MS / 1000;
    assignment.reason = bytes_of_string("Disrupted");
    assignment.disruption = bytes_of_string("DeletionByTaintManager");
    assignment.message = bytes_of_string("the pod's node was lost");
    assignment.cause = CAUSE_NONE;
    wire_assignment_encode(&assignment, encoded);
}

/* Returns true if the pod had started, and nothing has told clients yet that it will go. */
static bool is_lost_unannounced(const struct wire_assignment *assignment)
{
    return bytes_equal_string(assignment->reason, "NodeLost") &&
           !bytes_have_prefix(assignment->workload_key, "pods/") &&
           assignment->state != WIRE_ASSIGNMENT_STATE_INTENT &&
           assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING &&
           assignment->state != WIRE_ASSIGNMENT_STATE_RELEASED;
}

static bool has_started_namesake(struct api *api, const char *key, const struct wire_slot *slot)
{
    struct wire_assignment namesake;
    return pods_in_slot(api, slot, model_key_name(key), &namesake) &&
           namesake.state != WIRE_ASSIGNMENT_STATE_INTENT;
}

static bool lost_pod_stays(struct api *api, const struct lost_pod *pod, boot_ms_t now_boot_ms)
{
    struct model_key workload;
    return now_boot_ms < pod->latest_boot_ms &&
           core_workload_key(api->host.core, pod->slot.workload_uid, &workload) &&
           !has_started_namesake(api, pod->key, &pod->slot);
}

bool lost_pods_withhold(struct api *api, const char *key, enum effect_change change,
                        const struct wire_assignment *assignment)
{
    struct lost_pods *lost = api->lost_pods;
    if (lost_pods_find_key(api, key) != NULL)
        return true;
    if (change != EFFECT_VANISHED || !is_lost_unannounced(assignment) ||
        (lost != NULL && lost->count == LOST_PODS_MAX))
        return false;
    if (has_started_namesake(api, key, &assignment->slot))
        return false; /* Clients may already know that pod by this name. */
    const struct instant now = api_now(api);
    struct lost_pod pod = {.key = mem_strdup(key),
                           .slot = assignment->slot,
                           .due_boot_ms = now.boot_ms + TERMINATING_MS};
    if (bytes_have_prefix(assignment->workload_key, "statefulsets.apps/"))
        pod.latest_boot_ms = now.boot_ms + STATEFUL_MS;
    encode_terminating(*assignment, now.wall_ms, &pod.assignment);
    if (lost == NULL) {
        lost = api->lost_pods = MEM_NEW(struct lost_pods);
        lost->due_boot_ms = pod.due_boot_ms;
    }
    const size_t at = lost_position_after(lost, key);
    MEM_GROW(lost->items, lost->count, lost->capacity);
    memmove(lost->items + at + 1, lost->items + at, (lost->count++ - at) * sizeof(pod));
    lost->items[at] = pod;
    change_note_pod(api, key, EFFECT_CHANGED, (struct bytes){.data = NULL}, &pod.slot);
    return true;
}

/* The deletion is reported before the name is free. If the node has returned, clients then see its
 * pod added again, and not a deletionTimestamp that goes away. */
void lost_pods_tick(struct api *api)
{
    struct lost_pods *lost = api->lost_pods;
    size_t kept_count = 0;
    if (lost == NULL || api_now(api).boot_ms < lost->due_boot_ms)
        return;
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    lost->due_boot_ms = BOOT_MS_NEVER;
    for (size_t i = 0; i < lost->count; i++) {
        struct lost_pod pod = lost->items[i];
        if (pod.due_boot_ms <= now_boot_ms && pod.assignment.size_bytes == 0) {
            change_note_pod(api, pod.key, EFFECT_APPEARED, (struct bytes){.data = NULL}, &pod.slot);
            mem_free(pod.key);
            continue;
        }
        if (pod.due_boot_ms <= now_boot_ms && lost_pod_stays(api, &pod, now_boot_ms))
            pod.due_boot_ms = now_boot_ms + RECHECK_MS;
        if (pod.due_boot_ms <= now_boot_ms) {
            change_note_pod(api, pod.key, EFFECT_VANISHED, bytes_of_buf(&pod.assignment),
                            &pod.slot);
            buf_fini(&pod.assignment);
            pod.assignment = BUF_INIT;
            pod.due_boot_ms = now_boot_ms + 1;
        }
        lost->due_boot_ms = min_u64(lost->due_boot_ms, pod.due_boot_ms);
        lost->items[kept_count++] = pod;
    }
    lost->count = kept_count;
    if (kept_count == 0)
        lost_pods_free(api);
}

boot_ms_t lost_pods_deadline(const struct api *api)
{
    return api->lost_pods != NULL ? api->lost_pods->due_boot_ms : BOOT_MS_NEVER;
}

void lost_pods_free(struct api *api)
{
    struct lost_pods *lost = api->lost_pods;
    if (lost == NULL)
        return;
    for (size_t i = 0; i < lost->count; i++) {
        mem_free(lost->items[i].key);
        buf_fini(&lost->items[i].assignment);
    }
    mem_free(lost->items);
    mem_free(lost);
    api->lost_pods = NULL;
}
