/* Decides whether a node may run a pod at all: node selectors, node affinity, taints and the size
 * of the node. The node's current load plays no part. */
#include "placement/eligibility.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/qos.h"
#include "src/core/placement/shortage.h"

#define TAINT_TEXT_BYTES_MAX 320

static bool selector_matches(const struct model_pairs *selector, const struct wire_member *member)
{
    for (size_t i = 0; i < selector->count; i++) {
        const struct bytes *value = place_node_label(member, selector->items[i].key);
        if (value == NULL || !bytes_equal_string(*value, selector->items[i].value))
            return false;
    }
    return true;
}

const struct bytes *place_node_label(const struct wire_member *member, const char *key)
{
    for (size_t i = 0; i < member->labels_count; i++)
        if (bytes_equal_string(member->labels[i].name, key))
            return &member->labels[i].value;
    return NULL;
}

/* Returns true if a label's value satisfies one requirement of a node selector term. `value` is
 * NULL if the node lacks the label, which satisfies only NotIn and DoesNotExist. */
static bool requirement_holds(const struct kube_node_selector_requirement *requirement,
                              const struct bytes *value)
{
    const enum kube_operator test = requirement->operator;
    const struct model_strings values = requirement->values;
    int64_t number, bound;
    if (value == NULL)
        return test == KUBE_OPERATOR_NOT_IN || test == KUBE_OPERATOR_DOES_NOT_EXIST;
    if (test == KUBE_OPERATOR_GT || test == KUBE_OPERATOR_LT)
        return values.count == 1 &&
               model_number_parse(values.items[0], strlen(values.items[0]), &bound) &&
               model_number_parse((const char *)value->data, value->size_bytes, &number) &&
               (test == KUBE_OPERATOR_GT ? number > bound : number < bound);
    bool listed = false;
    KUBE_FOREACH (item, values)
        listed = listed || bytes_equal_string(*value, item);
    return test == KUBE_OPERATOR_EXISTS ||
           test == (listed ? KUBE_OPERATOR_IN : KUBE_OPERATOR_NOT_IN);
}

static bool all_hold(const struct kube_node_selector_term *term, const struct wire_member *member)
{
    KUBE_FOREACH (requirement, term->match_expressions)
        if (!requirement_holds(requirement, place_node_label(member, requirement->key)))
            return false;
    KUBE_FOREACH (requirement, term->match_fields) /* metadata.name is the only field. */
        if (!requirement_holds(requirement, &member->name))
            return false;
    return true;
}

/* Returns true if the pod has no required nodeAffinity, or the node matches one of its terms. As in
 * Kubernetes, a term without requirements matches no node. */
static bool affinity_matches(const struct model_workload *workload,
                             const struct wire_member *member)
{
    KUBE_FOREACH (term, workload->node_terms)
        if (term->match_expressions.count + term->match_fields.count > 0 && all_hold(term, member))
            return true;
    return workload->node_terms.count == 0;
}

bool place_matches_node(const struct model_workload *workload, const struct wire_member *member)
{
    return selector_matches(&workload->node_selector, member) && affinity_matches(workload, member);
}

/* An empty preferred term matches every node, unlike an empty required term (Kubernetes:
 * PreferredSchedulingTerm). */
int64_t place_node_points(const struct model_workload *workload, const struct wire_member *member)
{
    int64_t points = 0;
    KUBE_FOREACH (term, workload->node_preferences)
        if (all_hold(term->preference, member))
            points += term->weight;
    return points;
}

static void copy_text(struct bytes bytes, char text[static TAINT_TEXT_BYTES_MAX])
{
    size_t size_bytes =
        bytes.size_bytes < TAINT_TEXT_BYTES_MAX ? bytes.size_bytes : TAINT_TEXT_BYTES_MAX - 1;
    if (size_bytes > 0)
        memcpy(text, bytes.data, size_bytes);
    text[size_bytes] = '\0';
}

static enum kube_taint_effect effect_of(struct bytes effect)
{
    if (bytes_equal_string(effect, "PreferNoSchedule"))
        return KUBE_TAINT_EFFECT_PREFER_NO_SCHEDULE;
    if (bytes_equal_string(effect, "NoExecute"))
        return KUBE_TAINT_EFFECT_NO_EXECUTE;
    return KUBE_TAINT_EFFECT_NO_SCHEDULE; /* Unknown effects count as NoSchedule. */
}

