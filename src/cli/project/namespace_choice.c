#include "src/cli/project/namespace_choice.h"

#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"

/* With the project's label, the key of a record. Its value is a JSON list of directories. */
#define HOME_KEY_PREFIX "projects.compose.shoal.dev/"
#define ANY_DIRECTORY   "*" /* In a namespace that 0.4.0 created for a project. */
#define DIRECTORIES_MAX 16  /* The oldest is dropped, because CI may use a new one for each run. */

static json_t *home_key(const struct project *project)
{
    return json_sprintf(HOME_KEY_PREFIX "%s", project->compose->label);
}

/* Returns a new list. */
static json_t *recorded_directories(const struct project *project, const json_t *object)
{
    json_auto_t *key = home_key(project);
    json_auto_t *list = json_loads(project_annotation(object, json_text(key)), 0, NULL);
    return json_is_array(list) ? json_incref(list) : json_array();
}

/* Returns a new list with the names of the `namespaces` that have a record for this directory. A
 * project that was named on the command line has no directory. */
static json_t *find_homes(const struct project *project, const json_t *namespaces)
{
    const char *directory = project->compose->directory;
    json_t *names = json_array();
    JSON_ARRAY_FOREACH (object, namespaces) {
        json_auto_t *directories = recorded_directories(project, object);
        if (json_list_has(directories, ANY_DIRECTORY) ||
            (directory != NULL && json_list_has(directories, directory)))
            json_array_append_new(names, json_string(project_name(object)));
    }
    return names;
}

static bool has_context_namespace(const struct cli_arguments *arguments)
{
    return arguments->context_namespace != NULL &&
           !string_equal(arguments->context_namespace, MODEL_NAMESPACE_DEFAULT);
}

/* A user who may not list namespaces gets none. */
static int list_namespaces(const struct project *project, json_t **ret_items, struct error *error)
{
    if (resource_list(project->client, &model_kind_namespace, NULL, ret_items, error) < 0 &&
        error->code != ERROR_DENIED)
        return -1;
    *error = ERROR_INIT;
    return 0;
}

int home_connect(struct project *project, const struct cli_arguments *arguments,
                 struct error *error)
{
    json_auto_t *namespaces = NULL;
    buf_auto_t names = BUF_INIT;
    if (cli_connect(project->cli, arguments, &project->client, error) < 0)
        return -1;
    if (cli_value(arguments, "namespace") != NULL || has_context_namespace(arguments))
        return 0;
    if (list_namespaces(project, &namespaces, error) < 0)
        return -1;
    json_auto_t *homes = find_homes(project, namespaces);
    if (json_array_size(homes) == 0 || json_list_has(homes, MODEL_NAMESPACE_DEFAULT))
        return 0;
    json_list_join(homes, NULL, ", ", &names);
    if (json_array_size(homes) > 1)
        return error_set(
            error, ERROR_CONFLICT,
            "project %s was deployed to the namespaces %s; choose one with --namespace",
            project->compose->label, buf_text(&names));
    project->namespace_name = cli_keep(project->cli, "%s", buf_text(&names));
    return 0;
}

/* Also returns true if that is unknown. */
static bool has_objects_in_default(const struct project *project)
{
    struct project other = *project;
    json_auto_t *objects = NULL;
    other.namespace_name = MODEL_NAMESPACE_DEFAULT;
    return project_list(&other, &objects, &ERROR_INIT) < 0 || json_array_size(objects) > 0;
}

static json_t *namespace_with_record(const struct project *project, const char *name,
                                     const json_t *directories)
{
    json_auto_t *key = home_key(project);
    MEM_AUTO char *text = json_dump_text(directories, JSON_COMPACT);
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}}}", "apiVersion", "v1", "kind", "Namespace",
                     "metadata", "name", name, "annotations", json_text(key), text);
}

/* A project that is also in "default" stays at home there. Otherwise a second `shoal down` would
 * remove the next copy. */
void home_remember(const struct project *project, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_auto_t *namespaces = NULL, *directories = NULL;
    const char *name = project->namespace_name;
    if (cli_value(arguments, "namespace") == NULL || has_context_namespace(arguments) ||
        project->is_dry_run || list_namespaces(project, &namespaces, &error) < 0)
        return;
    json_auto_t *homes = find_homes(project, namespaces);
    JSON_ARRAY_FOREACH (object, namespaces)
        if (string_equal(project_name(object), name))
            directories = recorded_directories(project, object);
    if (directories == NULL || json_list_has(homes, name) ||
        (string_equal(name, MODEL_NAMESPACE_DEFAULT) ? json_array_size(homes) == 0
                                                     : has_objects_in_default(project)))
        return;
    json_array_insert_new(directories, 0, json_string(project->compose->directory));
    json_array_remove(directories, DIRECTORIES_MAX);
    json_auto_t *patch = namespace_with_record(project, name, directories);
    if (project_write(project, "PATCH", patch, PATCH_MERGE, patch, &error) < 0 &&
        error.code != ERROR_DENIED) {
        error_prefix(&error, "later commands need --namespace, because it cannot be recorded");
        output_warning(project->cli, error.message);
    }
}

int home_fail_absent(const struct project *project, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND,
                     "namespace %s has nothing of project %s; deploy it with `shoal up`, or choose "
                     "its namespace with --namespace",
                     project->namespace_name, project->compose->name);
}
