/* The parts of a schema that webhook configurations and admission policies share. */
#ifndef SHOAL_MODEL_KINDS_ADMISSION_MATCHING_H
#define SHOAL_MODEL_KINDS_ADMISSION_MATCHING_H

#include "model/admission/request.h"
#include "src/model/kinds/common.h"

/* clang-format off */
/* clang-format on */

/* Checks that the conditions have different names, and compile to a bool. `budget` is shared by all
 * expressions of the object. */
void model_check_match_conditions(struct model_checker *checker, const json_t *list,
                                  const struct model_path *path,
                                  const struct cel_variable *variables, size_t variables_count,
                                  struct cel_budget *budget);
/* Reports each item of `list` whose `name` an earlier one has. */
void model_check_unique_names(struct model_checker *checker, const json_t *list,
                              const struct model_path *path);

#endif
