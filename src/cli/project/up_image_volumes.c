/* Gives each VOLUME of an image a volume, as Docker does (docs/adr/0224). */
#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "src/cli/confirm.h"
#include "src/cli/images/images.h"
#include "src/cli/output/output.h"
#include "src/cli/project/up.h"

#define IMAGE_VOLUMES_MAX 32

struct inspection {
    struct up *up;
    json_t *known;  /* Maps "SCOPE IMAGE" to the VOLUMEs of the images that were read. */
    json_t *claims; /* The project's PVCs, or NULL if they were not needed yet. */
    bool trusts_namespace;
};

static const json_t *service_container(const json_t *workload)
{
    return json_array_get(field_at(compose_pod_spec(workload), "containers"), 0);
}

/* The users of a namespace can shadow its images and write its PVCs. They must not choose the
 * mounts of a privileged service, which may also inherit those of other services. */
static bool has_privileged_borrower(const struct up *up)
{
    const json_t *models = json_object_get(up->project.compose->model, "services");
    for (size_t i = 0; i < up->services_count; i++) {
        const struct compose_service *service = up->services[i].compose;
        if (field_at(json_object_get(models, service->name), "volumes_from") != NULL &&
            up_needs_administrator(service->workload))
            return true;
    }
    return false;
}

static bool is_guarded(const struct inspection *inspection, const struct up_service *service)
{
    return !inspection->trusts_namespace || up_needs_administrator(service->compose->workload);
}

/* Returns the borrowed, sorted VOLUMEs of the container's image, or NULL and sets `error`. */
static json_t *read_volumes(struct inspection *inspection, const struct up_service *service,
                            const json_t *container, bool may_pull, struct error *error)
{
    const struct project *project = &inspection->up->project;
    const bool is_cluster_wide = is_guarded(inspection, service);
    const struct images_scope scope = {project->cli, project->client,
                                       is_cluster_wide ? NULL : project->namespace_name};
    const char *image = field_text(container, "image");
    json_auto_t *config = NULL, *key = json_sprintf("%d %s", is_cluster_wide, image);
    json_t *paths = json_object_get(inspection->known, json_text(key));
    if (paths != NULL || images_get_config(&scope, image, may_pull, &config, error) < 0)
        return paths;
    paths = json_array();
    JSON_OBJECT_FOREACH (path, unused, field_at(config, "config.Volumes"))
        if (json_array_size(paths) < IMAGE_VOLUMES_MAX)
            json_array_append_new(paths, json_string(path));
    json_list_sort(paths, json_compare_texts);
    json_object_set_new(inspection->known, json_text(key), paths);
    return paths;
}

