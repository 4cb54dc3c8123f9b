#include "src/api/pods/missing_versions.h"

#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "model/decode/workload.h"
#include "model/pod/identity.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

#define EARLY_PODS_MAX 256
/* Enough for anti-entropy to deliver a version that gossip has lost. */
#define WAIT_MS 5000
/* Enough for the deletion of a namespace with a few hundred workloads. */
#define DELETED_MAX       512
#define DELETED_BYTES_MAX ((size_t)2 << 20)
/* How often a workload is checked. It is forgotten at the second check that finds no assignment, so
 * that watches can still report its last state. */
#define CHECK_MS 5000

struct missing_version {
    struct missing_version *next;
    boot_ms_t due_boot_ms;
    struct memo memo;
    union {
        struct { /* An early pod. Their list is ordered by `due_boot_ms`. */
            uint8_t pod_uid[16];
            struct wire_slot slot;
            struct model_key key;
        };
        struct {                        /* A deleted workload. */
            struct store_object object; /* Without a key. */
            uint64_t template_hash;     /* 0 for a standalone Pod. */
            bool has_stopped;
        };
    };
    uint8_t body[];
};

static void forget(struct missing_version **link)
{
    struct missing_version *entry = *link;
    *link = entry->next;
    memo_clear(&entry->memo);
    mem_free(entry);
}

void missing_versions_free(struct api *api)
{
    while (api->early_pods != NULL)
        forget(&api->early_pods);
    while (api->deleted_pods != NULL)
        forget(&api->deleted_pods);
}

/* ---- The version has not arrived yet */

/* Returns true if the pod's version is missing. An old one arrives as a saved template. */
static bool is_early(struct api *api, const struct wire_assignment *assignment)
{
    struct model_key key;
    if (!model_workload_key(assignment->workload_key, &key))
        return false;
    if (core_get(api->host.core, MODEL_KEY_TEXT(&key)) == NULL)
        return true;
    if (assignment->adopted && assignment->phase > WIRE_POD_PHASE_RUNNING)
        return false; /* It is old, and a restart brings thousands. */
    /* A standalone Pod is visible as soon as its object is. */
    return !model_kind_info(key.kind)->standalone &&
           core_assignment_body(api->host.core, assignment).size_bytes == 0;
}

bool early_pods_withhold(struct api *api, const struct model_key *key, enum effect_change change,
                         const struct wire_assignment *assignment)
{
    size_t count = 0;
    struct missing_version **link = &api->early_pods;
    for (; *link != NULL; link = &(*link)->next, count++)
        if (ARRAY_EQUAL(assignment->pod_uid, (*link)->pod_uid)) {
            if (change == EFFECT_VANISHED)
                forget(link);
            return true;
        }
    if (change != EFFECT_APPEARED || count == EARLY_PODS_MAX || !is_early(api, assignment))
        return false;
    *link = MEM_NEW(struct missing_version);
    **link = (struct missing_version){
        .slot = assignment->slot, .key = *key, .due_boot_ms = api_now(api).boot_ms + WAIT_MS};
    memcpy((*link)->pod_uid, assignment->pod_uid, sizeof(assignment->pod_uid));
    return true;
}

bool early_pods_contain(const struct api *api, const struct wire_assignment *assignment)
{
    for (const struct missing_version *pod = api->early_pods; pod != NULL; pod = pod->next)
        if (ARRAY_EQUAL(pod->pod_uid, assignment->pod_uid))
            return true;
    return false;
}

void early_pods_release(struct api *api)
{
    for (struct missing_version **link = &api->early_pods; *link != NULL;) {
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        struct wire_assignment assignment;
        struct missing_version *pod = *link;
        if (api_now(api).boot_ms < pod->due_boot_ms &&
            (!pods_in_slot(api, &pod->slot, pod->key.name, &assignment) ||
             is_early(api, &assignment))) {
            link = &pod->next;
            continue;
        }
        change_note_pod(api, model_key_format(&pod->key, text), EFFECT_APPEARED,
                        (struct bytes){.data = NULL}, &pod->slot);
        forget(link);
    }
}

boot_ms_t early_pods_deadline(const struct api *api)
{
    return api->early_pods != NULL ? api->early_pods->due_boot_ms : UINT64_MAX;
}

/* ---- The workload was deleted */

static bool has_room(const struct api *api, size_t size_bytes)
{
    size_t count = 0;
    for (const struct missing_version *pod = api->deleted_pods; pod != NULL; pod = pod->next) {
        count++;
        size_bytes += pod->object.body.size_bytes;
    }
    return count < DELETED_MAX && size_bytes <= DELETED_BYTES_MAX;
}

void deleted_pods_add(struct api *api, const struct model_kind_info *kind, struct bytes encoded)
{
    struct wire_object object;
    struct model_workload workload;
    struct error ignored = ERROR_INIT;
    wire_arena_reset(&api->arena);
    if (encoded.size_bytes == 0 || wire_object_decode(encoded, &api->arena, &object) != WIRE_OK ||
        object.body.size_bytes == 0 || !pods_exist_of(api, object.uid) ||
        !has_room(api, object.body.size_bytes) ||
        model_workload_decode(object.body, &workload, &ignored) < 0)
        return;
    struct missing_version *pod = mem_alloc(1, sizeof(*pod) + object.body.size_bytes);
    *pod = (struct missing_version){
        .next = api->deleted_pods,
        .object = {.version = {.hlc = object.version.hlc, .node = object.version.node},
                   .memo = &pod->memo,
                   .generation = object.generation,
                   .created_wall_ms = object.created_wall_ms,
                   .body = {pod->body, object.body.size_bytes}},
        .template_hash = kind->standalone ? 0 : workload.template_hash};
    memcpy(pod->object.uid, object.uid, sizeof(object.uid));
    memcpy(pod->body, object.body.data, object.body.size_bytes);
    api->deleted_pods = pod;
    model_workload_fini(&workload);
}

const struct store_object *deleted_pods_find(const struct api *api,
                                             const struct wire_assignment *assignment)
{
    for (const struct missing_version *pod = api->deleted_pods; pod != NULL; pod = pod->next)
        if (ARRAY_EQUAL(pod->object.uid, assignment->slot.workload_uid) &&
            (pod->template_hash == 0 || pod->template_hash == assignment->template_hash))
            return &pod->object;
    return NULL;
}

void deleted_pods_tick(struct api *api)
{
    boot_ms_t now_boot_ms = api_now(api).boot_ms;
    for (struct missing_version **link = &api->deleted_pods; *link != NULL;) {
        struct missing_version *pod = *link;
        if (now_boot_ms < pod->due_boot_ms) {
            link = &pod->next;
        } else if (pod->has_stopped) {
            forget(link);
        } else {
            pod->due_boot_ms = now_boot_ms + CHECK_MS;
            pod->has_stopped = !pods_exist_of(api, pod->object.uid);
        }
    }
}
