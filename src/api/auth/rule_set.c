#include "src/api/auth/rule_set.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/grants.h"

/* The work of preparing a query and checking it against a built-in level, and of checking one
 * rule. */
#define QUERY_WORK 64
#define RULE_WORK  8

enum rule_list {
    RULE_VERBS,
    RULE_GROUPS,
    RULE_RESOURCES,
    RULE_NAMES,
    RULE_PATHS,
    RULE_LISTS_COUNT
};
static const char *const rule_list_names[] = {"verbs", "apiGroups", "resources", "resourceNames",
                                              "nonResourceURLs"};

struct rule_terms {
    const struct rule_term *items; /* Sorted by `rule_term_compare`. */
    uint32_t count;
    bool has_wildcard;
};

struct rule_set {
    struct rule_terms (*rules)[RULE_LISTS_COUNT];
    size_t rules_count;
    struct rule_term *terms; /* Of all lists. */
    char *texts;             /* Of all terms. */
};

static struct rule_term rule_term_of(const char *text)
{
    return (struct rule_term){text, (uint32_t)hash64_string(text, 0)};
}

static int rule_term_compare(const void *left, const void *right)
{
    const struct rule_term *a = left, *b = right;
    return a->hash != b->hash ? (a->hash < b->hash ? -1 : 1) : strcmp(a->text, b->text);
}

static const json_t *rule_list_at(const json_t *rules, size_t index)
{
    return json_object_get(json_array_get(rules, index / RULE_LISTS_COUNT),
                           rule_list_names[index % RULE_LISTS_COUNT]);
}

static struct rule_set *rule_set_allocate(const json_t *rules)
{
    struct rule_set *set = MEM_NEW(struct rule_set);
    size_t terms_count = 0, texts_bytes = 0;
    set->rules_count = json_array_size(rules);
    for (size_t i = 0; i < set->rules_count * RULE_LISTS_COUNT; i++) {
        const json_t *list = rule_list_at(rules, i);
        terms_count += json_array_size(list);
        JSON_ARRAY_FOREACH (item, list)
            texts_bytes += json_string_length(item) + 1;
    }
    set->rules = mem_alloc(set->rules_count + 1, sizeof(*set->rules));
    set->terms = MEM_NEW_ARRAY(struct rule_term, terms_count + 1);
    set->texts = mem_alloc(texts_bytes + 1, 1);
    return set;
}

struct rule_set *rule_set_new(const json_t *rules)
{
    struct rule_set *set = rule_set_allocate(rules);
    struct rule_term *terms = set->terms;
    char *text = set->texts;
    for (size_t i = 0; i < set->rules_count * RULE_LISTS_COUNT; i++) {
        const json_t *list = rule_list_at(rules, i);
        struct rule_terms *sorted = &set->rules[i / RULE_LISTS_COUNT][i % RULE_LISTS_COUNT];
        *sorted = (struct rule_terms){.items = terms, .count = (uint32_t)json_array_size(list)};
        for (size_t j = 0; j < sorted->count; j++) {
            const char *item = json_text(json_array_get(list, j));
            const size_t size_bytes = strlen(item) + 1;
            terms[j] = rule_term_of(memcpy(text, item, size_bytes));
            text += size_bytes;
            sorted->has_wildcard = sorted->has_wildcard || string_equal(item, "*");
        }
        ARRAY_SORT(terms, sorted->count, rule_term_compare);
        terms += sorted->count;
    }
    return set;
}

void rule_set_free(struct rule_set *set)
{
    if (set == NULL)
        return;
    mem_free(set->rules);
    mem_free(set->terms);
    mem_free(set->texts);
    mem_free(set);
}

static bool rule_lists_only(const json_t *rule, enum rule_list list, const char *const *allowed)
{
    JSON_ARRAY_FOREACH (item, json_object_get(rule, rule_list_names[list]))
        if (!string_in_list(json_text(item), allowed))
            return false;
    return true;
}

/* For a rule that only reads. The subresources of a Node show the pods of all namespaces. */
static bool rule_reads_no_namespace(const json_t *rule)
{
    static const char *const core[] = {"", NULL};
    static const char *const nodes[] = {"nodes", "nodes/status", NULL};
    static const char *const issuer[] = {"/.well-known/openid-configuration",
                                         "/.well-known/openid-configuration/", "/openid/v1/jwks",
                                         "/openid/v1/jwks/", NULL};
    return rule_lists_only(rule, RULE_GROUPS, core) &&
           rule_lists_only(rule, RULE_RESOURCES, nodes) &&
           rule_lists_only(rule, RULE_PATHS, issuer);
}

