/* Completes the merged files: defaults, implied dependencies, profiles, `env_file` and
 * `label_file`. Then removes what has no effect. */
#include <errno.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/cli/compose/load/load.h"
#include "src/cli/compose/variable_origins.h"

static const char *const resource_sections[] = {"configs", "networks", "secrets", "volumes", NULL};

/* ---- Values that depend on the scope */

/* Gives each name without a value that of the variable. */
static void inherit_variables(const struct scope *scope, json_t *pairs)
{
    JSON_OBJECT_FOREACH (name, value, pairs) {
        const char *inherited = json_is_null(value) ? scope_variable(scope, name) : NULL;
        if (inherited == NULL || !source_charge(scope->source, strlen(inherited)))
            continue;
        put(pairs, name, json_string(inherited));
        origin_set(scope->source, json_object_get(pairs, name),
                   origin_for_variable(name, inherited));
        source_mark_private_pair(scope->source, name, inherited);
    }
}

/* Stores the value of the variable that a config or secret names. */
static void inherit_contents(const struct scope *scope, json_t *resources)
{
    JSON_OBJECT_FOREACH (name, resource, resources) {
        const char *value = scope_variable(scope, field_text(resource, "environment"));
        if (value == NULL || !source_charge(scope->source, strlen(value)))
            continue;
        put_default(resource, RESOURCE_VALUE, json_string(value));
        source_mark_private(scope->source, value);
    }
}

void normalize_scope(const struct scope *scope, json_t *model)
{
    JSON_OBJECT_FOREACH (name, service, json_object_get(model, "services")) {
        put_default(json_object_get(service, "build"), "context", json_string("."));
        inherit_variables(scope, json_object_get(service, "environment"));
    }
    paths_resolve_project(scope, model);
    inherit_contents(scope, json_object_get(model, "configs"));
    inherit_contents(scope, json_object_get(model, "secrets"));
}

/* ---- Services */

/* Adds a dependency on the service that is named before the first colon of `text`. */
static void imply_dependency(json_t *service, const char *text, bool restart)
{
    MEM_AUTO char *name = mem_strndup(text, strcspn(text, ":"));
    put_default(map_at(service, "depends_on"), name,
                json_pack("{s:s, s:b}", "condition", "service_started", "restart", restart));
}

static void normalize_dependencies(json_t *service)
{
    static const char *const namespaces[] = {"network_mode", "ipc", "pid", "uts", NULL};
    static const char prefix[] = "service:";
    JSON_ARRAY_FOREACH (item, json_object_get(service, "links"))
        imply_dependency(service, json_text(item), true);
    for (const char *const *key = namespaces; *key != NULL; key++)
        if (string_has_prefix(field_text(service, *key), prefix))
            imply_dependency(service, field_text(service, *key) + strlen(prefix), true);
    JSON_ARRAY_FOREACH (item, json_object_get(service, "volumes_from")) {
        if (!string_has_prefix(json_text(item), "container:"))
            imply_dependency(service, json_text(item), false);
    }
    JSON_OBJECT_FOREACH (name, item, json_object_get(service, "depends_on"))
        put_default(item, "required", json_true());
}

static void normalize_build(const struct scope *scope, json_t *build)
{
    json_t *arguments = json_object_get(build, "args"), *value = NULL;
    const char *name = NULL;
    void *next = NULL;
    if (!has_key(build, "dockerfile_inline"))
        put_default(build, "dockerfile", json_string("Dockerfile"));
    inherit_variables(scope, arguments);
    json_object_foreach_safe(arguments, next, name, value)
    {
        if (json_is_null(value))
            json_object_del(arguments, name);
    }
    json_list_sort(json_object_get(build, "extra_hosts"), json_compare_texts);
}

static void normalize_device_requests(json_t *requests)
{
    JSON_ARRAY_FOREACH (request, requests)
        if (!has_key(request, "device_ids"))
            put_default(request, "count", json_integer(-1));
}

