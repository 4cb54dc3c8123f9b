#include "src/cli/compose/source.h"

#include <fcntl.h>
#include <stdarg.h>
#include <sys/stat.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/yaml_modern.h"
#include "os/file.h"

/* The largest public projects need about a twentieth of this. */
#define PROJECT_BYTES_MAX ((size_t)16 << 20)
#define FILES_MAX         1000
#define MESSAGES_MAX      500 /* For the errors, the details, and each kind of note. */

struct compose_source *source_new(const struct compose_options *options)
{
    struct compose_source *source = MEM_NEW(struct compose_source);
    *source = (struct compose_source){.environment = options->environment,
                                      .in = options->in,
                                      .err = options->err,
                                      .errors = json_object(),
                                      .notes = json_object(),
                                      .details = json_object(),
                                      .variable_values = json_object(),
                                      .private_texts = json_object(),
                                      .local_paths = json_object(),
                                      .inputs = json_object(),
                                      .texts = json_object(),
                                      .awaits_stored = options->awaits_stored,
                                      .origins = options->awaits_stored ? json_object() : NULL,
                                      .deferred = json_object(),
                                      .env_files = json_object(),
                                      .kept = json_array()};
    if (options->earlier != NULL)
        source->earlier_texts = options->earlier->source->texts;
    return source;
}

void source_free(struct compose_source *source)
{
    for (size_t i = 0; i < source->files_count; i++) {
        model_documents_fini(&source->files[i]->documents);
        mem_free(source->files[i]->name);
        mem_free(source->files[i]);
    }
    mem_free(source->files);
    mem_free(source->working_directory);
    mem_free(source->project_name);
    json_decref(source->errors);
    json_decref(source->notes);
    json_decref(source->details);
    json_decref(source->variable_values);
    json_decref(source->private_texts);
    json_decref(source->local_paths);
    json_decref(source->inputs);
    json_decref(source->texts);
    json_decref(source->origins);
    json_decref(source->deferred);
    json_decref(source->env_files);
    json_decref(source->kept);
    mem_free(source);
}

json_t *source_keep(struct compose_source *source, json_t *value)
{
    push(source->kept, value);
    return value;
}

/* ---- Messages */

/* Returns the value at `path`, or NULL. Adds the number of components that exist to `*depth`. */
static const json_t *follow(const json_t *root, const struct model_path *path, size_t *depth)
{
    if (path->parent == NULL)
        return root;
    const json_t *parent = follow(root, path->parent, depth);
    const json_t *value = path->key != NULL ? json_object_get(parent, path->key)
                                            : json_array_get(parent, path->index);
    *depth += value != NULL;
    return value;
}

/* Appends "FILE:LINE:COLUMN: " for the last file that has the most of `path`. */
static void locate(const struct compose_source *source, const struct model_path *path,
                   struct buf *text)
{
    const struct source_file *file = source->file;
    const struct model_document *document = source->document;
    size_t depth_best = 1;
    for (size_t i = 0; source->file == NULL && i < source->files_count; i++)
        for (size_t j = 0; j < source->files[i]->documents.count; j++) {
            size_t depth = 0;
            (void)follow(source->files[i]->documents.items[j].json, path, &depth);
            if (depth < depth_best)
                continue;
            depth_best = depth;
            file = source->files[i];
            document = &file->documents.items[j];
        }
    if (file == NULL)
        return;
    struct model_position at = model_documents_locate(&file->documents, document, path);
    buf_printf(text, "%s:%u:%u: ", file->name, at.line, at.column);
}

static void make_printable(struct buf *text)
{
    for (size_t i = 0; i < text->size_bytes; i++)
        if (text->data[i] < ' ' || text->data[i] == 0x7f ||
            (text->data[i] == 0xc2 && text->data[i + 1] < 0xa0))
            text->data[i] = '?';
    if (text->size_bytes > 0)
        utf8_repair((char *)text->data);
}

/* Appends a message, without the control characters that a file may have put into it. */
__attribute__((format(printf, 5, 0))) static void
format_message(const struct compose_source *source, const struct model_path *path,
               const char *label, struct buf *line, const char *format, va_list arguments)
{
    char message[ERROR_MESSAGE_BYTES_MAX];
    vsnprintf(message, sizeof(message), format, arguments);
    locate(source, path, line);
    buf_append_text(line, label);
    model_path_format(path, line);
    buf_printf(line, "%s%s", path->parent != NULL ? ": " : "", message);
    make_printable(line);
}

