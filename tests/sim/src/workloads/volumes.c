/* A PVC with a Deployment that uses it, and a StatefulSet with a PVC per replica, which users
 * create, change and delete during faults. Invariant 23: all pods of a PVC start on one node
 * despite any fault, and run there after convergence. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/object/finalizers.h"
#include "model/object/volume.h"
#include "tests/sim/src/sim_internal.h"

#define PVC_KEY    "persistentvolumeclaims/default/v"
#define KEY        "deployments.apps/default/v"
#define PODS_COUNT 2
#define SET_KEY    "statefulsets.apps/default/w"
#define SET_PVC    "persistentvolumeclaims/default/v-w-" /* Key prefix; the pod ordinal follows. */
#define SET_MAX    3

static bool is_of(const struct wire_assignment *assignment, const char *key)
{
    return assignment->workload_key.size_bytes == strlen(key) &&
           memcmp(assignment->workload_key.data, key, strlen(key)) == 0;
}

bool volumes_has(const struct wire_assignment *assignment)
{
    return is_of(assignment, KEY) || is_of(assignment, SET_KEY);
}

/* Returns the key of the PVC that the pod uses. */
static const char *pvc_key(const struct wire_assignment *assignment, char text[static 64])
{
    if (is_of(assignment, SET_KEY))
        snprintf(text, 64, SET_PVC "%u", assignment->slot.ordinal);
    else
        snprintf(text, 64, "%s", PVC_KEY);
    return text;
}

/* Applies `text`, or deletes the object if it is NULL. */
static void request(struct sim *sim, struct sim_node *node, const char *key, const char *text)
{
    if (node->core == NULL) {
        sim->requests++;
        return;
    }
    sim_trace(sim, "user %s %s at m%u", text != NULL ? "applies" : "deletes", key, node->index);
    const struct user_write write = {
        .verb = text != NULL ? CORE_APPLY : CORE_DELETE, .key = key, .manifest = text};
    /* After the faults, the purpose is to create duplicates, which coordinators would prevent. */
    if (sim->quiet)
        request_to_core(sim, node, &write);
    else
        request_to_api(sim, node, &write);
}

static void apply_pvc(struct sim *sim, struct sim_node *node)
{
    request(sim, node, PVC_KEY,
            "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{\"name\":"
            "\"v\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{\"requests\":{"
            "\"storage\":\"1Gi\"}}}}");
}

static void apply_deployment(struct sim *sim, struct sim_node *node, uint32_t image)
{
    char text[512];
    TEXT_FORMAT(
        text,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"v\"},"
        "\"spec\":{\"replicas\":%u,\"selector\":{\"matchLabels\":{\"app\":\"v\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"v\"}},\"spec\":{\"volumes\":[{\"name\":\"v\","
        "\"persistentVolumeClaim\":{\"claimName\":\"v\"}}],\"containers\":[{\"name\":\"c\","
        "\"image\":\"i:%u\"}]}}}}",
        (unsigned)PODS_COUNT, image);
    request(sim, node, KEY, text);
}

static void apply_set(struct sim *sim, struct sim_node *node, uint32_t replicas, uint32_t image)
{
    char text[1024];
    TEXT_FORMAT(
        text,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"w\"},"
        "\"spec\":{\"replicas\":%u,\"podManagementPolicy\":\"Parallel\",\"selector\":{"
        "\"matchLabels\":{\"app\":\"w\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\"}},"
        "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:%u\"}]}},"
        "\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"v\"},\"spec\":{\"accessModes\":["
        "\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}]}}",
        replicas, image);
    request(sim, node, SET_KEY, text);
}

void volumes_write(struct sim *sim, struct sim_node *node)
{
    uint64_t choice = prng_below(&sim->volume_prng, 12);
    if (choice == 0) /* Delete the PVC, so that it is recreated with a new UID. */
        request(sim, node, PVC_KEY, NULL);
    if (choice < 4)
        apply_pvc(sim, node);
    if (choice < 8)
        apply_deployment(sim, node, ++sim->pvc_users_count);
}

/* Randomly changes the StatefulSet, or deletes it or a PVC. Each replica must still get a PVC. */
void volumes_write_set(struct sim *sim, struct sim_node *node)
{
    uint64_t choice = prng_below(&sim->volume_prng, 12);
    if (choice == 0)
        request(sim, node, SET_PVC "0", NULL);
    if (choice == 1)
        request(sim, node, SET_KEY, NULL);
    if (choice < 6)
        apply_set(sim, node, (uint32_t)prng_between(&sim->volume_prng, 1, SET_MAX),
                  ++sim->pvc_users_count);
}

void volumes_apply_all(struct sim *sim, struct sim_node *node)
{
    apply_pvc(sim, node);
    apply_deployment(sim, node, 0);
    apply_set(sim, node, SET_MAX, 0);
}

void volumes_delete_all(struct sim *sim, struct sim_node *node)
{
    char key[64];
    request(sim, node, KEY, NULL);
    request(sim, node, SET_KEY, NULL);
    if (!sim_await_quiet(sim, "after the workloads with PVCs were deleted"))
        return;
    request(sim, node, PVC_KEY, NULL);
    for (uint32_t i = 0; i < SET_MAX; i++) {
        TEXT_FORMAT(key, SET_PVC "%u", i);
        request(sim, node, key, NULL);
    }
}

