#include "src/cli/project/same_name_projects.h"

#include <string.h>

#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"

#define ANNOTATION_DIRECTORY "compose.shoal.dev/directory"
/* On a workload, a JSON list of the directories from which it was deployed before that. */
#define ANNOTATION_EARLIER "compose.shoal.dev/earlier-directories"
#define EARLIER_MAX        16 /* The first ones stay, because CI may use a new one for each run. */

/* Returns a new list. */
static json_t *earlier_directories(const json_t *object)
{
    json_auto_t *list = json_loads(project_annotation(object, ANNOTATION_EARLIER), 0, NULL);
    return json_is_array(list) ? json_incref(list) : json_array();
}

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
    json_auto_t *earlier = earlier_directories(object);
    if (json_list_has(earlier, project->compose->directory))
        return false;
    return directory[0] != '\0' ? !string_equal(directory, project->compose->directory)
                                : compose_is_workload(project_kind(object)) && !has_overlap;
}

static int fail_foreign(const struct project *project, const json_t *object, bool deletes_data,
                        struct error *error)
{
    const char *directory = project_annotation(object, ANNOTATION_DIRECTORY);
    return error_set(
        error, ERROR_CONFLICT,
        "nothing was changed: %s %s of project %s was deployed from %.120s%s; if that is "
        "another project, set `name` in your file or use --namespace; %s",
        project_kind(object)->owns_volume_data ? "volume" : "service", project_name(object),
        project->compose->name, directory[0] != '\0' ? directory : "other files",
        deletes_data ? "" : ", and is not in your files",
        deletes_data ? "to delete it with its data, add --remove-orphans"
                     : "otherwise update your files, or delete the service with "
                       "--remove-orphans");
}

/* A colleague's first deployment looks like that of a namesake with the same services. */
static void note_shared(const struct project *project, const json_t *object)
{
    buf_auto_t directory = BUF_INIT;
    output_plain(&directory, project_annotation(object, ANNOTATION_DIRECTORY));
    fprintf(project->cli->io.err,
            "note: this is the project %s that was deployed from %.120s; for a separate one, set "
            "`name` in your file\n",
            project->compose->name, buf_text(&directory));
}

int origin_check_objects(const struct project *project, const struct cli_arguments *arguments,
                         const json_t *objects, struct error *error)
{
    const bool deletes_data =
        arguments_accepts(arguments, "volumes") && cli_flag(arguments, "volumes", false);
    bool has_overlap = false, is_known = false;
    const json_t *shared = NULL;
    if (!project->compose->has_directory_name || is_overridden(arguments))
        return 0;
    JSON_ARRAY_FOREACH (object, objects)
        has_overlap = has_overlap || is_in_files(project, object);
    JSON_ARRAY_FOREACH (object, objects) {
        if (!is_foreign(project, object, has_overlap))
            is_known |= compose_is_workload(project_kind(object));
        else if (deletes_data ||
                 (!project_kind(object)->owns_volume_data && !is_in_files(project, object)))
            return fail_foreign(project, object, deletes_data, error);
        else if (shared == NULL)
            shared = object;
    }
    if (shared != NULL && !is_known)
        note_shared(project, shared);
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

static int write_record(const struct project *project, const json_t *object, const char *directory,
                        struct error *error)
{
    const char *last = project_annotation(object, ANNOTATION_DIRECTORY);
    json_auto_t *earlier = earlier_directories(object);
    if (compose_is_workload(project_kind(object)) && last[0] != '\0' &&
        !json_list_has(earlier, last) && json_array_size(earlier) < EARLIER_MAX)
        json_array_append_new(earlier, json_string(last));
    MEM_AUTO char *list =
        json_array_size(earlier) > 0 ? json_dump_text(earlier, JSON_COMPACT) : NULL;
    json_auto_t *patch = json_pack("{s:{s:{s:s, s:s*}}}", "metadata", "annotations",
                                   ANNOTATION_DIRECTORY, directory, ANNOTATION_EARLIER, list);
    return project_write(project, "PATCH", object, PATCH_MERGE, patch, error);
}

/* The record is not in the manifests, so that another checkout makes no new revision and runs no
 * Job again. `arguments` is NULL for a rollback, which changes no existing record. */
static void write_records(const struct project *project, const struct cli_arguments *arguments,
                          const char *directory)
{
    struct error error = ERROR_INIT;
    json_auto_t *objects = NULL;
    int result = project_list(project, &objects, &error);
    JSON_ARRAY_FOREACH (object, objects) {
        if (result == 0 &&
            (arguments != NULL ? takes_record(project, arguments, object)
                               : lacks_record(project, object)) &&
            !string_equal(project_annotation(object, ANNOTATION_DIRECTORY), directory))
            result = write_record(project, object, directory, &error);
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
