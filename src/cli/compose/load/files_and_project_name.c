/* Finds the files, variables, name and profiles of a project from the options and the environment,
 * as the `docker compose` command does. */
#include <ctype.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/cli/compose/load/load.h"

static const char *const usual_files[] = {"compose.yaml", "compose.yml", "docker-compose.yml",
                                          "docker-compose.yaml", NULL};
static const char *const usual_overrides[] = {"compose.override.yml", "compose.override.yaml",
                                              "docker-compose.override.yml",
                                              "docker-compose.override.yaml", NULL};

/* Returns a new string, which is empty after an error. */
static json_t *option_text(struct compose_source *source, const char *text)
{
    json_t *string = json_string(text);
    if (string == NULL)
        source_error(source, MODEL_PATH_ROOT, "'%s' is not encoded in UTF-8", text);
    return string != NULL ? string : json_string("");
}

/* Returns an absolute path that lives as long as `source`. */
static const char *absolute(struct compose_source *source, const char *path)
{
    if (string_equal(path, "-"))
        return path;
    const char *valid = json_text(source_keep(source, option_text(source, path)));
    json_t *resolved = source_keep(source, path_absolute(source, source->working_directory, valid));
    return json_text(source_keep(source, path_simplify(json_text(resolved))));
}

/* Prefers $PWD, so that a project that is reached through a symbolic link keeps its name. */
static void find_working_directory(struct compose_source *source)
{
    const char *logical = source->environment("PWD");
    char physical[PATH_MAX];
    struct stat one, other;
    if (logical == NULL || logical[0] != '/' || stat(logical, &one) < 0 || stat(".", &other) < 0 ||
        one.st_dev != other.st_dev || one.st_ino != other.st_ino)
        logical = getcwd(physical, sizeof(physical));
    if (logical == NULL)
        source_error(source, MODEL_PATH_ROOT, "the working directory does not exist");
    json_t *text = source_keep(source, option_text(source, logical != NULL ? logical : "/"));
    source->working_directory = mem_strdup(json_text(text));
}

/* ---- Files */

/* Adds the first of `names` that exists. */
static bool add_first(struct compose_source *source, const char *directory,
                      const char *const *names, json_t *files)
{
    const char *found = NULL;
    for (; *names != NULL; names++) {
        json_auto_t *path = path_absolute(source, directory, *names);
        if (source_has_file(source, json_text(path)) && found != NULL) {
            source_note(source, MODEL_PATH_ROOT, "%s is ignored, because %s exists", *names, found);
        } else if (source_has_file(source, json_text(path))) {
            found = *names;
            push(files, json_incref(path));
        }
    }
    return found != NULL;
}

/* Searches `directory` and its ancestors. */
static void search_files(struct compose_source *source, const char *directory, json_t *files)
{
    while (!add_first(source, directory, usual_files, files)) {
        if (string_equal(directory, "/")) {
            if (!source->is_optional)
                source_error(source, MODEL_PATH_ROOT,
                             "no compose.yaml or docker-compose.yml found; specify a file with -f");
            return;
        }
        directory = json_text(source_keep(source, path_parent(directory)));
    }
    (void)add_first(source, directory, usual_overrides, files);
}

static json_t *find_files(const struct scope *scope, const struct compose_options *options)
{
    const char *listed = scope_variable(scope, "COMPOSE_FILE");
    const char *separator = scope_variable(scope, "COMPOSE_PATH_SEPARATOR");
    json_t *files = json_array();
    for (size_t i = 0; i < options->files.count; i++)
        push(files, json_string(absolute(scope->source, options->files.items[i])));
    if (options->files.count == 0 && listed != NULL) {
        json_auto_t *names = split_text(listed, separator != NULL && *separator ? separator : ":");
        for (size_t i = 0; i < json_array_size(names); i++)
            push(files, json_string(absolute(scope->source, text_at(names, i))));
    } else if (options->files.count == 0) {
        search_files(scope->source, scope->directory, files);
    }
    return files;
}

/* `file` is the first Compose file, or NULL if it is not known yet. */
static const char *find_directory(struct compose_source *source,
                                  const struct compose_options *options, const char *file)
{
    if (options->project_directory != NULL)
        return absolute(source, options->project_directory);
    if (file == NULL || string_equal(file, "-"))
        return source->working_directory;
    return json_text(source_keep(source, path_parent(absolute(source, file))));
}

/* ---- Variables */

/* Adds the variables that are not set yet from the given files, or else from the directory's .env
 * file. */