/* Returns the pod's first toleration that matches a taint, or NULL. The taint of a leaving node is
 * never tolerated, not even by a toleration that matches every key. */
static const struct kube_toleration *find_toleration(const struct model_workload *workload,
                                                     const char *key, const char *value,
                                                     enum kube_taint_effect effect)
{
    KUBE_FOREACH (toleration, workload->tolerations)
        if (model_toleration_matches(toleration, key, value, effect))
            return !string_equal(key, PLACE_TAINT_LEAVING) ? toleration : NULL;
    return NULL;
}

static bool is_cordoned_for(const struct model_workload *workload, const struct wire_member *member)
{
    return member->unschedulable && find_toleration(workload, "node.kubernetes.io/unschedulable",
                                                    "", KUBE_TAINT_EFFECT_NO_SCHEDULE) == NULL;
}

static const struct kube_toleration *toleration_of(const struct model_workload *workload,
                                                   const struct wire_taint *taint)
{
    char key[TAINT_TEXT_BYTES_MAX] = "";
    char value[TAINT_TEXT_BYTES_MAX] = "";
    copy_text(taint->name, key);
    copy_text(taint->value, value);
    return find_toleration(workload, key, value, effect_of(taint->effect));
}

/* Returns true if the pod tolerates the taint. As in Kubernetes, every pod that is not BestEffort
 * implicitly tolerates the NoSchedule taint for memory pressure. */
static bool tolerated(const struct model_workload *workload, const struct wire_taint *taint)
{
    return toleration_of(workload, taint) != NULL ||
           (!workload->best_effort && effect_of(taint->effect) == KUBE_TAINT_EFFECT_NO_SCHEDULE &&
            bytes_equal_string(taint->name, MODEL_TAINT_MEMORY_PRESSURE));
}

/* Returns true if the node has a taint with this effect that the pod does not tolerate. */
static bool has_taint(const struct model_workload *workload, const struct wire_member *member,
                      enum kube_taint_effect effect)
{
    for (size_t i = 0; i < member->taints_count; i++)
        if (effect_of(member->taints[i].effect) == effect &&
            !tolerated(workload, &member->taints[i]))
            return true;
    return false;
}

uint64_t place_count_devices(const struct wire_resources *resources, const char *name)
{
    for (size_t i = 0; i < resources->devices_count; i++)
        if (bytes_equal_string(resources->devices[i].name, name))
            return resources->devices[i].count;
    return 0;
}

bool place_is_short(const struct model_requests *requests, const struct wire_resources *used,
                    const struct wire_resources *capacity, struct place_reason *reason)
{
    if (is_short_of("pods", AMOUNT_COUNT, 1, used->pods, capacity->pods, reason) ||
        is_short_of("cpu", AMOUNT_MILLI, requests->cpu_milli, used->cpu_milli, capacity->cpu_milli,
                    reason) ||
        is_short_of("memory", AMOUNT_BYTES, requests->memory_bytes, used->memory_bytes,
                    capacity->memory_bytes, reason) ||
        is_short_of("ephemeral-storage", AMOUNT_BYTES, requests->ephemeral_bytes,
                    used->ephemeral_bytes, capacity->ephemeral_bytes, reason))
        return true;
    if (place_gpus_are_short(place_gpus_of(capacity), requests, used->held_gpus, reason))
        return true;
    /* The GPU memory that a pod requests must be on one GPU, so the node's total is not enough to
     * go by. A node that does not list its GPUs is assumed to have equal ones. */
    if (requests->gpu_group != 0 && capacity->gpus_count == 0 &&
        is_short_of(MODEL_GPU_MEMORY, AMOUNT_COUNT,
                    model_requests_count(requests, MODEL_GPU_MEMORY), 0,
                    place_card_mib(place_count_devices(capacity, MODEL_GPU_MEMORY),
                                   place_count_devices(capacity, MODEL_GPU)),
                    reason))
        return true;
    for (size_t i = 0; i < requests->extended_count; i++) {
        const char *name = requests->extended[i].name;
        /* On a node that lists its GPUs, memory is a limit of each GPU, so the sum of what other
         * pods have requested does not count. */
        const bool is_per_gpu = capacity->gpus_count > 0 && string_equal(name, MODEL_GPU_MEMORY);
        if (is_short_of(name, AMOUNT_COUNT, requests->extended[i].count,
                        is_per_gpu ? 0 : place_count_devices(used, name),
                        place_count_devices(capacity, name), reason))
            return true;
    }
    return false;
}

