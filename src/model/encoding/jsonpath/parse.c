/* Parses kubectl's JSONPath templates, with their ranges and filters. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/encoding/jsonpath/jsonpath_internal.h"

/* Maximum nesting of filters and of ranges. */
#define DEPTH_MAX 8

struct parser {
    const char *text, *at;
    struct error *error;
    unsigned depth;
};

/* ---- Freeing */

static void free_path(struct jsonpath_path *path)
{
    for (size_t i = 0; i < path->steps_count; i++) {
        struct jsonpath_step *step = &path->steps[i];
        if (step->filter != NULL) {
            json_decref(step->filter->left.literal);
            json_decref(step->filter->right.literal);
            free_path(&step->filter->left.path);
            free_path(&step->filter->right.path);
        }
        mem_free(step->filter);
        mem_free(step->name);
    }
    mem_free(path->steps);
}

void jsonpath_free(struct jsonpath *jsonpath)
{
    if (jsonpath == NULL)
        return;
    for (size_t i = 0; i < jsonpath->parts_count; i++) {
        buf_fini(&jsonpath->parts[i].text);
        free_path(&jsonpath->parts[i].path);
    }
    mem_free(jsonpath->parts);
    mem_free(jsonpath);
}

/* ---- Characters */

static int expected(const struct parser *parser, const char *what)
{
    return error_set(parser->error, ERROR_INVALID, "JSONPath \"%.200s\": expected %s at \"%.20s\"",
                     parser->text, what, parser->at);
}

static void skip_spaces(struct parser *parser)
{
    parser->at += strspn(parser->at, " \t\n");
}

static bool take(struct parser *parser, const char *token)
{
    size_t length = strlen(token);
    skip_spaces(parser);
    if (strncmp(parser->at, token, length) != 0)
        return false;
    parser->at += length;
    return true;
}

/* Parses a quoted string, starting at its opening quote. */
static int take_quoted(struct parser *parser, struct buf *out)
{
    char quote = *parser->at++;
    for (; *parser->at != quote; parser->at++) {
        if (*parser->at == '\0')
            return expected(parser, "a closing quote");
        if (*parser->at != '\\' || parser->at[1] == '\0') {
            buf_append_byte(out, (uint8_t)*parser->at);
            continue;
        }
        parser->at++;
        buf_append_byte(out, *parser->at == 'n'   ? '\n'
                             : *parser->at == 't' ? '\t'
                             : *parser->at == 'r' ? '\r'
                                                  : (uint8_t)*parser->at);
    }
    parser->at++;
    return 0;
}

/* ---- Paths */

static struct jsonpath_step *add_step(struct jsonpath_path *path, enum jsonpath_step_kind kind)
{
    MEM_GROW(path->steps, path->steps_count, path->steps_capacity);
    path->steps[path->steps_count] = (struct jsonpath_step){.kind = kind, .by = 1};
    return &path->steps[path->steps_count++];
}

/* Parses the name in ".name". A backslash escapes the next character (".metadata.labels.a\.b"). */
static int take_field(struct parser *parser, struct jsonpath_path *path)
{
    struct buf name = BUF_INIT;
    if (*parser->at == '*') {
        parser->at++;
        (void)add_step(path, STEP_ALL);
        return 0;
    }
    while (*parser->at != '\0' && strchr(" \t\n.[]{}()=!<>,", *parser->at) == NULL) {
        if (*parser->at == '\\' && parser->at[1] != '\0')
            parser->at++;
        buf_append_byte(&name, (uint8_t)*parser->at++);
    }
    if (name.size_bytes == 0)
        return expected(parser, "a field name");
    add_step(path, STEP_FIELD)->name = (char *)buf_take(&name, NULL);
    return 0;
}

static bool take_number(struct parser *parser, int64_t *number)
{
    char *end = NULL;
    skip_spaces(parser);
    long value = strtol(parser->at, &end, 10);
    if (end == parser->at)
        return false;
    parser->at = end;
    *number = value;
    return true;
}

