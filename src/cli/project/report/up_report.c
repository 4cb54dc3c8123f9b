/* What `up`, `rollback` and `restart` say about a service. Each statement names only what the
 * command has observed. */
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/pod/compose_settings.h"
#include "src/cli/objects/convert.h"
#include "src/cli/project/up.h"

void up_print_change(const struct up *up, const struct up_service *service, const json_t *object,
                     const char *result)
{
    buf_auto_t title = BUF_INIT;
    project_print(&up->project, object, result);
    if (!project_is_setting(object) || service == NULL ||
        (service->stage != UP_SKIPPED && service->is_new))
        return;
    /* Several objects implement one setting, and some are written twice. */
    project_title(&up->project, object, &title);
    if (json_object_get(up->warnings, buf_text(&title)) == NULL)
        project_print_line(&up->project, object, "configured");
    json_object_set_new(up->warnings, buf_text(&title), json_true());
}

static bool has_health_check(const json_t *workload)
{
    const json_t *pod = compose_pod_template(workload);
    const json_t *container = json_array_get(field_at(pod, "spec.containers"), 0);
    return field_at(container, "readinessProbe") != NULL ||
           project_annotation(pod, MODEL_ANNOTATION_IMAGE_HEALTH_CHECK)[0] != '\0';
}

static const char *outcome_of(const struct up_service *service)
{
    const struct model_kind_info *kind = project_kind(service->compose->workload);
    if (kind->has_indirect_pods)
        return "scheduled; not checked until it runs";
    if (service->has_completed)
        return "completed";
    if (!service->has_run)
        return "not checked, because it has no container now";
    if (service->gives_exit_code)
        return "started";
    if (kind->runs_to_completion)
        return "running; its result is not checked";
    return has_health_check(service->compose->workload) ? "ready" : "ready (no health check)";
}

void up_print_outcome(const struct up *up, const struct up_service *service)
{
    project_print(&up->project, service->compose->workload, outcome_of(service));
}

/* Returns true if a later command finds this project from its directory alone. */
static bool is_found_by_directory(const struct up *up)
{
    struct convert_storage storage;
    const struct compose_options options =
        convert_options(up->project.cli, up->arguments, &storage);
    return !up->is_named && options.files.count + options.env_files.count == 0 &&
           options.project_name == NULL && options.project_directory == NULL;
}

void up_append_operand(const struct up *up, const struct up_service *service, struct buf *command)
{
    const json_t *workload = service->compose->workload;
    const bool is_found = is_found_by_directory(up);
    if (is_found)
        buf_append_text(command, service->compose->name);
    else
        buf_printf(command, "%s/%s", project_kind(workload)->singular, project_name(workload));
    if (!is_found || cli_value(up->arguments, "namespace") != NULL)
        buf_printf(command, " -n %s", up->project.namespace_name);
}
