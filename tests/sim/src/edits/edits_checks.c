/* The invariants of a settled cluster whose rollouts may be stuck. Pods are counted where they run,
 * and compared with the stored workload. */
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "tests/sim/src/checks/eligibility.h"
#include "tests/sim/src/edits/edits.h"
#include "tests/sim/src/workloads/http_client.h"

#define LIST_MS_MAX 30000

/* ---- The templates that have served */

uint32_t edits_version_of(const json_t *template)
{
    return (uint32_t)strtoul(field_text(template, "metadata.labels.version"), NULL, 10);
}

static uint64_t bit_of_slot(const struct sim_pod *pod)
{
    return UINT64_C(1) << pod->slot.ordinal % 64;
}

static uint32_t count_bits(uint64_t bits)
{
    return (uint32_t)__builtin_popcountll(bits);
}

void edits_pod_ready(struct sim *sim, const struct sim_pod *pod)
{
    for (size_t i = 0; sim->edits != NULL && i < EDITED_COUNT; i++) {
        struct edited *workload = &sim->edits->workloads[i];
        if (!string_equal(field_text(pod->template, "metadata.labels.app"), workload->name))
            continue;
        struct template_history *history = &workload->histories[edits_version_of(pod->template)];
        history->served_slots |= bit_of_slot(pod);
        if (history->template == NULL)
            history->template = json_incref(pod->template);
    }
}

void edits_forget_replaced(struct sim *sim, struct edited *workload)
{
    uint64_t slots = 0, template_hash = 0;
    EDITED_PODS_FOREACH (sim, workload, node, pod) {
        if (!pod->ready || edits_version_of(pod->template) != workload->version)
            return;
        slots |= bit_of_slot(pod);
        template_hash = pod->template_hash;
    }
    if (slots == 0 || count_bits(slots) != workload->replicas || !LIST_EMPTY(&sim->writes))
        return;
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (finished_rollouts_last(&sim->nodes[i], workload->uid) != template_hash)
            return;
    workload->finished_replicas = workload->replicas;
    workload->finished_strategy = workload->strategy;
    workload->finished_version = workload->version;
    workload->next_version = 0;
    workload->is_plain = true;
    for (uint32_t i = 0; i < workload->templates_count; i++)
        if (i != workload->version)
            workload->histories[i].served_slots = workload->histories[i].replica_counts = 0;
}

/* Returns true if the template has served in as many slots as some write asked for. */
static bool may_have_finished(const struct template_history *history)
{
    return history->replica_counts != 0 &&
           count_bits(history->served_slots) >= (uint32_t)__builtin_ctzll(history->replica_counts);
}

static bool fits_somewhere(const struct sim *sim, const struct template_history *history)
{
    for (uint32_t i = 0; i < sim->options.nodes && history->template != NULL; i++)
        if (sim_node_fits(&sim->nodes[i], history->template))
            return true;
    return false;
}

/* Any template that has served may be the old one of some slot, so all of them must fit. */
static bool old_templates_fit(const struct sim *sim, const struct edited *workload, uint32_t target)
{
    for (uint32_t i = 0; i < workload->templates_count; i++) {
        const struct template_history *history = &workload->histories[i];
        if (((i != target && history->served_slots != 0) || may_have_finished(history)) &&
            !fits_somewhere(sim, history))
            return false;
    }
    return true;
}

/* ---- Invariants 60 to 62 */

struct pod_census {
    uint32_t replicas; /* For a DaemonSet, the nodes that have a pod. */
    uint32_t target, pods_count;
    uint64_t ready_slots;
    bool is_ordered, is_paused;
    struct sim_bounds bounds;
};

static struct pod_census take_census(struct sim *sim, const struct edited *workload,
                                     struct bytes body)
{
    json_auto_t *object = model_body_parse(body);
    const struct sim_node *last = NULL;
    struct pod_census census = {
        .replicas = (uint32_t)field_number(object, "spec.replicas", 0),
        .target = edits_version_of(field_at(object, "spec.template")),
        .is_paused = field_true(object, "spec.paused"),
        .is_ordered = string_equal(field_text(object, "spec.podManagementPolicy"), "OrderedReady")};
    EDITED_PODS_FOREACH (sim, workload, node, pod) {
        census.pods_count++;
        census.ready_slots |= pod->ready && !pod->stopping ? bit_of_slot(pod) : 0;
        census.replicas += workload->kind == EDITED_DAEMONSET && node != last;
        last = node;
    }
    census.bounds = rollout_bounds(object, census.replicas);
    return census;
}

/* As in Kubernetes, further edits can move replicas to a broken template for good. So can the loss
 * of a StatefulSet's pod. */
