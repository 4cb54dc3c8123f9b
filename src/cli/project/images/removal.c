#include "src/cli/project/images/removal.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/images/images.h"
#include "src/cli/output/output.h"
#include "src/cli/project/up.h"

/* Returns true if `image`, as a pod has it, can mean the name "REPOSITORY:TAG". */
static bool refers_to(const char *image, const char *name)
{
    const size_t length = strcspn(name, ":");
    static const char *const prefixes[] = {"localhost/", "docker.io/", "library/"};
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++)
        if (string_has_prefix(image, prefixes[i]))
            image += strlen(prefixes[i]);
    return strcspn(image, ":@") == length && strncmp(image, name, length) == 0;
}

static bool uses_image(const json_t *pod_spec, const char *name)
{
    static const char *const lists[] = {"containers", "initContainers", "volumes"};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        JSON_ARRAY_FOREACH (item, json_object_get(pod_spec, lists[i]))
            if (refers_to(field_text(item, "image"), name) ||
                refers_to(field_text(item, "image.reference"), name))
                return true;
    return false;
}

/* Adds the kinds that can use an image, but that no project has. */
static int add_other_kinds(const struct project *project, json_t *neighbors, struct error *error)
{
    static const enum model_kind kinds[] = {MODEL_KIND_STATEFULSET, MODEL_KIND_POD};
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        json_auto_t *items = NULL;
        if (resource_list(project->client, model_kind_info(kinds[i]), project->namespace_name,
                          &items, error) < 0)
            return -1;
        json_array_extend(neighbors, items);
    }
    return 0;
}

static const json_t *find_other_user(const struct project *project, const json_t *neighbors,
                                     const char *name)
{
    JSON_ARRAY_FOREACH (object, neighbors)
        if (!string_equal(project_label(object, COMPOSE_LABEL_PROJECT), project->compose->label) &&
            uses_image(compose_pod_spec(object), name))
            return object;
    return NULL;
}

/* The list has names in their full form, such as "docker.io/library/web:latest". */
static bool is_listed(const json_t *list, const char *name)
{
    JSON_ARRAY_FOREACH (image, field_at(list, "items")) {
        MEM_AUTO char *references = mem_strdup(field_text(image, "references"));
        for (char *rest = references; rest != NULL;) {
            const char *listed = strsep(&rest, " ");
            if (string_has_prefix(listed, "docker.io/library/"))
                listed += strlen("docker.io/library/");
            if (string_equal(listed, name))
                return true;
        }
    }
    return false;
}

/* Returns 1 if the name was removed, or would have been in a dry run. */
static int remove_name(const struct project *project, const struct images_scope *scope,
                       const json_t *neighbors, const char *name, struct error *error)
{
    FILE *out = project->cli->io.out;
    json_auto_t *list = NULL;
    const json_t *user = find_other_user(project, neighbors, name);
    if (images_list_scope(scope, &list, error) < 0)
        return -1;
    if (!is_listed(list, name))
        return 0;
    if (user != NULL) {
        fprintf(out, "image %s kept: %s, which is not part of the project, uses it\n", name,
                project_name(user));
        return 0;
    }
    if (!project->is_dry_run && images_remove_quietly(scope, name, error) < 0)
        return error_prefix(error, "cannot remove image %s", name);
    fprintf(out, "image %s deleted%s\n", name, project->is_dry_run ? " (dry run)" : "");
    return 1;
}

/* Returns true if the service's image was built for the whole cluster. */
static bool has_cluster_image(const json_t *deleted, const char *name)
{
    JSON_ARRAY_FOREACH (object, deleted)
        JSON_ARRAY_FOREACH (container, field_at(compose_pod_template(object), "spec.containers"))
            if (string_has_prefix(field_text(container, "image"), name) &&
                up_needs_administrator(object))
                return true;
    return false;
}

static int remove_service_image(const struct project *project,
                                const struct compose_service *service, const json_t *neighbors,
                                const json_t *deleted, struct error *error)
{
    struct images_scope scope = {project->cli, project->client, project->namespace_name};
    const json_t *model =
        json_object_get(json_object_get(project->compose->model, "services"), service->name);
    json_auto_t *cluster_image = up_cluster_image(project, service);
    if (has_cluster_image(deleted, json_text(cluster_image))) {
        scope.namespace_name = NULL;
        return remove_name(project, &scope, neighbors, json_text(cluster_image), error);
    }
    return json_object_get(model, "image") != NULL
               ? 0
               : remove_name(project, &scope, neighbors,
                             json_text(json_array_get(service->build->tags, 0)), error);
}

bool project_has_builds(const struct project *project)
{
    for (size_t i = 0; i < project->compose->services_count; i++)
        if (project->compose->services[i].build != NULL)
            return true;
    return false;
}

int project_remove_images(const struct project *project, json_t *neighbors, const json_t *deleted,
                          size_t *count, struct error *error)
{
    if (compose_project_name_objects(project->compose, neighbors) < 0)
        return error_set(error, ERROR_INVALID, "cannot find the names of the project's images");
    if (add_other_kinds(project, neighbors, error) < 0)
        return error_prefix(error, "cannot find out what else uses the project's images");
    for (size_t i = 0; i < project->compose->services_count; i++) {
        const struct compose_service *service = &project->compose->services[i];
        if (service->build == NULL)
            continue;
        struct error failure = ERROR_INIT;
        const int result = remove_service_image(project, service, neighbors, deleted, &failure);
        if (result < 0) /* The services and their data are gone, as the user has asked. */
            output_warning(project->cli, failure.message);
        *count += result > 0;
    }
    return 0;
}
