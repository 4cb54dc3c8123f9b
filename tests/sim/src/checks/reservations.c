/* Invariant 193: PVCs of an Immediate class are bound without a pod, and no two of them to the same
 * PersistentVolume. More PVCs than volumes are created, on both sides of a partition. */
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "model/object/volume.h"
#include "tests/sim/src/sim_internal.h"

#define RESERVATION_SEEDS 2
#define COMPETITORS_COUNT 5
#define STATIC_COUNT      3
#define LOOKS_COUNT       20
#define LOOK_MS           500

static void create_object(struct sim *sim, struct prng *prng, const char *key, const char *text)
{
    struct sim_node *node = &sim->nodes[prng_below(prng, sim->options.nodes)];
    if (node->core != NULL)
        request_to_core(sim, node,
                        &(struct user_write){.verb = CORE_APPLY, .key = key, .manifest = text});
}

static void create_static_volumes(struct sim *sim, struct prng *prng)
{
    char key[64], text[512];
    create_object(sim, prng, "storageclasses.storage.k8s.io//now",
                  "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: now}, "
                  "provisioner: kubernetes.io/no-provisioner}");
    for (unsigned i = 0; i < STATIC_COUNT; i++) {
        TEXT_FORMAT(key, "persistentvolumes//static-%u", i);
        TEXT_FORMAT(text,
                    "{apiVersion: v1, kind: PersistentVolume, metadata: {name: static-%u}, spec: "
                    "{storageClassName: now, accessModes: [ReadWriteOnce], capacity: {storage: "
                    "1Gi}, hostPath: {path: /data}}}",
                    i);
        create_object(sim, prng, key, text);
    }
}

static void create_competitors(struct sim *sim, struct prng *prng)
{
    char key[64], text[512];
    for (unsigned i = 0; i < COMPETITORS_COUNT; i++) {
        TEXT_FORMAT(key, "persistentvolumeclaims/default/rival-%u", i);
        TEXT_FORMAT(text,
                    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: rival-%u}, "
                    "spec: {storageClassName: now, accessModes: [ReadWriteOnce], resources: "
                    "{requests: {storage: 1Gi}}}}",
                    i);
        create_object(sim, prng, key, text);
    }
}

struct contention {
    struct sim *sim;
    char volumes[COMPETITORS_COUNT][MODEL_NAME_CHARS_MAX + 1];
    size_t pvcs_count, volumes_count, reserved_count;
};

static void note_competitor(struct contention *contention, const struct core *core,
                            const char *pvc_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], *volume = contention->volumes[contention->reserved_count];
    const struct store_object *object = core_get(core, pvc_key);
    if (object == NULL)
        return;
    contention->pvcs_count++;
    if (!model_reservation_key(pvc_key, object->uid, key) ||
        (object = core_get(core, key)) == NULL ||
        !model_binding_read_volume(KUBE_OF(volume_binding, object), volume))
        return;
    for (size_t i = 0; i < contention->reserved_count; i++)
        if (string_equal(contention->volumes[i], volume))
            sim_break(contention->sim, "invariant 193: %s is reserved for two PVCs", volume);
    contention->reserved_count++;
}

/* Returns true if every node sees as many reservations as are possible. */
static bool are_competitors_settled(struct sim *sim)
{
    bool settled = true;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct core *core = sim->nodes[i].core;
        struct contention contention = {.sim = sim};
        char key[64];
        if (core == NULL)
            continue;
        CORE_OBJECTS_FOREACH (object, core, "persistentvolumes//static-")
            contention.volumes_count++;
        for (unsigned competitor = 0; competitor < COMPETITORS_COUNT; competitor++) {
            TEXT_FORMAT(key, "persistentvolumeclaims/default/rival-%u", competitor);
            note_competitor(&contention, core, key);
        }
        settled = settled && (contention.reserved_count == contention.volumes_count ||
                              contention.reserved_count == contention.pvcs_count);
    }
    return settled;
}

void check_reservations(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, hash64_pair(sim->options.seed, 193));
    /* Skip the check if disks were lost, because the voters may lack a majority. */
    if (prng_below(&prng, RESERVATION_SEEDS) != 0 || durability_lost_disks(sim))
        return;
    create_static_volumes(sim, &prng);
    if (!sim_await_quiet(sim, "before PVCs compete for volumes"))
        return;
    sim->side[prng_below(&prng, sim->options.nodes)] = (uint32_t)prng_below(&prng, 2);
    create_competitors(sim, &prng);
    (void)sim_run_until(sim, sim->now_ms + prng_below(&prng, LOOKS_COUNT * LOOK_MS));
    fault_heal(sim);
    if (!sim_await_quiet(sim, "after PVCs competed for volumes"))
        return;
    for (int i = 0; i < LOOKS_COUNT; i++)
        if (are_competitors_settled(sim) || !sim_run_until(sim, sim->now_ms + LOOK_MS))
            return;
    sim_break(sim, "invariant 193: a PVC stays Pending although a volume is free");
}
