/* Interpolation: $NAME, ${NAME}, ${NAME:-default}, ${NAME:?message}, ${NAME:+other}, the same forms
 * without ":", and $$ for "$". Any other "$" stands for itself. */
#include <ctype.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/cli/compose/load/load.h"
#include "src/cli/compose/variable_origins.h"

#define NESTING_MAX  16  /* Of default values. */
#define PART_BYTES   128 /* What a part of an origin counts toward the limit of a project. */
#define PROJECT_NAME "COMPOSE_PROJECT_NAME"

#define UNSET_FORMAT    "variable %s is not set; using an empty string"
#define REQUIRED_FORMAT "variable %s must be set%s%s"

struct interpolation {
    const struct scope *scope;
    const json_t *fallback;
    const struct model_path *path;
    struct buf result;
    bool is_private;
    bool
        may_be_stored; /* The cluster may have the result, so a missing variable is no error yet. */
    json_t *parts;     /* Of the result's origin, or NULL if that is not needed. */
    size_t part_start; /* The offset of the last part in `result`. */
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

/* `value` is what the variable has added to the result. */
static void note_private(struct interpolation *state, const char *name, const char *value)
{
    if (value[0] == '\0' || string_equal(name, PROJECT_NAME) || state->result.overflowed)
        return;
    put(state->scope->source->variable_values, value, json_null());
    state->is_private = true;
}

/* Ends the last part of the result's origin, and starts another. */
static void start_part(struct interpolation *state)
{
    if (state->parts == NULL || state->result.overflowed ||
        !source_charge(state->scope->source, PART_BYTES))
        return;
    put(json_array_get(state->parts, json_array_size(state->parts) - 1), "text",
        json_string(buf_text(&state->result) + state->part_start));
    state->part_start = state->result.size_bytes;
    push(state->parts, json_object());
}

static void add_to_part(const struct interpolation *state, const char *name, bool is_missing)
{
    json_t *part = json_array_get(state->parts, json_array_size(state->parts) - 1);
    if (part == NULL || !source_charge(state->scope->source, PART_BYTES))
        return;
    put_default(part, "name", json_string(name));
    push(list_at(part, is_missing ? "unset" : "set"), json_string(name));
}

/* `message` is NULL unless the variable is required. Returns false after an error. */
static bool report_missing(const struct interpolation *state, const char *name, const char *message)
{
    struct compose_source *source = state->scope->source;
    const char *separator = message != NULL && message[0] != '\0' ? ": " : "";
    if (message == NULL && state->may_be_stored)
        source_defer(source, name, false, state->path, UNSET_FORMAT, name);
    else if (message == NULL)
        source_note(source, state->path, UNSET_FORMAT, name);
    else if (state->may_be_stored)
        source_defer(source, name, true, state->path, REQUIRED_FORMAT, name, separator, message);
    else
        return source_error(source, state->path, REQUIRED_FORMAT, name, separator, message) != NULL;
    return true;
}

static bool interpolate_text(struct interpolation *state, const char *text, unsigned depth);

/* Expands one variable. `modifier` is what follows the name, such as "" or ":-default". */
static bool interpolate_variable(struct interpolation *state, const char *name,
                                 const char *modifier, unsigned depth)
{
    const char *value = scope_variable(state->scope, name);
    if (value == NULL)
        value = json_string_value(json_object_get(state->fallback, name));
    bool has_colon = modifier[0] == ':';
    char verb = modifier[has_colon];
    bool is_set = value != NULL && (!has_colon || value[0] != '\0');
    add_to_part(state, name, value == NULL || (verb == '?' && !is_set));
    if (verb == (is_set ? '+' : '-')) {
        const size_t start = state->result.size_bytes;
        const bool is_valid = interpolate_text(state, modifier + has_colon + 1, depth + 1);
        /* The alternative takes the place of the value, so someone without that needs it stored. */
        if (is_set)
            note_private(state, name, buf_text(&state->result) + start);
        return is_valid;
    }
    if (verb == '?' && !is_set)
        return report_missing(state, name, modifier + has_colon + 1);
    if (value != NULL) {
        buf_append_text(&state->result, value);
        note_private(state, name, value);
    }
    return value != NULL || verb == '+' || report_missing(state, name, NULL);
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
    if (depth == 0)
        start_part(state);
    bool is_valid = interpolate_variable(state, name, modifier, depth);
    if (depth == 0)
        start_part(state);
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

static bool is_field(const struct model_path *path, const char *key)
{
    return path != NULL && path->key != NULL && string_equal(path->key, key);
}

/* Returns true for the value of a container's variable, and for a top-level extension, in which
 * files define such variables for several services. */
static bool is_container_value(const char *text, const struct model_path *path, bool is_in_env_file)
{
    const struct model_path *top = path;
    size_t depth = 1;
    for (; top != NULL && top->parent != NULL && top->parent->parent != NULL; top = top->parent)
        depth++;
    if (top != NULL && top->key != NULL && string_has_prefix(top->key, "x-"))
        return true;
    if (depth != 4 || !is_field(top, "services"))
        return false;
    if (is_in_env_file)
        return is_field(path->parent, "env_file");
    return is_field(path->parent, "environment") &&
           (path->key != NULL || text[strcspn(text, "=$")] == '=');
}

json_t *scope_interpolate(const struct scope *scope, const json_t *fallback, const char *text,
                          const struct model_path *path)
{
    struct interpolation state = {.scope = scope, .fallback = fallback, .path = path};
    json_t *result = NULL;
    if (scope->source->awaits_stored) {
        state.may_be_stored = is_container_value(text, path, fallback != NULL);
        state.parts = json_pack("[{}]");
    }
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
    start_part(&state);
    if (json_array_size(state.parts) > 2) /* Otherwise there was no substitution. */
        origin_set(scope->source, result, json_pack("{s:O}", "parts", state.parts));
    json_decref(state.parts);
    buf_fini(&state.result);
    return result;
}
