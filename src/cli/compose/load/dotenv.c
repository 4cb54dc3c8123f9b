/* Parses .env files, and the files named by `env_file` and `label_file`. */
#include <ctype.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/cli/compose/load/load.h"

#define BLANKS          " \t\v\f\r"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

struct dotenv {
    const struct scope *scope;
    const struct model_path *path;
    const char *file;
    const char *text; /* The whole file. */
    const char *at;   /* The unparsed rest, or NULL after an error. */
    json_t *variables;
};

static void fail(struct dotenv *dotenv, const char *message)
{
    size_t line = 1;
    for (const char *c = dotenv->text; c < dotenv->at; c++)
        line += *c == '\n';
    source_error(dotenv->scope->source, dotenv->path, "%s:%zu: %s", dotenv->file, line, message);
    dotenv->at = NULL;
}

static size_t trimmed_length(const char *text, size_t length)
{
    while (length > 0 && strchr(BLANKS, text[length - 1]) != NULL)
        length--;
    return length;
}

static json_t *interpolate(const struct dotenv *dotenv, const char *text)
{
    return scope_interpolate(dotenv->scope, dotenv->variables, text, dotenv->path);
}

/* Appends what a backslash followed by `c` means between double quotes. */
static void append_escape(struct buf *value, char c)
{
    static const char letters[] = "abfnrtv\\", meanings[] = "\a\b\f\n\r\t\v\\";
    const char *letter = strchr(letters, c);
    if (letter != NULL)
        buf_append_byte(value, (uint8_t)meanings[letter - letters]);
    else
        buf_printf(value, "%c%c", c == '$' ? '$' : '\\', c);
}

static json_t *read_quoted(struct dotenv *dotenv)
{
    buf_auto_t value = BUF_INIT;
    json_t *result = NULL;
    const char quote = *dotenv->at, *c = dotenv->at + 1;
    for (; *c != '\0' && *c != quote; c++) {
        bool is_escape = *c == '\\' && c[1] != '\0';
        c += is_escape;
        if (!is_escape || *c == quote)
            buf_append_byte(&value, (uint8_t)*c);
        else if (quote == '"')
            append_escape(&value, *c);
        else
            buf_append(&value, c - 1, 2);
    }
    if (*c == '\0') {
        fail(dotenv, "unterminated quote");
    } else {
        result =
            quote == '"' ? interpolate(dotenv, buf_text(&value)) : json_string(buf_text(&value));
        dotenv->at = c + 1;
    }
    return result;
}

/* Reads the rest of the line, up to a comment. */
static json_t *read_unquoted(struct dotenv *dotenv)
{
    size_t length = strcspn(dotenv->at, "\n");
    MEM_AUTO char *line = mem_strndup(dotenv->at, length);
    const char *comment = strstr(line, " #");
    dotenv->at += length;
    line[trimmed_length(line, comment != NULL ? (size_t)(comment - line) : length)] = '\0';
    return interpolate(dotenv, line);
}

static json_t *read_raw(struct dotenv *dotenv)
{
    const char *line = dotenv->at;
    size_t length = strcspn(line, "\n");
    dotenv->at += length;
    return json_stringn(line, length - (length > 0 && line[length - 1] == '\r'));
}

static json_t *read_value(struct dotenv *dotenv, bool is_raw)
{
    if (is_raw)
        return read_raw(dotenv);
    dotenv->at += strspn(dotenv->at, BLANKS);
    return *dotenv->at == '"' || *dotenv->at == '\'' ? read_quoted(dotenv) : read_unquoted(dotenv);
}

static bool is_name(const char *name)
{
    for (const unsigned char *c = (const unsigned char *)name; *c != '\0'; c++)
        if (*c < 0x80 && !isalnum(*c) && strchr("_.-[]", *c) == NULL)
            return false;
    return true;
}

/* Reads "NAME=VALUE", "NAME: VALUE", or "NAME", which takes the value from the environment. */
static void read_statement(struct dotenv *dotenv, bool is_raw)
{
    static const char keyword[] = "export";
    const char *at = dotenv->at;
    if (!is_raw && string_has_prefix(at, keyword) && strspn(at + strlen(keyword), BLANKS) > 0)
        at += strlen(keyword) + strspn(at + strlen(keyword), BLANKS);
    size_t length = strcspn(at, is_raw ? "=\n" : "=:\n");
    MEM_AUTO char *name = mem_strndup(at, trimmed_length(at, length));
    if (is_raw ? strpbrk(name, BLANKS) != NULL : !is_name(name)) {
        fail(dotenv, "invalid variable name: expected NAME=VALUE");
    } else if (at[length] == '\n' || at[length] == '\0') {
        put(dotenv->variables, name, json_string(scope_variable(dotenv->scope, name)));
        dotenv->at = at + length;
    } else {
        dotenv->at = at + length + 1;
        put(dotenv->variables, name, read_value(dotenv, is_raw));
    }
}

void dotenv_read(const struct scope *scope, const char *file, bool is_raw,
                 const struct model_path *path, json_t *variables)
{
    buf_auto_t text = BUF_INIT;
    struct dotenv dotenv = {.scope = scope, .path = path, .file = file, .variables = variables};
    if (source_read(scope->source, file, path, &text)) {
        dotenv.at = dotenv.text = buf_text(&text);
        if (string_has_prefix(dotenv.at, BYTE_ORDER_MARK))
            dotenv.at += strlen(BYTE_ORDER_MARK);
    }
    while (dotenv.at != NULL && *(dotenv.at += strspn(dotenv.at, BLANKS "\n")) != '\0') {
        if (*dotenv.at == '#')
            dotenv.at += strcspn(dotenv.at, "\n");
        else
            read_statement(&dotenv, is_raw);
    }
}
