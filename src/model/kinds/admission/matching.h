/* The parts of a schema that webhook configurations and admission policies share. */
#ifndef SHOAL_MODEL_KINDS_ADMISSION_MATCHING_H
#define SHOAL_MODEL_KINDS_ADMISSION_MATCHING_H

#include "kinds/common.h"
#include "model/admission/request.h"

#define MODEL_CONDITIONS_MAX 64 /* In one list, as in Kubernetes. */

extern const char *const model_admission_operations[], *const model_admission_scopes[];

/* clang-format off */
#define MODEL_FIELD_RULE_LIST(name_) \
    {.name = (name_), .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_LIST, .required = true}
/* The fields of a RuleWithOperations. */
#define MODEL_FIELDS_RULE \
    {.name = "operations", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_LIST, \
     .required = true, .values = model_admission_operations}, \
    MODEL_FIELD_RULE_LIST("apiGroups"), \
    MODEL_FIELD_RULE_LIST("apiVersions"), \
    MODEL_FIELD_RULE_LIST("resources"), \
    {.name = "scope", .type = MODEL_TYPE_STRING, .values = model_admission_scopes, \
     .default_value = "*"}
/* A selector that matches everything by default. */
#define MODEL_FIELD_ADMISSION_SELECTOR(name_) \
    {.name = (name_), .type = MODEL_TYPE_OBJECT, .object = &model_schema_label_selector, \
     .keep_zero = true, .default_value = "{}"}
#define MODEL_FIELD_MATCH_CONDITIONS \
    {.name = "matchConditions", .type = MODEL_TYPE_OBJECT, .shape = MODEL_SHAPE_LIST, \
     .object = &model_schema_match_condition, .items_max = MODEL_CONDITIONS_MAX, \
     .merge_key = "name"}
/* clang-format on */

void model_check_rule(struct model_checker *checker, json_t *rule, const struct model_path *path);

extern const struct model_schema_object model_schema_match_condition;
/* Checks that the conditions have different names, and compile to a bool. `budget` is shared by all
 * expressions of the object. */
void model_check_match_conditions(struct model_checker *checker, const json_t *list,
                                  const struct model_path *path,
                                  const struct cel_variable *variables, size_t variables_count,
                                  struct cel_budget *budget);
/* Reports each item of `list` whose `name` an earlier one has. */
void model_check_unique_names(struct model_checker *checker, const json_t *list,
                              const struct model_path *path);

/* Defined in client_config.c. */
extern const struct model_schema_object model_schema_webhook_client_config;

#endif