static void read_variables(const struct scope *scope, struct compose_strings files)
{
    json_auto_t *variables = json_object();
    json_auto_t *usual = path_absolute(scope->source, scope->directory, ".env");
    for (size_t i = 0; i < files.count; i++)
        dotenv_read(scope, absolute(scope->source, files.items[i]), false, MODEL_PATH_ROOT,
                    variables);
    if (files.count == 0 && source_find_input(scope->source, json_text(usual)))
        dotenv_read(scope, json_text(usual), false, MODEL_PATH_ROOT, variables);
    json_object_update_missing(scope->variables, variables);
}

static json_t *find_profiles(const struct scope *scope, const struct compose_options *options,
                             const json_t *model)
{
    const struct compose_strings given = options->profiles, named = options->named_services;
    const char *listed = scope_variable(scope, "COMPOSE_PROFILES");
    json_t *profiles = given.count == 0 && listed != NULL ? split_text(listed, ", ") : json_array();
    for (size_t i = 0; i < given.count; i++)
        push(profiles, option_text(scope->source, given.items[i]));
    for (size_t i = 0; i < named.count; i++)
        json_array_extend(
            profiles,
            field_at(json_object_get(field_at(model, "services"), named.items[i]), "profiles"));
    return profiles;
}

/* ---- The name */

/* Keeps the lowercase form of the characters that a project name may have. */
static char *clean_name(const char *name)
{
    struct buf clean = BUF_INIT;
    for (const unsigned char *c = (const unsigned char *)name; *c != '\0'; c++)
        if (isalnum(*c) || (clean.size_bytes > 0 && (*c == '-' || *c == '_')))
            buf_append_byte(&clean, (uint8_t)tolower(*c));
    return (char *)buf_take(&clean, &(size_t){0});
}

/* Returns the last `name` in the files, or NULL. */
static const char *declared_name(const struct scope *scope, const json_t *files)
{
    const char *name = "";
    for (size_t i = 0; i < json_array_size(files); i++) {
        const struct source_file *file =
            source_parse(scope->source, text_at(files, i), MODEL_PATH_ROOT);
        for (size_t j = 0; file != NULL && j < file->documents.count; j++)
            if (!text_is(file->documents.items[j].json, "name", ""))
                name = field_text(file->documents.items[j].json, "name");
    }
    if (name[0] == '\0')
        return NULL;
    json_t *text = scope_interpolate(scope, NULL, name, MODEL_PATH_KEY(MODEL_PATH_ROOT, "name"));
    return json_text(source_keep(scope->source, text));
}

/* Returns true if the project is named after its directory. */
static bool find_name(const struct scope *scope, const char *given, const json_t *files)
{
    struct compose_source *source = scope->source;
    if (given == NULL || given[0] == '\0')
        given = scope_variable(scope, "COMPOSE_PROJECT_NAME");
    bool is_given = given != NULL && given[0] != '\0';
    const char *name = is_given ? given : declared_name(scope, files);
    source->project_name = clean_name(name != NULL ? name : strrchr(scope->directory, '/') + 1);
    if (is_given && !string_equal(source->project_name, given))
        source_error(source, MODEL_PATH_ROOT,
                     "invalid project name '%s': use lowercase letters, digits, '-' and '_', and "
                     "start with a letter or digit",
                     given);
    else if (source->project_name[0] == '\0' && source->errors_count == 0)
        source_error(source, MODEL_PATH_ROOT, "the project has no name; specify one with -p");
    return name == NULL;
}

static void load(struct compose_project *project, const struct compose_options *options,
                 struct scope *scope)
{
    struct compose_source *source = scope->source;
    /* A .env file can name the Compose files, whose directory can have another .env file. */
    const char *start = scope->directory;
    read_variables(scope, options->env_files);
    const json_t *files = source_keep(source, find_files(scope, options));
    if (source->errors_count > 0 || json_array_size(files) == 0)
        return;
    project->directory = scope->directory = find_directory(source, options, text_at(files, 0));
    if (options->env_files.count == 0 && !string_equal(start, scope->directory))
        read_variables(scope, options->env_files);
    project->has_directory_name = find_name(scope, options->project_name, files);
    project->name = source->project_name;
    project->model = load_files(scope, files);
    if (source->errors_count == 0 && json_object_size(project->model) == 0)
        source_error(source, MODEL_PATH_ROOT, "%s is empty", text_at(files, 0));
    if (source->errors_count == 0)
        normalize_project(scope, source_keep(source, find_profiles(scope, options, project->model)),
                          project->model);
}

void discover_project(struct compose_project *project, const struct compose_options *options)
{
    struct compose_source *source = project->source;
    if (source->working_directory == NULL)
        find_working_directory(source);
    if (source->errors_count > 0)
        return;
    const char *first = options->files.count > 0 ? options->files.items[0] : NULL;
    struct scope scope = {.source = source,
                          .directory = find_directory(source, options, first),
                          .variables = json_object()};
    load(project, options, &scope);
    json_decref(scope.variables);
}
