/* shoal help: generates help text from the command tables. */
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/text.h"
#include "src/cli/arguments.h"
#include "src/cli/output/output.h"

#define FIRST_COLUMN   16 /* The width of the names in `shoal --help`. */
#define SUMMARY_COLUMN 26 /* The same in the other lists. */
#define OPTION_COLUMN  28

static void heading(const struct cli *cli, FILE *out, const char *text)
{
    fprintf(out, "\n%s%s%s\n", output_tone(cli, TONE_BOLD), text, output_tone(cli, TONE_NONE));
}

static void summarize(const struct cli *cli, FILE *out, int width,
                      const struct cli_command *command)
{
    fprintf(out, "  %s%-*s%s%s\n", output_tone(cli, TONE_BOLD), width, command->name,
            output_tone(cli, TONE_NONE), command->summary);
}

static void show_option(FILE *out, const struct cli_option *option)
{
    buf_auto_t left = BUF_INIT;
    if (option->letter != '\0')
        buf_printf(&left, "-%c, ", option->letter);
    else
        buf_append_text(&left, "    ");
    buf_printf(&left, "--%s", option->name);
    if (option->value != NULL)
        buf_printf(&left, " %s", option->value);
    if (left.size_bytes >= OPTION_COLUMN)
        fprintf(out, "  %s\n  %*s", buf_text(&left), OPTION_COLUMN, "");
    else
        fprintf(out, "  %-*s", OPTION_COLUMN, buf_text(&left));
    fprintf(out, "%s\n", option->help);
}

static void show_options(FILE *out, const struct cli_option *options)
{
    for (; options != NULL && options->name != NULL; options++)
        if (options->help != NULL)
            show_option(out, options);
}

void help_overview(const struct cli *cli, FILE *out)
{
    /* The commands of a first week, in the order in which users need them. They fit on a screen. */
    static const char *const first[] = {"local up", "node add",  "context", "run",      "up",
                                        "ps",       "logs",      "exec",    "rollback", "down",
                                        "status",   "dashboard", "apply",   "get"};
    buf_auto_t ignored = BUF_INIT;
    fputs("Shoal runs containers on a cluster that has no control plane.\n", out);
    heading(cli, out, "Usage: shoal COMMAND [OPTIONS]");
    for (size_t i = 0; i < ARRAY_LENGTH(first); i++) {
        const struct cli_command *command = cli_find_command(cli, first[i], &ignored);
        if (command != NULL) /* The client-only build cannot run a cluster. */
            summarize(cli, out, FIRST_COLUMN, command);
    }
    heading(cli, out, "More help");
    fputs("  shoal help COMMAND  Options and examples\n"
          "  shoal help GROUP    node, local, image, volume, backup, alert, access or key\n"
          "  shoal help all      The other commands, by topic\n"
          "  shoal help compat   " CLI_HEADING_COMPAT "\n",
          out);
}

struct listing {
    const struct cli *cli;
    const char *group;   /* "" lists all commands, with headings. */
    const char *heading; /* The last heading printed. */
};

static bool is_listed(const char *group, const char *title, const struct cli_command *command)
{
    if (string_equal(title, CLI_HEADING_COMPAT) && STRING_IS_ONE_OF(group, "", "compat"))
        return group[0] != '\0';
    return cli_name_in_group(command->name, group) != NULL ||
           (string_equal(group, "admin") && string_equal(title, CLI_HEADING_ADMIN));
}

static bool list_command(void *context, const char *title, const struct cli_command *command)
{
    struct listing *listing = context;
    FILE *out = listing->cli->io.out;
    if (!is_listed(listing->group, title, command))
        return true;
    if (STRING_IS_ONE_OF(listing->group, "", "compat") && listing->heading != title)
        heading(listing->cli, out, title);
    listing->heading = title;
    summarize(listing->cli, out, SUMMARY_COLUMN, command);
    return true;
}

void help_group(const struct cli *cli, const char *group)
{
    struct listing listing = {.cli = cli, .group = group};
    cli_each_command(cli, list_command, &listing);
}

static void help_all(const struct cli *cli)
{
    fputs("Usage: shoal COMMAND [OPTIONS]\n", cli->io.out);
    help_group(cli, "");
    heading(cli, cli->io.out, "Connection options");
    show_options(cli->io.out, cli_options_remote);
    fputs("\n`shoal help compat` lists further commands for users of kubectl and Docker Compose.\n",
          cli->io.out);
}

static void help_compat(const struct cli *cli)
{
    fputs("Usage: shoal COMMAND [OPTIONS]\n", cli->io.out);
    help_group(cli, "compat");
}

static void show_indented(FILE *out, const char *text)
{
    while (*text != '\0') {
        size_t length = strcspn(text, "\n");
        fprintf(out, "%s%.*s\n", length > 0 ? "  " : "", (int)length, text);
        text += length + (text[length] == '\n');
    }
}

void help_command(const struct cli *cli, const struct cli_command *command, FILE *out)
{
    fprintf(out, "%sshoal %s%s: %s\n", output_tone(cli, TONE_BOLD), command->name,
            output_tone(cli, TONE_NONE), command->summary);
    heading(cli, out, "Usage");
    fprintf(out, "  shoal %s%s%s [OPTIONS]\n", command->name,
            command->synopsis[0] != '\0' ? " " : "", command->synopsis);
    if (command->description != NULL) {
        fputc('\n', out);
        show_indented(out, command->description);
    }
    heading(cli, out, "Options");
    show_options(out, command->options);
    if (command->remote)
        show_options(out, cli_options_remote);
    show_options(out, cli_options_help);
    if (command->examples != NULL) {
        heading(cli, out, "Examples");
        show_indented(out, command->examples);
    }
}

static int run_help(struct cli *cli, const struct cli_arguments *arguments)
{
    buf_auto_t name = BUF_INIT, subcommands = BUF_INIT;
    for (size_t i = 0; i < cli_operands_count(arguments); i++)
        buf_printf(&name, "%s%s", i > 0 ? " " : "", cli_operand(arguments, i));
    size_t words_count = 0;
    const char *alias =
        name.size_bytes > 0
            ? cli_command_alias(arguments->operands, arguments->operands_count, true, &words_count)
            : NULL;
    const char *option = alias != NULL ? strstr(alias, " -") : NULL;
    if (option != NULL) /* As in "up --watch". */
        alias = cli_keep(cli, "%.*s", (int)(option - alias), alias);
    const struct cli_command *command =
        alias != NULL ? cli_find_command(cli, alias, &subcommands) : NULL;
    if (command == NULL)
        command = cli_find_command(cli, buf_text(&name), &subcommands);
    if (name.size_bytes == 0)
        help_overview(cli, cli->io.out);
    else if (string_equal(buf_text(&name), "all"))
        help_all(cli);
    else if (string_equal(buf_text(&name), "compat"))
        help_compat(cli);
    else if (command != NULL)
        help_command(cli, command, cli->io.out);
    else if (subcommands.size_bytes > 0)
        help_group(cli, buf_text(&name));
    else
        return cli_unknown_command(cli, buf_text(&name));
    return CLI_OK;
}

const struct cli_command command_help = {
    .name = "help",
    .synopsis = "[COMMAND | GROUP | all | compat]",
    .summary = "Show help for a command",
    .description = "Without an operand, lists the most common commands.",
    .examples = "shoal help image load\n"
                "shoal help volume   # the commands that start with this word\n"
                "shoal help all",
    .operands = CLI_OPERANDS_COMMANDS,
    .run = run_help,
};
