/* Parses the flags of an instruction, such as --from=build. */
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/text.h"
#include "src/format/dockerfile/parser.h"

#define SPACE           " \t"
#define FLAGS_GIVEN_MAX 64

enum flag_type {
    FLAG_TEXT,
    FLAG_LIST,    /* May be repeated. */
    FLAG_BOOLEAN, /* The value is optional. */
};

/* tests/release/buildkit requires a case for every row. */
static const struct flag {
    enum dockerfile_verb verb;
    const char *name;
    enum flag_type type;
} known[] = {
    {DOCKERFILE_ADD, "chown", FLAG_TEXT},
    {DOCKERFILE_ADD, "chmod", FLAG_TEXT},
    {DOCKERFILE_ADD, "link", FLAG_BOOLEAN},
    {DOCKERFILE_ADD, "exclude", FLAG_LIST},
    {DOCKERFILE_ADD, "checksum", FLAG_TEXT},
    {DOCKERFILE_ADD, "unpack", FLAG_BOOLEAN},
    {DOCKERFILE_ADD, "keep-git-dir", FLAG_BOOLEAN},
    {DOCKERFILE_COPY, "from", FLAG_TEXT},
    {DOCKERFILE_COPY, "chown", FLAG_TEXT},
    {DOCKERFILE_COPY, "chmod", FLAG_TEXT},
    {DOCKERFILE_COPY, "link", FLAG_BOOLEAN},
    {DOCKERFILE_COPY, "exclude", FLAG_LIST},
    {DOCKERFILE_COPY, "parents", FLAG_BOOLEAN},
    {DOCKERFILE_FROM, "platform", FLAG_TEXT},
    {DOCKERFILE_HEALTHCHECK, "interval", FLAG_TEXT},
    {DOCKERFILE_HEALTHCHECK, "timeout", FLAG_TEXT},
    {DOCKERFILE_HEALTHCHECK, "start-period", FLAG_TEXT},
    {DOCKERFILE_HEALTHCHECK, "start-interval", FLAG_TEXT},
    {DOCKERFILE_HEALTHCHECK, "retries", FLAG_TEXT},
    {DOCKERFILE_RUN, "mount", FLAG_LIST},
    {DOCKERFILE_RUN, "network", FLAG_TEXT},
};
#define KNOWN_COUNT ARRAY_LENGTH(known)

static const struct flag *find_flag(enum dockerfile_verb verb, const char *name,
                                    struct error *error)
{
    buf_auto_t valid = BUF_INIT;
    for (size_t i = 0; i < KNOWN_COUNT; i++)
        if (known[i].verb == verb && string_equal(known[i].name, name))
            return &known[i];
    for (size_t i = 0; i < KNOWN_COUNT; i++)
        if (known[i].verb == verb)
            buf_printf(&valid, "%s--%s",
                       valid.size_bytes > 0 ? ", " : "; valid flags: ", known[i].name);
    error_set(error, ERROR_UNSUPPORTED, "%s --%.60s is not supported%s", verb_name(verb), name,
              buf_text(&valid));
    return NULL;
}

/* Returns the next word without its quotes and escape characters, and advances `rest`. */
static char *take_word(const struct reader *reader, const char **rest)
{
    buf_auto_t word = BUF_INIT;
    char quote = '\0';
    const char *at = *rest;
    for (; *at != '\0' && (quote != '\0' || strchr(SPACE, *at) == NULL); at++) {
        if (*at == reader->escape && at[1] != '\0')
            buf_append_byte(&word, (uint8_t)(*++at));
        else if (quote == '\0' ? *at == '"' || *at == '\'' : *at == quote)
            quote = quote == '\0' ? *at : '\0';
        else
            buf_append_byte(&word, (uint8_t)*at);
    }
    *rest = at + strspn(at, SPACE);
    char *copy = arena_alloc(reader->arena, word.size_bytes + 1, 1);
    memcpy(copy, buf_text(&word), word.size_bytes);
    return copy;
}

/* Parses "NAME" or "NAME=VALUE", which it modifies. */
static int parse_flag(const struct dockerfile_instruction *instruction, char *value,
                      struct dockerfile_flag *ret_flag, struct error *error)
{
    const char *name = strsep(&value, "=");
    const struct flag *flag = find_flag(instruction->verb, name, error);
    if (flag == NULL)
        return -1;
    if (flag->type != FLAG_LIST && dockerfile_flag(instruction, name) != NULL)
        return error_set(error, ERROR_INVALID, "duplicate flag --%s", name);
    *ret_flag = (struct dockerfile_flag){.name = name, .value = value};
    if (flag->type != FLAG_BOOLEAN)
        return value != NULL ? 0 : error_set(error, ERROR_INVALID, "expected --%s=VALUE", name);
    bool is_true = value == NULL || strcasecmp(value, "true") == 0;
    if (!is_true && strcasecmp(value, "false") != 0)
        return error_set(error, ERROR_INVALID, "--%s must be true or false", name);
    ret_flag->value = is_true ? "true" : "false";
    return 0;
}

int flags_parse(const struct reader *reader, const char **rest,
                struct dockerfile_instruction *instruction, struct error *error)
{
    struct dockerfile_flag *flags = NULL;
    while (string_has_prefix(*rest, "--")) {
        char *word = take_word(reader, rest) + 2;
        if (word[0] == '\0')
            break;
        if (flags == NULL)
            instruction->flags = flags =
                arena_alloc(reader->arena, FLAGS_GIVEN_MAX, sizeof(*flags));
        if (instruction->flags_count == FLAGS_GIVEN_MAX)
            return error_set(error, ERROR_LIMIT, "an instruction is limited to %d flags",
                             FLAGS_GIVEN_MAX);
        if (parse_flag(instruction, word, &flags[instruction->flags_count], error) < 0)
            return -1;
        instruction->flags_count++;
    }
    return 0;
}

const char *dockerfile_flag(const struct dockerfile_instruction *instruction, const char *name)
{
    for (size_t i = 0; i < instruction->flags_count; i++)
        if (string_equal(instruction->flags[i].name, name))
            return instruction->flags[i].value;
    return NULL;
}