/* Parses an index or slice: "2", "-1", "1:3", ":3" or "::2". */
static int take_elements(struct parser *parser, struct jsonpath_path *path)
{
    struct jsonpath_step *step = add_step(path, STEP_ELEMENTS);
    bool first = take_number(parser, &step->from);
    if (!take(parser, ":")) {
        step->to = step->from == -1 ? INT64_MAX : step->from + 1;
        return first ? 0 : expected(parser, "a number, '*', a quoted name or '?('");
    }
    step->to = INT64_MAX;
    (void)take_number(parser, &step->to);
    if (take(parser, ":") && (!take_number(parser, &step->by) || step->by <= 0))
        return expected(parser, "a positive step");
    return 0;
}

static int take_path(struct parser *parser, struct jsonpath_path *path);

static int take_operand(struct parser *parser, struct jsonpath_operand *operand)
{
    skip_spaces(parser);
    if (*parser->at == '"' || *parser->at == '\'') {
        buf_auto_t text = BUF_INIT;
        int result = take_quoted(parser, &text);
        operand->literal = json_string(buf_text(&text));
        return result;
    }
    if (*parser->at == '@' || *parser->at == '$' || *parser->at == '.')
        return take_path(parser, &operand->path);
    size_t length = strcspn(parser->at, " )=!<>");
    operand->literal = json_loadb(parser->at, length, JSON_DECODE_ANY, NULL);
    parser->at += operand->literal != NULL ? length : 0;
    return operand->literal != NULL ? 0 : expected(parser, "@.field, a number or a quoted string");
}

static int take_filter(struct parser *parser, struct jsonpath_path *path)
{
    static const char *const comparisons[] = {"==", "!=", "<=", ">=", "<", ">"};
    struct jsonpath_filter *filter = MEM_NEW(struct jsonpath_filter);
    add_step(path, STEP_FILTER)->filter = filter;
    if (++parser->depth > DEPTH_MAX)
        return expected(parser, "fewer nested filters");
    if (take_operand(parser, &filter->left) < 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LENGTH(comparisons); i++)
        if (filter->comparison[0] == '\0' && take(parser, comparisons[i]))
            memcpy(filter->comparison, comparisons[i], strlen(comparisons[i]) + 1);
    if (filter->comparison[0] != '\0' && take_operand(parser, &filter->right) < 0)
        return -1;
    parser->depth--;
    return take(parser, ")") ? 0 : expected(parser, "a comparison or ')'");
}

/* Parses what follows '['. */
static int take_brackets(struct parser *parser, struct jsonpath_path *path)
{
    do {
        struct buf name = BUF_INIT;
        int result = 0;
        skip_spaces(parser);
        if (take(parser, "*")) {
            (void)add_step(path, STEP_ALL);
        } else if (take(parser, "?(")) {
            result = take_filter(parser, path);
        } else if (*parser->at == '\'' || *parser->at == '"') {
            result = take_quoted(parser, &name);
            add_step(path, STEP_FIELD)->name = (char *)buf_take(&name, NULL);
        } else {
            result = take_elements(parser, path);
        }
        if (result < 0)
            return -1;
        skip_spaces(parser);
        path->steps[path->steps_count - 1].is_union = *parser->at == ',';
    } while (take(parser, ","));
    return take(parser, "]") ? 0 : expected(parser, "']'");
}

static int take_path(struct parser *parser, struct jsonpath_path *path)
{
    path->from_root = take(parser, "$");
    if (!path->from_root)
        (void)take(parser, "@");
    for (;;) {
        int result = 0;
        if (string_has_prefix(parser->at, "..")) {
            parser->at += 2;
            (void)add_step(path, STEP_DESCENDANTS);
            result = *parser->at == '[' ? 0 : take_field(parser, path);
        } else if (*parser->at == '.') {
            parser->at++;
            /* No field name follows the dot in "{.}" or ".['a']". */
            result = strchr("}[ )", *parser->at) != NULL ? 0 : take_field(parser, path);
        } else if (*parser->at == '[') {
            parser->at++;
            result = take_brackets(parser, path);
        } else {
            return 0;
        }
        if (result < 0)
            return -1;
    }
}