void volumes_pod_started(struct sim *sim, const struct sim_node *node,
                         const struct wire_assignment *assignment)
{
    char key[64];
    const struct store_object *object = core_get(node->core, pvc_key(assignment, key));
    if (object == NULL) {
        sim_break(sim, "invariant 23: m%u starts a pod whose PVC it does not know", node->index);
        return;
    }
    for (size_t i = 0; i < sim->volumes_count; i++) {
        struct sim_volume *volume = &sim->volumes[i];
        if (memcmp(volume->pvc_uid, object->uid, sizeof(object->uid)) != 0)
            continue;
        if (volume->node_id != node->node_id)
            sim_break(
                sim,
                "invariant 23: m%u starts a pod whose PVC %02x%02x has its data on node %016llx",
                node->index, object->uid[0], object->uid[1], (unsigned long long)volume->node_id);
        return;
    }
    MEM_GROW(sim->volumes, sim->volumes_count, sim->volumes_capacity);
    struct sim_volume *volume = &sim->volumes[sim->volumes_count++];
    TEXT_COPY(volume->pvc_key, key);
    memcpy(volume->pvc_uid, object->uid, sizeof(object->uid));
    volume->node_id = node->node_id;
}

/* Counts the pods of one PVC. */
struct tally {
    const struct sim *sim;
    const char *pvc_key;
    uint64_t node; /* The node that has the data. */
    uint32_t there, elsewhere, idle;
    /* Number of the pods in `elsewhere` whose node held an earlier PVC with this name. */
    uint32_t earlier;
};

static bool had_data(const struct sim *sim, const char *pvc_key, uint64_t node)
{
    for (size_t i = 0; i < sim->volumes_count; i++)
        if (sim->volumes[i].node_id == node && string_equal(sim->volumes[i].pvc_key, pvc_key))
            return true;
    return false;
}

static void note_pod(struct tally *tally, const struct wire_assignment *assignment)
{
    char key[64];
    if (!volumes_has(assignment) || !string_equal(pvc_key(assignment, key), tally->pvc_key))
        return;
    tally->there += assignment->node == tally->node;
    tally->elsewhere += assignment->node != tally->node;
    tally->earlier +=
        assignment->node != tally->node && had_data(tally->sim, key, assignment->node);
    tally->idle += !assignment->ready;
}

/* Returns true if the PVC's pods run on the node that has its data. If `replaced` is set, also
 * accepts pods that still use a deleted PVC of the same name. */
static bool is_settled(struct sim *sim, uint32_t observer, const char *key, uint32_t pods_count,
                       bool replaced, char *reason)
{
    struct core *core = sim->nodes[observer].core;
    const struct store_object *object = NULL;
    struct model_binding binding = {.node = 0};
    struct tally tally = {.sim = sim, .pvc_key = key};
    char binding_key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *assignment = core_get(core, key);
    bool exists = assignment != NULL;
    bool bound = exists && model_binding_key(key, assignment->uid, binding_key) &&
                 (object = core_get(core, binding_key)) != NULL &&
                 MODEL_BINDING_OF(object, &binding);
    bool node_alive = false; /* False if the bound node lost its disk, and with it its ID. */
    tally.node = binding.node;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_alive =
            node_alive || (sim->nodes[i].core != NULL && sim->nodes[i].node_id == binding.node);
    STORE_ASSIGNMENTS_FOREACH (each, core_store(core))
        note_pod(&tally, each);
    /* Accept an unbound PVC if disks were lost, because the voters may lack a majority. */
    if (!bound && durability_lost_disks(sim))
        return true;
    if (bound && tally.idle == 0 && tally.there == (node_alive ? pods_count : 0))
        return true;
    /* Accept pods that still run for an earlier PVC of this name: the write that would have
     * replaced them may have lost a conflict. */
    if (exists && (replaced || tally.elsewhere == tally.earlier) && tally.idle == 0 &&
        tally.there + tally.elsewhere == pods_count)
        return true;
    snprintf(reason, SIM_REASON_BYTES,
             "%s has %u pods on the node with its data, %u elsewhere and %u not Ready "
             "according to m%u; it is %s",
             key, tally.there, tally.elsewhere, tally.idle, observer,
             !exists      ? "missing"
             : !bound     ? "not bound"
             : node_alive ? "bound"
                          : "lost with a disk");
    return false;
}

static bool is_being_deleted(const struct core *core, const char *key)
{
    const struct store_object *object = core_get(core, key);
    return object != NULL && model_deletion_of(object->body).marked;
}

static bool set_is_settled(struct sim *sim, uint32_t observer, char *reason)
{
    struct model_workload spec;
    struct error error = ERROR_INIT;
    char key[64];
    bool settled = true;
    const struct store_object *set = core_get(sim->nodes[observer].core, SET_KEY);
    if (set == NULL)
        return true;
    ASSERT(model_workload_decode(set->body, &spec, &error) == 0);
    for (uint32_t i = 0; i < spec.replicas && settled; i++) {
        TEXT_FORMAT(key, SET_PVC "%u", i);
        /* The Deployment cannot replace its pods while its PVC is being deleted. Once their
         * template has left the history, they protect every deleted PVC on their node
         * (pvc_protection.c). */
        const struct core *core = sim->nodes[observer].core;
        settled = (is_being_deleted(core, key) && is_being_deleted(core, PVC_KEY)) ||
                  is_settled(sim, observer, key, 1, true, reason);
    }
    model_workload_fini(&spec);
    return settled;
}

bool volumes_settled(struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct core *core = sim->nodes[i].core;
        if (core == NULL)
            continue;
        /* Skip the check if the PVC was deleted, because it then gets no new pods. */
        const struct store_object *object = core_get(core, KEY);
        bool wanted = object != NULL && (object = core_get(core, PVC_KEY)) != NULL &&
                      !model_deletion_of(object->body).marked;
        if (wanted && !is_settled(sim, i, PVC_KEY, PODS_COUNT, false, reason))
            return false;
        if (!set_is_settled(sim, i, reason))
            return false;
    }
    return true;
}
