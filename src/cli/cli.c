#include "cli/cli.h"

#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/array.h"
#include "base/buf.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/suggest.h"
#include "os/clock.h"
#include "src/cli/arguments.h"
#include "src/cli/hooks.h"
#include "src/cli/objects/convert.h"
#include "src/cli/output/output.h"

const struct cli_option cli_options_remote[] = {
    {.name = "kubeconfig",
     .value = "FILE",
     .help = "Kubeconfig (default: $KUBECONFIG, the local agent or ~/.kube/config)"},
    {.name = "context", .value = "NAME", .help = "Kubeconfig context (default: the current one)"},
    {.name = "server",
     .value = "ADDRESS",
     .help = "Socket of a local agent, as unix:PATH (default: $SHOAL_SERVER)"},
    {.name = NULL},
};
const struct cli_option cli_options_namespace[] = {CLI_OPTION_NAMESPACE, {.name = NULL}};
const struct cli_option cli_options_namespace_yes[] = {
    CLI_OPTION_NAMESPACE, CLI_OPTION_YES, {.name = NULL}};

const struct cli_option cli_options_help[] = {
    {.name = "help", .letter = 'h', .help = "Show help for the command"},
    {.name = NULL},
};

#define HEADING_ROW(title) {.heading = (title)},
#define COMMAND_ROW(name)  {.command = &command_##name},

static const struct {
    const char *heading; /* Applies to the commands that follow. */
    const struct cli_command *command;
} command_rows[] = {CLI_COMMANDS(HEADING_ROW, COMMAND_ROW)};

static bool is_known_heading(const char *heading)
{
    for (size_t i = 0; i < ARRAY_LENGTH(command_rows); i++)
        if (command_rows[i].heading != NULL && string_equal(command_rows[i].heading, heading))
            return true;
    return false;
}

/* Visits the commands of features that belong under `heading`. */
static bool each_feature_command(const char *heading, cli_command_visit visit, void *context)
{
    HOOKS_FOREACH (table, features_cli, commands) {
        const bool is_known = is_known_heading((*table)->heading);
        if (!string_equal(heading, is_known ? (*table)->heading : CLI_HEADING_FEATURES))
            continue;
        for (size_t i = 0; (*table)->commands[i] != NULL; i++)
            if (!visit(context, is_known ? heading : (*table)->heading, (*table)->commands[i]))
                return false;
    }
    return true;
}

void cli_each_command(const struct cli *cli, cli_command_visit visit, void *context)
{
    const struct cli_command *const *command = cli->program->commands;
    for (; *command != NULL; command++)
        if (!visit(context, "Local node", *command))
            return;
    const char *heading = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(command_rows); i++) {
        const struct cli_command *own = command_rows[i].command;
        if (own == NULL)
            heading = command_rows[i].heading;
        if (!(own != NULL ? visit(context, heading, own)
                          : each_feature_command(heading, visit, context)))
            return;
    }
}

/* ---- Errors */

static void print_error(struct cli *cli, const char *text)
{
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, text);
    (void)fflush(cli->io.out);
    fprintf(cli->io.err, "shoal: %s\n", buf_text(&plain));
}

void cli_print(struct cli *cli, const char *line)
{
    fprintf(cli->io.out, "%s\n", line);
}

int cli_fail(struct cli *cli, const struct error *error)
{
    print_error(cli, error->message);
    return CLI_FAILURE;
}

int cli_usage_error(struct cli *cli, const struct cli_arguments *arguments, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list list;
    va_start(list, format);
    buf_printf(&text, "%s: ", arguments->command->name);
    buf_vprintf(&text, format, list);
    buf_printf(&text, " (see 'shoal help %s')", arguments->command->name);
    va_end(list);
    print_error(cli, buf_text(&text));
    return CLI_USAGE;
}

static bool offer_name(void *context, const char *heading, const struct cli_command *command)
{
    model_nearest_offer(context, command->name);
    return true;
}

