/* The `absences` scenario statement. In each round, one node is away while objects are deleted,
 * tombstones overflow, weeks pass, and the other nodes are replaced.
 *
 * Invariant 30: a deleted object never reappears, and vanishes from the returning node.
 * Invariant 31: a replacement node learns of the same deletions.
 * Invariant 32: an object that was never deleted ends up on every node. */
#include "tests/sim/src/scenario/absences.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "shoal/set_aside.h"

#define KEY_BYTES      48
#define WEEK_MS        (UINT64_C(7) * 24 * 3600 * 1000)
#define CONVERGE_MS    120000
#define WRITE_TRIES    300
#define TOMBSTONES_MAX 8 /* Limit for young tombstones, and separately for old ones. */

struct tracked {
    char key[KEY_BYTES];
    uint8_t uid[16];
    bool is_deleted;  /* All running nodes know of the deletion. */
    bool is_deleting; /* A user requested its deletion. */
};

struct sim_absences {
    struct tracked *objects;
    size_t count, capacity;
    uint32_t away;      /* This round's absent node, or `SIM_NO_NODE`. */
    uint32_t seed;      /* The seed node, through which starting agents join. */
    bool were_replaced; /* Nodes were replaced in this round. */
};

static uint64_t draw(struct sim *sim, uint64_t count)
{
    return prng_below(&sim->fault_prng, count);
}

/* Returns a random node that is neither the absent node nor `but`. */
static struct sim_node *draw_present(struct sim *sim, uint32_t but)
{
    for (;;) {
        uint32_t index = (uint32_t)draw(sim, sim->options.nodes);
        if (index != sim->absences->away && index != but)
            return &sim->nodes[index];
    }
}

static bool shows(const struct sim_node *node, const char *key)
{
    return core_get(node->core, key) != NULL;
}

/* ---- Hooks */

void absences_configure(const struct sim *sim, const struct sim_node *node,
                        struct core_config *config)
{
    if (sim->absences == NULL)
        return;
    config->tombstones_max = TOMBSTONES_MAX;
    config->joining = node->index != sim->absences->seed;
    config->seeds_count = config->joining;
    config->seeds[0] = sim_address(sim->absences->seed);
}

void absences_check_object(struct sim *sim, const struct sim_node *node, const char *key)
{
    const struct sim_absences *absences = sim->absences;
    if (absences == NULL || node->index == absences->away || !shows(node, key))
        return;
    for (size_t i = 0; i < absences->count; i++)
        if (absences->objects[i].is_deleted && string_equal(absences->objects[i].key, key))
            sim_break(sim, "invariant %d: deleted object %s reappeared on m%u",
                      absences->were_replaced ? 31 : 30, key, node->index);
}

/* ---- Users */

/* Retries the write until the node accepts it. An empty body deletes. */
static void write_object(struct sim *sim, struct sim_node *node, const char *key, const char *body)
{
    bool deletes = body[0] == '\0';
    /* As in safe mode, because the rounds lose most voters. */
    const struct core_request deletion = {.verb = CORE_DELETE,
                                          .key = key,
                                          .commit = CORE_COMMIT_COORDINATED,
                                          .allows_minority = true};
    for (uint32_t i = 0; i < WRITE_TRIES && !sim->result->broken; i++) {
        if (deletes)
            request_send(sim, node, deletion);
        else
            request_write(sim, node, CORE_APPLY, key, body);
        if (!requests_await(sim) || shows(node, key) != deletes)
            return;
        (void)sim_run_until(sim, sim->now_ms + 100);
    }
    sim_break(sim, "invariant 32: m%u does not accept a write of %s", node->index, key);
}

static size_t create(struct sim *sim, struct sim_node *node, bool is_workload)
{
    struct sim_absences *absences = sim->absences;
    char body[512];
    size_t number = absences->count;
    MEM_GROW(absences->objects, absences->count, absences->capacity);
    struct tracked *tracked = &absences->objects[absences->count++];
    *tracked = (struct tracked){.is_deleted = false};
    TEXT_FORMAT(tracked->key, "%s/default/a%zu", is_workload ? "deployments.apps" : "configmaps",
                number);
    if (is_workload)
        TEXT_FORMAT(body,
                    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a%zu}, spec: "
                    "{replicas: 3, selector: {matchLabels: {a: b}}, template: {metadata: "
                    "{labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}",
                    number);
    else
        TEXT_FORMAT(body, "{apiVersion: v1, kind: ConfigMap, metadata: {name: a%zu}}", number);
    write_object(sim, node, tracked->key, body);
    const struct store_object *object = core_get(node->core, tracked->key);
    if (object != NULL)
        memcpy(tracked->uid, object->uid, sizeof(tracked->uid));
    return number;
}

static void delete_object(struct sim *sim, struct sim_node *node, size_t number)
{
    sim->absences->objects[number].is_deleting = true;
    write_object(sim, node, sim->absences->objects[number].key, "");
}

static void churn(struct sim *sim, uint64_t count)
{
    for (uint64_t i = 0; i < count && !sim->result->broken; i++) {
        struct sim_node *node = draw_present(sim, SIM_NO_NODE);
        delete_object(sim, node, create(sim, node, false));
        (void)sim_run_until(sim, sim->now_ms + draw(sim, 20));
    }
}

/* ---- Waiting */

