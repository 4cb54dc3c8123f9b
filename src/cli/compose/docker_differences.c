/* A note is about a field that Shoal cannot honor. These differences are about fields that work,
 * but with another outcome than in Docker. tests/compat/compose accepts such an outcome only if
 * `shoal up` has mentioned it. */
#include "compose/docker_differences.h"

#include "base/array.h"
#include "base/json_foreach.h"
#include "src/cli/compose/load/load.h"

#define LISTED_SERVICES_MAX 4

static const json_t *model_of(const struct compose_service *service)
{
    return json_object_get(json_object_get(service->project->model, "services"), service->name);
}

static bool is_job(const struct compose_service *service)
{
    return text_is(service->workload, "kind", "Job");
}

static bool has_default_restart(const struct compose_service *service)
{
    return text_is(service->workload, "kind", "Deployment") &&
           !has_key(model_of(service), "restart") &&
           field_at(model_of(service), "deploy.restart_policy") == NULL;
}

static bool has_health_check(const struct compose_service *service)
{
    const json_t *check = json_object_get(model_of(service), "healthcheck");
    return !is_job(service) && check != NULL && !json_is_true(json_object_get(check, "disable")) &&
           !string_equal(text_at(json_object_get(check, "test"), 0), "NONE");
}

static bool has_anonymous_volume(const struct compose_service *service)
{
    JSON_ARRAY_FOREACH (entry, json_object_get(model_of(service), "volumes"))
        if (text_is(entry, "type", "volume") && !has_key(entry, "source"))
            return true;
    return json_array_size(service->anonymous_claims) > 0;
}

static bool is_copied(const struct compose_project *project, const json_t *entry)
{
    const char *path = field_text(entry, "source");
    const json_t *is_on_node = field_at(entry, "x-shoal.node");
    if (is_on_node != NULL)
        return json_is_false(is_on_node);
    return has_key(project->source->local_paths, path) || path_is_within(path, project->directory);
}

static bool mounts_project_files(const struct compose_service *service, bool must_write)
{
    JSON_ARRAY_FOREACH (entry, json_object_get(model_of(service), "volumes"))
        if (text_is(entry, "type", "bind") && is_copied(service->project, entry) &&
            !(must_write && json_is_true(json_object_get(entry, "read_only"))))
            return true;
    return false;
}

static bool reads_project_files(const struct compose_service *service)
{
    return mounts_project_files(service, false);
}

static bool writes_project_files(const struct compose_service *service)
{
    return mounts_project_files(service, true);
}

static const struct difference {
    const char *name, *summary;
    bool (*affects)(const struct compose_service *service);
} differences[] = {
    {"default-restart", "is restarted after a failure", has_default_restart},
    {"jobs-once", "runs again only if it has changed or failed", is_job},
    {"unhealthy", "gets no connections while it is unhealthy", has_health_check},
    {"anonymous-volumes", "keeps its anonymous volumes after `down`", has_anonymous_volume},
    {"bind-copies", "gets local changes at `up`, `restart` and `run`", reads_project_files},
    {"bind-writes", "keeps what it writes in the cluster", writes_project_files},
};

static void describe(const struct compose_project *project, const struct difference *difference,
                     struct buf *lines)
{
    size_t count = 0;
    for (size_t i = 0; i < project->services_count; i++) {
        if (!difference->affects(&project->services[i]) || ++count > LISTED_SERVICES_MAX)
            continue;
        if (count == 1)
            buf_printf(lines, "  %s: a service %s (", difference->name, difference->summary);
        buf_printf(lines, "%s%s", count == 1 ? "" : ", ", project->services[i].name);
    }
    if (count > LISTED_SERVICES_MAX)
        buf_printf(lines, " and %zu more", count - LISTED_SERVICES_MAX);
    if (count > 0)
        buf_append_text(lines, ")\n");
}

void compose_differences_print(const struct compose_project *project)
{
    buf_auto_t lines = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(differences); i++)
        describe(project, &differences[i], &lines);
    if (lines.size_bytes > 0)
        fprintf(project->source->err,
                "Unlike in Docker Compose (docs/reference/compose-differences.md):\n%s",
                buf_text(&lines));
}
