/* Decodes node affinity, pod affinity and topologySpreadConstraints. */
#include <string.h>

#include "decoder.h"
#include "encoding/json/json.h"
#include "model/decode/workload.h"
#include "model/encoding/json_parser.h"

#define REQUIRED  "requiredDuringSchedulingIgnoredDuringExecution"
#define PREFERRED "preferredDuringSchedulingIgnoredDuringExecution"

/* ---- Node affinity */

static void decode_requirement(struct model_decoder *decoder, const json_t *json,
                               struct model_node_requirement *requirement)
{
    static const char *const operators[] = {"In", "NotIn", "Exists", "DoesNotExist",
                                            "Gt", "Lt",    NULL};
    requirement->key = model_decode_text(decoder, json, "key");
    requirement->operator=(enum model_node_operator)
        model_decode_choice(decoder, json, "operator", operators, MODEL_NODE_IN);
    requirement->values = model_decode_strings(decoder, json, "values", &requirement->values_count);
    if (requirement->operator!= MODEL_NODE_GREATER && requirement->operator!= MODEL_NODE_LESS)
        return;
    if (requirement->values_count != 1 ||
        !model_number_parse(requirement->values[0], strlen(requirement->values[0]),
                            &requirement->number))
        model_decode_fail(decoder, "values");
}

static struct model_node_term decode_node_term(struct model_decoder *decoder, const json_t *term)
{
    const json_t *expressions = model_decode_list(decoder, term, "matchExpressions");
    const json_t *fields = model_decode_list(decoder, term, "matchFields");
    size_t count = json_array_size(expressions);
    struct model_node_requirement *requirements = MODEL_ARENA_ARRAY(
        &decoder->arena, struct model_node_requirement, count + json_array_size(fields) + 1);
    for (size_t i = 0; i < count; i++)
        decode_requirement(decoder, model_decode_item(decoder, expressions, i), &requirements[i]);
    for (size_t i = 0; i < json_array_size(fields); i++, count++) {
        decode_requirement(decoder, model_decode_item(decoder, fields, i), &requirements[count]);
        requirements[count].key = NULL; /* metadata.name is the only field. */
    }
    return (struct model_node_term){requirements, count};
}

static void decode_node_terms(struct model_decoder *decoder, const json_t *affinity,
                              struct model_workload *workload)
{
    const json_t *required = model_decode_object(decoder, affinity, REQUIRED);
    const json_t *list = model_decode_list(decoder, required, "nodeSelectorTerms");
    size_t count = json_array_size(list);
    struct model_node_term *terms =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_node_term, count);
    for (size_t i = 0; i < count; i++)
        terms[i] = decode_node_term(decoder, model_decode_item(decoder, list, i));
    workload->node_terms = terms;
    workload->node_terms_count = count;
}

static void decode_node_preferences(struct model_decoder *decoder, const json_t *affinity,
                                    struct model_workload *workload)
{
    const json_t *list = model_decode_list(decoder, affinity, PREFERRED);
    size_t count = json_array_size(list);
    struct model_node_preference *preferences =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_node_preference, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        preferences[i].weight = (uint32_t)model_decode_integer(decoder, item, "weight", 1, 1, 100);
        preferences[i].term =
            decode_node_term(decoder, model_decode_object(decoder, item, "preference"));
    }
    workload->node_preferences = preferences;
    workload->node_preferences_count = count;
}

/* ---- Pod affinity */

static void decode_selected(struct model_decoder *decoder, const json_t *json,
                            struct model_pod_rule *rule)
{
    rule->topology_key = model_decode_text(decoder, json, "topologyKey");
    rule->counts_none = json_object_get(json, "labelSelector") == NULL;
    rule->selector = model_decode_selector(decoder, json, "labelSelector");
    rule->match_keys =
        model_decode_strings(decoder, json, "matchLabelKeys", &rule->match_keys_count);
    rule->mismatch_keys =
        model_decode_strings(decoder, json, "mismatchLabelKeys", &rule->mismatch_keys_count);
}

static void decode_term(struct model_decoder *decoder, const json_t *json,
                        struct model_pod_rule *rule)
{
    decode_selected(decoder, json, rule);
    rule->namespaces = model_decode_strings(decoder, json, "namespaces", &rule->namespaces_count);
    rule->selects_namespaces = json_object_get(json, "namespaceSelector") != NULL;
    rule->namespace_selector = model_decode_selector(decoder, json, "namespaceSelector");
}

