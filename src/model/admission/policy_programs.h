/* The compiled expressions of a ValidatingAdmissionPolicy. */
#ifndef SHOAL_MODEL_ADMISSION_POLICY_PROGRAMS_H
#define SHOAL_MODEL_ADMISSION_POLICY_PROGRAMS_H

#include "model/admission/request.h"
#include "src/model/validation/checker.h"

/* The policy's own variables come after these. Match conditions cannot use them. */
enum { POLICY_VARIABLE_PARAMS = MODEL_ADMISSION_VARIABLES_COUNT, POLICY_BASE_VARIABLES_COUNT };

enum policy_part { POLICY_VARIABLES, POLICY_VALIDATIONS, POLICY_MESSAGES, POLICY_ANNOTATIONS };
#define POLICY_PARTS_COUNT 4

struct policy_programs {
    const json_t *spec;
    struct cel_variable *variables;
    size_t variables_count;
    /* One for each item of the part's list. NULL if the expression is missing or invalid. */
    struct cel_program **programs[POLICY_PARTS_COUNT];
    struct error error; /* The first problem; its code is ERROR_NONE if there is none. */
    json_t *owned;      /* The schemas and names of the variables. */
};

/* Declares the base variables. `spec` and `authorizer`, which may be NULL, are borrowed. */
void policy_programs_init(struct policy_programs *programs, const json_t *spec,
                          const struct cel_authorizer *authorizer);
void policy_programs_fini(struct policy_programs *programs);
/* Compiles everything but the match conditions. Also reports each problem below `path`, the path
 * of the spec, unless `checker` is NULL. */
void policy_programs_compile(struct policy_programs *programs, struct cel_budget *budget,
                             struct model_checker *checker, const struct model_path *path);

#endif
