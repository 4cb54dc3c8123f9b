/* The CEL rules of a schema (x-kubernetes-validations), with the errors of kube-apiserver. A rule
 * is compiled when a document needs it, and nothing is kept afterwards. */
#ifndef SHOAL_MODEL_CUSTOM_RULES_H
#define SHOAL_MODEL_CUSTOM_RULES_H

#include "model/cel.h"
#include "src/model/custom/structural.h"

enum { RULE_SELF, RULE_OLD_SELF, RULE_VARIABLES_COUNT };

/* A rule that is ready to run. It must not move, because its programs point to `variables`. */
struct rule {
    const json_t *spec;
    struct cel_variable variables[RULE_VARIABLES_COUNT];
    struct cel_program *program, *message; /* Either is NULL if it did not compile. */
    struct error *error;                   /* Why it did not, or NULL. */
    struct rule *next;
};

/* ---- rules_compile.c */
/* Compiles the rule `spec` of `schema`. Never NULL. */
struct rule *rule_new(const json_t *spec, const json_t *schema, bool is_root,
                      struct cel_budget *budget);
void rule_free(struct rule *rule);
/* Appends the field that a rule's `fieldPath` names, relative to the rule's value. Returns false
 * if `schema` has no such field. */
bool rule_field_path(const json_t *schema, const char *text, struct buf *out);
/* Returns true if the schema or one inside it has rules. */
bool rules_exist(const json_t *schema);
/* Checks the rules of a decoded root schema. Compiles them only if `is_structural`. */
void rules_check(struct model_checker *checker, const json_t *schema, bool is_structural,
                 const struct model_path *path, struct cel_budget *budget);

/* ---- rules_evaluate.c */
/* Evaluates the rules for a valid object. `old` is its stored version, or NULL. As in Kubernetes
 * (KEP-4008), a value that has not changed fails with only a warning, unless the rule mentions
 * oldSelf. */
void rules_validate(struct model_checker *checker, const json_t *schema, json_t *object,
                    const json_t *old);
/* Evaluates the rules for a default, both as an unchanged value and as a new one. */
void rules_validate_default(struct model_checker *checker, const json_t *schema, json_t *value,
                            const struct model_path *path, struct cel_budget *budget);

#endif