int cli_unknown_command(struct cli *cli, const char *name)
{
    buf_auto_t text = BUF_INIT;
    struct model_nearest nearest;
    model_nearest_init(&nearest, name);
    cli_each_command(cli, offer_name, &nearest);
    buf_printf(&text, "unknown command '%.100s'", name);
    const char *hint = cli_command_hint(name);
    if (hint != NULL)
        buf_printf(&text, ": %s", hint);
    else if (nearest.best != NULL)
        buf_printf(&text, "; did you mean '%s'?", nearest.best);
    else
        buf_append_text(&text, " (see 'shoal help all')");
    print_error(cli, buf_text(&text));
    return CLI_USAGE;
}

/* ---- Command lookup */

const char *cli_name_in_group(const char *name, const char *group)
{
    const size_t length = strlen(group);
    if (length == 0)
        return name;
    return strncmp(name, group, length) == 0 && name[length] == ' ' ? name + length + 1 : NULL;
}

struct command_search {
    const char *name;
    const struct cli_command *command;
    struct buf *subcommands;
};

static bool match_command(void *context, const char *heading, const struct cli_command *command)
{
    struct command_search *search = context;
    const char *rest = cli_name_in_group(command->name, search->name);
    if (string_equal(command->name, search->name))
        search->command = command;
    if (rest != NULL && search->name[0] != '\0')
        buf_printf(search->subcommands, "%s%s", search->subcommands->size_bytes > 0 ? ", " : "",
                   rest);
    return true;
}

const struct cli_command *cli_find_command(const struct cli *cli, const char *name,
                                           struct buf *subcommands)
{
    struct command_search search = {.name = name, .subcommands = subcommands};
    buf_clear(subcommands);
    cli_each_command(cli, match_command, &search);
    return search.command;
}

/* What the first words of a command line name. */
struct command_match {
    const struct cli_command *command; /* The command with the longest name, or NULL. */
    size_t command_words;              /* Number of words in its name. */
    struct buf name;                   /* The words that were tried. */
    struct buf subcommands;            /* Not empty if `name` is a group. */
    bool asks_for_help;                /* `name` is followed by --help. */
};

static void match_words(const struct cli *cli, char *const *words, size_t words_count,
                        struct command_match *match)
{
    for (size_t i = 0; i < words_count && (i == 0 || match->subcommands.size_bytes > 0); i++) {
        if (i > 0 && words[i][0] == '-') {
            match->asks_for_help = STRING_IS_ONE_OF(words[i], "--help", "-h");
            return;
        }
        buf_printf(&match->name, "%s%s", i > 0 ? " " : "", words[i]);
        const struct cli_command *command =
            cli_find_command(cli, buf_text(&match->name), &match->subcommands);
        if (command != NULL) {
            match->command = command;
            match->command_words = i + 1;
        }
    }
}

/* Responds to words that name a group or nothing. Returns the exit code. */
static int report_no_command(struct cli *cli, const struct command_match *match, bool wants_help)
{
    struct error error = ERROR_INIT;
    if (match->subcommands.size_bytes == 0)
        return cli_unknown_command(cli, buf_text(&match->name));
    if (wants_help || match->asks_for_help) {
        help_group(cli, buf_text(&match->name));
        return CLI_OK;
    }
    error_set(&error, ERROR_INVALID, "specify a subcommand: shoal %s %s", buf_text(&match->name),
              buf_text(&match->subcommands));
    cli_fail(cli, &error);
    return CLI_USAGE;
}

/* ---- Dispatch */

static int check_operands(struct cli *cli, const struct cli_arguments *arguments)
{
    if (arguments->command->operands == CLI_OPERANDS_NONE && arguments->operands_count > 0)
        return cli_usage_error(cli, arguments, "unexpected argument '%.100s'",
                               arguments->operands[0]);
    return CLI_OK;
}

