#include "src/cli/arguments.h"

#include <errno.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/buf.h"
#include "base/text.h"
#include "model/validation/suggest.h"
#include "src/cli/cli_internal.h"

/* getopt_long() returns this plus the option's index. It is above every short option letter. */
#define LONG_FIRST 1000

void arguments_init(struct cli_arguments *arguments, const struct cli_command *command)
{
    *arguments = (struct cli_arguments){.command = command};
}

void arguments_register(struct cli_arguments *arguments, const struct cli_option *options)
{
    for (; options != NULL && options->name != NULL; options++) {
        ASSERT(arguments->options_count < ARGUMENTS_OPTIONS_MAX);
        arguments->options[arguments->options_count++] = options;
    }
}

/* ---- Parsing */

struct getopt_tables {
    struct option longs[ARGUMENTS_OPTIONS_MAX + 1];
    char shorts[3 + 2 * ARGUMENTS_OPTIONS_MAX];
};

static void fill_tables(const struct cli_arguments *arguments, bool stop_at_operand,
                        struct getopt_tables *tables)
{
    char *at = tables->shorts;
    if (stop_at_operand)
        *at++ = '+';
    *at++ = ':'; /* Distinguish a missing value from an unknown option. */
    for (size_t i = 0; i < arguments->options_count; i++) {
        const struct cli_option *option = arguments->options[i];
        tables->longs[i] = (struct option){
            .name = option->name,
            .has_arg = option->value != NULL ? required_argument : optional_argument,
            .val = LONG_FIRST + (int)i,
        };
        if (option->letter != '\0') {
            *at++ = option->letter;
            if (option->value != NULL)
                *at++ = ':';
        }
    }
}

static const struct cli_option *find_letter(const struct cli_arguments *arguments, int letter)
{
    for (size_t i = 0; i < arguments->options_count; i++)
        if (arguments->options[i]->letter == letter)
            return arguments->options[i];
    return NULL;
}

static const char *option_hint(const struct cli_command *command, const char *typed)
{
    for (const char *const(*hint)[2] = command->option_hints; hint != NULL && (*hint)[0] != NULL;
         hint++)
        if (string_equal((*hint)[0], typed))
            return (*hint)[1];
    return NULL;
}

static int reject_unknown(const struct cli_arguments *arguments, const char *word,
                          struct error *error)
{
    char typed[MODEL_WORD_CHARS_MAX + 1];
    struct model_nearest nearest;
    if (optopt > 0 && optopt < LONG_FIRST)
        return error_set(error, ERROR_INVALID, "unknown option -%c", optopt);
    /* getopt_long() sets `optopt` like this if a long option got a value that it does not take. */
    if (optopt >= LONG_FIRST)
        return error_set(error, ERROR_INVALID, "%s does not take a value", word);
    size_t length = strcspn(word, "=");
    TEXT_FORMAT(typed, "%.*s", (int)length, word);
    if (string_equal(typed, "--token-file") && arguments_accepts(arguments, "kubeconfig"))
        return error_set(error, ERROR_INVALID,
                         "unknown option --token-file; to reach another node, use --kubeconfig");
    const char *hint = arguments->command != NULL ? option_hint(arguments->command, typed) : NULL;
    if (hint != NULL)
        return error_set(error, ERROR_INVALID, "unknown option %s; %s", typed, hint);
    model_nearest_init(&nearest, typed + strspn(typed, "-"));
    for (size_t i = 0; i < arguments->options_count; i++)
        model_nearest_offer(&nearest, arguments->options[i]->name);
    if (nearest.best != NULL)
        return error_set(error, ERROR_INVALID, "unknown option %s; did you mean --%s?", typed,
                         nearest.best);
    return error_set(error, ERROR_INVALID, "unknown option %s", typed);
}

bool arguments_has_choices(const struct cli_option *option)
{
    return option->value != NULL && option->value[0] >= 'a' && option->value[0] <= 'z';
}

static bool is_choice(const struct cli_option *option, const char *value)
{
    const char *list = option->value;
    size_t length = strlen(value);
    if (!arguments_has_choices(option))
        return true;
    while (*list != '\0') {
        size_t choice = strcspn(list, "|");
        if (choice == length && strncmp(list, value, length) == 0)
            return true;
        if (choice < length && list[choice - 1] == '=' && strncmp(list, value, choice) == 0)
            return true; /* The choice is a prefix such as "jsonpath=", and any text may follow. */
        list += choice + (list[choice] == '|');
    }
    return false;
}

/* Maps kubectl's --dry-run=client|server|none to a boolean. Validation always runs on the agent. */
static const char *flag_value(const struct cli_option *option, const char *value)
{
    if (value == NULL || !string_equal(option->name, "dry-run"))
        return value;
    if (STRING_IS_ONE_OF(value, "client", "server"))
        return "true";
    return string_equal(value, "none") ? "false" : value;
}

static int take(struct cli_arguments *arguments, const struct cli_option *option, const char *value,
                struct error *error)
{
    if (option->value == NULL)
        value = flag_value(option, value);
    if (option->value == NULL && value != NULL && !STRING_IS_ONE_OF(value, "true", "false"))
        return error_set(error, ERROR_INVALID, "--%s must be true or false, not '%.100s'",
                         option->name, value);
    if (option->value != NULL && !is_choice(option, value))
        return error_set(error, ERROR_INVALID, "--%s must be %s%s, not '%.100s'", option->name,
                         strchr(option->value, '|') != NULL ? "one of " : "", option->value, value);
    for (size_t i = 0; i < arguments->given_count && !option->repeatable; i++)
        if (arguments->given[i].option == option && option->value != NULL)
            return error_set(error, ERROR_INVALID, "--%s is given twice", option->name);
    if (arguments->given_count == ARGUMENTS_GIVEN_MAX)
        return error_set(error, ERROR_LIMIT, "too many options: the limit is %d",
                         ARGUMENTS_GIVEN_MAX);
    arguments->given[arguments->given_count++] =
        (struct argument_given){.option = option, .value = value};
    return 0;
}

