/* The Common Expression Language (https://github.com/google/cel-spec) as kube-apiserver 1.34 offers
 * it to validation rules and admission policies, with the messages and the costs of cel-go 0.26.
 * src/model/cel/README.md lists the differences.
 *
 * Compile an expression against a list of variables, bind the variables to JSON values in an
 * evaluation, and then evaluate any number of programs in it. Nothing is copied: the variables,
 * their schemas and their values must outlive the programs and evaluations that use them. */
#ifndef SHOAL_MODEL_CEL_H
#define SHOAL_MODEL_CEL_H

#include <jansson.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/error.h"

/* Kubernetes' limits on cost: for one expression, for all rules of an object or all validations of
 * a policy binding, and for all match conditions of a policy or webhook. */
#define CEL_EXPRESSION_COST_MAX 1000000
#define CEL_OBJECT_COST_MAX     10000000
#define CEL_CONDITIONS_COST_MAX 2500000

#define CEL_SOURCE_BYTES_MAX 100000
#define CEL_MEMORY_BYTES_MAX ((size_t)32 << 20) /* Of one program, and of one evaluation. */

struct cel_program;
struct cel_evaluation;

struct cel_authorizer {
    /* Decides the spec of a SubjectAccessReview. */
    bool (*allows)(void *context, const json_t *review);
    void *context;
};

struct cel_variable {
    const char *name; /* May contain dots, as in "variables.replicas". */
    /* The type, as a structural schema, which may be malformed. NULL stands for `dyn`. */
    const json_t *schema;
    const char *type_name; /* What messages call the type if it is an object. May be NULL. */
    bool is_resource;      /* It also has apiVersion, kind, metadata.name and generateName. */
    bool is_optional;      /* The value is wrapped in an optional, as with optionalOldSelf. */
    /* If set, this program gives the variable its type, and its value on first use. It must have
     * been compiled against the variables before this one. The name must have a dot. */
    const struct cel_program *definition;
    /* The value for the last two roles is an AdmissionRequest, whose user is checked. Using such a
     * variable is an error if `authorizer` is NULL. */
    enum { CEL_ROLE_DATA, CEL_ROLE_AUTHORIZER, CEL_ROLE_REQUEST_RESOURCE } role;
    const struct cel_authorizer *authorizer;
};

/* The remaining budget of a request. Compilations and evaluations subtract from it. */
struct cel_budget {
    int64_t cost_left; /* In Kubernetes' units. */
    /* Actual work, in steps of roughly 10 ns. Kubernetes' cost ignores some work, such as comparing
     * nested lists, so only this bounds the time. */
    int64_t steps_left;
};

/* The work that one check of a request may take. An evaluation cannot be suspended, so this bounds
 * an iteration of the event loop. */
#define CEL_REQUEST_STEPS_MAX 8000000
#define CEL_REQUEST_BUDGET                                                                         \
    ((struct cel_budget){.cost_left = CEL_OBJECT_COST_MAX, .steps_left = CEL_REQUEST_STEPS_MAX})

/* Parses `source` and checks its types. Fails with ERROR_INVALID and the message of kube-apiserver,
 * such as "compilation failed: ERROR: <input>:1:5: undefined field 'x'", or like `cel_evaluate`
 * when the budget runs out. */
int cel_compile(const char *source, const struct cel_variable *variables, size_t variables_count,
                struct cel_budget *budget, struct cel_program **ret_program, struct error *error);
void cel_program_free(struct cel_program *program); /* Accepts NULL. */
/* Returns the type of the result, such as "bool", "string", "null", "dyn" or "list(int)". */
const char *cel_program_type(const struct cel_program *program);
/* Returns true if the program mentions `variables[index]`. A transition rule mentions oldSelf. */
bool cel_program_uses(const struct cel_program *program, size_t index);
/* Returns Kubernetes' estimate of the highest cost of evaluating a rule for `count` values of
 * `self`, or for as many as fit into a request. All variables of the program must have the schema
 * of `self`. The result is meaningless if the budget runs out. */
#define CEL_COUNT_UNBOUNDED UINT64_MAX
uint64_t cel_estimate_cost(const struct cel_program *program, const struct cel_variable *self,
                           uint64_t count, struct cel_budget *budget);

/* Binds `variables[i]` to `values[i]`. A NULL value is `null`, or `optional.none()` if the variable
 * is optional. A value that contradicts its schema causes an error only where it is used. */
struct cel_evaluation *cel_evaluation_new(const struct cel_variable *variables,
                                          const json_t *const *values, size_t variables_count,
                                          struct cel_budget *budget);
void cel_evaluation_free(struct cel_evaluation *evaluation);

/* Evaluates a program that was compiled against the evaluation's variables, or the first few of
 * them. Returns a new reference to a boolean, a string or null. Fails with:
 * - ERROR_INVALID if the result is of another type, or is an error such as "no such key: x";
 * - ERROR_LIMIT if the expression exceeds CEL_EXPRESSION_COST_MAX, the memory limit or the budget,
 *   of which the exhausted part is then negative. */
int cel_evaluate(struct cel_evaluation *evaluation, const struct cel_program *program,
                 json_t **ret_result, struct error *error);
/* Evaluates a messageExpression, and appends its trimmed result. Appends nothing if the result is
 * not one line of at most 5 KiB. Fails like `cel_evaluate`. */
int cel_evaluate_message(struct cel_evaluation *evaluation, const struct cel_program *program,
                         struct buf *message, struct error *error);

/* Returns true for a word that cannot be an identifier. */
bool cel_is_reserved(struct bytes word);
/* Returns `text` without the white space around it. */
struct bytes cel_trim(const char *text);

#endif
