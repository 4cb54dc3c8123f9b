/* The part of the survey that reads Compose files. */
#ifndef SHOAL_CLI_DOWNLOAD_OBEYED_COMPOSE_FILES_H
#define SHOAL_CLI_DOWNLOAD_OBEYED_COMPOSE_FILES_H

#include <jansson.h>

#include "src/cli/download/path_set.h"
#include "src/cli/download/records.h"

struct survey_compose {
    struct path_set *set; /* Receives the results. */
    local_records_environment *environment;
    json_t *files;     /* An array of the paths of files that may be Compose files. */
    json_t *variables; /* An array with an object for each ".env", which maps names to values. */
};

/* `directory` is as for path_set_add(). */

/* Adds the files in a value of COMPOSE_FILE to `set` and `files`. */
void survey_compose_list(const struct survey_compose *survey, const char *directory,
                         const char *list, const char *separators);
/* Adds the ".env" in `directory` to `variables`, and the files in its COMPOSE_FILE. */
void survey_compose_variables(const struct survey_compose *survey, const char *directory);
/* Adds what the loader reads for a command in `directory`, which must be absolute. `file` is the
 * value of -f, or NULL. */
void survey_compose_project(const struct survey_compose *survey, const char *directory,
                            const char *file);
/* Adds the Compose files among `files`, and what they refer to. Extends `files` with those that
 * they include. */
void survey_compose_files(const struct survey_compose *survey);

#endif