static bool inherited_are_known(const struct cli_arguments *arguments,
                                const struct cli_arguments *before, const char **ret_name)
{
    for (size_t i = 0; i < before->given_count; i++) {
        *ret_name = before->given[i].option->name;
        if (!arguments_accepts(arguments, *ret_name))
            return false;
    }
    return true;
}

static int run_command(struct cli *cli, const struct cli_command *command,
                       const struct cli_arguments *before, int argc, char **argv)
{
    struct cli_arguments arguments;
    struct error error = ERROR_INIT;
    const char *name = NULL;
    arguments_init(&arguments, command);
    arguments_register(&arguments, command->options);
    if (command->remote)
        arguments_register(&arguments, cli_options_remote);
    arguments_register(&arguments, cli_options_help);
    if (!inherited_are_known(&arguments, before, &name))
        return cli_usage_error(cli, &arguments, "unknown option --%s", name);
    arguments_inherit(&arguments, before);
    if (arguments_parse(&arguments, argc, argv, command->own_operands, &error) < 0)
        return cli_usage_error(cli, &arguments, "%s", error.message);
    if (cli_flag(&arguments, "help", false)) {
        help_command(cli, command, cli->io.out);
        return CLI_OK;
    }
    /* The subcommand of `shoal compose` chooses the target itself. */
    if (command->remote && command != &command_compose)
        cli_choose_target(cli, &arguments);
    if (command->resolve != NULL && command->resolve(cli, &arguments, &error) < 0)
        return error.code != ERROR_NONE ? cli_fail(cli, &error) : CLI_FAILURE;
    int code = check_operands(cli, &arguments);
    return code == CLI_OK ? command->run(cli, &arguments) : code;
}

static int run_words(struct cli *cli, const struct cli_arguments *before)
{
    struct command_match match = {.name = BUF_INIT, .subcommands = BUF_INIT};
    match_words(cli, before->operands, before->operands_count, &match);
    int code = CLI_OK;
    if (match.command == NULL) {
        code = report_no_command(cli, &match, cli_flag(before, "help", false));
    } else {
        const size_t skipped = match.command_words - 1; /* The last word serves as argv[0]. */
        code = run_command(cli, match.command, before, (int)(before->operands_count - skipped),
                           before->operands + skipped);
    }
    buf_fini(&match.name);
    buf_fini(&match.subcommands);
    return code;
}

/* Runs the command line, with an alias at its start expanded. */
static int run_expanded(struct cli *cli, struct cli_arguments *before)
{
    size_t replaced_count = 0, count = 0;
    const char *alias = cli_command_alias(before->operands, before->operands_count,
                                          cli->compose != NULL, &replaced_count);
    if (alias == NULL)
        return run_words(cli, before);
    MEM_AUTO char *text = mem_strdup(alias);
    MEM_AUTO char **words = MEM_NEW_ARRAY(char *, strlen(alias) + before->operands_count);
    for (char *rest = text; rest != NULL;)
        words[count++] = strsep(&rest, " ");
    for (size_t i = replaced_count; i < before->operands_count; i++)
        words[count++] = before->operands[i];
    before->operands = words;
    before->operands_count = count;
    return run_words(cli, before);
}

static bool is_project_option(const char *name)
{
    static const struct cli_option selecting[] = {CONVERT_PROJECT_OPTIONS};
    for (size_t i = 0; i < ARRAY_LENGTH(selecting); i++)
        if (string_equal(selecting[i].name, name))
            return true;
    return false;
}

