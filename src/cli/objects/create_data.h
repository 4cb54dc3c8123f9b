/* Builds the data of ConfigMaps and Secrets for `shoal create`. */
#ifndef SHOAL_CLI_OBJECTS_CREATE_DATA_H
#define SHOAL_CLI_OBJECTS_CREATE_DATA_H

#include <jansson.h>

#include "src/cli/arguments.h"

/* Adds the entries from the command-line options to the manifest `object`. Fails if a file cannot
 * be read, or with ERROR_INVALID if an option is missing or invalid. */
int create_configmap_entries(const struct cli_arguments *arguments, json_t *object,
                             struct error *error);
/* Adds the data entries of a Secret. An optional operand before the name gives the type: generic,
 * tls or docker-registry. */
int create_secret_entries(const struct cli_arguments *arguments, json_t *object,
                          struct error *error);

#endif
