/* Creates the objects for `shoal run`. A server-side dry run comes first, so that no file is
 * uploaded and no object is created if the API would reject the workload. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/project/sharing/author.h"
#include "src/cli/run/old_run_cleanup.h"
#include "src/cli/run/run_internal.h"
#include "src/cli/run/suggested_commands.h"
#include "src/cli/run/workspace.h"

/* The StorageClass of workspaces. A node copies files only into volumes on its own disk, which the
 * default class may not provide. */
#define WORKSPACE_CLASS   "shoal-disk"
#define COMMAND_BYTES_MAX 1024

/* ---- Manifests */

/* Returns a new string with the operands, quoted for a shell. */
static json_t *command_of(const struct cli_arguments *arguments)
{
    buf_auto_t text = BUF_INIT;
    /* Without --image, the first operand is the image and is skipped. */
    for (size_t i = cli_value(arguments, "image") == NULL; i < cli_operands_count(arguments); i++) {
        const char *word = cli_operand(arguments, i);
        if (text.size_bytes + strlen(word) > COMMAND_BYTES_MAX)
            return json_sprintf("%s%s...", buf_text(&text), text.size_bytes > 0 ? " " : "");
        advice_add_word(&text, word);
    }
    return json_string(buf_text(&text));
}

/* Returns a new string, or NULL unless the workspace is a copy of a directory in a repository. */
static json_t *commit_of(const struct run *run)
{
    MEM_AUTO char *directory = realpath(buf_text(&run->directory), NULL);
    buf_auto_t commit = BUF_INIT;
    JSON_ARRAY_FOREACH (upload, run->uploads)
        if (field_true(upload, "isWorkspace") && directory != NULL)
            author_find_commit(directory, &commit);
    return commit.size_bytes > 0 ? json_string(buf_text(&commit)) : NULL;
}

static json_t *job_metadata(const struct run *run)
{
    const char *user = run->cli->io.environment("USER");
    return json_pack("{s:s, s:{s:s}, s:{s:s, s:o, s:o*, s:o*}}", "name", buf_text(&run->name),
                     "labels", MODEL_LABEL_RUN_JOB, "true", "annotations", "shoal.dev/gang", "true",
                     MODEL_ANNOTATION_RUN_COMMAND, command_of(run->arguments),
                     MODEL_ANNOTATION_RUN_USER, user != NULL ? json_string(user) : NULL,
                     MODEL_ANNOTATION_RUN_COMMIT, commit_of(run));
}

/* Disruptions such as preemption do not count as failures. A nonzero exit code fails the Job,
 * unless the run has retries. */
json_t *run_job_of(struct run *run)
{
    json_t *spec = field_at(run->pod, "spec");
    /* With --time, set backoffLimit even if it is 0: a command that exits with 0 at its deadline
     * has failed, but no podFailurePolicy rule can match that. */
    const bool has_limit = run->retries_count > 0 || cli_value(run->arguments, "time") != NULL;
    run_default_variable(run, "PYTHONUNBUFFERED", "1");
    /* Python's bytecode caches would be downloaded as results. */
    if (json_array_size(run->uploads) > 0)
        run_default_variable(run, "PYTHONDONTWRITEBYTECODE", "1");
    if (run->nodes_count > 1)
        json_object_set_new(spec, "affinity",
                            json_pack("{s:{s:[{s:s, s:{s:{s:s}}}]}}", "podAntiAffinity",
                                      "requiredDuringSchedulingIgnoredDuringExecution",
                                      "topologyKey", "kubernetes.io/hostname", "labelSelector",
                                      "matchLabels", "job-name", buf_text(&run->name)));
    json_t *rules = json_pack("[{s:s, s:[{s:s}]}]", "action", "Ignore", "onPodConditions", "type",
                              "DisruptionTarget");
    if (run->retries_count == 0)
        json_array_append_new(rules, json_pack("{s:s, s:{s:s, s:[i]}}", "action", "FailJob",
                                               "onExitCodes", "operator", "NotIn", "values", 0));
    return json_pack(
        "{s:s, s:s, s:o, s:{s:s, s:i, s:i, s:o*, s:{s:o}, s:{s:O, s:O}}}", "apiVersion", "batch/v1",
        "kind", "Job", "metadata", job_metadata(run), "spec", "completionMode", "Indexed",
        "completions", (int)run->nodes_count, "parallelism", (int)run->nodes_count, "backoffLimit",
        has_limit ? json_integer(run->retries_count) : NULL, "podFailurePolicy", "rules", rules,
        "template", "metadata", field_at(run->pod, "metadata"), "spec", spec);
}

/* Returns a new PVC manifest: a workspace of `job`, or a named volume if `job` is NULL. The request
 * of 1Gi does not limit a volume that is a plain directory. */
