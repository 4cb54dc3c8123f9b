/* The `--admission` mode: a webhook matches all pods, adds a container to each, and is often slow
 * or down while the usual workloads and faults run.
 *
 * Invariant 114: a node that knows the webhook starts no pod that the webhook has not admitted. A
 * pod on a dead node is replaced although the webhook is down, on both sides of a partition too. A
 * rollout whose pods are denied stops no pod. Records that no pod needs are deleted. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/validation/canonical.h"
#include "shoal/successors.h"
#include "tests/sim/src/sim_internal.h"

#define CONFIGURATION "mutatingwebhookconfigurations.admissionregistration.k8s.io//inject"
#define KEY           "deployments.apps/default/injected"
#define RECORDS       "podadmissions.shoal.dev/"
/* The webhook keeps a state for this long during the faults. */
#define PERIOD_MS  4000
#define TIMEOUT_MS 10000
#define REPLICAS   4
/* Covers the detection of a failure, the isolation guard and the wait for the webhook. */
#define FAILOVER_MS 45000

enum answer { ANSWER_ALLOW, ANSWER_DENY, ANSWER_REFUSE, ANSWER_HANG };

struct sim_admission {
    struct prng prng;
    enum answer answer; /* After the faults. */
    /* A hash for each pod that may run: that of its image if the webhook admitted it, and that of
     * its slot and template if its node did not know the webhook yet. */
    uint64_t *admitted;
    size_t admitted_count, admitted_capacity;
};

static void configure(struct sim *sim, struct sim_node *node)
{
    request_write(
        sim, node, CORE_APPLY, CONFIGURATION,
        "{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration,"
        " metadata: {name: inject}, webhooks: [{name: inject.example.com, sideEffects: "
        "None, admissionReviewVersions: [v1], clientConfig: {url: 'https://example.com'},"
        " rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: "
        "[pods]}]}]}");
}

static bool knows_webhook(const struct sim_node *node)
{
    return core_get(node->core, CONFIGURATION) != NULL;
}

void admission_sim_init(struct sim *sim)
{
    sim->admission = MEM_NEW(struct sim_admission);
    prng_seed(&sim->admission->prng, hash64_pair(sim->options.seed, 23));
}

void admission_sim_free(struct sim *sim)
{
    if (sim->admission != NULL)
        mem_free(sim->admission->admitted);
    mem_free(sim->admission);
}

void admission_sim_write(struct sim *sim, struct sim_node *node)
{
    if (sim->admission != NULL && !knows_webhook(node) && prng_below(&sim->admission->prng, 3) == 0)
        configure(sim, node);
}

/* ---- The webhook */

static enum answer answer_now(const struct sim *sim, const struct sim_node *node)
{
    static const enum answer answers[] = {ANSWER_ALLOW, ANSWER_ALLOW,  ANSWER_ALLOW,
                                          ANSWER_DENY,  ANSWER_REFUSE, ANSWER_HANG};
    if (!sim_reaches(sim, node->index, 0)) /* The webhook is next to the first node. */
        return ANSWER_HANG;
    return sim->quiet ? sim->admission->answer
                      : answers[hash64_pair(sim->options.seed, sim->now_ms / PERIOD_MS) % 6];
}

static void note_admitted(struct sim_admission *admission, uint64_t hash)
{
    MEM_GROW(admission->admitted, admission->admitted_count, admission->admitted_capacity);
    admission->admitted[admission->admitted_count++] = hash;
}

/* Adds a container whose image has a serial number, and remembers what it was added to. */
static struct bytes inject(struct sim_admission *admission, const struct effect *effect)
{
    struct bytes text;
    json_t *pod = model_body_parse(effect->body), *containers = field_at(pod, "spec.containers");
    const char *image = field_text(json_array_get(containers, 0), "image");
    json_array_append_new(containers, json_pack("{s:s, s:o}", "name", "sidecar", "image",
                                                json_sprintf("s:%zu", admission->admitted_count)));
    note_admitted(admission, hash64(image, strlen(image), 0));
    text.data = (const uint8_t *)model_dump_generated(pod, &text.size_bytes);
    json_decref(pod);
    return text;
}

