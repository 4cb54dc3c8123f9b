#include "tests/sim/src/checks/eligibility.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/units/quantity.h"

#define CORDON_TAINT "node.kubernetes.io/unschedulable"

static bool has_text(const json_t *json, const char *path, const char *text)
{
    return string_equal(field_text(json, path), text);
}

json_t *sim_template_parse(struct bytes body)
{
    json_auto_t *object = model_body_parse(body);
    json_t *template = has_text(object, "kind", "Pod") ? object : field_at(object, "spec.template");
    ASSERT(field_at(template, "spec.containers") != NULL);
    /* Of the tolerations that the DaemonSet controller adds, only this one matters here. */
    if (has_text(object, "kind", "DaemonSet"))
        json_append_to(field_at(template, "spec"), "tolerations",
                       json_pack("{s:s, s:s}", "key", CORDON_TAINT, "operator", "Exists"));
    return json_incref(template);
}

struct wire_resources sim_template_requests(const json_t *template)
{
    struct wire_resources sum = {.cpu_milli = 0};
    JSON_ARRAY_FOREACH (container, field_at(template, "spec.containers")) {
        const json_t *requests = field_at(container, "resources.requests");
        uint64_t amount = 0;
        if (model_quantity_parse_milli(field_text(requests, "cpu"), &amount) == MODEL_QUANTITY_OK)
            sum.cpu_milli += amount;
        if (model_quantity_parse_whole(field_text(requests, "memory"), &amount) ==
            MODEL_QUANTITY_OK)
            sum.memory_bytes += amount;
    }
    return sum;
}

const struct wire_member *sim_node_record(const struct sim_node *node)
{
    struct core_member self;
    ASSERT(core_member(node->core, node->node_id, &self));
    return self.record;
}

const struct bytes *sim_node_label(const struct sim_node *node, const char *name)
{
    const struct wire_member *record = sim_node_record(node);
    for (size_t i = 0; i < record->labels_count; i++)
        if (bytes_equal_string(record->labels[i].name, name))
            return &record->labels[i].value;
    return NULL;
}

/* ---- Node affinity */

static bool meets_bound(const json_t *expression, struct bytes value)
{
    char text[32], *end = NULL;
    TEXT_FORMAT(text, "%.*s", (int)value.size_bytes, (const char *)value.data);
    const long long number = strtoll(text, &end, 10);
    const long long bound =
        strtoll(json_text(json_array_get(field_at(expression, "values"), 0)), NULL, 10);
    return end != text && *end == '\0' &&
           (has_text(expression, "operator", "Gt") ? number > bound : number < bound);
}

static bool meets_expression(const json_t *expression, const struct bytes *value)
{
    const bool is_negated = has_text(expression, "operator", "NotIn");
    if (value == NULL)
        return is_negated || has_text(expression, "operator", "DoesNotExist");
    if (has_text(expression, "operator", "Gt") || has_text(expression, "operator", "Lt"))
        return meets_bound(expression, *value);
    JSON_ARRAY_FOREACH (listed, field_at(expression, "values"))
        if (bytes_equal_string(*value, json_text(listed)))
            return !is_negated;
    return is_negated || has_text(expression, "operator", "Exists");
}

static bool meets_term(const struct sim_node *node, const json_t *term)
{
    const json_t *labels = field_at(term, "matchExpressions"),
                 *fields = field_at(term, "matchFields");
    JSON_ARRAY_FOREACH (expression, labels)
        if (!meets_expression(expression, sim_node_label(node, field_text(expression, "key"))))
            return false;
    JSON_ARRAY_FOREACH (expression, fields)
        if (!meets_expression(expression, &sim_node_record(node)->name))
            return false;
    return json_array_size(labels) + json_array_size(fields) > 0;
}

static bool meets_affinity(const struct sim_node *node, const json_t *template)
{
    const json_t *required = field_at(
        template, "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    JSON_ARRAY_FOREACH (term, field_at(required, "nodeSelectorTerms"))
        if (meets_term(node, term))
            return true;
    return required == NULL;
}

/* ---- Taints */

static bool is_tolerated(const json_t *template, const struct wire_taint *taint)
{
    JSON_ARRAY_FOREACH (toleration, field_at(template, "spec.tolerations")) {
        const char *key = field_text(toleration, "key"), *effect = field_text(toleration, "effect");
        if ((key[0] == '\0' || bytes_equal_string(taint->name, key)) &&
            (effect[0] == '\0' || bytes_equal_string(taint->effect, effect)) &&
            (has_text(toleration, "operator", "Exists") ||
             bytes_equal_string(taint->value, field_text(toleration, "value"))))
            return true;
    }
    return false;
}

bool sim_node_has_untolerated_taint(const struct sim_node *node, const json_t *template,
                                    const char *effect)
{
    const struct wire_member *record = sim_node_record(node);
    for (size_t i = 0; i < record->taints_count; i++)
        if (bytes_equal_string(record->taints[i].effect, effect) &&
            !is_tolerated(template, &record->taints[i]))
            return true;
    return false;
}

/* ---- Verdicts */

const char *sim_node_excludes(const struct sim_node *node, const json_t *template)
{
    const struct wire_member *record = sim_node_record(node);
    const struct wire_taint cordon = {.name = bytes_of_string(CORDON_TAINT),
                                      .effect = bytes_of_string("NoSchedule")};
    const char *node_name = field_text(template, "spec.nodeName");
    if (node_name[0] != '\0' && !bytes_equal_string(record->name, node_name))
        return "its nodeName";
    JSON_OBJECT_FOREACH (name, wanted, field_at(template, "spec.nodeSelector")) {
        const struct bytes *value = sim_node_label(node, name);
        if (value == NULL || !bytes_equal_string(*value, json_text(wanted)))
            return "its nodeSelector";
    }
    if (!meets_affinity(node, template))
        return "its node affinity";
    if (sim_node_has_untolerated_taint(node, template, "NoSchedule") ||
        sim_node_has_untolerated_taint(node, template, "NoExecute"))
        return "a taint";
    return record->unschedulable && !is_tolerated(template, &cordon) ? "a cordon" : NULL;
}

bool sim_node_has_capacity(const struct sim_node *node, const json_t *template)
{
    const struct wire_resources requests = sim_template_requests(template);
    const struct wire_resources *capacity = &sim_node_record(node)->capacity;
    return node->used_cpu_milli + requests.cpu_milli <= capacity->cpu_milli &&
           node->used_memory_bytes + requests.memory_bytes <= capacity->memory_bytes;
}

bool sim_node_fits(const struct sim_node *node, const json_t *template)
{
    return sim_node_excludes(node, template) == NULL && sim_node_has_capacity(node, template);
}
