#include "src/cli/project/origin.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"

#define ANNOTATION_DIRECTORY "compose.shoal.dev/directory"

static bool is_in_files(const struct project *project, const json_t *object)
{
    return compose_is_workload(project_kind(object)) &&
           compose_project_has_workload(project->compose, compose_base_name(object));
}

static bool is_overridden(const struct cli_arguments *arguments)
{
    return arguments_accepts(arguments, "remove-orphans") &&
           cli_values_count(arguments, "remove-orphans") > 0;
}

/* An object without a record is from a backup of 0.2.0. A workload then counts as foreign only if
 * the files have none of the project's workloads. */
static bool is_foreign(const struct project *project, const json_t *object, bool has_overlap)
{
    const char *directory = project_annotation(object, ANNOTATION_DIRECTORY);
    return directory[0] != '\0' ? !string_equal(directory, project->compose->directory)
                                : compose_is_workload(project_kind(object)) && !has_overlap;
}

int origin_check_objects(const struct project *project, const struct cli_arguments *arguments,
                         const json_t *objects, struct error *error)
{
    const bool deletes_data =
        arguments_accepts(arguments, "volumes") && cli_flag(arguments, "volumes", false);
    buf_auto_t text = BUF_INIT;
    bool has_overlap = false;
    if (!project->compose->has_directory_name || is_overridden(arguments))
        return 0;
    JSON_ARRAY_FOREACH (object, objects)
        has_overlap = has_overlap || is_in_files(project, object);
    JSON_ARRAY_FOREACH (object, objects) {
        const char *directory = project_annotation(object, ANNOTATION_DIRECTORY);
        const bool is_volume = project_kind(object)->owns_volume_data;
        if (!is_foreign(project, object, has_overlap))
            continue;
        buf_clear(&text);
        buf_printf(&text, "%s %s of project %s was deployed from %.120s",
                   is_volume ? "volume" : "service", project_name(object), project->compose->name,
                   directory[0] != '\0' ? directory : "other files");
        if (deletes_data || (!is_volume && !is_in_files(project, object)))
            return error_set(error, ERROR_CONFLICT,
                             "nothing was changed: %s; if this is another project, set `name` in "
                             "its file or use --namespace; if it is the same, add --remove-orphans",
                             buf_text(&text));
    }
    if (text.size_bytes > 0) {
        buf_append_text(&text, "; if this is another project, set `name` in its file; if it is the "
                               "same, --remove-orphans ends this warning");
        output_warning(project->cli, buf_text(&text));
    }
    return 0;
}

int origin_check(const struct project *project, const struct cli_arguments *arguments,
                 struct error *error)
{
    json_auto_t *objects = NULL;
    if (project->compose->has_directory_name && project_list(project, &objects, error) < 0)
        return -1;
    return origin_check_objects(project, arguments, objects, error);
}

/* A volume keeps its first record, so that a namesake's `up` does not make it the owner. */
static bool takes_record(const struct project *project, const struct cli_arguments *arguments,
                         const json_t *object)
{
    return project_kind(object)->owns_volume_data
               ? project_annotation(object, ANNOTATION_DIRECTORY)[0] == '\0' ||
                     is_overridden(arguments)
               : is_in_files(project, object);
}

static bool lacks_record(const struct project *project, const json_t *object)
{
    const struct model_kind_info *kind = project_kind(object);
    return (compose_is_workload(kind) || kind->owns_volume_data) &&
           project_annotation(object, ANNOTATION_DIRECTORY)[0] == '\0' &&
           project_find(project->compose->objects, object) != NULL;
}

/* The record is not in the manifests, so that another checkout makes no new revision and runs no
 * Job again. `arguments` is NULL for a rollback, which changes no existing record. */
static void write_records(const struct project *project, const struct cli_arguments *arguments,
                          const char *directory)
{
    struct error error = ERROR_INIT;
    json_auto_t *objects = NULL, *patch = json_pack("{s:{s:{s:s}}}", "metadata", "annotations",
                                                    ANNOTATION_DIRECTORY, directory);
    int result = patch != NULL ? project_list(project, &objects, &error) : 0;
    JSON_ARRAY_FOREACH (object, objects) {
        if (result == 0 &&
            (arguments != NULL ? takes_record(project, arguments, object)
                               : lacks_record(project, object)) &&
            !string_equal(project_annotation(object, ANNOTATION_DIRECTORY), directory))
            result = project_write(project, "PATCH", object, PATCH_MERGE, patch, &error);
    }
    if (result < 0) {
        error_prefix(&error, "cannot record the project's directory");
        output_warning(project->cli, error.message);
    }
}

void origin_record(const struct project *project, const struct cli_arguments *arguments)
{
    if (project->compose->has_directory_name)
        write_records(project, arguments, project->compose->directory);
}

void origin_restore(const struct project *project, const json_t *before)
{
    JSON_ARRAY_FOREACH (object, before) { /* Workloads are listed before volumes. */
        const char *directory = project_annotation(object, ANNOTATION_DIRECTORY);
        if (directory[0] != '\0') {
            write_records(project, NULL, directory);
            return;
        }
    }
}