void admission_sim_request(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    if (sim->admission == NULL) {
        sim_break(sim, "invariant 114: m%u requests admission without a webhook", node->index);
        return;
    }
    const enum answer answer = answer_now(sim, node);
    sim_trace(sim, "m%u calls the webhook for %s: answer %d", node->index,
              (const char *)effect->key.data, answer);
    sim_schedule(sim, &(struct sim_event){
                          .kind = SIM_ADMITTED,
                          .to = node->index,
                          .from = node->index,
                          .incarnation = node->incarnation,
                          .at_ms = sim->now_ms + (answer == ANSWER_HANG
                                                      ? TIMEOUT_MS
                                                      : prng_between(&sim->admission->prng, 1, 80)),
                          .number = effect->request,
                          .pod_uid = {(uint8_t)answer},
                          .payload = answer == ANSWER_ALLOW ? inject(sim->admission, effect)
                                                            : (struct bytes){.data = NULL}});
}

void admission_sim_deliver(struct sim *sim, struct sim_node *node, const struct sim_event *event)
{
    const enum answer answer = event->pod_uid[0];
    const struct admit_response response = {.ticket = event->number,
                                            .message = answer == ANSWER_ALLOW  ? NULL
                                                       : answer == ANSWER_DENY ? "denied"
                                                                               : "no response",
                                            .is_incomplete = answer > ANSWER_DENY,
                                            .object = event->payload};
    node_step(sim, node, &(struct event){.kind = EVENT_ADMIT_RESPONSE, .admitted = &response});
}

/* ---- Every pod start */

static uint64_t hash_slot(const struct wire_assignment *assignment)
{
    return hash64(assignment->slot.workload_uid, 16,
                  hash64_pair(assignment->slot.ordinal, assignment->template_hash));
}

static bool was_admitted(const struct sim_admission *admission, uint64_t hash)
{
    for (size_t i = 0; i < admission->admitted_count; i++)
        if (admission->admitted[i] == hash)
            return true;
    return false;
}

void admission_sim_assigned(struct sim *sim, struct sim_node *node, const struct effect *effect)
{
    struct wire_arena arena;
    struct wire_assignment assignment;
    if (sim->admission == NULL || effect->table != EFFECT_TABLE_ASSIGNMENT ||
        effect->payload.size_bytes == 0 || knows_webhook(node))
        return;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (wire_assignment_decode(effect->payload, &arena, &assignment) == WIRE_OK &&
        assignment.state == WIRE_ASSIGNMENT_STATE_INTENT)
        note_admitted(sim->admission, hash_slot(&assignment));
    wire_arena_fini(&arena);
}

void admission_sim_pod_started(struct sim *sim, const struct sim_node *node,
                               const struct wire_assignment *assignment, struct bytes body)
{
    const struct sim_admission *admission = sim->admission;
    unsigned long serial = 0;
    if (admission == NULL)
        return;
    json_t *workload = model_body_parse(body);
    const json_t *containers = field_at(workload, "spec.template.spec.containers");
    const char *image = field_text(json_array_get(containers, 0), "image");
    const char *sidecar = field_text(field_find(containers, "name", "sidecar"), "image");
    if (sidecar[0] != '\0')
        serial = strtoul(sidecar + 2, NULL, 10);
    const bool is_admitted =
        sidecar[0] != '\0' ? serial < admission->admitted_count &&
                                 admission->admitted[serial] == hash64(image, strlen(image), 0)
                           : containers == NULL || was_admitted(admission, hash_slot(assignment));
    if (!is_admitted)
        sim_break(sim, "invariant 114: m%u starts %.*s, which was not admitted", node->index,
                  (int)assignment->pod_name.size_bytes, (const char *)assignment->pod_name.data);
    json_decref(workload);
}

/* ---- After the faults */

static void apply(struct sim *sim, int replicas, int version)
{
    char text[512];
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: injected}, spec: "
                "{replicas: %d, strategy: {rollingUpdate: {maxSurge: %d, maxUnavailable: 2}}, "
                "selector: {matchLabels: {app: i}}, template: {metadata: {labels: {app: i}}, "
                "spec: {containers: [{name: c, image: 'injected:%d'}]}}}}",
                replicas, (int)(sim->options.seed % 2), version);
    struct sim_node *node = users_pick(sim);
    if (node != NULL)
        request_write(sim, node, CORE_APPLY, KEY, text);
}

