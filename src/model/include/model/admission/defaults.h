/* The form in which a mutating webhook sees an object: with defaults, but not validated, because
 * the webhook may supply or repair fields. */
#ifndef SHOAL_MODEL_ADMISSION_DEFAULTS_H
#define SHOAL_MODEL_ADMISSION_DEFAULTS_H

#include "model/load.h"

/* Returns a copy of `json`, an object of `kind` in its current version, with defaults and without
 * unknown fields. Invalid values, the status and the metadata that the server sets are kept. A
 * custom kind needs its schema loaded. Always sets `ret_issues`. */
json_t *model_admission_defaults(const struct model_kind_info *kind, json_t *json,
                                 enum model_unknown unknown, struct model_issues *ret_issues);
/* Returns the first of those issues that keeps Kubernetes from decoding the object, or NULL. The
 * copy may then be incomplete. */
const struct model_issue *model_admission_undecodable(const struct model_issues *issues);

#endif