static void normalize_lists(json_t *service)
{
    json_t *servers = json_object_get(service, "dns");
    JSON_ARRAY_FOREACH (item, json_object_get(service, "ports")) {
        put_default(item, "mode", json_string("ingress"));
        put_default(item, "protocol", json_string("tcp"));
    }
    JSON_ARRAY_FOREACH (item, json_object_get(service, "secrets"))
        put_default(item, "target", json_sprintf("/run/secrets/%s", field_text(item, "source")));
    JSON_ARRAY_FOREACH (item, json_object_get(service, "volumes"))
        put(item, "target", path_simplify(field_text(item, "target")));
    JSON_ARRAY_FOREACH (item, json_object_get(service, "pre_start"))
        put_default(item, "image", json_incref(json_object_get(service, "image")));
    for (size_t i = json_array_size(servers); i > 0; i--)
        if (text_at(servers, i - 1)[0] == '\0')
            json_array_remove(servers, i - 1);
    normalize_device_requests(json_object_get(service, "gpus"));
    normalize_device_requests(field_at(service, "deploy.resources.reservations.devices"));
    json_list_sort(json_object_get(service, "extra_hosts"), json_compare_texts);
}

/* Names a file in the same way on every computer. */
static const char *portable_name(const char *file, const char *directory)
{
    const char *slash = strrchr(file, '/');
    return path_is_within(file, directory) ? file + strlen(directory)
                                           : string_or_empty(slash != NULL ? slash + 1 : NULL);
}

static void read_env_file(const struct scope *scope, const json_t *item,
                          const struct model_path *path, json_t *variables)
{
    struct compose_source *source = scope->source;
    const char *file = field_text(item, "path"), *service = path->parent->parent->key;
    const bool is_required = !json_is_false(json_object_get(item, "required"));
    const bool is_missing = access(file, F_OK) < 0 && errno == ENOENT;
    json_t *entry =
        json_pack("{s:s, s:s, s:o}", "file", portable_name(file, scope->directory), "state",
                  is_missing ? "missing" : "present", "key", json_sprintf("%s:%s", service, file));
    push(list_at(source->env_files, service), entry);
    (void)source_find_input(source, file);
    if (is_missing && is_required && source->awaits_stored)
        source_defer(source, field_text(entry, "key"), true, path,
                     "%s does not exist, and the cluster has no values from it", file);
    else if (is_required || !is_missing)
        dotenv_read(scope, file, has_key(item, "format"), path, variables);
    JSON_OBJECT_FOREACH (name, value, variables) {
        if (origin_of(source, value) == NULL)
            origin_set(source, value, json_object());
        put_default(origin_of(source, value), "file", json_incref(json_object_get(entry, "file")));
    }
}

static void read_env_files(const struct scope *outer, json_t *service,
                           const struct model_path *path)
{
    json_t *files = json_object_get(service, "env_file"), *item = NULL;
    const char *name = NULL;
    if (files == NULL || !source_charge_json(outer->source, outer->variables))
        return;
    /* The files can also refer to the service's `environment`. */
    struct scope scope = {.source = outer->source,
                          .directory = outer->directory,
                          .variables = json_copy(outer->variables)};
    json_t *environment = map_at(service, "environment"), *variables = json_object();
    json_object_update_missing(scope.variables, environment);
    for (size_t i = 0; i < json_array_size(files); i++)
        read_env_file(&scope, json_array_get(files, i), MODEL_PATH_INDEX(path, i), variables);
    json_object_foreach(variables, name, item)
        source_mark_private_pair(scope.source, name, json_text(item));
    json_object_update_missing(environment, variables);
    json_object_del(service, "env_file");
    json_decref(variables);
    json_decref(scope.variables);
}

static void read_label_files(struct compose_source *source, json_t *service,
                             const struct model_path *path)
{
    const struct scope scope = {.source = source, .is_isolated = true};
    json_t *files = json_object_get(service, "label_file"), *labels = json_object();
    for (size_t i = 0; i < json_array_size(files); i++)
        dotenv_read(&scope, text_at(files, i), false, MODEL_PATH_INDEX(path, i), labels);
    json_object_update_missing(map_at(service, "labels"), labels);
    json_decref(labels);
}

static void normalize_service(const struct scope *scope, json_t *model, json_t *service,
                              const struct model_path *path)
{
    if (text_is(service, "pull_policy", "if_not_present"))
        put(service, "pull_policy", json_string("missing"));
    if (!has_key(service, "network_mode") && !has_key(service, "provider") &&
        json_object_size(json_object_get(service, "networks")) == 0)
        put(service, "networks", json_pack("{s:n}", "default"));
    if (field_at(service, "networks.default") != NULL)
        (void)map_at(map_at(model, "networks"), "default");
    put_default(json_object_get(service, "deploy"), "replicas",
                json_incref(json_object_get(service, "scale")));
    normalize_build(scope, json_object_get(service, "build"));
    normalize_dependencies(service);
    normalize_lists(service);
    read_env_files(scope, service, MODEL_PATH_KEY(path, "env_file"));
    read_label_files(scope->source, service, MODEL_PATH_KEY(path, "label_file"));
}

