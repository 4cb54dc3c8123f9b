/* The fieldValidation parameter, which decides what happens to unknown and duplicate fields. */
#ifndef SHOAL_API_WRITE_FIELD_VALIDATION_H
#define SHOAL_API_WRITE_FIELD_VALIDATION_H

#include "src/api/write/stages.h"

/* Parses the parameter, and returns how to treat unknown fields. Sends an error response and
 * returns false if it is invalid. */
bool field_validation_parse(const struct write *write, enum model_unknown *ret_unknown);
/* Reports the unknown fields in `issues` and the duplicate fields of the body, as the request asks.
 * Sends an error response and returns false if they fail the request. */
bool field_validation_allows(const struct write *write, const struct model_issues *issues);

#endif
