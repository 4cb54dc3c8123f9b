/* Validates names that arrive outside of documents, such as in URLs. */
#ifndef SHOAL_MODEL_VALIDATION_NAME_H
#define SHOAL_MODEL_VALIDATION_NAME_H

#include "model/kind.h"

/* Returns true if `text` is a valid namespace name (an RFC 1123 label). */
bool model_is_namespace_name(const char *text);
/* Returns false if no object of the kind can have this name. */
bool model_may_be_name(const struct model_kind_info *info, const char *text);

#endif
