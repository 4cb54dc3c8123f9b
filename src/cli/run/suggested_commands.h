/* Composes command lines that the user can paste into a shell. */
#ifndef SHOAL_CLI_RUN_SUGGESTED_COMMANDS_H
#define SHOAL_CLI_RUN_SUGGESTED_COMMANDS_H

#include "base/buf.h"
#include "src/cli/cli_internal.h"

/* Appends a word, after a space unless `line` is empty, and in quotes if a shell needs them. */
void advice_add_word(struct buf *line, const char *word);
/* Appends an option and its value, unless that is NULL. */
void advice_add_option(struct buf *line, const char *option, const char *value);
/* Appends the options that make another command use the same cluster and this namespace. */
void advice_add_scope(struct buf *line, const struct cli_arguments *arguments,
                      const char *namespace_name);
/* Returns "shoal COMMAND" with those options. The string lives as long as `cli`. */
const char *advice_command(struct cli *cli, const struct cli_arguments *arguments,
                           const char *command, const char *namespace_name);
/* The same for a command that must find the same Compose project from the current directory.
 * `profile` is one to activate, or NULL. */
const char *advice_project_command(struct cli *cli, const struct cli_arguments *arguments,
                                   const char *command, const char *profile,
                                   const char *namespace_name);
/* Returns an absolute path relative to the current directory if it is in there, and any other path
 * as it is. The result is borrowed from `path`, or a literal. */
const char *advice_short_path(const char *path);

#endif
