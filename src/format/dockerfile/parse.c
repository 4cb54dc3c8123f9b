/* Parses a Dockerfile into instructions, and groups them into stages. A table gives the syntax of
 * each instruction's arguments. */
#include <stdint.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/buf.h"
#include "base/text.h"
#include "src/format/dockerfile/parser.h"

#define SPACE " \t"

/* The syntax of an instruction's arguments. */
enum form {
    FORM_COMMAND, /* A shell command or a JSON argv. */
    FORM_WORDS,   /* Separated by whitespace, or a JSON array. */
    FORM_TEXT,    /* One string that may contain spaces. */
    FORM_PAIRS,   /* NAME=VALUE..., or NAME VALUE */
    FORM_NAMES,   /* NAME[=VALUE]... */
};

/* tests/release/buildkit requires a case for every row. */
static const struct verb {
    const char *name;
    enum form form;
    bool has_heredocs;
    size_t words_min;
    const char *usage;
} verbs[] = {
    [DOCKERFILE_ADD] = {"ADD", FORM_WORDS, true, 2, "ADD SOURCE... TARGET"},
    [DOCKERFILE_ARG] = {"ARG", FORM_NAMES, false, 1, "ARG NAME[=DEFAULT]"},
    [DOCKERFILE_CMD] = {"CMD", FORM_COMMAND, false, 0, "CMD [\"program\", \"argument\"]"},
    [DOCKERFILE_COPY] = {"COPY", FORM_WORDS, true, 2, "COPY SOURCE... TARGET"},
    [DOCKERFILE_ENTRYPOINT] = {"ENTRYPOINT", FORM_COMMAND, false, 0, "ENTRYPOINT [\"program\"]"},
    [DOCKERFILE_ENV] = {"ENV", FORM_PAIRS, false, 2, "ENV NAME=VALUE..."},
    [DOCKERFILE_EXPOSE] = {"EXPOSE", FORM_WORDS, false, 1, "EXPOSE PORT[/tcp|/udp]..."},
    [DOCKERFILE_FROM] = {"FROM", FORM_WORDS, false, 1, "FROM IMAGE [AS NAME]"},
    [DOCKERFILE_HEALTHCHECK] = {"HEALTHCHECK", FORM_COMMAND, false, 0,
                                "HEALTHCHECK CMD COMMAND, or HEALTHCHECK NONE"},
    [DOCKERFILE_LABEL] = {"LABEL", FORM_PAIRS, false, 2, "LABEL NAME=VALUE..."},
    [DOCKERFILE_MAINTAINER] = {"MAINTAINER", FORM_TEXT, false, 1, "MAINTAINER NAME"},
    [DOCKERFILE_ONBUILD] = {"ONBUILD", FORM_TEXT, false, 1, "ONBUILD INSTRUCTION"},
    [DOCKERFILE_RUN] = {"RUN", FORM_COMMAND, true, 1, "RUN COMMAND"},
    [DOCKERFILE_SHELL] = {"SHELL", FORM_WORDS, false, 1, "SHELL [\"program\", \"argument\"]"},
    [DOCKERFILE_STOPSIGNAL] = {"STOPSIGNAL", FORM_TEXT, false, 1, "STOPSIGNAL SIGNAL"},
    [DOCKERFILE_USER] = {"USER", FORM_TEXT, false, 1, "USER NAME[:GROUP]"},
    [DOCKERFILE_VOLUME] = {"VOLUME", FORM_WORDS, false, 1, "VOLUME PATH..."},
    [DOCKERFILE_WORKDIR] = {"WORKDIR", FORM_TEXT, false, 1, "WORKDIR PATH"},
};
#define VERBS_COUNT ARRAY_LENGTH(verbs)

/* ---- Parsing one instruction */

const char *verb_name(enum dockerfile_verb verb)
{
    return verbs[verb].name;
}

/* Reads the first word of `rest` and advances past it. */
static int take_verb(const char **rest, enum dockerfile_verb *ret_verb, struct error *error)
{
    size_t length = strcspn(*rest, SPACE);
    for (size_t i = 0; i < VERBS_COUNT; i++) {
        if (strlen(verbs[i].name) == length && strncasecmp(verbs[i].name, *rest, length) == 0) {
            *ret_verb = (enum dockerfile_verb)i;
            *rest += length + strspn(*rest + length, SPACE);
            return 0;
        }
    }
    return error_set(error, ERROR_INVALID, "unknown instruction \"%.*s\"",
                     length > 40 ? 40 : (int)length, *rest);
}

