/* A PVC with a Deployment that uses it, and a StatefulSet with a PVC per replica, which users
 * create, change and delete during faults. Invariant 23: all pods of a PVC start on one node
 * despite any fault, and run there after convergence. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "sim_internal.h"
#include "spec/load.h"
#include "spec/volume.h"
#include "spec/workload.h"

#define CLAIM_KEY  "persistentvolumeclaims/default/v"
#define KEY        "deployments.apps/default/v"
#define PODS_COUNT 2
#define SET_KEY    "statefulsets.apps/default/w"
#define SET_CLAIM  "persistentvolumeclaims/default/v-w-" /* Followed by the ordinal. */
#define SET_MAX    3

static bool is_of(const struct wire_claim *claim, const char *key)
{
    return claim->workload_key.size_bytes == strlen(key) &&
           memcmp(claim->workload_key.data, key, strlen(key)) == 0;
}

bool claims_has(const struct wire_claim *claim)
{
    return is_of(claim, KEY) || is_of(claim, SET_KEY);
}

/* Returns the key of the PVC that the pod uses. */
static const char *claim_key(const struct wire_claim *claim, char text[static 64])
{
    if (is_of(claim, SET_KEY))
        (void)snprintf(text, 64, SET_CLAIM "%u", claim->slot.ordinal);
    else
        (void)snprintf(text, 64, "%s", CLAIM_KEY);
    return text;
}

static void request(struct sim *sim, struct sim_machine *machine, enum brain_verb verb,
                    const char *key, const char *text)
{
    struct spec_objects objects = {.count = 0};
    struct spec_issues issues;
    struct event event = {.kind = EVENT_REQUEST,
                          .request = {.id = ++sim->requests, .verb = verb, .key = key}};
    if (machine->brain == NULL)
        return;
    if (text != NULL) {
        ASSERT(spec_load(text, strlen(text), NULL, NULL, &objects, &issues) == 0);
        ASSERT(objects.count == 1);
        event.request.body = (struct bytes){(const uint8_t *)objects.items[0].canonical,
                                            objects.items[0].size_bytes};
    }
    sim_trace(sim, "user %s %s at m%u", text != NULL ? "applies" : "deletes", key, machine->index);
    machine_step(sim, machine, &event);
    if (text == NULL)
        return;
    spec_objects_fini(&objects);
    spec_issues_fini(&issues);
}

static void apply_claim(struct sim *sim, struct sim_machine *machine)
{
    request(sim, machine, BRAIN_APPLY, CLAIM_KEY,
            "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{\"name\":"
            "\"v\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{\"requests\":{"
            "\"storage\":\"1Gi\"}}}}");
}

static void apply_deployment(struct sim *sim, struct sim_machine *machine, uint32_t image)
{
    char text[512];
    (void)snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"v\"},"
        "\"spec\":{\"replicas\":%u,\"selector\":{\"matchLabels\":{\"app\":\"v\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"v\"}},\"spec\":{\"volumes\":[{\"name\":\"v\","
        "\"persistentVolumeClaim\":{\"claimName\":\"v\"}}],\"containers\":[{\"name\":\"c\","
        "\"image\":\"i:%u\"}]}}}}",
        (unsigned)PODS_COUNT, image);
    request(sim, machine, BRAIN_APPLY, KEY, text);
}

static void apply_set(struct sim *sim, struct sim_machine *machine, uint32_t replicas,
                      uint32_t image)
{
    char text[1024];
    (void)snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"w\"},"
        "\"spec\":{\"replicas\":%u,\"podManagementPolicy\":\"Parallel\",\"selector\":{"
        "\"matchLabels\":{\"app\":\"w\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\"}},"
        "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i:%u\"}]}},"
        "\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"v\"},\"spec\":{\"accessModes\":["
        "\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}]}}",
        replicas, image);
    request(sim, machine, BRAIN_APPLY, SET_KEY, text);
}

void claims_write(struct sim *sim, struct sim_machine *machine)
{
    uint64_t choice = prng_below(&sim->claim_prng, 12);
    if (choice == 0) /* It is then re-created with a new UID. */
        request(sim, machine, BRAIN_DELETE, CLAIM_KEY, NULL);
    if (choice < 4)
        apply_claim(sim, machine);
    if (choice < 8)
        apply_deployment(sim, machine, ++sim->claim_users_count);
}

/* Each replica must have a PVC, even if users delete PVCs or re-create the set. */
void claims_write_set(struct sim *sim, struct sim_machine *machine)
{
    uint64_t choice = prng_below(&sim->claim_prng, 12);
    if (choice == 0)
        request(sim, machine, BRAIN_DELETE, SET_CLAIM "0", NULL);
    if (choice == 1)
        request(sim, machine, BRAIN_DELETE, SET_KEY, NULL);
    if (choice < 6)
        apply_set(sim, machine, (uint32_t)prng_between(&sim->claim_prng, 1, SET_MAX),
                  ++sim->claim_users_count);
}

void claims_apply_all(struct sim *sim, struct sim_machine *machine)
{
    apply_claim(sim, machine);
    apply_deployment(sim, machine, 0);
    apply_set(sim, machine, SET_MAX, 0);
}

void claims_delete_all(struct sim *sim, struct sim_machine *machine)
{
    char key[64];
    request(sim, machine, BRAIN_DELETE, KEY, NULL);
    request(sim, machine, BRAIN_DELETE, SET_KEY, NULL);
    if (!sim_await_quiet(sim, "after the workloads with PVCs were deleted"))
        return;
    request(sim, machine, BRAIN_DELETE, CLAIM_KEY, NULL);
    for (uint32_t i = 0; i < SET_MAX; i++) {
        (void)snprintf(key, sizeof(key), SET_CLAIM "%u", i);
        request(sim, machine, BRAIN_DELETE, key, NULL);
    }
}

