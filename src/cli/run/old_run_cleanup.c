#include "src/cli/run/old_run_cleanup.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/run/suggested_commands.h"
#include "src/cli/run/workspace.h"

#define REMOVAL_MS      30000 /* Three times the grace period of a run's pods. */
#define REMOVAL_POLL_MS 100

static const char *name_of(const json_t *object)
{
    return field_text(object, "metadata.name");
}

static const char *metadata_text(const json_t *object, const char *map, const char *key)
{
    return json_text(json_object_get(json_object_get(field_at(object, "metadata"), map), key));
}

static const char *command_in(const struct old_runs *runs, const char *command)
{
    return advice_command(runs->cli, runs->arguments, command, runs->namespace_name);
}

/* `ret_pvc` receives NULL if there is none. */
static int find_claim(const struct old_runs *runs, const char *name, json_t **ret_pvc,
                      struct error *error)
{
    struct error failure = ERROR_INIT;
    if (resource_get(runs->client, &model_kind_persistentvolumeclaim, runs->namespace_name, name,
                     ret_pvc, &failure) == 0 ||
        failure.code == ERROR_NOT_FOUND)
        return 0;
    *error = failure;
    return -1;
}

/* ---- Workspaces */

static bool is_workspace(const json_t *pvc)
{
    return string_has_prefix(name_of(pvc), MODEL_WORKSPACE_VOLUME "-") &&
           metadata_text(pvc, "labels", "job-name")[0] != '\0';
}

/* The PVC of a deleted Job is about to be deleted if the Job has owned it. */
static bool goes_with_job(const json_t *pvc)
{
    return field_at(pvc, "metadata.deletionTimestamp") != NULL ||
           json_array_size(field_at(pvc, "metadata.ownerReferences")) > 0;
}

/* A pod that is being stopped may still save its work. */
static bool await_writers(const struct old_runs *runs, const json_t *pvc)
{
    const uint64_t until_ms = client_now_ms(runs->client) + REMOVAL_MS;
    buf_auto_t query = BUF_INIT;
    resource_query(&query, "labelSelector",
                   cli_keep(runs->cli, "job-name=%s", metadata_text(pvc, "labels", "job-name")));
    for (;; client_sleep(runs->client, REMOVAL_POLL_MS)) {
        json_auto_t *pods = NULL;
        bool has_writer = false;
        if (resource_select(runs->client, &model_kind_pod, runs->namespace_name, buf_text(&query),
                            &pods, &ERROR_INIT) < 0)
            return false;
        JSON_ARRAY_FOREACH (pod, pods)
            has_writer |= !STRING_IS_ONE_OF(field_text(pod, "status.phase"), "Succeeded", "Failed");
        if (!has_writer || client_now_ms(runs->client) >= until_ms ||
            client_is_interrupted(runs->client))
            return !has_writer;
    }
}

static bool is_expendable(const struct old_runs *runs, const json_t *pvc, bool accepts_omissions)
{
    return is_workspace(pvc) && await_writers(runs, pvc) &&
           workspace_has_returned(runs->client, pvc, accepts_omissions);
}

static int remove_claim(const struct old_runs *runs, const json_t *pvc, bool is_going,
                        struct error *error)
{
    const uint64_t until_ms = client_now_ms(runs->client) + REMOVAL_MS;
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_persistentvolumeclaim, runs->namespace_name, name_of(pvc), &path);
    if (!is_going && client_delete(runs->client, buf_text(&path), error) < 0)
        return -1;
    for (;; client_sleep(runs->client, REMOVAL_POLL_MS)) {
        json_auto_t *live = NULL;
        if (find_claim(runs, name_of(pvc), &live, error) < 0)
            return -1;
        if (!string_equal(field_text(live, "metadata.uid"), field_text(pvc, "metadata.uid")))
            return 0;
        if (client_now_ms(runs->client) >= until_ms || client_is_interrupted(runs->client))
            return error_set(error, ERROR_TIMEOUT, "PVC %s is still being deleted", name_of(pvc));
    }
}

/* Another run may have taken the name since the caller last saw it free. */
static int check_job_is_deleted(const struct old_runs *runs, const char *name, struct error *error)
{
    struct error failure = ERROR_INIT;
    json_auto_t *job = NULL;
    if (resource_get(runs->client, &model_kind_job, runs->namespace_name, name, &job, &failure) <
        0) {
        if (failure.code == ERROR_NOT_FOUND)
            return 0;
        *error = failure;
        return -1;
    }
    return field_at(job, "metadata.deletionTimestamp") != NULL
               ? 0
               : error_set(error, ERROR_EXISTS, "another run now has the name %s and its workspace",
                           name);
}

static int fail_kept(const struct old_runs *runs, const json_t *pvc, struct error *error)
{
    if (is_workspace(pvc) &&
        check_job_is_deleted(runs, metadata_text(pvc, "labels", "job-name"), error) < 0)
        return -1;
    return error_set(error, ERROR_EXISTS,
                     "a deleted run has left its workspace, whose files may not have come back; "
                     "copy it with `%s pvc/%s:/ ../%s`, and delete it with `%s pvc %s`",
                     command_in(runs, "cp"), name_of(pvc), name_of(pvc), command_in(runs, "delete"),
                     name_of(pvc));
}

static int remove_workspace(const struct old_runs *runs, const json_t *pvc, bool accepts_omissions,
                            struct error *error)
{
    return goes_with_job(pvc) || is_expendable(runs, pvc, accepts_omissions)
               ? remove_claim(runs, pvc, goes_with_job(pvc), error)
               : fail_kept(runs, pvc, error);
}