static void decode_terms(struct model_decoder *decoder, const json_t *affinity, const char *key,
                         enum model_pod_rule_kind kind, struct model_workload *workload,
                         struct model_pod_rule *rules)
{
    const json_t *terms = model_decode_object(decoder, affinity, key);
    const json_t *required = model_decode_list(decoder, terms, REQUIRED);
    const json_t *preferred = model_decode_list(decoder, terms, PREFERRED);
    for (size_t i = 0; i < json_array_size(required); i++) {
        struct model_pod_rule *rule = &rules[workload->pod_rules_count++];
        *rule = (struct model_pod_rule){.kind = kind, .required = true};
        decode_term(decoder, model_decode_item(decoder, required, i), rule);
    }
    for (size_t i = 0; i < json_array_size(preferred); i++) {
        const json_t *item = model_decode_item(decoder, preferred, i);
        struct model_pod_rule *rule = &rules[workload->pod_rules_count++];
        *rule = (struct model_pod_rule){
            .kind = kind,
            .weight = (uint32_t)model_decode_integer(decoder, item, "weight", 1, 1, 100)};
        decode_term(decoder, model_decode_object(decoder, item, "podAffinityTerm"), rule);
    }
}

static void decode_spreads(struct model_decoder *decoder, const json_t *list,
                           struct model_workload *workload, struct model_pod_rule *rules)
{
    static const char *const unsatisfiable[] = {"DoNotSchedule", "ScheduleAnyway", NULL};
    static const char *const policies[] = {"Ignore", "Honor", NULL};
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        struct model_pod_rule *rule = &rules[workload->pod_rules_count++];
        *rule = (struct model_pod_rule){
            .kind = MODEL_RULE_SPREAD,
            .required =
                model_decode_choice(decoder, item, "whenUnsatisfiable", unsatisfiable, 0) == 0,
            .weight = 100,
            .skew_max = (uint32_t)model_decode_integer(decoder, item, "maxSkew", 1, 1, INT32_MAX),
            .domains_min =
                (uint32_t)model_decode_integer(decoder, item, "minDomains", 1, 1, INT32_MAX),
            .all_nodes = model_decode_choice(decoder, item, "nodeAffinityPolicy", policies, 1) == 0,
            .honors_taints =
                model_decode_choice(decoder, item, "nodeTaintsPolicy", policies, 0) == 1,
        };
        decode_selected(decoder, item, rule);
    }
}

static size_t count_terms(const json_t *affinity, const char *key)
{
    const json_t *terms = json_object_get(affinity, key);
    return json_array_size(json_object_get(terms, REQUIRED)) +
           json_array_size(json_object_get(terms, PREFERRED));
}

void model_decode_affinity(struct model_decoder *decoder, const json_t *pod_spec,
                           struct model_workload *workload)
{
    const json_t *affinity = model_decode_object(decoder, pod_spec, "affinity");
    const json_t *spreads = model_decode_list(decoder, pod_spec, "topologySpreadConstraints");
    const json_t *nodes = model_decode_object(decoder, affinity, "nodeAffinity");
    size_t count = count_terms(affinity, "podAffinity") + count_terms(affinity, "podAntiAffinity") +
                   json_array_size(spreads);
    decode_node_terms(decoder, nodes, workload);
    decode_node_preferences(decoder, nodes, workload);
    if (count == 0)
        return;
    struct model_pod_rule *rules = MODEL_ARENA_ARRAY(&decoder->arena, struct model_pod_rule, count);
    decode_terms(decoder, affinity, "podAffinity", MODEL_RULE_AFFINITY, workload, rules);
    decode_terms(decoder, affinity, "podAntiAffinity", MODEL_RULE_ANTI_AFFINITY, workload, rules);
    decode_spreads(decoder, spreads, workload, rules);
    workload->pod_rules = rules;
}

struct model_pairs model_labels_decode(struct bytes canonical, void **ret_memory)
{
    struct model_decoder decoder = {.invalid_field = ""};
    model_json_prepare();
    json_auto_t *json = model_outline_parse(canonical);
    const struct model_pairs labels =
        model_decode_pairs(&decoder, json_object_get(json, "metadata"), "labels");
    *ret_memory = decoder.arena.chunks;
    return labels;
}

void model_labels_free(void *memory)
{
    model_arena_free(memory);
}

bool model_selector_matches_object(const struct model_selector *selector, struct bytes canonical)
{
    void *memory;
    const struct model_pairs labels = model_labels_decode(canonical, &memory);
    bool matches = model_selector_matches(selector, &labels);
    model_labels_free(memory);
    return matches;
}