static json_t *claim_named(json_t *name, const char *job)
{
    return json_pack("{s:s, s:s, s:{s:o, s:{s:s*}}, s:{s:s*, s:[s], s:{s:{s:s}}}}", "apiVersion",
                     "v1", "kind", "PersistentVolumeClaim", "metadata", "name", name, "labels",
                     "job-name", job, "spec", "storageClassName",
                     job != NULL ? WORKSPACE_CLASS : NULL, "accessModes", "ReadWriteOnce",
                     "resources", "requests", "storage", "1Gi");
}

/* Returns a new array of the objects that belong to this run alone. */
static json_t *own_objects(const struct run *run, bool with_values)
{
    json_t *objects = json_array();
    const char *name = buf_text(&run->name);
    for (long i = 0; i < run->nodes_count && run->has_workspace; i++)
        json_array_append_new(
            objects, claim_named(json_sprintf(MODEL_WORKSPACE_VOLUME "-%s-%ld", name, i), name));
    json_array_append_new(objects, run_secret(run, with_values));
    return objects;
}

int run_print(const struct run *run, json_t *manifest, struct error *error)
{
    json_auto_t *list = json_pack("{s:s, s:s, s:o}", "apiVersion", "v1", "kind", "List", "items",
                                  own_objects(run, false));
    json_append_to(list, "items", json_incref(manifest));
    return output_document(run->cli, list, true, error);
}

/* ---- Requests */

static const struct model_kind_info *kind_of(const json_t *manifest)
{
    return model_kind_find_api(field_text(manifest, "apiVersion"), field_text(manifest, "kind"));
}

static int post_once(const struct run *run, const json_t *manifest, const char *query,
                     json_t **ret_created, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(kind_of(manifest), run->namespace_name, NULL, &path);
    buf_append_text(&path, query);
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&path),
                                           .content_type = "application/json",
                                           .json = manifest,
                                           .outlasts_signal = true};
    struct client_response response;
    if (client_fetch(run->client, &request, &response, error) < 0)
        return -1;
    for (size_t i = 0; i < response.warnings_count && query[0] == '\0'; i++)
        output_warning(run->cli, response.warnings[i]);
    if (ret_created != NULL)
        *ret_created = json_parse_buf(&response.body);
    client_response_fini(&response);
    return 0;
}

static struct old_runs old_runs_of(const struct run *run)
{
    return (struct old_runs){run->cli, run->arguments, run->client, run->namespace_name,
                             run->owner};
}

/* `ret_created` may be NULL. */
static int post_manifest(const struct run *run, const json_t *manifest, const char *query,
                         json_t **ret_created, struct error *error)
{
    const struct old_runs runs = old_runs_of(run);
    while (post_once(run, manifest, query, ret_created, error) < 0) {
        if (error->cause != CAUSE_QUOTA_OF_LEFTOVERS ||
            !old_runs_remove_oldest(&runs, kind_of(manifest)->owns_volume_data))
            return -1;
        *error = ERROR_INIT;
    }
    return 0;
}

static int validate_run(const struct run *run, const json_t *manifest, struct error *error)
{
    if (post_manifest(run, manifest, "?dryRun=All", NULL, error) == 0)
        return 0;
    if (error->cause != CAUSE_NEEDS_USER_NAMESPACE)
        return -1;
    /* The namespace requires user namespaces, so retry with one. */
    *error = ERROR_INIT;
    json_object_set_new(field_at(run->pod, "spec"), "hostUsers", json_false());
    return post_manifest(run, manifest, "?dryRun=All", NULL, error);
}

/* A finished run gives its name to the next one. */
static int validate_and_free_name(const struct run *run, const json_t *manifest,
                                  struct error *error)
{
    const struct old_runs runs = old_runs_of(run);
    if (validate_run(run, manifest, error) == 0)
        return 0;
    if (error->code != ERROR_EXISTS)
        return -1;
    if (run->is_service)
        return error_set(error, ERROR_EXISTS,
                         "the name is in use; choose another, or run: %s pod %s",
                         advice_command(run->cli, run->arguments, "delete", run->namespace_name),
                         buf_text(&run->name));
    *error = ERROR_INIT;
    return old_runs_free_name(&runs, buf_text(&run->name), error) < 0
               ? -1
               : validate_run(run, manifest, error);
}

static int record_owner(struct run *run, json_t *manifest, struct error *error)
{
    run->owner = author_run_owner(run->cli, run->client, error);
    if (run->owner == NULL)
        return -1;
    if (!run->is_service)
        json_object_set_new(field_at(manifest, "metadata.annotations"), MODEL_ANNOTATION_RUN_USER,
                            json_string(run->owner));
    return 0;
}

static int upload_paths(struct run *run, struct error *error)
{
    JSON_ARRAY_FOREACH (upload, run->uploads) {
        buf_auto_t reference = BUF_INIT;
        if (workspace_upload(run->cli, run->arguments, run->client, field_text(upload, "path"),
                             field_true(upload, "isWorkspace") ? run->sent : NULL, &reference,
                             error) < 0)
            return -1;
        json_object_set_new(field_at(upload, "image"), "reference",
                            json_string(buf_text(&reference)));
    }
    return 0;
}