static void print_error(struct compose_source *source, const char *line)
{
    if (has_key(source->errors, line) || json_object_size(source->errors) >= MESSAGES_MAX)
        return;
    put(source->errors, line, json_null());
    fprintf(source->err, "%s\n", line);
    if (json_object_size(source->errors) == MESSAGES_MAX)
        fputs("further errors are omitted\n", source->err);
}

json_t *source_error(struct compose_source *source, const struct model_path *path,
                     const char *format, ...)
{
    buf_auto_t line = BUF_INIT;
    va_list arguments;
    source->errors_count++;
    if (source->err == NULL || json_object_size(source->errors) >= MESSAGES_MAX)
        return NULL;
    va_start(arguments, format);
    format_message(source, path, "", &line, format, arguments);
    va_end(arguments);
    print_error(source, buf_text(&line));
    return NULL;
}

__attribute__((format(printf, 4, 0))) static void add_note(const struct compose_source *source,
                                                           json_t *kind,
                                                           const struct model_path *path,
                                                           const char *format, va_list arguments)
{
    buf_auto_t line = BUF_INIT, field = BUF_INIT;
    if (json_object_size(kind) >= MESSAGES_MAX)
        return;
    format_message(source, path, "note: ", &line, format, arguments);
    model_path_format(path, &field);
    make_printable(&field);
    put(kind, buf_text(&line),
        json_pack("{s:s, s:s}", "field", buf_text(&field), "format", format));
}

void source_note(struct compose_source *source, const struct model_path *path, const char *format,
                 ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_note(source, map_at(source->notes, format), path, format, arguments);
    va_end(arguments);
}

void source_note_as(struct compose_source *source, const char *kind, const struct model_path *path,
                    const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_note(source, map_at(source->notes, kind), path, format, arguments);
    va_end(arguments);
}

void source_detail(struct compose_source *source, const struct model_path *path, const char *format,
                   ...)
{
    va_list arguments;
    va_start(arguments, format);
    add_note(source, source->details, path, format, arguments);
    va_end(arguments);
}

void source_defer(struct compose_source *source, const char *key, bool is_error,
                  const struct model_path *path, const char *format, ...)
{
    json_t *messages = map_at(source->deferred, key);
    buf_auto_t line = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    if (!is_error) {
        add_note(source, map_at(messages, "notes"), path, format, arguments);
    } else if (json_object_size(map_at(messages, "errors")) < MESSAGES_MAX) {
        format_message(source, path, "", &line, format, arguments);
        put(map_at(messages, "errors"), buf_text(&line), json_null());
    }
    va_end(arguments);
}

void source_release(struct compose_source *source, const json_t *supplied)
{
    JSON_OBJECT_FOREACH (key, messages, source->deferred) {
        if (has_key(supplied, key))
            continue;
        JSON_OBJECT_FOREACH (line, note, json_object_get(messages, "notes"))
            put(map_at(source->notes, field_text(note, "format")), line, json_incref(note));
        JSON_OBJECT_FOREACH (line, unused, json_object_get(messages, "errors")) {
            source->errors_count++;
            print_error(source, line);
        }
    }
    json_object_clear(source->deferred);
}

/* ---- Files */

bool source_charge(struct compose_source *source, size_t size_bytes)
{
    bool was_within = source->size_bytes <= PROJECT_BYTES_MAX;
    source->size_bytes += size_bytes;
    if (was_within && source->size_bytes > PROJECT_BYTES_MAX)
        source_error(source, MODEL_PATH_ROOT, "the project expands to more than %zu MiB",
                     PROJECT_BYTES_MAX >> 20);
    return source->size_bytes <= PROJECT_BYTES_MAX;
}

bool source_charge_json(struct compose_source *source, const json_t *json)
{
    return source_charge(source, 0) &&
           source_charge(source, json_dumpb(json, NULL, 0, JSON_ENCODE_ANY));
}

static int read_stream(FILE *stream, struct buf *text, struct error *error)
{
    char piece[4096];
    size_t size_bytes = 0;
    while ((size_bytes = fread(piece, 1, sizeof(piece), stream)) > 0) {
        buf_append(text, piece, size_bytes);
        if (text->size_bytes > SOURCE_FILE_BYTES_MAX)
            return error_set(error, ERROR_LIMIT, "the standard input is larger than %zu bytes",
                             SOURCE_FILE_BYTES_MAX);
    }
    return ferror(stream) ? error_set(error, ERROR_IO, "cannot read the standard input") : 0;
}

