/* The condition of a pipeline step, which compares two values. */
#ifndef SHOAL_PIPELINES_MODEL_CONDITION_H
#define SHOAL_PIPELINES_MODEL_CONDITION_H

#include "base/buf.h"
#include "base/error.h"

struct condition {
    struct buf left, right;
    const char *sign; /* "==", "!=", ">=", "<=", ">", "<" */
};

/* Parses a condition such as "$(steps.test.outputs.accuracy) >= 0.9". Values may be quoted. Fails
 * with ERROR_INVALID. The caller frees the result even on failure. */
int condition_parse(const char *text, struct condition *ret_condition, struct error *error);
void condition_fini(struct condition *condition);

/* Evaluates a comparison. Numbers are compared exactly. Other strings support only == and !=, and
 * fail with ERROR_INVALID for other operators. */
int condition_evaluate(const char *sign, const char *left, const char *right, bool *ret_holds,
                       struct error *error);

#endif
