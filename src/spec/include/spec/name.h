/* Checks of names that arrive outside of documents, such as in URLs. Pure. */
#ifndef SHOAL_SPEC_NAME_H
#define SHOAL_SPEC_NAME_H

#include "spec/kind.h"

/* Returns true if `text` is a valid name of a namespace (an RFC 1123 label). */
bool spec_is_namespace_name(const char *text);
/* Returns false if no object of the kind can have this name. */
bool spec_may_be_name(const struct spec_kind_info *info, const char *text);

#endif