/* Parses from argv[1]. Afterward `optind` is the index of the first operand. */
static int parse(struct cli_arguments *arguments, int argc, char **argv,
                 const struct getopt_tables *tables, struct error *error)
{
    int found = 0;
    optind = 0; /* Reset the parser; see getopt(3). */
    opterr = 0;
    while ((found = getopt_long(argc, argv, tables->shorts, tables->longs, NULL)) != -1) {
        const struct cli_option *option = NULL;
        if (found >= LONG_FIRST)
            option = arguments->options[found - LONG_FIRST];
        else if (found != '?' && found != ':')
            option = find_letter(arguments, found);
        if (found == ':')
            return error_set(error, ERROR_INVALID, "%s requires a value", argv[optind - 1]);
        if (option == NULL)
            return reject_unknown(arguments, argv[optind - 1], error);
        if (take(arguments, option, optarg, error) < 0)
            return -1;
    }
    return 0;
}

int arguments_parse(struct cli_arguments *arguments, int argc, char **argv, unsigned own_operands,
                    struct error *error)
{
    struct getopt_tables tables = {.shorts = ""};
    fill_tables(arguments, own_operands > 0, &tables);
    if (parse(arguments, argc, argv, &tables, error) < 0)
        return -1;
    int first = optind;
    if (own_operands == 2 && first < argc) {
        /* Skip the first operand by treating it as argv[0], then move it in front of the others. */
        char *operand = argv[first];
        if (parse(arguments, argc - first, argv + first, &tables, error) < 0)
            return -1;
        first += optind - 1;
        argv[first] = operand;
    }
    arguments->operands = argv + first;
    arguments->operands_count = (size_t)(argc - first);
    return 0;
}

static const struct cli_option *option_of(const struct cli_arguments *arguments, const char *name)
{
    for (size_t i = 0; i < arguments->options_count; i++)
        if (string_equal(arguments->options[i]->name, name))
            return arguments->options[i];
    char what[128];
    TEXT_FORMAT(what, "the command declares --%s", name);
    panic(__FILE__, __LINE__, what);
}

void arguments_inherit(struct cli_arguments *arguments, const struct cli_arguments *before)
{
    for (size_t i = 0; i < before->given_count; i++)
        if (arguments->given_count < ARGUMENTS_GIVEN_MAX)
            arguments->given[arguments->given_count++] = (struct argument_given){
                .option = option_of(arguments, before->given[i].option->name),
                .value = before->given[i].value,
            };
}

void arguments_imply(struct cli_arguments *arguments, const char *name, const char *value)
{
    if (cli_values_count(arguments, name) == 0 && arguments->given_count < ARGUMENTS_GIVEN_MAX)
        arguments->given[arguments->given_count++] =
            (struct argument_given){.option = option_of(arguments, name), .value = value};
}

char *cli_keep(struct cli *cli, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list list;
    va_start(list, format);
    buf_vprintf(&text, format, list);
    va_end(list);
    return memcpy(arena_alloc(cli->texts, text.size_bytes + 1, 1), buf_text(&text),
                  text.size_bytes + 1);
}

/* ---- Accessors */

const char *cli_value_at(const struct cli_arguments *arguments, const char *name, size_t index)
{
    const struct cli_option *option = option_of(arguments, name);
    for (size_t i = 0; i < arguments->given_count; i++)
        if (arguments->given[i].option == option && index-- == 0)
            return arguments->given[i].value;
    return NULL;
}

bool arguments_accepts(const struct cli_arguments *arguments, const char *name)
{
    for (size_t i = 0; i < arguments->options_count; i++)
        if (string_equal(arguments->options[i]->name, name))
            return true;
    return false;
}

size_t cli_values_count(const struct cli_arguments *arguments, const char *name)
{
    const struct cli_option *option = option_of(arguments, name);
    size_t count = 0;
    for (size_t i = 0; i < arguments->given_count; i++)
        count += arguments->given[i].option == option;
    return count;
}

const char *cli_value(const struct cli_arguments *arguments, const char *name)
{
    size_t count = cli_values_count(arguments, name);
    return count > 0 ? cli_value_at(arguments, name, count - 1) : NULL;
}

bool cli_flag(const struct cli_arguments *arguments, const char *name, bool otherwise)
{
    if (cli_values_count(arguments, name) == 0)
        return otherwise;
    const char *value = cli_value(arguments, name);
    return value == NULL || string_equal(value, "true");
}

size_t cli_operands_count(const struct cli_arguments *arguments)
{
    return arguments->operands_count;
}

const char *cli_operand(const struct cli_arguments *arguments, size_t index)
{
    ASSERT(index < arguments->operands_count);
    return arguments->operands[index];
}

int arguments_number(const struct cli_arguments *arguments, const char *name, long minimum,
                     long maximum, long *ret_number, struct error *error)
{
    const char *text = cli_value(arguments, name);
    char *end = NULL;
    if (text == NULL)
        return 0;
    errno = 0;
    long number = strtol(text, &end, 10);
    if (end == text || *end != '\0' || errno != 0 || number < minimum || number > maximum)
        return error_set(error, ERROR_INVALID,
                         "--%s must be an integer from %ld to %ld, not '%.100s'", name, minimum,
                         maximum, text);
    *ret_number = number;
    return 0;
}
