/* Reads a project's files, and describes its services to the caller. */
#include "compose/project.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "convert.h"
#include "model/encoding/json_field.h"
#include "os/file.h"

#define FILES_IN_DIRECTORY_MAX 50
#define NAME_CHARS             "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const char *const usual_names[] = {"compose.yaml", "compose.yml", "docker-compose.yaml",
                                          "docker-compose.yml"};

struct compose_source {
    const char *(*environment)(const char *name);
    FILE *err;
    char *name, *directory, *project;
    json_t *variables, *strings;
    bool failed;
};

/* ---- Files */

static int add_file(const char *path, json_t *files, struct error *error)
{
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    struct buf text = BUF_INIT, encoded = BUF_INIT;
    int result = 0;
    if (name[0] == '\0' || name[strspn(name, NAME_CHARS)] != '\0')
        result = error_set(error, ERROR_LIMIT, "%s: not a valid ConfigMap key", name);
    else
        result = file_read(AT_FDCWD, path, 0, COMPOSEFILE_EMBEDDED_BYTES_MAX, &text, error);
    if (result == 0) {
        base64_encode((struct bytes){text.data, text.size_bytes}, &encoded);
        (void)json_object_set_new(files, name, json_string(buf_text(&encoded)));
    }
    buf_fini(&text);
    buf_fini(&encoded);
    return result;
}