/* Parses name-value pairs. "a=b c=d" yields two pairs; the legacy form "a b c" yields the name "a"
 * with the value "b c". */
static int parse_pairs(struct reader *reader, const char *rest, bool bare_names,
                       struct words *ret_words, struct error *error)
{
    struct words words;
    words_split_quoted(reader->arena, reader->escape, rest, &words);
    struct words pairs = {
        .items = arena_alloc(reader->arena, 2 * words.count + 1, sizeof(const char *))};
    if (!bare_names && words.count > 1 && strchr(words.items[0], '=') == NULL) {
        const char *value = rest + strlen(words.items[0]);
        pairs.items[pairs.count++] = words.items[0];
        pairs.items[pairs.count++] = value + strspn(value, SPACE);
        *ret_words = pairs;
        return 0;
    }
    for (size_t i = 0; i < words.count; i++) {
        const char *equals = strchr(words.items[i], '=');
        if (equals == words.items[i] || (equals == NULL && !bare_names))
            return error_set(error, ERROR_INVALID, "\"%.60s\" is not NAME=VALUE", words.items[i]);
        size_t length = equals != NULL ? (size_t)(equals - words.items[i]) : 0;
        pairs.items[pairs.count++] =
            equals != NULL ? words_copy(reader->arena, words.items[i], length) : words.items[i];
        pairs.items[pairs.count++] = equals != NULL ? equals + 1 : NULL;
    }
    *ret_words = pairs;
    return 0;
}

/* Returns `line` followed by its heredocs, as a shell expects them. */
static const char *with_heredocs(struct arena *arena, const char *line,
                                 const struct dockerfile_instruction *instruction)
{
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, line);
    for (size_t i = 0; i < instruction->heredocs_count; i++)
        buf_printf(&text, "\n%s%s", instruction->heredocs[i].text, instruction->heredocs[i].name);
    return words_copy(arena, buf_text(&text), text.size_bytes);
}

/* Returns the command of a shell-form instruction. In RUN <<END, it is the heredoc. */
static const char *shell_command(struct arena *arena, const char *rest,
                                 struct dockerfile_instruction *instruction)
{
    const char *name = rest + strspn(rest, "<-" SPACE);
    if (instruction->heredocs_count != 1 || name == rest || strpbrk(name, SPACE) != NULL)
        return with_heredocs(arena, rest, instruction);
    instruction->is_script = string_has_prefix(instruction->heredocs[0].text, "#!");
    return instruction->heredocs[0].text;
}

static int parse_words(struct reader *reader, const char *rest,
                       struct dockerfile_instruction *instruction, struct error *error)
{
    struct arena *arena = reader->arena;
    struct words words = {.count = 0};
    const struct verb *verb = &verbs[instruction->verb];
    int result = verb->form == FORM_COMMAND || verb->form == FORM_WORDS
                     ? words_parse_array(arena, rest, &words, error)
                     : 0;
    instruction->is_exec = result > 0;
    if (result == 0 && verb->has_heredocs)
        result = reader_heredocs(reader, rest, instruction, error);
    if (result != 0) {
    } else if (verb->form == FORM_WORDS) {
        words_split(arena, rest, &words);
    } else if (verb->form == FORM_COMMAND || verb->form == FORM_TEXT) {
        words.items = arena_alloc(arena, 1, sizeof(const char *));
        words.items[0] = verb->form == FORM_TEXT ? rest : shell_command(arena, rest, instruction);
        words.count = verb->form == FORM_COMMAND || rest[0] != '\0';
    } else {
        result = parse_pairs(reader, rest, verb->form == FORM_NAMES, &words, error);
    }
    instruction->words = words.items;
    instruction->words_count = words.count;
    return result < 0 ? -1 : 0;
}

