#include "src/cli/compose/convert/convert.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/naming.h"
#include "model/kind.h"
#include "model/load.h"
#include "model/units/quantity.h"
#include "src/cli/compose/load/load.h"

/* ---- Names and values */

json_t *convert_resource(const struct conversion *conversion, const char *section, const char *key,
                         char ret_name[static NAME_BYTES_MAX])
{
    json_t *resource = json_object_get(json_object_get(conversion->project->model, section), key);
    const char *given = convert_given_name(conversion, resource, key);
    convert_name(ret_name, "%s", given != NULL ? given : key);
    return resource;
}

/* Compose labels can be any string. */
static bool is_annotation_key(const char *key)
{
    const char *slash = strchr(key, '/'), *name = slash != NULL ? slash + 1 : key;
    size_t length = strlen(name);
    for (const char *c = key; *c != '\0'; c++)
        if (!isalnum((unsigned char)*c) && strchr("._-", *c) == NULL && c != slash)
            return false;
    return length > 0 && length < NAME_BYTES_MAX && isalnum((unsigned char)key[0]) &&
           isalnum((unsigned char)name[0]) && isalnum((unsigned char)name[length - 1]);
}

void convert_labels(struct compose_source *source, json_t *labels, const struct model_path *path,
                    json_t *annotations)
{
    JSON_OBJECT_FOREACH (key, value, labels) {
        if (string_has_prefix(key, "traefik."))
            source_note(source, path, "Traefik labels are ignored; use `x-shoal.ingress`");
        else if (is_annotation_key(key))
            put(annotations, key, json_incref(value));
        else
            source_detail(source, path, "ignored: '%.80s' is not a valid annotation key", key);
    }
}

json_t *convert_quantity(const json_t *size)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    long long size_bytes = strtoll(json_text(size), NULL, 10);
    return size_bytes > 0 ? json_string(model_quantity_format_whole((uint64_t)size_bytes, text))
                          : NULL;
}

int64_t convert_seconds(const json_t *duration, int64_t otherwise_s)
{
    int64_t duration_ns = 0;
    if (!scalar_duration(json_text(duration), &duration_ns) || duration_ns == 0)
        return otherwise_s;
    return (duration_ns - 1) / 1000000000 + 1;
}

/* ---- Objects */

static const struct kind {
    const char *name, *api_version;
    bool is_data;
} kinds[] = {
    {"ConfigMap", "v1", true},
    {"CronJob", "batch/v1", false},
    {"DaemonSet", "apps/v1", false},
    {"Deployment", "apps/v1", false},
    {"HorizontalPodAutoscaler", "autoscaling/v2", false},
    {"Ingress", "networking.k8s.io/v1", false},
    {"Job", "batch/v1", false},
    {"NetworkPolicy", "networking.k8s.io/v1", true},
    {"PersistentVolumeClaim", "v1", true},
    {"Secret", "v1", true},
    {"Service", "v1", false},
};

