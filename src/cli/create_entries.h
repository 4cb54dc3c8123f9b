/* What `shoal create` puts into ConfigMaps and Secrets. */
#ifndef SHOAL_CLI_CREATE_ENTRIES_H
#define SHOAL_CLI_CREATE_ENTRIES_H

#include <jansson.h>

#include "arguments.h"

/* Both add to `object`, a manifest, what the options of the command line say. ERROR_INVALID: an
 * option is missing or wrong; or a file cannot be read. */
int create_configmap_entries(const struct cli_arguments *arguments, json_t *object,
                             struct error *error);
/* `type` as kubectl calls it: generic, tls or docker-registry. NULL: generic. */
int create_secret_entries(const struct cli_arguments *arguments, const char *type, json_t *object,
                          struct error *error);

#endif
