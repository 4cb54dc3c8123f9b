/* Reads Compose files and combines them: tags, interpolation, `include`, `extends` and overrides.
 */
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/yaml_modern.h"
#include "src/cli/compose/load/load.h"
#include "src/cli/compose/variable_origins.h"

#define NESTING_MAX 32 /* Of `include` and of `extends`. */

/* One document of a file, as it is being loaded. */
struct layer {
    const struct scope *scope;
    const struct source_file *file;
    const struct model_document *document;
    json_t *written; /* After interpolation, but otherwise as written. */
    json_t *resets;  /* A tree of maps whose true leaves mark the !reset and !override values. */
    json_t *model;   /* The canonical form. NULL for a file that is only extended. */
};

/* The chain of files that include each other, or of services that extend each other. */
struct ancestor {
    const struct ancestor *parent;
    const struct source_file *file;
    const char *service; /* "" for a file. */
};

/* Makes messages refer to this layer. NULL makes them search all files. */
static void enter(struct compose_source *source, const struct layer *layer)
{
    source->file = layer != NULL ? layer->file : NULL;
    source->document = layer != NULL ? layer->document : NULL;
}

static bool may_descend(struct compose_source *source, const struct ancestor *link,
                        const struct model_path *path)
{
    size_t depth = 0;
    for (const struct ancestor *at = link->parent; at != NULL; at = at->parent) {
        if (at->file == link->file && string_equal(at->service, link->service)) {
            source_error(source, path, "circular reference to %s%s%s", link->service,
                         link->service[0] != '\0' ? " in " : "", link->file->name);
            return false;
        }
        depth++;
    }
    if (depth > NESTING_MAX)
        source_error(source, path, "nested more than %d levels deep", NESTING_MAX);
    return depth <= NESTING_MAX;
}

/* ---- Tags and interpolation */

/* Returns a copy of `value` with its variables replaced, or NULL if it is reset. Adds its tags to
 * `resets`, which is NULL within a list. */
static json_t *prepare(const struct layer *layer, json_t *value, const struct model_path *path,
                       json_t *resets)
{
    const char *tag = model_documents_tag(&layer->file->documents, layer->document, path);
    const char *name = NULL;
    json_t *item = NULL;
    size_t index = 0;
    if (tag != NULL)
        put(resets, path->key, json_true());
    if (tag != NULL && string_equal(tag, "!reset"))
        return NULL;
    if (json_is_string(value) && strchr(json_text(value), '$') != NULL)
        return scope_interpolate(layer->scope, NULL, json_text(value), path);
    if (!json_is_object(value) && !json_is_array(value))
        return json_incref(value);
    json_t *copy = json_is_object(value) ? json_object() : json_array();
    json_t *inner = path->parent == NULL ? resets : map_at(resets, path->key);
    json_object_foreach(value, name, item)
        put(copy, name, prepare(layer, item, MODEL_PATH_KEY(path, name), inner));
    json_array_foreach(value, index, item)
        push(copy, prepare(layer, item, MODEL_PATH_INDEX(path, index), NULL));
    return copy;
}

static void apply_resets(json_t *resets, json_t *target)
{
    JSON_OBJECT_FOREACH (name, inner, resets) {
        if (json_is_true(inner))
            json_object_del(target, name);
        else
            apply_resets(inner, json_object_get(target, name));
    }
}

static struct layer layer_open(const struct scope *scope, const struct source_file *file,
                               size_t index)
{
    struct layer layer = {.scope = scope,
                          .file = file,
                          .document = &file->documents.items[index],
                          .resets = json_object()};
    enter(scope->source, &layer);
    if (source_charge_json(scope->source, layer.document->json))
        layer.written = prepare(&layer, layer.document->json, MODEL_PATH_ROOT, layer.resets);
    return layer;
}

static void layer_close(struct layer *layer)
{
    json_decref(layer->written);
    json_decref(layer->resets);
    json_decref(layer->model);
}

static json_t *service_in(const json_t *project, const char *name)
{
    return json_object_get(json_object_get(project, "services"), name);
}

/* ---- extends */

