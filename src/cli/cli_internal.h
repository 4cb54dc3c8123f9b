/* Declarations shared by the files of this module. */
#ifndef SHOAL_CLI_INTERNAL_H
#define SHOAL_CLI_INTERNAL_H

#include "cli/cli.h"
#include "src/cli/commands.h"

struct arena;
struct buf;
struct cli_target;
struct client;

/* The state of one invocation. */
struct cli {
    const struct cli_program *program;
    struct cli_io io;
    struct cli_target *target; /* The agent to talk to. NULL unless the command is remote. */
    struct client *client;     /* Created on first use. */
    struct catalog *catalog;   /* See client/catalog.h. Created on first use. */
    json_t *confirmed;         /* The set of warnings that the user has accepted, or NULL. */
    const char *averted_harm;  /* The code of a warning that the command prevents, or NULL. */
    const struct cli_arguments *compose; /* The options of `shoal compose`, or NULL without it. */
    struct arena *texts;                 /* For cli_keep(). */
};

/* ---- cli.c */
extern const struct cli_option cli_options_remote[]; /* Accepted by every remote command. */
extern const struct cli_option cli_options_help[];   /* Accepted by every command. */
/* `heading` is the title of the command's group in `shoal help all`. */
typedef bool (*cli_command_visit)(void *context, const char *heading,
                                  const struct cli_command *command);
/* Visits the commands of `shoal help all`, and then those of `shoal help compat`. The callback
 * returns false to stop. */
void cli_each_command(const struct cli *cli, cli_command_visit visit, void *context);

/* Returns the command called `name`, or NULL. Sets `subcommands` to a list such as "add, remove" if
 * `name` is a group, which means that longer names start with it, and otherwise to "". */
const struct cli_command *cli_find_command(const struct cli *cli, const char *name,
                                           struct buf *subcommands);
/* Returns the words of `name` that follow `group`, or NULL. Every name is in the group "". */
const char *cli_name_in_group(const char *name, const char *group);

/* Reports an unknown command and returns CLI_USAGE. */
int cli_unknown_command(struct cli *cli, const char *name);

/* Returns what to use instead of a former command or another tool's, or NULL. */
const char *cli_command_hint(const char *word);
/* Returns the command line that another tool's command stands for, such as "get pods", or NULL.
 * Sets `ret_count` to the number of `words` that it replaces. `is_compose` means that they follow
 * `compose`. */
const char *cli_command_alias(char *const *words, size_t count, bool is_compose, size_t *ret_count);

/* ---- arguments.c */
/* Returns a formatted string that lives as long as `cli`. */
char *cli_keep(struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- cluster_choice.c */
/* Starts a new login through the identity provider of the kubeconfig's context. */
int cli_log_in(struct cli *cli, struct error *error);
/* Chooses the agent from the arguments, the environment and kubeconfig files, and sets the
 * arguments' default namespace. cli_connect() reports any error. */
void cli_choose_target(struct cli *cli, struct cli_arguments *arguments);
/* Returns true if the chosen agent is reached through its Unix socket. */
bool cli_target_is_local(const struct cli *cli);
/* Returns "localhost:PORT" if the chosen agent is reached through a forwarded port, or NULL. */
const char *cli_target_forwarded_address(const struct cli *cli);
/* Fails in the client-only build, which cannot read or write the database of a node. */
int cli_require_agent_code(const struct cli *cli, struct error *error);
/* Gets the client for the chosen agent. The first request opens the connection. */
int cli_connect(struct cli *cli, const struct cli_arguments *arguments, struct client **ret_client,
                struct error *error);
/* Connects, and GETs a JSON object. `ret_json` receives a new reference. */
int cli_get(struct cli *cli, const struct cli_arguments *arguments, const char *path,
            json_t **ret_json, struct error *error);
/* Returns a name of the chosen cluster for messages, such as "prod (https://10.0.0.1:6443)". */
const char *cli_cluster_name(struct cli *cli);
/* Prints that name on stderr, unless this invocation already has. */
void cli_announce_cluster(struct cli *cli);
/* Returns the option that names the chosen cluster, such as "--context prod". */
const char *cli_cluster_option(struct cli *cli);
/* Returns a string that identifies the connected cluster under any context, or NULL on error. A
 * local cluster that is deleted and created again counts as the same one. */
const char *cli_cluster_id(struct cli *cli, struct error *error);
/* Returns why commands ignore the current context of the default kubeconfig, or NULL. */
const char *cli_context_override(const struct cli *cli);
void cli_disconnect(struct cli *cli);
/* Appends $KUBECONFIG, or else ~/.kube/config. Returns false if neither variable is set. */
bool cli_default_kubeconfig(const struct cli *cli, struct buf *paths);

/* ---- help.c */
void help_overview(const struct cli *cli, FILE *out);
void help_group(const struct cli *cli, const char *group);
void help_command(const struct cli *cli, const struct cli_command *command, FILE *out);

/* The exit code of a restore that has skipped something, but has not failed. */
#define RESTORE_EXIT_SKIPPED 3

#endif
