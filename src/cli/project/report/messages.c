#include "src/cli/project/report/messages.h"

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/network_names.h"
#include "src/cli/output/output.h"

/* Most waits are shorter than this, and need no explanation. */
#define WAIT_FIRST_MESSAGE_MS 3000
#define WAIT_NEXT_MESSAGE_MS  5000

/* ---- Names */

const char *project_service_name(const struct project *project, const json_t *object)
{
    const struct compose_project *compose = project->compose;
    const bool is_workload = compose_is_workload(project_kind(object));
    const char *name = is_workload ? compose_base_name(object) : project_label(object, "app");
    if (compose == NULL)
        return name;
    for (size_t i = 0; i < compose->services_count; i++) {
        const json_t *workload = compose->services[i].workload;
        if (string_equal(name, is_workload ? compose_base_name(workload) : project_name(workload)))
            return compose->services[i].name;
    }
    JSON_OBJECT_FOREACH (service, unused, json_object_get(compose->model, "services")) {
        json_auto_t *base = compose_project_workload_name(compose, service);
        if (string_equal(name, json_text(base)))
            return service;
    }
    return name;
}

/* Returns what the object decides about its service, or NULL if it is not a setting. */
static const char *setting_of(const json_t *object)
{
    static const char *const settings[MODEL_KINDS_COUNT] = {[MODEL_KIND_SERVICE] = "ports",
                                                            [MODEL_KIND_NETWORKPOLICY] = "networks",
                                                            [MODEL_KIND_HORIZONTALPODAUTOSCALER] =
                                                                "autoscaling"};
    return project_annotation(object, MODEL_ANNOTATION_NETWORK_NAMES)[0] != '\0'
               ? "networks"
               : settings[project_kind(object)->kind];
}

bool project_is_setting(const json_t *object)
{
    return setting_of(object) != NULL;
}

void project_title(const struct project *project, const json_t *object, struct buf *title)
{
    const struct model_kind_info *kind = project_kind(object);
    const json_t *rule = json_array_get(field_at(object, "spec.rules"), 0);
    const char *path = field_text(json_array_get(field_at(rule, "http.paths"), 0), "path");
    const char *service = project_service_name(project, object);
    if (compose_is_workload(kind) && project_label(object, COMPOSE_LABEL_PROJECT)[0] != '\0')
        buf_printf(title, "service %s", service);
    else if (kind->owns_volume_data)
        buf_printf(title, "volume %s", project_name(object));
    else if (rule != NULL)
        buf_printf(title, "route %s%s of service %s", field_text(rule, "host"),
                   string_equal(path, "/") ? "" : path, service);
    else if (project_is_setting(object) && service[0] != '\0')
        buf_printf(title, "%s of service %s", setting_of(object), service);
    else
        resource_title(kind, project_name(object), title);
}

int project_prefix_error(const struct project *project, const json_t *object, struct error *error)
{
    buf_auto_t title = BUF_INIT;
    project_title(project, object, &title);
    error_prefix(error, "%s", buf_text(&title));
    return -1;
}

/* ---- Results */

void project_print_line(const struct project *project, const json_t *object, const char *result)
{
    buf_auto_t line = BUF_INIT, plain = BUF_INIT;
    project_title(project, object, &line);
    buf_printf(&line, " %s%s", result, project->is_dry_run ? " (dry run)" : "");
    output_plain(&plain, buf_text(&line));
    output_progress_end(project->cli);
    cli_print(project->cli, buf_text(&plain));
    (void)fflush(project->cli->io.out);
}

void project_print(const struct project *project, const json_t *object, const char *result)
{
    if (!project_is_setting(object) && !project_kind(object)->holds_data)
        project_print_line(project, object, result);
}

void project_print_unchecked(const struct project *project, const char *what)
{
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, what);
    output_progress_end(project->cli);
    (void)fflush(project->cli->io.out);
    fprintf(project->cli->io.err, "Not checked: %s\n", buf_text(&plain));
}

/* ---- Waiting */

void project_wait_for(const struct project *project, struct project_wait *wait, const char *subject,
                      const char *reason)
{
    uint64_t now_ms = client_now_ms(project->client);
    if (wait->next_ms == 0)
        wait->next_ms = now_ms + WAIT_FIRST_MESSAGE_MS;
    if (now_ms >= wait->next_ms && !string_equal(reason, buf_text(&wait->printed))) {
        output_progress_end(project->cli);
        (void)fflush(project->cli->io.out);
        fprintf(project->cli->io.err, "Waiting: %s\n", reason);
        buf_clear(&wait->printed);
        buf_append_text(&wait->printed, reason);
        wait->next_ms = now_ms + WAIT_NEXT_MESSAGE_MS;
    }
    output_progress(project->cli, "waiting for %s", subject);
}

void project_wait_end(const struct project *project, struct project_wait *wait)
{
    output_progress_end(project->cli);
    buf_fini(&wait->printed);
}