static const struct spec_field *service_fields(void)
{
    return spec_find(spec_project, "services")->fields;
}

/* Copies the maps and lists, and keeps the origins of all values. */
static json_t *copy_model(struct compose_source *source, json_t *value)
{
    if (!json_is_object(value) && !json_is_array(value))
        return json_incref(value);
    json_t *copy = json_is_object(value) ? json_object() : json_array();
    JSON_OBJECT_FOREACH (key, item, value)
        put(copy, key, copy_model(source, item));
    JSON_ARRAY_FOREACH (item, value)
        push(copy, copy_model(source, item));
    origin_inherit(source, value, 0, copy);
    return copy;
}

static json_t *extended_service(const struct layer *layer, const char *name,
                                const struct ancestor *parent, const struct model_path *from);

/* Returns the service of another file that `extends` refers to, with absolute paths. */
static json_t *foreign_service(const struct layer *layer, const json_t *extends,
                               const struct ancestor *parent, const struct model_path *from)
{
    struct compose_source *source = layer->scope->source;
    json_auto_t *name = path_absolute(source, layer->scope->directory, field_text(extends, "file"));
    json_t *directory = path_parent(json_text(name)), *service = NULL;
    const struct source_file *file = source_parse(source, json_text(name), from);
    struct scope scope = *layer->scope;
    scope.directory = json_text(directory);
    if (file != NULL && file->documents.count == 0) {
        source_error(source, from, "%s is empty", file->name);
    } else if (file != NULL) {
        struct layer other = layer_open(&scope, file, file->documents.count - 1);
        enter(source, layer);
        service = extended_service(&other, field_text(extends, "service"), parent, from);
        paths_resolve_service(&scope, service);
        layer_close(&other);
    }
    json_decref(directory);
    return service;
}

/* Returns a new copy of a service, merged into those that it extends. `from` refers to it. */
static json_t *extended_service(const struct layer *layer, const char *name,
                                const struct ancestor *parent, const struct model_path *from)
{
    struct compose_source *source = layer->scope->source;
    const struct ancestor link = {.parent = parent, .file = layer->file, .service = name};
    const struct model_path *path = SERVICE_PATH(name), *at = MODEL_PATH_KEY(path, "extends");
    json_t *service = service_in(layer->model != NULL ? layer->model : layer->written, name);
    if (!json_is_object(service))
        return source_error(source, from, "%s has no service '%s'", layer->file->name, name);
    if (!may_descend(source, &link, from) || !source_charge_json(source, service))
        return NULL;
    enter(source, layer);
    service = layer->model != NULL ? copy_model(source, service)
                                   : canonical_map(source, service_fields(), service, path);
    json_t *extends = json_object_get(service, "extends");
    if (!json_is_object(extends))
        return service;
    json_t *base = has_key(extends, "file")
                       ? foreign_service(layer, extends, &link, at)
                       : extended_service(layer, field_text(extends, "service"), &link, at);
    if (base != NULL) {
        apply_resets(service_in(layer->resets, name), base);
        merge_maps(service_fields(), base, service);
        json_object_del(base, "extends");
    }
    json_decref(service);
    return base;
}

static void apply_extends(const struct layer *layer)
{
    json_t *services = json_object_get(layer->model, "services");
    JSON_OBJECT_FOREACH (name, service, services) {
        enter(layer->scope->source, layer);
        if (has_key(service, "extends"))
            put(services, name, extended_service(layer, name, NULL, SERVICE_PATH(name)));
    }
}

/* ---- include */

static json_t *load_project(const struct scope *scope, const json_t *names,
                            const struct ancestor *parent, const struct model_path *from);

/* Returns the variables of an included project. Those of the including one take precedence. */
static json_t *included_variables(const struct scope *outer, const char *directory,
                                  const json_t *files, const struct model_path *path)
{
    json_t *variables = json_object(), *name = path_absolute(outer->source, directory, ".env");
    if (json_array_size(files) == 0 && source_find_input(outer->source, json_text(name)))
        dotenv_read(outer, json_text(name), false, path, variables);
    json_decref(name);
    for (size_t i = 0; i < json_array_size(files); i++) {
        name = path_absolute(outer->source, outer->directory, text_at(files, i));
        dotenv_read(outer, json_text(name), false, path, variables);
        json_decref(name);
    }
    if (source_charge_json(outer->source, outer->variables))
        json_object_update(variables, outer->variables);
    return variables;
}