/* ---- Templates */

static struct jsonpath_part *add_part(struct jsonpath *jsonpath, enum jsonpath_part_kind kind)
{
    MEM_GROW(jsonpath->parts, jsonpath->parts_count, jsonpath->parts_capacity);
    jsonpath->parts[jsonpath->parts_count] = (struct jsonpath_part){.kind = kind, .text = BUF_INIT};
    return &jsonpath->parts[jsonpath->parts_count++];
}

static bool take_word(struct parser *parser, const char *word)
{
    size_t length = strlen(word);
    skip_spaces(parser);
    if (strncmp(parser->at, word, length) != 0 || strchr(" }", parser->at[length]) == NULL)
        return false;
    return take(parser, word);
}

static int take_end(const struct parser *parser, struct jsonpath *jsonpath, size_t *open,
                    unsigned *depth)
{
    if (*depth == 0)
        return expected(parser, "{range ...} before {end}");
    jsonpath->parts[open[--*depth]].end = jsonpath->parts_count;
    (void)add_part(jsonpath, PART_END);
    return 0;
}

/* Parses what follows '{'. `open` is the stack of unclosed ranges. */
static int take_action(struct parser *parser, struct jsonpath *jsonpath, size_t *open,
                       unsigned *depth)
{
    int result = 0;
    skip_spaces(parser);
    if (take_word(parser, "end")) {
        result = take_end(parser, jsonpath, open, depth);
    } else if (take_word(parser, "range")) {
        if (*depth == DEPTH_MAX)
            return expected(parser, "fewer nested ranges");
        open[(*depth)++] = jsonpath->parts_count;
        result = take_path(parser, &add_part(jsonpath, PART_RANGE)->path);
    } else if (*parser->at == '"' || *parser->at == '\'') {
        result = take_quoted(parser, &add_part(jsonpath, PART_TEXT)->text);
    } else if (*parser->at != '\0' && strchr(".[$@", *parser->at) != NULL) {
        result = take_path(parser, &add_part(jsonpath, PART_PATH)->path);
    } else {
        return expected(parser, "a path such as .metadata.name, range, end or a quoted string");
    }
    if (result < 0)
        return -1;
    return take(parser, "}") ? 0 : expected(parser, "'}'");
}

int jsonpath_parse(const char *text, struct jsonpath **ret_template, struct error *error)
{
    struct parser parser = {.text = text, .at = text, .error = error};
    struct jsonpath *jsonpath = MEM_NEW(struct jsonpath);
    size_t open[DEPTH_MAX];
    unsigned depth = 0;
    int result = 0;
    while (result == 0 && *parser.at != '\0') {
        size_t length = strcspn(parser.at, "{");
        if (length > 0)
            buf_append(&add_part(jsonpath, PART_TEXT)->text, parser.at, length);
        parser.at += length;
        if (*parser.at == '{') {
            parser.at++;
            result = take_action(&parser, jsonpath, open, &depth);
        }
    }
    if (result == 0 && depth > 0)
        result = expected(&parser, "{end}");
    if (result < 0) {
        jsonpath_free(jsonpath);
        return -1;
    }
    *ret_template = jsonpath;
    return 0;
}

int jsonpath_parse_path(const char *text, struct jsonpath **ret_path, struct error *error)
{
    buf_auto_t whole = BUF_INIT;
    struct jsonpath *jsonpath = NULL;
    if (text[0] == '{')
        buf_append_text(&whole, text);
    else
        buf_printf(&whole, "{%s%s}", text[0] != '\0' && strchr(".[$@", text[0]) != NULL ? "" : ".",
                   text);
    int result = jsonpath_parse(buf_text(&whole), &jsonpath, error);
    if (result == 0 && (jsonpath->parts_count != 1 || jsonpath->parts[0].kind != PART_PATH)) {
        jsonpath_free(jsonpath);
        return error_set(
            error, ERROR_INVALID,
            "invalid JSONPath \"%.200s\": expected a single path, such as .metadata.name", text);
    }
    if (result == 0)
        *ret_path = jsonpath;
    return result;
}
