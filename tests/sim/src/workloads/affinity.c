/* Deployments with pod affinity and topology spread rules, which users create, change and delete
 * during faults. Invariant 21 holds after convergence. Deployment `apart` has at most one pod per
 * zone. Deployment `together` has no pod alone in a zone. The per-zone pod counts of Deployment
 * `even` differ by at most one. The check reads the rules and labels of the running pods. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/minmax.h"
#include "model/encoding/json_field.h"
#include "tests/sim/src/checks/eligibility.h"

#define PREFIX      "deployments.apps/default/"
#define ZONES_COUNT 3
#define SLOTS_MAX   9

#define REQUIRED(kind, name)                                                                       \
    "\"affinity\":{\"" kind "\":{\"requiredDuringSchedulingIgnoredDuringExecution\":[{"            \
    "\"topologyKey\":\"zone\",\"labelSelector\":{\"matchLabels\":{\"app\":\"" name "\"}}}]}},"

enum ruled { APART, TOGETHER, EVEN, RULED_COUNT };

static const struct {
    const char *name;
    uint32_t replicas_max;
    const char *rule;
} table[RULED_COUNT] = {
    [APART] = {"apart", ZONES_COUNT, REQUIRED("podAntiAffinity", "apart")},
    [TOGETHER] = {"together", 4, REQUIRED("podAffinity", "together")},
    [EVEN] = {"even", SLOTS_MAX,
              "\"topologySpreadConstraints\":[{\"maxSkew\":1,\"topologyKey\":\"zone\","
              "\"whenUnsatisfiable\":\"DoNotSchedule\","
              "\"labelSelector\":{\"matchLabels\":{\"app\":\"even\"}}}],"},
};

static void key_of(enum ruled ruled, char key[static 64])
{
    snprintf(key, 64, PREFIX "%s", table[ruled].name);
}

bool affinity_has(const struct wire_assignment *assignment)
{
    char key[64];
    for (enum ruled i = 0; i < RULED_COUNT; i++) {
        key_of(i, key);
        if (assignment->workload_key.size_bytes == strlen(key) &&
            memcmp(assignment->workload_key.data, key, strlen(key)) == 0)
            return true;
    }
    return false;
}

/* Applies the Deployment with maxUnavailable set, since a new pod may not fit until an old one
 * stops. */
static void apply(struct sim *sim, struct sim_node *node, enum ruled ruled, uint32_t replicas)
{
    char text[1024], key[64];
    const char *name = table[ruled].name;
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"%s\"},"
        "\"spec\":{\"replicas\":%u,\"strategy\":{\"rollingUpdate\":{\"maxUnavailable\":1}},"
        "\"selector\":{\"matchLabels\":{\"app\":\"%s\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"%s\"}},\"spec\":{%s\"containers\":[{"
        "\"name\":\"c\",\"image\":\"i:%u\"}]}}}}",
        name, replicas, name, name, table[ruled].rule, ++sim->affinity_writes_count / 3);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    key_of(ruled, key);
    sim_trace(sim, "user applies %s at m%u: %u replicas", key, node->index, replicas);
    request_write(sim, node, CORE_APPLY, key, text);
}

void affinity_apply_all(struct sim *sim, struct sim_node *node)
{
    for (enum ruled i = 0; i < RULED_COUNT; i++)
        apply(sim, node, i, table[i].replicas_max);
}

void affinity_write(struct sim *sim, struct sim_node *node)
{
    enum ruled ruled = (enum ruled)prng_below(&sim->affinity_prng, RULED_COUNT);
    uint64_t choice = prng_below(&sim->affinity_prng, 12);
    char key[64];
    key_of(ruled, key);
    uint32_t replicas_max = table[ruled].replicas_max;
    if (ruled == APART && sim->options.nodes < replicas_max)
        replicas_max = sim->options.nodes;
    if (choice == 0 && core_get(node->core, key) != NULL) {
        sim_trace(sim, "user deletes %s at m%u", key, node->index);
        request_delete(sim, node, key);
    } else if (choice < 6) {
        apply(sim, node, ruled, (uint32_t)prng_between(&sim->affinity_prng, 1, replicas_max));
    }
}