static json_t *load_included(const struct scope *outer, const json_t *entry,
                             const struct ancestor *parent, const struct model_path *path)
{
    json_auto_t *names = json_array();
    JSON_ARRAY_FOREACH (name, json_object_get(entry, "path"))
        push(names, path_absolute(outer->source, outer->directory, json_text(name)));
    json_auto_t *directory =
        has_key(entry, "project_directory")
            ? path_absolute(outer->source, outer->directory, field_text(entry, "project_directory"))
            : path_parent(text_at(names, 0));
    const struct scope scope = {.source = outer->source,
                                .directory = json_text(directory),
                                .variables =
                                    included_variables(outer, json_text(directory),
                                                       json_object_get(entry, "env_file"), path)};
    json_t *model = load_project(&scope, names, parent, path);
    json_decref(scope.variables);
    return model;
}

/* Adds the services and resources of included projects. The layer's own definitions override
 * them. */
static void apply_includes(struct layer *layer, const struct ancestor *link)
{
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "include");
    struct compose_source *source = layer->scope->source;
    json_auto_t *entries = json_incref(json_object_get(layer->model, "include"));
    json_object_del(layer->model, "include");
    for (size_t i = 0; i < json_array_size(entries) && source->errors_count == 0; i++) {
        enter(source, layer);
        json_auto_t *included = load_included(layer->scope, json_array_get(entries, i), link,
                                              MODEL_PATH_INDEX(path, i));
        json_t *model = json_object();
        for (const struct spec_field *field = spec_project; field->name != NULL; field++)
            if (field->flags & SPEC_NAMED)
                put(model, field->name, json_incref(json_object_get(included, field->name)));
        apply_resets(layer->resets, model);
        merge_maps(spec_project, model, layer->model);
        json_decref(layer->model);
        layer->model = model;
    }
}

/* ---- Files */

static void add_document(const struct scope *scope, const struct ancestor *link, size_t index,
                         json_t *model)
{
    struct compose_source *source = scope->source;
    struct layer layer = layer_open(scope, link->file, index);
    if (source->errors_count == 0)
        layer.model = canonical_map(source, spec_project, layer.written, MODEL_PATH_ROOT);
    if (has_key(layer.model, "version"))
        source_detail(source, MODEL_PATH_KEY(MODEL_PATH_ROOT, "version"), "ignored: %s",
                      spec_find(spec_project, "version")->note);
    apply_includes(&layer, link);
    if (source->errors_count == 0)
        apply_extends(&layer);
    enter(source, &layer);
    if (source->errors_count == 0) {
        json_object_del(layer.model, "version");
        apply_resets(layer.resets, model);
        merge_maps(spec_project, model, layer.model);
        merge_deduplicate(model);
        if (source_charge_json(source, model))
            check_merged(source, model);
    }
    layer_close(&layer);
}

static json_t *load_project(const struct scope *scope, const json_t *names,
                            const struct ancestor *parent, const struct model_path *from)
{
    struct compose_source *source = scope->source;
    json_t *model = json_object();
    for (size_t i = 0; i < json_array_size(names) && source->errors_count == 0; i++) {
        const struct ancestor link = {
            .parent = parent, .file = source_parse(source, text_at(names, i), from), .service = ""};
        if (link.file == NULL || !may_descend(source, &link, from))
            break;
        for (size_t j = 0; j < link.file->documents.count && source->errors_count == 0; j++)
            add_document(scope, &link, j, model);
        enter(source, NULL);
    }
    if (source->errors_count == 0)
        normalize_scope(scope, model);
    return model;
}

json_t *load_files(const struct scope *scope, const json_t *names)
{
    return load_project(scope, names, NULL, MODEL_PATH_ROOT);
}
