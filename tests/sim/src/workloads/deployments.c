/* Simulated users, which write through any live node and track what was acknowledged. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/sim/src/causes/disturbances.h"
#include "tests/sim/src/scenario/stats.h"
#include "tests/sim/src/sim_internal.h"

/* Maximum replicas per Deployment. They need at most half the capacity of N - 1 nodes, so they can
 * always be placed. */
#define REPLICAS_MAX 24

void users_init(struct sim *sim)
{
    sim->workloads_count = sim->options.nodes < 8 ? 3 : 6;
    for (uint32_t i = 0; i < sim->workloads_count; i++)
        TEXT_FORMAT(sim->workloads[i].key, "deployments.apps/default/w%u", i);
}

static char *body_of(uint32_t workload, uint32_t replicas, uint32_t template_number,
                     const char *strategy, size_t *ret_size_bytes)
{
    char text[1024];
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/"
        "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"w%u\"},\"spec\":{"
        "\"replicas\":%u,%s%s%s\"selector\":{\"matchLabels\":{\"app\":\"w%u\"}},\"template\":{"
        "\"metadata\":{"
        "\"labels\":{\"app\":\"w%u\"}},\"spec\":{%s\"containers\":[{\"name\":\"c\","
        "\"image\":\"i:%u\","
        "\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":\"128Mi\"}}}]}}}}",
        workload, replicas, strategy != NULL ? "\"strategy\":" : "",
        strategy != NULL ? strategy : "", strategy != NULL ? "," : "", workload, workload,
        workload % 3 == 2 ? "\"nodeSelector\":{\"disk\":\"fast\"}," : "", template_number);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    return request_canonical(text, ret_size_bytes);
}

/* Returns true if the node accepts writes, which requires that it can issue versions. */
static bool takes_writes(const struct sim_node *node)
{
    struct core_clocks clocks;
    if (node->core == NULL || node->stalled || !core_has_synchronized(node->core))
        return false;
    core_clocks(node->core, &clocks);
    return !clocks.rejects_writes;
}

struct sim_node *users_pick(struct sim *sim)
{
    for (int tries = 0; tries < 100; tries++) {
        struct sim_node *node = &sim->nodes[prng_below(&sim->write_prng, sim->options.nodes)];
        if (takes_writes(node))
            return node;
    }
    disturbances_expect(sim, "no node accepts writes");
    return NULL;
}

static uint32_t workload_of(const struct sim *sim, const struct core_request *request)
{
    for (uint32_t i = 0; i < sim->workloads_count && request->key != NULL; i++)
        if (string_equal(sim->workloads[i].key, request->key))
            return i;
    return SIM_NO_WORKLOAD;
}

static void apply_workload(struct sim *sim, struct sim_node *node, uint32_t number,
                           const char *body, enum core_ack ack)
{
    const struct sim_workload *workload = &sim->workloads[number];
    sim_trace(sim, "user applies %s at m%u: %u replicas of i:%u", workload->key, node->index,
              workload->replicas, workload->template_number);
    request_to_api(sim, node,
                   &(struct user_write){
                       .verb = CORE_APPLY, .key = workload->key, .manifest = body, .ack = ack});
}

void users_delete(struct sim *sim, struct sim_node *node, uint32_t number, enum core_ack ack)
{
    const char *key = sim->workloads[number].key;
    sim_trace(sim, "user deletes %s at m%u", key, node->index);
    request_to_api(sim, node, &(struct user_write){.verb = CORE_DELETE, .key = key, .ack = ack});
}

void users_write(struct sim *sim)
{
    struct sim_node *node = users_pick(sim);
    uint32_t number = (uint32_t)prng_below(&sim->write_prng, sim->workloads_count);
    struct sim_workload *workload = &sim->workloads[number];
    uint64_t choice = prng_below(&sim->write_prng, 10);
    if (node == NULL || sim->writes_left == 0)
        return;
    sim->writes_left--;
    admission_sim_write(sim, node);
    jobs_write(sim, node);
    daemons_write(sim, node);
    affinity_write(sim, node);
    volumes_write(sim, node);
    volumes_write_set(sim, node);
    statefulset_write(sim, node);
    const enum core_ack ack = durability_level(sim);
    if (workload->exists && choice == 0) {
        users_delete(sim, node, number, ack);
        return;
    }
    if (!workload->exists || choice < 5)
        workload->replicas =
            (uint32_t)prng_between(&sim->write_prng, 1, sim->options.nodes < 8 ? 8 : REPLICAS_MAX);
    else
        workload->template_number++;
    size_t size_bytes = 0;
    char *body = body_of(number, workload->replicas, workload->template_number, NULL, &size_bytes);
    apply_workload(sim, node, number, body, ack);
    mem_free(body);
    if (node->core != NULL)
        users_write_service(sim, node, number);
}

