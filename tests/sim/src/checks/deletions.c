/* Invariant 50: an object disappears only if a client deleted its UID, its owner, or the Namespace
 * in which it was created. Clients create, edit, finalize and delete the same few names on both
 * sides of a partition, each with the knowledge of its own node. */
#include <string.h>

#include "base/hash.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "tests/sim/src/sim_internal.h"

#define SEEDS_CHECKED 2 /* The check takes a minute of virtual time. */
#define ROUNDS_COUNT  2
#define STEPS_COUNT   40 /* Per round. */
#define STEP_MS_MAX   600
#define COLLECT_MS    11000
#define NONE          SIZE_MAX

enum name { NAMESPACE, PVC, OWNER, DEPENDENT, NAMES_COUNT };
static const char *const keys[NAMES_COUNT] = {
    [NAMESPACE] = "namespaces//lab",
    [PVC] = "persistentvolumeclaims/lab/data",
    [OWNER] = "configmaps/lab/owner",
    [DEPENDENT] = "configmaps/lab/dependent",
};

/* One UID. The indexes refer to earlier entries, or are NONE. */
struct creation {
    enum name name;
    uint8_t uid[16];
    size_t namespace_index, owner_index;
    bool deleted;   /* A client has deleted it. */
    bool discarded; /* A client has deleted a concurrent creation to which it had lost. */
};

struct clients {
    struct sim *sim;
    struct prng prng;
    struct creation creations[ROUNDS_COUNT * STEPS_COUNT];
    size_t count;
};

static size_t find(const struct clients *clients, const uint8_t uid[static 16])
{
    for (size_t i = 0; i < clients->count; i++)
        if (memcmp(clients->creations[i].uid, uid, 16) == 0)
            return i;
    return NONE;
}

/* Returns the node's current object with this name, or NONE if it has none or is deleting it. */
static size_t find_usable(const struct clients *clients, const struct sim_node *node,
                          enum name name)
{
    const struct store_object *object = core_get(node->core, keys[name]);
    return object != NULL && !model_deletion_of(object->body).marked ? find(clients, object->uid)
                                                                     : NONE;
}

/* ---- Clients */

/* Writes a new label, and up to `finalizers_max` finalizers. */
static void put(struct clients *clients, struct sim_node *node, const struct creation *creation,
                uint64_t finalizers_max)
{
    static const char *const finalizers[] = {"", ",\"finalizers\":[\"a.example/a\"]",
                                             ",\"finalizers\":[\"a.example/a\",\"a.example/b\"]"};
    struct buf body = BUF_INIT;
    char uid[MODEL_UID_TEXT_BYTES];
    buf_printf(&body, "{\"metadata\":{\"namespace\":\"lab\",\"labels\":{\"write\":\"%llu\"}%s",
               (unsigned long long)clients->sim->requests,
               finalizers[prng_below(&clients->prng, finalizers_max + 1)]);
    if (creation->owner_index != NONE)
        buf_printf(&body,
                   ",\"ownerReferences\":[{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\","
                   "\"name\":\"owner\",\"uid\":\"%s\"}]",
                   model_uid_format(clients->creations[creation->owner_index].uid, uid));
    buf_printf(&body, "}}");
    sim_trace(clients->sim, "user applies %s at m%u", keys[creation->name], node->index);
    request_send(clients->sim, node,
                 (struct core_request){.verb = CORE_APPLY,
                                       .key = keys[creation->name],
                                       .body = {body.data, body.size_bytes}});
    buf_fini(&body);
}

static void create(struct clients *clients, struct sim_node *node, enum name name)
{
    struct creation creation = {
        .name = name,
        .namespace_index = name != NAMESPACE ? find_usable(clients, node, NAMESPACE) : NONE,
        .owner_index = name == DEPENDENT ? find_usable(clients, node, OWNER) : NONE,
    };
    if (name != NAMESPACE && creation.namespace_index == NONE)
        return; /* The API would reject the request. */
    put(clients, node, &creation, prng_below(&clients->prng, 2) * 2);
    const struct store_object *object = core_get(node->core, keys[name]);
    if (object == NULL)
        return;
    memcpy(creation.uid, object->uid, sizeof(creation.uid));
    clients->creations[clients->count++] = creation;
}

static bool note_duplicate(void *context, const struct store_object *version, bool lost)
{
    struct clients *clients = context;
    clients->creations[find(clients, version->uid)].discarded = true;
    return true;
}