/* Checks which slots have a Ready pod on one side, and returns a node that has one. */
static struct sim_node *expect_slots(struct sim *sim, uint32_t side, int count, const char *when)
{
    const struct store_object *object = NULL;
    struct sim_node *holder = NULL;
    unsigned slots = 0;
    if (sim->result->broken || (object = core_get(sim_any_core(sim, UINT32_MAX), KEY)) == NULL)
        return NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_pod *pod = sim->side[i] == side ? sim_pods_first(&sim->nodes[i]) : NULL;
        for (; pod != NULL; pod = sim_pods_next(pod)) {
            if (memcmp(pod->slot.workload_uid, object->uid, 16) != 0 || !pod->ready ||
                pod->stopping)
                continue;
            slots |= 1U << pod->slot.ordinal;
            holder = &sim->nodes[i];
        }
    }
    if (slots != (1U << count) - 1)
        sim_break(sim, "invariant 114: the slots %#x have a pod %s, and %d should", slots, when,
                  count);
    return sim->result->broken ? NULL : holder;
}

static void check_failover(struct sim *sim, struct sim_node *victim)
{
    node_power_off(sim, victim);
    (void)sim_run_until(sim, sim->now_ms + FAILOVER_MS);
    (void)expect_slots(sim, 0, REPLICAS, "after a node and the webhook died");
    sim_schedule(sim, &(struct sim_event){.kind = SIM_BOOT,
                                          .to = victim->index,
                                          .from = victim->index,
                                          .at_ms = sim->now_ms + 1,
                                          .incarnation = victim->incarnation});
    (void)sim_run_until(sim, sim->now_ms + FAILOVER_MS);
    if (sim->options.nodes < 4 || sim->result->broken)
        return;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        sim->side[i] = i % 2;
    (void)sim_run_until(sim, sim->now_ms + 2 * FAILOVER_MS);
    (void)expect_slots(sim, 0, REPLICAS, "on the first side of a partition");
    (void)expect_slots(sim, 1, REPLICAS, "on the second side of a partition");
    fault_heal(sim);
}

static void check_records(struct sim *sim)
{
    struct core *core = sim_any_core(sim, UINT32_MAX);
    int count = 0;
    CORE_OBJECTS_FOREACH (each, core, RECORDS)
        count += memmem(each->body.data, each->body.size_bytes, "/injected\"", 10) != NULL;
    const struct store_object *object = core_get(core, KEY);
    if (object != NULL)
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(core), .workload_uid = object->uid,
                                   .is_stale = true)
            count -= assignment->admission != 0;
    /* After a partition, a slot's newest record need not be that of its pod. */
    if (count > 2 * (REPLICAS + 1))
        sim_break(sim, "invariant 114: %d records are left for %d pods", count, REPLICAS + 1);
}

void admission_sim_settle(struct sim *sim)
{
    struct sim_admission *admission = sim->admission;
    struct sim_node *node = sim_await_quiet(sim, "after the last fault") ? users_pick(sim) : NULL;
    if (node == NULL)
        return;
    configure(sim, node);
    (void)sim_run_until(sim, sim->now_ms + 2000);
    apply(sim, REPLICAS, 1);
    (void)sim_run_until(sim, sim->now_ms + 10000);
    (void)expect_slots(sim, 0, REPLICAS, "after they were admitted");
    admission->answer = ANSWER_DENY;
    apply(sim, REPLICAS + 1, 2);
    (void)sim_run_until(sim, sim->now_ms + 10000);
    node = expect_slots(sim, 0, REPLICAS, "during a rollout that is denied");
    admission->answer = prng_below(&admission->prng, 2) == 0 ? ANSWER_HANG : ANSWER_REFUSE;
    if (node != NULL && sim->options.nodes >= 3)
        check_failover(sim, node);
    admission->answer = ANSWER_ALLOW;
    if (!sim_run_until(sim, sim->now_ms + 180000) ||
        !sim_await_quiet(sim, "after the webhook returned"))
        return;
    if (expect_slots(sim, 0, REPLICAS + 1, "after the webhook returned") != NULL)
        check_records(sim);
}
