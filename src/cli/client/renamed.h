/* Reads response fields that were renamed in version 0.2.0, so that commands still work against an
 * agent that has not been upgraded. */
#ifndef SHOAL_CLI_CLIENT_RENAMED_H
#define SHOAL_CLI_CLIENT_RENAMED_H

#include <jansson.h>

/* Returns the former name of the field `name` if `object` uses it, and otherwise `name`. */
const char *renamed_key(const json_t *object, const char *name);

#endif
