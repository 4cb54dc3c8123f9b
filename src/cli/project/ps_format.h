/* Prints the rows of `shoal ps` as `docker compose ps --format` does. */
#ifndef SHOAL_CLI_PROJECT_PS_FORMAT_H
#define SHOAL_CLI_PROJECT_PS_FORMAT_H

#include <jansson.h>

#include "src/cli/cli_internal.h"

/* Returns a new object with the fields of a pod's row. They have Docker's names and values. */
json_t *ps_format_row(const json_t *pod, const char *service, const char *status,
                      const char *ports);
/* `format` is "json", or text with fields such as "{{.Name}}". The prefix "table " aligns the parts
 * that tabs separate, under headers. Fails with ERROR_INVALID before it prints anything. */
int ps_format_print(const struct cli *cli, const char *format, const json_t *rows,
                    struct error *error);

#endif
