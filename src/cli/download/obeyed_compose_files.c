/* The loader tells which files a project reads now. That is not enough: it stops at the first
 * error, and the user may deploy with other variables and options later. Each reference therefore
 * also becomes a pattern for the end of a path, which errs toward omitting. */
#include "src/cli/download/obeyed_compose_files.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/download/file_kinds.h"
#include "src/cli/download/partial.h"

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

#define LOOKUPS_MAX 32 /* For one reference, because values may refer to each other. */

/* Where references are collected from. */
struct referrer {
    const struct survey_compose *survey;
    const char *directory;
    bool names_compose_files;
};

/* One way to replace variables. Those that it leaves open become "*". */
struct expansion {
    bool uses_defaults;
    local_records_environment *environment; /* NULL if no values are used. */
    const json_t *variables;                /* Those of one ".env", or NULL. */
    unsigned lookups_count;
};

/* ---- References */

/* Returns the length of the "$NAME" or "${...}" at `text`. */
static size_t variable_length(const char *text)
{
    size_t length = 1, depth = 0;
    if (text[1] != '{')
        return 1 + strspn(text + 1, NAME_CHARS);
    do {
        depth += text[length] == '{';
        depth -= text[length++] == '}';
    } while (depth > 0 && text[length] != '\0');
    return length;
}

/* Returns the length of a "${NAME:-" or "${NAME-" at `text`, or 0. */
static size_t default_offset(const char *text)
{
    if (!string_has_prefix(text, "${"))
        return 0;
    size_t length = 2 + strspn(text + 2, NAME_CHARS);
    length += text[length] == ':';
    return text[length] == '-' ? length + 1 : 0;
}

/* Returns the value of the variable at `text`, or NULL if the expression does not stand for it. */
static const char *value_of(struct expansion *how, const char *text)
{
    text += text[1] == '{' ? 2 : 1;
    MEM_AUTO char *name = mem_strndup(text, strspn(text, NAME_CHARS));
    text += strlen(name);
    if (how->environment == NULL || text[*text == ':'] == '+' || ++how->lookups_count > LOOKUPS_MAX)
        return NULL;
    const char *value = how->environment(name);
    value = value != NULL ? value : json_text(json_object_get(how->variables, name));
    return value[0] != '\0' ? value : NULL;
}

/* Appends a Compose string without its variables. A value takes the place of its variable in the
 * rest of the text, because it may have variables itself. */
static void append_expanded(struct expansion how, const char *text, struct buf *out)
{
    buf_auto_t rest = BUF_INIT;
    for (size_t depth = 0; *text != '\0';) {
        const char *value = *text == '$' ? value_of(&how, text) : NULL;
        if (value != NULL) {
            MEM_AUTO char *after = mem_strdup(text + variable_length(text));
            buf_clear(&rest);
            buf_printf(&rest, "%s%s", value, after);
            text = buf_text(&rest);
        } else if (how.uses_defaults && default_offset(text) > 0) {
            text += default_offset(text);
            depth++;
        } else if (*text == '$') {
            text += variable_length(text);
            buf_append_byte(out, '*');
        } else if (*text == '}' && depth > 0) {
            text++;
            depth--;
        } else {
            buf_append_byte(out, (uint8_t)*text++);
        }
    }
}

/* Returns a new object whose keys are what `text` may stand for: with any values, with the
 * defaults, and with the present values. Which ".env" applies depends on the user's next command,
 * so each one counts. */
static json_t *spellings_of(const struct survey_compose *survey, const char *text)
{
    json_t *spellings = json_object();
    const size_t count = strchr(text, '$') != NULL ? 3 + json_array_size(survey->variables) : 1;
    for (size_t i = 0; i < count; i++) {
        buf_auto_t spelling = BUF_INIT;
        append_expanded(
            (struct expansion){.uses_defaults = i >= 1,
                               .environment = i >= 2 ? survey->environment : NULL,
                               .variables =
                                   i >= 3 ? json_array_get(survey->variables, i - 3) : NULL},
            text, &spelling);
        if (spelling.size_bytes > 0)
            json_object_set_new_nocheck(spellings, buf_text(&spelling), json_true());
    }
    return spellings;
}

static void add_spelling(const struct referrer *from, const char *name)
{
    buf_auto_t path = BUF_INIT;
    path_set_add_ending(from->survey->set, name);
    if (strchr(name, '*') != NULL)
        return;
    path_set_add(from->survey->set, from->directory, name);
    buf_printf(&path, "%s%s", name[0] == '/' ? "" : from->directory, name);
    if (from->names_compose_files)
        json_array_append_new(from->survey->files, json_string_nocheck(buf_text(&path)));
}

static void add_reference(const struct referrer *from, const char *text)
{
    json_auto_t *spellings = spellings_of(from->survey, text);
    JSON_OBJECT_FOREACH (name, unused, spellings)
        add_spelling(from, name);
}

/* Adds a file that Compose reads in the directory `text`. One without a name of its own, such as
 * "..", is skipped: no download creates it, and the ending would match that file everywhere. */
static void add_reference_in(const struct referrer *from, const char *text, const char *name)
{
    json_auto_t *spellings = spellings_of(from->survey, text);
    JSON_OBJECT_FOREACH (directory, unused, spellings) {
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, "%s/%s", directory, name);
        if (directory[strspn(directory, "./*")] != '\0')
            add_spelling(from, buf_text(&path));
    }
}

