/* What both stages know about the files of a project: where each field was written, which values
 * came from variables, and which messages they have caused. */
#ifndef SHOAL_COMPOSE_SOURCE_H
#define SHOAL_COMPOSE_SOURCE_H

#include "compose/project.h"
#include "model/encoding/yaml_reader.h"
#include "src/cli/compose/tree.h"

/* Maximum size of one file, and of one value after interpolation. */
#define SOURCE_FILE_BYTES_MAX ((size_t)1 << 20)

/* The path of an entry of a top-level section. */
#define SECTION_PATH(section, name) MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, section), name)
#define SERVICE_PATH(name)          SECTION_PATH("services", name)

struct source_file {
    char *name; /* For messages. */
    struct model_documents documents;
};

/* A set is a JSON object whose values are null. */
struct compose_source {
    const char *(*environment)(const char *name);
    FILE *in, *err; /* Without `err`, loading is silent, and skips the files that may block. */
    char *working_directory;
    char *project_name; /* NULL until it is known. */
    struct source_file **files;
    size_t files_count, files_capacity;
    /* The document that is being read. Without one, messages search all files for their field. */
    const struct source_file *file;
    const struct model_document *document;
    size_t size_bytes;        /* The total that `source_charge` has counted. */
    size_t loaded_size_bytes; /* That total before the first conversion. */
    size_t errors_count;
    bool is_optional;            /* It is no error if the search finds no Compose file. */
    json_t *errors;              /* The set of printed errors. */
    json_t *details;             /* Maps the line of each detail to its "field" and "format". */
    json_t *notes;               /* Maps each kind of note to such a map. */
    json_t *variable_values;     /* The set of values that interpolation has inserted. */
    json_t *private_texts;       /* The set of strings that contain such a value. */
    json_t *local_paths;         /* The set of paths that were relative to a project or to "~". */
    json_t *inputs;              /* The set of files that loading has looked for. */
    json_t *texts;               /* Maps the names of the files that were read to their contents. */
    const json_t *earlier_texts; /* Those of `compose_options.earlier`, or NULL. */
    json_t *kept;                /* Values that `struct compose_project` points into. */
    /* By name, the services without an active profile. One of `kept`. */
    json_t *inactive_services;
    json_t *namespace_objects; /* From compose_project_name_objects(). One of `kept`. */
    json_t *deployed;          /* See compose_project_keep_storage(). NULL, or one of `kept`. */

    /* See compose/stored_values.h. */
    bool awaits_stored;
    json_t *origins;  /* See variable_origins.h. NULL unless `awaits_stored` is set. */
    json_t *deferred; /* The messages of source_defer(). */
    /* Maps services to a list of their `env_file` entries: {"file": the same on every computer,
     * "state": "missing" or "present", "key": for source_defer()}. */
    json_t *env_files;
    json_t *stored; /* `compose_stored.services`. NULL, or one of `kept`. */
};

struct compose_source *source_new(const struct compose_options *options);
void source_free(struct compose_source *source);

/* Reports an error, which makes the current stage fail. Returns NULL. */
json_t *source_error(struct compose_source *source, const struct model_path *path,
                     const char *format, ...) __attribute__((format(printf, 3, 4)));
/* Records that the project will behave differently than under Docker. Notes with the same format
 * are of one kind, and are printed together. */
void source_note(struct compose_source *source, const struct model_path *path, const char *format,
                 ...) __attribute__((format(printf, 3, 4)));
/* The same, for a note whose kind is not its format. `kind` is a sentence that covers all notes of
 * the kind, and is printed in their place if their formats differ. */
void source_note_as(struct compose_source *source, const char *kind, const struct model_path *path,
                    const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Records a note that only --verbose shows, because the services do not notice the difference. */
void source_detail(struct compose_source *source, const struct model_path *path, const char *format,
                   ...) __attribute__((format(printf, 3, 4)));

/* Holds back an error or a note about a missing value, which `key` identifies. */
void source_defer(struct compose_source *source, const char *key, bool is_error,
                  const struct model_path *path, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* Reports those messages, unless the set `supplied` has their key. */
void source_release(struct compose_source *source, const json_t *supplied);

/* Counts bytes against the limit for the whole project, which bounds whatever multiplies its input:
 * aliases, variables, `include`, `extends` and port ranges. Reports an error and returns false at
 * the limit. */
bool source_charge(struct compose_source *source, size_t size_bytes);
bool source_charge_json(struct compose_source *source, const json_t *json);

/* Returns true if there is a regular file at the path, or was one for the earlier project. */
bool source_has_file(const struct compose_source *source, const char *name);
/* Returns the result of `source_has_file`, and adds the path to `inputs` whether or not the file
 * exists. */
bool source_find_input(struct compose_source *source, const char *name);
/* Appends a UTF-8 file to `text`. "-" is the standard input. Errors are reported at `path`. */
bool source_read(struct compose_source *source, const char *name, const struct model_path *path,
                 struct buf *text);
/* Reads a Compose file, which `source` owns. Returns NULL after reporting an error at `path`. */
const struct source_file *source_parse(struct compose_source *source, const char *name,
                                       const struct model_path *path);

/* Takes ownership of `value`, and returns it. It lives as long as `source`. */
json_t *source_keep(struct compose_source *source, json_t *value);

/* Records that `part`, which was cut from `whole`, is private if it has a variable's value. */
void source_inherit_privacy(struct compose_source *source, const char *whole, const char *part);
void source_mark_private(struct compose_source *source, const char *text);
bool source_is_private(const struct compose_source *source, const char *text);
/* The same for "NAME=VALUE". An entry of `environment` is judged with its name, so that a literal
 * does not depend on whether some other variable has the same value. */
void source_mark_private_pair(struct compose_source *source, const char *name, const char *value);
bool source_is_private_pair(const struct compose_source *source, const char *name,
                            const char *value);

#endif
