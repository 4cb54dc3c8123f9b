/* The table of features (shoal/features.h), and the objects that use them (proto/state.md 3.13). */
#ifndef SHOAL_STEP_RECORDS_FEATURE_GATES_H
#define SHOAL_STEP_RECORDS_FEATURE_GATES_H

#include "shoal/features.h"

struct store_request;

/* Returns the newest feature that the object uses, or NULL. */
const struct core_feature *feature_used_by(const struct core *core, const char *key,
                                           struct bytes body);

/* Sets `write->schema`, once the body is final. Fails with ERROR_UNSUPPORTED if a user starts to
 * use a feature that some member lacks. */
int features_stamp(const struct core *core, bool by_user, struct store_request *write,
                   struct error *error);

#endif
