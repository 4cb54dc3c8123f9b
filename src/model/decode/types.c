#include "model/types.h"

#include <string.h>

#include "base/bisect.h"

const char *model_pairs_get(const struct model_pairs *pairs, const char *key)
{
    size_t at;
    BISECT(at, pairs->count, strcmp(pairs->items[at].key, key) < 0);
    return at < pairs->count && strcmp(pairs->items[at].key, key) == 0 ? pairs->items[at].value
                                                                       : NULL;
}

bool model_pairs_contain(const struct model_pairs *pairs, const struct model_pairs *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *value = model_pairs_get(pairs, wanted->items[i].key);
        if (value == NULL || strcmp(value, wanted->items[i].value) != 0)
            return false;
    }
    return true;
}

static bool value_listed(const struct model_selector_expression *expression, const char *value)
{
    for (size_t i = 0; i < expression->values_count; i++)
        if (strcmp(expression->values[i], value) == 0)
            return true;
    return false;
}

static bool expression_matches(const struct model_selector_expression *expression,
                               const struct model_pairs *labels)
{
    const char *value = model_pairs_get(labels, expression->key);
    switch (expression->operator) {
    case MODEL_SELECTOR_IN:
        return value != NULL && value_listed(expression, value);
    case MODEL_SELECTOR_NOT_IN: /* As in Kubernetes, a missing label also matches. */
        return value == NULL || !value_listed(expression, value);
    case MODEL_SELECTOR_EXISTS:
        return value != NULL;
    case MODEL_SELECTOR_DOES_NOT_EXIST:
        return value == NULL;
    }
    return false;
}

bool model_selector_matches(const struct model_selector *selector, const struct model_pairs *labels)
{
    if (!model_pairs_contain(labels, &selector->match_labels))
        return false;
    for (size_t i = 0; i < selector->expressions_count; i++)
        if (!expression_matches(&selector->expressions[i], labels))
            return false;
    return true;
}

static bool any_address(const char *ip)
{
    return ip[0] == '\0' || strcmp(ip, "0.0.0.0") == 0 || strcmp(ip, "::") == 0;
}

bool model_host_port_conflicts(const struct model_host_port *a, const struct model_host_port *b)
{
    return a->port == b->port && a->protocol == b->protocol &&
           (any_address(a->host_ip) || any_address(b->host_ip) ||
            strcmp(a->host_ip, b->host_ip) == 0);
}

bool model_toleration_matches(const struct model_toleration *toleration, const char *taint_key,
                              const char *taint_value, enum model_taint_effect effect)
{
    if (toleration->effect != MODEL_TAINT_ANY && toleration->effect != effect)
        return false;
    if (toleration->key[0] != '\0' && strcmp(toleration->key, taint_key) != 0)
        return false;
    return toleration->exists || strcmp(toleration->value, taint_value) == 0;
}
