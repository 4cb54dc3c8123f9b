/* Parses a command line against a command's option tables. */
#ifndef SHOAL_CLI_ARGUMENTS_H
#define SHOAL_CLI_ARGUMENTS_H

#include "cli/command.h"

#define ARGUMENTS_OPTIONS_MAX 48  /* Maximum options defined by one command. */
#define ARGUMENTS_GIVEN_MAX   256 /* Maximum options on one command line. */

struct argument_given {
    const struct cli_option *option;
    const char *value; /* For a flag: "true", "false", or NULL, which means true. */
};

/* A parsed command line. The strings point into argv. */
struct cli_arguments {
    const struct cli_command *command; /* NULL before the command name is known. */
    const struct cli_option *options[ARGUMENTS_OPTIONS_MAX];
    size_t options_count;
    struct argument_given given[ARGUMENTS_GIVEN_MAX];
    size_t given_count;
    char **operands;
    size_t operands_count;
    /* The namespace of the kubeconfig's context or of the directory's project, or NULL. */
    const char *context_namespace;
};

void arguments_init(struct cli_arguments *arguments, const struct cli_command *command);
/* Registers options, up to the first entry without a name. */
void arguments_register(struct cli_arguments *arguments, const struct cli_option *options);
/* Parses from argv[1] and permutes argv so that options come first. See `struct cli_command` for
 * `own_operands`. Fails with ERROR_INVALID, suggesting the closest valid option. */
int arguments_parse(struct cli_arguments *arguments, int argc, char **argv, unsigned own_operands,
                    struct error *error);
/* Copies the options given before the command name. Asserts that the command accepts them. */
void arguments_inherit(struct cli_arguments *arguments, const struct cli_arguments *before);
/* Adds an option as though the user had given it, unless they have. `value` is NULL for a flag. */
void arguments_imply(struct cli_arguments *arguments, const char *name, const char *value);

/* Returns true if the command has this option. */
bool arguments_accepts(const struct cli_arguments *arguments, const char *name);

/* Returns true if the value must come from a list ("json|yaml") instead of being free-form. */
bool arguments_has_choices(const struct cli_option *option);
/* Parses an integer from `minimum` to `maximum`. Leaves `ret_number` unchanged if the option was
 * not given. */
int arguments_number(const struct cli_arguments *arguments, const char *name, long minimum,
                     long maximum, long *ret_number, struct error *error);

#endif
