/* The condition of a pipeline's step: two values and how they shall compare. */
#ifndef SHOAL_SPEC_CONDITION_H
#define SHOAL_SPEC_CONDITION_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/error.h"

struct condition {
    struct buf left, right;
    const char *sign; /* "==", "!=", ">=", "<=", ">", "<" */
};

/* "$(steps.test.outputs.accuracy) >= 0.9". Values may stand between '"' or "'". ERROR_INVALID. Must
 * be freed in any case. */
int condition_parse(const char *text, struct condition *ret_condition, struct error *error);
void condition_fini(struct condition *condition);

/* Numbers are compared as such, exactly; other texts only by == and !=. ERROR_INVALID: one of the
 * values should be a number. */
int condition_holds(const char *sign, const char *left, const char *right, bool *ret_holds,
                    struct error *error);

#endif