/* Reports what `shoal apply` would reject, so that nothing is built or applied first. */
static void validate(struct compose_source *source, const json_t *object,
                     const struct model_path *path)
{
    struct model_objects objects = {.items = NULL};
    struct model_issues issues = {.items = NULL};
    size_t size_bytes = json_dumpb(object, NULL, 0, JSON_COMPACT);
    if (!source_charge(source, size_bytes))
        return;
    MEM_AUTO char *text = mem_alloc(size_bytes, 1);
    (void)json_dumpb(object, text, size_bytes, JSON_COMPACT);
    (void)model_load(text, size_bytes, NULL, NULL, &objects, &issues);
    model_issues_ratchet(&issues);
    for (size_t i = 0; i < issues.count; i++)
        if (!issues.items[i].warning)
            source_error(source, path, "%s %s: %s: %s", field_text(object, "kind"),
                         field_text(object, "metadata.name"), issues.items[i].path,
                         issues.items[i].message);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

const char *convert_origin(const struct conversion *conversion, const char *kind, const char *name)
{
    return json_string_value(json_object_get(json_object_get(conversion->origins, kind), name));
}

/* The projects "shop_", "shop-" and "shop-0" all have the label "shop-0". */
static bool has_ambiguous_label(const struct compose_project *project)
{
    const char *ending = strrchr(project->label, '-');
    return !string_equal(project->name, project->label) ||
           (ending != NULL && string_equal(ending, "-0"));
}

static json_t *metadata_of(const struct conversion *conversion, const struct manifest *manifest)
{
    const struct compose_project *project = conversion->project;
    const char *name = naming_object(conversion, manifest->kind, manifest->name);
    json_t *metadata = json_pack(
        "{s:s, s:{s:s, s:s, s:s*, s:s*}}", "name", name, "labels", "app.kubernetes.io/part-of",
        project->label, COMPOSE_LABEL_PROJECT, project->label, "app",
        manifest->app != NULL ? naming_workload(conversion, manifest->app) : NULL,
        COMPOSE_LABEL_BASE_NAME, string_equal(name, manifest->name) ? NULL : manifest->name);
    if (json_object_size(manifest->annotations) > 0)
        put(metadata, "annotations", json_incref(manifest->annotations));
    /* A Job of 0.4.0 would run again if it got another annotation. */
    if (has_ambiguous_label(project) && !model_kind_find(manifest->kind)->runs_to_completion)
        put(map_at(metadata, "annotations"), COMPOSE_ANNOTATION_PROJECT_NAME,
            json_string(project->name));
    return metadata;
}

json_t *convert_emit(struct conversion *conversion, const struct manifest *manifest,
                     const struct model_path *path)
{
    const char *earlier = convert_origin(conversion, manifest->kind, manifest->name);
    const struct kind *kind = kinds;
    while (!string_equal(kind->name, manifest->kind))
        kind++;
    if (earlier != NULL && !string_equal(earlier, manifest->origin))
        source_error(conversion->source, path,
                     "'%.200s' and '%.200s' both need the %s %s; rename one", earlier,
                     manifest->origin, kind->name, manifest->name);
    if (earlier != NULL) {
        json_decref(manifest->body);
        return NULL;
    }
    put(map_at(conversion->origins, kind->name), manifest->name, json_string(manifest->origin));
    json_t *object = json_pack("{s:s, s:s, s:o}", "apiVersion", kind->api_version, "kind",
                               kind->name, "metadata", metadata_of(conversion, manifest));
    json_object_update_new(object, manifest->body);
    validate(conversion->source, object, path);
    push(kind->is_data ? conversion->data : conversion->workloads, object);
    return object;
}

/* ---- Fields */

struct walk {
    struct compose_source *source;
    struct service *service;
};

/* Returns true for the null values and empty maps that the model has in place of some fields. */
static bool is_placeholder(const struct spec_field *field, const json_t *value)
{
    return (field->flags & SPEC_ALWAYS) && json_object_size(value) == 0 && !json_is_array(value);
}

static bool convert_field(void *context, const struct spec_field *field, json_t *object,
                          const struct model_path *path)
{
    const struct walk *walk = context;
    json_t *value = json_object_get(object, field->name);
    if (value == NULL || is_placeholder(field, value) ||
        field == spec_find(spec_project, "services"))
        return false;
    if (field->support == SPEC_WARNED)
        source_note_as(walk->source, field->note, path, "ignored: %s", field->note);
    else if (field->support == SPEC_HARMLESS)
        source_detail(walk->source, path, "ignored: %s", field->note);
    else if (field->support == SPEC_REJECTED)
        source_error(walk->source, path, "not supported: %s", field->note);
    else if (field->convert != NULL)
        field->convert(walk->service, value, path);
    return field->support == SPEC_INHERITED || field->support == SPEC_HONORED;
}

void convert_fields(struct compose_source *source, struct service *service,
                    const struct spec_field *fields, json_t *object, const struct model_path *path)
{
    spec_walk(fields, object, path, convert_field,
              &(struct walk){.source = source, .service = service});
}

void convert_project(struct compose_project *project, const json_t *image_volumes)
{
    struct compose_source *source = project->source;
    json_t *services = json_object_get(project->model, "services"), *index = NULL;
    const char *name = NULL;
    struct conversion conversion = {.project = project,
                                    .source = source,
                                    .services = services,
                                    .order = check_order(source, services),
                                    .data = json_array(),
                                    .workloads = json_array(),
                                    .origins = json_object(),
                                    .mounts = json_object(),
                                    .image_volumes = image_volumes};
    project->uploads = source_keep(source, json_object());
    naming_index(&conversion);
    binds_index(&conversion);
    if (json_object_size(services) == 0)
        source_error(source, MODEL_PATH_ROOT, "the project has no active services");
    convert_fields(source, NULL, spec_project, project->model, MODEL_PATH_ROOT);
    networks_add_names(&conversion);
    networks_add_policies(&conversion);
    if (project->services == NULL)
        project->services = MEM_NEW_ARRAY(struct compose_service, json_object_size(services) + 1);
    json_object_foreach(conversion.order, name, index)
    {
        if (source_charge(source, 0))
            service_convert(&conversion, name, &project->services[project->services_count++]);
    }
    groups_place_providers(&conversion);
    groups_annotate(&conversion);
    json_array_extend(conversion.data, conversion.workloads);
    project->objects = conversion.data;
    /* Keep `order` alive, because it owns the names of the services. */
    (void)source_keep(source, conversion.order);
    json_decref(conversion.workloads);
    json_decref(conversion.names);
    json_decref(conversion.origins);
    json_decref(conversion.mounts);
    json_decref(conversion.binds);
    json_decref(conversion.bind_settings);
}
