#include "dockerfile/expand.h"

#include <string.h>

#include "base/text.h"
#include "dockerfile/ignore.h"

#define WORD_BYTES_MAX ((size_t)1 << 20)
/* Nesting limit for ${a:-${b:-${c}}}. Real files use about two levels. */
#define DEPTH_MAX      16
#define NAME_BYTES_MAX 256
/* Limits the values and patterns of ${a#b} and ${a/b/c}, which try every substring. */
#define MATCHED_BYTES_MAX 4096

/* The state of one expansion. */
struct expansion {
    const struct dockerfile_values *values;
    const char *at;
    unsigned int depth;
    char escape;
    bool is_heredoc; /* In a heredoc, quotes are literal. */
    bool is_pattern; /* In a pattern, escape characters are kept. */
};

static int expand_until(struct expansion *expansion, char end, struct buf *out,
                        struct error *error);

static bool is_name(char c, bool first)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
           (!first && c >= '0' && c <= '9');
}

static size_t name_length(const char *text)
{
    size_t length = 0;
    /* Positional and special parameters, such as $1 and $$, are names that are never set. */
    if (*text >= '0' && *text <= '9')
        return strspn(text, "0123456789");
    if (*text != '\0' && strchr("@*#?-$!", *text) != NULL)
        return 1;
    while (is_name(text[length], length == 0))
        length++;
    return length;
}

static int lookup_variable(const struct expansion *expansion, const char *name, size_t length,
                           const char **ret_value, struct error *error)
{
    char copy[NAME_BYTES_MAX];
    if (length >= sizeof(copy))
        return error_set(error, ERROR_LIMIT, "a variable name is too long");
    memcpy(copy, name, length);
    copy[length] = '\0';
    *ret_value = expansion->values->lookup(expansion->values->context, copy);
    return 0;
}

/* Expands a pattern up to `end`. Only '*' and '?' are wildcards. */
static int take_pattern(struct expansion *expansion, char end, const char *value,
                        struct buf *pattern, struct error *error)
{
    buf_auto_t word = BUF_INIT;
    bool before = expansion->is_pattern;
    expansion->is_pattern = true;
    int result = expand_until(expansion, end, &word, error);
    expansion->is_pattern = before;
    for (const char *c = buf_text(&word); *c != '\0'; c++) {
        if (*c == '[' || (*c == '\\' && c[1] != '\0'))
            buf_append_byte(pattern, '\\');
        c += *c == '\\' && c[1] != '\0';
        buf_append_byte(pattern, (uint8_t)*c);
    }
    if (result == 0 &&
        (strlen(value) > MATCHED_BYTES_MAX || pattern->size_bytes > MATCHED_BYTES_MAX))
        return error_set(error, ERROR_LIMIT, "pattern matching is limited to %d bytes",
                         MATCHED_BYTES_MAX);
    return result;
}

/* Returns the length of the shortest or longest prefix or suffix of `value` that matches, or -1. */
static long match_length(const char *value, const char *pattern, bool at_end, bool longest)
{
    size_t length = strlen(value);
    for (size_t i = 0; i <= length; i++) {
        size_t size_bytes = longest ? length - i : i;
        if (dockerfile_matches_text(pattern, at_end ? value + length - size_bytes : value,
                                    size_bytes))
            return (long)size_bytes;
    }
    return -1;
}

/* Handles ${name#pattern}, with ##, % and %%. */
static int apply_strip(struct expansion *expansion, const char *value, struct buf *out,
                       struct error *error)
{
    buf_auto_t pattern = BUF_INIT;
    bool at_end = *expansion->at == '%';
    bool longest = expansion->at[1] == *expansion->at;
    expansion->at += 1 + longest;
    int result = take_pattern(expansion, '}', value, &pattern, error);
    long length = result == 0 ? match_length(value, buf_text(&pattern), at_end, longest) : -1;
    size_t stripped_bytes = length > 0 ? (size_t)length : 0;
    buf_append(out, at_end ? value : value + stripped_bytes, strlen(value) - stripped_bytes);
    return result;
}

/* Handles ${name/pattern/word} and ${name//pattern/word}. */
static int apply_replace(struct expansion *expansion, const char *value, struct buf *out,
                         struct error *error)
{
    buf_auto_t pattern = BUF_INIT;
    buf_auto_t word = BUF_INIT;
    bool all = expansion->at[1] == '/';
    expansion->at += 1 + all;
    int result = take_pattern(expansion, '/', value, &pattern, error);
    if (result == 0)
        result = expand_until(expansion, '}', &word, error);
    for (bool more = result == 0; more && out->size_bytes <= WORD_BYTES_MAX;) {
        long length = match_length(value, buf_text(&pattern), false, true);
        if (length >= 0)
            buf_append_text(out, buf_text(&word));
        if (length > 0)
            value += length;
        else if (*value != '\0')
            buf_append_byte(out, (uint8_t)*value++);
        more = *value != '\0' && (all || length < 0);
    }
    buf_append_text(out, value);
    return result;
}