/* `value` is a path, a mapping with the member "path", or a list of those. */
static void add_references(const struct referrer *from, const json_t *value)
{
    add_reference(from, json_text(value));
    add_reference(from, field_text(value, "path"));
    JSON_ARRAY_FOREACH (item, value) {
        add_reference(from, json_text(item));
        add_reference(from, field_text(item, "path"));
    }
}

static void survey_build(const struct referrer *from, const json_t *build)
{
    const char *dockerfile = field_text(build, "dockerfile"),
               *context = json_is_string(build) ? json_text(build) : field_text(build, "context");
    if (dockerfile[0] != '\0')
        add_reference(from, dockerfile);
    else
        add_reference_in(from, context, "Dockerfile");
}

static void survey_model(const struct referrer *of_compose, const json_t *model)
{
    const struct referrer of_other = {of_compose->survey, of_compose->directory, false};
    JSON_ARRAY_FOREACH (entry, field_at(model, "include")) {
        add_reference(of_compose, json_text(entry));
        add_references(of_compose, field_at(entry, "path"));
        add_references(&of_other, field_at(entry, "env_file"));
        add_reference_in(&of_other, field_text(entry, "project_directory"), ".env");
    }
    JSON_OBJECT_FOREACH (name, service, field_at(model, "services")) {
        add_reference(of_compose, field_text(service, "extends.file"));
        add_references(&of_other, field_at(service, "env_file"));
        add_references(&of_other, field_at(service, "label_file"));
        survey_build(&of_other, field_at(service, "build"));
    }
}

/* ---- Files */

static bool read_regular_file(const char *path, struct buf *text)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
           file_read(AT_FDCWD, path, O_NONBLOCK, FILE_COMPOSE_BYTES_MAX, text, &ERROR_INIT) == 0;
}

void survey_compose_list(const struct survey_compose *survey, const char *directory,
                         const char *list, const char *separators)
{
    MEM_AUTO char *copy = mem_strdup(list);
    TOKENS_FOREACH (name, copy, separators)
        add_reference(&(struct referrer){survey, directory, true}, name);
}

/* Adds the assignment in a line of a ".env", if it has one. A path needs no escapes. */
static void read_assignment(const char *line, json_t *variables)
{
    line += string_has_prefix(line, "\xef\xbb\xbf") ? 3 : 0;
    line += strspn(line, " \t");
    line += string_has_prefix(line, "export ") ? strlen("export") : 0;
    line += strspn(line, " \t");
    MEM_AUTO char *name = mem_strndup(line, strspn(line, NAME_CHARS));
    const char *value = line + strlen(name) + strspn(line + strlen(name), " \t");
    if (*value != '=' && *value != ':')
        return;
    value += 1 + strspn(value + 1, " \t");
    const bool is_quoted = *value == '"' || *value == '\'';
    const char *end = is_quoted ? strchr(value + 1, *value) : strstr(value, " #");
    value += is_quoted;
    size_t length = end != NULL ? (size_t)(end - value) : strlen(value);
    while (length > 0 && (value[length - 1] == ' ' || value[length - 1] == '\t'))
        length--;
    json_object_set_new(variables, name, json_stringn_nocheck(value, length));
}

void survey_compose_variables(const struct survey_compose *survey, const char *directory)
{
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    buf_printf(&path, "%s.env", directory);
    if (!read_regular_file(buf_text(&path), &text))
        return;
    json_t *variables = json_object();
    MEM_AUTO char *lines = mem_strdup(buf_text(&text));
    TOKENS_FOREACH (line, lines, "\r\n")
        read_assignment(line, variables);
    json_array_append_new(survey->variables, variables);
    json_auto_t *lists =
        spellings_of(survey, json_text(json_object_get(variables, "COMPOSE_FILE")));
    JSON_OBJECT_FOREACH (list, unused, lists)
        survey_compose_list(survey, directory, list, ":;, ");
}

void survey_compose_project(const struct survey_compose *survey, const char *directory,
                            const char *file)
{
    json_auto_t *inputs = compose_project_inputs(directory, file, survey->environment);
    JSON_OBJECT_FOREACH (path, unused, inputs)
        path_set_add(survey->set, "", path);
}

/* Returns true for a Compose file. An escape sequence can hide a key. */
static bool survey_file(const struct referrer *from, const char *path)
{
    buf_auto_t text = BUF_INIT;
    if (!read_regular_file(path, &text) ||
        (strstr(buf_text(&text), "services") == NULL &&
         strstr(buf_text(&text), "include") == NULL && strchr(buf_text(&text), '\\') == NULL))
        return false;
    json_auto_t *models = file_compose_models(buf_text(&text));
    JSON_ARRAY_FOREACH (model, models) {
        path_set_add(from->survey->set, "", path);
        survey_model(from, model);
    }
    return json_array_size(models) > 0;
}

/* References are relative to the directory in which a file was found, even if it is a link. Each
 * such place is read once, because files may include each other. */
void survey_compose_files(const struct survey_compose *survey)
{
    json_auto_t *visited = json_object();
    JSON_ARRAY_FOREACH (file, survey->files) {
        const char *path = json_text(file), *name = path_last_name(path);
        MEM_AUTO char *directory = mem_strndup(path, (size_t)(name - path));
        MEM_AUTO char *real = realpath(directory[0] != '\0' ? directory : ".", NULL);
        buf_auto_t place = BUF_INIT;
        buf_printf(&place, "%s/%s", string_or_empty(real), name);
        if (real == NULL || json_object_get(visited, buf_text(&place)) != NULL)
            continue;
        json_object_set_new_nocheck(visited, buf_text(&place), json_true());
        if (survey_file(&(struct referrer){survey, directory, true}, path))
            survey_compose_project(survey, real, name);
    }
}
