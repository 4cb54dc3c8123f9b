/* Interpolation: $NAME, ${NAME}, ${NAME:-default}, ${NAME:?message}, ${NAME:+other}, the same forms
 * without ":", and $$ for "$". Any other "$" stands for itself. */
#include <ctype.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/cli/compose/load/load.h"

#define NESTING_MAX  16 /* Of default values. */
#define PROJECT_NAME "COMPOSE_PROJECT_NAME"

struct interpolation {
    const struct scope *scope;
    const json_t *fallback;
    const struct model_path *path;
    struct buf result;
    bool is_private;
};

const char *scope_variable(const struct scope *scope, const char *name)
{
    if (scope->source->project_name != NULL && string_equal(name, PROJECT_NAME))
        return scope->source->project_name;
    const char *value = scope->is_isolated ? NULL : scope->source->environment(name);
    if (value != NULL && utf8_valid_bytes(bytes_of_string(value)) == strlen(value))
        return value;
    if (value != NULL)
        source_error(scope->source, MODEL_PATH_ROOT, "variable %s is not encoded in UTF-8", name);
    return json_string_value(json_object_get(scope->variables, name));
}

static size_t name_length(const char *text)
{
    size_t length = 0;
    while (!is_digit(text[0]) && (isalnum((unsigned char)text[length]) || text[length] == '_'))
        length++;
    return length;
}

/* Returns the "}" that closes the "{" at `text`, or else the last one on the line, or NULL. */
static const char *closing_brace(const char *text)
{
    const char *last = NULL;
    for (size_t open = 0; *text != '\0' && *text != '\n'; text++) {
        open += *text == '{';
        if (*text != '}')
            continue;
        last = text;
        if (--open == 0)
            break;
    }
    return last;
}

static void insert_value(struct interpolation *state, const char *name, const char *value)
{
    buf_append_text(&state->result, value);
    if (value[0] == '\0' || string_equal(name, PROJECT_NAME) || state->result.overflowed)
        return;
    put(state->scope->source->variable_values, value, json_null());
    state->is_private = true;
}

static bool interpolate_text(struct interpolation *state, const char *text, unsigned depth);

/* Expands one variable. `modifier` is what follows the name, such as "" or ":-default". */
static bool interpolate_variable(struct interpolation *state, const char *name,
                                 const char *modifier, unsigned depth)
{
    struct compose_source *source = state->scope->source;
    const char *value = scope_variable(state->scope, name);
    if (value == NULL)
        value = json_string_value(json_object_get(state->fallback, name));
    bool has_colon = modifier[0] == ':';
    char verb = modifier[has_colon];
    bool is_set = value != NULL && (!has_colon || value[0] != '\0');
    if (verb == (is_set ? '+' : '-'))
        return interpolate_text(state, modifier + has_colon + 1, depth + 1);
    if (verb == '?' && !is_set) {
        const char *message = modifier + has_colon + 1;
        source_error(source, state->path, "variable %s must be set%s%s", name,
                     message[0] != '\0' ? ": " : "", message);
        return false;
    }
    if (value != NULL)
        insert_value(state, name, value);
    else if (verb != '+')
        source_note(source, state->path, "variable %s is not set; using an empty string", name);
    return true;
}

/* Expands the expression that follows a "$", and returns the text after it or NULL. */
static const char *interpolate_expression(struct interpolation *state, const char *text,
                                          unsigned depth)
{
    bool has_braces = text[0] == '{';
    size_t length = name_length(text + has_braces);
    const char *rest = text + has_braces + length;
    const char *end = has_braces ? closing_brace(text) : rest;
    if (!has_braces && length == 0) {
        buf_append_byte(&state->result, '$');
        return text + (text[0] == '$');
    }
    if (end == NULL || length == 0 || (rest != end && !strspn(rest + (*rest == ':'), "-+?"))) {
        source_error(state->scope->source, state->path,
                     "invalid substitution: use ${NAME}, ${NAME:-default}, or $$ for a literal $");
        return NULL;
    }
    MEM_AUTO char *name = mem_strndup(text + has_braces, length);
    MEM_AUTO char *modifier = mem_strndup(rest, (size_t)(end - rest));
    bool is_valid = interpolate_variable(state, name, modifier, depth);
    return is_valid ? end + has_braces : NULL;
}

static bool interpolate_text(struct interpolation *state, const char *text, unsigned depth)
{
    if (depth > NESTING_MAX) {
        source_error(state->scope->source, state->path,
                     "defaults are nested more than %d levels deep", NESTING_MAX);
        return false;
    }
    while (text != NULL && *text != '\0' && !state->result.overflowed) {
        size_t length = strcspn(text, "$");
        buf_append(&state->result, text, length);
        text += length;
        if (*text == '$')
            text = interpolate_expression(state, text + 1, depth);
    }
    return text != NULL;
}

json_t *scope_interpolate(const struct scope *scope, const json_t *fallback, const char *text,
                          const struct model_path *path)
{
    struct interpolation state = {.scope = scope, .fallback = fallback, .path = path};
    json_t *result = NULL;
    buf_init(&state.result, SOURCE_FILE_BYTES_MAX);
    bool is_valid = source_charge(scope->source, 0) && interpolate_text(&state, text, 0);
    if (state.result.overflowed)
        source_error(scope->source, path, "expands to more than %zu bytes", SOURCE_FILE_BYTES_MAX);
    else if (is_valid && source_charge(scope->source, state.result.size_bytes))
        result = json_string(buf_text(&state.result));
    if (state.is_private)
        source_mark_private(scope->source, json_text(result));
    if (state.is_private && path != NULL && path->key != NULL)
        source_mark_private_pair(scope->source, path->key, json_text(result));
    buf_fini(&state.result);
    return result;
}