static bool is_active(const json_t *service, const json_t *profiles)
{
    const json_t *own = json_object_get(service, "profiles");
    for (size_t i = 0; i < json_array_size(profiles); i++)
        if (json_list_has(own, text_at(profiles, i)))
            return true;
    return json_array_size(own) == 0 || json_list_has(profiles, "*");
}

/* ---- Resources */

static void normalize_resources(struct compose_source *source, json_t *model, const char *section)
{
    json_t *resources = json_object_get(model, section), *resource = NULL;
    const char *key = NULL;
    json_object_foreach(resources, key, resource)
    {
        resource = map_at(resources, key);
        json_t *old_name = field_at(resource, "external.name");
        if (old_name != NULL &&
            !json_equal(put_default(resource, "name", json_incref(old_name)), old_name))
            source_error(source, SECTION_PATH(section, key),
                         "`name` and `external.name` differ; use only `name`");
        if (json_is_object(json_object_get(resource, "external")))
            put(resource, "external", json_true());
        put_default(resource, "name",
                    field_true(resource, "external")
                        ? json_string(key)
                        : json_sprintf("%s_%s", source->project_name, key));
    }
}

/* Copies the resources that a service's list or map refers to into `used`. */
static void keep_referenced(json_t *resources, json_t *references, json_t *used)
{
    const char *name = NULL;
    json_t *item = NULL;
    size_t index = 0;
    json_object_foreach(references, name, item)
        put(used, name, json_incref(json_object_get(resources, name)));
    json_array_foreach(references, index, item)
    {
        name = field_text(item, "source");
        if (!has_key(item, "type") || text_is(item, "type", "volume"))
            put(used, name, json_incref(json_object_get(resources, name)));
    }
}

static void remove_unused(json_t *model, const char *section)
{
    json_t *resources = json_object_get(model, section), *used = json_object();
    JSON_OBJECT_FOREACH (name, service, json_object_get(model, "services")) {
        keep_referenced(resources, json_object_get(service, section), used);
        keep_referenced(resources, json_object_get(json_object_get(service, "build"), section),
                        used);
    }
    put(model, section, used);
    if (json_object_size(used) == 0)
        json_object_del(model, section);
}

/* ---- Empty values */

static bool is_zero(const struct spec_field *field, const json_t *value)
{
    if (json_is_object(value))
        return json_object_size(value) == 0 &&
               (field->type == SPEC_PAIRS || (field->flags & SPEC_NAMED));
    if (json_is_array(value))
        return json_array_size(value) == 0;
    if (json_is_string(value))
        return string_equal(json_text(value), field->type == SPEC_BYTES      ? "0"
                                              : field->type == SPEC_DURATION ? "0s"
                                                                             : "");
    return !json_is_true(value) && json_number_value(value) == 0;
}

static bool omit_zero(void *context, const struct spec_field *field, json_t *object,
                      const struct model_path *path)
{
    const json_t *value = json_object_get(object, field->name);
    if (field->flags & SPEC_ALWAYS)
        put_default(object, field->name, field->type == SPEC_MAP ? json_object() : json_null());
    else if (field->flags & SPEC_OPT_OUT ? json_is_true(value)
                                         : !(field->flags & SPEC_ZERO) && is_zero(field, value))
        json_object_del(object, field->name);
    return true;
}

void normalize_project(const struct scope *scope, const json_t *profiles, json_t *model)
{
    struct compose_source *source = scope->source;
    json_t *services = json_object_get(model, "services"), *service = NULL;
    json_t *disabled = source->inactive_services = source_keep(source, json_object());
    const char *name = NULL;
    void *next = NULL;
    put(model, "name", json_string(source->project_name));
    json_object_foreach_safe(services, next, name, service)
    {
        if (is_active(service, profiles)) {
            normalize_service(scope, model, service, SERVICE_PATH(name));
            continue;
        }
        source_detail(source, MODEL_PATH_KEY(SERVICE_PATH(name), "profiles"),
                      "skipped; use --profile to include the service");
        put(disabled, name, json_incref(service));
        json_object_del(services, name);
    }
    for (const char *const *section = resource_sections; *section != NULL; section++)
        normalize_resources(source, model, *section);
    spec_walk(spec_project, model, MODEL_PATH_ROOT, omit_zero, NULL);
    check_consistency(source, model, disabled);
    for (const char *const *section = resource_sections; *section != NULL; section++)
        remove_unused(model, *section);
    remove_unused(model, "models");
}