static int take_healthcheck(struct reader *reader, const char *rest,
                            struct dockerfile_instruction *instruction, struct error *error)
{
    size_t length = strcspn(rest, SPACE);
    if (length == 4 && strncasecmp(rest, "NONE", length) == 0 && rest[length] == '\0')
        return 0;
    if (length != 3 || strncasecmp(rest, "CMD", length) != 0 || rest[length] == '\0')
        return error_set(error, ERROR_INVALID, "expected %s", verbs[instruction->verb].usage);
    if (parse_words(reader, rest + length + strspn(rest + length, SPACE), instruction, error) < 0)
        return -1;
    return instruction->words_count > 0 ? 0
                                        : error_set(error, ERROR_INVALID, "the command is empty");
}

static int check_trigger(enum dockerfile_verb verb, struct error *error)
{
    return verb == DOCKERFILE_ONBUILD || verb == DOCKERFILE_FROM || verb == DOCKERFILE_MAINTAINER
               ? error_set(error, ERROR_INVALID, "%s is not allowed in ONBUILD", verb_name(verb))
               : 0;
}

/* Reads the trigger as text. It is parsed when a build uses the image. */
static int take_trigger(struct reader *reader, const char *trigger,
                        struct dockerfile_instruction *instruction, struct error *error)
{
    struct dockerfile_instruction inner = {.line = instruction->line};
    const char *rest = trigger;
    if (trigger[0] == '\0')
        return 0;
    if (take_verb(&rest, &inner.verb, error) < 0 || check_trigger(inner.verb, error) < 0 ||
        (verbs[inner.verb].has_heredocs && reader_heredocs(reader, rest, &inner, error) < 0))
        return -1;
    return parse_words(reader, with_heredocs(reader->arena, trigger, &inner), instruction, error);
}

static int check_from(const struct dockerfile_instruction *from, struct error *error)
{
    if (from->is_exec || from->words_count == 2 || from->words_count > 3 ||
        (from->words_count == 3 && strcasecmp(from->words[1], "AS") != 0))
        return error_set(error, ERROR_INVALID, "expected %s", verbs[from->verb].usage);
    for (const char *c = from->words_count == 3 ? from->words[2] : ""; *c != '\0'; c++)
        if (((*c | 0x20) < 'a' || (*c | 0x20) > 'z') &&
            (c == from->words[2] || (!is_digit(*c) && strchr("-_.", *c) == NULL)))
            return error_set(error, ERROR_INVALID,
                             "invalid stage name \"%.60s\": use a letter, followed by letters, "
                             "digits, '-', '_' or '.'",
                             from->words[2]);
    return 0;
}

static int check(const struct dockerfile_instruction *instruction, struct error *error)
{
    const struct verb *verb = &verbs[instruction->verb];
    if (instruction->words_count < verb->words_min)
        return error_set(error, ERROR_INVALID, "%s needs more arguments: %s", verb->name,
                         verb->usage);
    if (instruction->verb == DOCKERFILE_SHELL && !instruction->is_exec)
        return error_set(error, ERROR_INVALID, "expected %s", verb->usage);
    if (verb->form == FORM_WORDS && instruction->heredocs_count > 0 &&
        string_has_prefix(instruction->words[instruction->words_count - 1], "<<"))
        return error_set(error, ERROR_INVALID, "the target of %s cannot be a heredoc", verb->name);
    return instruction->verb == DOCKERFILE_FROM ? check_from(instruction, error) : 0;
}

static int parse_instruction(struct reader *reader, const char *rest,
                             struct dockerfile_instruction *instruction, struct error *error)
{
    instruction->source = rest;
    if (take_verb(&rest, &instruction->verb, error) < 0 ||
        flags_parse(reader, &rest, instruction, error) < 0)
        return -1;
    int result = instruction->verb == DOCKERFILE_HEALTHCHECK
                     ? take_healthcheck(reader, rest, instruction, error)
                 : instruction->verb == DOCKERFILE_ONBUILD
                     ? take_trigger(reader, rest, instruction, error)
                     : parse_words(reader, rest, instruction, error);
    return result < 0 ? -1 : check(instruction, error);
}

int dockerfile_parse_trigger(const char *text, unsigned int line, struct arena *arena,
                             struct dockerfile_instruction *ret_instruction, struct error *error)
{
    struct reader reader = {.at = text, .end = text + strlen(text), .escape = '\\', .arena = arena};
    unsigned int ignored = 0;
    const char *source = reader_next(&reader, &ignored);
    *ret_instruction = (struct dockerfile_instruction){.line = line};
    if (source != NULL && (parse_instruction(&reader, source, ret_instruction, error) < 0 ||
                           check_trigger(ret_instruction->verb, error) < 0))
        return -1;
    return source != NULL && reader_next(&reader, &ignored) == NULL
               ? 0
               : error_set(error, ERROR_INVALID, "expected exactly one instruction");
}

