#include "early_pods.h"

#include <string.h>

#include "base/memory.h"
#include "changes/changes.h"
#include "kinds/kinds.h"
#include "lookup/lookup.h"

#define PODS_MAX 256
/* Enough for anti-entropy to deliver a version that gossip has lost. */
#define WAIT_MS 5000

/* The list is ordered by `until_boot_ms`. */
struct early_pod {
    struct early_pod *next;
    uint8_t uid[16];
    struct wire_slot slot;
    struct model_key key;
    boot_ms_t until_boot_ms;
};

/* Returns true if the pod's version is missing and can still arrive. An older one than the stored
 * version cannot, because nodes do not exchange history. */
static bool is_early(struct api *api, const struct wire_assignment *assignment)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object workload;
    if (!pods_workload_key(assignment, &key))
        return false;
    if (!core_object(api->host.core, model_key_format(&key, text), &workload))
        return true;
    /* A standalone Pod is visible as soon as its object is. */
    return !model_kind_info(key.kind)->standalone &&
           (workload.version.hlc < assignment->object_generation || assignment->mutation != 0) &&
           core_assignment_body(api->host.core, assignment).size_bytes == 0;
}

static void unlink_pod(struct early_pod **link)
{
    struct early_pod *pod = *link;
    *link = pod->next;
    mem_free(pod);
}

bool early_pods_withhold(struct api *api, const struct model_key *key, enum effect_change change,
                         const struct wire_assignment *assignment)
{
    size_t count = 0;
    struct early_pod **link = &api->early_pods;
    for (; *link != NULL; link = &(*link)->next, count++)
        if (memcmp((*link)->uid, assignment->pod_uid, sizeof(assignment->pod_uid)) == 0) {
            if (change == EFFECT_VANISHED)
                unlink_pod(link);
            return true;
        }
    if (change != EFFECT_APPEARED || count == PODS_MAX || !is_early(api, assignment))
        return false;
    *link = MEM_NEW(struct early_pod);
    **link = (struct early_pod){
        .slot = assignment->slot, .key = *key, .until_boot_ms = api_now(api).boot_ms + WAIT_MS};
    memcpy((*link)->uid, assignment->pod_uid, sizeof(assignment->pod_uid));
    return true;
}

bool early_pods_contain(const struct api *api, const struct wire_assignment *assignment)
{
    for (const struct early_pod *pod = api->early_pods; pod != NULL; pod = pod->next)
        if (memcmp(pod->uid, assignment->pod_uid, sizeof(pod->uid)) == 0)
            return true;
    return false;
}

void early_pods_release(struct api *api)
{
    for (struct early_pod **link = &api->early_pods; *link != NULL;) {
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        struct wire_assignment assignment;
        struct early_pod *pod = *link;
        if (api_now(api).boot_ms < pod->until_boot_ms &&
            (!pods_in_slot(api, &pod->slot, pod->key.name, &assignment) ||
             is_early(api, &assignment))) {
            link = &pod->next;
            continue;
        }
        change_note_pod(api, model_key_format(&pod->key, text), EFFECT_APPEARED,
                        (struct bytes){.data = NULL}, &pod->slot);
        unlink_pod(link);
    }
}

boot_ms_t early_pods_deadline(const struct api *api)
{
    return api->early_pods != NULL ? api->early_pods->until_boot_ms : UINT64_MAX;
}

void early_pods_free(struct api *api)
{
    while (api->early_pods != NULL)
        unlink_pod(&api->early_pods);
}
