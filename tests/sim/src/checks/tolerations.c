/* Invariant 47: a pod on an unreachable node is shown as not ready until its toleration expires or
 * it is deleted. A run-once Pod waits 300 s for its node and then fails. That result survives the
 * loss of the node and a restart of all other nodes. No other faults are injected. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/sim/src/sim_internal.h"

#define DEPLOYMENT_KEY "deployments.apps/default/t"
#define TOLERATED_MS   60000
/* Time allowed to detect a death, to heal, or to agree again after a partition. */
#define SLACK_MS 30000
#define ONCE_MS  300000
/* Time until a dead member is forgotten: a day, plus a margin. */
#define FORGOTTEN_MS (25 * 3600 * 1000)

struct pod_count {
    uint32_t count, ready_count;
    uint64_t node; /* The node of the last pod counted. */
    uint8_t pod_uid[16];
    char pod_key[128];
};

static struct pod_count count_pods_of(const struct sim_node *node, const char *key)
{
    struct pod_count pod_count = {.count = 0};
    const struct store_object *object = NULL;
    if (node->core != NULL && (object = core_get(node->core, key)) != NULL)
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(node->core),
                                   .workload_uid = object->uid) {
            pod_count.count++;
            pod_count.ready_count += assignment->ready;
            pod_count.node = assignment->node;
            memcpy(pod_count.pod_uid, assignment->pod_uid, sizeof(pod_count.pod_uid));
            TEXT_FORMAT(pod_count.pod_key, "pods/default/%.*s",
                        (int)assignment->pod_name.size_bytes,
                        (const char *)assignment->pod_name.data);
        }
    return pod_count;
}

/* Advances the simulation by `ms` and corrects wall clocks as NTP would. Otherwise, a node whose
 * clock drifts ahead would reject writes. */
static void pass(struct sim *sim, uint64_t ms)
{
    uint64_t end_ms = sim->now_ms + ms;
    while (sim->now_ms < end_ms && !sim->result->broken) {
        for (uint32_t i = 0; i < sim->options.nodes; i++) {
            struct sim_node *node = &sim->nodes[i];
            node->clock_skew_ms = (int64_t)(sim->now_ms - node_now(sim, node).boot_ms);
        }
        (void)sim_run_until(sim, end_ms - sim->now_ms > 1000 ? sim->now_ms + 1000 : end_ms);
    }
}

static void expect(struct sim *sim, bool holds, const char *what)
{
    if (!holds && !sim->result->broken)
        sim_break(sim, "invariant 47: %s", what);
}

/* The node that runs a workload's only pod (`holder`), and one other node. */
struct subject {
    const char *key;
    struct pod_count before;
    struct sim_node *holder, *other;
};

static struct subject subject_of(struct sim *sim, const char *key)
{
    struct subject subject = {.key = key, .before = count_pods_of(&sim->nodes[0], key)};
    uint32_t index = 0;
    while (index + 1 < sim->options.nodes && sim->nodes[index].node_id != subject.before.node)
        index++;
    subject.holder = &sim->nodes[index];
    subject.other = &sim->nodes[(index + 1) % sim->options.nodes];
    expect(sim, subject.before.count == 1, "a workload does not have exactly one pod");
    return subject;
}

static void isolate(struct sim *sim, const struct subject *subject, uint64_t ms)
{
    sim_trace(sim, "m%u is isolated", subject->holder->index);
    sim->side[subject->holder->index] = 1;
    pass(sim, ms);
}

static void reconnect(struct sim *sim)
{
    fault_heal(sim);
    pass(sim, 2 * SLACK_MS);
}

/* Returns true if the other node still sees only the original pod, with readiness `ready`. */
static bool is_shown(const struct subject *subject, bool ready)
{
    const struct pod_count now = count_pods_of(subject->other, subject->key);
    return now.count == 1 && now.ready_count == ready &&
           memcmp(now.pod_uid, subject->before.pod_uid, sizeof(now.pod_uid)) == 0;
}

static bool is_replaced(const struct subject *subject)
{
    const struct pod_count now = count_pods_of(subject->other, subject->key);
    return now.count == 1 && now.ready_count == 1 && now.node != subject->before.node;
}

static bool runs(const struct subject *subject)
{
    return sim_pods_find(subject->holder, subject->before.pod_uid) != NULL;
}

