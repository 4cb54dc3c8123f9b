#include "compose/project.h"

#include <ctype.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "compose/naming.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

/* A project name is a valid label value, unless it is long or ends with "-" or "_". */
static const char *label_for(struct compose_source *source, const char *name)
{
    char label[NAME_BYTES_MAX];
    if (strlen(name) < NAME_BYTES_MAX && isalnum((unsigned char)name[strlen(name) - 1]))
        return name;
    convert_name(label, "%s0", name);
    return json_text(source_keep(source, json_string(label)));
}

static int load_or_find(const struct compose_options *options, bool is_optional,
                        struct compose_project **ret_project)
{
    struct compose_project *project = MEM_NEW(struct compose_project);
    project->source = source_new(options);
    project->source->is_optional = is_optional;
    discover_project(project, options);
    const bool has_failed = project->source->errors_count > 0;
    if (has_failed && options->err != NULL) /* An unset variable often causes the error. */
        compose_project_print_notes(project, true);
    *ret_project = has_failed || project->name == NULL ? NULL : project;
    if (*ret_project != NULL)
        project->label = label_for(project->source, project->name);
    else
        compose_project_free(project);
    return has_failed ? -1 : 0;
}

struct compose_project *compose_project_load(const struct compose_options *options)
{
    struct compose_project *project = NULL;
    (void)load_or_find(options, false, &project);
    return project;
}

int compose_project_find(const struct compose_options *options,
                         struct compose_project **ret_project)
{
    return load_or_find(options, true, ret_project);
}

static void find_build_inputs(struct compose_source *source, const json_t *build)
{
    const char *context = field_text(build, "context"), *name = field_text(build, "dockerfile");
    if (context[0] != '/')
        return;
    json_auto_t *dockerfile = path_absolute(source, context, name[0] != '\0' ? name : "Dockerfile"),
                *own_rules = json_sprintf("%s.dockerignore", json_text(dockerfile)),
                *rules = path_absolute(source, context, ".dockerignore");
    (void)source_find_input(source, json_text(dockerfile));
    (void)source_find_input(source, json_text(own_rules));
    (void)source_find_input(source, json_text(rules));
}

json_t *compose_project_inputs(const char *directory, const char *file,
                               const char *(*environment)(const char *name))
{
    const struct compose_options options = {
        .files = {.items = &file, .count = file != NULL},
        .profiles = {.items = (const char *[]){"*"}, .count = 1},
        .environment = environment};
    json_auto_t *valid = json_string(directory);
    if (valid == NULL) /* No command can load a project there. */
        return json_object();
    struct compose_project *project = MEM_NEW(struct compose_project);
    json_auto_t *simple = path_simplify(directory);
    project->source = source_new(&options);
    project->source->working_directory = mem_strdup(json_text(simple));
    discover_project(project, &options);
    JSON_OBJECT_FOREACH (name, service, json_object_get(project->model, "services"))
        find_build_inputs(project->source, json_object_get(service, "build"));
    json_t *inputs = json_incref(project->source->inputs);
    compose_project_free(project);
    return inputs;
}

static void clear_services(struct compose_project *project)
{
    for (size_t i = 0; i < project->services_count; i++) {
        mem_free(project->services[i].build);
        mem_free(project->services[i].dependencies);
        mem_free(project->services[i].endpoints);
    }
    project->services_count = 0;
}

void compose_project_free(struct compose_project *project)
{
    if (project == NULL)
        return;
    clear_services(project);
    mem_free(project->services);
    json_decref(project->objects);
    json_decref(project->model);
    source_free(project->source);
    mem_free(project);
}

/* Returns a copy in which each "$" is doubled, without the values of secrets. */
static json_t *escape_model(json_t *value)
{
    if (json_is_string(value)) {
        buf_auto_t text = BUF_INIT;
        for (const char *c = json_text(value); *c != '\0'; c++)
            buf_append(&text, *c == '$' ? "$$" : c, *c == '$' ? 2 : 1);
        return json_string(buf_text(&text));
    }
    json_t *copy = json_is_object(value)  ? json_object()
                   : json_is_array(value) ? json_array()
                                          : NULL;
    JSON_OBJECT_FOREACH (key, item, value) {
        if (!string_equal(key, RESOURCE_VALUE))
            put(copy, key, escape_model(item));
    }
    JSON_ARRAY_FOREACH (item, value)
        push(copy, escape_model(item));
    return copy != NULL ? copy : json_incref(value);
}

