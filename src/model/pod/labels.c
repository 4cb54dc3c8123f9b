/* Matches selectors and inter-pod rules against the labels of one pod. */
#include "model/pod/labels.h"

#include <inttypes.h>
#include <string.h>

#include "base/text.h"

struct model_pod_labels model_pod_labels_of(const struct model_workload *spec,
                                            const uint8_t workload_uid[static 16], uint32_t ordinal)
{
    const struct model_kind_info *kind = model_kind_info(spec->kind);
    return (struct model_pod_labels){.pairs = spec->template_labels,
                                     .kind = spec->is_mutated ? NULL : kind,
                                     .workload_name = spec->name,
                                     .origin = {workload_uid, spec->template_hash},
                                     .ordinal = ordinal,
                                     .is_indexed = kind->index_label != NULL &&
                                                   (!kind->runs_to_completion || spec->run.indexed),
                                     .has_manual_selector = spec->has_manual_selector};
}

static bool is_slot_label(const struct model_pod_labels *pod, const char *key)
{
    return pod->kind != NULL && pod->is_indexed &&
           (string_equal(key, pod->kind->index_label) ||
            (pod->kind->name_label != NULL && string_equal(key, pod->kind->name_label)));
}

static bool has_any_value(const struct model_pod_labels *pod, const char *key)
{
    return pod->ordinal == MODEL_ORDINAL_ANY && is_slot_label(pod, key);
}

/* Returns NULL if the pod lacks the label. The empty buffer `text` may receive the value. */
static const char *pod_label_value(const struct model_pod_labels *pod, const char *key,
                                   struct buf *text)
{
    if (is_slot_label(pod, key)) {
        if (!string_equal(key, pod->kind->index_label))
            buf_printf(text, "%s-", pod->workload_name);
        buf_printf(text, "%" PRIu32, pod->ordinal);
        return buf_text(text);
    }
    const char *shared =
        pod->kind != NULL && !pod->has_manual_selector
            ? model_pod_shared_label(pod->kind, pod->workload_name, &pod->origin, key, text)
            : NULL;
    return shared != NULL ? shared : model_pairs_get(&pod->pairs, key);
}

/* Returns true if the pod's label has `value` or, unless `is_equal`, if it does not. */
static bool pod_label_is(const struct model_pod_labels *pod, const char *key, const char *value,
                         bool is_equal)
{
    buf_auto_t text = BUF_INIT;
    const char *own = pod_label_value(pod, key, &text);
    return (own != NULL && string_equal(own, value)) == is_equal || has_any_value(pod, key);
}

bool model_pod_labels_match(const struct kube_label_selector *selector,
                            const struct model_pod_labels *pod)
{
    KUBE_FOREACH (wanted, selector->match_labels)
        if (!pod_label_is(pod, wanted.key, wanted.value, true))
            return false;
    KUBE_FOREACH (requirement, selector->match_expressions) {
        buf_auto_t text = BUF_INIT;
        if (!has_any_value(pod, requirement->key) &&
            !model_requirement_matches(requirement, pod_label_value(pod, requirement->key, &text)))
            return false;
    }
    return true;
}

/* As in Kubernetes, a label that the owner lacks is skipped. */
static bool label_keys_match(struct model_strings keys, bool is_equal,
                             const struct model_pod_labels *owner,
                             const struct model_pod_labels *pod)
{
    KUBE_FOREACH (key, keys) {
        buf_auto_t text = BUF_INIT;
        const char *value = pod_label_value(owner, key, &text);
        if (value != NULL && !has_any_value(owner, key) && !pod_label_is(pod, key, value, is_equal))
            return false;
    }
    return true;
}

bool model_rule_selects(const struct model_pod_rule *rule, const struct model_pod_labels *owner,
                        const struct model_pod_labels *pod)
{
    return rule->selector->is_set && model_pod_labels_match(rule->selector, pod) &&
           label_keys_match(rule->match_keys, true, owner, pod) &&
           label_keys_match(rule->mismatch_keys, false, owner, pod);
}

bool model_rule_reads_slot(const struct model_pod_rule *rule, const struct model_pod_labels *pod)
{
    bool reads = false;
    KUBE_FOREACH (label, rule->selector->match_labels)
        reads = reads || is_slot_label(pod, label.key);
    KUBE_FOREACH (requirement, rule->selector->match_expressions)
        reads = reads || is_slot_label(pod, requirement->key);
    KUBE_FOREACH (key, rule->match_keys)
        reads = reads || is_slot_label(pod, key);
    KUBE_FOREACH (key, rule->mismatch_keys)
        reads = reads || is_slot_label(pod, key);
    return reads;
}
