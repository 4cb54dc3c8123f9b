#include "model/pod/labels.h"

#include <inttypes.h>
#include <string.h>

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
           (strcmp(key, pod->kind->index_label) == 0 ||
            (pod->kind->name_label != NULL && strcmp(key, pod->kind->name_label) == 0));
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
        if (strcmp(key, pod->kind->index_label) != 0)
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
    return (own != NULL && strcmp(own, value) == 0) == is_equal || has_any_value(pod, key);
}

bool model_pod_labels_match(const struct model_selector *selector,
                            const struct model_pod_labels *pod)
{
    for (size_t i = 0; i < selector->match_labels.count; i++) {
        const struct model_pair *wanted = &selector->match_labels.items[i];
        if (!pod_label_is(pod, wanted->key, wanted->value, true))
            return false;
    }
    for (size_t i = 0; i < selector->expressions_count; i++) {
        buf_auto_t text = BUF_INIT;
        const struct model_selector one = {.expressions = &selector->expressions[i],
                                           .expressions_count = 1};
        const char *key = selector->expressions[i].key;
        const struct model_pair label = {key, pod_label_value(pod, key, &text)};
        if (!has_any_value(pod, key) &&
            !model_selector_matches(&one, &(struct model_pairs){&label, label.value != NULL}))
            return false;
    }
    return true;
}

/* As in Kubernetes, a label that the owner lacks is skipped. */
static bool label_keys_match(const char *const *keys, size_t count, bool is_equal,
                             const struct model_pod_labels *owner,
                             const struct model_pod_labels *pod)
{
    for (size_t i = 0; i < count; i++) {
        buf_auto_t text = BUF_INIT;
        const char *value = pod_label_value(owner, keys[i], &text);
        if (value != NULL && !has_any_value(owner, keys[i]) &&
            !pod_label_is(pod, keys[i], value, is_equal))
            return false;
    }
    return true;
}

bool model_rule_selects(const struct model_pod_rule *rule, const struct model_pod_labels *owner,
                        const struct model_pod_labels *pod)
{
    return !rule->counts_none && model_pod_labels_match(&rule->selector, pod) &&
           label_keys_match(rule->match_keys, rule->match_keys_count, true, owner, pod) &&
           label_keys_match(rule->mismatch_keys, rule->mismatch_keys_count, false, owner, pod);
}

bool model_rule_reads_slot(const struct model_pod_rule *rule, const struct model_pod_labels *pod)
{
    bool reads = false;
    for (size_t i = 0; i < rule->selector.match_labels.count; i++)
        reads = reads || is_slot_label(pod, rule->selector.match_labels.items[i].key);
    for (size_t i = 0; i < rule->selector.expressions_count; i++)
        reads = reads || is_slot_label(pod, rule->selector.expressions[i].key);
    for (size_t i = 0; i < rule->match_keys_count; i++)
        reads = reads || is_slot_label(pod, rule->match_keys[i]);
    for (size_t i = 0; i < rule->mismatch_keys_count; i++)
        reads = reads || is_slot_label(pod, rule->mismatch_keys[i]);
    return reads;
}