/* Appends the paths for which the service already has a PVC. */
static int recall_volumes(struct inspection *inspection, const struct up_service *service,
                          json_t *paths, struct error *error)
{
    const size_t length = strlen(service->compose->name);
    if (inspection->claims == NULL &&
        project_list_kind(&inspection->up->project, &model_kind_persistentvolumeclaim,
                          inspection->claims = json_array(), error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (claim, inspection->claims) {
        const char *mark = project_annotation(claim, COMPOSE_ANNOTATION_IMAGE_VOLUME);
        if (strncmp(mark, service->compose->name, length) == 0 && mark[length] == ':')
            json_array_append_new(paths, json_string(mark + length + 1));
    }
    json_list_sort(paths, json_compare_texts);
    return 0;
}

/* The node that responds may be unable to get an image that others can run. The service then keeps
 * the volumes that it has, and its node warns about any further VOLUME. */
static int find_volumes(struct inspection *inspection, const struct up_service *service,
                        json_t *paths, struct error *error)
{
    struct error failure = ERROR_INIT;
    const json_t *container = service_container(service->compose->workload);
    const bool is_applied = service->stage != UP_SKIPPED && !inspection->up->project.is_dry_run;
    const bool may_pull =
        is_applied && !string_equal(field_text(container, "imagePullPolicy"), "Never");
    json_t *declared = read_volumes(inspection, service, container, may_pull, &failure);
    if (declared != NULL)
        return json_array_extend(paths, declared);
    if (recall_volumes(inspection, service, paths, error) < 0)
        return -1;
    if (json_array_size(paths) == 0 || !is_guarded(inspection, service))
        return 0;
    json_array_clear(paths);
    if (!is_applied && inspection->trusts_namespace)
        return 0;
    *error = failure;
    return error_prefix(error, "nothing was changed: cannot read the VOLUMEs of service %s",
                        service->compose->name);
}

/* Warns, and returns true, if the running pod keeps a VOLUME's data in its container. An earlier
 * image that cannot be read counts as having the `new_paths`. */
static bool warn_of_loss(struct inspection *inspection, const struct up_service *service,
                         const json_t *new_paths)
{
    buf_auto_t text = BUF_INIT;
    if (service->stage == UP_SKIPPED || field_number(service->live, "spec.replicas", 0) != 1 ||
        !up_writes_data(service->compose->workload))
        return false;
    const json_t *old_paths =
        read_volumes(inspection, service, service_container(service->live), false, &ERROR_INIT);
    JSON_ARRAY_FOREACH (path, old_paths != NULL ? old_paths : new_paths) {
        if (compose_workload_lacks_volume(service->live, json_text(path)))
            buf_printf(&text, "%s%s", text.size_bytes > 0 ? ", " : "", json_text(path));
    }
    if (text.size_bytes == 0)
        return false;
    json_auto_t *message = json_sprintf(
        "service %s has no volume at %s yet, so what it has written there is lost when its pod is "
        "replaced; export that data first if you need it",
        service->compose->name, buf_text(&text));
    output_warning(inspection->up->project.cli, json_text(message));
    return true;
}

static int confirm_loss(const struct up *up, struct error *error)
{
    return up->project.is_dry_run || cli_confirm(up->project.cli, up->arguments, error) == 0
               ? 0
               : error_prefix(error, "nothing was changed");
}

static int convert_with_volumes(struct inspection *inspection, const json_t *volumes,
                                struct error *error)
{
    struct up *up = inspection->up;
    bool loses_data = false;
    if (compose_project_add_image_volumes(up->project.compose, volumes) < 0)
        return error_set(error, ERROR_INVALID,
                         "nothing was changed: the VOLUMEs of the images cannot be mounted");
    if (up_name_configs(up, error) < 0 || up_validate(up, error) < 0)
        return -1;
    for (size_t i = 0; i < up->services_count; i++)
        loses_data |= warn_of_loss(inspection, &up->services[i],
                                   json_object_get(volumes, up->services[i].compose->name));
    return loses_data ? confirm_loss(up, error) : 0;
}

int up_add_image_volumes(struct up *up, struct error *error)
{
    struct inspection inspection = {
        .up = up, .known = json_object(), .trusts_namespace = !has_privileged_borrower(up)};
    json_auto_t *volumes = json_object();
    bool is_lacking = false;
    int result = 0;
    for (size_t i = 0; i < up->services_count && result == 0; i++) {
        const struct up_service *service = &up->services[i];
        json_t *paths = json_array();
        json_object_set_new(volumes, service->compose->name, paths);
        result = find_volumes(&inspection, service, paths, error);
        JSON_ARRAY_FOREACH (path, paths)
            is_lacking |=
                compose_workload_lacks_volume(service->compose->workload, json_text(path));
    }
    if (result == 0 && is_lacking)
        result = convert_with_volumes(&inspection, volumes, error);
    json_decref(inspection.known);
    json_decref(inspection.claims);
    return result;
}

/* Warns, and returns true, if the revision has no volume at a VOLUME where the service has one. */
static bool warn_of_unmounting(struct inspection *inspection, const struct up_service *service)
{
    const json_t *workload = service->compose->workload;
    bool has_any = false;
    if (!up_writes_data(service->live))
        return false;
    JSON_ARRAY_FOREACH (path, read_volumes(inspection, service, service_container(workload),
                                           !inspection->up->project.is_dry_run, &ERROR_INIT)) {
        if (!compose_workload_lacks_volume(workload, json_text(path)) ||
            compose_workload_lacks_volume(service->live, json_text(path)))
            continue;
        json_auto_t *message =
            json_sprintf("service %s had no volume at %s in that revision, so it starts without "
                         "the data that it has there now",
                         service->compose->name, json_text(path));
        output_warning(inspection->up->project.cli, json_text(message));
        has_any = true;
    }
    return has_any;
}

int up_check_image_volumes(struct up *up, struct error *error)
{
    json_auto_t *known = json_object();
    struct inspection inspection = {.up = up, .known = known, .trusts_namespace = true};
    bool hides_data = false;
    for (size_t i = 0; i < up->services_count; i++)
        hides_data |= warn_of_unmounting(&inspection, &up->services[i]);
    return hides_data ? confirm_loss(up, error) : 0;
}