void claims_pod_started(struct sim *sim, const struct sim_machine *machine,
                        const struct wire_claim *claim)
{
    struct brain_object object;
    char key[64];
    if (!brain_object(machine->brain, claim_key(claim, key), &object)) {
        sim_break(sim, "invariant 23: m%u starts a pod whose PVC it does not know", machine->index);
        return;
    }
    for (size_t i = 0; i < sim->volumes_count; i++) {
        struct sim_volume *volume = &sim->volumes[i];
        if (memcmp(volume->claim_uid, object.uid, sizeof(object.uid)) != 0)
            continue;
        if (volume->node != machine->node)
            sim_break(
                sim,
                "invariant 23: m%u starts a pod whose PVC %02x%02x has its data on node %016llx",
                machine->index, object.uid[0], object.uid[1], (unsigned long long)volume->node);
        return;
    }
    MEM_GROW(sim->volumes, sim->volumes_count, sim->volumes_capacity);
    struct sim_volume *volume = &sim->volumes[sim->volumes_count++];
    (void)snprintf(volume->claim_key, sizeof(volume->claim_key), "%s", key);
    memcpy(volume->claim_uid, object.uid, sizeof(object.uid));
    volume->node = machine->node;
}

/* Counts the pods of one PVC. */
struct tally {
    const struct sim *sim;
    const char *claim_key;
    uint64_t node; /* The node that has the data. */
    uint32_t there, elsewhere, idle;
    /* The part of `elsewhere` that is with the data of an earlier PVC of this name. */
    uint32_t earlier;
};

static bool had_data(const struct sim *sim, const char *claim_key, uint64_t node)
{
    for (size_t i = 0; i < sim->volumes_count; i++)
        if (sim->volumes[i].node == node && strcmp(sim->volumes[i].claim_key, claim_key) == 0)
            return true;
    return false;
}

static bool note_pod(void *context, const struct wire_claim *claim)
{
    struct tally *tally = context;
    char key[64];
    if (!claims_has(claim) || strcmp(claim_key(claim, key), tally->claim_key) != 0)
        return true;
    tally->there += claim->node == tally->node;
    tally->elsewhere += claim->node != tally->node;
    tally->earlier += claim->node != tally->node && had_data(tally->sim, key, claim->node);
    tally->idle += !claim->ready;
    return true;
}

/* With `replaced`, pods may keep using the data of a deleted PVC of the same name. */
static bool is_settled(struct sim *sim, uint32_t observer, const char *key, uint32_t pods_count,
                       bool replaced, char *reason)
{
    struct brain *brain = sim->machines[observer].brain;
    struct brain_object claim, object;
    struct spec_binding binding = {.node = 0};
    struct tally tally = {.sim = sim, .claim_key = key};
    char binding_key[SPEC_KEY_TEXT_BYTES_MAX];
    bool made = brain_object(brain, key, &claim);
    bool bound = made && spec_binding_key(key, claim.uid, binding_key) &&
                 brain_object(brain, binding_key, &object) &&
                 spec_binding_read(object.body, &binding);
    bool lives = false; /* A node that lost its disk has a new ID. */
    tally.node = binding.node;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        lives = lives || (sim->machines[i].brain != NULL && sim->machines[i].node == binding.node);
    brain_each_claim(brain, note_pod, &tally);
    /* Lost disks may have destroyed the voter majority. */
    if (!bound && promises_broke_disks(sim))
        return true;
    if (bound && tally.idle == 0 && tally.there == (lives ? pods_count : 0))
        return true;
    /* Pods of an earlier PVC may keep running if the write that would replace them lost a
     * conflict. */
    if (made && (replaced || tally.elsewhere == tally.earlier) && tally.idle == 0 &&
        tally.there + tally.elsewhere == pods_count)
        return true;
    (void)snprintf(reason, SIM_REASON_BYTES,
                   "%s has %u pods on the node with its data, %u elsewhere and %u not Ready "
                   "according to m%u; it is %s",
                   key, tally.there, tally.elsewhere, tally.idle, observer,
                   !made    ? "missing"
                   : !bound ? "not bound"
                   : lives  ? "bound"
                            : "lost with a disk");
    return false;
}

static bool set_is_settled(struct sim *sim, uint32_t observer, char *reason)
{
    struct brain_object set;
    struct spec_workload spec;
    struct error error = ERROR_INIT;
    char key[64];
    bool settled = true;
    if (!brain_object(sim->machines[observer].brain, SET_KEY, &set))
        return true;
    ASSERT(spec_workload_decode(set.body, &spec, &error) == 0);
    for (uint32_t i = 0; i < spec.replicas && settled; i++) {
        (void)snprintf(key, sizeof(key), SET_CLAIM "%u", i);
        settled = is_settled(sim, observer, key, 1, true, reason);
    }
    spec_workload_fini(&spec);
    return settled;
}

bool claims_settled(struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct brain *brain = sim->machines[i].brain;
        struct brain_object object;
        if (brain == NULL)
            continue;
        /* Pods keep running with the data of a deleted PVC. */
        bool wanted = brain_object(brain, KEY, &object) && brain_object(brain, CLAIM_KEY, &object);
        if (wanted && !is_settled(sim, i, CLAIM_KEY, PODS_COUNT, false, reason))
            return false;
        if (!set_is_settled(sim, i, reason))
            return false;
    }
    return true;
}