/* ---- Parsing the whole file */

struct list {
    struct dockerfile_instruction *items;
    size_t count, stages_count;
};

/* After a failure, `ret_line` is the line on which the instruction begins. */
static int parse_all(struct reader *reader, struct list *list, unsigned int *ret_line,
                     struct error *error)
{
    const char *line = NULL;
    list->items = arena_alloc(reader->arena, DOCKERFILE_INSTRUCTIONS_MAX, sizeof(list->items[0]));
    while ((line = reader_next(reader, ret_line)) != NULL) {
        struct dockerfile_instruction instruction = {.line = *ret_line};
        if (list->count == DOCKERFILE_INSTRUCTIONS_MAX)
            return error_set(error, ERROR_LIMIT, "the file has more than %d instructions",
                             DOCKERFILE_INSTRUCTIONS_MAX);
        if (parse_instruction(reader, line, &instruction, error) < 0)
            return -1;
        if (list->stages_count == 0 && instruction.verb != DOCKERFILE_FROM &&
            instruction.verb != DOCKERFILE_ARG)
            return error_set(error, ERROR_INVALID, "%s is not allowed before the first FROM",
                             verbs[instruction.verb].name);
        list->stages_count += instruction.verb == DOCKERFILE_FROM;
        list->items[list->count++] = instruction;
    }
    *ret_line = reader->line;
    return list->stages_count > 0 ? 0 : error_set(error, ERROR_INVALID, "missing FROM instruction");
}

static const char *lower_case(struct arena *arena, const char *text)
{
    size_t length = strlen(text);
    char *copy = arena_alloc(arena, length + 1, 1);
    for (size_t i = 0; i < length; i++)
        copy[i] = (char)(text[i] >= 'A' && text[i] <= 'Z' ? text[i] + 'a' - 'A' : text[i]);
    return copy;
}

static void build_stages(struct arena *arena, const struct list *list,
                         struct dockerfile *dockerfile)
{
    size_t i = 0;
    dockerfile->arguments = list->items;
    while (list->items[i].verb != DOCKERFILE_FROM)
        i++;
    dockerfile->arguments_count = i;
    dockerfile->stages = arena_alloc(arena, list->stages_count, sizeof(dockerfile->stages[0]));
    while (i < list->count) {
        struct dockerfile_instruction *from = &list->items[i++];
        struct dockerfile_stage *stage = &dockerfile->stages[dockerfile->stages_count++];
        *stage = (struct dockerfile_stage){
            .name = from->words_count == 3 ? lower_case(arena, from->words[2]) : "",
            .from = from,
            .instructions = &list->items[i],
        };
        for (; i < list->count && list->items[i].verb != DOCKERFILE_FROM; i++)
            stage->instructions_count++;
    }
}

int dockerfile_parse(const char *name, const char *text, size_t size_bytes, struct arena *arena,
                     struct dockerfile *ret_dockerfile, struct error *error)
{
    struct reader reader;
    struct list list = {.count = 0};
    struct dockerfile dockerfile = {.stages_count = 0};
    unsigned int line = 0;
    if (size_bytes > DOCKERFILE_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "%s is too large", name);
    if (size_bytes > 0 && memchr(text, '\0', size_bytes) != NULL)
        return error_set(error, ERROR_INVALID, "%s contains a NUL byte", name);
    if (reader_begin(&reader, text, size_bytes, arena, error) < 0)
        return error_prefix(error, "%s:%u", name, reader.line);
    if (parse_all(&reader, &list, &line, error) < 0)
        return error_prefix(error, "%s:%u", name, line);
    dockerfile.escape = reader.escape;
    build_stages(arena, &list, &dockerfile);
    *ret_dockerfile = dockerfile;
    return 0;
}

long dockerfile_find_stage(const struct dockerfile *dockerfile, const char *name, size_t before)
{
    for (size_t i = before; i > 0 && name[0] != '\0'; i--)
        if (strcasecmp(dockerfile->stages[i - 1].name, name) == 0)
            return (long)(i - 1);
    return -1;
}
