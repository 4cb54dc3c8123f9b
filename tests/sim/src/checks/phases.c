/* Invariant 182: a client never sees the phase of a pod go back, or leave Succeeded or Failed. An
 * informer follows all pods on one node, and remembers their phases by UID, also after they were
 * deleted. docs/adr/0182 explains the exceptions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "tests/sim/src/workloads/informer.h"

#define TICK_MS 200
/* The mean number of ticks between lists. */
#define LIST_TICKS 150
/* The nodes have joined by this tick, and the faults have not begun. */
#define WRITE_TICK 15

struct sim_phases {
    struct prng prng;
    struct informer informer;
    uint32_t ticks_count;
    json_t *seen;   /* The last phase of each UID. */
    json_t *exempt; /* The UIDs of pods whose nodes have lost writes. */
    /* The node's index for each UID whose phase has changed since that node last had all its
     * writes on disk. Such a pod may have no container left when the agent is killed. */
    json_t *unsaved;
};

/* Returns -1 for a phase that no pod may have. */
static int rank_of(const char *phase)
{
    static const struct {
        const char *phase;
        int rank;
    } ranks[] = {{"Pending", 0}, {"Running", 1}, {"Succeeded", 2}, {"Failed", 2}};
    for (size_t i = 0; i < ARRAY_LENGTH(ranks); i++)
        if (string_equal(phase, ranks[i].phase))
            return ranks[i].rank;
    return -1;
}

/* A pod that no node has taken yet is lost with whichever node holds its permit. */
static bool may_be_lost(const struct sim *sim, const json_t *pod)
{
    const char *name = field_text(pod, "spec.nodeName");
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].was_lost && (name[0] == '\0' || strtoul(name + 1, NULL, 10) == i))
            return true;
    return false;
}

static bool may_follow(const struct sim *sim, const char *before, const json_t *pod)
{
    const char *phase = field_text(pod, "status.phase");
    /* The majority has given up on a node that went on to finish the pod. */
    const bool is_overruled = string_equal(phase, "Failed") &&
                              string_equal(field_text(pod, "status.reason"), "NodeLost") &&
                              may_be_lost(sim, pod);
    return rank_of(phase) > rank_of(before) ||
           (rank_of(phase) >= 0 && string_equal(phase, before)) || is_overruled;
}

static void see(struct sim *sim, const char *how, const json_t *pod)
{
    struct sim_phases *phases = sim->phases;
    const char *uid = field_text(pod, "metadata.uid"), *phase = field_text(pod, "status.phase");
    const char *known = field_text(phases->seen, uid);
    if (!string_equal(phase, known))
        sim_trace(sim, "phases sees %s (%.4s) on \"%s\" as %s: %s %s",
                  field_text(pod, "metadata.name"), uid, field_text(pod, "spec.nodeName"), phase,
                  field_text(pod, "status.reason"), field_text(pod, "status.message"));
    if (json_object_get(phases->exempt, uid) == NULL && !may_follow(sim, known, pod))
        sim_break(sim, "invariant 182: %s from m%u shows pod %s as \"%s\" after \"%s\"", how,
                  phases->informer.node->index, field_text(pod, "metadata.name"), phase, known);
    const char *name = field_text(pod, "spec.nodeName");
    if (!string_equal(phase, known) && name[0] != '\0')
        json_object_set_new(phases->unsaved, uid, json_integer(strtol(name + 1, NULL, 10)));
    json_object_set_new(phases->seen, uid, json_string(phase));
}

static bool has_unsaved_writes(const struct sim_node *node)
{
    return node->persisted_sequence < node->requested_sequence;
}

static void forget_saved(struct sim *sim)
{
    const char *uid = NULL;
    json_t *index = NULL;
    void *next = NULL;
    json_object_foreach_safe(sim->phases->unsaved, next, uid, index)
    {
        const json_int_t at = json_integer_value(index);
        if (at >= sim->options.nodes || !has_unsaved_writes(&sim->nodes[at]))
            json_object_del(sim->phases->unsaved, uid);
    }
}