void users_apply(struct sim *sim, uint32_t replicas)
{
    size_t size_bytes = 0;
    char *body = body_of(0, replicas, 0, NULL, &size_bytes);
    users_put(sim, 0, body, replicas);
    mem_free(body);
}

char *users_body(struct sim *sim, uint32_t number, uint32_t replicas, const char *strategy)
{
    size_t size_bytes = 0;
    return body_of(number, replicas, ++sim->workloads[number].template_number, strategy,
                   &size_bytes);
}

void users_put(struct sim *sim, uint32_t number, const char *body, uint32_t replicas)
{
    struct sim_node *node = users_pick(sim);
    if (node == NULL)
        return;
    sim->workloads[number].replicas = replicas;
    apply_workload(sim, node, number, body, CORE_ACK_LOCAL);
    (void)requests_await(sim);
}

void users_update(struct sim *sim, size_t size_bytes)
{
    struct sim_node *node = users_pick(sim);
    char key[64];
    sim->updates_left--;
    if (node == NULL)
        return;
    (void)stats_update(sim, key);
    sim->updated_ms = sim->now_ms;
    struct buf body = BUF_INIT;
    buf_printf(&body, "{\"data\":{\"text\":\"");
    while (body.size_bytes + 3 < size_bytes)
        buf_append_byte(&body, 'x');
    buf_printf(&body, "\"}}");
    request_send(sim, node,
                 (struct core_request){
                     .verb = CORE_APPLY, .key = key, .body = {body.data, body.size_bytes}});
    buf_fini(&body);
}

/* ---- What the cores acknowledge. A response to a client does not show an object's own version. */

void users_submitting(struct sim *sim, struct sim_node *node, const struct core_request *request)
{
    const uint32_t number = workload_of(sim, request);
    const struct store_object *object = NULL;
    if (number == SIM_NO_WORKLOAD)
        return;
    MEM_GROW(sim->pending, sim->pending_count, sim->pending_capacity);
    sim->pending[sim->pending_count++] =
        (struct sim_pending){.request = request->id,
                             .node = node->index,
                             .incarnation = node->incarnation,
                             .workload = number,
                             .deletes = request->verb == CORE_DELETE};
    if (request->verb == CORE_DELETE && (object = core_get(node->core, request->key)) != NULL)
        durability_deleting(sim, number, object->uid);
}

void users_submitted(struct sim *sim, struct sim_node *node, const struct core_request *request)
{
    const uint32_t number = workload_of(sim, request);
    if (number != SIM_NO_WORKLOAD && request->verb == CORE_DELETE)
        durability_deletion_sent(sim, number, core_hlc(node->core));
}

static int compare_versions(const struct wire_version *a, const struct wire_version *b)
{
    if (a->hlc != b->hlc)
        return a->hlc < b->hlc ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

void users_reply(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    size_t at = 0;
    while (at < sim->pending_count && sim->pending[at].request != effect->request)
        at++;
    if (at == sim->pending_count)
        return;
    struct sim_pending pending = sim->pending[at];
    sim->pending[at] = sim->pending[--sim->pending_count];
    ASSERT(pending.node == node->index && pending.incarnation == node->incarnation);
    struct sim_workload *workload = &sim->workloads[pending.workload];
    struct wire_arena arena;
    struct wire_object object;
    if (effect->code != ERROR_NONE || effect->payload.size_bytes == 0)
        return;
    sim->result->writes_acknowledged++;
    wire_arena_init(&arena, (size_t)1 << 20);
    ASSERT(wire_object_decode(effect->payload, &arena, &object) == WIRE_OK);
    if (pending.deletes) {
        /* A deletion gets a new version if its coordinator changes. */
        durability_deleting(sim, pending.workload, object.uid);
        durability_deletion_sent(sim, pending.workload, core_hlc(node->core));
        if (memcmp(workload->uid, object.uid, sizeof(object.uid)) == 0)
            workload->exists = false;
        memcpy(workload->deleted_uid, object.uid, sizeof(object.uid));
    } else {
        durability_acknowledged(sim, pending.workload, &object);
    }
    if (!pending.deletes && compare_versions(&object.version, &workload->acked) > 0) {
        workload->exists = true;
        workload->acked = object.version;
        memcpy(workload->uid, object.uid, sizeof(object.uid));
    }
    wire_arena_fini(&arena);
}
