#include "compose/project.h"

#include <ctype.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "convert/convert.h"
#include "load/load.h"

/* A project name is a valid label value, unless it is long or ends with "-" or "_". */
static const char *label_for(struct compose_source *source, const char *name)
{
    char label[NAME_BYTES_MAX];
    if (strlen(name) < NAME_BYTES_MAX && isalnum((unsigned char)name[strlen(name) - 1]))
        return name;
    convert_name(label, "%s0", name);
    return json_text(source_keep(source, json_string(label)));
}

struct compose_project *compose_project_load(const struct compose_options *options)
{
    struct compose_project *project = MEM_NEW(struct compose_project);
    project->source = source_new(options);
    discover_project(project, options);
    if (project->source->errors_count > 0) {
        /* An unset variable often causes the error. */
        compose_project_print_notes(project, true);
        compose_project_free(project);
        return NULL;
    }
    project->label = label_for(project->source, project->name);
    return project;
}

void compose_project_free(struct compose_project *project)
{
    if (project == NULL)
        return;
    for (size_t i = 0; i < project->services_count; i++) {
        mem_free(project->services[i].build);
        mem_free(project->services[i].dependencies);
        mem_free(project->services[i].endpoints);
    }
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
        if (strcmp(key, RESOURCE_VALUE) != 0)
            put(copy, key, escape_model(item));
    }
    JSON_ARRAY_FOREACH (item, value)
        push(copy, escape_model(item));
    return copy != NULL ? copy : json_incref(value);
}

void compose_project_print_model(const struct compose_project *project, FILE *out)
{
    json_auto_t *escaped = escape_model(project->model);
    (void)json_dumpf(escaped, out, JSON_INDENT(2) | JSON_SORT_KEYS | JSON_REAL_PRECISION(15));
    (void)fputc('\n', out);
}

int compose_project_convert(struct compose_project *project)
{
    convert_project(project);
    return project->source->errors_count == 0 ? 0 : -1;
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
        json_t *containers = field_at(other->workload, "spec.template.spec.containers");
        if (compose_service_runs_image_of(other, service))
            put(json_array_get(containers, 0), "image", json_string(reference));
    }
}