/* As in Docker, a volume is created when it is first named. */
static int create_named_claims(const struct run *run, struct error *error)
{
    JSON_ARRAY_FOREACH (name, run->named) {
        json_auto_t *live = NULL, *claim = claim_named(json_incref(name), NULL);
        if (resource_get(run->client, kind_of(claim), run->namespace_name, json_text(name), &live,
                         &ERROR_INIT) == 0)
            continue;
        if (post_manifest(run, claim, "", NULL, error) < 0)
            return -1;
        fprintf(run->cli->io.err, "persistentvolumeclaim/%s created\n", json_text(name));
    }
    return 0;
}

/* Creates an object of the run. If an earlier run has left a workspace volume of the same name,
 * that is removed first. It is not reused, because its old files would be downloaded as results. */
static int create_own_object(const struct run *run, const json_t *object, struct error *error)
{
    const struct old_runs runs = old_runs_of(run);
    if (post_manifest(run, object, "", NULL, error) == 0)
        return 0;
    if (error->code != ERROR_EXISTS || !kind_of(object)->owns_volume_data)
        return -1;
    *error = ERROR_INIT;
    return old_runs_free_workspace(&runs, field_text(object, "metadata.name"), error) < 0
               ? -1
               : post_manifest(run, object, "", NULL, error);
}

static void delete_own_object(const struct run *run, const json_t *object)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    const char *name = field_text(object, "metadata.name");
    resource_path(kind_of(object), run->namespace_name, name, &path);
    if (client_delete(run->client, buf_text(&path), &error) == 0 || error.code == ERROR_NOT_FOUND)
        return;
    error_prefix(&error, "cannot delete %s %s", kind_of(object)->name, name);
    output_warning(run->cli, error.message);
}

/* Another run of the same name replaces unused PVCs with its own, or mounts those of this one. */
static bool may_have_lost_name(const struct run *run)
{
    struct error error = ERROR_INIT;
    json_auto_t *job = NULL;
    return resource_get(run->client, &model_kind_job, run->namespace_name, buf_text(&run->name),
                        &job, &error) == 0 ||
           error.code != ERROR_NOT_FOUND;
}

/* A second signal gives the same code as a rejection by the API, which has created nothing. */
static bool may_have_succeeded(const struct error *error)
{
    return error->code == ERROR_UNAVAILABLE || error->code == ERROR_TIMEOUT ||
           error->code == ERROR_IO || error->cause == CAUSE_INTERRUPTED;
}

static int check_signals(const struct run *run, struct error *error)
{
    return client_is_interrupted(run->client) ? error_set(error, ERROR_DENIED, "interrupted") : 0;
}

/* From here on, a signal must not end the process, which would leave a Secret or a running Job
 * behind. If one arrives while the workload is being created, the caller has to stop that. */
static int create_objects(struct run *run, const json_t *manifest, json_t **ret_created,
                          struct error *error)
{
    json_auto_t *objects = own_objects(run, true);
    size_t count = 0;
    client_catch_signals(run->client);
    while (check_signals(run, error) == 0 && count < json_array_size(objects) &&
           create_own_object(run, json_array_get(objects, count), error) == 0)
        count++;
    const bool is_prepared = count == json_array_size(objects) && check_signals(run, error) == 0;
    if (is_prepared && post_manifest(run, manifest, "", ret_created, error) == 0)
        return 0;
    run->may_exist = is_prepared && may_have_succeeded(error);
    if (run->may_exist)
        return error_prefix(error, "%s %s may have been created, and may run",
                            kind_of(manifest)->name, buf_text(&run->name));
    const bool has_lost_name = run->has_workspace && count > 0 && may_have_lost_name(run);
    /* The Secret's name is random, so it is safe to delete one whose creation has had no response.
     */
    for (size_t i = 0; i <= count && i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i);
        if (kind_of(object)->owns_volume_data ? i < count && !has_lost_name
                                              : i < count || may_have_succeeded(error))
            delete_own_object(run, object);
    }
    return -1;
}

int run_create(struct run *run, json_t *manifest, json_t **ret_created, struct error *error)
{
    json_auto_t *secret = run_secret(run, false);
    if (cli_connect(run->cli, run->arguments, &run->client, error) < 0 ||
        record_owner(run, manifest, error) < 0 ||
        validate_and_free_name(run, manifest, error) < 0 || upload_paths(run, error) < 0 ||
        create_named_claims(run, error) < 0 ||
        create_objects(run, manifest, ret_created, error) < 0)
        return -1;
    struct error failure = ERROR_INIT;
    if (secret != NULL &&
        workspace_set_owner(run->client, kind_of(secret), field_text(secret, "metadata.name"),
                            *ret_created, &failure) < 0) {
        error_prefix(&failure, "the Secret will outlast the run");
        output_warning(run->cli, failure.message);
    }
    return 0;
}