enum rules_power rules_power_of(const json_t *rules)
{
    static const char *const grants[] = {MODEL_GRANT_VERB, NULL};
    static const char *const reads[] = {"get", "list", "watch", MODEL_GRANT_VERB, NULL};
    static const char *const inert[] = {"events", "leases", "tokenreviews", "subjectaccessreviews",
                                        NULL};
    enum rules_power power = json_array_size(rules) > 0 ? RULES_GRANT : RULES_READ;
    JSON_ARRAY_FOREACH (rule, rules) {
        if (!rule_lists_only(rule, RULE_VERBS, reads) &&
            !rule_lists_only(rule, RULE_RESOURCES, inert))
            return RULES_WRITE;
        if (!rule_lists_only(rule, RULE_VERBS, grants) && !rule_reads_no_namespace(rule))
            power = RULES_READ;
    }
    return power;
}

/* ---- Checks */

static struct rule_term rule_query_term(struct rule_query *query, const char *text)
{
    query->work_count += strlen(text) / 4;
    return rule_term_of(text);
}

void rule_query_init(struct rule_query *query, const struct access_attrs *attrs)
{
    *query = (struct rule_query){.attrs = attrs, .work_count = QUERY_WORK};
    query->verb = rule_query_term(query, attrs->verb);
    if (attrs->path != NULL)
        return;
    buf_append_text(&query->resource_text, attrs->resource);
    if (attrs->subresource[0] != '\0') {
        buf_printf(&query->resource_text, "/%s", attrs->subresource);
        buf_printf(&query->any_resource_text, "*/%s", attrs->subresource);
        query->any_resource = rule_query_term(query, buf_text(&query->any_resource_text));
    }
    query->resource = rule_query_term(query, buf_text(&query->resource_text));
    query->group = rule_query_term(query, attrs->group);
    query->name = rule_query_term(query, attrs->name);
    query->is_custom = model_group_is_custom(attrs->group);
    query->writes_status = access_writes_status(attrs);
}

void rule_query_fini(struct rule_query *query)
{
    buf_fini(&query->resource_text);
    buf_fini(&query->any_resource_text);
}

static bool rule_terms_have(const struct rule_terms *terms, const struct rule_term *term)
{
    return term->text != NULL &&
           bsearch(term, terms->items, terms->count, sizeof(*term), rule_term_compare) != NULL;
}

/* Matches patterns such as "/healthz", "/logs/ *" (without the space) and "*". Only a ClusterRole
 * has them. */
static bool rule_terms_match_path(const struct rule_terms *terms, struct rule_query *query)
{
    const char *path = query->attrs->path;
    for (size_t i = 0; i < terms->count; i++) {
        const char *item = terms->items[i].text;
        const size_t length = strlen(item);
        query->work_count += 1 + length / 32;
        if (length > 0 && (item[length - 1] == '*' ? strncmp(item, path, length - 1) == 0
                                                   : string_equal(item, path)))
            return true;
    }
    return false;
}

/* A namespace's administrator can bind a wildcard, but may neither write a status nor use a custom
 * resource. A rule that is bound in a namespace must therefore name those. `resourceNames` has no
 * wildcard. */
static bool rule_permits(const struct rule_terms lists[static RULE_LISTS_COUNT],
                         struct rule_query *query, bool is_local)
{
    const struct rule_terms *groups = &lists[RULE_GROUPS], *resources = &lists[RULE_RESOURCES];
    if (!lists[RULE_VERBS].has_wildcard && !rule_terms_have(&lists[RULE_VERBS], &query->verb))
        return false;
    if (query->attrs->path != NULL)
        return rule_terms_match_path(&lists[RULE_PATHS], query);
    return ((groups->has_wildcard && !(is_local && query->is_custom)) ||
            rule_terms_have(groups, &query->group)) &&
           ((resources->has_wildcard && !(is_local && query->writes_status)) ||
            rule_terms_have(resources, &query->resource) ||
            rule_terms_have(resources, &query->any_resource)) &&
           (lists[RULE_NAMES].count == 0 ||
            (query->name.text[0] != '\0' && rule_terms_have(&lists[RULE_NAMES], &query->name)));
}

bool rule_set_permits(const struct rule_set *set, struct rule_query *query, bool is_local)
{
    for (size_t i = 0; i < set->rules_count; i++) {
        query->work_count += RULE_WORK;
        if (rule_permits(set->rules[i], query, is_local))
            return true;
    }
    return false;
}
