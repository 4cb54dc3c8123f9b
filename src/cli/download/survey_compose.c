/* The survey does not load Compose projects. Loading stops at the first variable that is not set,
 * and skips inactive profiles, whereas the user may deploy with other variables and options later.
 * Each reference becomes a pattern for the end of a path instead, which errs toward omitting. */
#include "src/cli/download/survey_compose.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/cli/download/file_kinds.h"
#include "src/cli/download/partial.h"

#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

/* Where references are collected from. */
struct referrer {
    struct path_set *set;
    json_t *files; /* NULL unless they name Compose files. */
    const char *directory;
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

/* Appends a Compose string, with "*" or else the default value in place of each variable. */
static void append_without_variables(const char *text, bool uses_defaults, struct buf *out)
{
    for (size_t depth = 0; *text != '\0';) {
        if (uses_defaults && default_offset(text) > 0) {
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

static void add_reference(const struct referrer *from, const char *text)
{
    for (int uses_defaults = 0; uses_defaults < 2 && text[0] != '\0'; uses_defaults++) {
        buf_auto_t ending = BUF_INIT, path = BUF_INIT;
        append_without_variables(text, uses_defaults, &ending);
        const char *name = buf_text(&ending);
        path_set_add_ending(from->set, name);
        if (strchr(name, '*') != NULL)
            continue;
        path_set_add(from->set, from->directory, name);
        buf_printf(&path, "%s%s", name[0] == '/' ? "" : from->directory, name);
        if (from->files != NULL)
            json_array_append_new(from->files, json_string_nocheck(buf_text(&path)));
    }
}

/* `value` is a path, or a list of paths or of mappings with the member "path". */
static void add_references(const struct referrer *from, const json_t *value)
{
    add_reference(from, json_text(value));
    JSON_ARRAY_FOREACH (item, value) {
        add_reference(from, json_text(item));
        add_reference(from, field_text(item, "path"));
    }
}

static void survey_model(const struct referrer *of_compose, const json_t *model)
{
    const struct referrer of_other = {of_compose->set, NULL, of_compose->directory};
    JSON_ARRAY_FOREACH (entry, field_at(model, "include")) {
        add_reference(of_compose, json_text(entry));
        add_references(of_compose, field_at(entry, "path"));
        add_references(&of_other, field_at(entry, "env_file"));
    }
    JSON_OBJECT_FOREACH (name, service, field_at(model, "services")) {
        add_reference(of_compose, field_text(service, "extends.file"));
        add_references(&of_other, field_at(service, "env_file"));
        add_references(&of_other, field_at(service, "label_file"));
        add_reference(&of_other, field_text(service, "build.dockerfile"));
    }
}

/* ---- Files */

static bool read_regular_file(const char *path, struct buf *text)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
           file_read(AT_FDCWD, path, O_NONBLOCK, FILE_COMPOSE_BYTES_MAX, text, &ERROR_INIT) == 0;
}

void survey_compose_list(struct path_set *set, json_t *files, const char *directory,
                         const char *list, const char *separators)
{
    MEM_AUTO char *copy = mem_strdup(list);
    TOKENS_FOREACH (name, copy, separators)
        add_reference(&(struct referrer){set, files, directory}, name);
}

void survey_compose_variables(struct path_set *set, json_t *files, const char *directory)
{
    static const char name[] = "COMPOSE_FILE";
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    buf_printf(&path, "%s.env", directory);
    if (!read_regular_file(buf_text(&path), &text))
        return;
    for (const char *at = buf_text(&text); (at = strstr(at, name)) != NULL;) {
        buf_auto_t list = BUF_INIT;
        at += strlen(name);
        at += strspn(at, " \t");
        MEM_AUTO char *value = mem_strndup(at, *at == '=' || *at == ':' ? strcspn(at, "#\n") : 0);
        append_without_variables(value, true, &list);
        survey_compose_list(set, files, directory, buf_text(&list), "=:;,'\" \t\r");
    }
}

static void survey_file(const struct referrer *from, const char *path)
{
    buf_auto_t text = BUF_INIT;
    if (!read_regular_file(path, &text) ||
        (strstr(buf_text(&text), "services") == NULL && strstr(buf_text(&text), "include") == NULL))
        return;
    json_auto_t *models = file_compose_models(buf_text(&text));
    JSON_ARRAY_FOREACH (model, models) {
        path_set_add(from->set, "", path);
        survey_model(from, model);
    }
}

/* References are relative to the directory in which a file was found, even if it is a link. Each
 * such place is read once, because files may include each other. */
void survey_compose_files(struct path_set *set, json_t *files)
{
    json_auto_t *visited = json_object();
    JSON_ARRAY_FOREACH (file, files) {
        const char *path = json_text(file), *name = path_last_name(path);
        MEM_AUTO char *directory = mem_strndup(path, (size_t)(name - path));
        MEM_AUTO char *real = realpath(directory[0] != '\0' ? directory : ".", NULL);
        buf_auto_t place = BUF_INIT;
        buf_printf(&place, "%s/%s", string_or_empty(real), name);
        if (real == NULL || json_object_get(visited, buf_text(&place)) != NULL)
            continue;
        json_object_set_new_nocheck(visited, buf_text(&place), json_true());
        survey_file(&(struct referrer){set, files, directory}, path);
    }
}