bool source_has_file(const struct compose_source *source, const char *name)
{
    struct stat status;
    return source->earlier_texts != NULL ? has_key(source->earlier_texts, name)
                                         : stat(name, &status) == 0 && S_ISREG(status.st_mode);
}

bool source_find_input(struct compose_source *source, const char *name)
{
    put(source->inputs, name, json_null());
    return source_has_file(source, name);
}

static int read_text(const struct compose_source *source, const char *name, struct buf *text,
                     struct error *error)
{
    const json_t *earlier = json_object_get(source->earlier_texts, name);
    if (earlier != NULL) {
        buf_append(text, json_text(earlier), json_string_length(earlier));
        return 0;
    }
    return string_equal(name, "-") ? read_stream(source->in, text, error)
                                   : file_read(AT_FDCWD, name, source->err == NULL ? O_NONBLOCK : 0,
                                               SOURCE_FILE_BYTES_MAX, text, error);
}

bool source_read(struct compose_source *source, const char *name, const struct model_path *path,
                 struct buf *text)
{
    struct error error = ERROR_INIT;
    const bool may_block = string_equal(name, "-") || !source_find_input(source, name);
    if (!source_charge(source, 0) || (may_block && source->err == NULL))
        return false;
    int result = read_text(source, name, text, &error);
    if (result == 0 && utf8_valid_bytes(bytes_of_buf(text)) != text->size_bytes)
        result = error_set(&error, ERROR_INVALID, "%s is not encoded in UTF-8", name);
    if (result < 0)
        source_error(source, path, "%s", error.message);
    else
        put(source->texts, name, json_stringn(buf_text(text), text->size_bytes));
    return result == 0 && source_charge(source, text->size_bytes);
}

/* Returns the path relative to the working directory, if the file is below that. */
static const char *short_name(const struct compose_source *source, const char *name)
{
    size_t length = strlen(source->working_directory);
    bool is_below = string_has_prefix(name, source->working_directory) && name[length] == '/';
    return is_below ? name + length + 1 : name;
}

const struct source_file *source_parse(struct compose_source *source, const char *name,
                                       const struct model_path *path)
{
    static const char *const tags[] = {"!reset", "!override", NULL};
    buf_auto_t text = BUF_INIT;
    struct error error = ERROR_INIT;
    struct source_file file = {.name = NULL};
    for (size_t i = 0; i < source->files_count; i++)
        if (string_equal(source->files[i]->name, short_name(source, name)))
            return source->files[i];
    if (source->files_count == FILES_MAX) {
        source_error(source, path, "a project can have at most %d Compose files", FILES_MAX);
    } else if (source_read(source, name, path, &text)) {
        if (model_documents_parse_modern(bytes_of_string(buf_text(&text)), &MODEL_LIMITS_DEFAULT,
                                         tags, &file.documents, &error) == 0)
            file.name = mem_strdup(short_name(source, name));
        else
            source_error(source, path, "%s:%s", short_name(source, name), error.message);
    }
    if (file.name == NULL)
        return NULL;
    MEM_GROW(source->files, source->files_count, source->files_capacity);
    source->files[source->files_count] = mem_dup(&file, sizeof(file));
    return source->files[source->files_count++];
}

/* ---- Values from variables */

void source_mark_private(struct compose_source *source, const char *text)
{
    if (text[0] != '\0')
        put(source->private_texts, text, json_null());
}

bool source_is_private(const struct compose_source *source, const char *text)
{
    return has_key(source->private_texts, text);
}

void source_mark_private_pair(struct compose_source *source, const char *name, const char *value)
{
    buf_auto_t pair = BUF_INIT;
    buf_printf(&pair, "%s=%s", name, value);
    if (value[0] != '\0')
        source_mark_private(source, buf_text(&pair));
}

bool source_is_private_pair(const struct compose_source *source, const char *name,
                            const char *value)
{
    buf_auto_t pair = BUF_INIT;
    buf_printf(&pair, "%s=%s", name, value);
    return source_is_private(source, buf_text(&pair));
}

void source_inherit_privacy(struct compose_source *source, const char *whole, const char *part)
{
    if (!source_is_private(source, whole))
        return;
    JSON_OBJECT_FOREACH (value, unused, source->variable_values) {
        /* Splitting a command may have cut a value into words, or removed its quotes. */
        bool is_altered = strpbrk(value, " \t\r\n\\'\"") != NULL && strstr(whole, value) != NULL;
        if (is_altered || strstr(part, value) != NULL) {
            source_mark_private(source, part);
            return;
        }
    }
}