static bool is_available(const struct sim *sim, const struct edited *workload,
                         const struct pod_census *census)
{
    const struct template_history *target = &workload->histories[census->target];
    if (workload->kind == EDITED_DAEMONSET || !census->bounds.is_rolling || !workload->is_plain ||
        (workload->kind == EDITED_STATEFULSET && sim->options.faults != 0) ||
        !old_templates_fit(sim, workload, census->target))
        return true;
    /* An updated replica never returns to the old template. */
    const uint64_t stranded_slots =
        !fits_somewhere(sim, target) ? target->served_slots & ~census->ready_slots : 0;
    return (census->is_ordered && stranded_slots != 0) ||
           count_bits(census->ready_slots | stranded_slots) + census->bounds.unavailable >=
               census->replicas;
}

static bool is_within_surge(const struct pod_census *census)
{
    /* An ordered StatefulSet scales down only while the pods before the last one are Ready.
     * Recreate has no maxSurge, and a pause keeps the pods that an earlier strategy has added. */
    const uint32_t first_unready = (uint32_t)__builtin_ctzll(~census->ready_slots);
    return census->pods_count <= census->replicas + census->bounds.surge ||
           (census->is_ordered && first_unready + 1 < census->pods_count) ||
           (census->is_paused && !census->bounds.is_rolling);
}

bool edits_hold(struct sim *sim, const struct edited *workload, char *reason)
{
    const struct store_object *object = core_get(sim->nodes[0].core, workload->key);
    if (object == NULL)
        return true;
    EDITED_PODS_FOREACH (sim, workload, node, pod) {
        if (!sim_node_has_untolerated_taint(node, pod->template, "NoExecute"))
            continue;
        snprintf(reason, SIM_REASON_BYTES,
                 "invariant 62: %s keeps a pod on m%u despite a NoExecute taint", workload->name,
                 node->index);
        return false;
    }
    const struct pod_census census = take_census(sim, workload, object->body);
    if (!is_available(sim, workload, &census))
        snprintf(reason, SIM_REASON_BYTES,
                 "invariant 60: %s has %u of %u pods Ready, but its old template fits and "
                 "maxUnavailable is %u",
                 workload->name, count_bits(census.ready_slots), census.replicas,
                 census.bounds.unavailable);
    else if (!is_within_surge(&census))
        snprintf(reason, SIM_REASON_BYTES,
                 "invariant 61: %s has %u pods for %u replicas, but maxSurge is %u", workload->name,
                 census.pods_count, census.replicas, census.bounds.surge);
    else
        return true;
    return false;
}

/* ---- Invariant 63 */

static json_t *list_pods(struct sim *sim, struct sim_node *node)
{
    struct sim_http http = {.sim = NULL};
    const uint64_t give_up_ms = sim->now_ms + LIST_MS_MAX;
    sim_http_send(
        sim, &http, node,
        &(struct sim_http_request){.method = "GET", .target = "/api/v1/namespaces/default/pods"});
    while (sim_http_is_busy(&http) && sim->now_ms < give_up_ms &&
           sim_run_until(sim, sim->now_ms + 1))
        continue;
    json_t *list = sim_http_json(&http);
    sim_http_reset(&http);
    return list;
}

static bool is_listed_with_labels(const json_t *list, const struct sim_node *host,
                                  const struct sim_pod *pod)
{
    const struct wire_assignment *own = core_assignment_of_pod(host->core, pod->uid);
    const json_t *labels = NULL;
    JSON_ARRAY_FOREACH (item, field_at(list, "items"))
        if (own != NULL && bytes_equal_string(own->pod_name, field_text(item, "metadata.name")))
            labels = field_at(item, "metadata.labels");
    JSON_OBJECT_FOREACH (name, value, field_at(pod->template, "metadata.labels"))
        if (!json_equal(value, json_object_get(labels, name)))
            return false;
    return true;
}

static bool is_endpoint(struct sim_node *observer, const struct sim_pod *pod)
{
    const struct service *service = services_find(core_services(observer->core), "default", "all");
    for (size_t i = 0; service != NULL && i < service->endpoints_count; i++)
        if (memcmp(service->endpoints[i].pod_uid, pod->uid, sizeof(pod->uid)) == 0)
            return service->endpoints[i].ready;
    return false;
}

void edits_check_labels(struct sim *sim, struct sim_node *observer, char *reason)
{
    json_auto_t *list = sim->options.no_api ? NULL : list_pods(sim, observer);
    for (size_t i = 0; i < EDITED_COUNT; i++) {
        const struct edited *workload = &sim->edits->workloads[i];
        EDITED_PODS_FOREACH (sim, workload, node, pod) {
            const bool is_listed = sim->options.no_api || is_listed_with_labels(list, node, pod);
            if (!is_listed || (pod->ready && !is_endpoint(observer, pod)))
                snprintf(reason, SIM_REASON_BYTES,
                         "invariant 63: %s has a v%u pod on m%u that m%u does not %s",
                         workload->name, edits_version_of(pod->template), node->index,
                         observer->index,
                         is_listed ? "select for its Service" : "list with its labels");
        }
    }
}
