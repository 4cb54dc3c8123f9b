/* Invariant 8: no pod of a template starts on a node that knows that a later rollout has finished.
 * An agent knows this once two samples in a row of its own state show it, and until it exits. */
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "tests/sim/src/causes/disturbances.h"
#include "tests/sim/src/sim_internal.h"

#define SAMPLE_MS 1000

/* The pods of one workload, in one node's view. */
struct rollout_sample {
    uint64_t only_node; /* A DaemonSet's rollout finishes node by node. Otherwise 0. */
    uint64_t template_hash, generation;
    uint32_t count, last_ordinal;
    bool is_uniform; /* All are Ready, have one template, and are in different slots. */
};

struct sim_finished {
    RB_ENTRY(sim_finished) link;
    uint8_t uid[16];
    uint64_t sampled_hash; /* The template that was rolled out at the last sample, or 0. */
    uint64_t template_hash, generation;
};

TREE_GENERATE_BY_ARRAY(sim_finished_rollouts, sim_finished, link, uid)

/* The latest write of a workload with one template, on any node. */
struct sim_template_write {
    RB_ENTRY(sim_template_write) link;
    uint8_t uid[16];
    uint64_t template_hash, hlc;
};

TREE_GENERATE_BY(sim_template_writes, sim_template_write, link,
                 a->template_hash != b->template_hash
                     ? (a->template_hash < b->template_hash ? -1 : 1)
                     : memcmp(a->uid, b->uid, sizeof(a->uid)))

static struct sim_template_write *find_write(struct sim *sim, const uint8_t uid[static 16],
                                             uint64_t template_hash)
{
    struct sim_template_write probe = {.template_hash = template_hash};
    memcpy(probe.uid, uid, sizeof(probe.uid));
    return RB_FIND(sim_template_writes, &sim->template_writes, &probe);
}

static struct sim_finished *find_finished(struct sim_node *node, const uint8_t uid[static 16])
{
    struct sim_finished probe;
    memcpy(probe.uid, uid, sizeof(probe.uid));
    return RB_FIND(sim_finished_rollouts, &node->finished, &probe);
}

static bool is_rolled_out(const struct store_object *object, const struct rollout_sample *sample)
{
    struct model_workload spec;
    struct error error = ERROR_INIT;
    if (!sample->is_uniform || model_workload_decode(object->body, &spec, &error) < 0)
        return false;
    /* A StatefulSet's surplus pods do not stand in for missing ones. */
    const bool has_surplus = string_has_prefix(object->key, "statefulsets.apps/") &&
                             sample->last_ordinal >= spec.first_ordinal + spec.replicas;
    const bool is_done = !spec.paused && !has_surplus &&
                         spec.template_hash == sample->template_hash &&
                         (sample->only_node != 0 || sample->count == spec.replicas);
    model_workload_fini(&spec);
    return is_done;
}

static void sample_workload(struct sim_node *node, const struct store_object *object)
{
    struct sim_finished *finished = find_finished(node, object->uid);
    const struct model_kind_info *kind = model_key_kind(object->key);
    struct rollout_sample sample = {.only_node =
                                        kind != NULL && kind->runs_per_node ? node->node_id : 0,
                                    .generation = UINT64_MAX};
    if (finished == NULL) {
        finished = MEM_NEW(struct sim_finished);
        memcpy(finished->uid, object->uid, sizeof(finished->uid));
        RB_INSERT(sim_finished_rollouts, &node->finished, finished);
    }
    STORE_ASSIGNMENTS_FOREACH (pod, core_store(node->core), .workload_uid = object->uid) {
        if (sample.only_node != 0 && pod->node != sample.only_node)
            continue;
        sample.is_uniform = pod->ready && pod->state == WIRE_ASSIGNMENT_STATE_RUNNING &&
                            (sample.count == 0 || (pod->template_hash == sample.template_hash &&
                                                   pod->slot.ordinal != sample.last_ordinal));
        sample.count++;
        sample.last_ordinal = pod->slot.ordinal;
        sample.template_hash = pod->template_hash;
        sample.generation = min_u64(sample.generation, pod->object_generation);
        if (!sample.is_uniform)
            break;
    }
    const bool is_new =
        sample.template_hash != finished->template_hash && is_rolled_out(object, &sample);
    if (is_new && finished->sampled_hash == sample.template_hash) {
        finished->template_hash = sample.template_hash;
        finished->generation = sample.generation;
    }
    finished->sampled_hash = is_new ? sample.template_hash : 0;
}

