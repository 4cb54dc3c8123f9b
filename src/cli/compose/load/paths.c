/* Makes the paths of a project absolute. Symbolic links are not resolved. */
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "src/cli/compose/load/load.h"

json_t *path_simplify(const char *path)
{
    json_auto_t *parts = split_text(path, "/"), *kept = json_array();
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const char *part = text_at(parts, i);
        size_t count = json_array_size(kept);
        bool is_up = string_equal(part, "..");
        if (is_up && count > 0 && !string_equal(text_at(kept, count - 1), ".."))
            json_array_remove(kept, count - 1);
        else if (part[0] != '\0' && !string_equal(part, ".") && !(is_up && path[0] == '/'))
            push(kept, json_string(part));
    }
    for (size_t i = 0; i < json_array_size(kept); i++)
        buf_printf(&text, "%s%s", i > 0 || path[0] == '/' ? "/" : "", text_at(kept, i));
    return json_string(text.size_bytes > 0 ? buf_text(&text) : path[0] == '/' ? "/" : ".");
}

static json_t *join(const char *directory, const char *path)
{
    json_auto_t *joined = json_sprintf("%s/%s", directory, path);
    return path_simplify(json_text(joined));
}

json_t *path_parent(const char *path)
{
    return join(path, "..");
}

json_t *path_absolute(struct compose_source *source, const char *directory, const char *path)
{
    const char *home = scope_variable(&(struct scope){.source = source}, "HOME");
    if (path[0] == '/')
        return json_string(path);
    json_t *result = path[0] == '~' && home != NULL ? join(home, path + 1) : join(directory, path);
    put(source->local_paths, json_text(result), json_null());
    return result;
}

bool path_is_within(const char *path, const char *directory)
{
    size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (path[length] == '/' || path[length] == '\0');
}

bool path_is_remote(const char *context)
{
    return strstr(context, "://") != NULL || string_has_prefix(context, "service:") ||
           string_has_prefix(context, "github.com/") || string_has_prefix(context, "git@");
}

bool is_regular_file(const char *path)
{
    struct stat info;
    return stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

static void resolve_key(const struct scope *scope, json_t *object, const char *key)
{
    const char *path = json_text(json_object_get(object, key));
    if (path[0] != '\0')
        put(object, key, path_absolute(scope->source, scope->directory, path));
}

static void resolve_context(const struct scope *scope, json_t *object, const char *key)
{
    if (!path_is_remote(json_text(json_object_get(object, key))))
        resolve_key(scope, object, key);
}

void paths_resolve_service(const struct scope *scope, json_t *service)
{
    json_t *contexts = field_at(service, "build.additional_contexts"), *item = NULL;
    json_t *label_files = json_object_get(service, "label_file");
    const char *name = NULL;
    size_t index = 0;
    resolve_context(scope, json_object_get(service, "build"), "context");
    json_object_foreach(contexts, name, item) resolve_context(scope, contexts, name);
    json_array_foreach(json_object_get(service, "env_file"), index, item)
        resolve_key(scope, item, "path");
    json_array_foreach(field_at(service, "develop.watch"), index, item)
        resolve_key(scope, item, "path");
    json_array_foreach(label_files, index, item)
    {
        json_array_set_new(label_files, index,
                           path_absolute(scope->source, scope->directory, json_text(item)));
    }
    json_array_foreach(json_object_get(service, "volumes"), index, item)
    {
        if (text_is(item, "type", "bind"))
            resolve_key(scope, item, "source");
    }
}

void paths_resolve_project(const struct scope *scope, json_t *model)
{
    JSON_OBJECT_FOREACH (name, item, json_object_get(model, "services"))
        paths_resolve_service(scope, item);
    JSON_OBJECT_FOREACH (name, item, json_object_get(model, "configs"))
        resolve_key(scope, item, "file");
    JSON_OBJECT_FOREACH (name, item, json_object_get(model, "secrets"))
        resolve_key(scope, item, "file");
    JSON_OBJECT_FOREACH (name, item, json_object_get(model, "volumes")) {
        if (text_is(item, "driver", "local") && text_is(item, "driver_opts.o", "bind"))
            resolve_key(scope, json_object_get(item, "driver_opts"), "device");
    }
}