/* ---- Invariant 21 */

static bool rule_selects(const json_t *rule, const struct sim_pod *pod)
{
    JSON_OBJECT_FOREACH (name, value, field_at(rule, "labelSelector.matchLabels"))
        if (!json_equal(value, json_object_get(field_at(pod->template, "metadata.labels"), name)))
            return false;
    return true;
}

/* The pods that a rule selects: in one node's domain, in the emptiest domain, and in all. */
struct domain_counts {
    uint64_t here, least, total;
};

static struct domain_counts count_domains(struct sim *sim, const struct sim_node *host,
                                          const json_t *rule)
{
    struct domain_counts counts = {.least = UINT64_MAX};
    json_auto_t *domains = json_object();
    const char *key = field_text(rule, "topologyKey");
    const struct bytes *own = sim_node_label(host, key);
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->options.nodes; node++) {
        const struct bytes *domain = node->core != NULL ? sim_node_label(node, key) : NULL;
        if (domain == NULL)
            continue;
        const char *name = (const char *)domain->data;
        json_int_t count = json_integer_value(json_object_getn(domains, name, domain->size_bytes));
        for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod))
            count += rule_selects(rule, pod);
        json_object_setn_new(domains, name, domain->size_bytes, json_integer(count));
        if (own != NULL && bytes_equal(*own, *domain))
            counts.here = (uint64_t)count;
    }
    JSON_OBJECT_FOREACH (name, count, domains) {
        counts.least = min_u64(counts.least, (uint64_t)json_integer_value(count));
        counts.total += (uint64_t)json_integer_value(count);
    }
    return counts;
}

static const json_t *required_rules(const struct sim_pod *pod, const char *kind)
{
    return field_at(field_at(field_at(pod->template, "spec.affinity"), kind),
                    "requiredDuringSchedulingIgnoredDuringExecution");
}

/* Returns the kind of a rule that the pod violates, or NULL. */
static const char *violated_rule(struct sim *sim, const struct sim_node *node,
                                 const struct sim_pod *pod)
{
    JSON_ARRAY_FOREACH (rule, required_rules(pod, "podAntiAffinity"))
        if (count_domains(sim, node, rule).here > rule_selects(rule, pod))
            return "podAntiAffinity";
    JSON_ARRAY_FOREACH (rule, required_rules(pod, "podAffinity")) {
        const struct domain_counts counts = count_domains(sim, node, rule);
        if (counts.here == rule_selects(rule, pod) && counts.total > counts.here)
            return "podAffinity";
    }
    JSON_ARRAY_FOREACH (rule, field_at(pod->template, "spec.topologySpreadConstraints")) {
        const struct domain_counts counts = count_domains(sim, node, rule);
        if (counts.here > counts.least + (uint64_t)field_number(rule, "maxSkew", 1))
            return "topologySpreadConstraints";
    }
    return NULL;
}

static bool is_settled(struct sim *sim, struct sim_node *node, char *reason)
{
    char key[64];
    for (enum ruled ruled = 0; ruled < RULED_COUNT; ruled++) {
        key_of(ruled, key);
        if (!workload_settled(node->core, key, reason))
            return false;
    }
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL; pod = sim_pods_next(pod)) {
        const char *kind = violated_rule(sim, node, pod);
        if (kind != NULL) {
            snprintf(reason, SIM_REASON_BYTES, "a pod on m%u violates its %s (invariant 21)",
                     node->index, kind);
            return false;
        }
    }
    return true;
}

bool affinity_settled(struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->nodes[i].core != NULL && !is_settled(sim, &sim->nodes[i], reason))
            return false;
    return true;
}