/* The options that select the project stay apart, because -f and -p mean other things to `logs`. */
static int run_in_project(struct cli *cli, const struct cli_arguments *arguments)
{
    static const char *const commands[] = {
        "attach", "build",        "config", "convert", "cp",      "down",  "exec",
        "logs",   "port-forward", "ps",     "pull",    "restart", "rm",    "rollback",
        "run",    "start",        "stop",   "up",      "version", "watch", NULL};
    if (arguments->operands_count == 0)
        return cli_usage_error(cli, arguments, "specify a command, such as up, ps or logs");
    if (!string_in_list(arguments->operands[0], commands))
        return cli_unknown_command(cli, cli_keep(cli, "compose %s", arguments->operands[0]));
    struct cli_arguments before = *arguments;
    before.given_count = 0;
    for (size_t i = 0; i < arguments->given_count; i++)
        if (!is_project_option(arguments->given[i].option->name))
            before.given[before.given_count++] = arguments->given[i];
    cli->compose = arguments;
    return run_expanded(cli, &before);
}

static const struct cli_option compose_options[] = {
    CONVERT_PROJECT_OPTIONS, CLI_OPTION_NAMESPACE, {.name = NULL}};

const struct cli_command command_compose = {
    .name = "compose",
    .synopsis = "COMMAND [ARGUMENT...]",
    .summary = "Run a command with the syntax of Docker Compose",
    .description =
        "COMMAND is up, watch, ps, logs, exec, run, cp, attach, port-forward, restart, stop,\n"
        "start, rm, rollback, down, build, pull, config or convert. Each also works without\n"
        "`compose`. With it, these options come before COMMAND, names always refer to services, "
        "and\n"
        "`up` prints the logs until Ctrl-C stops the services, unless you add --detach or --wait.",
    .examples = "shoal compose up -d\n"
                "shoal compose -f other.yaml logs -f web",
    .options = compose_options,
    .operands = CLI_OPERANDS_COMMANDS,
    .own_operands = 1,
    .remote = true,
    .run = run_in_project,
};

static int run(struct cli *cli, int argc, char **argv)
{
    static const struct cli_option others[] = {
        {.name = "namespace", .letter = 'n', .value = "NAME"},
        {.name = "version"},
        {.name = NULL},
    };
    struct cli_arguments before;
    struct error error = ERROR_INIT;
    arguments_init(&before, &command_help);
    arguments_register(&before, cli_options_remote);
    arguments_register(&before, cli_options_help);
    arguments_register(&before, others);
    if (arguments_parse(&before, argc, argv, 1, &error) < 0) {
        print_error(cli, error.message);
        return CLI_USAGE;
    }
    if (cli_flag(&before, "version", false)) {
        fprintf(cli->io.out, "shoal %s\n", cli->program->version);
        return CLI_OK;
    }
    if (before.operands_count == 0) {
        bool requested = cli_flag(&before, "help", false);
        help_overview(cli, requested ? cli->io.out : cli->io.err);
        return requested ? CLI_OK : CLI_USAGE;
    }
    return run_expanded(cli, &before);
}

int cli_main(const struct cli_program *program, const struct cli_io *io, int argc, char **argv)
{
    struct arena texts;
    struct cli cli = {.program = program, .io = *io, .texts = &texts};
    arena_init(&texts, 0);
    signal(SIGPIPE, SIG_IGN); /* Report a lost connection as an error. */
    int code = run(&cli, argc, argv);
    cli_disconnect(&cli);
    arena_fini(&texts);
    return output_finish(&cli, code);
}

/* ---- The process environment */

static const char *real_environment(const char *name)
{
    return getenv(name);
}

void cli_io_standard(struct cli_io *ret_io)
{
    const char *no_color = getenv("NO_COLOR"); /* https://no-color.org */
    const char *terminal = getenv("TERM");
    bool dumb = terminal == NULL || string_equal(terminal, "dumb");
    *ret_io = (struct cli_io){
        .in = stdin,
        .out = stdout,
        .err = stderr,
        .in_terminal = isatty(STDIN_FILENO) == 1,
        .out_terminal = isatty(STDOUT_FILENO) == 1,
        .err_terminal = isatty(STDERR_FILENO) == 1 && !dumb,
        .environment = real_environment,
        .now_wall_ms = wall_now_ms,
    };
    ret_io->color = ret_io->out_terminal && !dumb && (no_color == NULL || no_color[0] == '\0');
}
