/* shoal completion: generates shell completion scripts from the command tables. The scripts
 * complete commands, options, choices and kinds without contacting an agent, and fall back to file
 * names. */
#include <string.h>

#include "base/buf.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/cli/arguments.h"
#include "src/cli/output/output.h"

struct writer {
    const struct cli *cli;
    FILE *out;
    const char *group; /* The group whose subcommands are being collected. */
    struct buf seen;   /* The words or groups already written. */
};

static void words_of_option(FILE *out, const struct cli_option *options)
{
    for (; options != NULL && options->name != NULL; options++)
        if (options->help != NULL)
            fprintf(out, "--%s ", options->name);
}

static void words_of_kinds(FILE *out)
{
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++)
        fprintf(out, "%s ", model_kind_info((enum model_kind)kind)->plural);
}

/* Returns true the first time that it gets this prefix of `text`. */
static bool is_new(struct writer *writer, const char *text, size_t length)
{
    buf_auto_t mark = BUF_INIT;
    buf_printf(&mark, "<%.*s>", (int)length, text);
    if (strstr(buf_text(&writer->seen), buf_text(&mark)) != NULL)
        return false;
    buf_append_text(&writer->seen, buf_text(&mark));
    return true;
}

static bool next_word(void *context, const char *heading, const struct cli_command *command)
{
    struct writer *writer = context;
    const char *rest = cli_name_in_group(command->name, writer->group);
    if (rest != NULL && is_new(writer, rest, strcspn(rest, " ")))
        fprintf(writer->out, "%.*s ", (int)strcspn(rest, " "), rest);
    return true;
}

/* Writes the words that can follow `group`, or the first words of all commands for "". */
static void words_of_group(const struct cli *cli, FILE *out, const char *group)
{
    struct writer writer = {.cli = cli, .out = out, .group = group};
    cli_each_command(cli, next_word, &writer);
    buf_fini(&writer.seen);
}

/* ---- Bash */

/* Writes the `case` branches for options that take a value, offering choices or files. */
static void bash_values(FILE *out, const struct cli_option *options)
{
    for (; options != NULL && options->name != NULL; options++) {
        if (options->value == NULL)
            continue;
        if (options->letter != '\0')
            fprintf(out, "        -%c|--%s) ", options->letter, options->name);
        else
            fprintf(out, "        --%s) ", options->name);
        if (arguments_has_choices(options)) {
            buf_auto_t choices = BUF_INIT;
            buf_append_text(&choices, options->value);
            for (size_t i = 0; i < choices.size_bytes; i++)
                if (choices.data[i] == '|')
                    choices.data[i] = ' ';
            fprintf(out, "words='%s' ;;\n", buf_text(&choices));
        } else {
            fputs("words='' ;;\n", out);
        }
    }
}

static void bash_operands(const struct writer *writer, const struct cli_command *command)
{
    FILE *out = writer->out;
    fputs("      words='", out);
    if (command->operands == CLI_OPERANDS_KINDS)
        words_of_kinds(out);
    else if (command->operands == CLI_OPERANDS_COMMANDS)
        words_of_group(writer->cli, out, "");
    else if (command->operands == CLI_OPERANDS_SHELLS)
        fputs("bash zsh fish", out);
    fputs("'\n", out);
}

static bool bash_command(void *context, const char *heading, const struct cli_command *command)
{
    const struct writer *writer = context;
    FILE *out = writer->out;
    fprintf(out, "    '%s')\n", command->name);
    bash_operands(writer, command);
    fputs("      options='", out);
    words_of_option(out, command->options);
    if (command->remote)
        words_of_option(out, cli_options_remote);
    words_of_option(out, cli_options_help);
    fputs("'\n      case $previous in\n", out);
    bash_values(out, command->options);
    if (command->remote)
        bash_values(out, cli_options_remote);
    fputs("      esac ;;\n", out);
    return true;
}

static bool bash_groups(void *context, const char *heading, const struct cli_command *command)
{
    struct writer *writer = context;
    const char *name = command->name;
    for (const char *end = strchr(name, ' '); end != NULL; end = strchr(end + 1, ' ')) {
        buf_auto_t group = BUF_INIT;
        if (!is_new(writer, name, (size_t)(end - name)))
            continue;
        buf_printf(&group, "%.*s", (int)(end - name), name);
        fprintf(writer->out, "    '%s') words='", buf_text(&group));
        words_of_group(writer->cli, writer->out, buf_text(&group));
        fputs("' ;;\n", writer->out);
    }
    return true;
}

static void write_bash(const struct cli *cli, FILE *out)
{
    struct writer writer = {.cli = cli, .out = out};
    fputs("# bash completion of shoal: source <(shoal completion bash)\n"
          "_shoal() {\n"
          "  local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]}\n"
          "  local command='' words='' options='' i\n"
          "  for (( i = 1; i <= COMP_CWORD; i++ )); do\n"
          "    [[ ${COMP_WORDS[i]} != -* ]] || break\n"
          "    case $command in\n"
          "    '') words='",
          out);
    words_of_group(cli, out, "");
    fputs("' ;;\n", out);
    cli_each_command(cli, bash_groups, &writer);
    fputs("    *) break ;;\n"
          "    esac\n"
          "    (( i < COMP_CWORD )) || break\n"
          "    command+=${command:+ }${COMP_WORDS[i]} words=''\n"
          "  done\n"
          "  [[ -n $words ]] || case $command in\n",
          out);
    cli_each_command(cli, bash_command, &writer);
    fputs("  esac\n"
          "  [[ $current != -* ]] || words=$options\n"
          "  COMPREPLY=( $(compgen -W \"$words\" -- \"$current\") )\n"
          "}\n"
          "complete -o default -F _shoal shoal\n",
          out);
    buf_fini(&writer.seen);
}

