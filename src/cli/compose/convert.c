#include <string.h>

#include "base/assert.h"
#include "compose/project.h"
#include "convert.h"

json_t *convert_object(const struct conversion *conversion, const char *api_version,
                       const char *kind, const char *name, const char *app, json_t *body)
{
    json_t *labels = json_pack("{s:s, s:s}", "app.kubernetes.io/part-of", conversion->project,
                               COMPOSE_LABEL_PROJECT, conversion->project);
    if (app != NULL)
        (void)json_object_set_new(labels, "app", json_string(app));
    json_t *object = json_pack("{s:s, s:s, s:{s:s, s:o}}", "apiVersion", api_version, "kind", kind,
                               "metadata", "name", name, "labels", labels);
    ASSERT(object != NULL);
    (void)json_object_update(object, body);
    json_decref(body);
    return object;
}

json_t *convert_section(const struct conversion *conversion, const char *section, const char *name)
{
    return json_object_get(json_object_get(conversion->file, section), name);
}

static bool is_wanted(const struct conversion *conversion, json_t *service)
{
    json_t *profiles = json_object_get(service, "profiles");
    for (size_t i = 0; i < json_array_size(profiles); i++)
        for (size_t j = 0; j < conversion->options->profiles_count; j++) {
            const char *profile = json_string_value(json_array_get(profiles, i));
            if (profile != NULL && strcmp(profile, conversion->options->profiles[j]) == 0)
                return true;
        }
    return json_array_size(profiles) == 0;
}

static void convert_services(struct conversion *conversion)
{
    json_t *services = json_object_get(conversion->file, "services");
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "services");
    const char *name = NULL;
    json_t *service = NULL;
    if (!json_is_object(services) || json_object_size(services) == 0) {
        convert_error(conversion, json_is_object(services) ? path : MODEL_PATH_ROOT,
                      "a Compose file must have a `services:` map with at least one service");
        return;
    }
    json_object_foreach(services, name, service)
    {
        const struct model_path *at = MODEL_PATH_KEY(path, name);
        if (is_wanted(conversion, service))
            service_convert(conversion, name, service, at);
        else
            convert_note(conversion, MODEL_PATH_KEY(at, "profiles"),
                         "skipped; use --profile to include services that have a profile");
    }
}

static void check_sections(struct conversion *conversion)
{
    static const struct convert_field sections[] = {
        {.name = "name"},
        {.name = "version"},
        {.name = "services"},
        {.name = "volumes"},
        {.name = "configs"},
        {.name = "secrets"},
        {.name = "networks"},
        {.name = "include",
         .note = "run `docker compose config` to merge the files, then convert the result"},
        {.name = "models", .note = "run the model server as a service with its own image"},
        {.name = NULL},
    };
    struct service none = {.conversion = conversion};
    convert_fields(&none, conversion->file, MODEL_PATH_ROOT, sections);
}

static void convert_all(struct conversion *conversion)
{
    conversion->file = variables_expand(conversion, conversion->document->json, MODEL_PATH_ROOT);
    const char *name = json_string_value(json_object_get(conversion->file, "name"));
    if (name != NULL && name[0] != '\0')
        conversion->project = name;
    check_sections(conversion);
    if (json_is_object(conversion->file))
        convert_services(conversion);
}

int composefile_convert(const void *text, size_t size_bytes,
                        const struct composefile_options *options, const struct composefile_io *io,
                        json_t **ret_objects)
{
    struct model_documents documents;
    struct error error = ERROR_INIT;
    struct model_position nowhere = {0, 0};
    if (model_documents_parse(text, size_bytes, &MODEL_LIMITS_DEFAULT, &documents, &error) < 0) {
        io->report(io->context, false, nowhere, "", error.message);
        return -1;
    }
    if (documents.count != 1) {
        io->report(io->context, false, nowhere, "",
                   "a Compose file must contain exactly one document");
        model_documents_fini(&documents);
        return -1;
    }
    struct conversion conversion = {.options = options,
                                    .io = io,
                                    .documents = &documents,
                                    .document = &documents.items[0],
                                    .project = options->project,
                                    .data = json_array(),
                                    .workloads = json_array(),
                                    .claims = json_object()};
    convert_all(&conversion);
    (void)json_array_extend(conversion.data, conversion.workloads);
    *ret_objects = conversion.errors_count == 0 ? json_incref(conversion.data) : NULL;
    json_decref(conversion.data);
    json_decref(conversion.workloads);
    json_decref(conversion.claims);
    if (options->ret_model != NULL)
        *options->ret_model = json_incref(conversion.file);
    json_decref(conversion.file);
    model_documents_fini(&documents);
    return conversion.errors_count == 0 ? 0 : -1;
}
