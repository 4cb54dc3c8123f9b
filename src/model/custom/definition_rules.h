/* Cross-field validation of CustomResourceDefinitions. */
#ifndef SHOAL_MODEL_CUSTOM_DEFINITION_RULES_H
#define SHOAL_MODEL_CUSTOM_DEFINITION_RULES_H

#include "src/model/validation/checker.h"

/* The `check` function of the whole object. Also adds the default names. */

#endif
