/* Declarative command definitions. Parsing, --help, suggestions and shell completion are all
 * generated from them. */
#ifndef SHOAL_CLI_COMMAND_H
#define SHOAL_CLI_COMMAND_H

#include <stddef.h>

#include "base/error.h"

/* Exit codes. */
#define CLI_OK      0
#define CLI_FAILURE 1
#define CLI_USAGE   2

struct cli;
struct cli_arguments;

struct cli_option {
    /* Option name without dashes, such as "follow". NULL ends a list of options. */
    const char *name;
    /* The value's placeholder in help. Uppercase ("FILE") accepts anything; lowercase lists the
     * valid choices ("json|yaml|jsonpath="). NULL for a flag, which also accepts
     * --name=true|false. */
    const char *value;
    const char *help; /* Capitalized, with no final period. NULL hides a former spelling. */
    char letter;      /* Short option, or '\0' for none. */
    bool repeatable;  /* The option may be repeated. */
};

/* Options that several commands share. */
/* clang-format off */
#define CLI_OPTION_NAMESPACE {"namespace", "NAME", "Namespace (default: the context's, or default)", 'n', false}
/* A command with this option asks before a request that the agent warns of (confirm.h). */
#define CLI_OPTION_YES {"yes", NULL, "Do not ask for confirmation", 'y', false}
#define CLI_OPTION_CONTAINER \
    {"container", "NAME", "Container name, if the pod has several", 'c', false}
#define CLI_OPTION_MANIFESTS \
    {"filename", "FILE", "File, directory (*.yaml, *.yml and *.json), or - for stdin", 'f', true}
#define CLI_OPTION_MANIFEST_NAMESPACE \
    {"namespace", "NAME", "Namespace for objects that do not specify one", 'n', false}
/* clang-format on */
extern const struct cli_option cli_options_namespace[];     /* Only CLI_OPTION_NAMESPACE. */
extern const struct cli_option cli_options_namespace_yes[]; /* Also has CLI_OPTION_YES. */

/* What shell completion offers for an operand. */
enum cli_operands {
    CLI_OPERANDS_NONE, /* The default: operands are rejected. */
    CLI_OPERANDS_KINDS,
    CLI_OPERANDS_FILES,
    CLI_OPERANDS_COMMANDS,
    CLI_OPERANDS_SHELLS,
    CLI_OPERANDS_OTHER,
};

struct cli_command {
    const char *name;        /* Such as "get" or "gossip status". */
    const char *synopsis;    /* Operands shown in help, such as "KIND [NAME...]"; "" for none. */
    const char *summary;     /* One line, with no final period. */
    const char *description; /* Paragraphs, with no final newline. */
    const char *examples;    /* Lines of "COMMAND # what it does", or NULL. */
    const struct cli_option *options; /* NULL if the command has no options of its own. */
    /* Pairs of another program's option and what to do instead, up to a NULL. May be NULL. */
    const char *const (*option_hints)[2];
    enum cli_operands operands;
    unsigned own_operands; /* If 1 or 2, option parsing stops after this many operands. */
    bool remote;           /* Connects to an agent, so also accepts --server and --kubeconfig. */
    /* Changes the node that it talks to, so that node is never chosen implicitly. */
    bool acts_on_one_node;
    /* If not NULL, runs first, and may rewrite the command line (project/context.h). */
    int (*resolve)(struct cli *cli, struct cli_arguments *arguments, struct error *error);
    int (*run)(struct cli *cli, const struct cli_arguments *arguments); /* Returns an exit code. */
};

/* Returns the last value given, or NULL. Asserts that `name` is an option of the command. */
const char *cli_value(const struct cli_arguments *arguments, const char *name);
/* These access all values of a repeated option, in command-line order. */
size_t cli_values_count(const struct cli_arguments *arguments, const char *name);
const char *cli_value_at(const struct cli_arguments *arguments, const char *name, size_t index);
bool cli_flag(const struct cli_arguments *arguments, const char *name, bool fallback);
size_t cli_operands_count(const struct cli_arguments *arguments);
const char *cli_operand(const struct cli_arguments *arguments, size_t index);

/* Asks whether to continue, unless the command line has CLI_OPTION_YES. Print the reason first.
 * Fails with ERROR_DENIED if the user declines, or if stdin is not a terminal. */
int cli_confirm(struct cli *cli, const struct cli_arguments *arguments, struct error *error);
/* Prints a line on stdout. */
void cli_print(struct cli *cli, const char *line);
/* If the agent at `address` has just become the second node, prints the limits of such a cluster.
 */
void cli_print_voter_notice(struct cli *cli, const char *address);
/* Warns if the other nodes would lose their majority without the agent at `address`. */
void cli_warn_of_lost_majority(struct cli *cli, const char *address);
/* Prints "shoal: MESSAGE" on stderr and returns CLI_FAILURE. */
int cli_fail(struct cli *cli, const struct error *error);
/* Prints a usage error with a pointer to the help, and returns CLI_USAGE. */
int cli_usage_error(struct cli *cli, const struct cli_arguments *arguments, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
