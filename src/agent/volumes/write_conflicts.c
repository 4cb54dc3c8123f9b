/* Compares the volumes of a starting pod with those of the pods that the runtime still has, so that
 * a replacement does not write to data that its predecessor still uses. */
#include "src/agent/volumes/write_conflicts.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "csi/csi.h"
#include "model/object/volume.h"
#include "runtime/active_pods.h"
#include "runtime/freeze.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"

/* Arena size for decoding the assignment that is attached to a runtime pod as its `tag`. */
#define TAG_ARENA_BYTES_MAX ((size_t)1 << 20)

struct search {
    struct agent *agent;
    const struct podspec *podspec;
    struct wire_arena arena;
    struct wire_assignment own;
    /* Indexed by volume; 0 for a volume that is not a PVC. */
    model_access_modes_t modes[RUNTIME_VOLUMES_MAX];
    struct error *error;
};

/* How another pod relates to the starting pod. */
struct relation {
    bool is_replaced;  /* The other pod is terminating, and the starting pod replaces it. */
    bool is_abandoned; /* The other pod's workload was deleted. */
};

static bool is_same_data(const struct runtime_volume *a, const struct runtime_volume *b)
{
    if (a->kind != b->kind)
        return false;
    if (a->kind == RUNTIME_VOLUME_REMOTE)
        return string_equal(a->remote.server, b->remote.server) &&
               string_equal(a->remote.path, b->remote.path);
    return a->kind == RUNTIME_VOLUME_HOST_PATH && string_equal(a->host_path, b->host_path);
}

/* Each pod has its own mount of a CSI volume, which is named after the PersistentVolume. Tenants
 * choose the names of inline volumes, so those must not match across namespaces. */
static bool is_same_claim(const struct search *search, size_t index,
                          const struct runtime_pod *other, const struct runtime_volume *theirs)
{
    const struct runtime_pod *own = &search->podspec->pod;
    return search->modes[index] != 0 && own->volumes[index].is_external && theirs->is_external &&
           string_equal(own->namespace_name, other->namespace_name) &&
           csi_targets_share_name(own->volumes[index].host_path, theirs->host_path);
}

static bool decode_tag(struct search *search, const struct runtime_pod *pod,
                       struct wire_assignment *ret_assignment)
{
    return wire_assignment_decode((struct bytes){pod->tag, pod->tag_bytes}, &search->arena,
                                  ret_assignment) == WIRE_OK;
}

/* Returns how `pod` relates to the starting pod. A deleted workload's pod counts as terminating
 * even before its stop request arrives. */
static struct relation relation_of(struct search *search, const struct runtime_pod *pod)
{
    struct wire_assignment tag;
    struct store_object workload;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!decode_tag(search, pod, &tag) || tag.workload_key.size_bytes == 0)
        return (struct relation){.is_abandoned = true};
    const struct wire_assignment *now = core_assignment_of_pod(search->agent->core, tag.pod_uid);
    if (now != NULL) { /* The pod may have been released from the workload in its tag. */
        tag.slot = now->slot;
        tag.workload_key = now->workload_key;
    }
    TEXT_FORMAT(key, "%.*s", BYTES_ARGS(tag.workload_key));
    bool abandoned = !core_raw_object(search->agent->core, key, &workload) ||
                     !ARRAY_EQUAL(workload.uid, tag.slot.workload_uid);
    bool terminating = abandoned || now == NULL || now->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    bool same_replica = tag.slot.ordinal == search->own.slot.ordinal &&
                        search->own.workload_key.size_bytes == strlen(key) &&
                        memcmp(search->own.workload_key.data, key, strlen(key)) == 0;
    return (struct relation){.is_replaced = same_replica && terminating, .is_abandoned = abandoned};
}

/* Returns why this pod's volume `index` conflicts with the other pod's volume `theirs`, or NULL. */
static const char *conflict_of(struct search *search, size_t index, const struct runtime_pod *other,
                               const struct runtime_volume *theirs)
{
    const struct runtime_pod *own = &search->podspec->pod;
    model_access_modes_t modes = search->modes[index];
    if ((modes & MODEL_ACCESS_ONCE_POD) != 0)
        return "and its claim is ReadWriteOncePod";
    if (!runtime_pod_writes_volume(own, &own->volumes[index]) ||
        !runtime_pod_writes_volume(other, theirs))
        return NULL;
    const struct relation relation = relation_of(search, other);
    bool unshared = modes != 0 && (modes & MODEL_ACCESS_MANY) == 0;
    return relation.is_replaced || (relation.is_abandoned && unshared) ? "which is terminating"
                                                                       : NULL;
}

static bool has_conflict(struct search *search, const struct runtime_pod *other)
{
    const struct runtime_pod *own = &search->podspec->pod;
    for (size_t i = 0; i < own->volumes_count && !string_equal(own->id, other->id); i++)
        for (size_t k = 0; k < other->volumes_count; k++) {
            const char *why = is_same_data(&own->volumes[i], &other->volumes[k]) ||
                                      is_same_claim(search, i, other, &other->volumes[k])
                                  ? conflict_of(search, i, other, &other->volumes[k])
                                  : NULL;
            if (why == NULL)
                continue;
            error_set(search->error, ERROR_CONFLICT, "volume %s is in use by pod %s, %s",
                      own->volumes[i].name, other->name, why);
            return true;
        }
    return false;
}

static model_access_modes_t modes_of(const struct agent *agent, const char *namespace_name,
                                     const struct model_volume *volume)
{
    struct model_key key;
    if (volume->kind != MODEL_VOLUME_CLAIM ||
        !model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, namespace_name, volume->claim))
        return 0;
    return model_claim_modes(
        KUBE_OF(persistent_volume_claim, core_get(agent->core, MODEL_KEY_TEXT(&key))));
}

int writers_admit(struct agent *agent, const struct podspec *podspec, struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    struct search search = {.agent = agent, .podspec = podspec, .error = error};
    bool has_data = false, found = false;
    for (size_t i = 0; i < spec->volumes_count; i++) {
        enum model_volume_kind kind = spec->volumes[i].kind;
        has_data = has_data || kind == MODEL_VOLUME_CLAIM || kind == MODEL_VOLUME_HOST_PATH ||
                   kind == MODEL_VOLUME_REMOTE;
        search.modes[i] = modes_of(agent, spec->namespace_name, &spec->volumes[i]);
    }
    wire_arena_init(&search.arena, TAG_ARENA_BYTES_MAX);
    if (has_data && decode_tag(&search, &podspec->pod, &search.own))
        RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
            found = found || has_conflict(&search, pod);
    wire_arena_fini(&search.arena);
    return found ? -1 : 0;
}