static bool have_converged(const struct sim *sim, bool with_archives)
{
    const struct core *first = NULL;
    struct core_stats ours, theirs;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct core *core = sim->nodes[i].core;
        if (core == NULL)
            continue;
        first = first != NULL ? first : core;
        core_stats(first, &ours);
        core_stats(core, &theirs);
        if (!core_synced(core) || ours.digest_root != theirs.digest_root ||
            (with_archives && core_archive_hash(first) != core_archive_hash(core)))
            return false;
    }
    return true;
}

/* Waits for the nodes to converge. Differing archives alone are not a violation. */
static void converge(struct sim *sim, int invariant)
{
    uint64_t until_ms = sim->now_ms + CONVERGE_MS;
    while (sim_run_until(sim, sim->now_ms + 500) && sim->now_ms < until_ms)
        if (have_converged(sim, true))
            break;
    if (!sim->result->broken && !have_converged(sim, false))
        sim_break(sim, "invariant %d: the nodes do not converge", invariant);
    (void)sim_run_until(sim, sim->now_ms + 100); /* Let the disks commit. */
    for (size_t i = 0; i < sim->absences->count; i++)
        sim->absences->objects[i].is_deleted = sim->absences->objects[i].is_deleting;
}

/* ---- Faults */

static void power_on(struct sim *sim, struct sim_node *node)
{
    node->powered = true;
    node_boot(sim, node);
}

/* Powers off the node. Half of the time, the node first makes a write that no other node
 * receives. */
static void go_away(struct sim *sim, struct sim_node *node)
{
    if (draw(sim, 2) == 0) {
        sim->side[node->index] = 1;
        (void)create(sim, node, false);
        (void)sim_run_until(sim, sim->now_ms + 100);
    }
    node_power_off(sim, node);
    fault_heal(sim);
    sim->absences->away = node->index;
}

static void let_weeks_pass(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        node_power_off(sim, &sim->nodes[i]);
    (void)sim_run_until(sim, sim->now_ms + (1 + draw(sim, 8)) * WEEK_MS);
    sim->absences->seed = draw_present(sim, SIM_NO_NODE)->index;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (i != sim->absences->away)
            power_on(sim, &sim->nodes[i]);
    converge(sim, 30);
}

static void replace(struct sim *sim, struct sim_node *node)
{
    const struct sim_node *seed = draw_present(sim, node->index);
    sim->absences->seed = seed->index;
    sim->absences->were_replaced = true;
    node_power_off(sim, node);
    node_lose_disk(sim, node);
    node->node_id = prng_next(&sim->fault_prng) | 1;
    power_on(sim, node);
    converge(sim, 31);
    for (size_t i = 0; i < sim->absences->count && !sim->result->broken; i++) {
        const struct tracked *tracked = &sim->absences->objects[i];
        if (core_is_deleted(seed->core, tracked->key, tracked->uid) &&
            !core_is_deleted(node->core, tracked->key, tracked->uid))
            sim_break(sim, "invariant 31: the new m%u lacks the tombstone of %s", node->index,
                      tracked->key);
    }
}

/* ---- One round */

static void check_node(struct sim *sim, struct sim_node *node)
{
    for (size_t i = 0; i < sim->absences->count && !sim->result->broken; i++) {
        const struct tracked *tracked = &sim->absences->objects[i];
        if (shows(node, tracked->key) == tracked->is_deleted)
            sim_break(sim, "invariant %d: m%u %s %s", tracked->is_deleted ? 30 : 32, node->index,
                      tracked->is_deleted ? "still shows the deleted" : "has lost", tracked->key);
    }
    if (sim_pods_first(node) != NULL)
        sim_break(sim, "invariant 30: m%u runs a pod of a deleted Deployment", node->index);
}

static void play_round(struct sim *sim)
{
    struct sim_absences *absences = sim->absences;
    struct sim_node *away = draw_present(sim, SIM_NO_NODE);
    size_t workload = create(sim, away, true);
    for (uint32_t i = 0; i < 6; i++)
        (void)create(sim, draw_present(sim, SIM_NO_NODE), false);
    converge(sim, 32);
    size_t shared_count = absences->count;
    go_away(sim, away);
    for (size_t i = 0; i < shared_count; i++)
        if (!absences->objects[i].is_deleting && (i == workload || draw(sim, 3) == 0))
            delete_object(sim, draw_present(sim, SIM_NO_NODE), i);
    churn(sim, draw(sim, 5 * TOMBSTONES_MAX));
    converge(sim, 30);
    let_weeks_pass(sim);
    churn(sim, 1 + draw(sim, TOMBSTONES_MAX));
    converge(sim, 30);
    bool replaces = draw(sim, 2) == 0;
    for (uint32_t i = 0; i < sim->options.nodes && replaces && !sim->result->broken; i++)
        if (i != away->index)
            replace(sim, &sim->nodes[i]);
    absences->seed = draw_present(sim, SIM_NO_NODE)->index;
    power_on(sim, away);
    converge(sim, 30);
    (void)sim_run_until(sim, sim->now_ms + 10000); /* Let pods stop. */
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        check_node(sim, &sim->nodes[i]);
    absences->away = SIM_NO_NODE;
    absences->were_replaced = false;
}

void absences_run(struct sim *sim, uint64_t rounds_count)
{
    struct sim_absences absences = {.away = SIM_NO_NODE};
    sim->absences = &absences;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        node_power_off(sim, &sim->nodes[i]);
        power_on(sim, &sim->nodes[i]);
    }
    converge(sim, 32);
    for (uint64_t i = 0; i < rounds_count && !sim->result->broken; i++)
        play_round(sim);
    sim->absences = NULL;
    mem_free(absences.objects);
}