json_t *compose_project_public_model(const struct compose_project *project)
{
    return escape_model(project->model);
}

void compose_project_print_model(const struct compose_project *project, FILE *out)
{
    json_auto_t *escaped = escape_model(project->model);
    (void)json_dumpf(escaped, out, JSON_INDENT(2) | JSON_SORT_KEYS | JSON_REAL_PRECISION(15));
    fputc('\n', out);
}

static bool has_service_named(json_t *services, const char *workload_name)
{
    char name[NAME_BYTES_MAX];
    JSON_OBJECT_FOREACH (key, service, services) {
        convert_name(name, "%s", key);
        if (string_equal(name, workload_name))
            return true;
    }
    return false;
}

bool compose_project_has_workload(const struct compose_project *project, const char *name)
{
    return has_service_named(json_object_get(project->model, "services"), name) ||
           has_service_named(project->source->inactive_services, name);
}

static const char *find_service_key(json_t *services, const char *name)
{
    if (has_key(services, name))
        return name;
    JSON_OBJECT_FOREACH (key, service, services)
        if (name[0] != '\0' && text_is(service, "container_name", name))
            return key;
    return NULL;
}

json_t *compose_project_workload_name(const struct compose_project *project, const char *name)
{
    char workload[NAME_BYTES_MAX];
    const char *key = find_service_key(json_object_get(project->model, "services"), name);
    if (key == NULL && (key = find_service_key(project->source->inactive_services, name)) == NULL)
        return NULL;
    convert_name(workload, "%s", key);
    return json_string(workload);
}

json_t *compose_project_split_command(struct compose_project *project, const char *text)
{
    return expand_command(project->source, text, MODEL_PATH_KEY(MODEL_PATH_ROOT, "entrypoint"));
}

int compose_project_convert(struct compose_project *project)
{
    project->source->loaded_size_bytes = project->source->size_bytes;
    convert_project(project, NULL);
    return project->source->errors_count == 0 ? 0 : -1;
}

static json_t *container_in(const json_t *workload)
{
    return json_array_get(json_object_get(compose_pod_spec(workload), "containers"), 0);
}

static int convert_again(struct compose_project *project, const json_t *image_volumes)
{
    json_t *earlier = project->objects;
    clear_services(project);
    project->source->size_bytes = project->source->loaded_size_bytes;
    convert_project(project, image_volumes);
    json_decref(earlier);
    return project->source->errors_count == 0 ? 0 : -1;
}

int compose_project_add_image_volumes(struct compose_project *project, const json_t *volumes)
{
    json_auto_t *images = json_array();
    for (size_t i = 0; i < project->services_count; i++)
        push(images,
             json_incref(json_object_get(container_in(project->services[i].workload), "image")));
    const int result = convert_again(project, volumes);
    for (size_t i = 0; i < project->services_count; i++)
        put(container_in(project->services[i].workload), "image",
            json_incref(json_array_get(images, i)));
    return result;
}

int compose_project_name_objects(struct compose_project *project, json_t *objects)
{
    project->source->namespace_objects = source_keep(project->source, json_incref(objects));
    return convert_again(project, NULL);
}

int compose_project_keep_storage(struct compose_project *project, json_t *deployed)
{
    project->source->deployed = source_keep(project->source, json_incref(deployed));
    binds_forget_notes(project->source);
    return compose_project_add_image_volumes(project, NULL);
}

bool compose_workload_lacks_volume(const json_t *workload, const char *path)
{
    return volumes_lack(compose_pod_spec(workload), path);
}

bool compose_service_runs_image_of(const struct compose_service *service,
                                   const struct compose_service *builder)
{
    const json_t *models = json_object_get(service->project->model, "services");
    const char *image = field_text(json_object_get(models, service->name), "image");
    return service == builder || (service->build == NULL && builder->build != NULL &&
                                  json_list_has(builder->build->tags, image));
}

void compose_service_set_image(struct compose_service *service, const char *reference)
{
    const struct compose_project *project = service->project;
    for (size_t i = 0; i < project->services_count; i++) {
        const struct compose_service *other = &project->services[i];
        if (compose_service_runs_image_of(other, service))
            put(container_in(other->workload), "image", json_string(reference));
    }
}