static void act(struct clients *clients, struct sim_node *node)
{
    uint64_t choice = prng_below(&clients->prng, NAMES_COUNT + 1);
    enum name name = choice < NAMES_COUNT ? (enum name)choice : NAMESPACE;
    const struct store_object *object = core_get(node->core, keys[name]);
    if (object == NULL) {
        create(clients, node, name);
        return;
    }
    struct creation *creation = &clients->creations[find(clients, object->uid)];
    if (model_deletion_of(object->body).marked) {
        put(clients, node, creation, prng_below(&clients->prng, 2));
    } else if (prng_below(&clients->prng, 2) == 0) {
        put(clients, node, creation, 1);
    } else {
        sim_trace(clients->sim, "user deletes %s at m%u", keys[name], node->index);
        creation->deleted = true;
        core_each_version(node->core, keys[name], note_duplicate, clients);
        /* Not through the API, where the request could wait and then delete another UID. */
        request_send(clients->sim, node,
                     (struct core_request){.verb = CORE_DELETE, .key = keys[name]});
    }
}

/* Isolates a node after the first steps. It gets few requests, so it falls behind. */
static void run_round(struct clients *clients)
{
    struct sim *sim = clients->sim;
    uint32_t isolated = (uint32_t)prng_below(&clients->prng, sim->options.nodes);
    for (uint32_t step = 0; step < STEPS_COUNT && !sim->result->broken; step++) {
        bool is_late = step >= STEPS_COUNT * 3 / 4 && prng_below(&clients->prng, 4) != 0;
        struct sim_node *node = is_late ? &sim->nodes[isolated] : users_pick(sim);
        sim->side[isolated] = step >= STEPS_COUNT / 5;
        if (node != NULL && node->core != NULL)
            act(clients, node);
        (void)sim_run_until(sim, sim->now_ms + prng_below(&clients->prng, STEP_MS_MAX));
    }
    fault_heal(sim);
}

/* ---- The invariant */

static bool may_be_deleted(const struct clients *clients, size_t index)
{
    for (; index != NONE; index = clients->creations[index].owner_index) {
        const struct creation *creation = &clients->creations[index];
        size_t namespace = creation->namespace_index;
        if (creation->deleted || (namespace != NONE && (clients->creations[namespace].deleted ||
                                                        clients->creations[namespace].discarded)))
            return true;
    }
    return false;
}

struct search {
    const uint8_t *uid;
    bool found;
};

static bool find_version(void *context, const struct store_object *version, bool lost)
{
    struct search *search = context;
    search->found = memcmp(version->uid, search->uid, 16) == 0;
    return !search->found;
}

static void check(const struct clients *clients, const struct sim_node *node, size_t index)
{
    const struct creation *creation = &clients->creations[index];
    const char *key = keys[creation->name], *problem = NULL;
    struct search search = {.uid = creation->uid};
    const struct store_object *object = core_get(node->core, key);
    bool is_current = object != NULL && memcmp(object->uid, creation->uid, 16) == 0;
    core_each_version(node->core, key, find_version, &search);
    /* A PVC's volume is deleted only if `core_is_deleted` is true. */
    bool is_lost = creation->discarded ? core_is_deleted(node->core, key, creation->uid)
                                       : !is_current && !search.found;
    if (is_lost && !may_be_deleted(clients, index))
        problem = "is gone, although no client deleted it";
    if (creation->deleted && is_current && !model_deletion_of(object->body).marked)
        problem = "has survived its deletion";
    if (problem != NULL)
        sim_break(clients->sim, "invariant 50: %s with UID %02x%02x %s", key, creation->uid[0],
                  creation->uid[1], problem);
}

void check_deletions(struct sim *sim)
{
    struct clients clients = {.sim = sim};
    prng_seed(&clients.prng, hash64_pair(sim->options.seed, 50));
    if (prng_below(&clients.prng, SEEDS_CHECKED) != 0 || sim->options.nodes < 2 ||
        !sim_await_quiet(sim, "before deletions"))
        return;
    for (int round = 0; round < ROUNDS_COUNT && !sim->result->broken; round++) {
        run_round(&clients);
        /* A node waits for its turn before it collects garbage or restores a mark. */
        if (!sim_await_quiet(sim, "after deletions in a partition") ||
            !sim_run_until(sim, sim->now_ms + COLLECT_MS) ||
            !sim_await_quiet(sim, "after garbage collection"))
            return;
        const struct sim_node *node = users_pick(sim);
        for (size_t i = 0; i < clients.count && node != NULL && !sim->result->broken; i++)
            check(&clients, node, i);
    }
}