int old_runs_free_workspace(const struct old_runs *runs, const char *pvc_name, struct error *error)
{
    json_auto_t *pvc = NULL;
    if (find_claim(runs, pvc_name, &pvc, error) < 0)
        return -1;
    return pvc != NULL ? remove_workspace(runs, pvc, false, error) : 0;
}

/* As with --rm, a user who deletes a run gives up the files that a fetch has listed as omitted. */
void old_runs_follow_deletion(const struct old_runs *runs, const json_t *names)
{
    json_auto_t *pvcs = NULL;
    (void)resource_select(runs->client, &model_kind_persistentvolumeclaim, runs->namespace_name,
                          "labelSelector=job-name&", &pvcs, &ERROR_INIT);
    JSON_ARRAY_FOREACH (pvc, pvcs) {
        struct error error = ERROR_INIT;
        if (is_workspace(pvc) &&
            json_object_get(names, metadata_text(pvc, "labels", "job-name")) != NULL &&
            remove_workspace(runs, pvc, true, &error) < 0)
            output_warning(runs->cli, error.message);
    }
}

/* ---- Jobs */

static bool is_own_finished_run(const struct old_runs *runs, const json_t *job)
{
    return string_equal(metadata_text(job, "labels", MODEL_LABEL_RUN_JOB), "true") &&
           workspace_is_own_run(runs->cli, runs->owner, job) &&
           (string_equal(field_condition(job, "Complete"), "True") ||
            string_equal(field_condition(job, "Failed"), "True"));
}

/* Nobody may have read the log, which the nodes keep for longer than the Job. */
static int remove_job(const struct old_runs *runs, const json_t *job, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_job, runs->namespace_name, name_of(job), &path);
    resource_default_to_background(&model_kind_job, &path);
    if (client_delete(runs->client, buf_text(&path), error) < 0)
        return -1;
    fprintf(runs->cli->io.err,
            "Deleted the finished run %s, whose results have come back. To read its log, run: %s "
            "-l job-name=%s --since-time %s\n",
            name_of(job), command_in(runs, "logs"), name_of(job),
            field_text(job, "metadata.creationTimestamp"));
    return 0;
}

/* Returns 1 if it has removed the run, or 0 if that has files that have not come back. */
static int remove_run(const struct old_runs *runs, const json_t *job, bool keeps_job,
                      struct error *error)
{
    json_auto_t *names = workspace_claims(job), *pvcs = json_array();
    JSON_ARRAY_FOREACH (name, names) {
        json_auto_t *pvc = NULL;
        if (find_claim(runs, json_text(name), &pvc, error) < 0)
            return -1;
        if (pvc != NULL && field_at(pvc, "metadata.deletionTimestamp") == NULL &&
            !is_expendable(runs, pvc, false))
            return 0;
        json_array_append(pvcs, pvc);
    }
    if (!keeps_job && remove_job(runs, job, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (pvc, pvcs)
        if (remove_claim(runs, pvc, !keeps_job && goes_with_job(pvc), error) < 0)
            return -1;
    if (keeps_job)
        fprintf(runs->cli->io.err,
                "Deleted the workspace of the finished run %s, whose results have come back.\n",
                name_of(job));
    return 1;
}

int old_runs_free_name(const struct old_runs *runs, const char *name, struct error *error)
{
    json_auto_t *job = NULL;
    if (resource_get(runs->client, &model_kind_job, runs->namespace_name, name, &job, error) < 0)
        return -1;
    if (!is_own_finished_run(runs, job))
        return error_set(error, ERROR_EXISTS,
                         "the name is in use by a Job that is not a finished run of yours; choose "
                         "another, or run: %s job %s",
                         command_in(runs, "delete"), name);
    const int result = remove_run(runs, job, false, error);
    if (result != 0)
        return result < 0 ? -1 : 0;
    return error_set(error, ERROR_EXISTS,
                     "the earlier run of this name has files that have not come back; choose "
                     "another name, fetch them with `%s job/%s: .`, or delete it with `%s job %s`",
                     command_in(runs, "cp"), name, command_in(runs, "delete"), name);
}

static int compare_oldest_first(const void *a, const void *b)
{
    return strcmp(field_text(*(const json_t *const *)a, "metadata.creationTimestamp"),
                  field_text(*(const json_t *const *)b, "metadata.creationTimestamp"));
}

static bool holds_claim(const struct old_runs *runs, const json_t *job)
{
    json_auto_t *names = workspace_claims(job);
    JSON_ARRAY_FOREACH (name, names) {
        json_auto_t *pvc = NULL;
        if (find_claim(runs, json_text(name), &pvc, &ERROR_INIT) == 0 && pvc != NULL)
            return true;
    }
    return false;
}

bool old_runs_remove_oldest(const struct old_runs *runs, bool must_free_claim)
{
    json_auto_t *jobs = NULL;
    size_t count = 0;
    (void)resource_select(runs->client, &model_kind_job, runs->namespace_name,
                          "labelSelector=" MODEL_LABEL_RUN_JOB "&", &jobs, &ERROR_INIT);
    MEM_AUTO const json_t **own = MEM_NEW_ARRAY(const json_t *, json_array_size(jobs) + 1);
    JSON_ARRAY_FOREACH (job, jobs)
        if (is_own_finished_run(runs, job))
            own[count++] = job;
    ARRAY_SORT(own, count, compare_oldest_first);
    for (size_t i = 0; i < count && !client_is_interrupted(runs->client); i++)
        if ((!must_free_claim || holds_claim(runs, own[i])) &&
            remove_run(runs, own[i], must_free_claim, &ERROR_INIT) > 0)
            return true;
    return false;
}
