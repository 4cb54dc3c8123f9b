/* The options that select a Compose project, shared by the commands that load one. */
#ifndef SHOAL_CLI_OBJECTS_CONVERT_H
#define SHOAL_CLI_OBJECTS_CONVERT_H

#include "compose/project.h"
#include "src/cli/arguments.h"
#include "src/cli/cli_internal.h"

/* Entries for a command's option table. */
/* clang-format off */
#define CONVERT_PROJECT_OPTIONS CONVERT_PROJECT_OPTIONS_WITH('p')
#define CONVERT_PROJECT_OPTIONS_WITH(name_letter)                                                  \
    {.name = "filename", .letter = 'f', .value = "FILE", .repeatable = true,                       \
     .help = "Compose file, or - for stdin (default: compose.yaml and its override file)"},        \
    {.name = "env-file", .value = "FILE", .repeatable = true,                                      \
     .help = "File with variables for interpolation (default: .env)"},                             \
    {.name = "profile", .value = "NAME", .repeatable = true,                                       \
     .help = "Also include the services in this profile"},                                         \
    {.name = "project-directory", .value = "DIR",                                                  \
     .help = "Base of relative paths (default: the directory of the first file)"},                 \
    {.name = "project-name", .letter = (name_letter), .value = "NAME",                             \
     .help = "Name for labels and images (default: the file's `name` or directory)"}
/* clang-format on */

struct convert_storage {
    const char *files[ARGUMENTS_GIVEN_MAX], *env_files[ARGUMENTS_GIVEN_MAX],
        *profiles[ARGUMENTS_GIVEN_MAX];
};

/* Returns the values of those options, including the ones of `shoal compose`. The result points
 * into `storage`. */
struct compose_options convert_options(struct cli *cli, const struct cli_arguments *arguments,
                                       struct convert_storage *storage);
/* Loads the project that those options select. Returns NULL after printing the errors. */
struct compose_project *convert_load_project(struct cli *cli,
                                             const struct cli_arguments *arguments);
/* Returns a new array of the manifests that the project has with all of its profiles, under their
 * base names. Returns NULL if it cannot be loaded that way. Prints nothing. */
json_t *convert_all_profiles(struct cli *cli, const struct cli_arguments *arguments);

#endif