/* Handles the operator and word that follow the name in ${name...}. */
static int apply_operator(struct expansion *expansion, const char *name, size_t name_bytes,
                          const char *value, struct buf *out, struct error *error)
{
    if (*expansion->at == '#' || *expansion->at == '%')
        return apply_strip(expansion, string_or_empty(value), out, error);
    if (*expansion->at == '/')
        return apply_replace(expansion, string_or_empty(value), out, error);
    bool colon = *expansion->at == ':';
    char action = expansion->at[colon];
    if (action == '\0' || strchr("-+?", action) == NULL)
        return error_set(
            error, ERROR_UNSUPPORTED,
            "${%.*s%c...} is not supported; use one of :- :+ :? - + ? # ## %% %%%% / //",
            (int)name_bytes, name, *expansion->at);
    bool set = value != NULL && (!colon || value[0] != '\0');
    buf_auto_t word = BUF_INIT;
    expansion->at += colon + 1;
    int result = expand_until(expansion, '}', &word, error);
    if (result == 0 && action == '?' && !set)
        result = error_set(error, ERROR_INVALID, "%.*s: %s", (int)name_bytes, name,
                           word.size_bytes > 0 ? buf_text(&word) : "variable is not set");
    else if (action == '+')
        buf_append_text(out, set ? buf_text(&word) : "");
    else
        buf_append_text(out, set ? value : buf_text(&word));
    return result;
}

static int expand_braces(struct expansion *expansion, struct buf *out, struct error *error)
{
    const char *value = NULL;
    const char *name = expansion->at + 2;
    size_t length = name_length(name);
    if (length == 0 || name[length] == '\0')
        return error_set(error, ERROR_INVALID, "missing variable name or } after ${");
    if (lookup_variable(expansion, name, length, &value, error) < 0)
        return -1;
    expansion->at = name + length;
    if (*expansion->at != '}')
        return apply_operator(expansion, name, length, value, out, error);
    expansion->at++;
    buf_append_text(out, string_or_empty(value));
    return 0;
}

/* Expands the variable that starts at '$'. */
static int expand_variable(struct expansion *expansion, struct buf *out, struct error *error)
{
    const char *value = NULL;
    if (expansion->at[1] == '{')
        return expand_braces(expansion, out, error);
    size_t length = name_length(expansion->at + 1);
    if (length == 0) {
        buf_append_byte(out, (uint8_t)*expansion->at++);
        return 0;
    }
    if (lookup_variable(expansion, expansion->at + 1, length, &value, error) < 0)
        return -1;
    expansion->at += 1 + length;
    buf_append_text(out, string_or_empty(value));
    return 0;
}

static int expand_single_quotes(struct expansion *expansion, struct buf *out, struct error *error)
{
    const char *end = strchr(expansion->at + 1, '\'');
    if (end == NULL)
        return error_set(error, ERROR_INVALID, "unterminated single quote");
    buf_append(out, expansion->at + 1, (size_t)(end - expansion->at) - 1);
    expansion->at = end + 1;
    return 0;
}

/* Handles an escape. The escape character is dropped if the next character is in `special`, or if
 * `special` is NULL. */
static void take_escaped(struct expansion *expansion, const char *special, struct buf *out)
{
    char next = expansion->at[1];
    if (expansion->is_pattern ||
        (special != NULL && strchr(special, next) == NULL && next != expansion->escape))
        buf_append_byte(out, (uint8_t)*expansion->at);
    if (next != '\0')
        buf_append_byte(out, (uint8_t)next);
    expansion->at += 1 + (next != '\0');
}

static int check_size(const struct buf *out, struct error *error)
{
    return out->size_bytes <= WORD_BYTES_MAX
               ? 0
               : error_set(error, ERROR_LIMIT,
                           "a value is longer than %zu bytes after variable expansion",
                           WORD_BYTES_MAX);
}

static int expand_double_quotes(struct expansion *expansion, struct buf *out, struct error *error)
{
    expansion->at++;
    while (*expansion->at != '"') {
        if (*expansion->at == '\0')
            return error_set(error, ERROR_INVALID, "unterminated double quote");
        if (*expansion->at == expansion->escape)
            take_escaped(expansion, "\"$", out);
        else if (*expansion->at != '$')
            buf_append_byte(out, (uint8_t)*expansion->at++);
        else if (expand_variable(expansion, out, error) < 0 || check_size(out, error) < 0)
            return -1;
    }
    expansion->at++;
    return 0;
}

static int expand_next(struct expansion *expansion, struct buf *out, struct error *error)
{
    char c = *expansion->at;
    if (c == '$')
        return expand_variable(expansion, out, error);
    if (c == '\'' && !expansion->is_heredoc)
        return expand_single_quotes(expansion, out, error);
    if (c == '"' && !expansion->is_heredoc)
        return expand_double_quotes(expansion, out, error);
    if (c == expansion->escape)
        take_escaped(expansion, NULL, out);
    else
        buf_append_byte(out, (uint8_t)*expansion->at++);
    return 0;
}

/* Expands up to and including `end`. Recurses for words within ${}, at most DEPTH_MAX deep. */
static int expand_until(struct expansion *expansion, char end, struct buf *out, struct error *error)
{
    if (++expansion->depth > DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "variables are nested more than %d levels deep",
                         DEPTH_MAX);
    while (*expansion->at != end) {
        if (*expansion->at == '\0')
            return error_set(error, ERROR_INVALID, "missing %c after ${", end);
        if (expand_next(expansion, out, error) < 0 || check_size(out, error) < 0)
            return -1;
    }
    expansion->at += end != '\0';
    expansion->depth--;
    return 0;
}

int dockerfile_expand(const char *word, const struct dockerfile_values *values, struct buf *out,
                      struct error *error)
{
    struct expansion expansion = {.values = values, .at = word, .escape = values->escape};
    return expand_until(&expansion, '\0', out, error);
}

int dockerfile_expand_heredoc(const char *text, const struct dockerfile_values *values,
                              struct buf *out, struct error *error)
{
    struct expansion expansion = {.values = values, .at = text, .escape = '\\', .is_heredoc = true};
    return expand_until(&expansion, '\0', out, error);
}