static int choose(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* Embeds a directory, which may contain only a few small regular files. */
static int add_directory(const char *directory, json_t *files, struct error *error)
{
    struct dirent **entries = NULL;
    struct stat info;
    size_t sum_bytes = 0;
    int count = scandir(directory, &entries, choose, alphasort);
    int result = count < 0 ? error_set_errno(error, errno, "cannot read %s", directory) : 0;
    if (result == 0 && (count == 0 || count > FILES_IN_DIRECTORY_MAX))
        result = error_set(error, ERROR_LIMIT,
                           "cannot embed %s: the directory is empty or has too many files (%d)",
                           directory, count);
    for (int i = 0; i < count; i++) {
        struct buf path = BUF_INIT;
        buf_printf(&path, "%s/%s", directory, entries[i]->d_name);
        if (result == 0 && (stat(buf_text(&path), &info) < 0 || !S_ISREG(info.st_mode) ||
                            (sum_bytes += (size_t)info.st_size) > COMPOSEFILE_EMBEDDED_BYTES_MAX))
            result =
                error_set(error, ERROR_LIMIT,
                          "%s: directory is too large or contains non-regular files", directory);
        if (result == 0)
            result = add_file(buf_text(&path), files, error);
        buf_fini(&path);
        free(entries[i]);
    }
    free(entries);
    return result;
}

static void resolve(void *context, const char *path, struct buf *ret_path)
{
    const struct compose_source *conversion = context;
    const char *home = conversion->environment("HOME");
    while (strncmp(path, "./", 2) == 0)
        path += 2;
    if (path[0] == '~' && home != NULL)
        buf_printf(ret_path, "%s%s", home, path + 1);
    else if (path[0] == '/')
        buf_append_text(ret_path, path);
    else if (strcmp(path, ".") == 0)
        buf_append_text(ret_path, conversion->directory);
    else
        buf_printf(ret_path, "%s/%s", conversion->directory, path);
    while (ret_path->size_bytes > 1 && ret_path->data[ret_path->size_bytes - 1] == '/') {
        ret_path->size_bytes--;
        ret_path->data[ret_path->size_bytes] = '\0';
    }
}

static int read_files(void *context, const char *path, bool *ret_directory, json_t **ret_files,
                      struct error *error)
{
    struct buf full = BUF_INIT;
    struct stat info;
    json_t *files = json_object();
    int result = 0;
    resolve(context, path, &full);
    if (stat(buf_text(&full), &info) < 0)
        result = error_set_errno(error, errno, "cannot read %s", buf_text(&full));
    else if (S_ISDIR(info.st_mode))
        result = add_directory(buf_text(&full), files, error);
    else if (S_ISREG(info.st_mode))
        result = add_file(buf_text(&full), files, error);
    else
        result = error_set(error, ERROR_LIMIT, "%s is not a regular file", buf_text(&full));
    *ret_directory = result == 0 ? S_ISDIR(info.st_mode) : false;
    buf_fini(&full);
    if (result == 0)
        *ret_files = files;
    else
        json_decref(files);
    return result;
}

/* ---- Variables */

static const char *variable(void *context, const char *name)
{
    const struct compose_source *conversion = context;
    const char *value = conversion->environment(name);
    return value != NULL ? value : json_string_value(json_object_get(conversion->variables, name));
}

static json_t *read_variables(const char *directory)
{
    struct buf path = BUF_INIT, text = BUF_INIT;
    struct error ignored = ERROR_INIT; /* Most projects have no .env file. */
    buf_printf(&path, "%s/.env", directory);
    int result =
        file_read(AT_FDCWD, buf_text(&path), 0, COMPOSEFILE_EMBEDDED_BYTES_MAX, &text, &ignored);
    json_t *variables = composefile_variables(result == 0 ? buf_text(&text) : "");
    buf_fini(&path);
    buf_fini(&text);
    return variables;
}

/* Returns the directory that contains the file. Its name is the default project name. */
static char *find_directory(const char *name)
{
    struct buf directory = BUF_INIT;
    const char *slash = strrchr(name, '/');
    if (slash != NULL)
        buf_append(&directory, name, (size_t)(slash - name) + 1);
    char *real = realpath(slash != NULL ? buf_text(&directory) : ".", NULL);
    char *copy = mem_strdup(real != NULL ? real : "/");
    free(real);
    buf_fini(&directory);
    return copy;
}

/* Turns a directory name into a valid label value (letters, digits, "-", "_" and "."). */
static void clean_project(char *name)
{
    for (char *at = name; *at != '\0'; at++)
        if (strchr(NAME_CHARS, *at) == NULL)
            *at = '-';
    if (strlen(name) > 50)
        name[50] = '\0';
    for (size_t length = strlen(name); length > 0 && strchr("._-", name[length - 1]) != NULL;
         length--)
        name[length - 1] = '\0';
}

static void report(void *context, bool note, struct model_position position, const char *path,
                   const char *message)
{
    const struct compose_source *source = context;
    (void)fprintf(source->err, "%s:%u:%u: %s%s: %s\n", source->name, position.line, position.column,
                  note ? "note: " : "", path, message);
}

struct compose_project *compose_project_load(const struct compose_options *options)
{
    const char *name = options->files.count > 0 ? options->files.items[0] : NULL;
    for (size_t i = 0; name == NULL && i < sizeof(usual_names) / sizeof(usual_names[0]); i++)
        if (access(usual_names[i], F_OK) == 0)
            name = usual_names[i];
    struct buf text = BUF_INIT;
    struct error error = ERROR_INIT;
    if (name == NULL)
        name = usual_names[0];
    if (file_read(AT_FDCWD, strcmp(name, "-") == 0 ? "/dev/stdin" : name, 0,
                  COMPOSEFILE_EMBEDDED_BYTES_MAX, &text, &error) < 0) {
        (void)fprintf(options->err, "%s\n", error.message);
        buf_fini(&text);
        return NULL;
    }
    struct compose_project *project = MEM_NEW(struct compose_project);
    struct compose_source *source = project->source = MEM_NEW(struct compose_source);
    *source = (struct compose_source){.environment = options->environment,
                                      .err = options->err,
                                      .name = mem_strdup(name),
                                      .directory = find_directory(name),
                                      .strings = json_array()};
    source->variables = read_variables(source->directory);
    source->project =
        mem_strdup(options->project_name != NULL ? options->project_name
                                                 : strrchr(source->directory, '/') + 1);
    clean_project(source->project);
    const struct composefile_io io = {.context = source,
                                      .variable = variable,
                                      .resolve = resolve,
                                      .read = read_files,
                                      .report = report};
    const struct composefile_options wanted = {.project = source->project,
                                               .profiles = options->profiles.items,
                                               .profiles_count = options->profiles.count,
                                               .ret_model = &project->model};
    int result = composefile_convert(text.data, text.size_bytes, &wanted, &io, &project->objects);
    buf_fini(&text);
    if (result < 0) {
        compose_project_free(project);
        return NULL;
    }
    project->name = project->label =
        field_text(json_array_get(project->objects, 0), "kind")[0] != '\0'
            ? json_text(
                  json_object_get(field_at(json_array_get(project->objects, 0), "metadata.labels"),
                                  COMPOSE_LABEL_PROJECT))
            : source->project;
    project->directory = source->directory;
    return project;
}

static const char *keep_path(struct compose_source *source, const char *path, const char *suffix)
{
    struct buf full = BUF_INIT;
    resolve(source, path[0] != '\0' ? path : ".", &full);
    json_t *string = json_sprintf("%s%s%s", buf_text(&full), suffix[0] != '\0' ? "/" : "", suffix);
    buf_fini(&full);
    (void)json_array_append_new(source->strings, string);
    return json_text(string);
}

static json_t *container_of(json_t *workload)
{
    return json_array_get(field_at(workload, "spec.template.spec.containers"), 0);
}

static struct compose_build *describe_build(struct compose_source *source, json_t *section,
                                            json_t *workload)
{
    const char *context =
        json_is_string(section) ? json_text(section) : field_text(section, "context");
    const char *dockerfile = field_text(section, "dockerfile");
    json_t *args = json_object_get(section, "args");
    struct compose_build build = {
        .context = keep_path(source, context, ""),
        .dockerfile = keep_path(source, context, dockerfile[0] != '\0' ? dockerfile : "Dockerfile"),
        .target = json_string_value(json_object_get(section, "target")),
        .tags = json_pack("[s]", field_text(container_of(workload), "image")),
        .args = json_is_object(args) ? json_incref(args) : json_object(),
        .labels = json_object(),
        .secrets = json_object()};
    (void)json_array_append_new(
        source->strings, json_pack("[oooo]", build.tags, build.args, build.labels, build.secrets));
    return mem_dup(&build, sizeof(build));
}

int compose_project_convert(struct compose_project *project)
{
    json_t *services = json_object_get(project->model, "services"), *section = NULL;
    const char *name = NULL;
    project->services = MEM_NEW_ARRAY(struct compose_service, json_object_size(services));
    json_object_foreach(services, name, section)
    {
        char object_name[NAME_BYTES_MAX];
        struct compose_service service = {.name = name};
        convert_name(name, object_name);
        for (size_t i = 0; i < json_array_size(project->objects); i++) {
            json_t *object = json_array_get(project->objects, i);
            if (container_of(object) != NULL &&
                strcmp(field_text(object, "metadata.name"), object_name) == 0)
                service.workload = object;
        }
        if (service.workload != NULL && json_object_get(section, "build") != NULL)
            service.build = describe_build(project->source, json_object_get(section, "build"),
                                           service.workload);
        if (service.workload != NULL)
            project->services[project->services_count++] = service;
    }
    return 0;
}

void compose_service_set_image(struct compose_service *service, const char *reference)
{
    (void)json_object_set_new(container_of(service->workload), "image", json_string(reference));
}

void compose_project_free(struct compose_project *project)
{
    if (project == NULL)
        return;
    for (size_t i = 0; i < project->services_count; i++)
        mem_free(project->services[i].build);
    json_decref(project->source->variables);
    json_decref(project->source->strings);
    mem_free(project->source->name);
    mem_free(project->source->directory);
    mem_free(project->source->project);
    mem_free(project->source);
    mem_free(project->services);
    json_decref(project->objects);
    json_decref(project->model);
    mem_free(project);
}
