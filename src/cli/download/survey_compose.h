/* The part of the survey that reads Compose files. */
#ifndef SHOAL_CLI_DOWNLOAD_SURVEY_COMPOSE_H
#define SHOAL_CLI_DOWNLOAD_SURVEY_COMPOSE_H

#include <jansson.h>

#include "src/cli/download/path_set.h"

/* `files` is an array of the paths of files that may be Compose files. `directory` is as for
 * path_set_add(). */

/* Adds the files in a value of COMPOSE_FILE to `set` and `files`. */
void survey_compose_list(struct path_set *set, json_t *files, const char *directory,
                         const char *list, const char *separators);
/* Does that for the values that the ".env" in `directory` assigns. */
void survey_compose_variables(struct path_set *set, json_t *files, const char *directory);
/* Adds the Compose files among `files`, and what they refer to. Extends `files` with those that
 * they include. */
void survey_compose_files(struct path_set *set, json_t *files);

#endif