static void delete_at(struct sim *sim, struct sim_node *node, const char *key)
{
    request_delete(sim, node, key);
}

static void check_toleration(struct sim *sim)
{
    static const char *const tolerations[] = {"key: node.kubernetes.io/unreachable",
                                              "key: node.kubernetes.io/not-ready", "key: ''"};
    char text[512];
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: t}, spec: {selector: "
                "{matchLabels: {a: t}}, template: {metadata: {labels: {a: t}}, spec: {"
                "tolerations: [{%s, operator: Exists, effect: NoExecute, tolerationSeconds: %d}], "
                "containers: [{name: c, image: 'i:0'}]}}}}",
                tolerations[sim->options.seed % 3], TOLERATED_MS / 1000);
    request_write(sim, &sim->nodes[0], CORE_CREATE, DEPLOYMENT_KEY, text);
    pass(sim, SLACK_MS);
    struct subject subject = subject_of(sim, DEPLOYMENT_KEY);
    isolate(sim, &subject, TOLERATED_MS - 1000);
    expect(sim, is_shown(&subject, false), "a pod is replaced before its toleration expires");
    pass(sim, SLACK_MS);
    expect(sim, is_replaced(&subject), "a pod is not replaced after its toleration expires");
    reconnect(sim);

    subject = subject_of(sim, DEPLOYMENT_KEY);
    isolate(sim, &subject, SLACK_MS);
    delete_at(sim, subject.other, subject.before.pod_key);
    pass(sim, SLACK_MS / 2);
    expect(sim, is_replaced(&subject), "a deleted pod still waits for its node");
    reconnect(sim);
    expect(sim, is_replaced(&subject) && !runs(&subject), "a deleted pod came back with its node");
}

static void check_running_pod(struct sim *sim)
{
    char key[64];
    uint32_t number = once_create(sim, &sim->nodes[0], false);
    TEXT_FORMAT(key, "pods/default/o%u", number);
    pass(sim, SLACK_MS);
    const struct subject subject = subject_of(sim, key);
    /* An isolated node must not mark the Pods of other nodes as failed. */
    const struct subject bystander = {.holder = subject.other};
    if (sim->options.nodes > 2) {
        isolate(sim, &bystander, ONCE_MS + SLACK_MS);
        reconnect(sim);
        expect(sim, is_shown(&subject, true), "an isolated node failed the Pod of another node");
    }
    isolate(sim, &subject, ONCE_MS - SLACK_MS);
    expect(sim, is_shown(&subject, false), "a run-once Pod does not wait for its node");
    reconnect(sim);
    fault_crash(sim, subject.holder, 1000);
    pass(sim, SLACK_MS);
    expect(sim, is_shown(&subject, true), "a run-once Pod does not continue when its node returns");
    isolate(sim, &subject, ONCE_MS + SLACK_MS);
    expect(sim, once_has_ended(subject.other, number, "Failed"), "a run-once Pod does not fail");
    reconnect(sim);
    expect(sim, once_has_ended(subject.holder, number, "Failed") && !runs(&subject),
           "a failed Pod is not stopped when its node returns");
}

static void check_finished_pod(struct sim *sim)
{
    char key[64];
    uint32_t number = once_create(sim, &sim->nodes[0], true);
    TEXT_FORMAT(key, "pods/default/o%u", number);
    pass(sim, SLACK_MS);
    const struct subject subject = subject_of(sim, key);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        node_power_off(sim, &sim->nodes[i]);
        if (&sim->nodes[i] != subject.holder)
            fault_crash(sim, &sim->nodes[i], 1000);
    }
    pass(sim, sim->options.seed % 16 == 0 ? FORGOTTEN_MS : ONCE_MS + SLACK_MS);
    expect(sim, sim->result->broken || once_has_ended(subject.other, number, "Succeeded"),
           "the outcome of a Pod was lost with its node");
}

void check_waits(struct sim *sim)
{
    static void (*const checks[])(struct sim *sim) = {check_toleration, check_running_pod,
                                                      check_finished_pod};
    pass(sim, 2 * SLACK_MS);
    delete_at(sim, &sim->nodes[0], "cronjobs.batch/default/f");
    for (size_t i = 0; i < ARRAY_LENGTH(checks); i++)
        if (sim->options.nodes > 1 && !sim->result->broken)
            checks[i](sim);
}
