/* The rules of a role, in a form that is cheap to check. The cost of a check grows with the number
 * of rules, but only logarithmically with their lists. */
#ifndef SHOAL_API_AUTH_RULE_SET_H
#define SHOAL_API_AUTH_RULE_SET_H

#include <jansson.h>

#include "base/buf.h"
#include "src/api/auth/roles.h"

struct rule_set;

/* Copies an array of PolicyRules, which may be NULL. */
struct rule_set *rule_set_new(const json_t *rules);
void rule_set_free(struct rule_set *set); /* Accepts NULL. */

enum rules_power {
    RULES_GRANT, /* They only read Nodes or public keys, or are in model/admission/grants.h. */
    RULES_READ,  /* They change nothing that a pod runs or reads. */
    RULES_WRITE,
};
enum rules_power rules_power_of(const json_t *rules);

struct rule_term {
    const char *text;
    uint32_t hash;
};

/* An action, prepared once for all the rules that it is checked against. */
struct rule_query {
    const struct access_attrs *attrs;
    struct rule_term verb, group, resource, any_resource, name;
    bool is_custom, writes_status;
    struct buf resource_text, any_resource_text;
    /* The cost of the query and its checks so far, in comparisons of short strings. */
    uint64_t work_count;
};
void rule_query_init(struct rule_query *query, const struct access_attrs *attrs);
void rule_query_fini(struct rule_query *query);

/* Returns true if a rule permits the action. Set `is_local` if a RoleBinding grants the rules. */
bool rule_set_permits(const struct rule_set *set, struct rule_query *query, bool is_local);

#endif
