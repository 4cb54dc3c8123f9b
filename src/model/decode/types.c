#include "model/types.h"

#include <string.h>

#include "base/bisect.h"
#include "base/text.h"

const char *const model_protocol_names[] = {"TCP", "UDP", "SCTP", NULL};

const char *model_pairs_get(const struct model_pairs *pairs, const char *key)
{
    size_t at;
    BISECT(at, pairs->count, strcmp(pairs->items[at].key, key) < 0);
    return at < pairs->count && string_equal(pairs->items[at].key, key) ? pairs->items[at].value
                                                                        : NULL;
}

bool model_pairs_contain(const struct model_pairs *pairs, const struct model_pairs *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *value = model_pairs_get(pairs, wanted->items[i].key);
        if (value == NULL || !string_equal(value, wanted->items[i].value))
            return false;
    }
    return true;
}

bool model_requirement_matches(const struct kube_label_selector_requirement *requirement,
                               const char *value)
{
    const enum kube_operator test = requirement->operator;
    if (value == NULL)
        return test == KUBE_OPERATOR_NOT_IN || test == KUBE_OPERATOR_DOES_NOT_EXIST;
    return test == KUBE_OPERATOR_EXISTS ||
           test == (model_strings_contain(&requirement->values, value) ? KUBE_OPERATOR_IN
                                                                       : KUBE_OPERATOR_NOT_IN);
}

bool model_selector_matches(const struct kube_label_selector *selector,
                            const struct model_pairs *labels)
{
    if (!model_pairs_contain(labels, &selector->match_labels))
        return false;
    KUBE_FOREACH (requirement, selector->match_expressions)
        if (!model_requirement_matches(requirement, model_pairs_get(labels, requirement->key)))
            return false;
    return true;
}

static bool any_address(const char *ip)
{
    return ip[0] == '\0' || STRING_IS_ONE_OF(ip, "0.0.0.0", "::");
}

bool model_host_port_conflicts(const struct model_host_port *a, const struct model_host_port *b)
{
    return a->port == b->port && a->protocol == b->protocol &&
           (any_address(a->host_ip) || any_address(b->host_ip) ||
            string_equal(a->host_ip, b->host_ip));
}

bool model_toleration_matches(const struct kube_toleration *toleration, const char *taint_key,
                              const char *taint_value, enum kube_taint_effect effect)
{
    if (toleration->effect != KUBE_TAINT_EFFECT_UNSET && toleration->effect != effect)
        return false;
    if (toleration->key[0] != '\0' && !string_equal(toleration->key, taint_key))
        return false;
    return toleration->operator == KUBE_TOLERATION_OPERATOR_EXISTS ||
           string_equal(toleration->value, taint_value);
}

bool model_strings_contain(const struct model_strings *strings, const char *text)
{
    KUBE_FOREACH (item, *strings)
        if (string_equal(item, text))
            return true;
    return false;
}