static bool is_too_small(const struct model_requests *requests,
                         const struct wire_resources *capacity, struct place_reason *reason)
{
    static const struct wire_resources nothing;
    return place_is_short(requests, &nothing, capacity, reason);
}

enum place_verdict place_eligible(const struct model_workload *workload,
                                  const struct wire_member *member)
{
    if (workload->node_name[0] != '\0' && !bytes_equal_string(member->name, workload->node_name))
        return PLACE_OTHER_NODE_NAMED;
    if (is_cordoned_for(workload, member))
        return PLACE_CORDONED;
    if (!selector_matches(&workload->node_selector, member))
        return PLACE_SELECTOR;
    if (!affinity_matches(workload, member))
        return PLACE_AFFINITY;
    if (place_is_tainted(workload, member))
        return PLACE_TAINT;
    return is_too_small(&workload->requests, &member->capacity, NULL) ? PLACE_TOO_SMALL
                                                                      : PLACE_ELIGIBLE;
}

bool place_is_tainted(const struct model_workload *workload, const struct wire_member *member)
{
    return is_cordoned_for(workload, member) ||
           has_taint(workload, member, KUBE_TAINT_EFFECT_NO_SCHEDULE) ||
           place_evicts(workload, member);
}

bool place_has_no_execute_taint(const struct wire_member *member)
{
    for (size_t i = 0; i < member->taints_count; i++)
        if (effect_of(member->taints[i].effect) == KUBE_TAINT_EFFECT_NO_EXECUTE)
            return true;
    return false;
}

bool place_evicts(const struct model_workload *workload, const struct wire_member *member)
{
    return has_taint(workload, member, KUBE_TAINT_EFFECT_NO_EXECUTE);
}

int64_t place_toleration_seconds(const struct model_workload *workload,
                                 const struct wire_member *member)
{
    int64_t seconds = MODEL_TOLERATE_FOREVER;
    for (size_t i = 0; i < member->taints_count; i++) {
        const struct kube_toleration *toleration =
            effect_of(member->taints[i].effect) == KUBE_TAINT_EFFECT_NO_EXECUTE
                ? toleration_of(workload, &member->taints[i])
                : NULL;
        if (toleration != NULL && toleration->has_toleration_seconds &&
            toleration->toleration_seconds < seconds)
            seconds = toleration->toleration_seconds > 0 ? toleration->toleration_seconds : 0;
    }
    return seconds;
}

bool place_avoided(const struct model_workload *workload, const struct wire_member *member)
{
    return member->flapping || has_taint(workload, member, KUBE_TAINT_EFFECT_PREFER_NO_SCHEDULE);
}

enum place_verdict place_explain(const struct model_workload *workload,
                                 const struct wire_member *member, struct place_reason *reason)
{
    static const struct {
        enum cause cause;
        const char *text;
    } reasons[] = {
        [PLACE_ELIGIBLE] = {CAUSE_NONE, "eligible"},
        [PLACE_OTHER_NODE_NAMED] = {CAUSE_CONSTRAINTS, "spec.nodeName names another node"},
        [PLACE_CORDONED] = {CAUSE_CORDONED, "the node is cordoned"},
        [PLACE_SELECTOR] = {CAUSE_CONSTRAINTS, "the node's labels do not match spec.nodeSelector"},
        [PLACE_AFFINITY] = {CAUSE_CONSTRAINTS,
                            "the node's labels do not match spec.affinity.nodeAffinity"},
        [PLACE_TAINT] = {CAUSE_TAINTED, "the node has a taint that the pod does not tolerate"},
        [PLACE_TOO_SMALL] = {CAUSE_OTHER, "the node is too small"},
    };
    const enum place_verdict verdict = place_eligible(workload, member);
    ASSERT(verdict < ARRAY_LENGTH(reasons));
    place_reason_set(reason, reasons[verdict].cause, "%s", reasons[verdict].text);
    if (verdict == PLACE_TOO_SMALL)
        (void)is_too_small(&workload->requests, &member->capacity, reason);
    return verdict;
}