static void see_event(struct informer *informer, const struct informer_event *event)
{
    see(informer->sim, event->type, event->object);
}

static void schedule_tick(struct sim *sim)
{
    sim_schedule(sim, &(struct sim_event){.kind = SIM_PHASES, .at_ms = sim->now_ms + TICK_MS});
}

/* No other workload has a standalone Pod that moves when its node fails. It is deleted after the
 * faults, because the checks that follow expect no load that could be rebalanced. */
static void tend_moving_pod(struct sim *sim, struct sim_node *node)
{
    static const char key[] = "pods/default/moving";
    const uint32_t tick = ++sim->phases->ticks_count;
    if (tick == WRITE_TICK)
        request_write(sim, node, CORE_APPLY, key,
                      "{apiVersion: v1, kind: Pod, metadata: {name: moving}, spec: {containers: "
                      "[{name: c, image: 'i:0'}]}}");
    else if (sim->quiet && tick % WRITE_TICK == 0 && node->core != NULL &&
             core_get(node->core, key) != NULL)
        request_delete(sim, node, key);
}

void phases_tick(struct sim *sim)
{
    struct sim_phases *phases = sim->phases;
    const char *name = NULL;
    json_t *pod = NULL;
    if (phases == NULL)
        return;
    struct informer *informer = &phases->informer;
    if (!sim->quiet && prng_below(&phases->prng, LIST_TICKS) == 0)
        informer_reset(informer);
    if (sim->options.run_once)
        tend_moving_pod(sim, informer->node);
    const bool is_listing = informer->objects == NULL;
    informer_poll(informer);
    json_object_foreach(is_listing ? informer->objects : NULL, name, pod)
    {
        see(sim, "a list", pod);
    }
    forget_saved(sim);
    schedule_tick(sim);
}

static void exempt(struct sim_phases *phases, const uint8_t uid[static 16])
{
    char text[MODEL_UID_TEXT_BYTES];
    json_object_set_new(phases->exempt, model_uid_format(uid, text), json_true());
}

void phases_agent_killed(struct sim *sim, struct sim_node *node)
{
    struct sim_phases *phases = sim->phases;
    if (phases == NULL)
        return;
    /* The next agent learns about other nodes' pods again, possibly from a peer that lags. */
    if (node == phases->informer.node) {
        informer_reset(&phases->informer);
        json_object_clear(phases->seen);
    }
    if (!has_unsaved_writes(node))
        return;
    JSON_OBJECT_FOREACH (uid, index, phases->unsaved)
        if (json_integer_value(index) == node->index)
            json_object_set_new(phases->exempt, uid, json_true());
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        exempt(phases, pod->uid);
        exempt(phases, pod->slot.workload_uid);
    }
}

void phases_start(struct sim *sim)
{
    if (sim->options.no_api || sim->options.writes_max == 0)
        return;
    struct sim_phases *phases = sim->phases = MEM_NEW(struct sim_phases);
    prng_seed(&phases->prng, hash64_pair(sim->options.seed, 182));
    phases->seen = json_object();
    phases->exempt = json_object();
    phases->unsaved = json_object();
    phases->informer =
        (struct informer){.sim = sim,
                          .prng = &phases->prng,
                          .name = "phases",
                          .path = "/api/v1/pods",
                          .selector = "",
                          .node = &sim->nodes[prng_below(&phases->prng, sim->options.nodes)],
                          .on_event = see_event};
    schedule_tick(sim);
}

void phases_stop(struct sim *sim)
{
    struct sim_phases *phases = sim->phases;
    if (phases == NULL)
        return;
    informer_reset(&phases->informer);
    json_decref(phases->seen);
    json_decref(phases->exempt);
    json_decref(phases->unsaved);
    mem_free(phases);
    sim->phases = NULL;
}