void finished_rollouts_sample(struct sim *sim, struct sim_node *node)
{
    if (sim->now_ms < node->sampled_ms + SAMPLE_MS || sim->options.nodes > SIM_SMALL_NODES)
        return;
    if (!core_synced(node->core)) {
        disturbances_expect(sim, "a node is not synchronized");
        return;
    }
    node->sampled_ms = sim->now_ms;
    CORE_OBJECTS_FOREACH (object, node->core, "deployments.apps/")
        sample_workload(node, object);
    CORE_OBJECTS_FOREACH (object, node->core, "statefulsets.apps/")
        sample_workload(node, object);
    CORE_OBJECTS_FOREACH (object, node->core, "daemonsets.apps/")
        sample_workload(node, object);
}

void finished_rollouts_note_object(struct sim *sim, struct sim_node *node, const char *key)
{
    if (sim->options.nodes > SIM_SMALL_NODES || (!string_has_prefix(key, "deployments.apps/") &&
                                                 !string_has_prefix(key, "statefulsets.apps/") &&
                                                 !string_has_prefix(key, "daemonsets.apps/")))
        return;
    const struct store_object *object = core_get(node->core, key);
    const struct model_workload *spec = MODEL_WORKLOAD_OF(object);
    if (spec == NULL)
        return;
    struct sim_template_write *write = find_write(sim, object->uid, spec->template_hash);
    if (write == NULL) {
        write = MEM_NEW(struct sim_template_write);
        memcpy(write->uid, object->uid, sizeof(write->uid));
        write->template_hash = spec->template_hash;
        RB_INSERT(sim_template_writes, &sim->template_writes, write);
    }
    write->hlc = max_u64(write->hlc, object->version.hlc);
}

/* A user may return to an old template. The plan for that edit can reach a node that lacks the
 * edit, and the node then takes the same template from the old version that it has retained. By
 * then, a further edit may have replaced that one on all nodes. */
static bool is_requested_again(struct sim *sim, const struct wire_assignment *pod,
                               uint64_t after_generation)
{
    const struct sim_template_write *write =
        find_write(sim, pod->slot.workload_uid, pod->template_hash);
    return write != NULL && write->hlc > after_generation;
}

void finished_rollouts_check(struct sim *sim, struct sim_node *node,
                             const struct wire_assignment *pod)
{
    const struct sim_finished *finished = find_finished(node, pod->slot.workload_uid);
    if (finished != NULL && pod->template_hash != finished->template_hash &&
        pod->object_generation < finished->generation &&
        !is_requested_again(sim, pod, finished->generation))
        sim_break(
            sim,
            "invariant 8: m%u starts %.*s in slot %u, but knows that a later rollout has finished",
            node->index, (int)pod->pod_name.size_bytes, (const char *)pod->pod_name.data,
            pod->slot.ordinal);
}

uint64_t finished_rollouts_last(struct sim_node *node, const uint8_t uid[static 16])
{
    const struct sim_finished *finished = find_finished(node, uid);
    return finished != NULL ? finished->template_hash : 0;
}

void finished_rollouts_forget(struct sim_node *node)
{
    struct sim_finished *finished = NULL;
    while ((finished = RB_ROOT(&node->finished)) != NULL) {
        RB_REMOVE(sim_finished_rollouts, &node->finished, finished);
        mem_free(finished);
    }
}

void finished_rollouts_free(struct sim *sim)
{
    struct sim_template_write *write = NULL;
    while ((write = RB_ROOT(&sim->template_writes)) != NULL) {
        RB_REMOVE(sim_template_writes, &sim->template_writes, write);
        mem_free(write);
    }
}