/* ---- Fish */

/* Escapes `text` for use inside single quotes. */
static void fish_text(FILE *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '\'' || *text == '\\')
            fputc('\\', out);
        fputc(*text, out);
    }
}

static void fish_options(FILE *out, const char *condition, const struct cli_option *options)
{
    for (; options != NULL && options->name != NULL; options++) {
        if (options->help == NULL)
            continue;
        fprintf(out, "complete -c shoal -n '%s' -l %s", condition, options->name);
        if (options->letter != '\0')
            fprintf(out, " -s %c", options->letter);
        if (arguments_has_choices(options)) {
            fputs(" -x -a '", out);
            for (const char *c = options->value; *c != '\0'; c++)
                fputc(*c == '|' ? ' ' : *c, out);
            fputc('\'', out);
        } else if (options->value != NULL) {
            fputs(string_equal(options->value, "FILE") ? " -r -F" : " -x", out);
        }
        fputs(" -d '", out);
        fish_text(out, options->help);
        fputs("'\n", out);
    }
}

/* Writes the completions for each word of a command's name. The last one has the summary. */
static void fish_name(FILE *out, const struct cli_command *command)
{
    const char *word = command->name;
    for (int position = 1; *word != '\0'; position++) {
        const size_t length = strcspn(word, " ");
        fprintf(out, "complete -c shoal -n '__shoal_at %d; and __shoal_in %.*s' -a %.*s", position,
                (int)(word - command->name), command->name, (int)length, word);
        word += length + (word[length] == ' ');
        if (*word == '\0') {
            fputs(" -d '", out);
            fish_text(out, command->summary);
            fputc('\'', out);
        }
        fputc('\n', out);
    }
}

static bool fish_command(void *context, const char *heading, const struct cli_command *command)
{
    const struct writer *writer = context;
    FILE *out = writer->out;
    buf_auto_t condition = BUF_INIT;
    buf_printf(&condition, "__shoal_in %s", command->name);
    fish_name(out, command);
    if (command->operands == CLI_OPERANDS_KINDS) {
        fprintf(out, "complete -c shoal -n '%s' -a '", buf_text(&condition));
        words_of_kinds(out);
        fputs("'\n", out);
    } else if (command->operands == CLI_OPERANDS_COMMANDS) {
        fprintf(out, "complete -c shoal -n '%s' -a '", buf_text(&condition));
        words_of_group(writer->cli, out, "");
        fputs("'\n", out);
    } else if (command->operands == CLI_OPERANDS_SHELLS) {
        fprintf(out, "complete -c shoal -n '%s' -a 'bash zsh fish'\n", buf_text(&condition));
    } else if (command->operands == CLI_OPERANDS_FILES) {
        fprintf(out, "complete -c shoal -n '%s' -F\n", buf_text(&condition));
    }
    fish_options(out, buf_text(&condition), command->options);
    if (command->remote)
        fish_options(out, buf_text(&condition), cli_options_remote);
    fish_options(out, buf_text(&condition), cli_options_help);
    return true;
}

static void write_fish(const struct cli *cli, FILE *out)
{
    struct writer writer = {.cli = cli, .out = out};
    fputs("# fish completion of shoal: shoal completion fish | source\n"
          "function __shoal_at # so many words are there\n"
          "    test (count (commandline -opc)) -eq $argv[1]\n"
          "end\n"
          "function __shoal_in # they begin with shoal and these\n"
          "    set -l words (commandline -opc)\n"
          "    set -e words[1]\n"
          "    for word in $argv\n"
          "        test \"$words[1]\" = $word; or return 1\n"
          "        set -e words[1]\n"
          "    end\n"
          "    return 0\n"
          "end\n"
          "complete -c shoal -f\n",
          out);
    cli_each_command(cli, fish_command, &writer);
}

/* ---- Shoal completion */

static int run_completion(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *shell = cli_operands_count(arguments) == 1 ? cli_operand(arguments, 0) : "";
    FILE *out = cli->io.out;
    if (string_equal(shell, "zsh"))
        fputs("# zsh completion of shoal: source <(shoal completion zsh)\n"
              "autoload -U +X bashcompinit && bashcompinit\n",
              out);
    if (STRING_IS_ONE_OF(shell, "bash", "zsh"))
        write_bash(cli, out);
    else if (string_equal(shell, "fish"))
        write_fish(cli, out);
    else
        return cli_usage_error(cli, arguments, "specify a shell: bash, zsh or fish");
    return CLI_OK;
}

const struct cli_command command_completion = {
    .name = "completion",
    .synopsis = "bash|zsh|fish",
    .summary = "Print a shell completion script",
    .description =
        "The script completes commands, options, kinds and files without contacting an agent.",
    .examples = "source <(shoal completion bash)\n"
                "shoal completion fish | source",
    .operands = CLI_OPERANDS_SHELLS,
    .run = run_completion,
};
